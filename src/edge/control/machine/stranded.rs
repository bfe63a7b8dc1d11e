//! Asks a client to log in if its node key was deleted, replaced or lost in a restore. On a 404, it would retry forever
//! without telling its user.

use super::ClientMachine;
use super::map::MapHandler;
use super::stream_limiter::StreamPermit;
use axum::body::Body;
use axum::response::{IntoResponse, Response};
use futures::{StreamExt, stream};
use quorumscale_state::restoration::StrandedClient;
use quorumscale_state::{NodeId, Time};
use quorumscale_tailcfg::MapRequest;
use serde_json::json;
use std::convert::Infallible;
use std::time::Duration;

/// A client that has received a map reconnects without a delay, so the stream stays open this long, or until its node
/// is restored.
const PAUSE: Duration = Duration::from_secs(30);
const MAX_TEXT: usize = 64;
/// A client that has just logged in again cancels a request with its old key within this time.
const KEY_CHANGE: Duration = Duration::from_secs(2);
const ENDED: &str = "This machine was deleted, or its login was replaced. Log in again.";
const RESTORED: &str = "The control server was restored from a backup, and doesn't have this login. Log in again.";

pub(super) async fn respond(
    MapHandler { cluster, hub, .. }: &MapHandler,
    peer: &ClientMachine,
    request: MapRequest,
    former_node: Option<NodeId>,
    permit: StreamPermit,
) -> Response {
    match former_node {
        Some(node) => {
            if cluster.view().node(node).is_some() {
                tokio::time::sleep(KEY_CHANGE).await;
            }
            super::operations::stale_map::confirm(cluster, node).await;
        }
        None => super::operations::stranded::report(cluster, describe(peer, &request, cluster.now())).await,
    }
    let warning = if former_node.is_some() { ENDED } else { RESTORED };
    let node = json!({
        // The client saves this ID, and Tailscale's Kubernetes operator cannot clean up after a proxy that has lost it.
        "StableID": former_node.map(|id| id.to_string()).unwrap_or_default(),
        "Key": request.node_key.to_string(),
        "KeyExpiry": "2000-01-01T00:00:00Z",
        "Expired": true,
    });
    // A client whose home relay disappears from its map may not reconnect to it after the login.
    let message = json!({"Node": node, "DERPMap": *hub.relay_map(), "Health": [warning]}).to_string();
    let cluster = cluster.clone();
    let is_back = async move {
        _ = cluster.applied().wait_for(|_| cluster.view().node_by_key(&request.node_key).is_some()).await
    };
    let pause = stream::once(tokio::time::timeout(PAUSE, is_back)).filter_map(move |_| {
        let _held = &permit;
        std::future::ready(None)
    });
    let frame = quorumscale_netmap::frame_message(message.as_bytes(), request.zstd);
    Body::from_stream(stream::iter([Ok::<_, Infallible>(frame)]).chain(pause)).into_response()
}

fn describe(peer: &ClientMachine, request: &MapRequest, since: Time) -> StrandedClient {
    let short = |text: &str| text.chars().take(MAX_TEXT).collect();
    let (hostname, os) =
        request.hostinfo.as_ref().map(|host| (short(&host.hostname), short(&host.os))).unwrap_or_default();
    StrandedClient { machine_key: peer.machine_key, hostname, os, source: peer.ip, since }
}
