//! The `funnel` section, which configures this replica's Funnel ingress.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

/// The settings of this replica's ingress. They have no effect until an admin enables Funnel.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FunnelConfig {
    /// The ports that are not turned off.
    pub ports: Vec<FunnelPort>,
    /// The addresses at which the internet reaches this replica.
    pub public_addresses: Vec<IpAddr>,
    /// The program to run, or `None` to search for it.
    pub tailscaled_path: Option<PathBuf>,
    /// The UDP port of `tailscaled`. Zero selects a free one.
    pub wireguard_port: u16,
    pub limits: FunnelLimits,
    pub idle_timeout: Duration,
}

/// A public port and the listener that receives its connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FunnelPort {
    pub port: u16,
    pub listener: FunnelListener,
}

/// Where a Funnel port is served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FunnelListener {
    /// On the main TLS listener, together with the control server.
    Main,
    /// On the relay's dedicated listener.
    Relay,
    /// On a listener that is only open while Funnel is enabled.
    Own(SocketAddr),
}

/// The maximum numbers of connections that one replica forwards.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FunnelLimits {
    pub total: usize,
    pub per_node: usize,
    /// The limit for an IPv4 address or an IPv6 /64.
    pub per_address: usize,
}
