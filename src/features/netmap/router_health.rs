//! Moves `via` routes away from routers that stop responding.
//!
//! The state elects each route's primary router, and reports that as a change. A `via` grant may exclude the primary, and
//! its router is chosen while rendering. A failed probe then changes maps although it changes no node in them.

use super::priority::Priority;
use super::{Inner, add_to_all};
use std::sync::Arc;
use std::time::Duration;

/// The minimum time between two evaluations, which cover all routes.
const PAUSE: Duration = Duration::from_millis(250);

/// Runs until the cluster stops.
pub(super) async fn follow(inner: Arc<Inner>) {
    let (mut applied, mut known) = (inner.cluster.applied(), Vec::new());
    while applied.changed().await.is_ok() {
        let view = inner.cluster.view();
        // The failed session reveals a router that has already reconnected.
        let health = |id| (id, view.is_reached(id), view.node(id).and_then(|node| node.silent_in));
        let current: Vec<_> = view.redundant_routers().into_iter().map(health).collect();
        drop(view);
        if std::mem::replace(&mut known, current) != known {
            inner.policies.ready().await;
            if inner.policies.in_force(&inner.cluster.view()).has_via() {
                add_to_all(&inner, |changes| changes.routers = true);
                inner.updates.request_round(Priority::Urgent);
            }
        }
        tokio::time::sleep(PAUSE).await;
    }
}
