//! Forwards packets between the replicas' relays.
//!
//! The clients of one region end up on different relays when some of them fall back. Each relay therefore opens a link
//! to every other one, receives the keys that are connected there, and sends it the packets for those keys.
//!
//! # Failover
//!
//! Each replica's relay has its own region, which lists the other replicas' relays as fallbacks. A client whose relay
//! refuses connections uses the next one immediately. Relays forward packets to each other over the peer port, so two
//! clients don't have to choose the same relay. If the link between two relays fails, their packets go through a third.
//!
//! A host that loses power or hangs doesn't refuse connections, and clients would wait for it for two minutes. When no
//! replica has had a response from it for three seconds, the leader removes its relay from the relay map, which makes
//! clients reconnect. For that map to arrive, a client must not have its control connection on the same host.
//! `src/server/placement` keeps the two apart.

mod incoming;
mod outgoing;
mod routes;
#[cfg(test)]
mod tests;
mod wire;

pub(super) use routes::Routes;

use super::Relay;
use futures::future::BoxFuture;
use quorumscale_cluster::Cluster;
use quorumscale_state::ReplicaId;
#[allow(clippy::disallowed_types, reason = "the relay serves all tailnets")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_tailcfg::NodeKey;
use quorumscale_util::boxed;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, interval_at, timeout};
use tokio_util::task::AbortOnDropHandle;

/// How often a link carries a message, and how long it may be silent before it is closed.
const HEARTBEAT: Duration = Duration::from_secs(1);
const SILENCE: Duration = Duration::from_secs(3);

/// The tasks for the two links with one other member.
struct Member {
    /// Makes the outgoing link retry now.
    retry: Arc<Notify>,
    _outgoing: AbortOnDropHandle<()>,
    incoming: Option<AbortOnDropHandle<()>>,
}

/// Maintains the links to the other members until the future is dropped. With `verifies`, a forwarded packet is only
/// delivered if its sender has access, because the other replica may have missed a revocation.
pub fn run_mesh(relay: Relay, cluster: Cluster, verifies: bool) -> BoxFuture<'static, ()> {
    let mut arrivals = cluster.incoming_relay_links();
    Box::pin(async move {
        let (mut members, mut greetings) = (BTreeMap::new(), JoinSet::new());
        follow_membership(&relay, &cluster, &mut members);
        let mut refresh = interval_at(cluster.metronome().next(HEARTBEAT), HEARTBEAT);
        refresh.set_missed_tick_behavior(MissedTickBehavior::Skip);
        loop {
            tokio::select! {
                _ = refresh.tick() => follow_membership(&relay, &cluster, &mut members),
                Some(link) = arrivals.recv() => {
                    let cluster = cluster.clone();
                    greetings.spawn(async move { timeout(SILENCE, cluster.accept_relay_link(link)).await? });
                }
                Some(greeted) = greetings.join_next() => {
                    let Ok(Ok((id, link))) = greeted else { continue };
                    follow_membership(&relay, &cluster, &mut members);
                    let Some(member) = members.get_mut(&id) else { continue };
                    let serve = incoming::serve(relay.clone(), link, cluster.metronome(), access_check(cluster.clone(), verifies));
                    member.incoming = Some(AbortOnDropHandle::new(boxed::spawn(serve)));
                    member.retry.notify_one();
                }
            }
        }
    })
}

fn access_check(cluster: Cluster, verifies: bool) -> impl Fn(&NodeKey) -> bool {
    move |key| {
        let view = cluster.view();
        !verifies || view.locate_node(key).is_some_and(|(state, node)| state.applied_node_access(node).is_granted())
    }
}

fn follow_membership(relay: &Relay, cluster: &Cluster, members: &mut BTreeMap<ReplicaId, Member>) {
    let others: Vec<_> =
        cluster.peer_addresses().into_iter().map(|(id, _)| id).filter(|id| *id != cluster.id()).collect();
    members.retain(|id, _| others.contains(id));
    let view = cluster.view();
    let has_relay = |id: &ReplicaId| view.replica(*id).is_some_and(|replica| replica.relay.is_some());
    relay.inner.routes.expect(others.iter().copied().filter(has_relay).collect());
    for id in others {
        members.entry(id).or_insert_with(|| {
            let retry = Arc::new(Notify::new());
            let outgoing = boxed::spawn(outgoing::maintain(relay.clone(), cluster.clone(), id, retry.clone()));
            Member { retry, _outgoing: AbortOnDropHandle::new(outgoing), incoming: None }
        });
    }
}

/// A client that exchanges data through this relay.
pub struct RelayUser {
    pub key: NodeKey,
    /// The other replicas to whose relays the client is connected.
    pub also_on: Vec<ReplicaId>,
}

/// Returns the clients that have sent or received data since the last call. Path discovery doesn't count.
pub fn relay_users(relay: &Relay) -> Vec<RelayUser> {
    let users = relay.inner.registry.take_users().into_iter();
    users.map(|key| RelayUser { key, also_on: relay.inner.routes.relays_of(&key) }).collect()
}

/// Returns the clients whose home this relay is, and that have been connected for at least `time`.
pub fn relay_residents(relay: &Relay, time: Duration) -> Vec<RelayUser> {
    let residents = relay.inner.registry.residents(time).into_iter();
    residents.map(|key| RelayUser { key, also_on: relay.inner.routes.relays_of(&key) }).collect()
}
