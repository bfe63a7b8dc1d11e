//! The issuer and signing key of nodes' ID tokens.

use crate::Options;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::request::ReadState;
use crate::route::operation;
use axum::extract::State;
use quorumscale_admin::error::OperationError;
use quorumscale_admin::id_tokens;
use quorumscale_cluster::WriteContext;
use quorumscale_state::State as View;
use schemars::JsonSchema;
use serde::Serialize;
use std::sync::Arc;

/// Returns the operations on the issuer.
pub fn operations() -> Vec<Operation> {
    vec![
        operation!(V1::getIdTokenIssuer, get, "/id-tokens", "Shows the issuer and signing key of ID tokens", show),
        operation!(
            V1::rotateIdTokenKey,
            post,
            "/id-tokens/rotate-key",
            "Replaces the key that signs ID tokens",
            rotate
        )
        .audits(&["idtoken.rotate"])
        .description("The previous key is removed from the published key set immediately."),
    ]
}

#[derive(JsonSchema, Serialize)]
struct IdTokenIssuer {
    /// The `iss` claim of every token. The discovery document is at `/.well-known/openid-configuration` below it.
    issuer: String,
    /// Absent until a token or the key set is first requested.
    #[serde(skip_serializing_if = "Option::is_none")]
    key: Option<IdTokenSigningKey>,
}

#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
struct IdTokenSigningKey {
    /// `RS256` or `ES256`.
    algorithm: String,
    created_at: String,
    /// The `kid` in tokens and in the key set.
    id: String,
}

async fn show(State(options): State<Arc<Options>>, ReadState(view): ReadState) -> Json<IdTokenIssuer> {
    Json(describe(&options, &view))
}

async fn rotate(State(options): State<Arc<Options>>, ctx: WriteContext) -> Result<Json<IdTokenIssuer>, OperationError> {
    id_tokens::rotate_key(&options, ctx).await?;
    Ok(Json(describe(&options, &options.cluster.view())))
}

fn describe(options: &Options, view: &View) -> IdTokenIssuer {
    let key = view.id_token_key().map(|key| IdTokenSigningKey {
        algorithm: key.algorithm.clone(),
        created_at: key.created.to_string(),
        id: key.id.clone(),
    });
    IdTokenIssuer { issuer: quorumscale_operations::id_token::url(view, options.server_url.get()), key }
}
