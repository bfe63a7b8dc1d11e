//! The reasons why a membership change fails.

use super::{CATCH_UP_TIMEOUT, COMMIT_TIMEOUT};
use crate::WriteError;
use crate::peer_monitor::ProbeError;
use crate::raft::leader_transfer::TransferError;
use crate::wire::ErrorCode;
use crate::write::release_gate::ReleaseTooOld;
use quorumscale_state::ReplicaId;

/// An openraft error, boxed because the types are large.
type RaftFailure = Box<dyn std::error::Error + Send + Sync>;

/// Why a membership change was rejected or didn't finish. Each message includes the remedy.
#[derive(Debug, thiserror::Error)]
pub enum Refusal {
    #[error("replica {leader} is the only voter and cannot be removed: add and promote another replica first")]
    OnlyVoter { leader: ReplicaId },
    #[error(
        "replica {leader} does not accept peer connections, so replica {id} could not reach it: set \
         cluster.listen_addr on replica {leader} and restart it first"
    )]
    NotListening { leader: ReplicaId, id: ReplicaId },
    #[error(
        "the replicas are pods of a StatefulSet, which join automatically: to add one, raise the number of replicas; \
         to replace one, delete its pod and its volume"
    )]
    Automatic,
    #[error("ID {id} belonged to a replica that was removed: choose an ID that has never been used")]
    Reused { id: ReplicaId },
    #[error("replica {id} is already a voter at {address}: choose an ID that has never been used")]
    VoterElsewhere { id: ReplicaId, address: String },
    #[error("replica {id} is already a learner at {address}: remove it, or use that address")]
    LearnerElsewhere { id: ReplicaId, address: String },
    #[error("{address} is in use by replica {other}")]
    AddressInUse { address: String, other: ReplicaId },
    #[error("{cause}; restart it with this cluster's secret and an empty data_dir")]
    OtherSecret { cause: ProbeError },
    #[error(
        "replica {id} belongs to another cluster: set its cluster.peers, and move its data_dir away if you no longer \
         need the data"
    )]
    OtherCluster { id: ReplicaId },
    #[error("replica {id} is not a member: run \"cluster add {id} HOST:PORT\" first")]
    NotAdded { id: ReplicaId },
    #[error("replica {id} is not responding, so it cannot be promoted")]
    SilentLearner { id: ReplicaId },
    #[error("replica {id} is {behind} log entries behind: wait until it has caught up")]
    Behind { id: ReplicaId, behind: u64 },
    #[error("replica {id} is the leader: transfer leadership first")]
    IsLeader { id: ReplicaId },
    #[error("replica {id} is not a member")]
    NotMember { id: ReplicaId },
    #[error("replica {id} was removed, but the removal could not be recorded ({error}): run the command again")]
    RemovalNotRecorded { id: ReplicaId, error: WriteError },
    #[error("replica {id} is the last voter")]
    LastVoter { id: ReplicaId },
    #[error(
        "removing replica {id} would lose quorum: the remaining voters would be {left:?}, with {alive} responding and \
         {needed} required; start the other replicas first, or add a new one. A stopping replica doesn't count"
    )]
    WouldLoseQuorum { id: ReplicaId, left: Vec<u64>, alive: usize, needed: usize },

    #[error("replica {id} is already running at {address}: two processes have its data")]
    DuplicateReplica { id: ReplicaId, address: String },
    #[error(
        "replica {id} was added, but has not caught up within {limit:?}: {reason}; replication continues, and \
         \"cluster status\" shows its progress",
        limit = CATCH_UP_TIMEOUT
    )]
    NotCaughtUp { id: ReplicaId, reason: String },
    #[error("{cause}; start it first, with cluster.id {id} and this cluster's secret")]
    NotRunning { id: ReplicaId, cause: ProbeError },
    /// The prospective member rejected the leader's request.
    #[error(transparent)]
    Rejected(ProbeError),
    #[error(transparent)]
    ReleaseTooOld(#[from] ReleaseTooOld),
    #[error(transparent)]
    Transfer(#[from] TransferError),
    #[error("{0}: wait a moment, then try again")]
    Busy(RaftFailure),
    #[error("the outcome of the change is unknown ({0}): check \"cluster status\"")]
    InDoubt(RaftFailure),
    #[error("the change was not committed within {limit:?}: check \"cluster status\"", limit = COMMIT_TIMEOUT)]
    NotCommitted,
    #[error("replica {leader} did not report the outcome of the change ({reason}): check \"cluster status\"")]
    NoResponse { leader: ReplicaId, reason: String },
    /// The leader's rejection of a forwarded change.
    #[error("{text}")]
    ByLeader { code: ErrorCode, text: String },
}

impl Refusal {
    /// Returns the code that is sent to a peer together with the text.
    pub fn code(&self) -> ErrorCode {
        match self {
            Self::DuplicateReplica { .. } => ErrorCode::DuplicateReplica,
            Self::ByLeader { code, .. } => *code,
            _ => ErrorCode::Unspecified,
        }
    }
}
