//! Renders node changes as patches where possible (docs/contributing/protocol.md, "Patches").

use super::node::{NodeFields, home_derp};
use super::{Json, to_json};
use quorumscale_state::{NodeChange, Time};
use quorumscale_tailcfg::tka::Base64;
use quorumscale_tailcfg::{KeyExpiry, PeerChange};

/// How a change is sent to peers.
#[derive(Debug)]
pub enum Patch {
    /// The change can't be expressed as a patch, so the complete node must be sent.
    Impossible,
    /// The patches to send, in order. May be empty.
    Patches(Vec<Json>),
}

/// Renders a change for peers that already have the node and its current expiry status.
pub fn patch(fields: &NodeFields, node_change: NodeChange) -> Patch {
    let node = &*fields.node;
    let node_change = if node.expired {
        // Peers don't get the connection details of an expired node.
        NodeChange { online: node_change.online, record: node_change.record, ..NodeChange::default() }
    } else {
        node_change
    };
    // A patch cannot remove a home relay or a discovery key.
    let removes = node_change.home_derp && home_derp(node) == 0 || node_change.disco_key && node.disco_key.is_none();
    if node_change.record || removes || node.wireguard.is_some() {
        return Patch::Impossible;
    }
    if node_change.is_empty() {
        return Patch::Patches(Vec::new());
    }
    let offline = node_change.online && !fields.online;
    let signature = fields.signature.as_ref().filter(|_| node_change.key);
    let mut change = PeerChange {
        node_id: node.id.0,
        derp_region: node_change.home_derp.then(|| home_derp(node)),
        endpoints: node_change.endpoints.then(|| node.endpoints.iter().map(|e| e.addr).collect()),
        key: node_change.key.then_some(node.node_key),
        key_signature: signature.map(|signature| Base64(signature.as_bytes().to_vec())),
        disco_key: node.disco_key.filter(|_| node_change.disco_key),
        online: node_change.online.then_some(fields.online),
        last_seen: node.last_seen.filter(|_| offline).map(Time::to_jiff),
        key_expiry: node_change.key.then(|| node.expiry.map_or(KeyExpiry::Never, |time| KeyExpiry::At(time.to_jiff()))),
    };
    let mut patches = Vec::new();
    if offline && change.disco_key.is_some() {
        // A client ignores a combined patch if it has seen the node more recently than `LastSeen`, so the key is sent
        // in a separate patch.
        let disco_key = change.disco_key.take();
        patches.push(to_json(&PeerChange { node_id: node.id.0, disco_key, ..PeerChange::default() }));
    }
    patches.push(to_json(&change));
    Patch::Patches(patches)
}
