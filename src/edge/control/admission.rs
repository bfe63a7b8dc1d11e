//! Admission control for Noise handshakes and connections.
//!
//! The handshake authenticates the machine key, so registered machines are limited per machine. This lets a whole
//! office reconnect from one address after an outage. All other clients are limited per address.

use super::noise::{self, Accepted, HandshakeError};
use quorumscale_cluster::Cluster;
use quorumscale_limits::{ConnectionLimiter, ConnectionPermit, FairQueue, Limits, QueueSlot, SourceNetwork};
use quorumscale_netmap::RoundGate;
#[allow(clippy::disallowed_types, reason = "runs before a tailnet is selected")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_tailcfg::{MachineKey, PrivateKey};
use std::net::IpAddr;

/// The maximum number of concurrent handshakes per machine. A client dials several servers at once and keeps up to
/// three connections. The limit also bounds the effect of replaying a node's handshake.
const PER_MACHINE: usize = 8;

/// The handshakes that a processor computes before other tasks get their turn. With only one, a busy replica completes
/// so few that clients time out in the queue and start over, which keeps it busy.
const HANDSHAKES_PER_TURN: usize = 16;

/// The limiters shared by all connections of a replica.
pub(super) struct Admission {
    /// Bounds concurrent handshake computations, to leave CPU time for other work.
    computations: FairQueue<SourceNetwork>,
    unregistered_handshakes: FairQueue<SourceNetwork>,
    node_handshakes: FairQueue<MachineKey>,
    unregistered: ConnectionLimiter,
    updates: RoundGate,
}

/// Counts a handshake as in progress until dropped.
pub(super) struct HandshakePermit(#[expect(dead_code, reason = "held until it is dropped")] HandshakeSlot);

#[expect(dead_code, reason = "held until it is dropped")]
enum HandshakeSlot {
    Unregistered(QueueSlot<SourceNetwork>),
    Node(QueueSlot<MachineKey>),
}

/// Tracks a connection that may be evicted when there are too many unregistered clients.
pub(super) struct EvictionPermit {
    /// `None` if the machine has a node.
    connection: Option<ConnectionPermit>,
    machine: MachineKey,
}

impl Admission {
    pub fn new(limits: Limits, updates: RoundGate) -> Self {
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        let computations = processors * HANDSHAKES_PER_TURN;
        Self {
            computations: FairQueue::new(computations, computations / 2),
            unregistered_handshakes: FairQueue::new(limits.handshakes, limits.handshakes_per_address),
            node_handshakes: FairQueue::new(limits.handshakes, PER_MACHINE),
            unregistered: ConnectionLimiter::new(limits.strangers),
            updates,
        }
    }

    /// Computes the handshake response, scheduling fairly across client addresses.
    pub async fn respond(&self, key: &PrivateKey, initiation: &[u8], ip: IpAddr) -> Result<Accepted, HandshakeError> {
        let _slot = self.computations.enter(SourceNetwork::of(ip)).await;
        self.updates.pass().await;
        let result = noise::respond(key, initiation);
        // Let other tasks run before the next handshake. Otherwise, connected clients would wait behind thousands of
        // handshakes at each step of a request.
        tokio::task::yield_now().await;
        result
    }

    /// Waits for a handshake slot. The response must not be sent until this returns.
    pub async fn acquire(
        &self,
        cluster: &Cluster,
        ip: IpAddr,
        result: &Result<Accepted, HandshakeError>,
    ) -> (HandshakePermit, EvictionPermit) {
        let machine = result.as_ref().map_or(MachineKey([0; 32]), |accepted| accepted.machine_key);
        if has_node(cluster, &machine) {
            let slot = self.node_handshakes.enter(machine).await;
            return (HandshakePermit(HandshakeSlot::Node(slot)), EvictionPermit { connection: None, machine });
        }
        let connection = Some(self.unregistered.enter(SourceNetwork::of(ip)));
        let slot = self.unregistered_handshakes.enter(SourceNetwork::of(ip)).await;
        (HandshakePermit(HandshakeSlot::Unregistered(slot)), EvictionPermit { connection, machine })
    }
}

impl EvictionPermit {
    /// Completes when the connection is evicted. Never completes if the machine has registered a node in the meantime.
    pub async fn evicted(&self, cluster: &Cluster) {
        if let Some(connection) = &self.connection {
            connection.evicted().await;
            if !has_node(cluster, &self.machine) {
                return;
            }
        }
        std::future::pending().await
    }
}

fn has_node(cluster: &Cluster, machine: &MachineKey) -> bool {
    cluster.view().tailnets_of_machine(machine).next().is_some()
}
