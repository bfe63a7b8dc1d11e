//! `GET /machine/tka/…`: clients enable, sync, change and disable tailnet lock
//! (docs/contributing/protocol.md, "Tailnet lock").
//!
//! Signatures are verified here, before anything is written. The state machine decides whether their keys are trusted.

mod caller;
mod disable;
mod error;
mod init;
mod registration;
mod signatures;
mod sync;
#[cfg(test)]
mod tests;
mod workers;

pub(crate) use init::extra_body_size;
pub(super) use registration::LockRegistrar;

use super::lookup_limiter::LookupLimiter;
use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::routing::get;
use error::RateLimited;
use quorumscale_cluster::Cluster;
use quorumscale_limits::{FailureLimiter, Limits};
use quorumscale_state::NodeId;
use quorumscale_tailcfg::{MachineKey, NodeKey};
use std::sync::Arc;

const FINISH_PATH: &str = "/machine/tka/init/finish";
const SIGN_PATH: &str = "/machine/tka/sign";
/// The label of rate-limited requests in the metrics.
const METRICS_LABEL: &str = "tailnet lock";

// The rate limits apply to each machine on one replica, and are also the burst sizes.
/// Every node sends two requests for each change to the log.
const REQUESTS_PER_MINUTE: u32 = 300;
/// `tailscale lock remove` sends one request for each node that the key has signed, and never retries.
const SIGNATURES_PER_MINUTE: u32 = 6000;
/// Limits initializations, large responses, and rejected entries, signatures or secrets.
const EXPENSIVE_PER_MINUTE: u32 = 10;
/// Limits the new signatures for any one node key.
const REPLACEMENTS_PER_MINUTE: u32 = 5;

/// The state of the endpoints.
struct Endpoints {
    cluster: Cluster,
    lookups: LookupLimiter,
    requests: FailureLimiter<MachineKey>,
    signatures: FailureLimiter<MachineKey>,
    expensive: FailureLimiter<MachineKey>,
    replacements: FailureLimiter<(NodeId, NodeKey)>,
}

/// Returns a router for the endpoints.
pub(super) fn router(cluster: &Cluster, limits: Limits) -> Router {
    let endpoints = Endpoints {
        cluster: cluster.clone(),
        lookups: LookupLimiter::new(cluster, limits, METRICS_LABEL),
        requests: FailureLimiter::new(REQUESTS_PER_MINUTE),
        signatures: FailureLimiter::new(SIGNATURES_PER_MINUTE),
        expensive: FailureLimiter::new(EXPENSIVE_PER_MINUTE),
        replacements: FailureLimiter::new(REPLACEMENTS_PER_MINUTE),
    };
    Router::new()
        .route("/machine/tka/init/begin", get(init::begin))
        // The HTTP/2 server has already applied the limit from `extra_body_size`.
        .route(FINISH_PATH, get(init::finish).layer(DefaultBodyLimit::disable()))
        .route("/machine/tka/bootstrap", get(sync::bootstrap))
        .route("/machine/tka/sync/offer", get(sync::offer))
        .route("/machine/tka/sync/send", get(sync::send))
        .route(SIGN_PATH, get(signatures::sign))
        .route("/machine/tka/affected-sigs", get(signatures::affected))
        .route("/machine/tka/disable", get(disable::disable))
        .with_state(Arc::new(endpoints))
}

/// Counts a request against one of a machine's rate limits.
fn spend(limiter: &FailureLimiter<MachineKey>, machine: MachineKey) -> Result<(), RateLimited> {
    limiter.try_spend(machine).map_err(RateLimited::record)
}
