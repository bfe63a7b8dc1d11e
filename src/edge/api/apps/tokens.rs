//! The tokens with which scripts and mobile apps open an application.

use crate::Options;
use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::request::{ReadState, id};
use crate::route::operation;
use crate::types::Empty;
use axum::extract::{Path, State};
use quorumscale_admin::apps::tokens::{self, AppTokens, NewAppToken, Terms};
use quorumscale_admin::auth::Myself;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::formats;
use quorumscale_cluster::WriteContext;
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::Arc;

const SHOWN_ONCE: &str =
    "The full token is returned only in this response. Its user must have access to the application.";

pub(crate) fn operations() -> Vec<Operation> {
    vec![
        operation!(V1::listAppTokens, get, "/app-tokens", "Lists the tokens for applications", list),
        operation!(V1::createAppToken, post, "/app-tokens", "Creates a token for a user and an application", create)
            .audits(&["apptoken.create"])
            .description(SHOWN_ONCE)
            .errors(&[404, 409]),
        operation!(V1::revokeAppToken, delete, "/app-tokens/{prefix}", "Revokes a token for an application", revoke)
            .audits(&["apptoken.revoke"])
            .errors(&[404]),
    ]
}

pub(crate) fn own_operations() -> Vec<Operation> {
    vec![
        Operation::get("/account/app-tokens", "listOwnAppTokens", "Lists your tokens for applications", list_own),
        Operation::post("/account/app-tokens", "createOwnAppToken", "Creates a token for an application", create_own)
            .audits(&["apptoken.create"])
            .description(SHOWN_ONCE)
            .errors(&[404, 409]),
        Operation::delete(
            "/account/app-tokens/{prefix}",
            "revokeOwnAppToken",
            "Revokes one of your tokens",
            revoke_own,
        )
        .audits(&["apptoken.revoke"])
        .errors(&[404]),
    ]
}

#[derive(Deserialize, JsonSchema)]
struct OwnTokenRequest {
    /// The name of the application.
    app: String,
    #[serde(default)]
    description: String,
    /// When the token expires. The default is a year from now, and only an admin can choose a later time.
    #[serde(default)]
    #[schemars(with = "formats::Time")]
    expiration: Option<jiff::Timestamp>,
}

#[derive(Deserialize, JsonSchema)]
struct UserTokenRequest {
    /// The ID of the user whom the token identifies.
    #[schemars(with = "formats::Id")]
    user: String,
    #[serde(flatten)]
    terms: OwnTokenRequest,
}

impl OwnTokenRequest {
    fn of(self, user: quorumscale_state::UserId) -> Terms {
        Terms { app: self.app, user, description: self.description, expiration: self.expiration }
    }
}

async fn list(ReadState(view): ReadState) -> Json<AppTokens> {
    Json(tokens::all(&view, None))
}

async fn list_own(me: Myself, ReadState(view): ReadState) -> Json<AppTokens> {
    Json(tokens::all(&view, Some(me.user.id)))
}

async fn create(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Body(UserTokenRequest { user, terms }): Body<UserTokenRequest>,
) -> Result<Json<NewAppToken>, OperationError> {
    tokens::create(&options, ctx, terms.of(id("invalid user id", &user)?)).await.map(Json)
}

async fn create_own(
    State(options): State<Arc<Options>>,
    me: Myself,
    ctx: WriteContext,
    Body(terms): Body<OwnTokenRequest>,
) -> Result<Json<NewAppToken>, OperationError> {
    tokens::create(&options, ctx, terms.of(me.user.id)).await.map(Json)
}

async fn revoke(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path(token): Path<String>,
) -> Result<Json<Empty>, OperationError> {
    tokens::revoke(&options, ctx, &token, None).await?;
    Ok(Json(Empty {}))
}

async fn revoke_own(
    State(options): State<Arc<Options>>,
    me: Myself,
    ctx: WriteContext,
    Path(token): Path<String>,
) -> Result<Json<Empty>, OperationError> {
    tokens::revoke(&options, ctx, &token, Some(me.user.id)).await?;
    Ok(Json(Empty {}))
}
