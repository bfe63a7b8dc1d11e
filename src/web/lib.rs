//! HTTP building blocks that every listener shares: the client's address and trusted proxies, host and origin checks,
//! security headers, the request log and HTML pages.

#![forbid(unsafe_code)]

mod client_ip;
pub mod error;
mod headers;
pub mod hosts;
mod log;
mod origin;
pub mod page;

pub use client_ip::{ClientIp, ConnectionEnds, TrustedProxies};
pub use error::error_page;
pub use hosts::{KnownHosts, LocalIp};
pub use origin::PublicOrigin;
pub use page::{Page, escape};

use axum::Router;
use axum::middleware::{from_fn, from_fn_with_state};
use std::sync::Arc;

/// Wraps the public router: the client's address as [`ClientIp`], a log line
/// for each request, and security headers on each response.
///
/// The server has to put the peer's address into each request's extensions, as
/// `axum::extract::ConnectInfo<SocketAddr>`.
pub fn common(router: Router, proxies: TrustedProxies) -> Router {
    router
        .layer(from_fn(headers::secure))
        .layer(from_fn(log::requests))
        .layer(from_fn_with_state(Arc::new(proxies), client_ip::resolve))
}

/// What other routers for browsers (the console, metrics, debugging) have in common with the pages.
pub fn inside(router: Router, hosts: KnownHosts) -> Router {
    router.layer(from_fn_with_state(hosts, hosts::only_ours)).layer(from_fn(headers::secure))
}

/// For a router whose operations change something: only this server's own pages, and
/// programs that are no browsers, may use it.
pub fn no_foreign_origin<S: Clone + Send + Sync + 'static>(router: Router<S>, hosts: KnownHosts) -> Router<S> {
    router.layer(from_fn_with_state(hosts, hosts::no_foreign_origin))
}
