//! Lets users with a built-in account approve their own logins and SSH checks, whatever their role.

use crate::Options;
use crate::nodes::pending;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::request::ReadState;
use crate::types::Empty;
use axum::extract::{Path, State};
use quorumscale_admin::auth::Myself;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::logins;
use quorumscale_cluster::WriteContext;
use std::sync::Arc;

pub fn operations() -> Vec<Operation> {
    vec![
        Operation::get("/account/logins/{authId}", "getOwnLogin", "Shows your login or SSH check", show).errors(&[400]),
        Operation::post(
            "/account/logins/{authId}/approve",
            "approveOwnLogin",
            "Approves your login or SSH check",
            approve,
        )
        .audits(&["login.approve", "ssh.approve"])
        .description("An SSH check requires a sign-in that is newer than the check.")
        .errors(&[400, 409]),
    ]
}

async fn show(
    State(options): State<Arc<Options>>,
    me: Myself,
    Path(id): Path<String>,
    ReadState(view): ReadState,
) -> Result<Json<pending::AuthStatus>, OperationError> {
    let (id, check) = logins::find_own(&view, &me, &id)?;
    pending::status_of(&options, &view, &id, check.is_none().then_some(me.user.id))
}

async fn approve(
    State(options): State<Arc<Options>>,
    me: Myself,
    ctx: WriteContext,
    Path(id): Path<String>,
) -> Result<Json<Empty>, OperationError> {
    logins::approve_own(&options, &me, ctx, &id).await?;
    Ok(Json(Empty {}))
}
