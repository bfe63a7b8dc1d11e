//! Rate-limits leader lookups for unknown nodes and logins per client address.

use super::ClientMachine;
use quorumscale_cluster::Cluster;
use quorumscale_limits::{FailureLimiter, Limits, SourceNetwork};

/// Limits one kind of lookup. Registered machines are exempt. For other machines, every lookup counts, because it loads
/// the leader whatever its result.
pub(super) struct LookupLimiter {
    cluster: Cluster,
    budget: FailureLimiter,
    /// The metrics label.
    label: &'static str,
}

/// The address is rate-limited. Contains the number of seconds to wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("too many requests for unknown nodes or logins from this address: try again in {0} seconds")]
pub(super) struct RetryLater(pub u64);

impl LookupLimiter {
    pub fn new(cluster: &Cluster, limits: Limits, label: &'static str) -> Self {
        Self { cluster: cluster.clone(), budget: FailureLimiter::new(limits.lookups_per_minute), label }
    }

    /// Records a lookup, or returns an error if the address is over its limit.
    pub fn record(&self, peer: &ClientMachine) -> Result<(), RetryLater> {
        if self.cluster.view().nodes_of_machine(&peer.machine_key).next().is_some() {
            return Ok(());
        }
        let source = SourceNetwork::of(peer.ip);
        if let Some(wait) = self.budget.wait(source) {
            quorumscale_util::work::count_refusal(self.label);
            return Err(RetryLater(wait.as_secs() + 1));
        }
        self.budget.spend(source);
        Ok(())
    }
}
