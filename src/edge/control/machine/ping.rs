//! `HEAD /machine/ping/{name}`: a client responds to a ping request (docs/contributing/protocol.md, "Pings").

use super::ClientMachine;
use axum::Extension;
use axum::extract::{Path, State};
use http::StatusCode;
use quorumscale_netmap::Hub;

/// Records the response. Returns 404 if no such ping is pending for this machine.
pub(super) async fn endpoint(
    State(hub): State<Hub>,
    Extension(peer): Extension<ClientMachine>,
    Path(name): Path<String>,
) -> StatusCode {
    if hub.route_ping_response(name, peer.machine_key).await { StatusCode::OK } else { StatusCode::NOT_FOUND }
}
