//! Checks whether the holder of the virtual IP responds.
//!
//! Only the leader acts on the result. Every replica checks, so that a new leader does not have to start counting
//! after its election.

use super::{IDLE_INTERVAL, RENEW_INTERVAL};
use quorumscale_cluster::Cluster;
use quorumscale_state::{LeasePhase, VirtualIpLease};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// How long the holder may be unresponsive before it is replaced.
const TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct Liveness {
    /// The epoch of the lease, and when its holder last responded or was first checked.
    contact: Mutex<Option<(u64, Instant)>>,
}

impl Liveness {
    /// Returns true if the holder of `lease` has stopped responding.
    pub(super) fn is_lost(&self, lease: &VirtualIpLease) -> bool {
        let contact = *self.contact.lock().unwrap_or_else(PoisonError::into_inner);
        contact.is_some_and(|(epoch, at)| epoch == lease.epoch && at.elapsed() >= TIMEOUT)
    }

    /// Checks the current holder until the future is dropped.
    pub(super) async fn follow(&self, cluster: &Cluster) {
        let mut checked_epoch = None;
        loop {
            let lease = cluster.view().virtual_ip_lease().filter(|lease| lease.phase != LeasePhase::Released).cloned();
            let Some(VirtualIpLease { epoch, holder, .. }) = lease else {
                cluster.metronome().tick(IDLE_INTERVAL).await;
                continue;
            };
            if checked_epoch.replace(epoch) != Some(epoch) {
                self.record(epoch);
            }
            let pause = sleep(RENEW_INTERVAL);
            if cluster.serves_clients(holder).await {
                self.record(epoch);
            }
            pause.await;
        }
    }

    fn record(&self, epoch: u64) {
        *self.contact.lock().unwrap_or_else(PoisonError::into_inner) = Some((epoch, Instant::now()));
    }
}
