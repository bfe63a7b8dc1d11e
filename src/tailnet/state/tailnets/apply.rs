//! Runs commands in hosted tailnets.

use super::directory::stored_key;
use super::{Claim, SettingScope, TailnetId};
use crate::apply::{self, Transaction, Write};
use crate::table::{self, Logins, Table};
#[allow(clippy::disallowed_types, reason = "implements tailnets")]
use crate::tailnets::AcrossTailnets;
use crate::*;
use serde::{Deserialize, Serialize};

/// The number of tailnets that one tick reaches. The others stay due.
const TAILNETS_PER_TICK: usize = 256;

/// How much a record may grow in a tailnet that is over its storage quota, so that it can still revoke access.
const SMALL_EDIT: i64 = 256;

/// The tables that are bounded separately, and that grow when something is deleted or revoked.
const SIDE_EFFECTS: [u8; 15] = [
    table::StaleMaps::NUMBER,
    table::SupersededLogins::NUMBER,
    table::ClockTable::NUMBER,
    table::ClockHistoryTable::NUMBER,
    table::CountersTable::NUMBER,
    table::RememberedRequests::NUMBER,
    table::AuditTable::NUMBER,
    table::AuditDetails::NUMBER,
    table::TrashItems::NUMBER,
    table::FormerNames::NUMBER,
    table::WebhookEvents::NUMBER,
    table::WebhookQueues::NUMBER,
    table::ConsoleSessions::NUMBER,
    table::People::NUMBER,
    table::SignInBuckets::NUMBER,
];

/// A command for a hosted tailnet.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[allow(clippy::large_enum_variant, reason = "the command is boxed as a whole")]
pub enum TailnetCommand {
    Core(Command),
    Feature(FeatureCommand),
}

/// Marks a command by a cluster operator, who is an admin of the default tailnet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OperatorAccess {
    /// The credential in the default tailnet, or `None` for the admin socket.
    pub credential: Option<Credential>,
}

impl From<AnyCommand> for TailnetCommand {
    fn from(command: AnyCommand) -> Self {
        match command {
            AnyCommand::Core(command) => Self::Core(command),
            AnyCommand::Feature(command) => Self::Feature(command),
        }
    }
}

impl TailnetCommand {
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::Core(command) => command.name(),
            Self::Feature(command) => command.name(),
        }
    }

    pub(crate) fn format(&self) -> u32 {
        match self {
            Self::Core(command) => command.format(),
            Self::Feature(command) => command.format(),
        }
    }

    fn core(&self) -> Option<&Command> {
        match self {
            Self::Core(command) => Some(command),
            Self::Feature(FeatureCommand::AsCaller { command, .. } | FeatureCommand::WithOwnedTags { command, .. }) => {
                Some(command)
            }
            Self::Feature(_) => None,
        }
    }

    /// Returns true if the command affects the cluster or another tailnet.
    fn is_for_cluster(&self) -> bool {
        use {Command::*, FeatureCommand::*};
        let is_core = matches!(
            self.core(),
            Some(
                Bootstrap { .. }
                    | WrapDataKey { .. }
                    | ReplicaUp(_)
                    | ReplicaRemoved(_)
                    | AssignReplicaId(_)
                    | CloseSessionsOf { .. }
                    | SetStanding { .. }
                    | AdvanceCertificate { .. }
                    | AdvanceInvitation { .. }
                    | ReportFileSettings { .. }
                    | EditFunnel { .. }
                    | EditClientAccess { .. }
                    | RecordEvents { .. }
            )
        );
        is_core
            || matches!(
                self,
                Self::Feature(
                    CorrectClock { .. }
                        | SetWithdrawal { .. }
                        | InTailnet { .. }
                        | MoveLogin { .. }
                        | Edit { edit: FeatureEdit::Tailnet(_) | FeatureEdit::Restoration(_), .. }
                )
            )
    }

    /// Rejects a command that the caller may not write in a hosted tailnet.
    fn check(&self, state: &State, is_operator: bool, is_request: bool) -> Result<(), Refused> {
        let refusal = match self.core() {
            _ if self.is_for_cluster() => Some(format!("{} only applies to the default tailnet", self.name())),
            _ if is_request && !is_operator && !state.is_active() => {
                Some("this tailnet is suspended or deleted: ask a cluster operator".into())
            }
            Some(Command::Import { .. }) if !is_operator => Some("only a cluster operator can import data".into()),
            Some(Command::EditSettings { edit }) => {
                edit.values.keys().find_map(|key| SettingScope::refusal(key, is_operator))
            }
            _ => None,
        };
        refusal.map_or(Ok(()), |reason| Err(Refused::Conflict(reason)))
    }
}

/// Applies [`FeatureCommand::InTailnet`].
pub(crate) fn run(
    root: &mut Transaction,
    header: &Proposal<()>,
    id: TailnetId,
    operator: Option<&OperatorAccess>,
    command: TailnetCommand,
) -> Outcome {
    let credential = operator.and_then(|operator| operator.credential.as_ref());
    if credential.is_some_and(|credential| !credential.is_valid(root, root.now())) {
        return Err(Refused::CredentialRevoked);
    }
    let is_request = header.origin.is_some()
        || matches!(command.core(), Some(Command::StartLogin(_) | Command::StartBoundedLogin { .. }));
    let before = root.hosted(id).cloned().ok_or_else(|| missing(id))?;
    command.check(&before, operator.is_some(), is_request)?;
    let mut command = Some(command);
    let (done, state, writes) = prepare(root, State::clone(&before), &mut |txn| {
        txn.author = credential.map(Credential::author);
        match command.take() {
            Some(TailnetCommand::Core(command)) => apply::run_core(txn, &header.clone().with_command(command).0, None),
            Some(TailnetCommand::Feature(command)) => apply::run_feature(txn, header, command),
            None => Ok(Done::Nothing),
        }
    })?;
    if let Some(reason) = SettingScope::refusal("dns.base_domain", operator.is_some())
        && state.base_domain() != before.base_domain()
    {
        return Err(Refused::Conflict(reason));
    }
    check_quotas(root, &before, &state, if is_request { &writes.0 } else { &[] })?;
    commit(root, id, Some(state), writes)?;
    sharing::deliver(root)?;
    Ok(done)
}

