//! Runs commands in hosted tailnets.

use super::directory::stored_key;
use super::{Claim, Directory, SettingScope};
use crate::apply::{Transaction, Write};
use crate::command::rules;
use crate::command::rules::Reach;
use crate::table::declaration::Quota;
use crate::table::{Logins, Table};
#[allow(clippy::disallowed_types, reason = "implements tailnets")]
use crate::tailnets::AcrossTailnets;
use crate::{
    AuthId, Caller, Change, Command, Done, Envelope, LOGINS_PER_SOURCE_BOUND, Limit, LockCredentials, MAX_LOGINS,
    Missing, Outcome, PendingLogin, Proposal, Refused, Removal, State, TailnetConflict, TailnetId, Time, apply, clock,
    funnel_domains, login, people, previous_release, setting_names, sharing, table, tailnets,
};

/// The number of tailnets that one tick reaches. The others stay due.
const TAILNETS_PER_TICK: usize = 256;

/// How much a record may grow in a tailnet that is over its storage quota, so that it can still revoke access.
const SMALL_EDIT: i64 = 256;
/// Narrower rules can be longer than the ones that they replace.
const SMALL_POLICY_EDIT: usize = 64 << 10;
/// Enough for a stricter setting, a tag or a new signing key.
const SMALL_REMOVAL: i64 = 8 << 10;
/// How far such changes can take a tailnet over its quota.
const STORAGE_RESERVE: u64 = 16 << 20;

/// Rejects a command that the caller may not write in a hosted tailnet.
fn check(command: &Command, state: &State, is_operator: bool, is_request: bool) -> Result<(), Refused> {
    match command {
        _ if rules::of(command, state).reach != Reach::Tailnet => {
            Err(TailnetConflict::ClusterCommand(previous_release::name_in_refusal(state, command).into()).into())
        }
        _ if is_request && !is_operator && !state.is_active() => Err(TailnetConflict::Inactive.into()),
        Command::Import { .. } if !is_operator => Err(TailnetConflict::ImportNeedsOperator.into()),
        Command::EditSettings { edit } => edit.values.keys().try_for_each(|key| SettingScope::check(key, is_operator)),
        _ => Ok(()),
    }
}

/// Applies a command whose envelope names a hosted tailnet.
pub(crate) fn run(root: &mut Transaction, proposal: &Proposal) -> Outcome {
    let Envelope { tailnet: id, caller: Caller { ref operator, .. }, ref command } = proposal.envelope;
    let credential = operator.as_ref().and_then(|operator| operator.credential.as_ref());
    if credential.is_some_and(|credential| !credential.is_valid(root, root.now())) {
        return Err(Refused::CredentialRevoked);
    }
    let is_request =
        proposal.origin.is_some() || matches!(command, Command::StartLogin(_) | Command::StartBoundedLogin { .. });
    let before = root.hosted(id).cloned().ok_or_else(|| missing(id))?;
    check(command, &before, operator.is_some(), is_request)?;
    let trimmed = super::reports::within_quota(root, &before, proposal);
    let proposal = trimmed.as_ref().unwrap_or(proposal);
    let operators = people::operators::behind(root, credential);
    let (done, state, writes) = prepare(root, State::clone(&before), &mut |txn| {
        txn.operators.clone_from(&operators);
        apply::run_request(txn, proposal)
    })?;
    if state.base_domain() != before.base_domain() {
        SettingScope::check(setting_names::DNS_BASE_DOMAIN, operator.is_some())?;
    }
    let is_exempt = may_exceed_storage(root, command, &before, &state, &writes.0);
    let is_charged = is_request || super::reports::follows_report(root, command);
    check_quotas(root, &before, &state, if is_charged && !is_exempt { &writes.0 } else { &[] })?;
    commit(root, id, Some(state), writes)?;
    sharing::deliver(root)?;
    Ok(done)
}

/// Returns true for the commands that can take access away, if they add little.
fn may_exceed_storage(root: &State, command: &Command, before: &State, after: &State, writes: &[Write]) -> bool {
    let size = |state: &State| state.policy().map_or(0, |policy| policy.text.len());
    let quota = u64::from(after.tailnet().map_or(0, |tailnet| tailnet.quotas.storage_mib)) << 20;
    match (command, rules::of(command, before).removal) {
        (Command::PutPolicy { .. }, _) => size(after) <= size(before) + SMALL_POLICY_EDIT,
        (_, Removal::Possible) => {
            writes.iter().filter(|write| is_counted(write)).map(Write::growth).sum::<i64>() <= SMALL_REMOVAL
                && root.counted_bytes(after.tailnet_id()) < quota + STORAGE_RESERVE
        }
        (_, removal) => removal == Removal::Only,
    }
}

