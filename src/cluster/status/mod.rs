//! The response types of `cluster status`, `cluster rotate-secret` and `cluster verify`.

pub mod client_access;
pub mod concern;
pub mod counters;
pub mod local;
pub mod notes;
mod open_files;
mod outside;
pub mod probes;
pub mod report;

use crate::{BackupStatus, ClientAccess};
use quorumscale_state::ReplicaId;
use std::time::Instant;

/// The output of `cluster status`. Available even without a quorum.
#[derive(Clone, Debug, Default, schemars::JsonSchema, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
pub struct ClusterStatus {
    pub cluster_id: String,
    /// The replica that served the request.
    pub answered_by: u64,
    /// The current leader, if the responding replica knows of one.
    pub leader: Option<u64>,
    pub has_quorum: bool,
    /// The number of additional voters that can fail without losing quorum.
    pub failures_tolerated: usize,
    pub members: Vec<MemberStatus>,
    /// Warnings for the operator, one sentence each.
    pub warnings: Vec<String>,
    /// Why the responding replica is not participating in the cluster, and the remedy. If this is set, the other fields
    /// may be stale or empty.
    #[serde(default)]
    pub outside: Option<String>,
    /// Why writes are rejected even though there is a leader.
    #[serde(default)]
    pub writes_refused: Option<String>,
    /// Set if `writes_refused` is due to low disk space, and there is still room for revocations and backups.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub revocations_accepted: bool,
    /// The status of scheduled backups, if any responding replica has `cluster.backup` configured.
    #[serde(default)]
    pub backup: Option<BackupStatus>,
    /// How clients reach the cluster, once the responding replica has checked.
    #[serde(default)]
    pub client_access: Option<ClientAccess>,
    /// The replica that should lead whenever it is healthy (`cluster.preferred_leader`).
    #[serde(default)]
    pub preferred_leader: Option<u64>,
    /// The members that store the data and vote, but serve no clients (`cluster.witness`).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub witnesses: Vec<u64>,
    /// The IDs of the replicas that have been removed. They are never used again.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub removed: Vec<u64>,
    /// Set while elections are frequent: how many there were, and the remedy.
    #[serde(default)]
    pub unstable: Option<String>,
    /// The pod of each member, if the replicas are pods of a StatefulSet.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pods: Vec<PodStatus>,
}

impl ClusterStatus {
    /// Returns the members that count toward the quorum.
    pub fn voters(&self) -> impl Iterator<Item = &MemberStatus> {
        self.members.iter().filter(|member| member.role != "learner")
    }

    /// Returns the number of voters that form a quorum.
    pub fn majority(&self) -> usize {
        self.voters().count() / 2 + 1
    }

    /// Returns true if there is a quorum, and it doesn't depend on this replica.
    pub fn can_stop(&self, id: u64) -> bool {
        let others = self.voters().filter(|voter| voter.id != id && voter.healthy);
        self.has_quorum && (others.count() >= self.majority() || self.voters().all(|voter| voter.id != id))
    }
}

/// A pod of a StatefulSet, and its current replica.
#[derive(Clone, Debug, PartialEq, Eq, schemars::JsonSchema, serde::Serialize, serde::Deserialize)]
pub struct PodStatus {
    pub ordinal: u64,
    pub replica: u64,
    /// Set if the pod had another replica before, for example until it lost its volume.
    pub rejoined: Option<Rejoin>,
}

/// The last time that a pod joined the cluster as a new replica.
#[derive(Clone, Debug, PartialEq, Eq, schemars::JsonSchema, serde::Serialize, serde::Deserialize)]
pub struct Rejoin {
    /// The pod's previous replica.
    pub replaces: u64,
    /// When the pod got its current ID, in RFC 3339 format.
    pub time: String,
}

/// The status of one replica, as seen by the responding replica.
#[derive(Clone, Debug, Default, schemars::JsonSchema, serde::Serialize, serde::Deserialize)]
pub struct MemberStatus {
    pub id: u64,
    /// The replica's peer address.
    pub address: String,
    /// `leader`, `follower` or `learner`.
    pub role: String,
    pub term: Option<u64>,
    /// The last applied log index.
    pub applied: Option<u64>,
    /// The number of entries by which the replica trails the leader's commit index.
    pub lag: Option<u64>,
    /// The number of client streams that the replica is serving.
    pub clients: Option<u64>,
    pub version: String,
    /// The fingerprint of the cluster secret in use. Empty if unknown.
    #[serde(default)]
    pub secret: String,
    /// Whether the replica responded, is up to date, and can serve clients.
    pub healthy: bool,
    /// Problems with the replica's host, data or connectivity.
    #[serde(default)]
    pub problems: Vec<Problem>,
    /// The round-trip times from this replica to the others.
    #[serde(default)]
    pub round_trips: Vec<RoundTrip>,
}

