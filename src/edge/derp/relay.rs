//! The relay's interface to the rest of the server.

use super::authorize::Authorizer;
use super::bootstrap::Bootstrap;
use super::frame;
use super::mesh::Routes;
use super::meters::RelayMeters;
use super::registry::Registry;
use quorumscale_limits::{ConnectionLimiter, ConnectionPermit, SourceNetwork};
use quorumscale_tailcfg::{NodeKey, PrivateKey};
use std::fmt::Write;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// How long [`Relay::shutdown`] waits for the remaining frames to be written.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(3);
/// The time over which clients spread their reconnections after a restart, so that their handshakes
/// do not all happen at once.
const RECONNECT_SPREAD: Duration = Duration::from_secs(2);
/// How long clients keep trying this relay after a restart before they switch to another.
const RECONNECT_TRY_FOR: Duration = Duration::from_secs(5);
/// How many connections the debug page lists.
const LISTED_CLIENTS: usize = 500;

/// Options for a relay.
pub struct Options {
    /// The relay's own key ([`super::load_or_make_key`]).
    pub key: PrivateKey,
    /// Decides which clients may use the relay.
    pub admit: Authorizer,
    /// The resolver for `/bootstrap-dns`.
    pub bootstrap: Bootstrap,
    /// The maximum number of connected nodes. Each needs a file descriptor and about 50 KiB, or up to about 2 MiB while
    /// it isn't reading its packets.
    pub max_clients: usize,
    /// The maximum number of connections in the handshake phase. Anyone can open them, and each can cost a TLS
    /// handshake and about 50 KiB for up to `HANDSHAKE_TIMEOUT`.
    pub max_handshakes: usize,
}

/// A handle to a relay. Cloning is cheap.
#[derive(Clone)]
pub struct Relay {
    pub(super) inner: Arc<Inner>,
}

pub(super) struct Inner {
    pub(super) key: PrivateKey,
    pub(super) admit: Authorizer,
    pub(super) bootstrap: Bootstrap,
    pub(super) boundaries: std::sync::OnceLock<super::boundaries::Boundaries>,
    pub(super) registry: Registry,
    pub(super) routes: Routes,
    pub(super) meters: RelayMeters,
    pub(super) bytes_sent: Arc<AtomicU64>,
    pub(super) stopping: CancellationToken,
    pub(super) tasks: TaskTracker,
    handshakes: ConnectionLimiter,
}

/// A permit that a connection holds during its handshake.
#[derive(Clone)]
pub(super) struct HandshakePermit(Arc<ConnectionPermit>);

impl HandshakePermit {
    /// Completes when this connection is evicted to make room for others.
    pub(super) async fn evicted(&self) {
        self.0.evicted().await;
    }
}

impl Relay {
    /// Creates a relay without clients. The metrics recorder has to be installed first, or
    /// nothing is counted.
    pub fn new(options: Options) -> Self {
        let Options { key, admit, bootstrap, max_clients, max_handshakes } = options;
        let inner = Inner {
            key,
            admit,
            bootstrap,
            boundaries: Default::default(),
            registry: Registry::new(max_clients),
            routes: Routes::default(),
            meters: RelayMeters::new(),
            bytes_sent: Arc::default(),
            stopping: CancellationToken::new(),
            tasks: TaskTracker::new(),
            handshakes: ConnectionLimiter::new(max_handshakes),
        };
        Self { inner: Arc::new(inner) }
    }

    /// Returns the relay's public key.
    pub fn public_key(&self) -> NodeKey {
        NodeKey(self.inner.key.public())
    }

    /// Returns the counter of the packet bytes that the relay has delivered.
    pub fn bytes_sent(&self) -> Arc<AtomicU64> {
        self.inner.bytes_sent.clone()
    }

    /// Returns the bytes that each node has sent and received since the last call, apart from path discovery.
    pub fn take_traffic(&self) -> std::collections::HashMap<NodeKey, u64> {
        self.inner.registry.take_traffic()
    }

    /// Returns how many nodes are connected.
    pub fn clients(&self) -> usize {
        self.inner.registry.len()
    }

    /// Rejects new clients, notifies the connected ones of a restart, and closes their connections. Waits at most 3 s.
    pub async fn shutdown(&self) {
        self.inner.stopping.cancel();
        self.inner.registry.notify_all(|| {
            let reconnect_in = RECONNECT_SPREAD.mul_f64(rand::random());
            frame::restarting(reconnect_in, RECONNECT_TRY_FOR)
        });
        self.inner.registry.all().iter().for_each(|client| client.close.cancel());
        self.inner.tasks.close();
        // Any client still connected after the timeout has stopped reading.
        let _ = tokio::time::timeout(SHUTDOWN_TIMEOUT, self.inner.tasks.wait()).await;
    }

    /// Registers a pending handshake. At the limit, evicts the oldest connection from the address with the most
    /// connections.
    pub(super) fn handshake_permit(&self, addr: IpAddr) -> HandshakePermit {
        HandshakePermit(Arc::new(self.inner.handshakes.enter(SourceNetwork::of(addr))))
    }
}

/// Returns the list of connected clients for `/debug/derp`.
// Writing to a string cannot fail, so the results are ignored.
pub fn debug_text(relay: &Relay) -> String {
    let mut clients = relay.inner.registry.all();
    clients.sort_by_key(|client| client.since);
    let home = |client: &super::registry::RelayClient| client.home.load(Ordering::Relaxed);
    let homes = clients.iter().filter(|client| home(client)).count();
    let mut text = format!(
        "relay {}\n{} clients, {} connections, {homes} using this as their home relay\n",
        relay.public_key(),
        relay.clients(),
        clients.len(),
    );
    for client in clients.iter().take(LISTED_CLIENTS) {
        let _ = writeln!(
            text,
            "  {}  {}  {} s  {} queued  protocol {}{}{}",
            client.key.short(),
            client.addr,
            client.since.elapsed().as_secs(),
            client.outbox.len(),
            client.info.version,
            if home(client) { "  home" } else { "" },
            if client.info.is_prober { "  prober" } else { "" },
        );
    }
    if clients.len() > LISTED_CLIENTS {
        let _ = writeln!(text, "  and {} more", clients.len() - LISTED_CLIENTS);
    }
    text
}
