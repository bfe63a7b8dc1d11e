//! Rate-limits, per client address, the page requests that require a round trip to the leader.

use axum::Router;
use axum::extract::{Request, State};
use axum::http::{HeaderValue, StatusCode, header};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::Response;
use quorumscale_cluster::Cluster;
use quorumscale_limits::{FailureLimiter, Limits, SourceNetwork};
use quorumscale_operations::app_sign_in::SIGN_IN_PATH;
#[allow(clippy::disallowed_types, reason = "runs before a tailnet is selected")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_state::tailnets::Claim;
use quorumscale_state::{AuthId, LoginDecision, SshVerdict};
use quorumscale_web::ClientIp;
use quorumscale_web::error::error_page;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;

struct PageLimiter {
    cluster: Cluster,
    /// Limits requests for auth IDs that are not in this replica's state.
    unknown: FailureLimiter,
    /// Limits requests for pending logins and SSH checks. The budget is separate so that a client that guesses IDs
    /// cannot lock others behind the same address out of valid links.
    waiting: FailureLimiter,
    /// Limits sign-ins to applications.
    sign_ins: FailureLimiter,
}

/// Applies the rate limit to the pages for logins, SSH checks and applications.
pub fn limited<S: Clone + Send + Sync + 'static>(pages: Router<S>, cluster: Cluster, limits: Limits) -> Router<S> {
    let budget = || FailureLimiter::new(limits.lookups_per_minute);
    let limiter = Arc::new(PageLimiter { cluster, unknown: budget(), waiting: budget(), sign_ins: budget() });
    pages.layer(from_fn_with_state(limiter, count))
}

async fn count(State(pages): State<Arc<PageLimiter>>, request: Request, next: Next) -> Response {
    let budget = match pages.budget(&request) {
        Some(budget) => budget,
        None => return next.run(request).await,
    };
    let ip = request.extensions().get::<ClientIp>().map_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED), |client| client.0);
    let source = SourceNetwork::of(ip);
    if let Some(wait) = budget.wait(source) {
        return rate_limited("login links", wait);
    }
    budget.spend(source);
    next.run(request).await
}

impl PageLimiter {
    /// Returns the budget to charge for the request, or `None` if the local state is enough to serve it.
    fn budget(&self, request: &Request) -> Option<&FailureLimiter> {
        if request.uri().path() == SIGN_IN_PATH {
            return Some(&self.sign_ins);
        }
        let id: AuthId = request.uri().path().rsplit('/').next()?.parse().ok()?;
        if request.uri().query() == Some("state") {
            return None;
        }
        let root = self.cluster.view();
        let view = root.claimant(&Claim::Request(id.clone())).and_then(|id| root.of_tailnet(id)).unwrap_or(&root);
        let is_pending = view.login(&id).map(|login| login.verdict == LoginDecision::Waiting);
        match is_pending.or_else(|| view.ssh_check(&id).map(|check| check.verdict == SshVerdict::Waiting)) {
            None => Some(&self.unknown),
            Some(true) => Some(&self.waiting),
            Some(false) => None,
        }
    }
}

pub fn rate_limited(subject: &str, wait: Duration) -> Response {
    quorumscale_util::work::count_refusal("login pages");
    let seconds = wait.as_secs() + 1;
    let reason = format!("Too many {subject} were opened from your address. Reload this page in {seconds} seconds.");
    let mut response = error_page(StatusCode::TOO_MANY_REQUESTS, &reason);
    response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from(seconds));
    response
}
