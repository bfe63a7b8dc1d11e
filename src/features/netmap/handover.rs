//! Moves a stopping replica's clients to the other replicas, no faster than those can serve them.
//!
//! A client keeps its stream, and its updates, until its turn. It has arrived once it has a new session.

use super::Hub;
use super::mailbox::StreamEnd;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use quorumscale_cluster::Cluster;
use quorumscale_state::{NodeId, SessionId, Standing};
use rand::seq::SliceRandom;
use std::collections::VecDeque;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout, timeout_at};

/// The number of clients that are between replicas at a time.
pub(super) const IN_TRANSIT: usize = 64;
/// A client that takes longer is probably asleep.
pub(super) const ARRIVAL_TIMEOUT: Duration = Duration::from_secs(1);
/// A client that takes even longer probably knows only this replica's address, and is waiting for its restart.
const STALL_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Why a client opens a stream. If its sessions suggest several reasons, the first applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Arrival {
    /// It has logged in, woken up or changed networks, so someone is likely to be waiting.
    Fresh,
    /// Its replica is stopping, and waits for it to arrive before it sends another.
    HandedOver,
    /// Its replica has failed. It still has its previous map.
    Displaced,
}

impl Arrival {
    pub fn of(cluster: &Cluster, node: NodeId) -> Self {
        let view = cluster.view();
        let of_session = |session: SessionId| {
            let replica = view.replica(session.replica)?;
            match replica.standing {
                _ if replica.incarnation != session.incarnation || cluster.has_exited(replica.id) => {
                    Some(Self::Displaced)
                }
                Standing::Serving => None,
                Standing::Leaving => Some(Self::HandedOver),
                Standing::Away => Some(Self::Displaced),
            }
        };
        view.sessions_of(node).map(|session| of_session(session).unwrap_or(Self::Fresh)).min().unwrap_or(Self::Fresh)
    }
}

/// Ends the hubs' streams, and speeds up as needed to finish within `time_limit`. Returns early if no other replica is
/// serving, or if most clients don't reach one.
pub async fn hand_over(hubs: &[Hub], time_limit: Duration) {
    let streams_of = |hub: &Hub| hub.inner.registry.all().into_iter().map(|(stream, _)| stream);
    let mut streams: Vec<_> = hubs.iter().flat_map(|hub| streams_of(hub).map(move |stream| (hub, stream))).collect();
    // The first clients decide whether the handover continues, so they must not all come from one tailnet or site.
    streams.shuffle(&mut rand::rng());
    let (started, mut in_transit, mut progress) = (Instant::now(), FuturesUnordered::new(), Progress::default());
    for (position, (hub, stream)) in streams.iter().enumerate() {
        if !hub.inner.registry.of(stream.node).contains(stream) {
            continue;
        }
        let latest = started + time_limit.mul_f64(position as f64 / streams.len() as f64);
        while in_transit.len() >= IN_TRANSIT && timeout_at(latest, in_transit.next()).await.is_ok() {}
        let cluster = &hub.inner.cluster;
        let is_serving = |id, standing| id != cluster.id() && standing == Standing::Serving && !cluster.has_exited(id);
        let has_destination =
            cluster.view().replicas().any(|it| is_serving(it.id, it.standing) && !cluster.is_witness(it.id));
        if !*hub.inner.quorum.borrow() || !has_destination || progress.is_stalled() {
            return;
        }
        hub.inner.send_away(*stream, StreamEnd::Stopping);
        progress.departures.push_back((Instant::now(), cluster, stream.node));
        in_transit.push(timeout(ARRIVAL_TIMEOUT, arrival(cluster, stream.node)));
    }
}

/// Counts the clients that did and did not arrive within [`STALL_TIMEOUT`].
#[derive(Default)]
struct Progress<'a> {
    /// The clients that are not counted yet, in the order in which they left.
    departures: VecDeque<(Instant, &'a Cluster, NodeId)>,
    arrived: usize,
    missing: usize,
}

impl Progress<'_> {
    fn is_stalled(&mut self) -> bool {
        while let Some((_, cluster, node)) = self.departures.pop_front_if(|(left, ..)| left.elapsed() >= STALL_TIMEOUT)
        {
            match has_arrived(cluster, node) {
                true => self.arrived += 1,
                false => self.missing += 1,
            }
        }
        self.missing >= IN_TRANSIT && self.missing > self.arrived
    }
}

async fn arrival(cluster: &Cluster, node: NodeId) {
    while !has_arrived(cluster, node) {
        sleep(POLL_INTERVAL).await;
    }
}

fn has_arrived(cluster: &Cluster, node: NodeId) -> bool {
    let view = cluster.view();
    // During a rolling restart, a session on the previous replica may still be open.
    let is_current =
        |it: &SessionId| view.replica(it.replica).is_some_and(|replica| replica.incarnation == it.incarnation);
    view.sessions_of(node).filter(is_current).any(|session| session.replica != cluster.id())
}
