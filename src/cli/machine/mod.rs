//! Sets up a replica on this machine, for `setup` and `join`.

mod capabilities;
mod initial_settings;
mod paths;
mod service;
mod welcome;

pub(super) use capabilities::allow_virtual_ip;
pub(super) use initial_settings::InitialSettings;
pub(super) use paths::ReplicaPaths;
pub(super) use service::{start, stop_for};
pub(super) use welcome::welcome;

use super::error::Error;
use clap::Args;
use quorumscale_config::ServerUrl;
use std::net::{IpAddr, SocketAddr, UdpSocket};

/// The flags that `setup` and `join` share.
#[derive(Debug, Args)]
pub(super) struct MachineArgs {
    #[allow(rustdoc::bare_urls)]
    /// URL that clients log in to, such as https://vpn.example.com
    #[arg(long, value_name = "string")]
    server_url: Option<String>,
    /// IP address at which clients and other replicas reach this machine
    #[arg(long, value_name = "string")]
    address: Option<String>,
}

impl MachineArgs {
    pub(super) fn server_url(&self) -> Result<Option<ServerUrl>, Error> {
        self.server_url.as_deref().map(parse_url).transpose()
    }

    /// Returns whether an address was given.
    pub(super) fn has_address(&self) -> bool {
        self.address.is_some()
    }

    /// Returns the address that was given, or the one that this machine would use for connections
    /// to `other`.
    pub(super) fn address(&self, other: SocketAddr) -> Result<IpAddr, Error> {
        match &self.address {
            Some(text) => text.parse().ok().filter(|ip: &IpAddr| !ip.is_unspecified()).ok_or_else(|| {
                Error::message(format!(
                    "--address {text:?}: must be one of this machine's IP addresses, such as 192.0.2.1"
                ))
            }),
            None => address_towards(other)
                .ok_or_else(|| Error::message("cannot detect this machine's IP address: specify it with --address")),
        }
    }
}

/// Parses the value of `--server-url`.
pub(super) fn parse_url(text: &str) -> Result<ServerUrl, Error> {
    let url: ServerUrl =
        text.trim().parse().map_err(|error| Error::message(format!("--server-url {text:?}: {error}")))?;
    if url.is_https() && url.ip().is_some_and(|ip| ip.is_loopback() || quorumscale_util::outbound::is_private(ip)) {
        return Err(Error::message(format!(
            "--server-url {text:?}: HTTPS requires a DNS name or a public address: use a name that resolves to this machine, or http:// \
             on a private network"
        )));
    }
    Ok(url)
}

/// Returns this machine's address for connections to `other`, according to the routing table. No
/// packet is sent.
fn address_towards(other: SocketAddr) -> Option<IpAddr> {
    let any: SocketAddr = if other.is_ipv4() { ([0; 4], 0).into() } else { ([0_u16; 8], 0).into() };
    let socket = UdpSocket::bind(any).ok()?;
    socket.connect(other).ok()?;
    Some(socket.local_addr().ok()?.ip()).filter(|ip| !ip.is_unspecified())
}
