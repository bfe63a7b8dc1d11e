//! Disconnects relay clients that lose access to the tailnet.

use super::Relay;
use super::authorize::is_client;
use futures::future::OptionFuture;
#[allow(clippy::disallowed_types, reason = "the relay serves all tailnets")]
use quorumscale_cluster::tailnets::OpenTailnets;
use quorumscale_cluster::tailnets::{HostedEvent, Tailnets};
use quorumscale_cluster::{Cluster, FeedEvent};
#[allow(clippy::disallowed_types, reason = "the relay serves all tailnets")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_state::{Change, NodeId, State};
use std::sync::Arc;
use tokio::sync::broadcast::error::RecvError;

/// Returns a task that disconnects deleted, expired, unapproved and disabled nodes, and closes connections that use a
/// rotated node key. It runs until the relay or the cluster stops.
pub fn disconnect_revoked(relay: Relay, cluster: Cluster) -> impl Future<Output = ()> {
    let hosted = cluster.tailnets().map(|tailnets| in_hosted_tailnets(relay.clone(), tailnets));
    let own = in_own_tailnet(relay, cluster);
    async move { _ = tokio::join!(own, OptionFuture::from(hosted)) }
}

fn in_hosted_tailnets(relay: Relay, tailnets: Tailnets) -> impl Future<Output = ()> {
    let (mut events, mut before) = (tailnets.changes(), None::<Arc<State>>);
    async move {
        while let Some(event) = relay.inner.stopping.run_until_cancelled(events.recv()).await {
            let registry = &relay.inner.registry;
            let all = || registry.all().iter().filter(|it| !it.tailnet.is_default()).map(|client| client.key).collect();
            let keys: Vec<_> = match (event, before.take()) {
                (Err(RecvError::Closed), _) => return,
                (Ok(HostedEvent::Changed { root, tailnets }), old) => {
                    before = Some(root);
                    // Suspending, replacing or purging a tailnet is reported as a change of its settings.
                    let is_wide = tailnets.values().flatten().any(|change| *change == Change::SettingsChanged);
                    let changed =
                        tailnets.iter().flat_map(|(id, changes)| changes.iter().map(move |change| (*id, change)));
                    let key =
                        |old: &State, (id, change)| Some(old.hosted(id)?.node(may_lose_access(change)?)?.node_key);
                    old.filter(|_| !is_wide).map_or_else(all, |old| changed.filter_map(|it| key(&old, it)).collect())
                }
                _ => {
                    events = events.resubscribe();
                    all()
                }
            };
            let current = tailnets.root().view();
            keys.iter().filter(|key| !is_client(&current, key)).for_each(|key| registry.disconnect(key));
        }
    }
}

fn in_own_tailnet(relay: Relay, cluster: Cluster) -> impl Future<Output = ()> {
    let mut batches = cluster.changes();
    let mut before = cluster.view();
    async move {
        // After a missed batch, the changed nodes' previous keys are unknown, so every client has to be checked.
        let mut missed_batches = true;
        while let Some(Some(event)) = relay.inner.stopping.run_until_cancelled(batches.recv()).await {
            let registry = &relay.inner.registry;
            let keys: Vec<_> = match &event {
                FeedEvent::Batch(batch) if !missed_batches => {
                    let changed = batch.changes.iter().filter_map(may_lose_access);
                    changed.filter_map(|id| Some(before.node(id)?.node_key)).collect()
                }
                _ => registry.all().iter().map(|client| client.key).collect(),
            };
            let current = cluster.view();
            keys.iter().filter(|key| !is_client(&current, key)).for_each(|key| registry.disconnect(key));
            missed_batches = matches!(event, FeedEvent::Resync);
            if let FeedEvent::Batch(batch) = event {
                before = batch.view.clone();
            }
        }
    }
}

fn may_lose_access(change: &Change) -> Option<NodeId> {
    match change {
        Change::NodeRemoved(node) => Some(*node),
        Change::NodeChanged { node, what } if what.key || what.record => Some(*node),
        _ => None,
    }
}
