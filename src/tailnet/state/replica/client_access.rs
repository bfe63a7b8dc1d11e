//! How clients reach the cluster: each replica's report, and the lease on the virtual IP.

use crate::apply::Transaction;
use crate::login::former_url;
use crate::table::{ReplicaAccessTable, VirtualIpTable, Withdrawals};
use crate::{Done, Outcome, ReplicaId, State};
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

/// One run of a replica's process. A restarted replica does not inherit the lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaseHolder {
    pub replica: ReplicaId,
    pub incarnation: u64,
}

/// The right to hold the virtual IP. Renewals are linearizable reads, so this record only changes when the address
/// moves.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VirtualIpLease {
    /// Increases with every assignment.
    pub epoch: u64,
    pub address: IpAddr,
    pub holder: LeaseHolder,
    pub phase: LeasePhase,
    pub predecessor: Predecessor,
}

/// The phase of a lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum LeasePhase {
    /// The holder has not added the address yet.
    Assigned,
    Held,
    /// The holder has removed the address, and will not add it again under this lease.
    Released,
}

/// The earlier holders that may still have the address. The new holder waits until their leases have expired.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Predecessor {
    None,
    /// This holder can shorten the wait by releasing the address.
    One(LeaseHolder),
    Several,
}

impl VirtualIpLease {
    /// Returns true if `holder` may hold the address.
    pub fn belongs_to(&self, holder: LeaseHolder) -> bool {
        self.holder == holder && self.phase != LeasePhase::Released
    }

    /// Returns true if a release by `holder` would change this lease.
    pub fn awaits_release_by(&self, holder: LeaseHolder) -> bool {
        self.belongs_to(holder) || self.predecessor == Predecessor::One(holder)
    }
}

/// How clients reach one replica.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaAccess {
    /// The `server_url` in effect on the replica.
    pub server_url: String,
    /// `None` if the replica has no `cluster.virtual_ip`.
    pub virtual_ip: Option<VirtualIpReadiness>,
    /// Whether the replica is a witness, which clients never reach.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_witness: bool,
    /// Whether a client has used a host name for a private `server_url`, and therefore reconnects on port 443. The
    /// replicas copy this from each other, so it outlasts the one that saw the client.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_named_clients: bool,
    /// The writes that every replica refuses, because this one has evidence of data that was not imported.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub import_hold: Option<AdmissionHold>,
}

/// The writes that an empty tailnet refuses until an import, in order of strictness.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum AdmissionHold {
    /// Only logins, so that an admin can still start without the data.
    Logins,
    /// Logins, and everything that an import would conflict with.
    Everyone,
}

/// Whether a replica can hold the virtual IP.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VirtualIpReadiness {
    pub address: IpAddr,
    /// The incarnation of the replica that ran the check.
    pub incarnation: u64,
    /// Why the replica cannot hold the address, and how to fix that.
    pub obstacle: Option<String>,
}

/// A change to a replica's report or to the lease. Changes with a stale epoch are ignored.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ClientAccessEdit {
    /// Stores a replica's report.
    Report { replica: ReplicaId, access: ReplicaAccess },
    /// Replaces the lease of epoch `replaces`, which is 0 if there is no lease yet.
    Assign { replaces: u64, address: IpAddr, holder: LeaseHolder },
    /// Records that the holder has added the address.
    Acquire { epoch: u64 },
    /// Records that `by`, the holder or its predecessor, no longer has the address.
    Release { epoch: u64, by: LeaseHolder },
}

impl State {
    /// Returns the latest lease on the virtual IP, which may have been released.
    pub fn virtual_ip_lease(&self) -> Option<&VirtualIpLease> {
        self.tables.virtual_ip.get(&()).map(|lease| &**lease)
    }

    /// Returns a replica's report. Releases before 0.3.0 don't write reports.
    pub fn replica_access(&self, id: ReplicaId) -> Option<&ReplicaAccess> {
        self.tables.replica_access.get(&id).map(|access| &**access)
    }

    /// Returns the reports of all replicas.
    pub fn access_reports(&self) -> impl Iterator<Item = (ReplicaId, &ReplicaAccess)> {
        self.tables.replica_access.keys().filter_map(|id| Some((*id, self.replica_access(*id)?)))
    }

    /// Returns true if a replica last reported that it is a witness.
    pub fn is_witness(&self, id: ReplicaId) -> bool {
        self.replica_access(id).is_some_and(|access| access.is_witness)
    }
}

/// Why each service of a replica is withdrawn, or `None` if it is in use.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Withdrawal {
    /// Excludes the replica from the virtual IP and from dial plans.
    pub client_port: Option<String>,
    /// Excludes the replica from the relay map.
    pub relay: Option<String>,
}

impl State {
    pub fn withdrawal(&self, replica: ReplicaId) -> &Withdrawal {
        static NONE: Withdrawal = Withdrawal { client_port: None, relay: None };
        self.tables.withdrawals.get(&replica).map_or(&NONE, |withdrawal| withdrawal)
    }
}

