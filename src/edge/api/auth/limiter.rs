//! Rate-limits invalid credentials per client address.

use super::headers::presented;
use crate::console;
use crate::gateway::claim_of;
use crate::rest::problem::ApiError;
use crate::v2::{oauth, token_exchange};
use axum::Router;
use axum::extract::{Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use quorumscale_admin::auth::PresentedKey;
use quorumscale_admin::error::OperationError;
use quorumscale_cluster::Cluster;
#[allow(clippy::disallowed_types, reason = "runs before a tailnet is selected")]
use quorumscale_cluster::tailnets::OpenTailnets;
use quorumscale_limits::{FailureLimiter, Limits, SourceNetwork};
use quorumscale_state::SecretHash;
use quorumscale_state::people::directory;
#[allow(clippy::disallowed_types, reason = "runs before a tailnet is selected")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_state::tailnets::Claim;
use quorumscale_web::ClientIp;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;

#[derive(Clone)]
struct FailureLimiters {
    cluster: Cluster,
    keys: Arc<FailureLimiter>,
}

/// Tracks the authentication attempts that remain for a request's source address. Added as a request extension for
/// handlers that read the credential from the body.
#[derive(Clone)]
pub struct AuthAttempts {
    keys: Arc<FailureLimiter>,
    source: SourceNetwork,
}

impl AuthAttempts {
    /// Returns true unless the address is over its limit.
    pub fn remain(&self) -> bool {
        self.keys.wait(self.source).is_none()
    }

    /// Awaits the response and counts an authentication failure against the address. Returns 429 instead if the
    /// credential is unknown to this replica and the address is over its limit.
    pub async fn count(&self, is_known: bool, response: impl Future<Output = Response>) -> Response {
        if !is_known && let Some(wait) = self.keys.wait(self.source) {
            return rate_limited(wait);
        }
        let response = if is_known { response.await } else { self.keys.attempt(self.source, response).await };
        if response.status() != StatusCode::UNAUTHORIZED {
            return response;
        }
        let wait = self.keys.wait(self.source);
        self.keys.spend(self.source);
        wait.map_or(response, rate_limited)
    }
}

/// Adds rate limiting to the network API ([`crate::authenticated`]). Keys known to this replica are never limited.
/// Other keys each cost a request to the leader, so they are rejected once their address has failed too often.
pub fn limited(api: Router, cluster: Cluster, limits: Limits) -> Router {
    let failures = FailureLimiters { cluster, keys: Arc::new(FailureLimiter::new(limits.failed_keys_per_minute)) };
    api.layer(axum::middleware::from_fn_with_state(failures, count))
}

async fn count(State(failures): State<FailureLimiters>, mut request: Request, next: Next) -> Response {
    let ip = request.extensions().get::<ClientIp>().map_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED), |client| client.0);
    let attempts = AuthAttempts { keys: failures.keys, source: SourceNetwork::of(ip) };
    request.extensions_mut().insert(attempts.clone());
    // These endpoints count their own attempts, because the credential may be in the body.
    let counts_itself = [oauth::PATH, token_exchange::PATH, console::SIGN_IN_PATH].contains(&request.uri().path())
        || request.uri().path().starts_with(crate::people::sign_in::ROOT);
    match is_known(&failures.cluster, request.headers()).filter(|_| !counts_itself) {
        Some(is_known) => attempts.count(is_known, next.run(request)).await,
        None => next.run(request).await,
    }
}

/// Returns whether this replica has the request's API key, session or OAuth client, or `None` if the request has no
/// credential. An imported key counts as unknown until its first use, because each guess requires a slow hash.
fn is_known(cluster: &Cluster, headers: &HeaderMap) -> Option<bool> {
    let view = cluster.view();
    let claim = view
        .has_hosted()
        .then(|| claim_of(headers).or_else(|| Some(Claim::ScimToken(SecretHash::of(&presented(headers)?).0))));
    let home = claim.flatten().and_then(|claim| Some(cluster.tailnets()?.open(view.claimant(&claim)?)));
    let cluster = home.as_ref().filter(|home| home.view().is_active()).unwrap_or(cluster);
    if !headers.contains_key(header::AUTHORIZATION) {
        return console::is_known(&cluster.view(), headers);
    }
    let Some(key) = presented(headers) else { return Some(false) };
    if let Some(token) = quorumscale_admin::auth::token::read(cluster, &key) {
        return Some(token.grant(&cluster.view()).is_some());
    }
    if directory::authenticate(&cluster.view(), SecretHash::of(&key)).is_some() {
        return Some(true);
    }
    let Some(key) = PresentedKey::parse(&key) else { return Some(false) };
    let view = cluster.view();
    Some(view.api_key_by_prefix(&key.prefix).is_some_and(|known| known.hash.slow().is_none()))
}

fn rate_limited(wait: Duration) -> Response {
    quorumscale_util::work::count_refusal("API keys");
    ApiError(OperationError::too_many_requests("too many invalid API keys from this address", wait)).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    #[tokio::test]
    async fn abandoned_attempt_still_counts() {
        let attempts =
            AuthAttempts { keys: Arc::new(FailureLimiter::new(1)), source: SourceNetwork::of([192, 0, 2, 1].into()) };
        let valid = async || attempts.count(false, async { StatusCode::OK.into_response() }).await.status();
        assert_eq!((valid().await, valid().await), (StatusCode::OK, StatusCode::OK));
        assert!(attempts.count(false, std::future::pending()).now_or_never().is_none());
        assert_eq!(valid().await, StatusCode::TOO_MANY_REQUESTS);
    }
}
