//! Limits a listener's connections based on the available file descriptors, and shares them fairly under overload.

use quorumscale_limits::{ConnectionLimiter, ConnectionPermit, FairQueue, Limits, QueueSlot, SourceNetwork};
use quorumscale_web::{ConnectionEnds, TrustedProxies};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tokio::net::TcpStream;

/// Unauthenticated connections may use a quarter of all file descriptors, and connections from unregistered machines
/// may use half. The rest is reserved for map streams (which are never evicted), the database and peers.
const UNAUTHENTICATED_DIVISOR: u64 = 4;
const UNREGISTERED_DIVISOR: u64 = 2;

/// The limits that the connections of one listener share. Clones refer to the same limits.
#[derive(Clone)]
pub struct ListenerLimiter {
    connections: ConnectionLimiter,
    handshakes: FairQueue<SourceNetwork>,
    proxies: Arc<TrustedProxies>,
    accepts_proxy_protocol: bool,
}

impl ListenerLimiter {
    /// Creates a limiter. Connections from `proxies` are exempt, because their address does not identify the client.
    pub fn new(limits: Limits, proxies: Arc<TrustedProxies>) -> Self {
        let handshakes = FairQueue::new(limits.handshakes, limits.handshakes_per_address);
        Self {
            connections: ConnectionLimiter::new(limits.connections),
            handshakes,
            proxies,
            accepts_proxy_protocol: true,
        }
    }

    /// Disables the PROXY protocol. Use this on a listener that grants access by address, such as the one for the debug
    /// pages, so that a load balancer can't spoof an address.
    pub fn without_proxy_protocol(self) -> Self {
        Self { accepts_proxy_protocol: false, ..self }
    }

    /// Returns the client and local addresses of a new connection, or `None` if the connection must be closed.
    pub async fn ends(&self, stream: &mut TcpStream, peer: SocketAddr, time_limit: Duration) -> Option<ConnectionEnds> {
        if self.accepts_proxy_protocol {
            return self.proxies.ends(stream, peer, time_limit).await;
        }
        Some(ConnectionEnds { client: peer, local: stream.local_addr().ok().map(|local| local.ip()) })
    }

    /// Admits a connection. The caller must close it if its permit is evicted. Returns `None` for a proxy's connection,
    /// which is never evicted.
    pub fn admit(&self, peer: SocketAddr) -> Option<ConnectionPermit> {
        self.source(peer.ip()).map(|source| self.connections.enter(source))
    }

    /// Waits until this connection may start its TLS handshake. Returns `None` for a proxy's
    /// connection, which never waits.
    pub async fn handshake_slot(&self, peer: SocketAddr) -> Option<QueueSlot<SourceNetwork>> {
        match self.source(peer.ip()) {
            Some(source) => Some(self.handshakes.enter(source).await),
            None => None,
        }
    }

    fn source(&self, peer: IpAddr) -> Option<SourceNetwork> {
        (!self.proxies.trusts(peer)).then(|| SourceNetwork::of(peer))
    }
}

/// Raises the file descriptor limit as far as the system allows, and scales the limits for unauthenticated clients to
/// fit, so that a connection flood can't starve the database of file descriptors.
pub fn within_open_files(limits: Limits) -> Limits {
    let Some(files) = quorumscale_util::process::raise_open_file_limit() else { return limits };
    let share = |part: u64| usize::try_from(files / part).unwrap_or(usize::MAX).max(1);
    let bounded = Limits {
        connections: limits.connections.min(share(UNAUTHENTICATED_DIVISOR)),
        strangers: limits.strangers.min(share(UNREGISTERED_DIVISOR)),
        ..limits
    };
    if bounded != limits {
        tracing::warn!(
            "the open file limit is {files}, which caps limits.connections at {} and limits.strangers at {}: raise \
             it with LimitNOFILE= or ulimit -n",
            bounded.connections,
            bounded.strangers
        );
    }
    bounded
}
