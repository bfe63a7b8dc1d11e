//! The rate and concurrency limits that every request on the network gets.

use axum::http::Method;
use quorumscale_admin::error::OperationError;
use quorumscale_limits::{OverLimit, Pacer, RequestLimiter, RequestLimits, RequestPermit};
use quorumscale_state::{Actor, TailnetId};
use quorumscale_util::work::Account;
use std::collections::{HashMap, HashSet};
use std::sync::{Arc, LazyLock, OnceLock};
use std::time::Duration;

/// Leaves room for bulk scripts, whose concurrent writes share a disk sync.
pub const OPERATOR: RequestLimits = RequestLimits { per_minute: 60_000, concurrent: 256 };

/// Leaves room for several console tabs that reload after each change.
const MEMBER: RequestLimits = RequestLimits { per_minute: 6_000, concurrent: 16 };

/// See [`Operation::expensive`](crate::rest::operation::Operation::expensive).
pub const EXPENSIVE: RequestLimits = RequestLimits { per_minute: 600, concurrent: 4 };

/// See [`Operation::bulky`](crate::rest::operation::Operation::bulky). With those that wait, it admits as many requests
/// as [`OPERATOR`].
pub const BULKY: RequestLimits = RequestLimits { concurrent: 32, ..OPERATOR };

/// All members of one hosted tailnet together, all its admins, or all its other callers. Its admins can create any
/// number of principals.
const HOSTED: RequestLimits = RequestLimits { per_minute: 12_000, concurrent: 16 };

/// The requests with a large body, each of which is held in memory several times.
const LARGE: RequestLimits = RequestLimits { concurrent: 4, ..OPERATOR };

/// Returns true if an operation takes access away. These have limits of their own, which other requests cannot use up.
pub(crate) fn is_removal(operation: &(String, Method)) -> bool {
    const VERBS: [&str; 10] = [
        ".delete",
        ".disable",
        ".disconnect",
        ".expire",
        ".offboard",
        ".reject",
        ".revoke",
        ".signout",
        ".unapprove",
        "policy.set",
    ];
    static REMOVALS: OnceLock<HashSet<(String, Method)>> = OnceLock::new();
    let removes = |action: &&str| VERBS.iter().any(|verb| action.ends_with(verb));
    let all = || crate::routing::declared().filter(|(_, it)| it.audit.actions().iter().any(removes));
    operation.1 == Method::DELETE
        || REMOVALS.get_or_init(|| all().map(|(path, it)| (path, it.method)).collect()).contains(operation)
}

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
    large: RequestLimiter,
    tailnet: Option<TailnetLimiter>,
    /// The additional limits that operations declare.
    operations: HashMap<(String, Method), RequestLimiter>,
}

/// The limits that the principals of a hosted tailnet share.
struct TailnetLimiter {
    account: Arc<Account>,
    large: RequestLimiter,
    all: RequestLimiter,
}

impl PrincipalLimiter {
    pub fn new(account: Option<Arc<Account>>) -> Self {
        let limited = declared().iter().map(|(operation, limits)| (operation.clone(), RequestLimiter::new(*limits)));
        let is_hosted = account.is_some();
        // A principal can keep its slots by sending or reading slowly, so it never gets all of its tailnet's.
        let limiter = |own: RequestLimits, shared: RequestLimits| {
            let concurrent = if is_hosted { shared.concurrent * 3 / 4 } else { own.concurrent };
            RequestLimiter::new(RequestLimits { concurrent, ..own })
        };
        Self {
            tailnet: account.map(|account| TailnetLimiter {
                account,
                large: RequestLimiter::new(LARGE),
                all: RequestLimiter::new(HOSTED),
            }),
            large: limiter(LARGE, LARGE),
            operators: limiter(OPERATOR, HOSTED),
            members: limiter(MEMBER, HOSTED),
            operations: limited.collect(),
        }
    }

