//! `POST /machine/id-token`: a node requests a token that proves its identity to another service.

#[cfg(test)]
mod tests;

use super::ClientMachine;
use super::lookup_limiter::{LookupLimiter, RetryLater};
use super::node_lookup::now;
use axum::extract::{DefaultBodyLimit, State};
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use axum::{Extension, Json, Router};
use bytes::Bytes;
use http::{StatusCode, Uri, header};
use quorumscale_cluster::{Cluster, Unavailable};
use quorumscale_limits::{FailureLimiter, Limits};
use quorumscale_netmap::profile;
use quorumscale_operations::id_token::{Issuer, KeyError, Signer, Subject};
use quorumscale_state::{Authorized, Denied, Owner, State as View, Time};
use quorumscale_tailcfg::{MachineKey, NodeKey};
use serde::Deserialize;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::Duration;

/// How long a token is valid. Tokens cannot be revoked, and a node can request another at any time.
const LIFETIME: Duration = Duration::from_secs(5 * 60);
/// The maximum number of requests per machine on one replica. Each costs a linearizable read and a signature.
const REQUESTS_PER_MINUTE: u32 = 60;
/// The maximum length of an audience in bytes.
const MAX_AUDIENCE: usize = 512;
/// The maximum size of a request in bytes.
const MAX_REQUEST: usize = 4096;

/// Returns a router for the endpoint.
pub(super) fn router(cluster: &Cluster, issuer: Arc<Issuer>, limits: Limits) -> Router {
    let handler = TokenHandler {
        cluster: cluster.clone(),
        issuer,
        lookups: LookupLimiter::new(cluster, limits, "ID tokens"),
        requests: FailureLimiter::new(REQUESTS_PER_MINUTE),
    };
    Router::new()
        .route("/machine/id-token", post(endpoint))
        .layer(DefaultBodyLimit::max(MAX_REQUEST))
        .with_state(Arc::new(handler))
}

struct TokenHandler {
    cluster: Cluster,
    issuer: Arc<Issuer>,
    lookups: LookupLimiter,
    requests: FailureLimiter<MachineKey>,
}

/// The fields of `tailcfg.TokenRequest` that this server uses.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct TokenRequest {
    node_key: NodeKey,
    #[serde(default)]
    audience: String,
}

/// The reason that no token was issued. The client shows the message to its caller.
#[derive(Debug, thiserror::Error)]
enum IdTokenError {
    #[error("invalid ID token request: {0}")]
    Malformed(#[from] serde_json::Error),
    #[error("the audience must be a single line of 1 to {MAX_AUDIENCE} bytes")]
    Audience,
    /// The node key is unknown or belongs to another machine.
    #[error("node not found")]
    NodeNotFound,
    #[error(transparent)]
    Denied(#[from] Denied),
    #[error("a Funnel ingress cannot get ID tokens")]
    Ingress,
    #[error(transparent)]
    TooManyLookups(#[from] RetryLater),
    #[error("this node requested more than {REQUESTS_PER_MINUTE} ID tokens in a minute: try again in {0} seconds")]
    TooManyTokens(u64),
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
    #[error(transparent)]
    Key(#[from] KeyError),
}

async fn endpoint(
    State(handler): State<Arc<TokenHandler>>,
    Extension(peer): Extension<ClientMachine>,
    body: Bytes,
) -> Response {
    match handler.issue(&peer, &body).await {
        Ok(token) => Json(json!({"id_token": token})).into_response(),
        Err(error) => {
            tracing::debug!(machine = ?peer.machine_key, ip = %peer.ip, %error, "rejected ID token request");
            error.into_response()
        }
    }
}

impl TokenHandler {
    async fn issue(&self, peer: &ClientMachine, body: &[u8]) -> Result<String, IdTokenError> {
        let TokenRequest { node_key, audience } = serde_json::from_slice(body)?;
        if !(1..=MAX_AUDIENCE).contains(&audience.len()) || audience.contains(char::is_control) {
            return Err(IdTokenError::Audience);
        }
        self.lookups.record(peer)?;
        self.requests.try_spend(peer.machine_key).map_err(|wait| {
            quorumscale_util::work::count_refusal("ID tokens");
            IdTokenError::TooManyTokens(wait.as_secs() + 1)
        })?;
        // A local view could miss a revocation, and a token cannot be recalled.
        let view = self.cluster.linearizable().await?;
        let node = view.node_by_key(&node_key).filter(|node| node.machine_key == peer.machine_key);
        let (node, now) = (node.ok_or(IdTokenError::NodeNotFound)?, now(&view));
        if node.ingress {
            return Err(IdTokenError::Ingress);
        }
        let node = view.authorize(node, now)?;
        let Signer { url, key } = self.issuer.signer().await?;
        let mut claims = claims(&view, node, &url, &audience, now);
        if self.issuer.subject.get() == Subject::UniqueId {
            claims["sub"] = claims["unique_id"].clone();
        }
        let token = key.sign(&claims).map_err(KeyError::from)?;
        tracing::info!(node = %node.id, audience, jti = claims["jti"].as_str(), "issued ID token");
        Ok(token)
    }
}

/// Returns the claims that `tailcfg.TokenResponse` documents.
fn claims(view: &View, node: Authorized, issuer: &str, audience: &str, now: Time) -> Value {
    let seconds = |time: Time| time.0.div_euclid(1000);
    let expiry = node.expiry.map_or(now + LIFETIME, |end| end.min(now + LIFETIME));
    let url = issuer.parse::<Uri>().unwrap_or_default();
    let domain = url.host().unwrap_or_default();
    let mut claims = json!({
        "iss": issuer,
        "sub": view.domain_name(&node).unwrap_or_else(|| node.given_name.clone()),
        "aud": audience,
        "iat": seconds(now),
        "nbf": seconds(now),
        "exp": seconds(expiry),
        "jti": hex::encode(rand::random::<[u8; 16]>()),
        "key": node.node_key,
        "addresses": node.addresses().collect::<Vec<_>>(),
        "nid": node.id.0,
        // Another machine can get the same node ID after a restore.
        "unique_id": format!("node:{}:{}", node.id, hex::encode(&node.machine_key.0[..16])),
        "node": node.given_name,
        "domain": domain,
    });
    match &node.owner {
        Owner::Tags(tags) => claims["tags"] = tags.iter().map(|tag| format!("{domain}:{tag}")).collect(),
        Owner::User(user) => {
            claims["user"] = profile(view, *user).map(|profile| format!("{domain}:{}", profile.login_name)).into();
            claims["uid"] = user.0.into();
        }
    }
    claims
}

impl IntoResponse for IdTokenError {
    fn into_response(self) -> Response {
        let text = format!("{self}\n");
        let status = match self {
            Self::Malformed(_) | Self::Audience => StatusCode::BAD_REQUEST,
            Self::NodeNotFound => StatusCode::NOT_FOUND,
            Self::Denied(_) | Self::Ingress => StatusCode::FORBIDDEN,
            Self::TooManyLookups(RetryLater(seconds)) | Self::TooManyTokens(seconds) => {
                let retry_after = [(header::RETRY_AFTER, seconds.to_string())];
                return (StatusCode::TOO_MANY_REQUESTS, retry_after, text).into_response();
            }
            Self::Unavailable(_) | Self::Key(_) => StatusCode::SERVICE_UNAVAILABLE,
        };
        (status, text).into_response()
    }
}
