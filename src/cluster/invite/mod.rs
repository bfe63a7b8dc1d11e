//! Invitations: a machine without any of the cluster's files becomes a replica with a single
//! command.
//!
//! 1. A member creates an invitation, which is replicated state, and shows its [`Token`] once
//!    (`issue`).
//! 2. The new machine (`applicant`) connects to the port for peers, without a certificate. The
//!    protocol that it requests distinguishes it from a replica. It verifies the cluster by the pin
//!    in the token. The members first check the machine, so that the invitation is not used up by
//!    one that could not join. Then one of them accepts it, and sends it its number, the cluster's
//!    secret and the configuration (`reception`).
//! 3. The machine starts like any replica that waits to be added. The leader adds it as a learner,
//!    makes it a voter when it has caught up, and removes the dead replica that it replaces
//!    (`admission`). All necessary data is in the state, so that another leader can continue.
//!
//! While there is no invitation, the port only accepts connections from replicas that have the
//! secret.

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
pub(super) use reception::{InvitationService, Reception};
pub use token::{Token, TokenError};

/// The protocol (ALPN) that a new machine requests instead of HTTP/2.
pub const ALPN: &[u8] = b"quorumscale-join/1";

/// The default port for peers.
pub const PEER_PORT: u16 = 7946;

/// Returns the port of a `host:port` address.
fn port_of(address: &str) -> &str {
    address.rsplit_once(':').map_or(address, |(_, port)| port)
}
