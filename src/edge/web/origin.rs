//! Decides whether a browser's request comes from this server's own pages.
//!
//! Browsers send a host's cookies to all of its ports, and `SameSite` ignores ports too. A request that relies on a
//! cookie must therefore come from the same scheme, host and port.

use axum::extract::Request;
use axum::http::header::HOST;
use axum::http::uri::{Authority, Uri};
use quorumscale_util::live::Live;

/// Describes how browsers reach the public listener. It is an extension of each request on that listener.
#[derive(Clone, Debug)]
pub struct PublicOrigin {
    server_url: Live<String>,
    has_tls: bool,
}

impl PublicOrigin {
    /// Creates the extension. `has_tls` is true if the listener terminates TLS itself.
    pub fn new(server_url: impl Into<Live<String>>, has_tls: bool) -> Self {
        Self { server_url: server_url.into(), has_tls }
    }
}

/// A scheme, host and port (RFC 6454).
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Origin {
    is_https: bool,
    host: String,
    port: u16,
}

impl Origin {
    /// Returns the origin of an HTTP or HTTPS URL.
    pub fn parse(url: &str) -> Option<Self> {
        let url: Uri = url.parse().ok()?;
        let scheme = url.scheme_str().filter(|scheme| matches!(*scheme, "http" | "https"))?;
        Some(Self::new(scheme == "https", url.authority()?))
    }

    fn new(is_https: bool, authority: &Authority) -> Self {
        let port = authority.port_u16().unwrap_or(if is_https { 443 } else { 80 });
        Self { is_https, host: authority.host().to_ascii_lowercase(), port }
    }

    /// Returns true if a page at this origin is one of the server's own, for this request.
    pub fn is_own(&self, request: &Request) -> bool {
        let public = request.extensions().get::<PublicOrigin>();
        let server_url = public.and_then(|public| Self::parse(&public.server_url.get()));
        if server_url.as_ref() == Some(self) {
            return true;
        }
        // Pages cannot set this header, and it is correct no matter what a proxy rewrites. Browsers omit it over plain
        // HTTP.
        if let Some(site) = request.headers().get("sec-fetch-site") {
            return site == "same-origin";
        }
        let Some(host) = requested_host(request) else { return false };
        // nginx's `$host` drops the port, so this host without a port stands for `server_url`, not for port 80 or 443.
        if host.port().is_none() && server_url.is_some_and(|url| url.host.eq_ignore_ascii_case(host.host())) {
            return false;
        }
        // Another origin's page cannot set `X-Forwarded-Proto` either, so the proxy does not have to be a trusted one.
        let is_https = match first_value(request, "x-forwarded-proto") {
            Some(scheme) => scheme.eq_ignore_ascii_case("https"),
            None => public.map_or(self.is_https, |public| public.has_tls),
        };
        *self == Self::new(is_https, &host)
    }
}

/// Returns the host and port that the browser sent the request to.
fn requested_host(request: &Request) -> Option<Authority> {
    match first_value(request, "x-forwarded-host").or_else(|| first_value(request, HOST.as_str())) {
        Some(host) => host.parse().ok(),
        None => request.uri().authority().cloned(),
    }
}

/// Returns the value from the proxy that is closest to the browser.
fn first_value<'a>(request: &'a Request, header: &str) -> Option<&'a str> {
    request.headers().get(header)?.to_str().ok()?.split(',').next().map(str::trim)
}

/// The URL of a request over HTTPS. It is an extension of plain requests, which must not start a session.
#[derive(Clone, Debug)]
pub struct HttpsLocation(pub String);

/// Returns true if a browser reaches this host of a URL without a network.
pub fn is_loopback_host(host: &str) -> bool {
    let ip = host.trim_matches(['[', ']']).parse::<std::net::IpAddr>();
    ip.is_ok_and(|ip| ip.is_loopback()) || host == "localhost" || host.ends_with(".localhost")
}
