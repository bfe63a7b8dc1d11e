//! Reports problems with discovery and refreshes in `cluster status` and in the metrics.

use super::refresh::tokens_of;
use super::refusals::Breaker;
use super::{DiscoveredProvider, Oidc};
use metrics::{describe_counter, describe_gauge, gauge};
use quorumscale_cluster::Concern;
use quorumscale_state::people::provider_id::id_prefixes;
use quorumscale_state::{RefreshToken, State, Time, User};
use std::sync::Arc;
use std::time::Duration;

const REPORT_INTERVAL: Duration = Duration::from_secs(2);
/// A user is stale after this many intervals without a successful refresh, or once a refresh is a day overdue.
const STALE_INTERVALS: u32 = 24;
const STALE_DELAY: Duration = Duration::from_secs(24 * 3600);

/// The state of one provider's refreshes.
#[derive(Debug)]
pub struct RefreshHealth<'a> {
    provider: &'a str,
    breaker: Breaker,
    in_grace: usize,
    /// Users whose refreshes have been failing for a long time without a clear refusal.
    stale: usize,
    stale_after: Duration,
    /// Users who have a node but not the token that the settings ask for.
    unchecked: usize,
    last_failure: Option<Arc<String>>,
}

impl<'a> RefreshHealth<'a> {
    /// Returns `None` if the provider's users are not refreshed.
    pub fn of(state: &State, idp: &'a DiscoveredProvider, now: Time) -> Option<Self> {
        let interval = idp.rules.refresh_interval?;
        let stale_after = interval.saturating_mul(STALE_INTERVALS).min(interval.saturating_add(STALE_DELAY));
        let tokens: Vec<&RefreshToken> = tokens_of(state, idp).map(|(_, token)| &**token).collect();
        let is_stale = |token: &RefreshToken| token.grace.is_none() && token.refreshed + stale_after < now;
        let prefixes: Vec<_> = id_prefixes(&idp.rules.issuer).collect();
        let is_unchecked = |user: &User| {
            idp.rules.expects_refresh_tokens
                && state.provider_of(user).is_some_and(|(prefix, _)| prefixes.contains(prefix))
                && !user.is_disabled()
                && state.refresh_token(user.id).is_none()
                && state.nodes_of_user(user.id).any(|node| !node.expired)
        };
        Some(Self {
            provider: &idp.rules.name,
            breaker: Breaker::of(&tokens),
            in_grace: tokens.iter().filter(|token| token.grace.is_some()).count(),
            stale: tokens.iter().filter(|token| is_stale(token)).count(),
            stale_after,
            unchecked: state.users().filter(|user| is_unchecked(user)).count(),
            last_failure: idp.last_refresh_failure.load_full(),
        })
    }

    pub fn warnings(&self) -> Vec<String> {
        let Self { provider, stale, unchecked, .. } = self;
        let mut warnings = Vec::new();
        if self.breaker.is_open() {
            warnings.push(format!(
                "identity provider {provider:?} refused {} users at once, so they were not disabled but asked to log in \
                 again. Check the provider and the oidc settings; \"quorumscale users roles\" lists the users",
                self.breaker.refused
            ));
        }
        if *stale > 0 {
            warnings.push(format!(
                "identity provider {provider:?} has not confirmed {stale} {} for more than {:#}, and they keep their \
                 access for users.reauthenticate_after. Run \"quorumscale users disable\" for anyone who has left",
                if *stale == 1 { "user" } else { "users" },
                jiff::SignedDuration::try_from(self.stale_after).unwrap_or(jiff::SignedDuration::MAX),
            ));
        }
        if let (Some(warning), Some(failure)) = (warnings.last_mut(), &self.last_failure) {
            *warning += &format!(". The last reason was: {failure}");
        }
        if *unchecked > 0 {
            warnings.push(format!(
                "identity provider {provider:?} has issued no refresh token for {unchecked} {}, whose nodes would keep \
                 working until users.reauthenticate_after ends if it removed them. Ask them to log in again; \"quorumscale users roles\" shows them without a \
                 refresh time. Google needs \"prompt: consent\" in oidc.extra_params",
                if *unchecked == 1 { "user" } else { "users" },
            ));
        }
        warnings
    }

    fn set_gauges(&self) {
        let labels = [("provider", self.provider.to_owned())];
        gauge!("quorumscale_oidc_mass_refusal", &labels).set(u8::from(self.breaker.is_open()));
        gauge!("quorumscale_oidc_users_in_grace", &labels).set(self.in_grace as f64);
        gauge!("quorumscale_oidc_users_stale", &labels).set(self.stale as f64);
    }
}

impl Oidc {
    /// Keeps the gauges current on every replica, and the warning on the leader so that it is shown once.
    pub(super) async fn report_refresh_health(&self) {
        describe_counter!(
            "quorumscale_oidc_refreshes_total",
            "User refreshes with the identity provider, by outcome: confirmed, failed, deferred or disabled."
        );
        describe_gauge!(
            "quorumscale_oidc_mass_refusal",
            "1 while the identity provider is rejecting many users at once. Those users get a grace period."
        );
        describe_gauge!(
            "quorumscale_oidc_users_in_grace",
            "Users whose refresh was rejected and who must log in again before their grace period ends."
        );
        describe_gauge!("quorumscale_oidc_users_stale", "Users whose refreshes have been failing for a long time.");
        let cluster = &self.environment.cluster;
        loop {
            let mut warnings = Vec::new();
            for health in self.providers.iter().filter_map(|idp| RefreshHealth::of(&cluster.view(), idp, self.now())) {
                if cluster.tailnet().is_default() {
                    health.set_gauges();
                }
                warnings.extend(health.warnings());
            }
            cluster.report(
                Concern::OidcRefresh,
                // Refreshes that a copy holds back have not failed.
                (cluster.is_leader() && cluster.is_production() && !warnings.is_empty())
                    .then(|| warnings.join(". Also, ")),
            );
            let failures = self.providers.iter().filter_map(|idp| {
                let failure = idp.provider.discovery_failure()?;
                Some(format!("logins through identity provider {:?} are unavailable: {failure}", idp.rules.name))
            });
            cluster.report(Concern::IdentityProviders, failures.reduce(|all, next| format!("{all}. Also, {next}")));
            cluster.metronome().tick(REPORT_INTERVAL).await;
        }
    }
}
