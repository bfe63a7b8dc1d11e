//! Chooses the thread that handles a request, so that a slow handler cannot delay relays and maps.

use crate::Options;
use axum::body::HttpBody;
use axum::extract::{MatchedPath, Request};
use axum::http::Method;
use axum::middleware::Next;
use axum::response::Response;
use futures::FutureExt;
use quorumscale_limits::RequestPermit;
use quorumscale_limits::workers::on_behalf_of;
use quorumscale_util::work::{Account, steps};
use std::sync::{Arc, LazyLock};

const LARGE_BODY: u64 = 32 << 10;
/// The number of nodes above which a list takes too long for an async worker.
const LARGE_TAILNET: usize = 500;

/// The lanes for the default tailnet's large requests.
static READS: LazyLock<Arc<Account>> = LazyLock::new(Arc::default);
static WRITES: LazyLock<Arc<Account>> = LazyLock::new(Arc::default);

/// Returns true for a body that is large, or of unknown size.
pub fn is_large(body: &axum::body::Body) -> bool {
    body.size_hint().upper().is_none_or(|size| size > LARGE_BODY)
}

/// Handles a request whose tailnet has been selected. A delayed refusal holds none of its `permits`.
pub(crate) async fn run(principal: &str, permits: Vec<RequestPermit>, request: Request, next: Next) -> Response {
    let Some(options) = request.extensions().get::<Arc<Options>>().cloned() else { return next.run(request).await };
    let matched = request.extensions().get::<MatchedPath>().cloned();
    let path = matched.as_ref().map_or("", MatchedPath::as_str);
    // An operator needs these most when the replica is busy.
    let is_status = ["/api/v1/health", "/api/v1/cluster"].iter().any(|prefix| path.starts_with(prefix));
    let lane = match options.cluster.account() {
        Some(account) => Some(account),
        None if is_status => None,
        None if request.method() == Method::GET => {
            let view = options.cluster.view();
            let has_large_policy = view.policy().is_some_and(|policy| policy.text.len() as u64 > LARGE_BODY);
            (has_large_policy || view.node_count() > LARGE_TAILNET).then_some(&*READS)
        }
        None => is_large(request.body()).then_some(&*WRITES),
    };
    let is_charged = request.body().size_hint().upper() > Some(LARGE_BODY);
    let response = on_behalf_of(&principal.to_owned(), next.run(request)).boxed();
    let response = match lane {
        Some(lane) => lane.serve(response).await,
        None => steps::measured(path, response).await,
    };
    drop(permits);
    if is_charged && !response.status().is_success() {
        tokio::time::sleep(options.cluster.charge_refusal(principal)).await;
    }
    response
}
