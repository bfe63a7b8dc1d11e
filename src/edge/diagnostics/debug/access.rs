//! Access control for the pages under `/debug/`. They show every tailnet's nodes, and any local account or node can
//! connect from a loopback or tailnet address, so a request needs a cluster operator's API key or the debug key.

use axum::Router;
use axum::extract::{ConnectInfo, Request, State};
use axum::http::request::Parts;
use axum::http::{StatusCode, header};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use quorumscale_admin::auth::{Authenticator, Permission, PresentedKey};
use quorumscale_admin::error::ErrorKind;
use quorumscale_api::presented;
use quorumscale_cluster::Cluster;
use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use subtle::ConstantTimeEq;

/// Headers that proxies add to forwarded requests.
const FORWARDED: [&str; 5] = ["x-forwarded-for", "x-forwarded-host", "x-real-ip", "forwarded", "via"];

const DENIED: &str = "debug access denied: send an admin's API key as a bearer token or as the user name, or request \
     this page on the admin socket. For /metrics/nodes, send an auditor's key\n";
const UNVERIFIED: &str = "this replica cannot verify API keys now: request this page on the admin socket\n";

/// Specifies which clients may access the debug pages.
#[derive(Clone)]
pub struct DebugAccess {
    authenticator: Authenticator,
    permission: Permission,
    /// The address in the environment variable `TS_ALLOW_DEBUG_IP`.
    address: Option<IpAddr>,
    /// The file named by `TS_DEBUG_KEY_PATH`, which holds the key for `?debugkey=`. It is read on every request.
    key_path: Option<PathBuf>,
}

impl DebugAccess {
    /// Accepts the API keys of the tailnet of `cluster`, and reads the other settings from environment variables.
    pub fn of_this_process(cluster: Cluster) -> Self {
        Self {
            authenticator: Authenticator::new(cluster),
            permission: Permission::Administer,
            address: std::env::var("TS_ALLOW_DEBUG_IP").ok().and_then(|text| text.parse().ok()),
            key_path: std::env::var_os("TS_DEBUG_KEY_PATH").map(PathBuf::from),
        }
    }

    /// Also accepts the API keys of roles that can only view the tailnet.
    pub fn for_auditors(self) -> Self {
        Self { permission: Permission::ReadTailnet, ..self }
    }

    /// Wraps `pages` so that unauthorized requests are rejected.
    pub fn guard(self, pages: Router) -> Router {
        pages.layer(from_fn_with_state(Arc::new(self), check))
    }

    async fn authorize(&self, request: &Parts) -> Result<(), StatusCode> {
        let is_allowed_address = self.address.is_some() && self.address == direct_peer(request);
        if is_allowed_address || self.has_key(request.uri.query().unwrap_or_default()) {
            return Ok(());
        }
        let key = presented(&request.headers).and_then(|text| PresentedKey::parse(&text));
        let key = key.ok_or(StatusCode::UNAUTHORIZED)?;
        match self.authenticator.api_key(&key).await {
            Ok((_, authority)) if self.permission.extent(authority.role).is_some() => Ok(()),
            Ok(_) => Err(StatusCode::FORBIDDEN),
            Err(error) if matches!(error.kind(), ErrorKind::Unauthenticated) => Err(StatusCode::UNAUTHORIZED),
            Err(_) => Err(StatusCode::SERVICE_UNAVAILABLE),
        }
    }

    fn has_key(&self, query: &str) -> bool {
        let presented = query.split('&').find_map(|pair| pair.strip_prefix("debugkey="));
        let (Some(presented), Some(path)) = (presented, &self.key_path) else { return false };
        let Ok(key) = quorumscale_util::text_file::read(path) else { return false };
        let key = key.trim();
        !key.is_empty() && bool::from(key.as_bytes().ct_eq(presented.as_bytes()))
    }
}

