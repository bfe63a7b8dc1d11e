//! The rate and concurrency limits that every request on the network gets.

use axum::http::Method;
use quorumscale_admin::error::OperationError;
use quorumscale_limits::{OverLimit, Pacer, RequestLimiter, RequestLimits, RequestPermit};
use quorumscale_state::{Actor, TailnetId};
use std::collections::HashMap;
use std::sync::{LazyLock, OnceLock};
use std::time::Duration;

/// Leaves room for bulk scripts, whose concurrent writes share a disk sync.
pub const OPERATOR: RequestLimits = RequestLimits { per_minute: 60_000, concurrent: 256 };

/// Leaves room for several console tabs that reload after each change.
const MEMBER: RequestLimits = RequestLimits { per_minute: 6_000, concurrent: 16 };

/// See [`Operation::expensive`](crate::rest::operation::Operation::expensive).
pub const EXPENSIVE: RequestLimits = RequestLimits { per_minute: 600, concurrent: 4 };

/// All callers in one hosted tailnet together. Its admins can create any number of principals.
const HOSTED: RequestLimits = RequestLimits { per_minute: 12_000, concurrent: 16 };

/// The operations that declare additional limits.
fn declared() -> &'static [((String, Method), RequestLimits)] {
    static DECLARED: OnceLock<Vec<((String, Method), RequestLimits)>> = OnceLock::new();
    DECLARED.get_or_init(|| {
        let declared = crate::routing::declared();
        declared.filter_map(|(path, operation)| Some(((path, operation.method), operation.limits?))).collect()
    })
}

/// Limits each principal, whichever of its sessions and tokens it uses.
pub(super) struct PrincipalLimiter {
    operators: RequestLimiter,
    members: RequestLimiter,
    tailnet: Option<RequestLimiter>,
    /// The additional limits that operations declare.
    operations: HashMap<(String, Method), RequestLimiter>,
}

impl PrincipalLimiter {
    pub fn new(is_hosted: bool) -> Self {
        let limited = declared().iter().map(|(operation, limits)| (operation.clone(), RequestLimiter::new(*limits)));
        Self {
            tailnet: is_hosted.then(|| RequestLimiter::new(HOSTED)),
            operators: RequestLimiter::new(OPERATOR),
            members: RequestLimiter::new(MEMBER),
            operations: limited.collect(),
        }
    }

    /// Waits until a request may run.
    pub async fn admit(
        &self,
        actor: &Actor,
        method: &Method,
        path: &str,
    ) -> Result<Vec<RequestPermit>, OperationError> {
        let shared = if matches!(actor, Actor::Member(_)) { &self.members } else { &self.operators };
        let own = self.operations.get(&(path.to_owned(), crate::routing::declared_method(method)));
        let mut permits = Vec::new();
        // The operation's own limit comes first, so that its queue doesn't hold up the principal's other requests.
        for limiter in own.into_iter().chain([shared]) {
            permits.push(limiter.admit(actor.to_string()).await.map_err(|limit| refusal("you have", limit))?);
        }
        if let Some(limiter) = &self.tailnet {
            permits.push(limiter.admit(()).await.map_err(|limit| refusal("this tailnet has", limit))?);
        }
        Ok(permits)
    }
}

/// Rate-limits a hosted tailnet's large bodies, because parsing them uses shared CPU time.
pub(crate) async fn admit_body(tailnet: Option<TailnetId>, bytes: usize) -> Result<(), OperationError> {
    /// Only the limit on requests covers smaller bodies, so a tailnet can always revoke access, and unauthenticated
    /// callers cannot use up its budget.
    const SMALL: usize = 32 << 10;
    const MAX_WAIT: Duration = Duration::from_secs(5);
    static PARSED: LazyLock<Pacer<TailnetId>> = LazyLock::new(|| Pacer::new(Duration::from_secs(30)));
    let Some(tailnet) = tailnet.filter(|id| !id.is_default() && bytes > SMALL) else { return Ok(()) };
    let wait = PARSED.reserve(tailnet, bytes as f64, f64::from(1 << 20), MAX_WAIT).map_err(|wait| {
        metrics::counter!("quorumscale_limited_total", "what" => "API requests").increment(1);
        OperationError::too_many_requests("this tailnet is limited to 1 MiB of large requests per second", wait)
    })?;
    tokio::time::sleep(wait).await;
    Ok(())
}

/// Returns the error for a request over a limit. `subject` is the start of its sentence.
pub fn refusal(subject: &str, limit: OverLimit) -> OperationError {
    metrics::counter!("quorumscale_limited_total", "what" => "API requests").increment(1);
    OperationError::too_many_requests(&format!("{subject} {limit}"), limit.wait())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn large_bodies_use_up_only_their_own_tailnets_budget() {
        let [busy, other] = [1, 2].map(|n| Some(TailnetId(TailnetId::HOSTED.end - n)));
        assert!(admit_body(busy, 60 << 20).await.is_ok());
        assert!(admit_body(busy, 1 << 20).await.is_err());
        for (tailnet, bytes) in [(busy, 100), (other, 1 << 20), (Some(TailnetId::DEFAULT), 60 << 20)] {
            assert!(admit_body(tailnet, bytes).await.is_ok());
        }
    }
}
