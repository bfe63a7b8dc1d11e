//! The rate and concurrency limits that every request on the network gets.

use crate::rest::problem::ApiError;
use axum::http::Method;
use quorumscale_limits::{OverLimit, RequestLimiter, RequestLimits, RequestPermit};
use quorumscale_state::Actor;
use std::collections::HashMap;

/// Leaves room for bulk scripts, whose concurrent writes share a disk sync.
pub const OPERATOR: RequestLimits = RequestLimits { per_minute: 60_000, concurrent: 256 };

/// Leaves room for several console tabs that reload after each change.
const MEMBER: RequestLimits = RequestLimits { per_minute: 6_000, concurrent: 16 };

/// See [`Operation::expensive`](crate::rest::operation::Operation::expensive).
pub const EXPENSIVE: RequestLimits = RequestLimits { per_minute: 600, concurrent: 4 };

/// Limits each principal, whichever of its sessions and tokens it uses.
pub(super) struct PrincipalLimiter {
    operators: RequestLimiter,
    members: RequestLimiter,
    /// The additional limits that operations declare.
    operations: HashMap<(String, Method), RequestLimiter>,
}

impl PrincipalLimiter {
    pub fn new() -> Self {
        let limited = crate::routing::declared()
            .filter_map(|(path, operation)| Some(((path, operation.method), RequestLimiter::new(operation.limits?))));
        Self {
            operators: RequestLimiter::new(OPERATOR),
            members: RequestLimiter::new(MEMBER),
            operations: limited.collect(),
        }
    }

    /// Waits until a request may run.
    pub async fn admit(&self, actor: &Actor, method: &Method, path: &str) -> Result<Vec<RequestPermit>, ApiError> {
        let shared = if matches!(actor, Actor::Member(_)) { &self.members } else { &self.operators };
        let own = self.operations.get(&(path.to_owned(), crate::routing::declared_method(method)));
        let mut permits = Vec::new();
        // The operation's own limit comes first, so that its queue doesn't hold up the principal's other requests.
        for limiter in own.into_iter().chain([shared]) {
            permits.push(limiter.admit(actor.to_string()).await.map_err(|limit| refusal("you have", limit))?);
        }
        Ok(permits)
    }
}

/// Returns the error for a request over a limit. `subject` is the start of its sentence.
pub fn refusal(subject: &str, limit: OverLimit) -> ApiError {
    metrics::counter!("quorumscale_limited_total", "what" => "API requests").increment(1);
    ApiError::too_many_requests(&format!("{subject} {limit}"), limit.wait())
}
