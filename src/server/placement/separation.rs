//! Keeps a client's control connection and its relayed traffic on different replicas.
//!
//! A client leaves a dead relay quickly only if it gets a new map, which cannot arrive if its control connection was on
//! the same host. Moving that connection in advance doesn't interrupt any traffic. If it has nowhere to go, the client
//! is steered to the other relays instead, which costs its packets a hop through the mesh.

use super::moves::Moves;
use crate::tailnets::Sites;
use quorumscale_derp::{Relay, RelayUser};
#[allow(clippy::disallowed_types, reason = "the relay serves all tailnets")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_state::{ReplicaId, State, TailnetId};
use quorumscale_tailcfg::NodeKey;
use std::collections::HashMap;
use std::time::Duration;
use tokio::time::Instant;

/// The number of rounds with traffic after which a client depends on the relay. Clients with a direct path also send
/// their first packets through it.
const BUSY_ROUNDS: u32 = 3;
/// A client keeps an unused connection to a relay for up to this long.
const IDLE: Duration = Duration::from_secs(75);
/// An idle client depends on its home relay to be reachable. The delay spares short-lived nodes.
const RESIDENCE: Duration = Duration::from_secs(30);
/// How often idle clients are checked, which visits every connection.
const ROUNDS_PER_SCAN: u64 = 5;

#[derive(Default)]
pub struct Separation {
    /// Each user's number of rounds with traffic, and the time of the last.
    usage: HashMap<NodeKey, (u32, Instant)>,
    round: u64,
}

impl Separation {
    /// Runs one round. `others` are the replicas that clients can dial.
    pub fn run(&mut self, relay: &Relay, view: &State, sites: &Sites, others: &[ReplicaId], moves: &mut Moves) {
        for user in self.dependents(relay) {
            let Some(node) = view.locate_node(&user.key).map(|(_, node)| node.id) else { continue };
            let Some(hub) = sites.hub(TailnetId::of_node(node)).filter(|hub| hub.may_use_own_relay(node)) else {
                continue;
            };
            let unused: Vec<_> = others.iter().filter(|id| !user.also_on.contains(id)).collect();
            match node.0.checked_rem(unused.len() as u64).filter(|_| !moves.has_failed(node)) {
                Some(choice) => moves.attempt(node, || hub.move_client(node, *unused[choice as usize])),
                None if view.replicas().nth(1).is_some() => hub.avoid_own_relay(node),
                None => {}
            }
        }
    }

    fn dependents(&mut self, relay: &Relay) -> Vec<RelayUser> {
        let (mut users, now) = (quorumscale_derp::relay_users(relay), Instant::now());
        self.usage.retain(|_, (_, last)| now - *last < IDLE);
        users.retain(|user| {
            let usage = self.usage.entry(user.key).or_insert((0, now));
            *usage = (usage.0.saturating_add(1), now);
            usage.0 >= BUSY_ROUNDS
        });
        self.round += 1;
        if self.round.is_multiple_of(ROUNDS_PER_SCAN) {
            users.extend(quorumscale_derp::relay_residents(relay, RESIDENCE));
        }
        users
    }
}