/// Returns true if a record counts toward the storage quota. A tailnet cannot delete the others, which have their own limits.
pub(super) fn is_counted(write: &Write) -> bool {
    table::lifecycle::of(write.key[0]).is_none_or(|table| table.quota == Quota::Counted)
}

fn check_quotas(root: &State, before: &State, after: &State, writes: &[Write]) -> Result<(), Refused> {
    let Some(tailnet) = after.tailnet() else { return Ok(()) };
    let (name, quotas) = (&tailnet.name, tailnet.quotas);
    if after.node_count() > before.node_count().max(quotas.nodes as usize) {
        return Err(Limit::TailnetNodes { name: name.into(), limit: quotas.nodes }.into());
    }

    let own = || writes.iter().filter(|write| is_counted(write));
    let used = root.counted_bytes(tailnet.id);
    let growth: i64 = own().map(Write::growth).sum();
    let is_addition = growth > SMALL_EDIT || growth > 0 && own().any(|write| write.before.is_none());
    if is_addition && used.saturating_add_signed(growth) > u64::from(quotas.storage_mib) << 20 {
        return Err(Limit::TailnetStorage { name: name.into(), limit: quotas.storage_mib }.into());
    }
    Ok(())
}

pub(super) fn missing(id: TailnetId) -> Refused {
    Missing::Tailnet(id).into()
}

type Step<'a> = &'a mut dyn FnMut(&mut Transaction) -> Outcome;

/// The records that a transaction wrote, and its notifications.
pub(super) type Writes = (Vec<Write>, Vec<Change>);

/// Runs `change` on a copy of a hosted state, at the root's index and time.
pub(super) fn prepare(
    root: &mut Transaction,
    mut state: State,
    change: Step,
) -> Result<(Done, State, Writes), Refused> {
    let mut txn = Transaction::begin(&mut state, root.index(), root.now(), root.command_format());
    (txn.copy_status, txn.takeover) = (root.copy_status, root.takeover);
    // An idle tailnet cannot distinguish a clock jump from a gap between its commands.
    if let Some(history) = root.tables.clock_history.get(&()) {
        txn.put::<table::ClockHistoryTable>((), clock::ClockHistory::clone(history));
    }
    let done = change(&mut txn)?;
    root.share_events.append(&mut txn.share_events);
    let writes = txn.into_writes();
    Ok((done, state, writes))
}

/// Stores a hosted state, unless it has a value that another tailnet has claimed. `None` removes the tailnet.
pub(super) fn commit(
    root: &mut Transaction,
    id: TailnetId,
    state: Option<State>,
    (writes, changes): Writes,
) -> Result<(), Refused> {
    let mut directory = Directory::clone(&root.hosted);
    let has_names = |write: &Write| [table::TailnetTable::NUMBER, table::SettingsTable::NUMBER].contains(&write.key[0]);
    let before = writes.iter().any(has_names).then(|| root.hosted(id).cloned());
    for claim in directory.replace(id, state, &writes) {
        if let Claim::Domain(domain) = &claim {
            check_domain(root, id, domain)?;
        } else if root.claimant(&claim).is_some() {
            return Err(claim.conflict());
        }
    }
    let writes = writes.into_iter().map(|write| Write { key: stored_key(id, &write.key), ..write });
    root.replace_hosted(directory, writes, (id, changes));
    before.inspect(|before| super::login_names::follow(root, id, before.as_deref()));
    Ok(())
}

/// Rejects nested domains, because a certificate for a node in the outer one could cover the nodes of the inner one.
fn check_domain(root: &State, id: TailnetId, domain: &str) -> Result<(), Refused> {
    let contains = |outer: &str, inner: &str| {
        inner
            .strip_suffix(outer)
            .is_some_and(|labels| !outer.is_empty() && (labels.is_empty() || labels.ends_with('.')))
    };
    let mut others = root.hosted.domains().chain([(root.base_domain(), TailnetId::DEFAULT)]);
    if others.any(|(other, owner)| owner != id && (contains(other, domain) || contains(domain, other))) {
        return Err(Claim::Domain(domain.into()).conflict());
    }
    funnel_domains::all(root).try_for_each(|(name, _)| funnel_domains::check_outside(name, domain))?;
    crate::apps::all(root).try_for_each(|app| crate::apps::edit::check_outside(app, domain))?;
    match root.server_names().into_iter().find(|host| !id.is_default() && host.within(domain).is_some()) {
        Some(host) => Err(TailnetConflict::ContainsServer { domain: domain.into(), host: host.clone() }.into()),
        None => Ok(()),
    }
}

