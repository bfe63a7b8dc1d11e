//! Reports subnet routers and exit nodes whose IP forwarding is turned off to the webhooks that subscribe to this.

use quorumscale_cluster::Cluster;
use quorumscale_state::{BrokenForwarding, Command, Node, WebhookEdit};
use quorumscale_tailcfg::MapRequest;
use std::time::Duration;

/// How long a map request waits for its report to be written. A slower write continues in the background, so that a
/// leader election doesn't delay the node's map.
const MAX_WAIT: Duration = Duration::from_millis(500);

/// Queues the events that are due. A failure doesn't fail the map request, because the next one repeats the warning.
pub async fn report(cluster: &Cluster, node: &Node, request: &MapRequest) {
    if !request.ip_forwarding_off || !*cluster.quorum().borrow() {
        return;
    }
    let routes = &request.hostinfo.as_ref().unwrap_or(&node.hostinfo).routable_ips;
    let broken = BrokenForwarding {
        subnets: routes.iter().any(|route| route.prefix_len() > 0),
        exit_node: routes.iter().any(|route| route.prefix_len() == 0),
    };
    if cluster.view().forwarding_events(node.id, broken, cluster.now()).is_empty() {
        return;
    }
    let edit = WebhookEdit::ReportForwarding { node: node.id, broken };
    if let Ok(Err(error)) = tokio::time::timeout(MAX_WAIT, cluster.write(Command::EditWebhooks { edit })).await {
        tracing::debug!(node = %node.id, %error, "cannot report that IP forwarding is turned off");
    }
}
