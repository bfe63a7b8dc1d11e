//! Probes redundant subnet routers and service hosts (`node.routes.ha`).
//!
//! Each replica pings the nodes that are connected to it, and records in the state when one stops or resumes
//! responding. All replicas derive each route's primary router and each client's service host from the state.
//!
//! # Design
//!
//! A client can hang while its stream stays open. Subnet routers that have a standby are therefore probed by the
//! replica that holds their stream: see "Pings" in docs/contributing/protocol.md. A probe's
//! result is written to the state only when it changes. A router that is marked as unresponsive stays primary only if
//! no better router is available. The mark is cleared when the session closes, so a router that reconnects is
//! considered healthy again. A client that has never responded to a probe, such as Tailscale's Rust client, is never
//! marked as unresponsive.
//!
//! The same mark avoids the offline grace period when a router closes its connection (`netmap/session.rs`), or when its
//! replica is lost (`leader_tasks`). A router that reconnects within two seconds keeps its routes.

use futures::future::join_all;
use quorumscale_cluster::{Cluster, Unavailable, WriteError};
use quorumscale_config::RouterProbing;
use quorumscale_netmap::{Hub, PingOutcome};
use quorumscale_state::{Command, Probe, SessionId};
use std::collections::BTreeSet;
use tokio::time::MissedTickBehavior;
use tokio_util::sync::CancellationToken;

/// Periodically pings the redundant subnet routers and service hosts until `stop` is canceled.
pub async fn run(cluster: Cluster, hub: Hub, probing: RouterProbing, stop: CancellationToken) {
    let mut round = tokio::time::interval(probing.interval);
    round.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut responsive = BTreeSet::new();
    loop {
        tokio::select! {
            _ = round.tick() => {}
            () = stop.cancelled() => return,
        }
        let nodes = cluster.view().failover_candidates();
        let outcomes = join_all(nodes.into_iter().map(|node| hub.ping(node, probing.timeout))).await;
        let outcomes: Vec<PingOutcome> = outcomes.into_iter().flatten().collect();
        let view = cluster.view();
        let is_silent = |session: SessionId| view.node(session.node).is_some_and(|n| n.silent_in == Some(session));
        let probes = probes(&outcomes, &mut responsive, is_silent);
        if !probes.is_empty() {
            report(&cluster, probes).await;
        }
    }
}

/// Returns the probe results that differ from the health recorded in the cluster state. A node counts as unresponsive
/// only if it has replied on the same stream before, because a client that has just connected may still be processing
/// its map, and Tailscale's Rust client never replies.
fn probes(
    outcomes: &[PingOutcome],
    responsive: &mut BTreeSet<SessionId>,
    is_silent: impl Fn(SessionId) -> bool,
) -> Vec<Probe> {
    responsive.retain(|session| outcomes.iter().any(|pinged| pinged.session == *session));
    responsive.extend(outcomes.iter().filter(|pinged| pinged.took.is_some()).map(|pinged| pinged.session));
    let probes = outcomes.iter().map(|pinged| Probe { session: pinged.session, answered: pinged.took.is_some() });
    probes.filter(|probe| responsive.contains(&probe.session) && probe.answered == is_silent(probe.session)).collect()
}

async fn report(cluster: &Cluster, probes: Vec<Probe>) {
    for Probe { session, answered } in &probes {
        match answered {
            true => tracing::info!(node = %session.node, "subnet router or service host is responding again"),
            false => {
                tracing::warn!(node = %session.node, "subnet router or service host is connected but not responding")
            }
        }
    }
    match cluster.write(Command::Probed(probes)).await {
        Ok(_) => {}
        // The command has to wait until all replicas are upgraded, which `cluster status` reports.
        Err(WriteError::Unavailable(error @ Unavailable::Mixed { .. })) => {
            tracing::debug!(%error, "probe results are not recorded until all replicas are upgraded")
        }
        // The write is retried after the next round of probes.
        Err(error) => tracing::warn!(%error, "failed to record probe results"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorumscale_state::{NodeId, ReplicaId};
    use std::time::Duration;

    fn session(number: u64) -> SessionId {
        SessionId { node: NodeId(1), replica: ReplicaId(1), incarnation: 1, number }
    }

    fn pinged(number: u64, answered: bool) -> PingOutcome {
        PingOutcome { session: session(number), took: answered.then_some(Duration::from_millis(1)) }
    }

    #[test]
    fn reports_transitions_only_after_first_reply() {
        let mut responsive = BTreeSet::new();
        let silent = [Probe { session: session(1), answered: false }];
        let back = [Probe { session: session(1), answered: true }];
        assert_eq!(
            probes(&[pinged(1, false)], &mut responsive, |_| false),
            [],
            "a router that has never responded should not be reported"
        );
        assert_eq!(probes(&[pinged(1, true)], &mut responsive, |_| false), []);
        assert_eq!(probes(&[pinged(1, false)], &mut responsive, |_| false), silent);
        assert_eq!(
            probes(&[pinged(1, false)], &mut responsive, |_| true),
            [],
            "a known failure should not be reported again"
        );
        assert_eq!(probes(&[pinged(1, true)], &mut responsive, |_| true), back);
        assert_eq!(
            probes(&[pinged(2, false)], &mut responsive, |_| false),
            [],
            "a new stream should start without history"
        );
        assert_eq!(
            probes(&[pinged(1, false)], &mut responsive, |_| false),
            [],
            "the old stream's history should be discarded"
        );
    }
}
