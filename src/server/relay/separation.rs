//! Keeps a client's control connection and its relayed traffic on different replicas.
//!
//! When a host loses power, its clients notice only after two minutes, unless a new map moves them off its relay. That
//! map cannot arrive if the control connection was on the same host. Moving the control connection in advance doesn't
//! interrupt any traffic.

use crate::tailnets::Sites;
use quorumscale_cluster::Cluster;
use quorumscale_config::LiveConfig;
use quorumscale_derp::{Relay, RelayUser};
#[allow(clippy::disallowed_types, reason = "the relay serves all tailnets")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_state::{NodeId, ReplicaId, Standing, State, TailnetId};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

const ROUND: Duration = Duration::from_secs(1);
/// The number of rounds with traffic after which a client depends on the relay. Clients with a direct path also send
/// their first packets through it.
const BUSY_ROUNDS: u32 = 3;
/// A client is forgotten after this long without relayed traffic.
const IDLE: Duration = Duration::from_secs(30);
/// Each move costs a full map.
const MOVES_PER_ROUND: usize = 10;
/// A client that comes straight back cannot reach the other replica, so the delay doubles with each attempt.
const FIRST_RETRY: Duration = Duration::from_secs(5);

struct Client {
    rounds: u32,
    last_use: Instant,
    not_before: Instant,
    retry: Duration,
}

/// Runs until the future is dropped.
pub async fn run(relay: Relay, cluster: Cluster, sites: Arc<Sites>, config: LiveConfig) {
    let mut clients = HashMap::<NodeId, Client>::new();
    loop {
        cluster.metronome().tick(ROUND).await;
        let (users, now) = (quorumscale_derp::relay_users(&relay), Instant::now());
        clients.retain(|_, client| now - client.last_use < IDLE);
        if users.is_empty() || !config.borrow().server_url.reconnects() {
            continue;
        }
        let (view, reachable, mut moves) = (cluster.view(), quorumscale_client_access::reachable_replicas(&cluster), 0);
        for user in users {
            let Some(node) = view.locate_node(&user.key).map(|(_, node)| node.id) else { continue };
            let client =
                clients.entry(node).or_insert(Client { rounds: 0, last_use: now, not_before: now, retry: FIRST_RETRY });
            (client.rounds, client.last_use) = (client.rounds.saturating_add(1), now);
            if client.rounds < BUSY_ROUNDS || now < client.not_before || moves == MOVES_PER_ROUND {
                continue;
            }
            let Some(to) = destination(&view, &reachable, &user, node) else { continue };
            if sites.hub(TailnetId::of_node(node)).is_some_and(|hub| hub.move_client(node, to)) {
                tracing::debug!(%node, replica = %to, "moving a control connection away from the client's relay");
                (client.not_before, client.retry, moves) = (now + client.retry, 2 * client.retry, moves + 1);
            } else {
                client.retry = FIRST_RETRY;
            }
        }
    }
}

/// Returns a replica that the client can dial and whose relay it doesn't use.
fn destination(view: &State, reachable: &[ReplicaId], user: &RelayUser, node: NodeId) -> Option<ReplicaId> {
    let unused = reachable.iter().filter(|id| !user.also_on.contains(id)).filter_map(|id| view.replica(*id));
    let choices: Vec<_> =
        unused.filter(|to| to.standing == Standing::Serving && !to.client_addresses.is_empty()).collect();
    Some(choices[node.0.checked_rem(choices.len() as u64)? as usize].id)
}
