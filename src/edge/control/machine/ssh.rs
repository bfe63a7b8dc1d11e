//! `GET /machine/ssh/action/{src}/to/{dst}`: the destination of an SSH session asks whether to accept it
//! (docs/contributing/protocol.md, "SSH checks").
//!
//! If the session needs approval, the first response delegates to this endpoint again with the ID of a check. The
//! second request is held until the check is decided, possibly on another replica. The policy is evaluated for every
//! request, so the client cannot supply the rule.

use super::ClientMachine;
use super::operations::ssh::{SshActionError, SshActionQuery, SshSessions};
use axum::extract::{self, Path, Query};
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use http::{StatusCode, header};
use std::sync::Arc;

/// Handles an action request. Errors that the client should retry use a status other than 200.
pub(super) async fn endpoint(
    extract::State(sessions): extract::State<Arc<SshSessions>>,
    Extension(peer): Extension<ClientMachine>,
    Path((source, destination)): Path<(String, String)>,
    Query(query): Query<SshActionQuery>,
) -> Response {
    let (Ok(source), Ok(destination)) = (source.parse(), destination.parse()) else {
        let text = format!("invalid source {source:?} or destination {destination:?}: both must be node IDs");
        return (StatusCode::BAD_REQUEST, text).into_response();
    };
    if query.local_user.len() > MAX_LOCAL_USER {
        return (StatusCode::BAD_REQUEST, "local_user is too long").into_response();
    }
    match sessions.action(&peer, source, destination, &query).await {
        Ok(action) => Json(action).into_response(),
        Err(SshActionError::NoSuchNode) => (StatusCode::NOT_FOUND, "node not found").into_response(),
        Err(SshActionError::MachineMismatch) => {
            (StatusCode::UNAUTHORIZED, "machine key does not match").into_response()
        }
        Err(SshActionError::RateLimited(later)) => {
            let retry_after = [(header::RETRY_AFTER, later.0.to_string())];
            (StatusCode::TOO_MANY_REQUESTS, retry_after, later.to_string()).into_response()
        }
        Err(SshActionError::Unavailable(text)) => {
            (StatusCode::SERVICE_UNAVAILABLE, [(header::RETRY_AFTER, "5")], text).into_response()
        }
    }
}

/// The maximum length of an account name. No system allows longer ones.
const MAX_LOCAL_USER: usize = 256;
