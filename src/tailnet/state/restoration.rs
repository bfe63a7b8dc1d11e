//! Prepares a state that was restored from a backup, and tracks the clients that the backup doesn't include.

use crate::apply::{Edited, Transaction, audit};
use crate::table::{Nodes, RestorationTable, StrandedClients};
use crate::*;
use ipnet::Ipv4Net;
use quorumscale_tailcfg::MachineKey;
use serde::{Deserialize, Serialize};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::time::Duration;

/// The range for the number of IDs and addresses that a restore skips.
const GAP: (u64, u64) = (100_000, 10_000_000);
/// How long after a restore stranded clients are listed.
const LISTED_FOR: Duration = Duration::from_secs(30 * 24 * 60 * 60);
/// Stranded clients are unauthenticated, so their number is limited in total and for each address.
const MAX_STRANDED: usize = 1000;
const MAX_STRANDED_PER_SOURCE: usize = 250;

/// The latest restore of this cluster's data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restoration {
    pub time: Time,
    /// The time of the last command in the backup.
    pub data_time: Time,
    pub replica: ReplicaId,
    /// Whether the restored cluster has held the virtual IP, which distinguishes it from a rehearsal.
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
}

impl Restoration {
    /// Returns how many IDs and addresses to skip. It grows by one per second, so that a second restore of the same
    /// backup also skips those of the first.
    fn gap(&self) -> u64 {
        (GAP.0 + self.time.since(self.data_time).as_secs()).min(GAP.1)
    }

    /// Moves a position in a range of `size` addresses past the gap, but by at most half of the range. Allocation
    /// wraps around, so the skipped addresses are used last.
    fn skip(&self, first: u128, size: u128, last: Option<u128>) -> u128 {
        let position = last.and_then(|last| last.checked_sub(first)).filter(|position| *position < size);
        first + (position.unwrap_or(0) + u128::from(self.gap()).min(size / 2)) % size
    }

    fn skip_v4(&self, range: Ipv4Net, last: Option<Ipv4Addr>) -> Ipv4Addr {
        let bits = |address: Ipv4Addr| u128::from(address.to_bits());
        Ipv4Addr::from_bits(self.skip(bits(range.network()), bits(range.hostmask()) + 1, last.map(bits)) as u32)
    }
}

impl RestorationEdit {
    pub(crate) fn apply(&self, txn: &mut Transaction) -> Result<Edited, Refused> {
        match self {
            Self::Begin { replica, source } => begin(txn, *replica, source),
            Self::ReportStranded(client) => {
                if wants_report(txn, client) {
                    let (hostname, os) = (audit::sanitize(&client.hostname), audit::sanitize(&client.os));
                    txn.put::<StrandedClients>(
                        client.machine_key.to_string(),
                        StrandedClient { hostname, os, ..client.clone() },
                    );
                }
                Ok(Edited::UNAUDITED)
            }
        }
    }
}

fn begin(txn: &mut Transaction, replica: ReplicaId, source: &str) -> Result<Edited, Refused> {
    let settings = txn.settings().cloned().ok_or(Refused::NotBootstrapped)?;
    let restoration = Restoration { time: txn.now(), data_time: txn.before().clock(), replica, has_served: false };
    txn.update_counters(|last| {
        for id in [&mut last.users, &mut last.nodes, &mut last.pre_auth_keys, &mut last.api_keys, &mut last.webhooks] {
            *id += restoration.gap();
        }
        last.last_v4 = settings.prefix_v4.map(|range| restoration.skip_v4(range, last.last_v4));
        last.last_v6 = settings.prefix_v6.map(|range| {
            let size = range.hostmask().to_bits().saturating_add(1);
            restoration.skip(range.network().to_bits(), size, last.last_v6.map(Ipv6Addr::to_bits)).into()
        });
    });
    txn.put::<RestorationTable>((), restoration);
    txn.tables.stranded_clients.clone().keys().for_each(|key| txn.delete::<StrandedClients>(key));
    Ok(Edited::audited(Done::Nothing, "cluster.restore", source, format!("data as of {}", restoration.data_time)))
}

/// Applies [`RestorationEdit::Begin`] to the state of a cluster that has not started yet.
pub fn prepare(state: &mut State, replica: ReplicaId, source: String, now: Time) -> Outcome {
    /// Log indexes serve as the IDs of audit entries, and grow faster than other IDs.
    const ENTRIES_PER_ID: u64 = 100;
    let time = now.max(state.clock());
    let gap = Restoration { time, data_time: state.clock(), replica, has_served: false }.gap();
    let index = state.index() + ENTRIES_PER_ID * gap;
    let edit = FeatureEdit::Restoration(RestorationEdit::Begin { replica, source });
    let proposal = Proposal {
        format: FEATURE_FORMAT,
        request: RequestId { incarnation: index, sequence: 1, acknowledged: 0 },
        deadline: time,
        time,
        idempotency_key: None,
        origin: Some(Origin::new(format!("replica {replica}"), "command line")),
        command: FeatureCommand::Edit { credential: None, edit }.into(),
    };
    state.apply_any(index, proposal).outcome
}

/// Follows the logins of stranded clients, and the virtual IP.
pub(crate) fn reconcile(txn: &mut Transaction, command: &Command) {
    let Some(restoration) = latest(txn) else { return };
    if matches!(command, Command::EditClientAccess { edit: ClientAccessEdit::Acquire { .. } }) {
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

/// Returns the address after which an `ipPool` is searched. Pools otherwise fill up from the start.
pub(crate) fn pool_start(state: &State, pool: Ipv4Net) -> Option<Ipv4Addr> {
    Some(latest(state)?.skip_v4(pool, None))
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