fn check_quotas(root: &State, before: &State, after: &State, writes: &[Write]) -> Result<(), Refused> {
    let Some(tailnet) = after.tailnet() else { return Ok(()) };
    let (name, quotas) = (&tailnet.name, tailnet.quotas);
    if after.node_count() > before.node_count().max(quotas.nodes as usize) {
        return Err(Refused::Conflict(format!(
            "the tailnet {name} is limited to {} nodes: delete some, or ask a cluster operator to raise its quota",
            quotas.nodes
        )));
    }
    let own = || writes.iter().filter(|write| !SIDE_EFFECTS.contains(&write.key[0]));
    let growth: i64 = own().map(Write::growth).sum();
    let is_addition = growth > SMALL_EDIT || growth > 0 && own().any(|write| write.before.is_none());
    if is_addition && root.stored_bytes(tailnet.id).saturating_add_signed(growth) > u64::from(quotas.storage_mib) << 20
    {
        return Err(Refused::Conflict(format!(
            "the tailnet {name} is limited to {} MiB of data: delete unused keys or nodes and empty the trash, or ask \
             a cluster operator to raise its quota",
            quotas.storage_mib
        )));
    }
    Ok(())
}

pub(super) fn missing(id: TailnetId) -> Refused {
    Refused::Missing(format!("tailnet {id} not found: see \"quorumscale tailnets list\""))
}

type Change<'a> = &'a mut dyn FnMut(&mut Transaction) -> Outcome;

/// The records that a transaction wrote, and its notifications.
pub(super) type Writes = (Vec<Write>, Vec<crate::Change>);

/// Runs `change` on a copy of a hosted state, at the root's index and time.
pub(super) fn prepare(
    root: &mut Transaction,
    mut state: State,
    change: Change,
) -> Result<(Done, State, Writes), Refused> {
    let mut txn = Transaction::begin(&mut state, root.index(), root.now(), root.command_format());
    // An idle tailnet cannot distinguish a clock jump from a gap between its commands.
    if let Some(history) = root.tables.clock_history.get(&()) {
        txn.put::<table::ClockHistoryTable>((), clock_history::ClockHistory::clone(history));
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
    let mut directory = super::Directory::clone(&root.hosted);
    for claim in directory.replace(id, state, &writes) {
        if let Claim::Domain(domain) = &claim {
            check_domain(root, id, domain)?;
        } else if root.claimant(&claim).is_some() {
            return Err(claim.conflict());
        }
    }
    let writes = writes.into_iter().map(|write| Write { key: stored_key(id, &write.key), ..write });
    root.replace_hosted(directory, writes, (id, changes));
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
    match root.server_names().into_iter().find(|host| !id.is_default() && host.within(domain).is_some()) {
        Some(host) => {
            Err(Refused::Conflict(format!("the domain {domain} contains the server's name {host}: choose another")))
        }
        None => Ok(()),
    }
}

/// Runs `change` in any tailnet, as part of the root's transaction.
pub(crate) fn within(root: &mut Transaction, id: TailnetId, change: Change) -> Outcome {
    if id.is_default() {
        return change(root);
    }
    let state = State::clone(root.hosted(id).ok_or_else(|| missing(id))?);
    let (done, state, writes) = prepare(root, state, change)?;
    commit(root, id, Some(state), writes)?;
    Ok(done)
}

/// Runs `change` in each hosted tailnet. A refusal in one doesn't affect the others.
pub(crate) fn for_each(root: &mut Transaction, change: Change) {
    let ids: Vec<_> = root.all_hosted().map(|state| state.tailnet_id()).collect();
    ids.into_iter().for_each(|id| _ = within(root, id, change));
}

/// Repeats a command about replicas or time in the hosted tailnets that it affects.
pub(crate) fn follow(root: &mut Transaction, proposal: &Proposal) {
    let mut repeat =
        |txn: &mut Transaction| apply::run_with_effects(txn, &Proposal { origin: None, ..proposal.clone() });
    match &proposal.command {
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
                    super::edit::purge(root, id);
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
            return Err(Refused::Conflict(format!(
                "{host} is in {domain}, the domain of a hosted tailnet: choose a server_url outside that domain"
            )));
        }
    }
    Ok(())
}

/// Applies [`FeatureCommand::MoveLogin`].
pub(crate) fn move_login(root: &mut Transaction, id: &AuthId, to: TailnetId) -> Outcome {
    let from = root.claimant(&Claim::Request(id.clone())).ok_or(Refused::LoginNotFound)?;
    let mut moved = None;
    within(root, from, &mut |txn| {
        moved = Some(apply::login::waiting(txn, id)?);
        txn.delete::<Logins>(id);
        Ok(Done::Nothing)
    })?;
    let login = moved.ok_or(Refused::LoginNotFound)?;
    within(root, to, &mut |txn| {
        if !txn.is_active() {
            return Err(Refused::Conflict("this tailnet is suspended: ask a cluster operator".into()));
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
