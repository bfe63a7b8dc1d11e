//! Limits the requests of each registered machine, so that an endpoint without its own limit still cannot flood the log.

use super::ClientMachine;
use axum::extract::{Request, State};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::{Extension, Router};
use http::{StatusCode, header};
use quorumscale_cluster::Cluster;
use quorumscale_limits::FailureLimiter;
use quorumscale_tailcfg::MachineKey;
use std::sync::Arc;

/// The limit on one replica, which is also the burst size. It leaves room for a busy SSH server or app connector.
const REQUESTS_PER_MINUTE: u32 = 1200;

struct Limiter {
    cluster: Cluster,
    requests: FailureLimiter<MachineKey>,
}

/// Adds the limit to all routes.
pub(super) fn limit(router: Router, cluster: &Cluster) -> Router {
    let limiter = Limiter { cluster: cluster.clone(), requests: FailureLimiter::new(REQUESTS_PER_MINUTE) };
    router.layer(from_fn_with_state(Arc::new(limiter), check))
}

async fn check(
    State(limiter): State<Arc<Limiter>>,
    Extension(peer): Extension<ClientMachine>,
    request: Request,
    next: Next,
) -> Response {
    // Anyone can create machine keys, so unregistered machines are limited by address instead.
    let is_registered = limiter.cluster.view().nodes_of_machine(&peer.machine_key).next().is_some();
    if is_registered && let Err(wait) = limiter.requests.try_spend(peer.machine_key) {
        metrics::counter!("quorumscale_limited_total", "what" => "node requests").increment(1);
        let text =
            format!("this machine sent more than {REQUESTS_PER_MINUTE} requests in a minute: try again shortly\n");
        return (StatusCode::TOO_MANY_REQUESTS, [(header::RETRY_AFTER, wait.as_secs() + 1)], text).into_response();
    }
    next.run(request).await
}
