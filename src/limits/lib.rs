//! Limits what unauthenticated clients can make a replica do, for each address, and shares the
//! resources fairly between them.
//!
//! A client is unauthenticated until it has proven that it is a node. Everything that costs the
//! replica resources is counted for the client's address ([`SourceNetwork`]), and each kind is
//! counted separately:
//!
//! | what | limit | beyond it |
//! |---|---|---|
//! | handshakes in progress | [`FairQueue`] | they wait, and the addresses take turns |
//! | unauthenticated connections | [`ConnectionLimiter`] | the address with the most loses its oldest |
//! | invalid keys | [`FailureLimiter`] | further keys are refused with "try later" and not looked up |
//! | questions to the leader about unknown keys and nodes | [`FailureLimiter`] | the same |
//!
//! None of these limits applies to clients that have proven to be a node. All clients together have to leave
//! some file descriptors free ([`accept_client`]).

#![forbid(unsafe_code)]

mod connection_limiter;
mod failure_limiter;
mod fair_queue;
mod open_files;
mod source;

pub use connection_limiter::{ConnectionLimiter, ConnectionPermit};
pub use failure_limiter::FailureLimiter;
pub use fair_queue::{FairQueue, QueueSlot};
pub use open_files::accept_client;
pub use source::SourceNetwork;

use std::time::Duration;

// Names from release 0.1.0.
#[doc(hidden)]
pub use self::{
    ConnectionLimiter as Crowd, ConnectionPermit as Guest, FailureLimiter as Budget, QueueSlot as Slot,
    SourceNetwork as Source,
};

/// The limits, from the configuration section `limits`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Unauthenticated connections on one listener.
    pub connections: usize,
    /// Noise connections of machines that have no node.
    pub strangers: usize,
    /// Handshakes in progress. TLS and Noise are counted separately.
    pub handshakes: usize,
    /// Handshakes in progress of one address.
    pub handshakes_per_address: usize,
    /// Invalid keys of one address per minute. Keys for nodes and API keys are counted separately.
    pub failed_keys_per_minute: u32,
    /// Questions of one address per minute that this replica has to forward to the leader, because
    /// it does not know the answer. Map requests, registrations, SSH sessions and login pages are
    /// counted separately.
    pub lookups_per_minute: u32,
    /// Connections to the relay that are not admitted yet.
    pub relay_handshakes: usize,
    /// Handshakes on the port for peers.
    pub peer_handshakes: usize,
    /// Logins of one address that wait for a decision.
    pub pending_logins_per_address: usize,
    /// All logins that are kept.
    pub pending_logins: usize,
    /// How long a login waits for a decision (`tuning.register_cache_expiration`).
    pub login_lifetime: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            connections: 16_384,
            strangers: 16_384,
            handshakes: 512,
            handshakes_per_address: 128,
            failed_keys_per_minute: 60,
            lookups_per_minute: 600,
            // Each may cost a TLS handshake, and about 50 KiB for the duration of a handshake.
            relay_handshakes: 1024,
            peer_handshakes: 256,
            pending_logins_per_address: quorumscale_state::MAX_LOGINS_PER_SOURCE,
            pending_logins: quorumscale_state::MAX_LOGINS,
            login_lifetime: Duration::from_secs(15 * 60),
        }
    }
}
