//! `POST /api/v2/oauth/token-exchange`: a workload exchanges a token from its own issuer for an API token.
//!
//! The request needs no other credential. Its `Authorization` header is ignored, because `tailscale up` sends one with
//! an empty name and password.

use super::oauth::{TokenError, TokenRequest, respond};
use crate::auth::{AuthAttempts, WorkloadError, WorkloadVerifier};
use crate::gateway::TailnetApi;
use axum::Router;
use axum::extract::{Extension, Request};
use axum::http::StatusCode;
use axum::response::Response;
use axum::routing::post;
use quorumscale_admin::auth::Authenticator;
use quorumscale_admin::auth::token::Workload;
use quorumscale_state::FederatedIdentity;
use std::sync::Arc;

/// The path of the endpoint.
pub const PATH: &str = "/api/v2/oauth/token-exchange";

/// The maximum size of the form, in bytes. Tokens with many groups take several kilobytes.
const MAX_FORM: usize = 32 << 10;

struct Exchanger<'a> {
    authenticator: &'a Authenticator,
    verifier: &'a WorkloadVerifier,
}

/// Returns a router for the endpoint.
pub fn router() -> Router {
    Router::new().route(PATH, post(endpoint))
}

/// Exchanges a token. Failures are rate-limited by source address, but valid tokens are exempt, because many jobs may
/// share an address.
async fn endpoint(
    Extension(api): Extension<Arc<TailnetApi>>,
    attempts: Option<Extension<AuthAttempts>>,
    request: Request,
) -> Result<Response, TokenError> {
    let form = TokenRequest::read(MAX_FORM, request).await?;
    let exchanger = Exchanger { authenticator: &api.authorizer.authenticator, verifier: &api.verifier };
    let is_known = exchanger.authenticator.cluster().view().federated_identity(&form.client_id).is_some();
    Ok(respond(attempts, is_known, exchanger.exchange(&form)).await)
}

impl Exchanger<'_> {
    async fn exchange(&self, form: &TokenRequest) -> Result<Response, TokenError> {
        // `tailscale up` sends the token as an authorization code grant without a code.
        if !["", "authorization_code"].contains(&form.grant_type.as_str()) {
            return Err(TokenError::bad_request("unsupported_grant_type", "send only client_id and jwt"));
        }
        if form.client_id.is_empty() || form.jwt.is_empty() {
            return Err(TokenError::bad_request("invalid_request", "the form must contain client_id and jwt"));
        }
        let identity = self.authenticator.federated_identity(&form.client_id).await;
        let identity =
            identity.map_err(|error| TokenError::of_lookup(&error, "no federated identity has this client ID"))?;
        let FederatedIdentity { id, trust, trust_version, settings, .. } = &*identity;
        // Tokens that are read from a file often end with a newline.
        let subject = self.verifier.verify(trust, form.jwt.trim()).await.map_err(|error| {
            tracing::info!(identity = id, %error, "rejected token exchange");
            match error {
                WorkloadError::IssuerUnavailable => TokenError::unavailable(StatusCode::SERVICE_UNAVAILABLE, &error),
                _ => TokenError::invalid_client(&error.to_string()),
            }
        })?;
        let workload = Workload { subject: subject.clone(), trust_version: *trust_version, job: rand::random() };
        let response =
            form.issue(self.authenticator.cluster(), (id, 0), &settings.scopes, &settings.tags, Some(workload))?;
        tracing::info!(identity = id, subject, "exchanged workload token");
        Ok(response)
    }
}
