//! Determines a request's client address.

use axum::extract::ConnectInfo;
use http::Extensions;
use quorumscale_web::ClientIp;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// Returns the client's address. Prefers [`ClientIp`], which accounts for trusted proxies, then the peer address. Falls
/// back to `0.0.0.0`, for example on a Unix socket.
pub(super) fn client_ip(extensions: &Extensions) -> IpAddr {
    let found = extensions.get::<ClientIp>().map(|ip| ip.0);
    let connected = || extensions.get::<ConnectInfo<SocketAddr>>().map(|info| info.0.ip());
    found.or_else(connected).unwrap_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED)).to_canonical()
}
