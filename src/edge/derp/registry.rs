//! The clients that are connected to the relay.

use super::frame::{self, GoneReason};
use super::handshake::ClientInfo;
use super::send_queue::SendQueue;
use bytes::Bytes;
use quorumscale_state::TailnetId;
use quorumscale_tailcfg::NodeKey;
use quorumscale_util::boxed;
use std::collections::{HashMap, HashSet};
use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};
use std::time::{Duration, Instant};
use tokio::sync::broadcast;
use tokio_util::sync::CancellationToken;

/// The maximum number of connections per key. A node that restarts or changes networks reconnects before its old
/// connection is known to be dead, so it can have several. Beyond the limit, the oldest is closed.
const CONNECTIONS_PER_KEY: usize = 8;
/// The maximum number of peers per key that are notified when the client disconnects. Any other peers find out when
/// they send their next packet.
const MAX_TRACKED_PEERS: usize = 16_384;

/// How far a link to another relay may fall behind in announcing keys before it has to start over.
const PRESENCE_BACKLOG: usize = 1024;
/// How long a client has to respond to a ping.
const PING_TIMEOUT: Duration = Duration::from_secs(3);

/// A change to the connected keys.
#[derive(Clone, Copy)]
pub(super) enum Presence {
    Connected(NodeKey),
    /// The key's last connection closed.
    Gone(NodeKey),
}

/// One connection of an admitted client.
pub(super) struct RelayClient {
    id: u64,
    pub(super) key: NodeKey,
    pub(super) tailnet: TailnetId,
    pub(super) addr: IpAddr,
    pub(super) info: ClientInfo,
    pub(super) since: Instant,
    pub(super) outbox: SendQueue,
    /// Whether this relay is the client's home relay.
    pub(super) home: AtomicBool,
    /// Closes the connection once its queued frames have been written.
    pub(super) close: CancellationToken,
    /// Whether the key has ever had multiple connections. The most recently used connection is tracked only if it has.
    contended: AtomicBool,
    /// Whether the client has sent nothing since it was pinged.
    is_suspect: AtomicBool,
    /// The last period in which the key was added to [`Registry::users`].
    used_in: AtomicU64,
    /// The data that was sent and received since [`Registry::take_traffic`].
    bytes: AtomicU64,
}

impl RelayClient {
    fn move_traffic_to(&self, traffic: &mut HashMap<NodeKey, u64>) {
        if let bytes @ 1.. = self.bytes.swap(0, Ordering::Relaxed) {
            *traffic.entry(self.key).or_default() += bytes;
        }
    }
}

/// The peers that a connection has sent packets to.
#[derive(Default)]
pub(super) struct ContactedPeers(HashSet<NodeKey>);

impl ContactedPeers {
    /// Adds a peer.
    pub(super) fn insert(&mut self, peer: NodeKey) {
        if self.0.len() < MAX_TRACKED_PEERS {
            self.0.insert(peer);
        }
    }
}

/// All connections, by key.
pub(super) struct Registry {
    keys: RwLock<HashMap<NodeKey, Connections>>,
    next_id: AtomicU64,
    capacity: usize,
    /// Only sent to while `keys` is locked for writing, so that the changes are in order.
    presence: broadcast::Sender<Presence>,
    /// The keys that have exchanged data in the current period.
    users: Mutex<HashSet<NodeKey>>,
    period: AtomicU64,
    /// The remaining [`RelayClient::bytes`] of closed connections.
    closed_traffic: Mutex<HashMap<NodeKey, u64>>,
}

/// The connections for one key. Never empty.
struct Connections {
    /// All connections, oldest first.
    all: Vec<Arc<RelayClient>>,
    /// The connection that receives packets, which is whichever most recently connected or sent data.
    active: Arc<RelayClient>,
    /// The peers contacted by this key's closed connections.
    contacted: ContactedPeers,
}

/// An error returned when the relay has reached its client limit.
#[derive(Debug, thiserror::Error)]
#[error("the relay has reached its limit of {0} clients")]
pub(super) struct RelayFull(usize);

impl Registry {
    /// Creates an empty registry that holds up to `capacity` keys.
    pub(super) fn new(capacity: usize) -> Self {
        Self {
            keys: RwLock::default(),
            next_id: AtomicU64::new(1),
            capacity,
            presence: broadcast::Sender::new(PRESENCE_BACKLOG),
            users: Mutex::default(),
            period: AtomicU64::new(1),
            closed_traffic: Mutex::default(),
        }
    }

