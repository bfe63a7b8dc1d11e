//! Gets an expired map to a client that has missed the end of its login (docs/contributing/protocol.md, "Stale maps").

use crate::machine::ClientMachine;
use crate::machine::register_error::RegisterError;
use quorumscale_cluster::Cluster;
use quorumscale_limits::FailureLimiter;
use quorumscale_netmap::{ClientActivity, MAP_CACHING};
use quorumscale_state::joining::{JoiningEdit, stale_maps};
use quorumscale_state::{Command, NodeId};
use quorumscale_tailcfg::{NodeKey, RegisterResponse};
use quorumscale_util::boxed;
use std::time::Duration;
use tokio::time::timeout;

/// How long a registration waits for the confirmation of a map that the client has only just received.
const CONFIRMATION: Duration = Duration::from_secs(1);
/// A client that is silent for this long loses its connection, and has to request a new map.
const RECEIPT: Duration = Duration::from_secs(120);
const NOTICE: &str = "this machine's login has expired or was deleted: run \"tailscale up\" again to log in";

/// The clients that have recently received [`NOTICE`].
pub struct Notified(FailureLimiter<NodeKey>);

impl Default for Notified {
    fn default() -> Self {
        Self(FailureLimiter::new(1))
    }
}

/// Returns a response that makes a client replace its cached map, if that is stale. The response grants nothing.
pub async fn admit(
    cluster: &Cluster,
    Notified(notified): &Notified,
    peer: &ClientMachine,
    key: &NodeKey,
) -> Result<Option<RegisterResponse>, RegisterError> {
    let is_stale =
        || stale_maps::of_client(&cluster.view(), &peer.machine_key, key).is_some_and(|it| it.cap_ver >= MAP_CACHING);
    if !is_stale() {
        return Ok(None);
    }
    if notified.try_spend(*key).is_err() {
        return Ok(Some(RegisterResponse::default()));
    }
    match timeout(CONFIRMATION, cluster.applied().wait_for(|_| !is_stale())).await {
        Ok(_) => Ok(None),
        // The daemon retries at once, but a running `tailscale up` exits, rather than waiting for a login URL.
        Err(_) => Err(RegisterError::Refused(NOTICE.into())),
    }
}

/// Records that a node's client is receiving a current map. If the write fails, its next request repeats it.
pub async fn confirm(cluster: &Cluster, node: NodeId) {
    if stale_maps::of_node(&cluster.view(), node).is_some() {
        _ = Box::pin(cluster.submit(Default::default(), Command::Joining(JoiningEdit::ConfirmMap(node)))).await;
    }
}

/// Returns a function to call for each message of a stream. It confirms an expired map once the client has read it.
pub fn watch(cluster: Cluster, node: NodeId, activity: ClientActivity) -> impl Fn() {
    move || {
        let view = cluster.view();
        if stale_maps::of_node(&view, node).is_some_and(|stale| view.node_by_key(&stale.node_key).is_some()) {
            let (cluster, receipt) = (cluster.clone(), activity.receipt());
            boxed::spawn(timeout(RECEIPT, async move {
                receipt.await;
                confirm(&cluster, node).await;
            }));
        }
    }
}
