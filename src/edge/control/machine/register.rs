//! `POST /machine/register`: a node registers, reconnects, reauthenticates or logs out
//! (docs/contributing/protocol.md, "Registration" and "Processing order").

use super::ClientMachine;
use super::operations::register::Registrar;
use super::register_error::refusal;
use crate::reuse::ExpectedMap;
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json, extract};
use bytes::Bytes;
use http::StatusCode;
use quorumscale_state::AuthId;
use quorumscale_tailcfg::{RegisterRequest, RequestError};
use std::sync::Arc;

/// Handles a registration request.
pub(super) async fn endpoint(
    extract::State(registrar): extract::State<Arc<Registrar>>,
    Extension(peer): Extension<ClientMachine>,
    expected_map: Option<Extension<ExpectedMap>>,
    body: Bytes,
) -> Response {
    let request = match RegisterRequest::parse(&body) {
        Ok(request) => request,
        Err(error) => {
            tracing::info!(machine = ?peer.machine_key, ip = %peer.ip, %error, "rejected registration");
            // Clients display an error only if the status is 200, and the user can fix this one.
            return match error {
                RequestError::Limit { .. } => refusal(&error.to_string()),
                _ => bad_request(&error),
            };
        }
    };
    let version = request.version;
    match registrar.register(&peer, request).await {
        Ok(response) => {
            if let Some(Extension(expected_map)) = expected_map {
                expected_map.record(&response);
            }
            Json(response).into_response()
        }
        Err(error) => {
            tracing::info!(machine = ?peer.machine_key, ip = %peer.ip, error = %error, "rejected registration");
            error.into_response_for(version, &registrar.cluster.view().tailnet_flag())
        }
    }
}

/// Returns a plain-text 400 response. Also used for map requests.
pub(super) fn bad_request(error: &RequestError) -> Response {
    (StatusCode::BAD_REQUEST, error.to_string()).into_response()
}

/// Extracts the auth ID from a login URL issued by any replica.
pub(super) fn auth_id(url: &str) -> Option<AuthId> {
    let path = url.split(['?', '#']).next()?;
    path.trim_end_matches('/').rsplit('/').next()?.parse().ok()
}
