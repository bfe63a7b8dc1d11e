//! Tracks the keys that are connected to other relays, and queues packets for them.

use super::wire;
use crate::send_queue::SendQueue;
use quorumscale_state::ReplicaId;
use quorumscale_tailcfg::NodeKey;
use std::collections::{BTreeMap, HashSet};
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

/// A link carries the packets of many clients, so its queue is this many times as long as one client's.
const QUEUE_SCALE: usize = 8;

#[derive(Default)]
pub struct Routes(RwLock<Table>);

#[derive(Default)]
struct Table {
    links: BTreeMap<ReplicaId, Link>,
    /// The other members that have a relay.
    expected: Vec<ReplicaId>,
}

struct Link {
    keys: HashSet<NodeKey>,
    queue: Arc<SendQueue>,
}

/// An open link's entry in the table. Dropping it removes the link's routes.
pub(super) struct OpenLink<'a> {
    routes: &'a Routes,
    id: ReplicaId,
    pub queue: Arc<SendQueue>,
}

impl Routes {
    /// Queues a `RecvPacket` frame for the relay that `to` is connected to. Returns the number of older packets that
    /// were dropped to make room, or `None` if no relay has announced the key.
    pub fn forward(&self, to: &NodeKey, frame: &[u8]) -> Option<usize> {
        let table = self.read();
        let link = table.links.values().find(|link| link.keys.contains(to))?;
        Some(link.queue.push_packet(wire::packet(wire::PACKET, to, frame)))
    }

    /// Offers a packet to all linked relays if a link is down, because they may still reach the missing relay. Returns
    /// `None` if there is no point in that.
    pub fn detour(&self, to: &NodeKey, frame: &[u8]) -> Option<usize> {
        let table = self.read();
        table.expected.iter().find(|id| !table.links.contains_key(id))?;
        let message = wire::packet(wire::DETOUR, to, frame);
        table.links.values().map(|link| link.queue.push_packet(message.clone())).reduce(usize::saturating_add)
    }

    pub(super) fn relays_of(&self, key: &NodeKey) -> Vec<ReplicaId> {
        self.read().links.iter().filter(|(_, link)| link.keys.contains(key)).map(|(id, _)| *id).collect()
    }

    pub(super) fn expect(&self, relays: Vec<ReplicaId>) {
        self.write().expected = relays;
    }

    pub(super) fn open(&self, id: ReplicaId) -> OpenLink<'_> {
        let queue = Arc::new(SendQueue::scaled(QUEUE_SCALE));
        self.write().links.insert(id, Link { keys: HashSet::new(), queue: queue.clone() });
        metrics::gauge!("quorumscale_derp_mesh_links").increment(1);
        OpenLink { routes: self, id, queue }
    }

    fn read(&self) -> RwLockReadGuard<'_, Table> {
        self.0.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self) -> RwLockWriteGuard<'_, Table> {
        self.0.write().unwrap_or_else(PoisonError::into_inner)
    }
}

impl OpenLink<'_> {
    pub fn edit_keys(&self, edit: impl FnOnce(&mut HashSet<NodeKey>)) {
        if let Some(link) = self.routes.write().links.get_mut(&self.id) {
            edit(&mut link.keys);
        }
    }
}

impl Drop for OpenLink<'_> {
    fn drop(&mut self) {
        self.routes.write().links.remove(&self.id);
        metrics::gauge!("quorumscale_derp_mesh_links").decrement(1);
    }
}
