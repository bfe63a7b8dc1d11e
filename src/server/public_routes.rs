//! Declares the client port's routes that are neither pages nor API operations, which have their own lists. None of them
//! changes the state. A route that is not declared is not served.

use axum::Router;
use axum::extract::{MatchedPath, Request, State};
use axum::http::{StatusCode, header};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use quorumscale_limits::{RequestLimiter, RequestLimits, SourceNetwork};
use quorumscale_web::ClientIp;
use std::sync::Arc;

/// A whole office can share an address, and a browser requests a few hundred of the console's files.
const PER_ADDRESS: RequestLimits = RequestLimits { per_minute: 60_000, concurrent: 256 };

#[derive(Clone, Copy, PartialEq, Eq)]
enum Limit {
    PerAddress,
    /// Every client needs the route to reconnect, and a fleet can be behind one address. The listener's limits and the
    /// route's own admission apply instead.
    Connections,
}

const DECLARED: [(&str, Limit); 17] = [
    ("/key", Limit::Connections),
    ("/ts2021", Limit::Connections),
    ("/derp", Limit::Connections),
    ("/derp/probe", Limit::Connections),
    ("/derp/latency-check", Limit::Connections),
    ("/generate_204", Limit::Connections),
    ("/verify", Limit::Connections),
    ("/bootstrap-dns", Limit::PerAddress),
    ("/.well-known/openid-configuration", Limit::PerAddress),
    ("/.well-known/jwks.json", Limit::PerAddress),
    ("/tailnets/{id}/.well-known/openid-configuration", Limit::PerAddress),
    ("/tailnets/{id}/.well-known/jwks.json", Limit::PerAddress),
    ("/console", Limit::PerAddress),
    ("/console/", Limit::PerAddress),
    ("/console/qr.svg", Limit::PerAddress),
    ("/console/manual", Limit::PerAddress),
    ("/console/{*path}", Limit::PerAddress),
];

/// Serves only the declared routes, with their limits.
pub(super) fn declared(routes: Router) -> Router {
    with_limits(routes, PER_ADDRESS)
}

fn with_limits(routes: Router, limits: RequestLimits) -> Router {
    routes.route_layer(from_fn_with_state(Arc::new(RequestLimiter::new(limits)), admit))
}

async fn admit(
    State(limiter): State<Arc<RequestLimiter>>,
    path: MatchedPath,
    request: Request,
    next: Next,
) -> Response {
    let source = request.extensions().get::<ClientIp>().map(|client| SourceNetwork::of(client.0));
    match DECLARED.iter().find(|(declared, _)| *declared == path.as_str()) {
        None => StatusCode::NOT_FOUND.into_response(),
        Some((_, Limit::Connections)) => next.run(request).await,
        Some((_, Limit::PerAddress)) => match limiter.admit(source).await {
            Ok(_permit) => next.run(request).await,
            Err(limit) => {
                metrics::counter!("quorumscale_limited_total", "what" => "pages").increment(1);
                let retry = [(header::RETRY_AFTER, limit.wait().as_secs() + 1)];
                (StatusCode::TOO_MANY_REQUESTS, retry, format!("this address has {limit}\n")).into_response()
            }
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::routing::get;
    use tower::ServiceExt;

    #[tokio::test]
    async fn only_declared_routes_are_served_within_their_limits() {
        let routes = ["/key", "/console/", "/other"].iter().fold(Router::new(), |all, path| all.route(path, get("")));
        let router = with_limits(routes, RequestLimits { per_minute: 1, concurrent: 1 });
        let mut statuses = Vec::new();
        for path in ["/other", "/console/", "/console/", "/key", "/key"] {
            let request = Request::get(path).body(axum::body::Body::empty()).unwrap();
            statuses.push(router.clone().oneshot(request).await.unwrap().status().as_u16());
        }
        assert_eq!(statuses, [404, 200, 429, 200, 200]);
    }
}
