//! Asks a client to log in if its node key is missing after a restore. On a 404, it would retry forever without
//! telling its user.

use super::ClientMachine;
use super::map::MapHandler;
use super::stream_limiter::StreamPermit;
use axum::body::Body;
use axum::response::{IntoResponse, Response};
use futures::{StreamExt, stream};
use quorumscale_state::restoration::StrandedClient;
use quorumscale_tailcfg::MapRequest;
use serde_json::json;
use std::convert::Infallible;
use std::time::Duration;

/// A client that has received a map reconnects without a delay, so the stream stays open this long.
const PAUSE: Duration = Duration::from_secs(30);
const MAX_TEXT: usize = 64;
const WARNING: &str = "The control server was restored from a backup, and doesn't have this login. Log in again.";

pub(super) async fn respond(
    MapHandler { cluster, hub, .. }: &MapHandler,
    peer: &ClientMachine,
    request: MapRequest,
    permit: StreamPermit,
) -> Response {
    let short = |text: &str| text.chars().take(MAX_TEXT).collect();
    let (hostname, os) =
        request.hostinfo.as_ref().map(|host| (short(&host.hostname), short(&host.os))).unwrap_or_default();
    let client = StrandedClient { machine_key: peer.machine_key, hostname, os, source: peer.ip, since: cluster.now() };
    super::operations::stranded::report(cluster, client).await;
    let node = json!({"Key": request.node_key.to_string(), "KeyExpiry": "2000-01-01T00:00:00Z", "Expired": true});
    // A client whose home relay disappears from its map may not reconnect to it after the login.
    let message = json!({"Node": node, "DERPMap": *hub.relay_map(), "Health": [WARNING]}).to_string();
    let pause = stream::once(tokio::time::sleep(PAUSE)).filter_map(move |()| {
        let _held = &permit;
        std::future::ready(None)
    });
    let frame = quorumscale_netmap::frame_message(message.as_bytes(), request.zstd);
    Body::from_stream(stream::iter([Ok::<_, Infallible>(frame)]).chain(pause)).into_response()
}
