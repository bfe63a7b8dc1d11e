//! Resource limits and fair scheduling for clients.
//!
//! A client is unauthenticated until it proves that it is a node. Each kind of resource is counted separately for the
//! client's address ([`SourceNetwork`]):
//!
//! | Resource | Limiter | Over the limit |
//! |---|---|---|
//! | handshakes in progress | [`FairQueue`] | addresses are served round-robin |
//! | unauthenticated connections | [`ConnectionLimiter`] | the busiest address loses its oldest connection |
//! | invalid keys | [`FailureLimiter`] | further keys are refused with "try later" and not looked up |
//! | leader lookups of unknown keys and nodes | [`FailureLimiter`] | same as for invalid keys |
//!
//! These limits don't apply to authenticated nodes and admins, whose requests go through a [`RequestLimiter`]. A reserve
//! of file descriptors is protected from all clients ([`accept_client`]).
//!
//! # Defaults
//!
//! | Resource | Default limit | When exceeded |
//! |---|---|---|
//! | Noise and TLS handshakes in progress | 512; 128 per address | Handshakes are queued fairly by address |
//! | Unauthenticated connections per listener | 16,384, or a quarter of the open file limit if that is lower | The oldest connection from the busiest address is closed |
//! | Noise connections that don't belong to a registered node | 16,384, or half of the open file limit if that is lower | Same as above |
//! | Relay handshakes in progress | 1,024 | Same as above |
//! | Handshakes in progress on the peer port | 256 | Same as above |
//! | Invalid auth keys | 60 per minute | 429 with `Retry-After` |
//! | Invalid API keys, client secrets and tokens, including tokens for federated identities | 60 per minute | 429 with `Retry-After` |
//! | Requests to the leader to look up unknown nodes and logins | 600 per minute for each request type (registration, map, SSH check, DNS record and ID token) | 429 with `Retry-After` |
//! | Pending logins | 10,000; 64 per address | 429 with `Retry-After`; existing logins are never evicted |
//! | Identity provider callbacks | 64 per minute (`limits.pending_logins_per_address`) | An error page shows when to retry |
//!
//! Known nodes, known logins and valid keys are exempt, with two exceptions: an imported key can be rate-limited before
//! its first use, and a key that another replica has just created can be rate-limited for a second.
//!
//! A registered client identifies itself in the first message of its handshake. Such handshakes have a separate limit
//! (512; 8 per machine key), so a thousand nodes behind one address can reconnect after an outage.

#![forbid(unsafe_code)]

mod connection_limiter;
mod failure_limiter;
mod fair_queue;
mod minimum_rate;
mod open_files;
mod pacer;
mod request_limiter;
mod source;
pub mod workers;

pub use connection_limiter::{ConnectionLimiter, ConnectionPermit};
pub use failure_limiter::FailureLimiter;
pub use fair_queue::{FairQueue, QueueSlot};
pub use minimum_rate::MinimumRate;
pub use open_files::{accept_client, open_files_problem};
pub use pacer::Pacer;
pub use request_limiter::{OverLimit, RequestLimiter, RequestLimits, RequestPermit};
pub use source::SourceNetwork;

use std::time::Duration;

/// The `limits` section of the configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// Unauthenticated connections on one listener.
    pub connections: usize,
    /// Noise connections from machines that are not registered as nodes.
    pub strangers: usize,
    /// Handshakes in progress. TLS and Noise are counted separately.
    pub handshakes: usize,
    /// Handshakes in progress per address.
    pub handshakes_per_address: usize,
    /// Invalid keys per address per minute. Auth keys and API keys are counted separately.
    pub failed_keys_per_minute: u32,
    /// Lookups per address per minute that this replica can't answer locally and forwards to the leader. Map requests,
    /// registrations, SSH sessions and login pages are counted separately.
    pub lookups_per_minute: u32,
    /// Relay connections that have not been admitted yet.
    pub relay_handshakes: usize,
    /// Handshakes in progress on the peer port.
    pub peer_handshakes: usize,
    /// Pending logins per address.
    pub pending_logins_per_address: usize,
    /// Stored logins across all addresses.
    pub pending_logins: usize,
    /// How long a login may stay pending (`tuning.register_cache_expiration`).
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
