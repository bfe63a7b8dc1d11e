//! The background tasks of Tailscale Services.

mod approver;
mod collector;
#[cfg(test)]
mod testing;

use quorumscale_cluster::Cluster;
use quorumscale_netmap::Hub;
use quorumscale_policy::CompiledPolicies;
use quorumscale_util::supervisor::spawn_cancellable;
use std::sync::Arc;
use tokio_util::sync::CancellationToken;

/// Starts the tasks, which run until `stop` is canceled.
pub fn start(cluster: &Cluster, hub: &Hub, policies: &Arc<CompiledPolicies>, stop: &CancellationToken) {
    spawn_cancellable(stop, collector::run(cluster.clone(), collector::through(hub.clone())));
    spawn_cancellable(stop, approver::run(cluster.clone(), policies.clone()));
}
