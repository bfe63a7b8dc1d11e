//! Authentication and authorization of the admin API and the console.
//!
//! | Module | Contents |
//! |---|---|
//! | `headers` | finds a request's credential, which [`quorumscale_admin::auth`] verifies |
//! | `federation` | verifies a workload's token against a federated identity |
//! | `members` | restricts members to their own resources |
//! | `lease` | stops a running request when its credential is revoked |
//! | `limiter` | rate-limits invalid credentials |
//! | `request_limits` | limits the rate and concurrency of each principal's requests |
//!
//! # Revocation
//!
//! The API attaches the caller's credential to each audited command (`src/cluster/write/caller.rs`), and the state
//! machine checks it when it applies the command. Rules that span commands follow the records that were written
//! (`run_with_effects`), so a new command cannot skip them.
//!
//! A revocation also deletes the sessions that it invalidates, so restoring the role later does not make those sessions
//! valid again. Uploads, downloads and event streams recheck their credential while they run
//! (`src/edge/api/auth/lease.rs`). Map streams and relay connections react to changes in their node's access.
//!
//! After you revoke a user, API key, OAuth client or session, no replica accepts the credential once the command has
//! returned. If a replica is unreachable, the command waits 1.25 seconds, after which that replica must consult a
//! quorum before it accepts any credential. Uploads, backup downloads and event streams that use the credential stop
//! within half a second. Without a quorum, only the admin socket and the outage sessions created through it work.
//!
//! An OAuth token cannot update or delete a client with a scope or tag that the token could not grant. Without the
//! scope `policy_file`, it also cannot give a node an address that the policy refers to.

mod federation;
pub mod headers;
mod lease;
mod limiter;
pub mod members;
pub mod request_limits;

use crate::gateway::{self, TailnetApi, Visit};
use crate::rest::operation::Reach;
use crate::rest::problem::ApiError;
use crate::rest::request::{AllowStale, SocketUser, peer_address};
use crate::routing::{permissions, reach};
use crate::tailnet::events;
use crate::{Options, ROOT, v2};
use axum::body::HttpBody;
use axum::extract::{Extension, MatchedPath, Request, State};
use axum::http::Extensions;
use axum::middleware::Next;
use axum::response::Response;
pub use federation::{WorkloadError, WorkloadVerifier};
use lease::{EndMode, Lease};
pub use limiter::{AuthAttempts, limited};
use members::MemberGuard;
use quorumscale_admin::auth::outage::OutageSessions;
use quorumscale_admin::auth::{Authenticator, Permission, Principal};
use quorumscale_admin::error::{ErrorKind, OperationError};
use quorumscale_cluster::journal::Journal;
use quorumscale_state::ReplicaId;
use request_limits::PrincipalLimiter;
use std::sync::Arc;
use std::time::Duration;

/// The response header with the age, in seconds, of the data that an outage session reads without a quorum.
const STALE_AGE_HEADER: &str = "x-quorumscale-stale-age";

/// The state of [`authorize`].
pub struct Authorizer {
    pub authenticator: Authenticator,
    members: MemberGuard,
    limiter: PrincipalLimiter,
    outage_sessions: OutageSessions,
    journal: Journal,
}

impl Authorizer {
    pub fn new(options: &Options) -> Self {
        Self {
            authenticator: Authenticator::new(options.cluster.clone()),
            members: MemberGuard::new(options.cluster.clone()),
            limiter: PrincipalLimiter::new(options.cluster.account().cloned()),
            outage_sessions: options.outage_sessions.clone(),
            journal: options.journal.clone(),
        }
    }

    /// Returns the age of this replica's data if it has no quorum.
    fn stale_age(&self) -> Option<Duration> {
        let cluster = self.authenticator.cluster();
        let has_quorum = *cluster.quorum().borrow();
        (!has_quorum).then(|| cluster.now().since(self.journal.current_as_of(&cluster.view())))
    }
}

