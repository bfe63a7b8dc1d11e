//! The signed-in user's own sign-in methods and sessions.

use super::attempts::browser_token;
use super::methods::{self, MAX_BODY, NewMethods};
use super::proof::{Credentials, Verdict};
use super::session::Myself;
use super::{SecretWrite, console_url, mail, write};
use crate::Options;
use crate::keys::apikeys::revoked_everywhere;
use crate::rest::body::Body;
use crate::rest::operation::Operation;
use crate::rest::problem::ApiError;
use crate::rest::request::{ReadState, WriteContext};
use crate::types::Empty;
use crate::{console, types};
use axum::Json;
use axum::extract::{Path, State};
use quorumscale_state::people::PeopleEdit;
use quorumscale_state::people::accounts::{self, Account, AccountEdit, MethodChange, Proof, SecondFactor};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

const ACTION: &str = "changing your account";

pub fn operations() -> Vec<Operation> {
    vec![
        Operation::get("/account", "getAccount", "Shows your sign-in methods and sessions", show),
        Operation::post("/account/methods", "addSignInMethod", "Sets a password, authenticator app or passkey", add)
            .description("Requires a sign-in within the last 10 minutes, and ends your other sessions."),
        Operation::delete("/account/methods/{method}", "removeSignInMethod", "Removes a sign-in method", remove)
            .description("The method is `password`, `totp` or the ID of a passkey.")
            .errors(&[409]),
        Operation::delete("/account/sessions/{id}", "endOwnSession", "Ends one of your sessions", end_session)
            .errors(&[409]),
        Operation::post(
            "/account/link",
            "linkAccount",
            "Merges your single sign-on user into your built-in account",
            link,
        )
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

async fn editable(options: &Options, me: &Myself) -> Result<Account, ApiError> {
    me.require_recent_sign_in(options)?;
    let account = accounts::get(&*options.cluster.linearizable().await?, me.user.id).cloned();
    account.ok_or_else(|| ApiError::conflict("you have no built-in account: ask an admin for an invitation"))
}

async fn add(
    State(options): State<Arc<Options>>,
    me: Myself,
    ctx: WriteContext,
    Body(AddMethods { new, current_password }): Body<AddMethods, MAX_BODY>,
) -> Result<Json<AddedMethods>, ApiError> {
    let (account, sets_password) = (editable(&options, &me).await?, !new.password.is_empty());
    if sets_password && account.password.is_some() {
        let current = Credentials {
            name: me.user.name.clone(),
            password: current_password,
            browser: browser_token(&options, &account),
            ..Credentials::default()
        };
        if let Verdict::Wrong(_) = current.verify_password(&options, Some((&me.user, &account)), me.ip).await? {
            return Err(ApiError::bad_request("the current password is wrong"));
        }
    } else if sets_password && new.totp_secret.is_empty() && methods::requires_second_factor(&options) {
        return Err(methods::second_factor_required());
    }
    let mut write = SecretWrite::new(&options, ctx.0);
    let changes = new.check(&options, &me.user, &write.secret("recovery")).await?;
    write.commit(ACTION, &format!("{} {}", new.totp_secret, new.client_data), edit(&me, changes)).await?;
    announce(&options, &me).await;
    let browser = accounts::get(&options.cluster.view(), me.user.id).map(|account| browser_token(&options, account));
    Ok(Json(AddedMethods { recovery_codes: new.recovery_codes(&write.secret("recovery")), browser }))
}

async fn remove(
    State(options): State<Arc<Options>>,
    me: Myself,
    ctx: WriteContext,
    Path(method): Path<String>,
) -> Result<Json<Empty>, ApiError> {
    let account = editable(&options, &me).await?;
    let change = match method.as_str() {
        "password" => MethodChange::RemovePassword,
        "totp" if methods::requires_second_factor(&options) => return Err(methods::second_factor_required()),
        "totp" => MethodChange::RemoveTotp,
        _ if account.passkeys.iter().any(|key| key.id == method) => MethodChange::RemovePasskey(method),
        _ => return Err(ApiError::not_found(format!("you have no passkey with the ID {method:?}"))),
    };
    write(&options, ctx.0, ACTION, edit(&me, vec![change])).await?;
    announce(&options, &me).await;
    Ok(Json(Empty {}))
}

fn edit(me: &Myself, changes: Vec<MethodChange>) -> PeopleEdit {
    PeopleEdit::Account(AccountEdit::Change { user: me.user.id, changes, session: me.session.id.clone() }.into())
}

async fn announce(options: &Options, me: &Myself) {
    let text = format!(
        "The change came from {}. If it wasn't you, ask an admin to reset your account.\n\n{}\n",
        me.ip,
        console_url(options, "/account")
    );
    mail::notify(options, &me.user, "Your sign-in methods were changed", &text);
    revoked_everywhere(options).await;
}

async fn end_session(
    State(options): State<Arc<Options>>,
    me: Myself,
    ctx: WriteContext,
    Path(id): Path<String>,
) -> Result<Json<Empty>, ApiError> {
    me.require_recent_sign_in(&options)?;
    if options.cluster.linearizable().await?.console_session(&id).is_none_or(|other| other.kind != me.session.kind) {
        return Err(ApiError::not_found(format!("you have no session with the ID {id:?}")));
    }
    console::end_session(&options, ctx, id).await
}

async fn link(
    State(options): State<Arc<Options>>,
    me: Myself,
    ctx: WriteContext,
    Body(credentials): Body<Credentials, MAX_BODY>,
) -> Result<Json<Empty>, ApiError> {
    me.require_recent_sign_in(&options)?;
    let edit = match credentials.verify(&options, me.ip).await? {
        Verdict::Proven(_, Proof::Password { factor: SecondFactor::None, .. })
            if methods::requires_second_factor(&options) =>
        {
            return Err(methods::second_factor_required());
        }
        Verdict::Proven(user, proof) => AccountEdit::Link { from: me.user.id, into: user.id, proof },
        Verdict::NeedsCode => return Err(ApiError::bad_request("also enter the code from your authenticator app")),
        Verdict::Wrong(reason) => return Err(ApiError::bad_request(reason)),
    };
    write(&options, ctx.0, "linking the accounts", PeopleEdit::Account(edit.into())).await?;
    Ok(Json(Empty {}))
}
