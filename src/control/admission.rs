//! Whose handshake comes next, and who may stay.
//!
//! A machine that has a node has proven in its handshake that it is that machine, so
//! after a whole office's outage its thousand clients are not limited by their one
//! address: only the work under way is bounded. Everybody else is counted by address.

use super::noise::{self, Accepted, HandshakeError};
use quorumscale_cluster::Cluster;
use quorumscale_limits::{ConnectionLimiter, ConnectionPermit, FairQueue, Limits, QueueSlot, SourceNetwork};
use quorumscale_tailcfg::{MachineKey, PrivateKey};
use std::net::IpAddr;

/// Handshakes of one machine under way: a client dials several servers at once, and has
/// up to three connections. Who repeats what it has heard of a node's handshake gets no
/// further with more.
const PER_MACHINE: usize = 8;

/// What the connections of one replica share.
pub(super) struct Admission {
    /// The work of answering. It leaves a part of the processors to everything else.
    answering: FairQueue<SourceNetwork>,
    of_strangers: FairQueue<SourceNetwork>,
    of_nodes: FairQueue<MachineKey>,
    strangers: ConnectionLimiter,
}

/// A handshake that was answered, and is under way until this is dropped.
pub(super) struct HandshakePermit(#[expect(dead_code, reason = "held until it is dropped")] HandshakeSlot);

#[expect(dead_code, reason = "held until it is dropped")]
enum HandshakeSlot {
    Stranger(QueueSlot<SourceNetwork>),
    Node(QueueSlot<MachineKey>),
}

/// Whether a connection may stay when there are too many of strangers.
pub(super) struct StrangerPermit {
    /// `None`: a node's.
    guest: Option<ConnectionPermit>,
    machine: MachineKey,
}

impl Admission {
    pub fn new(limits: Limits) -> Self {
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        let answering = processors.saturating_sub(1).max(1);
        Self {
            answering: FairQueue::new(answering, answering),
            of_strangers: FairQueue::new(limits.handshakes, limits.handshakes_per_address),
            of_nodes: FairQueue::new(limits.handshakes, PER_MACHINE),
            strangers: ConnectionLimiter::new(limits.strangers),
        }
    }

    /// Answers a handshake when it is this address's turn.
    pub async fn respond(&self, key: &PrivateKey, initiation: &[u8], ip: IpAddr) -> Result<Accepted, HandshakeError> {
        let _turn = self.answering.enter(SourceNetwork::of(ip)).await;
        let result = noise::respond(key, initiation);
        // Everything that is ready runs before the next handshake. Otherwise the clients that are connected would wait
        // for thousands of handshakes at each step of a request.
        tokio::task::yield_now().await;
        result
    }

    /// Waits until the answer may go out.
    pub async fn underway(
        &self,
        cluster: &Cluster,
        ip: IpAddr,
        result: &Result<Accepted, HandshakeError>,
    ) -> (HandshakePermit, StrangerPermit) {
        let machine = result.as_ref().map_or(MachineKey([0; 32]), |accepted| accepted.machine_key);
        if has_node(cluster, &machine) {
            let slot = self.of_nodes.enter(machine).await;
            return (HandshakePermit(HandshakeSlot::Node(slot)), StrangerPermit { guest: None, machine });
        }
        let guest = Some(self.strangers.enter(SourceNetwork::of(ip)));
        let slot = self.of_strangers.enter(SourceNetwork::of(ip)).await;
        (HandshakePermit(HandshakeSlot::Stranger(slot)), StrangerPermit { guest, machine })
    }
}

impl StrangerPermit {
    /// Returns when the connection has to make room for others; not for a machine that
    /// got a node meanwhile.
    pub async fn ends(&self, cluster: &Cluster) {
        if let Some(guest) = &self.guest {
            guest.evicted().await;
            if !has_node(cluster, &self.machine) {
                return;
            }
        }
        std::future::pending().await
    }
}

fn has_node(cluster: &Cluster, machine: &MachineKey) -> bool {
    cluster.view().nodes_of_machine(machine).next().is_some()
}
