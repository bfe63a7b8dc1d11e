//! The background tasks of Tailscale Services.
//!
//! # Design
//!
//! A node's `Hostinfo` contains only a hash of the services that it advertises. When that hash differs from the stored
//! one, the replica that has the node's stream requests the list from the node and writes it to the state
//! (`src/features/controllers/services/collector.rs`). The leader applies `autoApprovers.services`
//! (`src/features/controllers/services/approver.rs`). Hosts are probed like subnet routers, and the command that
//! changes a host's health also moves its clients, so a host fails over as quickly as a router does.

mod approver;
mod collector;
#[cfg(test)]
mod testing;

use quorumscale_cluster::Cluster;
use quorumscale_cluster::crashes::spawn_restarting;
use quorumscale_netmap::Hub;
use quorumscale_policy::CompiledPolicies;
use std::sync::Arc;
use tokio_util::sync::CancellationToken;

/// Starts the tasks, which run until `stop` is canceled.
pub fn start(cluster: &Cluster, hub: &Hub, policies: &Arc<CompiledPolicies>, stop: &CancellationToken) {
    let (hub, policies) = (hub.clone(), policies.clone());
    spawn_restarting(stop, cluster, "service discovery", move |it| collector::run(it, collector::through(hub.clone())));
    spawn_restarting(stop, cluster, "service approval", move |it| approver::run(it, policies.clone()));
}
