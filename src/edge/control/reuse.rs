//! Decides which clients get a new connection for each request (docs/contributing/protocol.md, "HTTP/2").
//!
//! The Go client never pings. When its replica's host dies, it abandons its map stream after two minutes, but then
//! retries on any connection that it still has, until TCP gives up a quarter of an hour later.
//!
//! The client of a plain HTTP URL may dial only port 443 next, which a firewall can block. It keeps its connections until
//! it has been seen to get through ([`Redialers`]).

use super::ViaFormerUrl;
use http::{Extensions, HeaderMap, Request, header};
use quorumscale_cluster::Cluster;
use quorumscale_config::ServerUrl;
use quorumscale_http2::Reuse;
use quorumscale_tailcfg::{CapVer, MachineKey, RegisterResponse};
use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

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
    /// Through a listener that is only open for a former URL, with or without TLS.
    FormerUrl,
}

impl Transport {
    pub fn of(extensions: &Extensions) -> Self {
        match (extensions.get::<ViaTls>(), extensions.get::<ViaFormerUrl>()) {
            (_, Some(_)) => Self::FormerUrl,
            (Some(_), _) => Self::Tls,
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

/// The clients that depend on port 443, for as long as they have a connection to this replica. A client that restarts
/// or changes networks is therefore tested again.
#[derive(Clone, Default)]
pub(super) struct Redialers(Arc<Mutex<HashMap<Origin, Arc<AtomicBool>>>>);

type Origin = (MachineKey, IpAddr);

/// One connection's share in the knowledge about its client.
pub(super) struct Redialer {
    all: Redialers,
    origin: Origin,
    is_proven: Arc<AtomicBool>,
}

impl Redialers {
    pub fn enter(&self, machine: MachineKey, ip: IpAddr) -> Redialer {
        let is_proven = self.lock().entry((machine, ip)).or_default().clone();
        Redialer { all: self.clone(), origin: (machine, ip), is_proven }
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<Origin, Arc<AtomicBool>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Redialer {
    /// Adds this connection's evidence, and returns true if any of the client's connections has some.
    pub fn is_proven(&self, has_evidence: bool) -> bool {
        self.is_proven.fetch_or(has_evidence, Ordering::Relaxed) || has_evidence
    }
}

impl Drop for Redialer {
    fn drop(&mut self) {
        let mut all = self.all.lock();
        // Release the reference under the lock, so that the last of two connections sees that it is the last.
        drop(std::mem::take(&mut self.is_proven));
        if all.get(&self.origin).is_some_and(|shared| Arc::strong_count(shared) == 1) {
            all.remove(&self.origin);
        }
    }
}

pub(super) fn is_go(headers: &HeaderMap) -> bool {
    headers.get(header::USER_AGENT).is_some_and(|agent| agent.as_bytes().starts_with(b"Go-http-client/"))
}

/// A request extension with which a registration reports that it has succeeded. A map request follows immediately, so
/// retiring the connection in between would cost a handshake and protect nothing. After any other outcome, the client
/// may stay idle or should try another replica.
#[derive(Clone, Default)]
pub(super) struct ExpectedMap(Arc<AtomicBool>);

impl ExpectedMap {
    pub fn record(&self, response: &RegisterResponse) {
        self.0.store(response.machine_authorized && !response.node_key_expired, Ordering::Relaxed);
    }

    pub fn is_set(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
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
    fn evidence_is_shared_by_one_clients_open_connections() {
        let (all, machine) = (Redialers::default(), MachineKey([1; 32]));
        let enter = |host| all.enter(machine, [192, 0, 2, host].into());
        let (stream, update) = (enter(1), enter(1));
        assert!(!update.is_proven(false));
        assert!(stream.is_proven(true) && update.is_proven(false));
        assert!(!enter(2).is_proven(false), "another network may have another firewall");
        drop((stream, update));
        assert!(all.lock().is_empty());
        assert!(!enter(1).is_proven(false));
    }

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
