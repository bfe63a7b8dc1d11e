//! Determines the client's real address behind reverse proxies (`trusted_proxies`).

mod proxy_protocol;

pub use proxy_protocol::ConnectionEnds;

use axum::extract::{ConnectInfo, FromRequestParts, Request, State};
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode};
use axum::middleware::Next;
use axum::response::Response;
use ipnet::IpNet;
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex, PoisonError};

/// The client's address, available as a request extension and as an extractor.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClientIp(pub IpAddr);

/// The networks that are trusted to report a client's address.
#[derive(Clone, Debug, Default)]
pub struct TrustedProxies {
    networks: Vec<IpNet>,
    /// The peers that a warning has already been logged for.
    warned_peers: Arc<Mutex<BTreeSet<IpAddr>>>,
}

/// The maximum number of peers to warn about. Any client can trigger a warning, so the set must be bounded.
const MAX_LOGGED: usize = 16;

/// The headers that carry a single client address, in order of precedence. Most proxies set only [`CHAIN`] and pass
/// these on from the client, so they count only without it.
const SINGLE: [&str; 2] = ["true-client-ip", "x-real-ip"];
const CHAIN: &str = "x-forwarded-for";

impl TrustedProxies {
    /// Creates the set from the `trusted_proxies` setting.
    pub fn new(networks: Vec<IpNet>) -> Self {
        Self { networks, warned_peers: Arc::default() }
    }

    /// Returns true if `address` belongs to a trusted proxy.
    pub fn trusts(&self, address: IpAddr) -> bool {
        let address = address.to_canonical();
        self.networks.iter().any(|network| network.contains(&address))
    }

    /// Returns the client address for a request from `peer`. Headers that do not contain a valid address are ignored.
    fn client(&self, peer: IpAddr, headers: &HeaderMap) -> IpAddr {
        if !self.trusts(peer) {
            return peer;
        }
        if headers.contains_key(CHAIN) {
            return self.client_in_chain(headers).unwrap_or(peer);
        }
        SINGLE.iter().find_map(|name| address(headers.get(*name)?.to_str().ok()?)).unwrap_or(peer)
    }

    /// Returns true the first time that this untrusted peer sends a forwarding header.
    fn should_warn(&self, peer: IpAddr, headers: &HeaderMap) -> bool {
        if !SINGLE.iter().chain([&CHAIN]).any(|name| headers.contains_key(*name)) {
            return false;
        }
        self.mark_warned(peer)
    }

    /// Records `peer` and returns true if a warning should be logged: the peer is new and the limit has not been
    /// reached.
    fn mark_warned(&self, peer: IpAddr) -> bool {
        let mut warned_peers = self.warned_peers.lock().unwrap_or_else(PoisonError::into_inner);
        warned_peers.len() < MAX_LOGGED && warned_peers.insert(peer)
    }

    /// Returns the rightmost untrusted address in `X-Forwarded-For`, because the client could have forged any entry
    /// before it. If all entries are trusted, returns the first.
    fn client_in_chain(&self, headers: &HeaderMap) -> Option<IpAddr> {
        // The client's own bytes must not hide the address that the proxy appended to them.
        let values: Vec<_> = headers.get_all(CHAIN).iter().map(|it| String::from_utf8_lossy(it.as_bytes())).collect();
        let hops: Vec<&str> = values.iter().flat_map(|value| value.split(',')).collect();
        let mut client = None;
        for hop in hops.into_iter().rev() {
            let Some(hop) = address(hop) else { break };
            client = Some(hop);
            if !self.trusts(hop) {
                break;
            }
        }
        client
    }
}

/// Parses an address with an optional port. IPv4-mapped addresses are converted to IPv4.
fn address(text: &str) -> Option<IpAddr> {
    let text = text.trim();
    let ip = text.parse().or_else(|_| text.parse::<SocketAddr>().map(|socket| socket.ip())).ok()?;
    Some(IpAddr::to_canonical(&ip))
}

