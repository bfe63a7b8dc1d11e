//! The signed-in user's own sign-in methods and sessions.

use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::request::ReadState;
use crate::types::{self, Empty};
use crate::{Options, console};
use axum::extract::{Path, State};
use quorumscale_admin::accounts::methods::{MAX_BODY, NewMethods};
use quorumscale_admin::accounts::proof::Credentials;
use quorumscale_admin::accounts::{Secrets, add_methods, remove_method};
use quorumscale_admin::auth::Myself;
use quorumscale_admin::error::OperationError;
use quorumscale_cluster::WriteContext;
use quorumscale_state::people::accounts;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

pub fn operations() -> Vec<Operation> {
    vec![
        Operation::get("/account", "getAccount", "Shows your sign-in methods and sessions", show),
        Operation::post("/account/methods", "addSignInMethod", "Sets a password, authenticator app or passkey", add)
            .audits(&["account.update"])
            .description("Requires a sign-in within the last 10 minutes, and ends your other sessions."),
        Operation::delete("/account/methods/{method}", "removeSignInMethod", "Removes a sign-in method", remove)
            .audits(&["account.update"])
            .description("The method is `password`, `totp` or the ID of a passkey.")
            .errors(&[409]),
        Operation::delete("/account/sessions/{id}", "endOwnSession", "Ends one of your sessions", end_session)
            .audits(&["console.signout"])
            .errors(&[409]),
        Operation::post(
            "/account/link",
            "linkAccount",
            "Merges your single sign-on user into your built-in account",
            link,
        )
        .audits(&["user.merge"])
        .errors(&[429]),
    ]
}

#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct OwnAccount {
    name: String,
    /// Empty without a built-in account.
    handle: String,
    has_password: bool,
    /// The number of unused recovery codes, or `null` without an authenticator app.
    recovery_codes: Option<usize>,
    passkeys: Vec<OwnPasskey>,
    has_recent_sign_in: bool,
    sessions: Vec<types::ConsoleSession>,
    /// When you lose access unless your identity provider confirms you. `null` for a local user.
    confirmation_deadline: Option<String>,
}

#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct OwnPasskey {
    id: String,
    name: String,
    created_at: String,
}

async fn show(State(options): State<Arc<Options>>, me: Myself, ReadState(view): ReadState) -> Json<OwnAccount> {
    let account = accounts::get(&view, me.user.id).cloned().unwrap_or_default();
    let sessions = view.console_sessions().filter(|session| session.kind == me.session.kind);
    Json(OwnAccount {
        name: me.user.name.clone(),
        confirmation_deadline: view.confirmation_deadline(me.user.id).map(|deadline| deadline.to_string()),
        handle: account.handle,
        has_password: account.password.is_some(),
        recovery_codes: account.totp.map(|totp| totp.recovery_codes.len()),
        passkeys: account
            .passkeys
            .into_iter()
            .map(|key| OwnPasskey { id: key.id, name: key.name, created_at: key.created.to_string() })
            .collect(),
        has_recent_sign_in: me.has_recent_sign_in(&options),
        sessions: sessions.map(|session| console::render_session(&options, session)).collect(),
    })
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct AddMethods {
    #[serde(flatten)]
    new: NewMethods,
    /// Required to replace a password.
    #[serde(default)]
    current_password: String,
}

#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct AddedMethods {
    /// New single-use codes, if an authenticator app was set up.
    recovery_codes: Vec<String>,
    /// The token that exempts this browser from the limits on other people's failed sign-ins.
    browser: Option<String>,
}

async fn add(
    State(options): State<Arc<Options>>,
    me: Myself,
    ctx: WriteContext,
    Body(AddMethods { new, current_password }): Body<AddMethods, MAX_BODY>,
) -> Result<Json<AddedMethods>, OperationError> {
    let Secrets { recovery_codes, browser } = add_methods(&options, &me, ctx, new, current_password).await?;
    Ok(Json(AddedMethods { recovery_codes, browser }))
}

async fn remove(
    State(options): State<Arc<Options>>,
    me: Myself,
    ctx: WriteContext,
    Path(method): Path<String>,
) -> Result<Json<Empty>, OperationError> {
    remove_method(&options, &me, ctx, method).await?;
    Ok(Json(Empty {}))
}

async fn end_session(
    State(options): State<Arc<Options>>,
    me: Myself,
    ctx: WriteContext,
    Path(id): Path<String>,
) -> Result<Json<Empty>, OperationError> {
    quorumscale_admin::accounts::end_session(&options, &me, ctx, id).await?;
    Ok(Json(Empty {}))
}

async fn link(
    State(options): State<Arc<Options>>,
    me: Myself,
    ctx: WriteContext,
    Body(credentials): Body<Credentials, MAX_BODY>,
) -> Result<Json<Empty>, OperationError> {
    quorumscale_admin::accounts::link(&options, &me, ctx, credentials).await?;
    Ok(Json(Empty {}))
}
