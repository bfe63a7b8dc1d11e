//! Plain WireGuard peers: nodes that an admin configures and that run no Tailscale client.

use super::routes;
use crate::apply::Transaction;
use crate::login::register;
use crate::login::register::{AddressSeed, JoiningMachine, Registrant, RegistrationOptions};
use crate::{Done, Endpoint, NodeConflict, NodeId, Outcome, Owner, Refused, RegisterMethod, SecretHash, dns};
use ipnet::Ipv4Net;
use quorumscale_tailcfg::{CapVer, Hostinfo, MachineKey, NodeKey};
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
    /// See [`Registration::v4_pools`](crate::Registration::v4_pools).
    pub v4_pools: Vec<Ipv4Net>,
}

pub(crate) fn put(
    txn: &mut Transaction,
    peers: &[WireguardPeer],
    replace: bool,
    seed: u64,
    policy_version: u64,
) -> Outcome {
    if policy_version != txn.policy_version() {
        return Err(Refused::Stale);
    }
    for (number, peer) in (0..).zip(peers) {
        let put = put_one(txn, peer, replace, seed.wrapping_add(number));
        put.map_err(|refused| {
            Refused::from(NodeConflict::Peer { name: peer.name.clone(), reason: Box::new(refused) })
        })?;
    }
    Ok(Done::Nothing)
}

fn put_one(txn: &mut Transaction, peer: &WireguardPeer, replace: bool, seed: u64) -> Outcome {
    let existing = txn.node_by_name(&peer.name).filter(|node| node.wireguard.is_some()).map(|node| node.id);
    if existing.is_some() && !replace {
        return Err(NodeConflict::PeerExists.into());
    }
    dns::apply::check_name(txn, &peer.name, existing)?;
    if let Some(other) = txn.node_by_key(&peer.public_key).filter(|other| Some(other.id) != existing) {
        return Err(NodeConflict::PeerKeyInUse(other.given_name.to_string()).into());
    }
    if matches!(peer.owner, Owner::User(user) if txn.user(user).is_none()) {
        return Err(Refused::UserNotFound);
    }
    let id = existing.map_or_else(|| create(txn, peer, seed), Ok)?;
    txn.edit_node(id, |node| {
        (node.given_name, node.renamed) = (peer.name.clone(), true);
        (node.expiry, node.expired, node.last_seen) = (None, false, None);
        node.node_key = peer.public_key;
        node.owner = peer.owner.clone();
        node.hostinfo = peer.hostinfo.clone();
        node.endpoints = peer.endpoints.iter().map(|&addr| Endpoint { addr, kind: 0 }).collect();
        node.wireguard = Some(Box::new(peer.settings.clone()));
    })?;
    routes::set_approved(txn, id, &peer.hostinfo.routable_ips.iter().copied().collect())
}

fn create(txn: &mut Transaction, peer: &WireguardPeer, seed: u64) -> Result<NodeId, Refused> {
    // No one has the private key for a hash, so no client can log in as this node.
    let machine_key = MachineKey(SecretHash::of(&format!("WireGuard peer {}", peer.public_key)).0);
    let machine = JoiningMachine {
        node_key: peer.public_key,
        hostinfo: &peer.hostinfo,
        cap_ver: CapVer(0),
        expiry: None,
        provider_expiry: None,
    };
    let options = RegistrationOptions {
        owner: peer.owner.clone(),
        method: RegisterMethod::Cli,
        registrant: Registrant::Admin,
        auth_key: None,
        ephemeral: false,
    };
    register::create(txn, machine_key, &machine, options, AddressSeed { seed, v4_pools: &peer.v4_pools })
}
