//! Decides which clients get a new connection for each request (docs/contributing/protocol.md, "HTTP/2").
//!
//! The Go client never pings. When its replica's host dies, it abandons its map stream after two minutes, but then
//! retries on any connection that it still has, until TCP gives up a quarter of an hour later.

use super::ViaFormerUrl;
use http::{Extensions, HeaderMap, Request, header};
use quorumscale_cluster::Cluster;
use quorumscale_config::ServerUrl;
use quorumscale_http2::Reuse;
use quorumscale_tailcfg::CapVer;

/// Tailscale 1.90, the first release that retries a request if GOAWAY arrives after it has chosen the connection.
const RETRIES_AFTER_GOAWAY: CapVer = CapVer(130);

/// A request extension for connections on which this server terminates TLS.
#[derive(Clone, Copy)]
pub struct ViaTls;

/// How a connection reached this server.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Transport {
    Tls,
    /// Possibly from a proxy that terminates TLS.
    Plain,
    FormerUrl,
}

impl Transport {
    pub fn of(extensions: &Extensions) -> Self {
        match (extensions.get::<ViaTls>(), extensions.get::<ViaFormerUrl>()) {
            (Some(_), _) => Self::Tls,
            (_, Some(_)) => Self::FormerUrl,
            _ => Self::Plain,
        }
    }
}

/// Returns true if the client of a request can open another connection at any time. Tailscale's Rust client sends
/// everything on one, and for the Go client it depends on the URL that it logged in with.
pub(super) fn can_redial<B>(request: &Request<B>, transport: Transport, server_url: &str) -> bool {
    let url_allows = || {
        let in_header = || request.headers().get(header::HOST)?.to_str().ok();
        let authority = request.uri().authority().map(|authority| authority.as_str()).or_else(in_header)?;
        let (used, ours): (ServerUrl, ServerUrl) =
            (format!("http://{authority}").parse().ok()?, server_url.parse().ok()?);
        let is_ours = used.host() == ours.host() && [80, ours.port()].contains(&used.port());
        Some(used.reconnects() || transport == Transport::Plain && ours.is_https() && is_ours)
    };
    is_go(request.headers()) && (transport == Transport::Tls || url_allows() == Some(true))
}

fn is_go(headers: &HeaderMap) -> bool {
    headers.get(header::USER_AGENT).is_some_and(|agent| agent.as_bytes().starts_with(b"Go-http-client/"))
}

/// Returns when to retire a connection that has carried a request. An old client fails a request that races with GOAWAY,
/// and it sends them in bursts: a logout shares its connection with several health reports.
pub(super) fn after_request(version: CapVer) -> Reuse {
    if version >= RETRIES_AFTER_GOAWAY { Reuse::UntilAnswered } else { Reuse::UntilQuiet }
}

/// Returns true if there is a replica to fail over to.
pub(super) fn is_limited(cluster: &Cluster) -> bool {
    cluster.view().replicas().nth(1).is_some()
}

#[cfg(test)]
mod tests {
    use super::Transport::{FormerUrl, Plain, Tls};
    use super::*;

    #[test]
    fn only_clients_whose_next_dial_works_can_redial() {
        const GO: &str = "Go-http-client/2.0";
        for (agent, authority, transport, server_url, expected) in [
            (GO, "other.example.com", Tls, "https://vpn.example.com", true),
            (GO, "VPN.example.com", Plain, "https://vpn.example.com", true),
            (GO, "vpn.example.com:8443", Plain, "https://vpn.example.com:8443", true),
            (GO, "10.0.0.1:8080", FormerUrl, "https://vpn.example.com", true),
            (GO, "[fd00::1]:8080", Plain, "http://vpn.example.com", true),
            (GO, "vpn.example.com", Plain, "http://vpn.example.com", false),
            (GO, "vpn.example.com", FormerUrl, "https://vpn.example.com:8443", false),
            (GO, "vpn.example.com:8080", Plain, "https://vpn.example.com", false),
            (GO, "nas.lan:8080", Plain, "http://10.0.0.1:8080", false),
            (GO, "203.0.113.7:8080", Plain, "http://203.0.113.7:8080", false),
            ("", "vpn.example.com", Tls, "https://vpn.example.com", false),
        ] {
            let request = Request::post(format!("https://{authority}/machine/map")).header(header::USER_AGENT, agent);
            assert_eq!(can_redial(&request.body(()).unwrap(), transport, server_url), expected, "{authority}");
        }
    }
}
