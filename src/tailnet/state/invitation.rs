//! Invitations, which let a new server join the cluster as a replica.

use super::{ReplicaId, SecretHash, State, Time};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// A single-use invitation to join the cluster.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invitation {
    /// A unique, public 32-bit identifier.
    pub id: String,
    /// The hash of the invitation's one-time key.
    pub hash: SecretHash,
    pub created: Time,
    /// The deadline for accepting the invitation.
    pub expires: Time,
    /// The replica to replace, which was unreachable when the invitation was created.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaces: Option<ReplicaId>,
    /// Set once a server has accepted the invitation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub admission: Option<Admission>,
}

/// A server that has accepted an invitation and received the cluster secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Admission {
    /// The replica ID assigned to the server.
    pub replica: ReplicaId,
    /// The server's peer address, as `host:port`.
    pub address: String,
    /// The hash of a random value chosen by the server, which lets it retry if the response is lost.
    pub applicant: SecretHash,
    pub at: Time,
    /// Whether the leader has finished with this join, by promoting the server to voter or giving up.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub settled: bool,
}

impl Admission {
    /// How long a server can retry its request. After a lost response, it tries each member once, which takes up to 29
    /// s.
    const RETRY_WINDOW: Duration = Duration::from_secs(5 * 60);

    /// Returns true if the server may still be waiting for the cluster secret. Once the replica has started, it must
    /// have received the secret.
    pub fn is_in_progress(&self, state: &State, now: Time) -> bool {
        !self.settled && now < self.at + Self::RETRY_WINDOW && state.replica(self.replica).is_none()
    }
}

/// A state transition of an invitation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum InvitationStep {
    /// Creates the invitation.
    Issue { hash: SecretHash, expires: Time, replaces: Option<ReplicaId> },
    /// Accepts the invitation. Only the same server can retry, and only while its join is in progress.
    Accept {
        hash: SecretHash,
        /// An ID higher than that of any current or former replica known to the proposer.
        replica: ReplicaId,
        address: String,
        applicant: SecretHash,
        /// Overrides [`Invitation::replaces`] if set.
        replaces: Option<ReplicaId>,
    },
    /// Records that the server became a voter, or that the leader gave up on it.
    Settle,
    /// Deletes the invitation. A server that has already joined stays in the cluster.
    Revoke,
}
