//! `POST /machine/c2n/{name}`: a client responds to a request from the server (docs/contributing/protocol.md, "Requests
//! to nodes").

use super::ClientMachine;
use axum::Extension;
use axum::extract::{Path, State};
use bytes::Bytes;
use http::StatusCode;
use quorumscale_netmap::Hub;

/// Delivers the response. Returns 404 if no such request is pending for this machine.
pub(super) async fn endpoint(
    State(hub): State<Hub>,
    Extension(peer): Extension<ClientMachine>,
    Path(name): Path<String>,
    response: Bytes,
) -> StatusCode {
    if hub.route_c2n_response(name, peer.machine_key, response).await { StatusCode::OK } else { StatusCode::NOT_FOUND }
}