    /// Adds a connection and makes it the active connection for its key.
    pub(super) fn add(
        &self,
        key: NodeKey,
        tailnet: TailnetId,
        addr: IpAddr,
        info: ClientInfo,
    ) -> Result<Arc<RelayClient>, RelayFull> {
        let client = Arc::new(RelayClient {
            id: self.next_id.fetch_add(1, Ordering::Relaxed),
            key,
            tailnet,
            addr,
            info,
            since: Instant::now(),
            outbox: SendQueue::default(),
            home: AtomicBool::new(false),
            close: CancellationToken::new(),
            contended: AtomicBool::new(false),
            is_suspect: AtomicBool::new(false),
            used_in: AtomicU64::new(0),
            bytes: AtomicU64::new(0),
        });
        let mut keys = self.write();
        if keys.len() >= self.capacity && !keys.contains_key(&key) {
            return Err(RelayFull(self.capacity));
        }
        let connections = keys.entry(key).or_insert_with(|| Connections {
            all: Vec::new(),
            active: client.clone(),
            contacted: ContactedPeers::default(),
        });
        if connections.all.len() >= CONNECTIONS_PER_KEY {
            connections.all.remove(0).close.cancel();
        }
        connections.all.push(client.clone());
        connections.active = client.clone();
        if connections.all.len() > 1 {
            connections.all.iter().for_each(|c| c.contended.store(true, Ordering::Relaxed));
        }
        let _ = self.presence.send(Presence::Connected(key));
        Ok(client)
    }

    /// Removes a connection. If it was the key's last connection, notifies the peers that the key has sent packets to.
    pub(super) fn remove(&self, client: &Arc<RelayClient>, contacted: ContactedPeers) {
        let mut closed = self.closed_traffic.lock().unwrap_or_else(PoisonError::into_inner);
        if closed.len() < self.capacity {
            client.move_traffic_to(&mut closed);
        }
        drop(closed);
        let mut keys = self.write();
        if let Some(connections) = keys.get_mut(&client.key) {
            contacted.0.into_iter().for_each(|peer| connections.contacted.insert(peer));
            connections.all.retain(|c| c.id != client.id);
            match connections.all.last() {
                Some(newest) if connections.active.id == client.id => connections.active = newest.clone(),
                Some(_) => {}
                None => {
                    let gone = keys.remove(&client.key).map(|c| c.contacted).unwrap_or_default();
                    let _ = self.presence.send(Presence::Gone(client.key));
                    drop(keys);
                    self.notify_gone(&client.key, gone);
                }
            }
        }
    }

    /// Closes all connections for a key.
    pub(super) fn disconnect(&self, key: &NodeKey) {
        if let Some(connections) = self.read().get(key) {
            connections.all.iter().for_each(|client| client.close.cancel());
        }
    }

    fn notify_gone(&self, key: &NodeKey, contacted: ContactedPeers) {
        let notice = frame::peer_gone(key, GoneReason::Disconnected);
        for peer in contacted.0 {
            if let Some(client) = self.active(&peer) {
                client.outbox.push_notice(notice.clone());
            }
        }
    }

    /// Returns the connection that receives the packets for a key.
    pub(super) fn active(&self, key: &NodeKey) -> Option<Arc<RelayClient>> {
        self.read().get(key).map(|connections| connections.active.clone())
    }

    /// Records that a connection has sent something.
    pub(super) fn mark_active(&self, client: &Arc<RelayClient>) {
        client.is_suspect.store(false, Ordering::Relaxed);
        // Most keys have only one connection, so skip the lock for them.
        if !client.contended.load(Ordering::Relaxed) {
            return;
        }
        if self.active(&client.key).is_some_and(|active| active.id == client.id) {
            return;
        }
        if let Some(connections) = self.write().get_mut(&client.key)
            && connections.all.iter().any(|c| c.id == client.id)
        {
            connections.active = client.clone();
        }
    }

    /// Queues a packet for a client, and returns the number of older packets that were dropped to make room.
    pub(super) fn send(&self, client: &RelayClient, frame: Bytes) -> usize {
        self.record_use(client, &frame);
        client.outbox.push_packet(frame)
    }

    /// Records that a client has sent or received a packet.
    pub(super) fn record_use(&self, client: &RelayClient, frame: &[u8]) {
        if frame::is_disco(frame) {
            return;
        }
        client.bytes.fetch_add(frame::packet_len(frame), Ordering::Relaxed);
        let period = self.period.load(Ordering::Relaxed);
        if client.used_in.load(Ordering::Relaxed) != period {
            client.used_in.store(period, Ordering::Relaxed);
            let mut users = self.users.lock().unwrap_or_else(PoisonError::into_inner);
            if users.len() < self.capacity {
                users.insert(client.key);
            }
        }
    }

    /// Returns the keys that have exchanged data since the last call.
    pub(super) fn take_users(&self) -> HashSet<NodeKey> {
        let mut users = self.users.lock().unwrap_or_else(PoisonError::into_inner);
        self.period.fetch_add(1, Ordering::Relaxed);
        std::mem::take(&mut users)
    }

