//! Invitations, which turn a server with none of the cluster's files into a replica with a single command.
//!
//! 1. A member creates an invitation in the replicated state, and shows its [`Token`] once (`issue`).
//! 2. The new server (`applicant`) connects to the peer port without a certificate, using a separate ALPN protocol,
//!    and verifies the cluster against the pin in the token. The members first validate it in a dry run, so that a
//!    server that can't join doesn't use up the invitation. One of them then admits it and sends its replica ID, the
//!    cluster secret and the configuration (`reception`).
//! 3. The server starts like any replica that is waiting to be added. The leader adds it as a learner, promotes it
//!    once it has caught up, and removes the dead replica that it replaces (`admission`). All progress is kept in the
//!    state, so a new leader can continue.
//!
//! Without an invitation, the port accepts connections only from replicas that have the secret.
//!
//! # Security
//!
//! A server that joins by invitation has no certificate yet. While an invitation exists, and for a day after it
//! expires, the peer port accepts join requests that carry the invitation's key (128 random bits, stored as a hash).
//! The joining server verifies the cluster with the public key in its invitation token, and receives the cluster secret
//! over that connection. Accepting an invitation is a replicated write, so each invitation can be accepted only once.
//! The audit log records it as `invitation.accept`. The same server can retry the join request for five minutes, but
//! not after its replica has started or been removed.

mod admission;
mod applicant;
mod issue;
mod message;
mod reception;
mod rejection;
#[cfg(test)]
mod tests;
mod token;

pub(super) use admission::Admitter;
pub use applicant::{Applicant, JoinError};
pub(super) use issue::Issuer;
pub use issue::{InvitationRequest, IssuedInvitation};
pub use message::Welcome;
pub use quorumscale_cluster_types::servers::PEER_PORT;
pub(super) use reception::{InvitationService, Reception};
pub use token::{Token, TokenError};

/// The ALPN protocol that an applicant requests instead of HTTP/2.
pub const ALPN: &[u8] = b"quorumscale-join/1";

/// Returns the port of a `host:port` address.
fn port_of(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(_, port)| port)
}