/// Middleware that adds [`ClientIp`] and strips forwarding headers from untrusted peers, so that handlers never see
/// forged values.
pub async fn resolve(State(proxies): State<Arc<TrustedProxies>>, mut request: Request, next: Next) -> Response {
    let peer = request.extensions().get::<ConnectInfo<SocketAddr>>().map(|info| info.0.ip().to_canonical());
    // Only Unix socket connections have no peer address, and they are not treated as proxies.
    let peer = peer.unwrap_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED));
    let client = proxies.client(peer, request.headers());
    if !proxies.trusts(peer) {
        if proxies.should_warn(peer, request.headers()) {
            tracing::warn!(
                %peer,
                "ignoring forwarding headers from a peer that is not in trusted_proxies, so all clients behind it \
                 share one rate limit. If this is your proxy, add it to trusted_proxies"
            );
        }
        for name in SINGLE.into_iter().chain([CHAIN]) {
            request.headers_mut().remove(name);
        }
    }
    request.extensions_mut().insert(ClientIp(client));
    if client != peer {
        // Handlers that read `ConnectInfo` should see the client too. Its port is unknown.
        request.extensions_mut().insert(ConnectInfo(SocketAddr::new(client, 0)));
    }
    next.run(request).await
}

impl<S: Send + Sync> FromRequestParts<S> for ClientIp {
    type Rejection = StatusCode;

    async fn from_request_parts(parts: &mut Parts, _state: &S) -> Result<Self, StatusCode> {
        parts.extensions.get::<ClientIp>().copied().ok_or(StatusCode::INTERNAL_SERVER_ERROR)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn client(peer: &str, headers: &[(&'static str, &str)]) -> String {
        let proxies = TrustedProxies::new(vec!["10.0.0.0/8".parse().unwrap(), "fd00::/8".parse().unwrap()]);
        let mut map = HeaderMap::new();
        for (name, value) in headers {
            map.append(*name, value.as_bytes().try_into().unwrap());
        }
        proxies.client(peer.parse::<IpAddr>().unwrap().to_canonical(), &map).to_string()
    }

    #[test]
    fn untrusted_peer_cannot_spoof_address() {
        let headers = [("x-forwarded-for", "1.1.1.1"), ("true-client-ip", "2.2.2.2"), ("x-real-ip", "3.3.3.3")];
        assert_eq!(client("192.0.2.1", &headers), "192.0.2.1");
    }

    #[test]
    fn untrusted_proxy_is_logged_once() {
        let proxies = TrustedProxies::default();
        let forwarded = HeaderMap::from_iter([("x-forwarded-for".parse().unwrap(), "1.1.1.1".parse().unwrap())]);
        let peer = |last: u8| IpAddr::from([192, 0, 2, last]);
        assert!(!proxies.should_warn(peer(1), &HeaderMap::new()));
        assert!(proxies.should_warn(peer(1), &forwarded));
        assert!(!proxies.should_warn(peer(1), &forwarded));
        // Untrusted peers cannot flood the log or exhaust memory.
        let warnings = (2..=255).filter(|last| proxies.should_warn(peer(*last), &forwarded)).count();
        assert_eq!(warnings, MAX_LOGGED - 1);
    }

    #[test]
    fn forwarding_header_precedence() {
        let all = [("x-forwarded-for", "1.1.1.1"), ("true-client-ip", "2.2.2.2"), ("x-real-ip", "3.3.3.3")];
        assert_eq!(client("10.0.0.1", &all), "1.1.1.1");
        assert_eq!(client("10.0.0.1", &[("x-forwarded-for", "é, 1.1.1.1"), all[1]]), "1.1.1.1");
        assert_eq!(client("10.0.0.1", &[("x-forwarded-for", "nonsense"), all[1]]), "10.0.0.1");
        assert_eq!(client("10.0.0.1", &all[1..]), "2.2.2.2");
        assert_eq!(client("10.0.0.1", &all[2..]), "3.3.3.3");
        assert_eq!(client("::ffff:10.0.0.1", &all[..1]), "1.1.1.1");
        assert_eq!(client("10.0.0.1", &[]), "10.0.0.1");
    }

    #[test]
    fn chain_uses_rightmost_untrusted_hop() {
        assert_eq!(client("10.0.0.1", &[("x-forwarded-for", "6.6.6.6, 1.1.1.1, 10.0.0.2")]), "1.1.1.1");
        assert_eq!(
            client("10.0.0.1", &[("x-forwarded-for", "6.6.6.6"), ("x-forwarded-for", "1.1.1.1:443")]),
            "1.1.1.1"
        );
        assert_eq!(client("10.0.0.1", &[("x-forwarded-for", "10.0.0.3, 10.0.0.2")]), "10.0.0.3");
        assert_eq!(client("10.0.0.1", &[("x-forwarded-for", "6.6.6.6, nonsense")]), "10.0.0.1");
    }
}
