//! Declares the routes of every TCP listener that are neither pages nor API operations, which have their own lists. None
//! of them changes the state. A route that is not declared is not served.

use axum::Router;
use axum::extract::{ConnectInfo, MatchedPath, Request, State};
use axum::http::{StatusCode, header};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use quorumscale_limits::{RequestLimiter, RequestLimits, SourceNetwork};
use quorumscale_web::ClientIp;
use std::net::SocketAddr;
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

/// A path that ends with `*` declares all routes that start with it.
type Declarations = &'static [(&'static str, Limit)];

const RELAY: Declarations = &[
    ("/derp", Limit::Connections),
    ("/derp/probe", Limit::Connections),
    ("/derp/latency-check", Limit::Connections),
    ("/generate_204", Limit::Connections),
    ("/bootstrap-dns", Limit::PerAddress),
];

const METRICS: Declarations = &[
    ("/livez", Limit::Connections),
    ("/readyz", Limit::Connections),
    ("/metrics", Limit::PerAddress),
    ("/metrics/nodes", Limit::PerAddress),
    ("/debug", Limit::PerAddress),
    // `diagnostics::debug::pages` lists these.
    ("/debug/*", Limit::PerAddress),
];

const ACME: Declarations = &[("/.well-known/acme-challenge/{token}", Limit::PerAddress)];

const CLIENTS: Declarations = &[
    ("/key", Limit::Connections),
    ("/t/{tailnet}/key", Limit::Connections),
    ("/ts2021", Limit::Connections),
    ("/verify", Limit::Connections),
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

#[derive(Clone, Copy)]
pub(super) enum Listener {
    /// `listen_addr`
    Main,
    /// `derp.server.listen_addr`
    Relay,
    /// `metrics_listen_addr`
    Metrics,
    /// `tls_letsencrypt_listen`
    Acme,
}

impl Listener {
    /// Serves only the routes that are declared for this listener, with their limits.
    pub fn declared(self, routes: Router) -> Router {
        self.with_limits(routes, PER_ADDRESS)
    }

    fn with_limits(self, routes: Router, limits: RequestLimits) -> Router {
        routes.route_layer(from_fn_with_state((self, Arc::new(RequestLimiter::new(limits))), admit))
    }

    fn limit(self, path: &str) -> Option<Limit> {
        let lists: &[Declarations] = match self {
            Self::Main => &[CLIENTS, RELAY],
            Self::Relay => &[RELAY],
            Self::Metrics => &[METRICS],
            Self::Acme => &[ACME],
        };
        let covers = |declared: &str| declared.strip_suffix('*').map_or(declared == path, |it| path.starts_with(it));
        lists.iter().copied().flatten().find(|(declared, _)| covers(declared)).map(|(_, limit)| *limit)
    }
}

async fn admit(
    State((listener, limiter)): State<(Listener, Arc<RequestLimiter>)>,
    path: MatchedPath,
    request: Request,
    next: Next,
) -> Response {
    // Only the main listener reads a proxy's headers.
    let peer = request.extensions().get::<ConnectInfo<SocketAddr>>().map(|peer| peer.ip());
    let source = request.extensions().get::<ClientIp>().map(|client| client.0).or(peer).map(SourceNetwork::of);
    match listener.limit(path.as_str()) {
        None => StatusCode::NOT_FOUND.into_response(),
        Some(Limit::Connections) => next.run(request).await,
        Some(Limit::PerAddress) => match limiter.admit(source).await {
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

    /// Requests each path in turn from an address, with a limit of one request per address.
    async fn statuses(listener: Listener, requests: &[(u8, &str)]) -> Vec<u16> {
        let paths: std::collections::BTreeSet<_> = requests.iter().map(|(_, path)| *path).collect();
        let routes = paths.into_iter().fold(Router::new(), |all, path| all.route(path, get("")));
        let router = listener.with_limits(routes, RequestLimits { per_minute: 1, concurrent: 1 });
        let mut statuses = Vec::new();
        for (host, path) in requests {
            let peer = ConnectInfo(SocketAddr::from(([192, 0, 2, *host], 1)));
            let request = Request::get(*path).extension(peer).body(axum::body::Body::empty()).unwrap();
            statuses.push(router.clone().oneshot(request).await.unwrap().status().as_u16());
        }
        statuses
    }

    #[tokio::test]
    async fn only_declared_routes_are_served_within_their_limits() {
        let requests = ["/other", "/console/", "/console/", "/key", "/key"].map(|path| (1, path));
        assert_eq!(statuses(Listener::Main, &requests).await, [404, 200, 429, 200, 200]);
    }

    #[tokio::test]
    async fn each_listener_has_its_own_routes() {
        let requests = [(1, "/key"), (2, "/derp"), (3, "/metrics"), (4, "/debug/config"), (5, "/debugger")];
        assert_eq!(statuses(Listener::Main, &requests).await, [200, 200, 404, 404, 404]);
        assert_eq!(statuses(Listener::Relay, &requests).await, [404, 200, 404, 404, 404]);
        assert_eq!(statuses(Listener::Metrics, &requests).await, [404, 404, 200, 200, 404]);
        assert_eq!(statuses(Listener::Acme, &requests).await, [404; 5]);
    }

    #[tokio::test]
    async fn one_address_cannot_use_up_the_limit_of_others() {
        let requests = [1, 1, 2].map(|host| (host, "/bootstrap-dns"));
        assert_eq!(statuses(Listener::Relay, &requests).await, [200, 429, 200]);
    }
}