/// Runs `change` in any tailnet, as part of the root's transaction.
pub(crate) fn within(root: &mut Transaction, id: TailnetId, change: Step) -> Outcome {
    if id.is_default() {
        return change(root);
    }
    let state = State::clone(root.hosted(id).ok_or_else(|| missing(id))?);
    let (done, state, writes) = prepare(root, state, change)?;
    commit(root, id, Some(state), writes)?;
    Ok(done)
}

/// Runs `change` in each hosted tailnet. A refusal in one doesn't affect the others.
pub(crate) fn for_each(root: &mut Transaction, change: Step) {
    let ids: Vec<_> = root.all_hosted().map(|state| state.tailnet_id()).collect();
    ids.into_iter().for_each(|id| _ = within(root, id, change));
}

/// Repeats a command about replicas or time in the hosted tailnets that it affects.
pub(crate) fn follow(root: &mut Transaction, command: &Command) {
    let mut repeat = |txn: &mut Transaction| apply::run_with_effects(txn, None, txn.now(), command);
    match command {
        Command::ReplicaUp(_) | Command::ReplicaRemoved(_) | Command::SetStanding { .. } => for_each(root, &mut repeat),
        Command::CloseSessionsOf { replica, .. } => {
            let has_sessions = |state: &&State| state.runs_with_sessions().any(|run| run.0 == *replica);
            let ids: Vec<_> = root.all_tailnets().skip(1).filter(has_sessions).map(State::tailnet_id).collect();
            ids.into_iter().for_each(|id| _ = within(root, id, &mut repeat));
        }
        Command::Tick => {
            let now = root.now();
            for id in root.hosted.due(now).take(TAILNETS_PER_TICK).collect::<Vec<_>>() {
                _ = within(root, id, &mut repeat);
                if root.hosted(id).and_then(|state| state.purge_time()).is_some_and(|time| time <= now) {
                    tailnets::edit::purge(root, id);
                }
            }
        }
        _ => {}
    }
}

/// Rejects a command in the default tailnet that takes a value which a hosted tailnet has claimed.
pub(crate) fn check_claims(root: &Transaction) -> Result<(), Refused> {
    if root.touched().settings {
        check_domain(root, TailnetId::DEFAULT, root.base_domain())?;
    }
    if root.touched().stored_settings {
        check_server_names(root)?;
    }
    let mut claims = root.written_rows().flat_map(|key| Claim::of_row(root, key));
    claims.find(|claim| root.claimant(claim) != Some(TailnetId::DEFAULT)).map_or(Ok(()), |claim| Err(claim.conflict()))
}

/// Rejects a new `server_url` in a hosted tailnet's domain, whose nodes could then take the server's name.
fn check_server_names(root: &Transaction) -> Result<(), Refused> {
    let before = root.before().server_names();
    for host in root.server_names().into_iter().filter(|host| !before.contains(host)) {
        if let Some((domain, _)) = root.hosted.domains().find(|(domain, _)| host.within(domain).is_some()) {
            return Err(TailnetConflict::ServerInDomain { host: host.clone(), domain: domain.into() }.into());
        }
    }
    Ok(())
}

/// Applies [`Command::MoveLogin`].
pub(crate) fn move_login(root: &mut Transaction, id: &AuthId, to: TailnetId) -> Outcome {
    let from = root.claimant(&Claim::Request(id.clone())).ok_or(Refused::LoginNotFound)?;
    let mut moved = None;
    within(root, from, &mut |txn| {
        moved = Some(login::waiting(txn, id)?);
        txn.delete::<Logins>(id);
        Ok(Done::Nothing)
    })?;
    let login = moved.ok_or(Refused::LoginNotFound)?;
    within(root, to, &mut |txn| {
        if !txn.is_active() {
            return Err(TailnetConflict::Suspended.into());
        }
        if let Some(seconds) = txn.wait_for_login(txn.now(), login.source, LOGINS_PER_SOURCE_BOUND, MAX_LOGINS) {
            return Err(Refused::TooManyLogins(seconds));
        }
        // A signature is only valid under the lock of the tailnet that verified it.
        let lock =
            LockCredentials { signature: login.lock.signature.clone().filter(|_| from == to), ..login.lock.clone() };
        txn.put::<Logins>(id.clone(), PendingLogin { lock, ..PendingLogin::clone(&login) });
        Ok(Done::Nothing)
    })
}

/// Returns the refusal that [`Command::MoveLogin`] would get.
pub fn check_move(root: &State, id: &AuthId, to: TailnetId, now: Time) -> Result<(), Refused> {
    move_login(&mut Transaction::begin(&mut root.clone(), root.index() + 1, now, root.command_format()), id, to)
        .map(drop)
}
