//! How clients reach the cluster: each replica's report, and the lease on the virtual IP.

use super::{ReplicaId, State};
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
}
