//! The commands with which cluster operators manage tailnets.

use super::apply::{commit, missing, prepare, within};
use super::{
    Claim, DEFAULT_NAME, Deletion, MAX_TAILNETS, PackedTailnet, Quotas, SettingScope, Tailnet, export, login_names,
    usage,
};
use crate::apply::{Edited, Transaction, Write};
use crate::credential::oauth;
use crate::node::session;
use crate::people::{directory, operators, revocations};
use crate::table::{Replicas, SettingsTable, StoredSettings, TailnetTable, Withdrawals};
#[allow(clippy::disallowed_types, reason = "implements tailnets")]
use crate::tailnets::AcrossTailnets;
use crate::{
    Allocation, AuditValues, Change, DnsName, Done, KeyNote, Limit, Missing, OauthClient, Origin, Outcome, Refused,
    Replica, ReplicaId, SecretHash, Settings, State, TailnetConflict, TailnetId, Time, TrashConflict, Withdrawal,
    audit, joining, restoration, setting_rules, sharing, trash,
};
use serde::{Deserialize, Serialize};
use std::time::Duration;

const MAX_NAME: usize = 50;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum TailnetEdit {
    Create(Box<NewTailnet>),
    Update {
        id: TailnetId,
        name: Option<String>,
        is_suspended: Option<bool>,
        quotas: Option<Quotas>,
    },
    /// Moves a tailnet to the trash.
    Delete {
        id: TailnetId,
        by: String,
    },
    /// Adds an exported tailnet under its own ID. With `replace`, it takes the place of the tailnet that has this ID.
    Import {
        content: PackedTailnet,
        sealed_key: String,
        name: Option<String>,
        replace: bool,
    },
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NewTailnet {
    pub name: String,
    pub display_name: String,
    pub domain: String,
    pub quotas: Quotas,
    /// A random number from which the ID is derived.
    pub seed: u64,
    pub sealed_key: String,
    /// The ID and the secret's hash of an OAuth client with the scope `all`, which Tailscale's API returns.
    pub client: Option<(String, SecretHash)>,
}

impl TailnetEdit {
    pub(crate) fn apply(&self, root: &mut Transaction) -> Result<Edited, Refused> {
        let (id, action, detail) = match self {
            Self::Create(new) => (create(root, new)?, "tailnet.create", format!("domain {}", new.domain)),
            Self::Update { id, name, is_suspended, quotas } => {
                let before = live(root, *id)?;
                name.as_deref().map(check_name).transpose()?;
                let after = Tailnet {
                    name: name.clone().unwrap_or_else(|| before.name.clone()),
                    display_name: name.clone().unwrap_or_else(|| before.display_name.clone()),
                    is_suspended: is_suspended.unwrap_or(before.is_suspended),
                    quotas: quotas.unwrap_or(before.quotas),
                    ..before.clone()
                };
                let Some((action, detail)) = describe(&before, &after) else {
                    return Ok(Edited { done: Done::Tailnet { id: *id, client: None }, ..Edited::UNAUDITED });
                };
                store(root, &after, action, &detail)?;
                (*id, action, detail)
            }
            Self::Delete { id, by } => {
                let (tailnet, retention) = (live(root, *id)?, trash::limits(root).retention);
                let deletion = Some(Deletion { time: root.now(), by: by.clone(), retention });
                store(root, &Tailnet { deletion, ..tailnet }, "tailnet.delete", "")?;
                (*id, "tailnet.delete", String::new())
            }
            Self::Import { content, sealed_key, name, replace } => {
                let (id, data_time) = import(root, content, sealed_key, name.as_deref(), *replace)?;
                (id, "tailnet.import", format!("data as of {data_time}"))
            }
        };
        let client = if let Self::Create(new) = self { new.client.clone().map(|(id, _)| id) } else { None };
        let done = Done::Tailnet { id, client };
        let [before, after] = [root.before(), root].map(|root| root.hosted(id).map(|state| state.tailnet_name()));
        let values = AuditValues::of("subject", after).with("before", before.filter(|_| before != after));
        Ok(Edited::audited(done, action, label(root, id), detail).noting(values))
    }

    /// Returns the edit without the values that differ between retries of one request.
    pub(crate) fn without_random_values(&self) -> Self {
        let mut edit = self.clone();
        match &mut edit {
            Self::Create(new) => (new.seed, new.sealed_key, new.client) = Default::default(),
            Self::Import { sealed_key, .. } => sealed_key.clear(),
            Self::Update { .. } | Self::Delete { .. } => {}
        }
        edit
    }
}

fn label(root: &State, id: TailnetId) -> String {
    format!("tailnet {id} ({})", root.hosted(id).map_or("", |state| state.tailnet_name()))
}

fn live(root: &State, id: TailnetId) -> Result<Tailnet, Refused> {
    if id.is_default() {
        return Err(TailnetConflict::IsDefault.into());
    }
    let tailnet = root.hosted(id).and_then(|state| state.tailnet());
    tailnet.filter(|tailnet| tailnet.deletion.is_none()).cloned().ok_or_else(|| missing(id))
}

fn check_name(name: &str) -> Result<(), Refused> {
    let is_valid = name.len() <= MAX_NAME
        && name.starts_with(|first: char| first.is_ascii_lowercase())
        && !name.ends_with('-')
        && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'));
    if name == DEFAULT_NAME {
        Err(Claim::Name(name.into()).conflict())
    } else if is_valid {
        Ok(())
    } else {
        Err(TailnetConflict::InvalidName { name: audit::event::sanitize(name), limit: MAX_NAME }.into())
    }
}

fn describe(before: &Tailnet, after: &Tailnet) -> Option<(&'static str, String)> {
    let Quotas { nodes, storage_mib, writes_per_second, policy_seconds_per_minute, relay_mbit_per_second } =
        after.quotas;
    let changes = [
        (before.is_suspended != after.is_suspended).then(|| match after.is_suspended {
            true => ("tailnet.suspend", "suspended".to_owned()),
            false => ("tailnet.resume", "resumed".to_owned()),
        }),
        (before.name != after.name).then(|| ("tailnet.rename", format!("was {}", before.name))),
        (before.quotas != after.quotas).then(|| {
            let text = format!(
                "nodes: {nodes}, MiB: {storage_mib}, writes/s: {writes_per_second}, policy seconds/min: \
                 {policy_seconds_per_minute}, relayed Mbit/s: {relay_mbit_per_second}"
            );
            ("tailnet.quota", text)
        }),
    ];
    let (actions, details): (Vec<_>, Vec<_>) = changes.into_iter().flatten().unzip();
    Some((*actions.first()?, details.join("; ")))
}

fn check_room(root: &State) -> Result<(), Refused> {
    if root.hosted.len() < MAX_TAILNETS {
        return Ok(());
    }
    Err(Limit::Tailnets(MAX_TAILNETS).into())
}

fn create(root: &mut Transaction, new: &NewTailnet) -> Result<TailnetId, Refused> {
    check_name(&new.name)?;
    check_room(root)?;
    let base_domain = new.domain.parse::<DnsName>()?.to_string();
    let ids = TailnetId::HOSTED;
    let mut candidates = (ids.start + new.seed % (ids.end - ids.start)..ids.end).chain(ids).map(TailnetId);
    let id = candidates.find(|id| root.hosted(*id).is_none()).ok_or(Refused::Stale)?;
    let tailnet = Tailnet {
        id,
        name: new.name.clone(),
        display_name: new.display_name.clone(),
        created: root.now(),
        is_suspended: false,
        deletion: None,
        quotas: new.quotas,
        sealed_key: new.sealed_key.clone(),
        has_reused_name: login_names::is_reused(root, id, &new.name)?,
    };
    let settings = Settings {
        prefix_v4: "100.64.0.0/10".parse().ok(),
        prefix_v6: "fd7a:115c:a1e0::/48".parse().ok(),
        allocation: Allocation::Sequential,
        base_domain,
        node_expiry: if root.has_current_rules() { Settings::DEFAULT_NODE_EXPIRY } else { Duration::ZERO },
        ephemeral_timeout: Duration::from_secs(120),
    };
    let copy_replicas = replica_copier(root);
    let creators = operators::behind(root, root.caller.credential.as_ref());
    let (_, state, writes) = prepare(root, State::default(), &mut |txn| {
        txn.put::<TailnetTable>((), tailnet.clone());
        txn.put::<SettingsTable>((), settings.clone());
        txn.update_counters(|last| (last.users, last.nodes) = (id.id_base(), id.id_base()));
        copy_replicas(txn);
        record(txn, &tailnet, "tailnet.create", &format!("domain {}", settings.base_domain));
        let Some((id, hash)) = new.client.clone() else { return Ok(Done::Nothing) };
        operators::record(txn, &id, &creators);
        let (scopes, tags, note) = ("all".parse().into_iter().collect(), Default::default(), KeyNote::default());
        oauth::create(txn, OauthClient { id, hash: hash.into(), scopes, tags, created: txn.now(), note, rotations: 0 })
    })?;
    commit(root, id, Some(state), writes)?;
    Ok(id)
}

/// Returns a function that gives a tailnet this cluster's replicas, from which its relay map and dial plan are built.
fn replica_copier(root: &State) -> impl Fn(&mut Transaction) + use<> {
    let (replicas, withdrawals) = (root.tables.replicas.clone(), root.tables.withdrawals.clone());
    move |txn| {
        replicas.iter().for_each(|(id, replica)| txn.put::<Replicas>(*id, Replica::clone(replica)));
        withdrawals.iter().for_each(|(id, withdrawal)| txn.put::<Withdrawals>(*id, Withdrawal::clone(withdrawal)));
    }
}

/// Writes a tailnet's record, and shows the change in its own audit log.
fn store(root: &mut Transaction, tailnet: &Tailnet, action: &str, detail: &str) -> Outcome {
    let tailnet =
        &Tailnet { has_reused_name: login_names::is_reused(root, tailnet.id, &tailnet.name)?, ..tailnet.clone() };
    within(root, tailnet.id, &mut |txn| {
        // Every map has the tailnet's name, and the access of every node depends on its status.
        txn.touch_all_nodes();
        txn.put::<TailnetTable>((), tailnet.clone());
        record(txn, tailnet, action, detail);
        Ok(Done::Nothing)
    })
}

fn record(txn: &mut Transaction, tailnet: &Tailnet, action: &str, detail: &str) {
    let event = audit::event::event(action, &tailnet.name, detail);
    audit::event::record_event(txn, Origin::new("a cluster operator", "the cluster"), event);
}

/// Returns the tailnet's ID and the time of its data.
fn import(
    root: &mut Transaction,
    content: &PackedTailnet,
    sealed_key: &str,
    name: Option<&str>,
    replace: bool,
) -> Result<(TailnetId, Time), Refused> {
    let exported = content.open().map_err(|error| Refused::ImportInvalid(error.to_string()))?;
    setting_rules::check_export(&exported).map_err(|violation| Refused::ImportInvalid(violation.to_string()))?;
    let (id, data_time) = (exported.tailnet_id(), exported.clock());
    let tailnet = exported.tailnet().cloned().ok_or_else(|| missing(id))?;
    let existing = root.hosted(id).cloned();
    // An export must not undo an operator's decisions, such as a suspension during an incident.
    let tailnet = existing.as_ref().and_then(|state| state.tailnet()).cloned().unwrap_or(tailnet);
    let name = name.unwrap_or(&tailnet.name).to_owned();
    check_name(&name)?;
    if existing.is_some() && !replace {
        return Err(TailnetConflict::AlreadyImported(label(root, id)).into());
    }
    if root.has_current_rules() {
        directory::check_memberships(&exported, existing.as_deref())?;
    }
    let keeps_revocations = root.has_current_rules()
        && existing.as_ref().is_some_and(|replaced| revocations::may_be_missing(&exported, replaced));
    let has_reused_name = login_names::is_reused(root, id, &name)?;
    remove(root, id);
    check_room(root)?;
    let (copy_replicas, replica) = (replica_copier(root), root.replicas().next().map_or(ReplicaId(0), |it| it.id));
    let tailnet = Tailnet { name, deletion: None, sealed_key: sealed_key.into(), has_reused_name, ..tailnet };
    let exported = export::detached(&exported, root)
        .and_then(|state| export::rebased(&state, root))
        .map_err(|e| Refused::ImportInvalid(e.to_string()))?;
    let others = State::clone(root);
    let (_, state, (_, mut changes)) = prepare(root, exported, &mut |txn| {
        txn.put::<TailnetTable>((), tailnet.clone());
        txn.replicas().map(|replica| replica.id).collect::<Vec<_>>().iter().for_each(|id| {
            txn.delete::<Replicas>(id);
            txn.delete::<Withdrawals>(id);
        });
        copy_replicas(txn);
        session::close_where(txn, |_| true);
        match &existing {
            Some(replaced) => {
                keep_from(replaced, txn);
                operators::keep_suspensions(txn, replaced)?;
                if txn.has_current_rules() {
                    if keeps_revocations {
                        revocations::keep(txn, replaced)?;
                    }
                    revocations::check_admins(txn, replaced)?;
                }
            }
            None => {
                operators::forget(txn);
                operators::suspect_since(txn, &others, data_time);
            }
        }
        sharing::match_other_sides(txn, &others, existing.as_deref());
        txn.touch_all_nodes();
        restoration::begin(txn, replica, "an export")?;
        existing.iter().for_each(|replaced| restoration::strand(txn, replaced));
        let note = if keeps_revocations { revocations::KEPT_NOTE } else { "" };
        record(txn, &tailnet, "tailnet.import", &format!("data as of {data_time}{note}"));
        Ok(Done::Nothing)
    })?;
    if let Some(replaced) = existing {
        // The replicas reopen the sessions of the streams that remain, and end the others.
        changes.extend(restoration::lost_nodes(&replaced, &state).map(|node| Change::NodeRemoved(node.id)));
        changes.extend(
            replaced.sessions().filter(|id| state.sessions_of(id.node).all(|it| it != *id)).map(Change::SessionClosed),
        );
    }
    let writes = state.tables.rows().map(Write::inserting).collect();
    commit(root, id, Some(state), (writes, changes))?;
    Ok((id, data_time))
}

/// Carries over what an export must not roll back: the IDs that were issued, and the settings of operators.
fn keep_from(replaced: &State, txn: &mut Transaction) {
    let used = replaced.tables.counters.get(&()).map(|counters| **counters).unwrap_or_default();
    txn.update_counters(|last| {
        (last.users, last.nodes) = (last.users.max(used.users), last.nodes.max(used.nodes));
        last.shares = last.shares.max(used.shares);
        last.serial_offset = last.serial_offset.max(used.serial_offset);
    });
    let is_operators = |key: &&String| SettingScope::of(key) == SettingScope::Operator;
    let exported = txn.tables.stored_settings.clone();
    exported.keys().filter(is_operators).for_each(|key| txn.delete::<StoredSettings>(key));
    for (key, setting) in replaced.tables.stored_settings.iter().filter(|(key, _)| is_operators(key)) {
        txn.put::<StoredSettings>(key.clone(), setting.as_ref().clone());
    }
    if let Some(settings) = txn.settings().cloned() {
        txn.put::<SettingsTable>(
            (),
            Settings { base_domain: replaced.base_domain().into(), ..Settings::clone(&settings) },
        );
    }
}

/// Erases a tailnet, and ends its shares.
pub(super) fn purge(root: &mut Transaction, id: TailnetId) {
    let events = root.hosted(id).map(|state| sharing::end_all(state)).unwrap_or_default();
    root.share_events.extend(events);
    if let Some(state) = root.hosted(id).cloned() {
        joining::stale_maps::inherit(root, &state);
        usage::forget(root, id);
    }
    remove(root, id);
}

fn remove(root: &mut Transaction, id: TailnetId) {
    if let Some(state) = root.hosted(id).cloned() {
        let writes = state.tables.rows().map(|row| Write { key: row.key, before: row.value, after: None }).collect();
        // A removal claims nothing, so it cannot be refused.
        _ = commit(root, id, None, (writes, vec![Change::SettingsChanged]));
    }
}

/// Returns the tailnets in the trash that have this ID or name, oldest first. `None` selects all of them.
fn deleted(root: &State, target: Option<&str>) -> Result<Vec<Tailnet>, Refused> {
    let matches =
        |tailnet: &&Tailnet| target.is_none_or(|text| text == tailnet.name || text.parse() == Ok(tailnet.id.0));
    let all = root.all_hosted().filter_map(|state| state.tailnet()).filter(|tailnet| tailnet.deletion.is_some());
    let mut found: Vec<_> = all.filter(matches).cloned().collect();
    found.sort_by_key(|tailnet| tailnet.deletion.as_ref().map(|deletion| deletion.time));
    match target {
        Some(text) if found.is_empty() => Err(Missing::DeletedTailnet(audit::event::sanitize(text)).into()),
        _ => Ok(found),
    }
}

/// Restores the latest tailnet in the trash that has this ID or name, and returns its label.
pub(crate) fn restore_deleted(root: &mut Transaction, target: &str) -> Result<Vec<String>, Refused> {
    let Some(tailnet) = deleted(root, Some(target))?.pop() else { return Ok(Vec::new()) };
    store(root, &Tailnet { deletion: None, ..tailnet.clone() }, "tailnet.restore", "").map_err(|refused| {
        Refused::from(TrashConflict::TailnetReplaced { name: tailnet.name.clone(), reason: Box::new(refused) })
    })?;
    Ok(vec![format!("tailnet {}", tailnet.name)])
}

/// Purges tailnets in the trash, and returns their labels. See [`deleted`].
pub(crate) fn purge_deleted(root: &mut Transaction, target: Option<&str>) -> Result<Vec<String>, Refused> {
    let tailnets = deleted(root, target)?;
    tailnets.iter().for_each(|tailnet| purge(root, tailnet.id));
    Ok(tailnets.iter().map(|tailnet| format!("tailnet {}", tailnet.name)).collect())
}
