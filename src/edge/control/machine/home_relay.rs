//! Chooses the initial home relay of a new node.

use super::ClientMachine;
use quorumscale_state::State;
use quorumscale_tailcfg::{Hostinfo, NodeKey};

/// Fills in `NetInfo` from the machine's most recently active node. Clients register before they probe their network,
/// so a second user's node would otherwise be unreachable until it reports a home relay.
pub(super) fn complete(view: &State, peer: &ClientMachine, node_key: &NodeKey, reported: Hostinfo) -> Hostinfo {
    let is_registered = view.node_by_key(node_key).is_some();
    if is_registered || reported.net_info.is_some() {
        return reported;
    }
    let nodes = view.nodes_of_machine(&peer.machine_key).filter(|node| node.hostinfo.net_info.is_some());
    let latest = nodes.max_by_key(|node| (view.is_online(node.id), node.last_seen));
    match latest.map(|node| &node.hostinfo) {
        Some(stored) => {
            Hostinfo { net_info: stored.net_info.clone(), preferred_derp: stored.preferred_derp, ..reported }
        }
        None => reported,
    }
}
