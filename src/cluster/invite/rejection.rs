//! The reasons why a member rejects an applicant.

use super::issue::SecretChanging;
use crate::{Unavailable, WriteError};
use quorumscale_state::{Refused, ReplicaId};

/// Why an applicant can't join. The message is shown on the applicant and includes the remedy.
#[derive(Debug, thiserror::Error)]
pub enum Rejection {
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
    /// The invitation is unknown, expired or used.
    #[error(transparent)]
    Invitation(#[from] Refused),
    #[error(transparent)]
    Write(#[from] WriteError),
    #[error(transparent)]
    SecretChanging(#[from] SecretChanging),
    #[error(
        "this machine has release {0}, which does not know all that the cluster has written: install {ours} here, the \
         release of the cluster",
        ours = env!("CARGO_PKG_VERSION")
    )]
    OldRelease(String),
    #[error(
        "this machine's clock is {seconds} s {direction} the cluster's: set it (\"timedatectl set-ntp true\" keeps it \
         right)"
    )]
    ClockOff { seconds: u64, direction: &'static str },
    #[error(
        "at {address}, where replica {member} looked for the new machine, another one answers: name this machine's own \
         address with --address"
    )]
    OtherMachine { member: ReplicaId, address: String },
    #[error(
        "replica {member} ({from}) does not reach the new machine at {address} ({problem}): open port {port}/tcp here \
         for the other replicas, or name another address of this machine with --address",
        port = super::port_of(.address)
    )]
    Unreachable { member: ReplicaId, from: String, address: String, problem: String },
}