/// Returns the client's address, unless the request came through a proxy, whose client could be anywhere.
fn direct_peer(request: &Parts) -> Option<IpAddr> {
    let is_forwarded = FORWARDED.iter().any(|header| request.headers.contains_key(*header));
    let ConnectInfo(peer) = request.extensions.get::<ConnectInfo<SocketAddr>>().filter(|_| !is_forwarded)?;
    Some(peer.ip().to_canonical())
}

async fn check(State(access): State<Arc<DebugAccess>>, request: Request, next: Next) -> Response {
    let (parts, body) = request.into_parts();
    match access.authorize(&parts).await {
        Ok(()) => next.run(Request::from_parts(parts, body)).await,
        Err(status @ StatusCode::SERVICE_UNAVAILABLE) => (status, UNVERIFIED).into_response(),
        // This port has no TLS, so a browser may only prompt for a key that doesn't cross the network.
        Err(status @ StatusCode::UNAUTHORIZED) if direct_peer(&parts).is_some_and(|ip| ip.is_loopback()) => {
            (status, [(header::WWW_AUTHENTICATE, "Basic realm=\"API key as the user name\"")], DENIED).into_response()
        }
        Err(status) => (status, DENIED).into_response(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::body::Body;
    use axum::routing::get;
    use tower::ServiceExt;

    fn access(address: Option<IpAddr>, key_path: Option<PathBuf>) -> DebugAccess {
        let settings = quorumscale_state::Settings {
            prefix_v4: "100.64.0.0/10".parse().ok(),
            prefix_v6: None,
            allocation: Default::default(),
            base_domain: String::new(),
            node_expiry: std::time::Duration::ZERO,
            ephemeral_timeout: std::time::Duration::from_secs(120),
        };
        DebugAccess { address, key_path, ..DebugAccess::of_this_process(Cluster::in_memory(settings)) }
    }

    async fn status_for(access: &DebugAccess, from: &str, uri: &str, forwarded: bool) -> u16 {
        let pages = access.clone().guard(Router::new().route("/debug/{*page}", get(async || "inside")));
        let mut request = Request::get(uri).body(Body::empty()).unwrap();
        let peer: IpAddr = from.parse().unwrap();
        request.extensions_mut().insert(ConnectInfo(SocketAddr::from((peer, 4000))));
        if forwarded {
            request.headers_mut().insert("x-forwarded-for", "127.0.0.1".parse().unwrap());
        }
        pages.oneshot(request).await.unwrap().status().as_u16()
    }

    #[tokio::test]
    async fn no_address_is_trusted_by_default() {
        let access = access(None, None);
        for from in ["127.0.0.1", "::1", "100.64.0.7", "fd7a:115c:a1e0::5", "10.0.0.1", "192.0.2.1"] {
            for (page, forwarded) in [("overview", false), ("overview", true), ("statsviz", false)] {
                assert_eq!(status_for(&access, from, &format!("/debug/{page}"), forwarded).await, 401, "{from}");
            }
        }
    }

    #[tokio::test]
    async fn environment_can_allow_an_address_or_a_key() {
        let dir = tempfile::tempdir().unwrap();
        let key = dir.path().join("key");
        std::fs::write(&key, "s3cret\n").unwrap();
        let (allowing, page) = (access("192.0.2.9".parse().ok(), Some(key)), "/debug/overview");
        assert_eq!(status_for(&allowing, "192.0.2.9", page, false).await, 200);
        assert_eq!(status_for(&allowing, "192.0.2.9", page, true).await, 401, "through a proxy");
        for (query, status) in
            [("debugkey=s3cret", 200), ("a=b&debugkey=s3cret", 200), ("debugkey=", 401), ("debugkey=s3cre", 401)]
        {
            assert_eq!(status_for(&allowing, "192.0.2.1", &format!("{page}?{query}"), true).await, status, "{query}");
        }
        let missing_key = access(None, Some("/nonexistent".into()));
        assert_eq!(status_for(&missing_key, "192.0.2.1", "/debug/overview?debugkey=", false).await, 401);
    }
}
