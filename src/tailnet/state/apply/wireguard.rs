//! Adds and replaces plain WireGuard peers.

use super::super::*;
use super::register::{self, AddressSeed, JoiningMachine, Registrant, RegistrationOptions};
use super::transaction::Transaction;
use super::{dns, routes};
use crate::refusal::NodeConflict;
use quorumscale_tailcfg::{CapVer, MachineKey};

pub(super) fn put(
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
    dns::check_name(txn, &peer.name, existing)?;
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