pub(crate) fn edit(txn: &mut Transaction, edit: &ClientAccessEdit) -> Outcome {
    if let ClientAccessEdit::Report { replica, access } = edit {
        // Ignore reports from removed replicas, because nothing would ever delete them.
        if txn.replica(*replica).is_some() {
            former_url::follow(txn, *replica, &access.server_url);
            txn.put::<ReplicaAccessTable>(*replica, access.clone());
        }
    } else if let Some(lease) = next_lease(txn.virtual_ip_lease(), edit) {
        txn.put::<VirtualIpTable>((), lease);
    }
    Ok(Done::Nothing)
}

pub(crate) fn withdraw(txn: &mut Transaction, id: ReplicaId, withdrawal: &Withdrawal) -> Outcome {
    if *withdrawal == Withdrawal::default() || txn.replica(id).is_none() {
        txn.delete::<Withdrawals>(&id);
    } else {
        txn.put::<Withdrawals>(id, withdrawal.clone());
    }
    Ok(Done::Nothing)
}

pub(crate) fn remove_replica(txn: &mut Transaction, id: ReplicaId) {
    txn.delete::<Withdrawals>(&id);
    txn.delete::<ReplicaAccessTable>(&id);
}

/// Returns the lease after `edit`, or `None` if the edit does not apply to the current lease.
fn next_lease(current: Option<&VirtualIpLease>, edit: &ClientAccessEdit) -> Option<VirtualIpLease> {
    let of_epoch = |epoch: u64| current.filter(|lease| lease.epoch == epoch).cloned();
    match *edit {
        ClientAccessEdit::Report { .. } => None,
        ClientAccessEdit::Assign { replaces, address, holder } => (current.map_or(0, |lease| lease.epoch) == replaces)
            .then(|| VirtualIpLease {
                epoch: replaces + 1,
                address,
                holder,
                phase: LeasePhase::Assigned,
                predecessor: current.map_or(Predecessor::None, |lease| predecessor(lease, holder)),
            }),
        ClientAccessEdit::Acquire { epoch } => {
            let lease = of_epoch(epoch).filter(|lease| lease.phase == LeasePhase::Assigned)?;
            Some(VirtualIpLease { phase: LeasePhase::Held, predecessor: Predecessor::None, ..lease })
        }
        ClientAccessEdit::Release { epoch, by } => {
            let lease = of_epoch(epoch).filter(|lease| lease.awaits_release_by(by))?;
            Some(match lease.holder == by {
                true => VirtualIpLease { phase: LeasePhase::Released, ..lease },
                false => VirtualIpLease { predecessor: Predecessor::None, ..lease },
            })
        }
    }
}

/// Returns the holders that `next` has to wait for when it replaces `lease`. It never waits for itself.
fn predecessor(lease: &VirtualIpLease, next: LeaseHolder) -> Predecessor {
    let earlier = if lease.predecessor == Predecessor::One(next) { Predecessor::None } else { lease.predecessor };
    match earlier {
        _ if lease.phase == LeasePhase::Released || lease.holder == next => earlier,
        Predecessor::None => Predecessor::One(lease.holder),
        Predecessor::One(_) | Predecessor::Several => Predecessor::Several,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ClientAccessEdit::Acquire;

    fn run(replica: u64) -> LeaseHolder {
        LeaseHolder { replica: ReplicaId(replica), incarnation: 7 }
    }

    fn assign(replaces: u64, replica: u64) -> ClientAccessEdit {
        ClientAccessEdit::Assign { replaces, address: [192, 0, 2, 100].into(), holder: run(replica) }
    }

    fn release(epoch: u64, replica: u64) -> ClientAccessEdit {
        ClientAccessEdit::Release { epoch, by: run(replica) }
    }

    /// Returns the lease after replica 1 has acquired epoch 1 and `edits` were applied.
    fn after(edits: &[ClientAccessEdit]) -> VirtualIpLease {
        let first = [assign(0, 1), Acquire { epoch: 1 }];
        first.iter().chain(edits).fold(None, |lease, edit| next_lease(lease.as_ref(), edit).or(lease)).unwrap()
    }

    #[test]
    fn outdated_edits_have_no_effect() {
        let moved = after(&[assign(1, 2)]);
        for edit in [assign(0, 3), assign(1, 3), Acquire { epoch: 1 }, release(1, 2), release(2, 3)] {
            assert_eq!(after(&[assign(1, 2), edit]), moved);
        }
        assert_eq!(after(&[release(1, 1), Acquire { epoch: 1 }]).phase, LeasePhase::Released);
    }

    #[test]
    fn successor_waits_until_release() {
        assert_eq!(after(&[assign(1, 2)]).predecessor, Predecessor::One(run(1)));
        assert_eq!(after(&[assign(1, 2), release(2, 1)]).predecessor, Predecessor::None);
        assert_eq!(after(&[release(1, 1), assign(1, 2)]).predecessor, Predecessor::None);
        assert_eq!(after(&[assign(1, 1)]).predecessor, Predecessor::None);
    }

    #[test]
    fn reassignment_keeps_earlier_holders() {
        assert_eq!(after(&[assign(1, 2), release(2, 2), assign(2, 3)]).predecessor, Predecessor::One(run(1)));
        assert_eq!(after(&[assign(1, 2), assign(2, 3), release(3, 2)]).predecessor, Predecessor::Several);
        assert_eq!(after(&[assign(1, 2), assign(2, 1)]).predecessor, Predecessor::One(run(2)));
    }
}
