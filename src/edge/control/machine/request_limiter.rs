//! Declares the limits of every `/machine` endpoint, so that none can flood the log or the replica. A route that is not
//! listed here is not served.

use super::ClientMachine;
use axum::extract::{MatchedPath, Request, State};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::{Extension, Router};
use http::{StatusCode, header};
use quorumscale_cluster::Cluster;
use quorumscale_limits::{RequestLimiter, RequestLimits};
use std::collections::HashMap;
use std::sync::Arc;

/// Each group's endpoints share one budget for each registered machine. Handlers may add stricter limits.
const ENDPOINTS: [(RequestLimits, &[&str]); 4] = [
    // A node needs its map and its probes even while it is over another limit.
    (
        RequestLimits { per_minute: 1200, concurrent: 32 },
        &["/machine/register", "/machine/map", "/machine/ping/{name}", "/machine/c2n/{name}"],
    ),
    // On a busy SSH server, many sessions can wait for a check.
    (
        RequestLimits { per_minute: 1200, concurrent: 1024 },
        &["/machine/ssh/action/{src}/to/{dst}", "/machine/ssh/notify", "/machine/ssh/unrecorded/{src}"],
    ),
    (
        RequestLimits { per_minute: 1200, concurrent: 32 },
        &[
            "/machine/audit-log",
            "/machine/c2n",
            "/machine/feature/query",
            "/machine/id-token",
            "/machine/set-device-attr",
            "/machine/set-dns",
            "/machine/update-health",
            "/machine/whoami",
        ],
    ),
    // Removing a lock key makes one machine sign every affected node again.
    (
        RequestLimits { per_minute: 12_000, concurrent: 32 },
        &[
            "/machine/tka/affected-sigs",
            "/machine/tka/bootstrap",
            "/machine/tka/disable",
            "/machine/tka/init/begin",
            "/machine/tka/init/finish",
            "/machine/tka/sign",
            "/machine/tka/sync/offer",
            "/machine/tka/sync/send",
        ],
    ),
];

struct Limiters {
    cluster: Cluster,
    by_path: HashMap<&'static str, Arc<RequestLimiter>>,
}

/// Applies the declared limits to all routes.
pub(super) fn limit(router: Router, cluster: &Cluster) -> Router {
    let by_path = ENDPOINTS.into_iter().flat_map(|(limits, paths)| {
        let limiter = Arc::new(RequestLimiter::new(limits));
        paths.iter().map(move |path| (*path, limiter.clone()))
    });
    let limiters = Limiters { cluster: cluster.clone(), by_path: by_path.collect() };
    router.route_layer(from_fn_with_state(Arc::new(limiters), check))
}

async fn check(
    State(limiters): State<Arc<Limiters>>,
    Extension(peer): Extension<ClientMachine>,
    path: MatchedPath,
    request: Request,
    next: Next,
) -> Response {
    let Some(limiter) = limiters.by_path.get(path.as_str()) else { return StatusCode::NOT_FOUND.into_response() };
    // Anyone can create machine keys, so unregistered machines are limited by address instead.
    if limiters.cluster.view().nodes_of_machine(&peer.machine_key).next().is_none() {
        return next.run(request).await;
    }
    match limiter.admit(peer.machine_key).await {
        Ok(_permit) => next.run(request).await,
        Err(limit) => {
            metrics::counter!("quorumscale_limited_total", "what" => "node requests").increment(1);
            let text = format!("this machine has {limit}: try again shortly\n");
            (StatusCode::TOO_MANY_REQUESTS, [(header::RETRY_AFTER, limit.wait().as_secs() + 1)], text).into_response()
        }
    }
}
