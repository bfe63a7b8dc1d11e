//! HTTP building blocks that every listener shares: the client's address and trusted proxies, host and origin checks,
//! security headers, the request log and HTML pages.

#![forbid(unsafe_code)]

mod client_ip;
mod cookies;
pub mod error;
mod headers;
pub mod hosts;
mod log;
mod origin;
pub mod page;
pub mod request_id;

pub use client_ip::{ClientIp, ConnectionEnds, TrustedProxies};
pub use cookies::cookies;
pub use error::error_page;
pub use hosts::{KnownHosts, LocalIp};
pub use origin::{HttpsLocation, PublicOrigin, is_loopback_host};
pub use page::{Page, escape};

use axum::Router;
use axum::middleware::{from_fn, from_fn_with_state};
use std::sync::Arc;

/// Wraps the public router so that each request gets an ID, a [`ClientIp`] and a log line, and each response gets
/// security headers.
///
/// The server must put the peer's address into each request's extensions as `axum::extract::ConnectInfo<SocketAddr>`.
pub fn common(router: Router, proxies: TrustedProxies) -> Router {
    router
        .layer(from_fn(headers::secure))
        .layer(from_fn(log::requests))
        .layer(from_fn_with_state(Arc::new(proxies), client_ip::resolve))
        .layer(from_fn(request_id::assign))
}

/// Adds the host check and security headers to a router for browsers, such as the console or the debug pages.
pub fn inside(router: Router, hosts: KnownHosts) -> Router {
    router.layer(from_fn_with_state(hosts, hosts::only_ours)).layer(from_fn(headers::secure))
}

/// Rejects state-changing requests that another site's page makes. Clients other than browsers are not affected.
pub fn no_foreign_origin<S: Clone + Send + Sync + 'static>(router: Router<S>, hosts: KnownHosts) -> Router<S> {
    router.layer(from_fn_with_state(hosts, hosts::no_foreign_origin))
}
