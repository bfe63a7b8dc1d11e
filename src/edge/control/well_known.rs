//! The public documents that other services read to verify ID tokens. They are served from the local state, so tokens
//! can still be verified while the cluster has no quorum.

use axum::extract::{Path, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Json, Router};
use quorumscale_cluster::tailnets::Opener;
use quorumscale_jwt::discovery;
use quorumscale_operations::id_token::{Issuer, Signer};
use quorumscale_state::TailnetId;
use serde_json::{Value, json};
use std::sync::Arc;

/// The path of the key set.
const KEYS_PATH: &str = "/.well-known/jwks.json";

/// The claims that a token can have.
const CLAIMS: [&str; 15] = [
    "iss",
    "sub",
    "aud",
    "exp",
    "iat",
    "nbf",
    "jti",
    "key",
    "addresses",
    "nid",
    "node",
    "domain",
    "tags",
    "user",
    "uid",
];

/// Returns a router for the discovery document and the key set.
pub fn router(issuer: Arc<Issuer>) -> Router {
    Router::new()
        .route(discovery::PATH, get(async |State(issuer): State<Arc<Issuer>>| respond(&issuer, metadata).await))
        .route(KEYS_PATH, get(async |State(issuer): State<Arc<Issuer>>| respond(&issuer, key_set).await))
        .with_state(issuer)
}

/// Like [`router`], for hosted tailnets. Each has a separate issuer at `/tailnets/ID`.
pub fn hosted_router(issuers: Opener<Arc<Issuer>>) -> Router {
    let document = |render: fn(&Signer) -> Value| {
        get(async move |State(issuers): State<Opener<Arc<Issuer>>>, Path(id): Path<u64>| {
            match issuers(TailnetId(id)).await.filter(|issuer| issuer.is_active()) {
                Some(issuer) => respond(&issuer, render).await,
                None => StatusCode::NOT_FOUND.into_response(),
            }
        })
    };
    Router::new()
        .route(&format!("/tailnets/{{id}}{}", discovery::PATH), document(metadata))
        .route(&format!("/tailnets/{{id}}{KEYS_PATH}"), document(key_set))
        .with_state(issuers)
}

fn metadata(Signer { url, key }: &Signer) -> Value {
    json!({
        "issuer": url,
        "jwks_uri": format!("{url}{KEYS_PATH}"),
        "response_types_supported": ["id_token"],
        "subject_types_supported": ["public"],
        "id_token_signing_alg_values_supported": [key.algorithm()],
        "claims_supported": CLAIMS,
    })
}

fn key_set(signer: &Signer) -> Value {
    json!({"keys": [signer.key.public_jwk()]})
}

async fn respond(issuer: &Issuer, document: fn(&Signer) -> Value) -> Response {
    match issuer.signer().await {
        // A short lifetime lets verifiers notice a replaced key soon.
        Ok(signer) => ([(header::CACHE_CONTROL, "max-age=60")], Json(document(&signer))).into_response(),
        Err(error) => {
            // The error may name replicas, which is not public information.
            tracing::info!(%error, "cannot serve the signing key for ID tokens");
            let text = "the signing key for ID tokens is unavailable: the cluster has no quorum or is being upgraded\n";
            (StatusCode::SERVICE_UNAVAILABLE, [(header::RETRY_AFTER, "5")], text).into_response()
        }
    }
}
