//! Checks the `Host` and `Origin` headers of browser requests.
//!
//! A malicious site can point its own name at this server's address and then read the responses as same-origin (DNS
//! rebinding, as in CVE-2022-41924). Pages, metrics and debug endpoints are therefore only served for known hosts.
//! Requests from Tailscale clients are not checked, because a client that fails over to another replica still sends the
//! original host.
//!
//! # Rules
//!
//! - **DNS rebinding** (CVE-2022-41924, CVE-2022-41925). Pages, metrics and debug endpoints respond only to requests
//!   for the cluster's names and addresses, loopback addresses, the hosts in `trusted_hosts`, and names that cannot be
//!   registered (single labels, `.svc`, `.local` and `.internal`). The client protocol, health checks, the relay and
//!   the API accept any host name, because a client that moves to another replica keeps its original host name.
//! - **Cross-site requests.** A write that is authenticated by a cookie must come from the server's own origin (the
//!   same scheme, host and port), and `GET` requests change nothing. A third-party web UI needs an API key, and must be
//!   served from the server's host or from a host in `trusted_hosts`.
//! - **Injection.** Pages cannot be embedded in frames, and they load only their own scripts and styles. Text from
//!   clients and users is escaped in pages and in the terminal.
//! - **Debug pages** contain no secrets. They need an admin's API key, the debug key or the admin socket.

use super::error::error_page;
use super::origin::Origin;
use axum::extract::{Request, State};
use axum::http::header::{AUTHORIZATION, COOKIE, HOST, ORIGIN};
use axum::http::uri::Authority;
use axum::http::{HeaderMap, HeaderValue, Method, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use quorumscale_state::State as View;
use quorumscale_util::live::Live;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

/// The local address that a request arrived at, available as a request extension.
#[derive(Clone, Copy, Debug)]
pub struct LocalIp(pub IpAddr);

/// The names and addresses of the cluster's members.
#[derive(Clone)]
pub struct KnownHosts {
    view: Live<Arc<View>>,
    /// This replica's names, in lowercase.
    own: Arc<BTreeSet<String>>,
    /// The host of `server_url`, which the cluster can override.
    server_host: Live<String>,
}

impl KnownHosts {
    /// Creates the set from this replica's names, `own`. Other replicas' names are read from the cluster state.
    pub fn new(cluster: impl Into<Live<Arc<View>>>, own: impl IntoIterator<Item = String>) -> Self {
        let own = own.into_iter().map(|name| normalize(&name)).collect();
        Self { view: cluster.into(), own: Arc::new(own), server_host: Live::default() }
    }

    /// Also accepts the host of the current `server_url`.
    pub fn with_server_host(self, server_host: Live<String>) -> Self {
        Self { server_host, ..self }
    }

    /// Returns true if `host`, a URL host without a port, refers to this server or another cluster member.
    fn is_known(&self, host: &str, local: Option<IpAddr>) -> bool {
        let host = normalize(host);
        if !host.is_empty() && host == normalize(&self.server_host.get()) {
            return true;
        }
        let view = self.view.get();
        if let Ok(ip) = host.trim_matches(['[', ']']).parse::<IpAddr>() {
            let ip = ip.to_canonical();
            let is_member = |address: &IpAddr| address.to_canonical() == ip;
            return ip.is_loopback()
                || local.is_some_and(|local| local.to_canonical() == ip)
                || self.own.contains(&host)
                || view.replicas().any(|replica| replica.client_addresses.iter().any(is_member))
                || view.virtual_ip_lease().is_some_and(|lease| lease.address == ip && lease.belongs_to(lease.holder));
        }
        host == "localhost"
            || self.own.contains(&host)
            || view
                .replicas()
                .filter_map(|replica| replica.relay.as_ref())
                .any(|relay| normalize(&relay.host_name) == host)
    }

    /// Returns the request's `Host` header if it is not an accepted host.
    fn unknown_host(&self, request: &Request) -> Option<String> {
        // Browsers always send this header.
        let header = request.headers().get(HOST)?;
        let local = request.extensions().get::<LocalIp>().map(|local| local.0);
        match authority(header) {
            Some(host) if self.is_known(host.host(), local) || is_private_name(host.host()) => None,
            _ => Some(String::from_utf8_lossy(header.as_bytes()).into_owned()),
        }
    }

    /// Returns the request's `Origin` header if it is not an accepted origin.
    fn foreign_origin(&self, request: &Request) -> Option<String> {
        let origin = request.headers().get(ORIGIN)?;
        let text = String::from_utf8_lossy(origin.as_bytes()).into_owned();
        let is_own = Origin::parse(&text).is_some_and(|origin| origin.is_own(request));
        (!is_own && !self.is_api_client(request, &text)).then_some(text)
    }

    /// Returns true for a third-party web UI on one of our hosts, at any port. It sends an API key explicitly, so the
    /// request cannot be a forgery that borrows the user's session.
    fn is_api_client(&self, request: &Request, origin: &str) -> bool {
        let headers = request.headers();
        if headers.contains_key(COOKIE) || !headers.contains_key(AUTHORIZATION) {
            return false;
        }
        let Some(Ok(origin)) = origin.split_once("://").map(|(_, rest)| rest.parse::<Authority>()) else {
            return false;
        };
        let local = request.extensions().get::<LocalIp>().map(|local| local.0);
        host(headers).is_some_and(|host| host == origin) || self.is_known(origin.host(), local)
    }
}

fn host(headers: &HeaderMap) -> Option<Authority> {
    authority(headers.get(HOST)?)
}

fn authority(value: &HeaderValue) -> Option<Authority> {
    value.to_str().ok()?.parse().ok()
}

/// Returns true for single-label and private-use names, which cannot be registered publicly and so cannot be used for
/// rebinding. Prometheus often scrapes containers by such names.
fn is_private_name(host: &str) -> bool {
    let host = normalize(host);
    let is_name = host.contains(|c: char| c.is_ascii_alphabetic()) && !host.contains(':');
    is_name && (!host.contains('.') || [".svc", ".local", ".internal"].iter().any(|end| host.ends_with(end)))
}

/// Lowercases a name and removes any trailing dot.
fn normalize(name: &str) -> String {
    name.trim_end_matches('.').to_ascii_lowercase()
}

/// Middleware that rejects requests for unknown hosts. Use it on routes that browsers read.
pub async fn only_ours(State(hosts): State<KnownHosts>, request: Request, next: Next) -> Response {
    let Some(unknown_host) = hosts.unknown_host(&request) else { return next.run(request).await };
    tracing::info!(host = unknown_host, path = request.uri().path(), "rejected request for an unknown host");
    let reason = "This server is not configured for this hostname. Use the name or address of a server in the \
         cluster, or ask an administrator to add this hostname to trusted_hosts.";
    error_page(StatusCode::MISDIRECTED_REQUEST, reason)
}

/// Middleware that rejects state-changing requests from other origins.
pub async fn no_foreign_origin(State(hosts): State<KnownHosts>, request: Request, next: Next) -> Response {
    let is_safe = matches!(*request.method(), Method::GET | Method::HEAD | Method::OPTIONS);
    match hosts.foreign_origin(&request) {
        Some(origin) if !is_safe => {
            tracing::info!(origin, path = request.uri().path(), "rejected cross-origin request");
            let text = "cross-origin request rejected: open the console at server_url, with the same scheme, host and \
                 port. Other web UIs need an API key, and their host must be in trusted_hosts\n";
            (StatusCode::FORBIDDEN, text).into_response()
        }
        _ => next.run(request).await,
    }
}
