//! Prepares a state that was restored from a backup, and tracks the clients that the backup doesn't include.
//!
//! # Effects
//!
//! - **A copy is not production** until an operator confirms it. See [`CopyStatus`].
//! - **Repeat the revocations** that the restored data lacks. The audit log and `cluster events` show the restore and
//!   the time of its data.
//! - **Clients that logged in after that time** are asked to log in again. For 30 days, `quorumscale nodes stranded`
//!   and the console list up to 1,000 of them.
//! - **New IDs and addresses skip ahead** by at least 100,000, so that a new node doesn't get those of a lost one. In a
//!   smaller range or `ipPool`, allocation continues in the middle of the longest run of free addresses. Addresses that
//!   were assigned manually or at random are not known, so reserve any that matter.
//! - **Old replicas step aside** when they find a newer [`generation`]. They keep their data, and `cluster status` on
//!   them shows the next step.

use crate::apply::{Edited, Transaction};
use crate::node::addresses::to_bits;
use crate::table::{self, CopyStatusTable, Nodes, RestorationTable, StrandedClients};
use crate::{
    ClientAccessEdit, Command, Conflict, Done, Node, Origin, Outcome, PREVIOUS_FORMAT, Proposal, Refused, ReplicaId,
    RequestId, Row, State, Time, audit, generation, login_source, tailnets, trash,
};
use ipnet::{IpNet, Ipv4Net};
use quorumscale_tailcfg::MachineKey;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::Duration;

/// The range for the number of IDs and addresses that a restore skips.
const GAP: (u64, u64) = (100_000, 10_000_000);
/// How long after a restore stranded clients are listed.
const LISTED_FOR: Duration = Duration::from_secs(30 * 24 * 60 * 60);
/// Stranded clients are unauthenticated, so their number is limited in total and for each address.
const MAX_STRANDED: usize = 1000;
const MAX_STRANDED_PER_SOURCE: usize = 250;

/// Whether a cluster may act on other systems. A restored or recovered cluster has production's credentials, and only
/// an operator can decide whether it should use them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum CopyStatus {
    /// The cluster is an original, or an operator has confirmed it as production.
    Confirmed,
    Unconfirmed,
    /// The cluster can never be confirmed.
    Rehearsal,
}

impl CopyStatus {
    /// Returns a description of the work that is held back, and the next step.
    pub fn warning(self) -> Option<String> {
        const HELD_BACK: &str = "It serves the clients that reach it, but holds back DNS changes, the virtual IP, \
            certificate orders, webhooks, email, the log stream, backups outside of data_dir, and the token refreshes \
            that detect disabled users";
        match self {
            Self::Confirmed => None,
            Self::Unconfirmed => Some(format!(
                "this cluster was restored or recovered, and is not confirmed as production. {HELD_BACK}. If it \
                 replaces the old cluster, run \"quorumscale cluster confirm\""
            )),
            Self::Rehearsal => Some(format!("this cluster is a rehearsal. {HELD_BACK}. Delete it when you are done")),
        }
    }

    /// Returns the row that gives a new cluster this status. A confirmed cluster has none, like those of earlier
    /// releases.
    pub fn row(self) -> Option<Row> {
        (self != Self::Confirmed).then(|| table::row::<CopyStatusTable>((), &self))
    }
}

/// The latest restore of this cluster's data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restoration {
    pub time: Time,
    /// The time of the last command in the backup.
    pub data_time: Time,
    pub replica: ReplicaId,
    /// Whether the restored cluster has held the virtual IP. This only matters for a restore by the previous release.
    pub has_served: bool,
}

/// A client that is logged in with a node key that the cluster doesn't have. It reports its own name.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StrandedClient {
    pub machine_key: MachineKey,
    pub hostname: String,
    pub os: String,
    pub source: IpAddr,
    pub since: Time,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum RestorationEdit {
    /// The first command of a restored cluster.
    Begin {
        replica: ReplicaId,
        source: String,
    },
    ReportStranded(StrandedClient),
    /// Confirms the cluster as production. Write this only to an unconfirmed cluster. The previous release cannot load
    /// the state of one, so the command doesn't have to wait for an upgrade to finish.
    Confirm,
    /// Assigns the [`generation`]. Like [`Self::Confirm`], this is only written to a state that the previous release
    /// cannot load.
    AssignGeneration {
        /// The highest number in the owner records of the other copies.
        highest_seen: u64,
    },
}

impl Restoration {
    /// Returns how many IDs and addresses to skip. It grows by one per second, so that a second restore of the same
    /// backup also skips those of the first.
    fn gap(&self) -> u64 {
        (GAP.0 + self.time.since(self.data_time).as_secs()).min(GAP.1)
    }

