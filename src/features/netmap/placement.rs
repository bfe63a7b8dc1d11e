//! Moves a client's stream or its relayed traffic to another replica. The server decides when.

use super::mailbox::StreamEnd;
use super::priority::Priority;
use super::{Hub, add_to_all};
use quorumscale_state::{NodeId, ReplicaId};
use std::net::IpAddr;

impl Hub {
    /// Returns true if the node has a stream on this replica, and has not been told to avoid this replica's relay.
    pub fn may_use_own_relay(&self, node: NodeId) -> bool {
        self.inner.registry.newest(node).is_some_and(|stream| !stream.mailbox.avoids_own_relay())
    }

    /// Makes a node's client reconnect to another replica, without appearing offline. Returns false if the node has no
    /// stream here, or if its client might not come back.
    pub fn move_client(&self, node: NodeId, to: ReplicaId) -> bool {
        let can_move = self.inner.registry.newest(node).is_some_and(|stream| stream.activity.can_redial());
        if can_move {
            for stream in self.inner.registry.of(node) {
                self.inner.send_away(stream, StreamEnd::Moved(to));
            }
        }
        can_move
    }

    /// Makes a node's client prefer the other replicas' relays, for as long as its current stream lasts.
    pub fn avoid_own_relay(&self, node: NodeId) {
        if let Some(stream) = self.inner.registry.newest(node).filter(|stream| stream.mailbox.avoid_own_relay()) {
            stream.mailbox.add(self.inner.cluster.view().node_count(), |changes| changes.derp_map = true);
            self.inner.updates.request_round(Priority::Routine);
        }
    }

    /// Sets the virtual IP that clients dial before any replica's own address.
    pub fn prefer_virtual_ip(&self, address: Option<IpAddr>) {
        if self.inner.renderer.dial_plans.prefer(address) {
            add_to_all(&self.inner, |changes| changes.replicas = true);
        }
    }

    /// Returns the nodes that can be moved, either those on the virtual IP or those on this replica's own address.
    pub fn movable_clients(&self, on_virtual_ip: bool) -> Vec<NodeId> {
        self.inner
            .registry
            .nodes_where(|connection| connection.can_redial() && connection.is_on_virtual_ip() == on_virtual_ip)
    }
}
