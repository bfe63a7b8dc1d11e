//! Replaces the key that signs ID tokens.

use super::revoke;
use crate::Options;
use crate::rest::problem::ApiError;
use crate::rest::request::WriteContext;
use axum::http::StatusCode;
use quorumscale_state::Command;

pub(crate) async fn rotate_key(options: &Options, ctx: WriteContext) -> Result<(), ApiError> {
    const ACTION: &str = "rotating the signing key";
    let key = quorumscale_operations::id_token::generate_key(&options.cluster, options.server_url.get()).await;
    let key = key.map_err(|error| ApiError::new(StatusCode::SERVICE_UNAVAILABLE, ACTION).because(error))?;
    revoke(options, ctx, ACTION, Command::PutIdTokenKey { key, replace: true }).await.map(drop)
}
