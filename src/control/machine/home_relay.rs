//! The home relay of a node that joins.

use super::ClientMachine;
use quorumscale_state::State;
use quorumscale_tailcfg::{Hostinfo, NodeKey};

/// Clients register without `NetInfo`, and measure their network afterwards. What the machine said of it through its
/// latest node holds until then: a second user's node would have no home relay, and others would not reach it.
pub(super) fn complete(view: &State, peer: &ClientMachine, node_key: &NodeKey, sent: Hostinfo) -> Hostinfo {
    let comes_back = view.node_by_key(node_key).is_some();
    if comes_back || sent.net_info.is_some() {
        return sent;
    }
    let nodes = view.nodes_of_machine(&peer.machine_key).filter(|node| node.hostinfo.net_info.is_some());
    let latest = nodes.max_by_key(|node| (view.is_online(node.id), node.last_seen));
    match latest.map(|node| &node.hostinfo) {
        Some(known) => Hostinfo { net_info: known.net_info.clone(), preferred_derp: known.preferred_derp, ..sent },
        None => sent,
    }
}
