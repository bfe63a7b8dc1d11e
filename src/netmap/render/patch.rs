//! Renders changes of a node as patches, where that is possible (docs/contributing/protocol.md, "Patches").

use super::node::{NodeFields, home_derp};
use super::{Json, to_json};
use quorumscale_state::{NodeChange, Time};
use quorumscale_tailcfg::{KeyExpiry, PeerChange};

/// How a change is sent to peers.
#[derive(Debug)]
pub enum Patch {
    /// No patch can express it: the complete node has to be sent.
    Impossible,
    /// In this order. Empty: there is nothing to send.
    Patches(Vec<Json>),
}

/// For peers that have the node, and know whether it is expired.
pub fn patch(fields: &NodeFields, what: NodeChange) -> Patch {
    let node = &*fields.node;
    let what = if node.expired {
        // Peers do not see where they could reach it.
        NodeChange { online: what.online, record: what.record, ..NodeChange::default() }
    } else {
        what
    };
    // A patch cannot remove a home relay or a discovery key.
    let removes = what.home_derp && home_derp(node) == 0 || what.disco_key && node.disco_key.is_none();
    if what.record || removes || node.wireguard.is_some() {
        return Patch::Impossible;
    }
    if what.is_empty() {
        return Patch::Patches(Vec::new());
    }
    let offline = what.online && !fields.online;
    let mut change = PeerChange {
        node_id: node.id.0,
        derp_region: what.home_derp.then(|| home_derp(node)),
        endpoints: what.endpoints.then(|| node.endpoints.iter().map(|e| e.addr).collect()),
        key: what.key.then_some(node.node_key),
        disco_key: node.disco_key.filter(|_| what.disco_key),
        online: what.online.then_some(fields.online),
        last_seen: node.last_seen.filter(|_| offline).map(Time::to_jiff),
        key_expiry: what.key.then(|| node.expiry.map_or(KeyExpiry::Never, |time| KeyExpiry::At(time.to_jiff()))),
    };
    let mut patches = Vec::new();
    if offline && change.disco_key.is_some() {
        // A client ignores a patch with both if it has seen the node later than `LastSeen` says, so the key has a patch
        // of its own.
        let disco_key = change.disco_key.take();
        patches.push(to_json(&PeerChange { node_id: node.id.0, disco_key, ..PeerChange::default() }));
    }
    patches.push(to_json(&change));
    Patch::Patches(patches)
}