/// The round-trip time from one replica to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, schemars::JsonSchema, serde::Serialize, serde::Deserialize)]
pub struct RoundTrip {
    pub to: u64,
    pub microseconds: u64,
}

/// A problem with a replica.
#[derive(Clone, Debug, PartialEq, Eq, schemars::JsonSchema, serde::Serialize, serde::Deserialize)]
#[schemars(rename = "ReplicaProblem")]
pub struct Problem {
    pub kind: ProblemKind,
    /// A human-readable description, including the remedy.
    pub text: String,
}

/// The category of a [`Problem`].
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, schemars::JsonSchema, serde::Serialize, serde::Deserialize,
)]
#[serde(rename_all = "kebab-case")]
pub enum ProblemKind {
    /// The replica's records differ from those of the other replicas.
    Differs,
    /// The replicas have diverged and no version has a majority, so writes are rejected.
    NoMajority,
    /// Free disk space is below the reserve.
    DiskLow,
    /// Disk syncs are slow.
    DiskSlow,
    /// The replica's clock is out of sync with the others.
    ClockOff,
    /// The replica doesn't have the cluster secret.
    OtherSecret,
    /// The leader can reach the replica, but the replica can't reach the leader and serves no clients.
    LeaderUnreachable,
    /// The replica can reach neither the leader nor a majority, although the leader can reach it.
    CutOff,
    /// A kind that this release doesn't recognize. See the problem's text.
    #[serde(other)]
    Other,
}

impl ProblemKind {
    const ALL: [(Self, &str); 9] = [
        (Self::Differs, "differs"),
        (Self::NoMajority, "no-majority"),
        (Self::DiskLow, "disk-low"),
        (Self::DiskSlow, "disk-slow"),
        (Self::ClockOff, "clock-off"),
        (Self::OtherSecret, "other-secret"),
        (Self::LeaderUnreachable, "leader-unreachable"),
        (Self::CutOff, "cut-off"),
        (Self::Other, "other"),
    ];

    /// Returns the name of the kind in JSON and in messages between replicas.
    pub fn name(self) -> &'static str {
        Self::ALL.iter().find(|(kind, _)| *kind == self).map_or("other", |(_, name)| name)
    }

    /// Returns the kind with this name, or [`ProblemKind::Other`] if the name is unknown.
    pub fn named(name: &str) -> Self {
        Self::ALL.iter().find(|(_, known)| *known == name).map_or(Self::Other, |(kind, _)| *kind)
    }

    /// Returns whether a replica with this problem should not lead.
    pub fn forbids_leading(self) -> bool {
        matches!(self, Self::DiskLow | Self::DiskSlow | Self::CutOff)
    }

    /// Returns whether a replica with this problem stores log entries from its leader, but serves
    /// no clients.
    pub fn serves_nobody(self) -> bool {
        matches!(self, Self::LeaderUnreachable | Self::CutOff)
    }
}

/// The output of `cluster rotate-secret`.
#[derive(Clone, Debug, PartialEq, Eq, schemars::JsonSchema, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
pub struct Rotation {
    /// The new secret's fingerprint.
    pub secret: String,
    /// The replicas that had not switched to the new secret when the command timed out.
    pub pending: Vec<u64>,
}

/// The output of `cluster verify`.
#[derive(Clone, Debug, Default, schemars::JsonSchema, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
pub struct Verification {
    /// The log index at which the replicas were compared.
    pub index: u64,
    /// Whether every member responded and no differences were found.
    pub equal: bool,
    /// Whether more than half of the responding replicas agree.
    pub majority: bool,
    pub replicas: Vec<VerifiedReplica>,
}

/// The verification result for one replica.
#[derive(Clone, Debug, Default, schemars::JsonSchema, serde::Serialize, serde::Deserialize)]
#[serde(rename_all = "snake_case")]
pub struct VerifiedReplica {
    pub id: u64,
    /// The number of records, if the replica responded.
    pub records: Option<u64>,
    /// The hash of all records in memory, which is equal on consistent replicas. Empty if the replica didn't respond.
    pub hash: String,
    /// The record kinds that differ from the majority or, if there is no majority, from any other replica.
    pub differs: Vec<String>,
    /// The record kinds that differ between the replica's disk and memory.
    pub differs_on_disk: Vec<String>,
    /// Why the replica could not be compared.
    pub problem: Option<String>,
}

/// The state of the leader's connection to another member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PeerContact {
    pub id: ReplicaId,
    /// When the member last responded, or `None` if it hasn't since this replica became leader.
    pub last: Option<Instant>,
    /// True if the member's port refuses connections, meaning that its host is up but its process has exited.
    pub refused: bool,
}
