//! The reasons why a membership change fails.

use super::{CATCH_UP_TIMEOUT, COMMIT_TIMEOUT};
use crate::WriteError;
use crate::peer_monitor::NoAnswer;
use crate::raft::leader_transfer::TransferError;
use crate::wire::ErrorCode;
use crate::write::compat::ReleaseTooOld;
use quorumscale_state::ReplicaId;

/// An openraft error, boxed because the types are large.
type RaftFailure = Box<dyn std::error::Error + Send + Sync>;

/// Why a membership change was rejected or didn't finish. Each message includes the remedy.
#[derive(Debug, thiserror::Error)]
pub enum Refusal {
    #[error("replica {leader} is the only voter, and a cluster needs one: add and promote another first")]
    OnlyVoter { leader: ReplicaId },
    #[error(
        "replica {leader} listens to no peers, so replica {id} would never hear it: set cluster.listen_addr there, and \
         restart it first"
    )]
    NotListening { leader: ReplicaId, id: ReplicaId },
    #[error("number {id} belonged to a replica that was removed: choose one that was never used")]
    Reused { id: ReplicaId },
    #[error("replica {id} is a voter already")]
    AlreadyVoter { id: ReplicaId },
    #[error("replica {id} is a learner already, at {address}: remove it, or use that address")]
    LearnerElsewhere { id: ReplicaId, address: String },
    #[error("{address} is replica {other}'s address")]
    AddressInUse { address: String, other: ReplicaId },
    #[error("{cause}; give it this cluster's secret, and an empty data_dir, then start it again")]
    OtherSecret { cause: NoAnswer },
    #[error(
        "replica {id} has a cluster of its own: set its cluster.peers, and move its data_dir away if nobody needs \
         what is in it"
    )]
    OtherCluster { id: ReplicaId },
    #[error("replica {id} is no member: run \"cluster add {id} HOST:PORT\" first")]
    NotAdded { id: ReplicaId },
    #[error("replica {id} does not answer: as a voter it would be missing")]
    SilentLearner { id: ReplicaId },
    #[error("replica {id} is {behind} log entries behind: wait until it has caught up")]
    Behind { id: ReplicaId, behind: u64 },
    #[error("replica {id} leads: hand leadership over first")]
    IsLeader { id: ReplicaId },
    #[error("replica {id} is no member")]
    NotMember { id: ReplicaId },
    #[error("replica {id} was removed, but that is not recorded yet ({error}): run it again")]
    RemovalNotRecorded { id: ReplicaId, error: WriteError },
    #[error("replica {id} is the last voter")]
    LastVoter { id: ReplicaId },
    #[error(
        "without replica {id} the voters would be {left:?}, of which {alive} answer and {needed} must: start \
         the others first, or add one"
    )]
    WouldLoseQuorum { id: ReplicaId, left: Vec<u64>, alive: usize, needed: usize },
    // Release 0.1.0 recognizes this refusal by the end of its text.
    #[error("replica {id} runs at {address} already: two processes have its data")]
    DuplicateReplica { id: ReplicaId, address: String },
    #[error(
        "replica {id} was added, but has not caught up within {limit:?}: {reason}; it goes on, and \"cluster status\" \
         shows how far it is",
        limit = CATCH_UP_TIMEOUT
    )]
    NotCaughtUp { id: ReplicaId, reason: String },
    #[error("{cause}; start it first, with cluster.id {id} and this cluster's secret")]
    NotRunning { id: ReplicaId, cause: NoAnswer },
    /// The prospective member rejected the leader's request.
    #[error(transparent)]
    Rejected(NoAnswer),
    #[error(transparent)]
    ReleaseTooOld(#[from] ReleaseTooOld),
    #[error(transparent)]
    Transfer(#[from] TransferError),
    #[error("{0}: wait a moment, then try again")]
    Busy(RaftFailure),
    #[error("it is not known what became of it ({0}): look at \"cluster status\"")]
    InDoubt(RaftFailure),
    #[error("it is not committed after {limit:?}: look at \"cluster status\"", limit = COMMIT_TIMEOUT)]
    NotCommitted,
    #[error("replica {leader} did not say what became of it ({reason}): look at \"cluster status\"")]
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
