//! Access control for the pages under `/debug/`. As in Headscale, they are available from loopback and tailnet
//! addresses, and to clients that present the debug key. The graphs contain no user data, so they are also available
//! from private networks.

use axum::Router;
use axum::extract::{ConnectInfo, Request, State};
use axum::http::StatusCode;
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use ipnet::IpNet;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use subtle::ConstantTimeEq;

/// The networks that Tailscale uses by default.
const TAILSCALE: [&str; 2] = ["100.64.0.0/10", "fd7a:115c:a1e0::/48"];

/// Headers that proxies add to forwarded requests.
const FORWARDED: [&str; 5] = ["x-forwarded-for", "x-forwarded-host", "x-real-ip", "forwarded", "via"];

/// The URL path of the live graphs page.
const GRAPHS: &str = "/debug/statsviz";

/// Specifies which clients, other than those on loopback addresses, may access the debug pages.
#[derive(Clone, Debug, Default)]
pub struct DebugAccess {
    /// The address in the environment variable `TS_ALLOW_DEBUG_IP`.
    pub address: Option<IpAddr>,
    /// The file named by `TS_DEBUG_KEY_PATH`, which holds the key for `?debugkey=`. It is read on every request.
    pub key_path: Option<PathBuf>,
    /// The tailnet's own prefixes, if they are not Tailscale's.
    pub networks: Vec<IpNet>,
}

impl DebugAccess {
    /// Reads the settings from environment variables.
    pub fn of_this_process(networks: Vec<IpNet>) -> Self {
        let address = std::env::var("TS_ALLOW_DEBUG_IP").ok().and_then(|text| text.parse().ok());
        Self { address, key_path: std::env::var_os("TS_DEBUG_KEY_PATH").map(PathBuf::from), networks }
    }

    /// Wraps `pages` so that unauthorized requests are rejected.
    pub fn guard(self, pages: Router) -> Router {
        pages.layer(from_fn_with_state(Arc::new(self), check))
    }

    fn allows(&self, request: &Request) -> bool {
        if self.has_key(request.uri().query().unwrap_or_default()) {
            return true;
        }
        // Reject proxied requests, because the peer address belongs to the proxy and the real client could be anywhere.
        if FORWARDED.iter().any(|header| request.headers().contains_key(*header)) {
            return false;
        }
        let Some(ConnectInfo(peer)) = request.extensions().get::<ConnectInfo<SocketAddr>>() else { return false };
        let ip = peer.ip().to_canonical();
        let tailscale = TAILSCALE.iter().filter_map(|network| network.parse::<IpNet>().ok());
        ip.is_loopback()
            || self.address == Some(ip)
            || tailscale.chain(self.networks.iter().copied()).any(|network| network.contains(&ip))
            || request.uri().path().trim_end_matches('/') == GRAPHS && is_private(ip)
    }

    fn has_key(&self, query: &str) -> bool {
        let presented = query.split('&').find_map(|pair| pair.strip_prefix("debugkey="));
        let (Some(presented), Some(path)) = (presented, &self.key_path) else { return false };
        let Ok(key) = quorumscale_util::text_file::read(path) else { return false };
        let key = key.trim();
        !key.is_empty() && bool::from(key.as_bytes().ct_eq(presented.as_bytes()))
    }
}

/// Returns whether an address is private (RFC 1918 and RFC 4193).
fn is_private(ip: IpAddr) -> bool {
    match ip {
        IpAddr::V4(ip) => ip.is_private(),
        IpAddr::V6(ip) => ip.is_unique_local(),
    }
}

async fn check(State(access): State<Arc<DebugAccess>>, request: Request, next: Next) -> Response {
    match access.allows(&request) {
        true => next.run(request).await,
        false => (StatusCode::FORBIDDEN, "debug access denied\n").into_response(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::body::Body;
    use axum::routing::get;
    use tower::ServiceExt;

    async fn status_for(access: &DebugAccess, from: &str, uri: &str, forwarded: bool) -> StatusCode {
        let pages = access.clone().guard(Router::new().route("/debug/{*page}", get(async || "inside")));
        let mut request = Request::get(uri).body(Body::empty()).unwrap();
        let peer: IpAddr = from.parse().unwrap();
        request.extensions_mut().insert(ConnectInfo(SocketAddr::from((peer, 4000))));
        if forwarded {
            request.headers_mut().insert("x-forwarded-for", "127.0.0.1".parse().unwrap());
        }
        pages.oneshot(request).await.unwrap().status()
    }

    #[tokio::test]
    async fn pages_require_loopback_tailnet_or_key() {
        let dir = tempfile::tempdir().unwrap();
        let key = dir.path().join("key");
        std::fs::write(&key, "s3cret\n").unwrap();
        let access = DebugAccess {
            address: Some("192.0.2.9".parse().unwrap()),
            key_path: Some(key),
            networks: vec!["10.9.0.0/16".parse().unwrap()],
        };
        let page = "/debug/overview";
        for allowed in [
            "127.0.0.1",
            "127.0.0.3",
            "::1",
            "::ffff:127.0.0.1",
            "100.64.0.7",
            "fd7a:115c:a1e0::5",
            "192.0.2.9",
            "10.9.1.1",
        ] {
            assert_eq!(status_for(&access, allowed, page, false).await, StatusCode::OK, "{allowed}");
            assert_eq!(
                status_for(&access, allowed, page, true).await,
                StatusCode::FORBIDDEN,
                "{allowed} through a proxy"
            );
        }
        for denied in ["192.0.2.1", "10.0.0.1", "2001:db8::1"] {
            assert_eq!(status_for(&access, denied, page, false).await, StatusCode::FORBIDDEN, "{denied}");
            for (query, status) in [
                ("debugkey=s3cret", StatusCode::OK),
                ("a=b&debugkey=s3cret", StatusCode::OK),
                ("debugkey=", StatusCode::FORBIDDEN),
                ("debugkey=s3cre", StatusCode::FORBIDDEN),
            ] {
                assert_eq!(status_for(&access, denied, &format!("{page}?{query}"), true).await, status, "{query}");
            }
        }
        let missing_key = DebugAccess { key_path: Some("/nonexistent".into()), ..DebugAccess::default() };
        assert_eq!(
            status_for(&missing_key, "192.0.2.1", "/debug/overview?debugkey=", false).await,
            StatusCode::FORBIDDEN
        );
    }
    #[tokio::test]
    async fn graphs_allow_unproxied_private_networks() {
        let access = DebugAccess::default();
        for private in ["10.0.0.1", "172.16.3.4", "192.168.1.2", "fd00::1"] {
            assert_eq!(status_for(&access, private, "/debug/statsviz/?now", false).await, StatusCode::OK, "{private}");
            assert_eq!(status_for(&access, private, "/debug/statsviz", true).await, StatusCode::FORBIDDEN, "{private}");
            assert_eq!(status_for(&access, private, "/debug/vars", false).await, StatusCode::FORBIDDEN, "{private}");
        }
        assert_eq!(status_for(&access, "192.0.2.1", "/debug/statsviz", false).await, StatusCode::FORBIDDEN);
    }
}
