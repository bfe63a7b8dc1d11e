//! Compares the audit entries of every request in these tests with the declaration of its route.

use axum::Router;
use axum::extract::{MatchedPath, Request, State};
use axum::http::Method;
use axum::middleware::{Next, from_fn_with_state};
use axum::response::Response;
use quorumscale_api::declarations;
use quorumscale_cluster::Cluster;
use quorumscale_operations::audit::Audit;
use std::cell::Cell;
use std::collections::HashMap;
use std::sync::LazyLock;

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
        let undeclared = declared(&method, path.as_str()).undeclared(&before, &cluster.view());
        assert!(undeclared.is_empty(), "{method} {} should declare {undeclared:?}", path.as_str());
    }
    response
}

/// Returns the declaration of a route.
fn declared(method: &Method, path: &str) -> Audit {
    static TABLE: LazyLock<HashMap<(String, Method), Audit>> = LazyLock::new(|| {
        declarations::declared().map(|(path, operation)| ((path, operation.method), operation.audit)).collect()
    });
    let of_operation = TABLE.get(&(path.to_owned(), declarations::declared_method(method))).copied();
    of_operation.or(declarations::open_endpoint(path).map(|(_, audit)| audit)).unwrap_or(Audit::ChangesNothing)
}
