//! Lets users with a built-in account approve their own logins and SSH checks, whatever their role.

use super::session::Myself;
use crate::Options;
use crate::auth::Principal;
use crate::nodes::{logins, pending};
use crate::rest::operation::Operation;
use crate::rest::problem::ApiError;
use crate::rest::request::{ReadState, RequestAuthor, WriteContext};
use crate::types::Empty;
use axum::Json;
use axum::extract::{Path, State};
use quorumscale_state::people::accounts;
use quorumscale_state::{AuthId, Owner, SshCheck, State as View};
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
        .description("An SSH check requires a sign-in that is newer than the check.")
        .errors(&[400, 409]),
    ]
}

/// Parses an ID, and returns its SSH check if that comes from one of the user's nodes.
fn find<'v>(view: &'v View, me: &Myself, id: &str) -> Result<(AuthId, Option<&'v Arc<SshCheck>>), ApiError> {
    if accounts::get(view, me.user.id).is_none() {
        return Err(ApiError::not_found("you have no built-in account: open the link that the client printed"));
    }
    let id: AuthId = id.parse().map_err(|error| ApiError::bad_request("invalid auth id").because(error))?;
    let is_own =
        |check: &&Arc<SshCheck>| view.node(check.source).is_some_and(|node| node.owner == Owner::User(me.user.id));
    let check = view.ssh_check(&id).filter(is_own);
    Ok((id, check))
}

async fn show(
    State(options): State<Arc<Options>>,
    me: Myself,
    Path(id): Path<String>,
    ReadState(view): ReadState,
) -> Result<Json<pending::AuthStatus>, ApiError> {
    let (id, check) = find(&view, &me, &id)?;
    pending::status_of(&options, &view, &id, check.is_none().then_some(me.user.id))
}

async fn approve(
    State(options): State<Arc<Options>>,
    me: Myself,
    author: RequestAuthor,
    ctx: WriteContext,
    Path(id): Path<String>,
) -> Result<Json<Empty>, ApiError> {
    let view = options.cluster.linearizable().await?;
    match find(&view, &me, &id)?.1 {
        Some(check) if me.session.created < check.created => {
            Err(ApiError::conflict("sign in again to approve this SSH session"))
        }
        Some(_) => logins::decide(&options, author, ctx, &id, true).await,
        None => {
            logins::register(&options, &Principal::Member(me.user.id), ctx, "", None, &id).await.map(|_| Json(Empty {}))
        }
    }
}
