//! Decides whether this cluster may act on other systems.
//!
//! The [gate](quorumscale_util::outbound::gate) refuses the connections of a cluster that is not production. Tasks that
//! send also wait for [`Cluster::until_production`], so that their work stays queued and doesn't count as failed.

use crate::Cluster;
use futures::future::BoxFuture;
use quorumscale_state::generation::{self, Takeover};
use quorumscale_state::restoration::{self, CopyStatus};
use quorumscale_util::live::Live;

impl Cluster {
    /// Returns the status of the whole cluster, on any tailnet's handle.
    pub fn copy_status(&self) -> CopyStatus {
        restoration::status(&self.root_view())
    }

    /// Returns the restore or recovery that created the whole cluster, on any tailnet's handle.
    pub fn takeover(&self) -> Option<Takeover> {
        generation::takeover(&self.root_view())
    }

    /// Returns true if this replica may act on other systems.
    pub fn is_production(&self) -> bool {
        let view = self.root_view();
        // A replica that has no data yet may be about to join a copy.
        view.server_keys().is_some()
            && restoration::status(&view) == CopyStatus::Confirmed
            && !self.replica.succession.is_superseded()
    }

    /// Waits until [`Cluster::is_production`] returns true.
    pub fn until_production(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let mut applied = self.replica.node.feed().applied();
            while !self.is_production() {
                if applied.changed().await.is_err() {
                    std::future::pending::<()>().await;
                }
            }
        })
    }

    /// Makes this replica control the gate for the whole process.
    pub fn install_gate(&self) {
        // The gate outlives the replica, and must not keep its store open.
        let replica = std::sync::Arc::downgrade(&self.replica);
        let handle = |replica| Self { replica, scope: None, caller: None, is_prepaid: false };
        quorumscale_util::outbound::gate::install(Live::new(move || {
            replica.upgrade().map(handle).is_some_and(|cluster| cluster.is_production())
        }));
    }
}
