//! Compares the audit entries of every request in these tests with the declaration of its route.

use axum::Router;
use axum::extract::{MatchedPath, Request, State};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::Response;
use quorumscale_cluster::Cluster;
use quorumscale_operations::audit::Audit;
use std::cell::Cell;

thread_local! {
    /// The numbers of requests that have started and finished in this test, which has its own thread.
    static REQUESTS: Cell<(u64, u64)> = const { Cell::new((0, 0)) };
}

/// Makes a router panic if a request records an action that its route does not declare.
pub fn checked(router: Router, cluster: &Cluster) -> Router {
    router.layer(from_fn_with_state(cluster.clone(), check))
}

async fn check(State(cluster): State<Cluster>, request: Request, next: Next) -> Response {
    let Some(path) = request.extensions().get::<MatchedPath>().cloned() else { return next.run(request).await };
    let (method, before, (started, finished)) = (request.method().clone(), cluster.view(), REQUESTS.get());
    REQUESTS.set((started + 1, finished));
    let response = next.run(request).await;
    let (all_started, all_finished) = REQUESTS.get();
    REQUESTS.set((all_started, all_finished + 1));
    // The entries of overlapping requests cannot be told apart.
    if started == finished && all_started == started + 1 {
        let undeclared = declared(path.as_str()).undeclared(&before, &cluster.view());
        assert!(undeclared.is_empty(), "{method} {} should declare {undeclared:?}", path.as_str());
    }
    response
}

fn declared(path: &str) -> Audit {
    let page = crate::routes::declared().into_iter().find(|(declared, ..)| *declared == path);
    page.map_or(Audit::ChangesNothing, |(_, _, audit, _)| audit)
}
