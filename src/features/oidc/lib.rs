//! Login through an identity provider (OpenID Connect Core 1.0, authorization code flow).
//!
//! A client that needs a login or an SSH check shows its user a page of this server, `/register/{id}` or `/auth/{id}`.
//! The page redirects to the provider, the browser returns to `/oidc/callback`, and the user confirms the request. The
//! console uses the same flow at `/console/login`. Each step may reach a different replica, so the browser carries the
//! state between steps in encrypted form. The routes and pages are in `quorumscale-pages`.
//!
//! | Module | Contents |
//! |---|---|
//! | `login`, `error` | the steps of a login, and their errors |
//! | `used_attempts` | replay protection for the encrypted state that the browser carries |
//! | `provider`, `grant_error` | discovery, the token endpoint, signing keys and user information |
//! | `claims` | the user's profile and groups in a token that `quorumscale-jwt` has verified |
//! | `access_rules` | the `allowed_*` lists |
//! | `user_access` | a user's groups and role |
//! | `refresh`, `refresh_retries`, `refusals`, `refresh_health` | periodic checks with refresh tokens, their failures, and their metrics |
//! | `role_review` | revokes roles that the settings no longer grant |
//! | `stored_names` | applies `trust_usernames` to names from earlier releases |
//!
//! # How a provider's groups reach the policy
//!
//! Paths are relative to `src/`.
//!
//! 1. `oidc/claims.rs` reads the claim named by `groups_claim` from the ID token and the user information.
//! 2. `oidc/user_access.rs` renames each group to `group:NAME@PROVIDER` and derives the user's role.
//! 3. A login (`oidc/login/mod.rs`) or a periodic refresh (`oidc/refresh.rs`) writes both with
//!    [`Command::SetUserAccess`](quorumscale_state::Command::SetUserAccess). Every replica then has them in the user's
//!    [`UserAccess`](quorumscale_state::UserAccess).
//! 4. `PolicyUser::of` in `policy/tailnet.rs` copies the groups into the policy's view of the user on every change.
//! 5. `policy/selector.rs` compiles a `group:NAME@PROVIDER` that the policy does not define to
//!    `Selector::ProviderGroup`, and `Selectors::for_user` sets that selector for the personal nodes of each member.
//!
//! `tagOwners` ([`Policy::may_own`](quorumscale_policy::Policy::may_own)) and `autoApprovers`
//! (`policy/auto_approvers.rs`) check the same list of groups directly.

#![forbid(unsafe_code)]

mod access_rules;
mod claims;
mod error;
#[cfg(test)]
mod fuzz_tests;
mod grant_error;
mod login;
mod provider;
mod provider_report;
mod refresh;
mod refresh_health;
mod refresh_retries;
mod refusals;
mod role_review;
mod stored_names;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
mod used_attempts;
mod user_access;

pub use access_rules::AccessDenied;
pub use error::{LoginError, LoginFailure};
pub use login::{
    CallbackOutcome, CallbackParams, Cookie, Cookies, LoginPurpose, LoginRedirect, PendingRequest, RegisteredMachine,
};
pub use provider_report::{report_hosted_providers, report_providers};
pub use role_review::{are_roles_agreed, demotes_last_admin, omitted_admins, revoke_unlisted_roles};

use provider::{Provider, ProviderClient};
use quorumscale_cluster::Cluster;
use quorumscale_cluster::crashes::{restarting, spawn_restarting};
use quorumscale_config::{ClientSecret, WhenUnavailable};
use quorumscale_jwt::excerpt;
use quorumscale_limits::{FailureLimiter, Limits};
use quorumscale_operations::seal::{self, StateSealer};
use quorumscale_policy::CompiledPolicies;
use quorumscale_util::live::Live;
use quorumscale_util::sensitive::Sensitive;
use quorumscale_util::supervisor::spawn_until;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

/// How long startup waits for a required provider.
const START_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a settings change waits for a new provider to respond.
const CHECK_TIMEOUT: Duration = Duration::from_secs(2);
/// The maximum number of logins that contact a provider concurrently. Further logins are asked to retry.
const MAX_PROVIDER_REQUESTS: usize = 64;