    /// Returns the address after which allocation continues in `range`. `last` is where it stood in the backup.
    ///
    /// Allocation fills each run of free addresses from its start, so lost nodes can only have had the first addresses
    /// of a run. The result is therefore inside a run: past the gap if one is long enough, and otherwise in the middle
    /// of the longest. Allocation wraps around, so the skipped addresses are used last.
    fn skip(&self, state: &State, range: IpNet, last: Option<IpAddr>) -> u128 {
        let nodes = state.nodes().filter(|node| node.created <= self.data_time).flat_map(|node| node.addresses());
        let addresses = nodes.chain(state.services().flat_map(|service| service.addresses()));
        let reserved = state.reservations().map(|(prefix, _)| prefix).filter(|prefix| *prefix != range);
        let taken = addresses.chain(last).chain([range.broadcast()]).map(IpNet::from).chain(reserved);
        let mut taken: Vec<_> = taken.filter(|prefix| range.contains(prefix)).collect();
        taken.sort_unstable();
        let mut previous = to_bits(range.network());
        let runs = taken.iter().map(|prefix| {
            let before = previous;
            previous = before.max(to_bits(prefix.broadcast()));
            (before, (to_bits(prefix.network()).saturating_sub(before) / 2).min(self.gap().into()))
        });
        // Of the runs that are long enough, the first one after `last` keeps addresses in ascending order.
        let best = runs.max_by_key(|&(before, skipped)| (skipped, Some(before) >= last.map(to_bits), Reverse(before)));
        best.map_or(previous, |(before, skipped)| before + skipped)
    }

    fn skip_v4(&self, state: &State, range: Ipv4Net, last: Option<Ipv4Addr>) -> Ipv4Addr {
        // The cast is lossless because the range holds 32-bit values.
        Ipv4Addr::from_bits(self.skip(state, range.into(), last.map(IpAddr::V4)) as u32)
    }
}

impl RestorationEdit {
    pub(crate) fn apply(&self, txn: &mut Transaction) -> Result<Edited, Refused> {
        match self {
            Self::Begin { replica, source } => {
                tailnets::apply::for_each(txn, &mut |txn| {
                    let Edited { done, audit: event } = begin(txn, *replica, "a backup")?;
                    audit::event::record_event(txn, Origin::new("a cluster operator", "the cluster"), event);
                    Ok(done)
                });
                begin(txn, *replica, source)
            }
            Self::ReportStranded(client) => {
                if wants_report(txn, client) {
                    let (hostname, os) = (audit::event::sanitize(&client.hostname), audit::event::sanitize(&client.os));
                    txn.put::<StrandedClients>(
                        client.machine_key.to_string(),
                        StrandedClient { hostname, os, ..client.clone() },
                    );
                }
                Ok(Edited::UNAUDITED)
            }
            Self::AssignGeneration { highest_seen } => {
                generation::assign(txn, *highest_seen);
                Ok(Edited::UNAUDITED)
            }
            Self::Confirm => match status(txn) {
                CopyStatus::Confirmed => Ok(Edited::UNAUDITED),
                CopyStatus::Rehearsal => Err(Conflict::Rehearsal.into()),
                CopyStatus::Unconfirmed => {
                    let cluster = txn.server_keys().map(|keys| keys.cluster_id.clone()).unwrap_or_default();
                    txn.delete::<CopyStatusTable>(&());
                    generation::confirm(txn);
                    Ok(Edited::audited(Done::Nothing, "cluster.confirm", cluster.as_str(), ""))
                }
            },
        }
    }
}

pub(crate) fn begin(txn: &mut Transaction, replica: ReplicaId, source: &str) -> Result<Edited, Refused> {
    let settings = txn.settings().cloned().ok_or(Refused::NotBootstrapped)?;
    let restoration = Restoration { time: txn.now(), data_time: txn.before().clock(), replica, has_served: false };
    let (v4, v6) = txn.tables.counters.get(&()).map(|last| (last.last_v4, last.last_v6)).unwrap_or_default();
    let v4 = settings.prefix_v4.map(|range| restoration.skip_v4(txn, range, v4));
    let v6 = settings.prefix_v6.map(|range| Ipv6Addr::from(restoration.skip(txn, range.into(), v6.map(IpAddr::V6))));
    txn.update_counters(|last| {
        for id in [&mut last.users, &mut last.nodes, &mut last.pre_auth_keys, &mut last.api_keys, &mut last.webhooks] {
            *id += restoration.gap();
        }
        (last.shares, last.last_v4, last.last_v6) = (last.shares + restoration.gap(), v4, v6);
    });
    txn.put::<RestorationTable>((), restoration);
    txn.tables.stranded_clients.clone().keys().for_each(|key| txn.delete::<StrandedClients>(key));
    Ok(Edited::audited(Done::Nothing, "cluster.restore", source, format!("data as of {}", restoration.data_time)))
}

/// Returns the clients whose logins `restored` doesn't have.
pub(crate) fn lost_nodes<'s>(replaced: &'s State, restored: &State) -> impl Iterator<Item = &'s std::sync::Arc<Node>> {
    replaced.nodes().filter(|node| restored.node_by_key(&node.node_key).is_none())
}

