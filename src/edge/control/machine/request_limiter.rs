//! Declares the limits and the audit entries of every `/machine` endpoint. A route that is not listed here is not served.

use super::ClientMachine;
use axum::extract::{MatchedPath, Request, State};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::{Extension, Router};
use http::{StatusCode, header};
use quorumscale_cluster::Cluster;
use quorumscale_limits::{RequestLimiter, RequestLimits};
use quorumscale_operations::audit::Audit::{self, ChangesNothing, Exempt, Records};
use quorumscale_util::json_size;
use quorumscale_util::work::steps;
use std::collections::HashMap;
use std::sync::Arc;

/// Each group's endpoints share one budget for each registered machine. Handlers may add stricter limits.
pub(super) const ENDPOINTS: [(RequestLimits, &[(&str, Audit)]); 4] = [
    // A node needs its map and its probes even while it is over another limit.
    (
        RequestLimits { per_minute: 1200, concurrent: 32 },
        &[
            ("/machine/register", Records(&["node.register", "node.login", "node.logout"])),
            ("/machine/map", Exempt("a node reports its own state")),
            ("/machine/ping/{name}", Exempt("the response to a probe decides a failover")),
            ("/machine/c2n/{name}", ChangesNothing),
        ],
    ),
    // On a busy SSH server, many sessions can wait for a check.
    (
        RequestLimits { per_minute: 1200, concurrent: 1024 },
        &[
            ("/machine/ssh/action/{src}/to/{dst}", Exempt("a check is audited when it is decided")),
            ("/machine/ssh/notify", Records(&["recording.reject", "recording.terminate", "recording.fail"])),
            ("/machine/ssh/unrecorded/{src}", Records(&["recording.reject"])),
        ],
    ),
    (
        RequestLimits { per_minute: 1200, concurrent: 32 },
        &[
            ("/machine/audit-log", Records(&["node.disconnect"])),
            ("/machine/c2n", ChangesNothing),
            ("/machine/feature/query", ChangesNothing),
            ("/machine/id-token", Exempt("each token is in the server log")),
            ("/machine/set-device-attr", Records(&["node.attributes"])),
            ("/machine/set-dns", Exempt("a challenge expires within an hour, and is in the server log")),
            ("/machine/update-health", ChangesNothing),
            ("/machine/whoami", ChangesNothing),
        ],
    ),
    // Removing a lock key makes one machine sign every affected node again.
    (
        RequestLimits { per_minute: 12_000, concurrent: 32 },
        &[
            ("/machine/tka/affected-sigs", ChangesNothing),
            ("/machine/tka/bootstrap", ChangesNothing),
            ("/machine/tka/disable", Records(&["lock.disable"])),
            ("/machine/tka/init/begin", Exempt("init/finish is audited")),
            ("/machine/tka/init/finish", Records(&["lock.init"])),
            ("/machine/tka/sign", Records(&["node.sign"])),
            ("/machine/tka/sync/offer", ChangesNothing),
            ("/machine/tka/sync/send", Records(&["lock.update"])),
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
        paths.iter().map(move |(path, _)| (*path, limiter.clone()))
    });
    let limiters = Limiters { cluster: cluster.clone(), by_path: by_path.collect() };
    router.route_layer(from_fn_with_state(Arc::new(limiters), check))
}

/// Returns the number of JSON values that a request may have. Each kind of request has stricter limits for its fields.
pub(super) fn max_values(path: &str) -> usize {
    // Enabling tailnet lock takes a signature for every node.
    if path.starts_with("/machine/tka/") { json_size::MAX_VALUES } else { json_size::MAX_VALUES / 2 }
}

async fn check(
    State(limiters): State<Arc<Limiters>>,
    Extension(peer): Extension<ClientMachine>,
    path: MatchedPath,
    request: Request,
    next: Next,
) -> Response {
    match limiters.cluster.account().cloned() {
        Some(account) => account.serve(Box::pin(admit(limiters, peer, path, request, next))).await,
        None => {
            steps::measured(path.as_str(), std::pin::pin!(admit(limiters, peer, path.clone(), request, next))).await
        }
    }
}

async fn admit(
    limiters: Arc<Limiters>,
    peer: ClientMachine,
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
        Ok(_permit) => quorumscale_limits::workers::on_behalf_of(&peer.machine_key, next.run(request)).await,
        Err(limit) => {
            quorumscale_util::work::count_refusal("node requests");
            let text = format!("this machine has {limit}: try again shortly\n");
            (StatusCode::TOO_MANY_REQUESTS, [(header::RETRY_AFTER, limit.wait().as_secs() + 1)], text).into_response()
        }
    }
}