/// An error that prevents the server from starting.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error("oidc.client_secret_path: {path}: {reason}")]
    Secret { path: PathBuf, reason: String },
    #[error(
        "oidc.issuer {issuer:?}: {reason}. To start anyway and retry in the background, set \
         oidc.only_start_if_oidc_is_available to false"
    )]
    Unavailable { issuer: String, reason: String },
}

/// The parts of the server that logins depend on.
#[derive(Clone)]
pub struct Environment {
    pub cluster: Cluster,
    pub policies: Arc<CompiledPolicies>,
    /// This replica's URL, without a trailing slash. The provider redirects browsers back to it.
    pub server_url: Live<String>,
    pub limits: Limits,
}

/// A configured provider. Discovery can begin before the cluster is available.
pub struct DiscoveredProvider {
    rules: quorumscale_config::Oidc,
    secret: Sensitive<String>,
    provider: Arc<Provider>,
    /// The reason for the most recent failed or refused refresh on this replica.
    last_refresh_failure: arc_swap::ArcSwapOption<String>,
    /// Locked by the task that refreshes the users, and shared with the provider's earlier settings. Some providers
    /// revoke a user's tokens if one is sent twice.
    term: Arc<tokio::sync::Mutex<Option<refresh::Term>>>,
}

/// Handles logins through the configured identity providers.
pub struct Oidc {
    /// Never empty.
    providers: Vec<DiscoveredProvider>,
    environment: Environment,
    /// Encrypts stored refresh tokens.
    refresh_tokens: StateSealer,
    /// Encrypts the `state` parameter.
    states: StateSealer,
    /// Encrypts the token in the confirmation form.
    confirmations: StateSealer,
    used: used_attempts::UsedAttempts,
    /// Rate-limits callbacks per client address.
    callback_limiter: FailureLimiter,
    provider_requests: Semaphore,
    is_retired: AtomicBool,
}

/// Returns the client secret. When reading a file, strips the byte order mark and trailing newline that editors add.
pub fn read_secret(secret: &ClientSecret) -> Result<Sensitive<String>, StartError> {
    match secret {
        ClientSecret::Text(secret) => Ok(secret.clone()),
        ClientSecret::File(path) => {
            let error = |reason: String| StartError::Secret { path: path.clone(), reason };
            let text = quorumscale_util::text_file::read(path).map(Sensitive::new).map_err(|e| error(e.to_string()))?;
            Ok(Sensitive::new(text.trim().to_owned()))
        }
    }
}

/// Returns the reason why logins through a provider would fail, if a check without a user can find one. A hosted
/// tailnet's provider is only reached through its `guard`.
pub async fn provider_problem(
    rules: quorumscale_config::Oidc,
    server_url: String,
    tailnet: quorumscale_state::TailnetId,
    guard: Option<quorumscale_util::outbound::Outbound>,
) -> Option<String> {
    let idp = match DiscoveredProvider::undiscovered(&rules, guard.as_ref()) {
        Ok(idp) => idp,
        Err(error) => return Some(error.to_string()),
    };
    if let Some(problem) = idp.discovery_problem().await {
        return Some(problem);
    }
    let redirect_uri = login::redirect_uri(server_url.trim_end_matches('/'), tailnet);
    let client = idp.client();
    // A slow response is not evidence of a wrong setting.
    let checked = tokio::time::timeout(CHECK_TIMEOUT, idp.provider.check(&client, &redirect_uri)).await;
    checked.ok()?.err().map(|error| error.for_admin())
}

impl DiscoveredProvider {
    /// Reads the client secret, and waits for discovery if the provider is required at startup.
    pub async fn look(rules: &quorumscale_config::Oidc) -> Result<Self, StartError> {
        let idp = Self::undiscovered(rules, None)?;
        if rules.when_unavailable == WhenUnavailable::Refuse {
            let found = idp.provider.find_within(START_TIMEOUT).await;
            found.map_err(|e| StartError::Unavailable { issuer: rules.issuer.clone(), reason: e.to_string() })?;
        }
        Ok(idp)
    }

