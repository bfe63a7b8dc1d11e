//! openraft's types, instantiated for this project. They are not used outside this crate, and are never stored or sent.
//! See [`crate::wire`].

use openraft::alias;
use quorumscale_state::Outcome;
use std::fmt;
use std::sync::Arc;

openraft::declare_raft_types!(
    /// The type parameters for openraft.
    pub TypeConfig:
        D = LoggedProposal,
        R = ApplyResponse,
        NodeId = u64,
        Node = openraft::BasicNode,
);

pub type Entry = alias::EntryOf<TypeConfig>;
// These are spelled out because a `From` impl for one of openraft's aliases conflicts with blanket impls in other crates.
pub type LogId = openraft::LogId<LeaderId>;
pub type Vote = openraft::Vote<LeaderId>;
type LeaderId = openraft::impls::leader_id_adv::LeaderId<u64, u64>;
pub type Membership = openraft::Membership<u64, openraft::BasicNode>;
pub type StoredMembership = alias::StoredMembershipOf<TypeConfig>;
pub type SnapshotMeta = alias::SnapshotMetaOf<TypeConfig>;
pub type Raft = openraft::Raft<TypeConfig, crate::store::StateMachine>;
pub type Metrics = openraft::RaftMetrics<TypeConfig>;

/// A proposal in the log, as JSON. It is decoded when it is applied.
#[derive(Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct LoggedProposal(pub Arc<[u8]>);

/// Shows a command's size in logs, never its content.
impl fmt::Display for LoggedProposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "command of {} bytes", self.0.len())
    }
}

impl fmt::Debug for LoggedProposal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Logged({self})")
    }
}

/// The outcome of applying a log entry, or `None` if the entry is not a command.
#[derive(Clone, Debug, serde::Serialize, serde::Deserialize)]
pub struct ApplyResponse(pub Option<Outcome>);

/// A point in time in Raft's metrics.
pub type RaftInstant = openraft::alias::SerdeInstantOf<TypeConfig>;

/// Returns the time elapsed since `moment`.
pub fn age(moment: RaftInstant) -> std::time::Duration {
    openraft::Instant::elapsed(&moment.into_inner())
}

/// Converts this to the standard library's type.
pub fn instant(moment: RaftInstant) -> std::time::Instant {
    let now = std::time::Instant::now();
    now.checked_sub(age(moment)).unwrap_or(now)
}
