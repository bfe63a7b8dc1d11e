//! Watches offline nodes from the leader: `alerts` reports them, and [`cleanup`] deletes those that stay away.

mod alerts;
pub mod cleanup;
mod selection;

use crate::Options;
use quorumscale_cluster::{Cluster, Concern};
use quorumscale_config::{LiveConfig, key};
use quorumscale_state::{AlertKind, trash};
use selection::Selection;
pub(crate) use selection::resolve_names;
pub use selection::with_ids;
use std::time::Duration;
use tokio::time::Instant;

const MIN_ROUND: Duration = Duration::from_secs(1);
const MAX_ROUND: Duration = Duration::from_secs(15);
/// How often the observed time is stored.
const CLEANUP_ROUND: Duration = Duration::from_secs(15 * 60);

/// Runs until the future is dropped. `root` is the default tailnet's handle. After a fault in the cluster, clients have
/// `settle` to reconnect before their absence counts.
pub async fn run(options: Options, root: Cluster, mut config: LiveConfig, settle: Duration) {
    let (mut watch, mut observed) = (alerts::Watch::default(), Duration::ZERO);
    let replicas = || root.view().replicas().map(|it| (it.incarnation, it.standing)).collect::<Vec<_>>();
    let (mut known, mut calm_since) = (replicas(), Instant::now());
    let (mut quorum, mut leadership) = (root.quorum(), root.leadership());
    loop {
        if [key::NODE_OFFLINE_ALERTS_NODES, key::NODE_CLEANUP_OWNERS]
            .map(|key| options.setting(key))
            .iter()
            .all(Vec::is_empty)
        {
            options.cluster.report(Concern::OfflineNodes, None);
            watch = alerts::Watch::default();
            if config.changed().await.is_err() {
                std::future::pending().await
            }
            if std::mem::replace(&mut known, replicas()) != known {
                calm_since = Instant::now();
            }
            watch.note_connected(&options.cluster.view());
            continue;
        }
        let (started, round) =
            (Instant::now(), (options.setting(key::NODE_OFFLINE_ALERTS_DELAY) / 10).clamp(MIN_ROUND, MAX_ROUND));
        let was_disturbed = tokio::select! {
            () = tokio::time::sleep(round) => started.elapsed() > round + settle,
            Ok(()) = config.changed() => continue,
            _ = quorum.wait_for(|has| !has), if *root.quorum().borrow() => true,
            _ = leadership.wait_for(|leads| !leads), if root.is_leader() => true,
        };
        // The clients of an unconfirmed copy may be connected to production.
        let is_reachable = root.is_production() && root.reported(Concern::JoinsFail).is_none();
        let is_working = root.is_leader() && *quorum.borrow() && is_reachable;
        options.cluster.report(Concern::OfflineNodes, root.is_leader().then(|| problem(&options)).flatten());
        if std::mem::replace(&mut known, replicas()) != known {
            calm_since = Instant::now();
            watch.reconnected.clear();
        }
        if was_disturbed || !is_working || !options.cluster.view().is_active() {
            (calm_since, watch) = (Instant::now(), alerts::Watch::default());
            continue;
        }
        let is_settled = calm_since.elapsed() >= settle;
        // Right after a fault, the state can still have sessions that the fault has closed.
        if !is_settled && calm_since.elapsed() >= settle / 15 {
            watch.note_connected(&options.cluster.view());
        }
        watch.round(&options, if is_settled { Duration::ZERO } else { settle }).await;
        // If no client at all gets through, the fault is probably on our side.
        if is_settled && options.cluster.view().online_count() > ingresses(&options) {
            observed += round;
        }
        if let Some(keys) = root.view().server_keys().filter(|_| observed >= CLEANUP_ROUND).cloned()
            && let Err(error) = cleanup::round(&options, &keys.cluster_id, std::mem::take(&mut observed)).await
        {
            tracing::debug!(%error, "cannot clean up absent nodes yet");
        }
    }
}

fn ingresses(options: &Options) -> usize {
    let view = options.cluster.view();
    view.replicas().filter_map(|replica| view.ingress_node(replica.id)).filter(|node| view.is_online(node.id)).count()
}

fn problem(options: &Options) -> Option<String> {
    let view = options.cluster.view();
    let emails = alerts::recipients(options, &view);
    let (nodes, owners) = (options.setting(key::NODE_OFFLINE_ALERTS_NODES), options.setting(key::NODE_CLEANUP_OWNERS));
    let problem = if !nodes.is_empty() && !emails.is_empty() && crate::mail::mailer(options).is_none() {
        "offline alerts cannot be emailed: set smtp.host"
    } else if !nodes.is_empty() && emails.is_empty() && view.alert_subscribers(AlertKind::NodeOffline).is_empty() {
        "no one receives offline alerts: set node.offline_alerts.emails, or subscribe a webhook to nodeOffline"
    } else if !owners.is_empty() && !trash::has_room(&view) {
        "absent nodes are not deleted while the trash is off or nearly full: empty it, or change the trash settings"
    } else {
        return Selection::of_nodes(&view, &nodes).problem.or(Selection::of_configured_owners(&view, &owners).problem);
    };
    Some(problem.into())
}
