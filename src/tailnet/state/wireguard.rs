//! Plain WireGuard peers: nodes that an admin configures and that run no Tailscale client.

use super::{NodeId, Owner};
use ipnet::Ipv4Net;
use quorumscale_tailcfg::{Hostinfo, NodeKey};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

/// The settings specific to a WireGuard peer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Wireguard {
    /// The default for clients without an entry in `masquerade_by_node`.
    pub masquerade: Masquerade,
    pub masquerade_by_node: BTreeMap<NodeId, Masquerade>,
    /// The resolvers that clients use while the peer is their exit node.
    pub dns: Vec<IpAddr>,
    /// Whether clients reject connections from the peer, regardless of the policy.
    pub jailed: bool,
}

impl Wireguard {
    /// Returns the source addresses that a client uses for this peer.
    pub fn masquerade_of(&self, client: NodeId) -> Masquerade {
        self.masquerade_by_node.get(&client).copied().unwrap_or(self.masquerade)
    }
}

/// The source addresses that a client uses instead of its own for traffic to a peer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Masquerade {
    pub ipv4: Option<Ipv4Addr>,
    pub ipv6: Option<Ipv6Addr>,
}

impl Masquerade {
    /// Returns the addresses, IPv4 first.
    pub fn addresses(self) -> impl Iterator<Item = IpAddr> {
        self.ipv4.map(IpAddr::V4).into_iter().chain(self.ipv6.map(IpAddr::V6))
    }
}

/// A peer that is to be added or replaced.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WireguardPeer {
    pub name: String,
    pub public_key: NodeKey,
    pub owner: Owner,
    pub endpoints: Vec<SocketAddr>,
    /// Includes the peer's routes and location, as a client would report them.
    pub hostinfo: Hostinfo,
    pub settings: Wireguard,
    /// See [`Registration::v4_pools`](super::Registration::v4_pools).
    pub v4_pools: Vec<Ipv4Net>,
}