    /// Like [`Self::look`], for a hosted tailnet. Its admins must not reach the replica's files or networks.
    pub async fn look_through(
        rules: &quorumscale_config::Oidc,
        outbound: &quorumscale_util::outbound::Outbound,
    ) -> Result<Self, StartError> {
        let idp = Self::undiscovered(rules, Some(outbound))?;
        // The tailnet may have been idle until this login. After a failure, discovery continues in the background.
        _ = idp.provider.find_within(CHECK_TIMEOUT).await;
        Ok(idp)
    }

    fn undiscovered(
        rules: &quorumscale_config::Oidc,
        guard: Option<&quorumscale_util::outbound::Outbound>,
    ) -> Result<Self, StartError> {
        let provider = match (guard, &rules.client_secret) {
            (None, _) => Provider::new(&rules.issuer),
            (Some(guard), ClientSecret::Text(_)) => {
                Provider::with_clients(&rules.issuer, |limits| guard.client(limits))
            }
            (Some(_), ClientSecret::File(path)) => {
                return Err(StartError::Secret { path: path.clone(), reason: "store the secret itself".into() });
            }
        };
        Ok(Self {
            rules: rules.clone(),
            secret: read_secret(&rules.client_secret)?,
            provider: Arc::new(provider),
            last_refresh_failure: None.into(),
            term: Arc::default(),
        })
    }

    /// Continues the refreshes of the service that was started with the previous settings.
    pub fn succeeding(mut self, previous: Option<&Oidc>) -> Self {
        let same = previous.and_then(|oidc| oidc.providers.iter().find(|it| it.rules.issuer == self.rules.issuer));
        if let Some(same) = same {
            self.term = same.term.clone();
        }
        self
    }

    /// Attempts discovery, and returns the message for an admin if it fails.
    async fn discovery_problem(&self) -> Option<String> {
        self.provider.find_within(CHECK_TIMEOUT).await.err().map(|error| error.for_admin())
    }

    fn client(&self) -> ProviderClient<'_> {
        ProviderClient { id: &self.rules.client_id, secret: &self.secret, groups_claim: &self.rules.groups_claim }
    }
}

impl Oidc {
    /// Creates the login service, and spawns discovery and refresh tasks that run until `stop` is canceled.
    pub fn start(providers: Vec<DiscoveredProvider>, environment: Environment, stop: &CancellationToken) -> Arc<Self> {
        let oidc = Arc::new(Self {
            refresh_tokens: StateSealer::new(&environment.cluster, "refresh"),
            states: StateSealer::new(&environment.cluster, "state"),
            confirmations: StateSealer::new(&environment.cluster, "confirm"),
            used: used_attempts::UsedAttempts::default(),
            callback_limiter: FailureLimiter::new(
                u32::try_from(environment.limits.pending_logins_per_address).unwrap_or(u32::MAX),
            ),
            provider_requests: Semaphore::new(MAX_PROVIDER_REQUESTS),
            is_retired: AtomicBool::new(false),
            providers,
            environment,
        });
        for number in 0..oidc.providers.len() {
            let shared = oidc.clone();
            spawn_restarting(stop, &oidc.environment.cluster, "an identity provider's tasks", move |_| {
                let oidc = shared.clone();
                async move {
                    let idp = &oidc.providers[number];
                    futures::future::join(idp.provider.follow(), oidc.review_names(idp)).await;
                }
            });
            let (shared, stopped) = (oidc.clone(), stop.clone());
            let refreshes = restarting(&oidc.environment.cluster, "an identity provider's refreshes", move |_| {
                let (oidc, stop) = (shared.clone(), stopped.clone());
                async move { oidc.refresh_users(&oidc.providers[number], &stop).await }
            });
            spawn_until(stop, refreshes);
        }
        let (reporter, stopped) = (oidc.clone(), stop.clone());
        spawn_until(stop, async move {
            stopped.run_until_cancelled(reporter.report_refresh_health()).await;
        });
        oidc
    }

    /// Makes the logins that are waiting for a provider fail, because their settings have been replaced.
    pub fn retire(&self) {
        self.is_retired.store(true, Ordering::Relaxed);
    }

    fn is_retired(&self) -> bool {
        self.is_retired.load(Ordering::Relaxed)
    }

    /// Returns true if users must choose between providers.
    pub fn has_several_providers(&self) -> bool {
        self.providers.len() > 1
    }
}
