//! Invitations: how a machine that has nothing of the cluster yet becomes one of its replicas.

use super::{ReplicaId, SecretHash, State, Time};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// Somebody may join once with the key that was given with it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invitation {
    /// Unique, shown; a number of 32 bits.
    pub id: String,
    /// Of its one-time key.
    pub hash: SecretHash,
    pub created: Time,
    /// Until then it can be accepted.
    pub expires: Time,
    /// A replica that did not answer when this was made: the new one takes its place.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaces: Option<ReplicaId>,
    /// Who accepted it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub admission: Option<Admission>,
}

/// A machine that accepted an invitation, and has the cluster's secret since.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Admission {
    /// The number that it was given.
    pub replica: ReplicaId,
    /// Where its peers reach it: `host:port`.
    pub address: String,
    /// Of a random number of its own, by which it can ask again when the answer was lost.
    pub applicant: SecretHash,
    pub at: Time,
    /// Whether it votes, or was given up: the leader has nothing more to do for it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub settled: bool,
}

impl Admission {
    /// How long a machine can repeat its request. After a lost response it tries each member once, for 29 s at most.
    const RETRY_WINDOW: Duration = Duration::from_secs(5 * 60);

    /// Returns true if the machine may still be waiting for the cluster secret. A replica that has started has it.
    pub fn is_in_progress(&self, state: &State, now: Time) -> bool {
        !self.settled && now < self.at + Self::RETRY_WINDOW && state.replica(self.replica).is_none()
    }
}

/// What may become of an invitation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum InvitationStep {
    /// It is made.
    Issue { hash: SecretHash, expires: Time, replaces: Option<ReplicaId> },
    /// A machine accepts it. Only that machine can repeat the request, and only while its join is in progress.
    Accept {
        hash: SecretHash,
        /// No replica has or had this number or a higher one, as far as its proposer knows.
        replica: ReplicaId,
        address: String,
        applicant: SecretHash,
        /// As [`Invitation::replaces`]; `None`: what that says.
        replaces: Option<ReplicaId>,
    },
    /// The machine that accepted it votes, or was given up.
    Settle,
    /// It is deleted. A machine that accepted it before stays.
    Revoke,
}