    /// Returns the bytes that each key has sent and received since the last call.
    pub(super) fn take_traffic(&self) -> HashMap<NodeKey, u64> {
        let mut traffic = std::mem::take(&mut *self.closed_traffic.lock().unwrap_or_else(PoisonError::into_inner));
        let keys = self.read();
        keys.values().flat_map(|connections| &connections.all).for_each(|client| client.move_traffic_to(&mut traffic));
        traffic
    }

    /// Returns the keys whose home this relay is, and that have been connected for at least `time`.
    pub(super) fn residents(&self, time: Duration) -> Vec<NodeKey> {
        let (keys, now) = (self.read(), Instant::now());
        let is_resident = |client: &Arc<RelayClient>| client.home.load(Ordering::Relaxed) && now - client.since >= time;
        keys.iter().filter(|(_, connections)| connections.all.iter().any(is_resident)).map(|(key, _)| *key).collect()
    }

    /// Returns the connected keys, and a receiver for all later changes.
    pub(super) fn watch(&self) -> (Vec<NodeKey>, broadcast::Receiver<Presence>) {
        let keys = self.read();
        (keys.keys().copied().collect(), self.presence.subscribe())
    }

    /// Pings the connections of a key, and closes those that don't respond.
    pub(super) fn close_if_dead(&self, key: &NodeKey) {
        let clients = self.read().get(key).map(|connections| connections.all.clone()).unwrap_or_default();
        for client in clients {
            if !client.info.can_ack_pings || client.is_suspect.swap(true, Ordering::Relaxed) {
                continue;
            }
            client.outbox.push_notice(frame::frame(frame::kind::PING, &[&rand::random::<[u8; 8]>()]));
            boxed::spawn(async move {
                tokio::time::sleep(PING_TIMEOUT).await;
                if client.is_suspect.load(Ordering::Relaxed) {
                    client.close.cancel();
                }
            });
        }
    }

    /// Queues a notice for every connection.
    pub(super) fn notify_all(&self, notice: impl Fn() -> Bytes) {
        for client in self.all() {
            client.outbox.push_notice(notice());
        }
    }

    /// Returns all current connections.
    pub(super) fn all(&self) -> Vec<Arc<RelayClient>> {
        self.read().values().flat_map(|connections| connections.all.iter().cloned()).collect()
    }

    /// Returns how many keys are connected.
    pub(super) fn len(&self) -> usize {
        self.read().len()
    }

    fn read(&self) -> RwLockReadGuard<'_, HashMap<NodeKey, Connections>> {
        self.keys.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self) -> RwLockWriteGuard<'_, HashMap<NodeKey, Connections>> {
        self.keys.write().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::Ipv4Addr;

    fn add(registry: &Registry, key: u8) -> Result<Arc<RelayClient>, RelayFull> {
        registry.add(NodeKey([key; 32]), TailnetId::DEFAULT, Ipv4Addr::LOCALHOST.into(), ClientInfo::default())
    }

    #[test]
    fn newest_or_last_used_connection_is_active() {
        let registry = Registry::new(10);
        let first = add(&registry, 1).unwrap();
        let second = add(&registry, 1).unwrap();
        let active = || registry.active(&first.key).unwrap().id;
        assert_eq!(active(), second.id);
        registry.mark_active(&first);
        assert_eq!(active(), first.id);
        registry.remove(&first, ContactedPeers::default());
        assert_eq!(active(), second.id);
        registry.mark_active(&first);
        assert_eq!(active(), second.id, "a removed connection cannot become active");
    }

    #[test]
    fn per_key_limit_closes_oldest_connection() {
        let registry = Registry::new(10);
        let clients: Vec<_> = (0..=CONNECTIONS_PER_KEY).map(|_| add(&registry, 1).unwrap()).collect();
        assert!(clients[0].close.is_cancelled());
        assert!(clients[1..].iter().all(|c| !c.close.is_cancelled()));
        assert_eq!(registry.all().len(), CONNECTIONS_PER_KEY);
    }

    #[test]
    fn full_relay_rejects_only_new_keys() {
        let registry = Registry::new(1);
        let first = add(&registry, 1).unwrap();
        assert!(add(&registry, 2).is_err());
        let again = add(&registry, 1).unwrap();
        registry.remove(&first, ContactedPeers::default());
        registry.remove(&again, ContactedPeers::default());
        assert!(add(&registry, 2).is_ok());
    }

    #[test]
    fn last_disconnect_notifies_peers() {
        let registry = Registry::new(10);
        let (old, new) = (add(&registry, 1).unwrap(), add(&registry, 1).unwrap());
        let peer = add(&registry, 2).unwrap();
        let mut contacted = ContactedPeers::default();
        contacted.insert(peer.key);
        registry.remove(&old, contacted);
        assert!(peer.outbox.take_now().is_empty());
        registry.remove(&new, ContactedPeers::default());
        assert_eq!(peer.outbox.take_now(), [frame::peer_gone(&old.key, GoneReason::Disconnected)]);
    }
}
