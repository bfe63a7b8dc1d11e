//! `GET /key`: returns the server's public keys (docs/contributing/protocol.md, "Server key").

use super::Shared;
use axum::Json;
use axum::extract::{Query, State};
use axum::response::{IntoResponse, Response};
use http::{HeaderMap, StatusCode, header};
use quorumscale_cluster::succession::{self, Carrier};
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;

/// The first capability version that supports Noise.
const FIRST_NOISE_VERSION: u32 = 39;
/// How long a replica without keys waits for them before it refuses a client. Each refusal lengthens the client's
/// backoff, also for its later attempts to connect.
pub const KEY_TIMEOUT: Duration = Duration::from_millis(1420);

#[derive(Deserialize)]
pub(super) struct Parameters {
    /// The client's capability version.
    v: Option<String>,
}

/// `tailcfg.OverTLSPublicKeyResponse`.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct ServerPublicKeys {
    legacy_public_key: String,
    public_key: Option<String>,
}

/// Returns the public keys. Errors use Headscale's wording. The keys never change, so this works without a quorum.
pub(super) async fn get(
    State(shared): State<Arc<Shared>>,
    Query(parameters): Query<Parameters>,
    headers: HeaderMap,
) -> Response {
    if let Some(claims) = headers.get(succession::HEADER) {
        succession::honor(&shared.cluster, Carrier::Request, claims.as_bytes());
    }
    let Some(version) = parameters.v.filter(|v| !v.is_empty()) else {
        return (StatusCode::BAD_REQUEST, "capability version must be set").into_response();
    };
    let Ok(version) = version.parse::<u32>() else {
        return (StatusCode::BAD_REQUEST, "capability version must be a number").into_response();
    };
    if version < FIRST_NOISE_VERSION {
        return StatusCode::OK.into_response();
    }
    // The server's own probes must not publish the key. Anyone who poses as one only receives less.
    let is_probe = headers.get(header::USER_AGENT).is_some_and(|agent| agent == "quorumscale-probe");
    if !is_probe {
        shared.cluster.request_noise_key().await;
        let mut applied = shared.cluster.applied();
        let initialized =
            async { while shared.cluster.view().server_keys().is_none() && applied.changed().await.is_ok() {} };
        _ = tokio::time::timeout(KEY_TIMEOUT, initialized).await;
    }
    let view = shared.cluster.view();
    let Some(keys) = view.server_keys() else {
        let text = "the cluster is not initialized yet: try again in a moment";
        return (StatusCode::SERVICE_UNAVAILABLE, [(header::RETRY_AFTER, "1")], text).into_response();
    };
    let claims = succession::claims(&shared.cluster, Carrier::Response).map(|claims| [(succession::HEADER, claims)]);
    let identity = succession::identity(&shared.cluster).map(|identity| [(succession::IDENTITY_HEADER, identity)]);
    let keys = Json(ServerPublicKeys {
        legacy_public_key: keys.legacy_public.to_string(),
        public_key: (!shared.cluster.withholds_noise_key()).then(|| keys.noise_public.to_string()),
    });
    (claims, identity, keys).into_response()
}
