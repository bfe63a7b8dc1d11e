//! The control protocol between Tailscale clients and this server.
//!
//! A client fetches the server's key from `/key` (`server_key`), connects to `/ts2021` (`upgrade`, limited by
//! `admission`) and proves its machine key in a Noise handshake (`noise`). It then sends HTTP/2 requests over that
//! connection (`connection`) to register and to receive its network map (`machine`).
//!
//! This crate parses and authenticates requests. Changes go through `machine::operations`, and maps come from [`Hub`].
//!
//! # Limits
//!
//! | Resource | Limit |
//! |---|---|
//! | HTTP connections per listener | 40,000 |
//! | Noise connections per replica | 100,000 |
//! | Clients per relay | 20,000 |
//! | TLS handshake | 15 seconds |
//! | Request headers | 15 seconds; 16 KiB |
//! | Request body | 30 seconds; 1 MiB (4 KiB for `/verify`, 9 MiB for JSON that contains a policy, 16 MiB for a WireGuard server list, 30 MiB for an import) |
//! | Time from the Noise upgrade to the first HTTP/2 bytes | 10 seconds |
//! | Timeout for a client that stops reading | 60 seconds |
//! | Timeout for a client that stops responding to pings | 140 seconds |
//! | Concurrent requests per Noise connection | 250, with 4 MiB of incomplete request bodies in total |
//! | Stream resets per Noise connection | The number of completed streams plus 1,000 |
//! | HTTP/2 header block | 64 KiB |
//! | Unsent output per Noise connection | Reading pauses at 96 KiB |

#![forbid(unsafe_code)]
#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

mod admission;
mod client_ip;
mod connection;
mod cork;
mod dropped_upgrades;
mod machine;
mod noise;
mod reuse;
mod server_key;
mod upgrade;
pub mod well_known;

pub use cork::{Cork, Corked};
pub use machine::login_url::ViaFormerUrl;
pub use reuse::ViaTls;
pub use server_key::KEY_TIMEOUT;
// For the join check, the simulated clients in `quorumscale-swarm` and benchmarks; not a stable interface.
pub use noise::{InitiateError, Initiator, RecordEncryptor, respond};

use admission::Admission;
use axum::Router;
use axum::routing::get;
use quorumscale_cluster::Cluster;
use quorumscale_cluster::tailnets::Opener;
use quorumscale_dns::provider::DnsProvider;
use quorumscale_limits::Limits;
use quorumscale_netmap::Hub;
use quorumscale_operations::id_token;
use quorumscale_policy::CompiledPolicies;
use quorumscale_state::DnsName;
use quorumscale_util::live::Live;
use std::sync::Arc;
use tokio::sync::{Semaphore, watch};
use tokio_util::sync::CancellationToken;

/// The maximum number of Noise connections per replica, which bounds memory use during a flood. A node uses one to
/// three.
pub const MAX_CONNECTIONS: usize = 100_000;

/// The dependencies and settings of the control endpoints.
#[derive(Clone)]
pub struct Options {
    pub cluster: Cluster,
    pub hub: Hub,
    /// Used to choose address pools and to decide which SSH sessions need approval.
    pub policies: Arc<CompiledPolicies>,
    /// This replica's URL, without a trailing slash. Login URLs are built from it.
    pub server_url: Live<String>,
    /// Limits for unauthenticated clients.
    pub limits: Limits,
    /// Whether users log in through an identity provider.
    pub by_provider: Live<bool>,
    /// Holds the audit entries for recording failures that could not be replicated in time.
    pub journal: quorumscale_cluster::journal::Journal,
    /// Canceling this token closes open connections gracefully.
    pub stop: CancellationToken,
}

/// Returns a router for `/key`, `/ts2021` and the documents that verify ID tokens.
///
/// The HTTP server must allow HTTP/1.1 upgrades. The client address is read
/// from the [`ClientIp`](quorumscale_web::ClientIp) extension if present, or else from `ConnectInfo<SocketAddr>`.
///
/// Must be called from a Tokio runtime, because it spawns a task that watches the cluster until the router is dropped.
pub fn router(options: Options) -> Router {
    let issuer = id_token::Issuer::new(options.cluster.clone(), options.server_url.clone(), Live::default());
    let default = machine_router(&options, issuer.clone(), Live::default(), Live::default());
    router_with(options, issuer, default, None)
}

/// Like [`router`]. `default` is the [`machine_router`] of the default tailnet, and `hosted` returns that of another.
pub fn router_with(
    options: Options,
    issuer: Arc<id_token::Issuer>,
    default: Router,
    hosted: Option<Opener<Router>>,
) -> Router {
    let shared = Arc::new(Shared {
        dropped_upgrades: Default::default(),
        redialers: Default::default(),
        machine: Arc::new(machine::Dispatcher { cluster: options.cluster.clone(), default, hosted }),
        quorum: options.cluster.quorum(),
        cluster: options.cluster,
        server_url: options.server_url,
        stop: options.stop,
        connections: Arc::new(Semaphore::new(MAX_CONNECTIONS)),
        admission: Admission::new(options.limits, options.hub.round_gate()),
    });
    routes(shared).merge(well_known::router(issuer))
}

/// Returns the endpoints that a tailnet serves inside Noise connections. Its nodes get no certificate that could cover
/// one of `server_names`.
pub fn machine_router(
    options: &Options,
    issuer: Arc<id_token::Issuer>,
    provider: Live<Option<DnsProvider>>,
    server_names: Live<Vec<DnsName>>,
) -> Router {
    machine::router(options, issuer, provider, server_names)
}

fn routes(shared: Arc<Shared>) -> Router {
    Router::new()
        .route("/key", get(server_key::get))
        // Under any name, so that nodes keep working when their tailnet is renamed.
        .route("/t/{tailnet}/key", get(server_key::get))
        .route("/ts2021", get(upgrade::ts2021).post(upgrade::ts2021))
        .with_state(shared)
}

/// State shared by `/key` and `/ts2021`.
struct Shared {
    cluster: Cluster,
    server_url: Live<String>,
    quorum: watch::Receiver<bool>,
    /// The routes served inside Noise connections.
    machine: Arc<machine::Dispatcher>,
    stop: CancellationToken,
    connections: Arc<Semaphore>,
    admission: Admission,
    dropped_upgrades: dropped_upgrades::DroppedUpgrades,
    redialers: reuse::Redialers,
}

#[cfg(test)]
mod abuse_tests;
#[cfg(test)]
mod fuzz_tests;
#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;