/// Lists the clients that an import strands. Unlike after a backup's restore, they are known, and their requests could
/// not be routed to this tailnet otherwise.
pub(crate) fn strand(txn: &mut Transaction, replaced: &State) {
    let client = |node: &std::sync::Arc<Node>| StrandedClient {
        machine_key: node.machine_key,
        hostname: node.given_name.clone(),
        os: audit::event::sanitize(&node.hostinfo.os),
        source: Ipv4Addr::UNSPECIFIED.into(),
        since: txn.now(),
    };
    let lost = lost_nodes(replaced, txn).filter(|node| node.wireguard.is_none());
    for client in lost.take(MAX_STRANDED).map(client).collect::<Vec<_>>() {
        txn.put::<StrandedClients>(client.machine_key.to_string(), client);
    }
}

/// Applies [`RestorationEdit::Begin`] to the state of a cluster that has not started yet.
pub fn prepare(state: &mut State, replica: ReplicaId, source: String, now: Time) -> Outcome {
    /// Log indexes serve as the IDs of audit entries, and grow faster than other IDs.
    const ENTRIES_PER_ID: u64 = 100;
    let time = now.max(state.clock());
    let gap = Restoration { time, data_time: state.clock(), replica, has_served: false }.gap();
    let index = state.index() + ENTRIES_PER_ID * gap;
    let edit = Command::Restoration(RestorationEdit::Begin { replica, source });
    let proposal = Proposal {
        format: PREVIOUS_FORMAT,
        request: RequestId { incarnation: index, sequence: 1, acknowledged: 0 },
        deadline: time,
        time,
        idempotency_key: None,
        origin: Some(Origin::new(format!("replica {replica}"), "command line")),
        envelope: edit.into(),
    };
    state.apply(index, &proposal).outcome
}

/// Follows the logins of stranded clients, and the virtual IP.
pub(crate) fn reconcile(txn: &mut Transaction, command: Option<&Command>) {
    let Some(restoration) = latest(txn) else { return };
    if matches!(command, Some(Command::EditClientAccess { edit: ClientAccessEdit::Acquire { .. } })) {
        txn.put::<RestorationTable>((), Restoration { has_served: true, ..restoration });
    }
    if txn.tables.stranded_clients.is_empty() {
        return;
    }
    for id in txn.touched_nodes() {
        let old_key = txn.record_before::<Nodes>(&id).map(|node| node.node_key);
        if let Some(machine) = txn.node(id).filter(|node| Some(node.node_key) != old_key).map(|node| node.machine_key) {
            txn.delete::<StrandedClients>(&machine.to_string());
        }
    }
}

/// Adjusts the stored times after cluster time was moved back.
pub(crate) fn rewind(txn: &mut Transaction) {
    generation::rewind(txn);
    let Some(old) = latest(txn) else { return };
    let now = txn.now();
    txn.put::<RestorationTable>((), Restoration { time: old.time.min(now), data_time: old.data_time.min(now), ..old });
}

/// Returns the address after which an `ipPool` is searched. Pools otherwise fill up from the start.
pub(crate) fn pool_start(state: &State, pool: Ipv4Net) -> Option<Ipv4Addr> {
    Some(latest(state)?.skip_v4(state, pool, None))
}

/// Returns the status of the cluster. `state` must be the default tailnet's.
pub fn status(state: &State) -> CopyStatus {
    state.tables.copy_status.get(&()).map_or(CopyStatus::Confirmed, |status| **status)
}

pub fn latest(state: &State) -> Option<Restoration> {
    state.tables.restoration.get(&()).map(|restoration| **restoration)
}

fn is_recent(state: &State) -> bool {
    latest(state).is_some_and(|restoration| state.clock() < restoration.time + LISTED_FOR)
}

/// Returns the stranded clients that have not logged in again.
pub fn stranded(state: &State) -> impl Iterator<Item = &StrandedClient> {
    state.tables.stranded_clients.values().map(AsRef::as_ref).filter(|_| is_recent(state))
}

/// Returns true if [`RestorationEdit::ReportStranded`] would add the client.
pub fn wants_report(state: &State, client: &StrandedClient) -> bool {
    let known = &state.tables.stranded_clients;
    let is_neighbor = |other: &&StrandedClient| login_source(other.source) == login_source(client.source);
    let was_deleted = |(_, item): (u64, &trash::TrashItem)| matches!(&item.content, trash::Deleted::Node(deleted) if deleted.node.machine_key == client.machine_key);
    is_recent(state)
        && known.len() < MAX_STRANDED
        && !known.contains_key(&client.machine_key.to_string())
        && stranded(state).filter(is_neighbor).count() < MAX_STRANDED_PER_SOURCE
        && !trash::items(state).any(was_deleted)
}