    /// Waits until a request may run.
    pub async fn admit(
        &self,
        actor: &Actor,
        is_admin: bool,
        method: &Method,
        path: &str,
        is_large: bool,
    ) -> Result<Vec<RequestPermit>, OperationError> {
        let is_member = matches!(actor, Actor::Member(_));
        let own = if is_member { &self.members } else { &self.operators };
        let operation = (path.to_owned(), crate::routing::declared_method(method));
        let (is_removal, mut permits) = (is_removal(&operation), Vec::new());
        let tailnet = self.tailnet.as_ref();
        let account = tailnet.map(|tailnet| &tailnet.account);
        // The narrower limits come first, so that a request in their queues holds up no other requests.
        let limiters = [
            (self.operations.get(&operation), false),
            (is_large.then_some(&self.large), false),
            (Some(own), false),
            (tailnet.filter(|_| is_large).map(|tailnet| &tailnet.large), true),
            (tailnet.map(|tailnet| &tailnet.all), true),
        ];
        for (limiter, is_shared) in limiters {
            let Some(limiter) = limiter else { continue };
            let refuse = |limit| refusal(if is_shared { "this tailnet has" } else { "you have" }, limit);
            let caller = ((!is_shared).then(|| actor.to_string()), is_member, is_shared && is_admin, is_removal);
            let permit = limiter.admit(caller).await;
            permits.push(permit.map_err(|limit| match account {
                Some(account) => account.charging(|| refuse(limit)),
                None => refuse(limit),
            })?);
        }
        account.inspect(|account| account.count(|usage| usage.requests += 1));
        Ok(permits)
    }
}

/// Rate-limits a hosted tailnet's large bodies, because parsing them uses shared CPU time. Removals have their own budget.
pub(crate) async fn admit_body(
    tailnet: Option<TailnetId>,
    bytes: usize,
    is_removal: bool,
) -> Result<(), OperationError> {
    /// Only the limit on requests covers smaller bodies, so a tailnet can always revoke access, and unauthenticated
    /// callers cannot use up its budget.
    const SMALL: usize = 32 << 10;
    const MAX_WAIT: Duration = Duration::from_secs(5);
    static PARSED: LazyLock<Pacer<(TailnetId, bool)>> = LazyLock::new(|| Pacer::new(Duration::from_secs(30)));
    let Some(tailnet) = tailnet.filter(|id| !id.is_default() && bytes > SMALL) else { return Ok(()) };
    let wait = PARSED.reserve((tailnet, is_removal), bytes as f64, f64::from(1 << 20), MAX_WAIT).map_err(|wait| {
        quorumscale_util::work::count_refusal("API requests");
        OperationError::too_many_requests("this tailnet is limited to 1 MiB of large requests per second", wait)
    })?;
    tokio::time::sleep(wait).await;
    Ok(())
}

/// Returns the error for a request over a limit. `subject` is the start of its sentence.
pub fn refusal(subject: &str, limit: OverLimit) -> OperationError {
    quorumscale_util::work::count_refusal("API requests");
    OperationError::too_many_requests(&format!("{subject} {limit}"), limit.wait())
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    #[tokio::test]
    async fn slow_callers_leave_slots_for_others_in_their_tailnet() {
        for (is_large, slots) in [(false, HOSTED.concurrent), (true, LARGE.concurrent)] {
            let limiter = PrincipalLimiter::new(Some(Account::hosted(1)));
            let take_all = |name: &str, is_admin| -> Vec<_> {
                let actor = Actor::Operator(name.into());
                let admit = || limiter.admit(&actor, is_admin, &Method::GET, "/api/v1/user", is_large);
                std::iter::from_fn(|| tokio::task::unconstrained(admit()).now_or_never()?.ok()).collect()
            };
            let held = [take_all("auditor", false), take_all("other", false), take_all("admin", true)];
            assert_eq!(held.each_ref().map(Vec::len), [slots * 3 / 4, slots / 4, slots * 3 / 4]);
        }
    }

    #[tokio::test]
    async fn large_bodies_use_up_only_their_own_tailnets_budget() {
        let [busy, other] = [1, 2].map(|n| Some(TailnetId(TailnetId::HOSTED.end - n)));
        assert!(admit_body(busy, 60 << 20, false).await.is_ok());
        assert!(admit_body(busy, 1 << 20, false).await.is_err());
        assert!(admit_body(busy, 1 << 20, true).await.is_ok());
        for (tailnet, bytes) in [(busy, 100), (other, 1 << 20), (Some(TailnetId::DEFAULT), 60 << 20)] {
            assert!(admit_body(tailnet, bytes, false).await.is_ok());
        }
    }
}
