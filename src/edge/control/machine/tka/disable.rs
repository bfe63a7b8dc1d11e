//! `disable`: a node disables the lock with one of its disablement secrets.

use super::caller::Caller;
use super::error::LockError;
use axum::Json;
use quorumscale_state::LockEdit;
use quorumscale_state::tka::Disablement;
use quorumscale_tailcfg::tka::{Base64, DisableRequest, EmptyResponse};

/// Checks the secret and stores it. Each client fetches it from `bootstrap` and checks it again.
pub(super) async fn disable(caller: Caller) -> Result<Json<EmptyResponse>, LockError> {
    let DisableRequest { disablement_secret: Base64(secret) } = caller.parse()?;
    caller.log()?;
    let node = caller.node.id;
    let edit =
        caller.prepare(move || Ok(LockEdit::Disable { node, disablement: Disablement::derive(&secret)? })).await?;
    caller.write(edit).await?;
    Ok(Json(EmptyResponse {}))
}
