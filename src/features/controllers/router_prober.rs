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
//! considered healthy again.
//!
//! The same mark avoids the offline grace period when a router closes its connection (`netmap/session.rs`), or when its
//! replica is lost (`leader_tasks`). A router that reconnects within two seconds keeps its routes.

use futures::future::join_all;
use quorumscale_cluster::{Cluster, Unavailable, WriteError};
use quorumscale_config::RouterProbing;
use quorumscale_netmap::Hub;
use quorumscale_state::{Command, Probe, SessionId};
use tokio::time::MissedTickBehavior;
use tokio_util::sync::CancellationToken;

/// Periodically pings the redundant subnet routers and service hosts until `stop` is canceled.
pub async fn run(cluster: Cluster, hub: Hub, probing: RouterProbing, stop: CancellationToken) {
    let mut round = tokio::time::interval(probing.interval);
    round.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            _ = round.tick() => {}
            () = stop.cancelled() => return,
        }
        let nodes = cluster.view().failover_candidates();
        let outcomes = join_all(nodes.into_iter().map(|node| hub.probe(node, probing.timeout))).await;
        let view = cluster.view();
        let is_silent = |session: SessionId| view.node(session.node).is_some_and(|n| n.silent_in == Some(session));
        let is_change = |probe: &Probe| probe.answered == is_silent(probe.session);
        let probes: Vec<_> = outcomes.into_iter().flatten().filter(is_change).collect();
        if !probes.is_empty() {
            report(&cluster, probes).await;
        }
    }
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