/// Middleware for API requests that arrive over the network. Authenticates each request, applies its limits, checks its
/// permissions, and aborts it if its credential is revoked before it completes.
pub(crate) async fn authorize(
    Extension(api): Extension<Arc<TailnetApi>>,
    request: Request,
    next: Next,
) -> Result<Response, ApiError> {
    let (mut parts, body) = request.into_parts();
    let home = parts.extensions.remove::<Visit>().map(|visit| visit.0);
    let authorizer = &home.as_ref().unwrap_or(&api).authorizer;
    let mut principal = headers::principal(&mut parts, &authorizer.authenticator, &authorizer.outage_sessions).await?;
    let mut is_visit = false;
    if let Some(home) = &home {
        let visitor = principal.as_visitor().ok_or_else(|| gateway::not_a_member(&parts.headers))?;
        match reach(&parts) {
            Reach::Session => home.enter(&mut parts.extensions),
            _ => (principal, is_visit) = (visitor, true),
        }
    }
    // Without a matching path, the router responds with 404.
    let path = parts.extensions.get::<MatchedPath>().cloned();
    let needed = path.as_ref().map(|path| permissions(&parts.method, path.as_str())).unwrap_or_default();
    let (route, requester) = (path.as_ref().map_or("", MatchedPath::as_str), principal.actor.to_string());
    let (is_admin, is_large) = (principal.has(Permission::Administer), crate::scheduling::is_large(&body));
    let permits = authorizer.limiter.admit(&principal.actor, is_admin, &parts.method, route, is_large).await?;
    let lease = Lease::new(authorizer.authenticator.cluster().clone(), principal.clone());
    // The request may have waited for its turn.
    if !lease.is_valid() {
        return Err(revoked().into());
    }
    if let Some(path) = &path {
        check_version(&principal, path.as_str())?;
        principal.require(needed)?;
        if let Some(member) = principal.member() {
            authorizer.members.admit(member, needed, &mut parts).await?;
        }
    }
    let stale_age = if principal.is_outage_session() { authorizer.stale_age() } else { None };
    if stale_age.is_some() {
        parts.extensions.insert(AllowStale(true));
    }

    let tailnet = home.as_ref().filter(|_| !is_visit).unwrap_or(&api);
    parts.extensions.insert(tailnet.options.acting_as(principal.caller()));
    let from = peer_address(&parts.extensions);
    identify(&mut parts.extensions, principal, from);
    let mut response = crate::scheduling::run(
        &requester,
        permits,
        Request::from_parts(parts, lease.guard(body, EndMode::Abort)),
        next,
    )
    .await;
    if let Some(age) = stale_age {
        response.headers_mut().insert(STALE_AGE_HEADER, age.as_secs().into());
    }
    // A request that revokes its own credential still gets its response.
    if !response.status().is_success() && !lease.is_valid() {
        return Err(revoked().into());
    }
    Ok(match path {
        Some(path) if path.as_str().strip_prefix(ROOT) == Some(events::PATH) => {
            response.map(|body| lease.guard(body, EndMode::Close))
        }
        // Any response that is still being produced, such as a backup, ends with its credential.
        _ if needed == [Permission::TakeBackups] || response.body().size_hint().exact().is_none() => {
            response.map(|body| lease.guard(body, EndMode::Abort))
        }
        _ => response,
    })
}

fn revoked() -> OperationError {
    OperationError::new(ErrorKind::Unauthenticated, "your access was revoked during this request")
}

/// Middleware for requests on the Unix socket. The socket's file permissions control access, so every caller is an
/// admin.
pub(crate) async fn trust_socket(State(replica): State<ReplicaId>, mut request: Request, next: Next) -> Response {
    let user = request.extensions().get::<SocketUser>().map(|user| user.name());
    let mut principal = Principal::with_socket(replica, user);
    if let Some(options) = request.extensions_mut().get_mut::<Arc<Options>>() {
        if options.cluster.is_operator() {
            principal = principal.as_visitor().unwrap_or(principal);
        }
        *options = options.acting_as(principal.caller());
    }
    identify(request.extensions_mut(), principal, format!("socket of replica {replica}"));
    next.run(request).await
}

fn identify(extensions: &mut Extensions, principal: Principal, from: String) {
    extensions.insert(principal.origin(from));
    extensions.insert(principal);
}

/// Rejects tokens on `/api/v1`, whose responses are not divided by scope, and members on `/api/v2`, whose responses are
/// not filtered by owner.
fn check_version(principal: &Principal, path: &str) -> Result<(), OperationError> {
    match path.starts_with(v2::ROOT) {
        false if principal.grant().is_some() => {
            Err(OperationError::forbidden("OAuth tokens are only valid for /api/v2: use an API key"))
        }
        true if principal.member().is_some() => {
            Err(OperationError::forbidden("members cannot use /api/v2: ask an admin"))
        }
        _ => Ok(()),
    }
}
