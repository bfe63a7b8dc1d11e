//! Questions to the leader about what this replica does not know: so many for each
//! address, then "later".

use super::ClientMachine;
use quorumscale_cluster::Cluster;
use quorumscale_limits::{FailureLimiter, Limits, SourceNetwork};

/// One kind of question. A machine that has a node is never limited; any other machine's
/// question takes the leader's time whatever comes of it, so each of them counts.
pub(super) struct LookupLimiter {
    cluster: Cluster,
    budget: FailureLimiter,
    /// For the metrics.
    what: &'static str,
}

/// The address asked too often just now: again after so many seconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("too many requests from this address were for nodes and logins that are not there: try again in {0} seconds")]
pub(super) struct RetryLater(pub u64);

impl LookupLimiter {
    pub fn new(cluster: &Cluster, limits: Limits, what: &'static str) -> Self {
        Self { cluster: cluster.clone(), budget: FailureLimiter::new(limits.lookups_per_minute), what }
    }

    /// Counts one more, or refuses it.
    pub fn ask(&self, peer: &ClientMachine) -> Result<(), RetryLater> {
        if self.cluster.view().nodes_of_machine(&peer.machine_key).next().is_some() {
            return Ok(());
        }
        let source = SourceNetwork::of(peer.ip);
        if let Some(wait) = self.budget.wait(source) {
            metrics::counter!("quorumscale_limited_total", "what" => self.what).increment(1);
            return Err(RetryLater(wait.as_secs() + 1));
        }
        self.budget.spend(source);
        Ok(())
    }
}
