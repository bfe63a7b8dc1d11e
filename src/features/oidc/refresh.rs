//! Periodically revalidates users with their refresh tokens. Runs on the leader.
//!
//! # Outcomes
//!
//! | Provider response | Result |
//! |---|---|
//! | The user's claims | The user's groups and role are updated. |
//! | Only some of the claims that the user's access depends on | The stored values are kept, but the user is not confirmed. |
//! | Claims that violate `allowed_groups`, `allowed_users` or `allowed_domains` | The user is disabled. |
//! | `invalid_grant` | The user is disabled, or gets a grace period. |
//! | `invalid_grant` for many users at once | The users keep their access, and the cluster reports a warning. |
//! | Any other refusal | The user gets a grace period, unless a request without a user is refused in the same way. |
//! | Status 500 or an unreadable refusal repeatedly, while other users are confirmed | The user gets a grace period. |
//! | New tokens, but status 401 or 403 from UserInfo | The user is not confirmed, but their grace period ends. The next token request shows whether the user was just disabled. |
//! | Status 429, or a `Retry-After` header | Nothing changes. The round ends, and the next one waits for `Retry-After`. |
//! | Any other error, or no response within 30 seconds | Nothing changes. The leader retries after a minute, and doubles the delay up to 15 minutes. |
//!
//! A user who is not confirmed loses access after `users.reauthenticate_after`, which the state machine enforces.
//!
//! A provider returns the same error for a disabled account as for a token that expired or was already used. A user
//! whose refresh is refused therefore keeps their access for `oidc.refresh_grace_period` (24 hours) if any of the
//! following has happened since their last login or successful refresh:
//!
//! - A refresh failed or was postponed. A response that contained a rotated token may have been lost, and an outage of
//!   UserInfo prevents the login that would replace an expired token.
//! - The leader changed or restarted, or the cluster was restored from a backup.
//! - The refresh is more than 10 minutes overdue.

use super::claims::Claims;
use super::login::redirect_uri;
use super::provider::ProviderError;
use super::refresh_retries::Retries;
use super::refusals::{Breaker, Circumstances, Refusal, is_mass_refusal};
use super::{DiscoveredProvider, Oidc, access_rules, seal, user_access};
use futures::StreamExt;
use quorumscale_cluster::{Cluster, Unavailable, WriteError};
use quorumscale_state::{AuditAuthor, Command, Lapse, Origin, RefreshToken, State, Time, User, UserAccess, UserId};
use quorumscale_util::sensitive::Sensitive;
use rand::seq::SliceRandom;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::{OnceCell, watch};
use tokio_util::sync::CancellationToken;

/// The maximum number of concurrent requests to one provider.
const CONCURRENCY: usize = 4;
const WRITE_RETRY: Duration = Duration::from_secs(1);
/// How long the refreshes in progress may take to finish after the settings have changed.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(90);
/// A token whose refresh is overdue by this much may have expired in the meantime.
const OVERDUE: Duration = Duration::from_secs(10 * 60);
/// How many users are checked before a refusal is acted on. Users come due one by one, so without checking some early,
/// a mass refusal would look like a series of single ones.
const SAMPLE_SIZE: usize = 10;

/// Refreshes the users of one provider for one term as the leader.
pub struct Refresher<'a> {
    oidc: &'a Oidc,
    idp: &'a DiscoveredProvider,
    interval: Duration,
    leadership: watch::Receiver<bool>,
    /// Canceled when the provider's settings are replaced.
    stop: CancellationToken,
    /// Tokens that the provider may have replaced or expired without our knowledge: those from before this term, which
    /// includes a restored backup, and those whose last refresh failed. A newer login's token is not in doubt.
    doubtful: BTreeMap<UserId, Arc<RefreshToken>>,
    /// The delay that the provider asked for in this round. Logins count toward the same rate limit, so further
    /// refreshes would lock people out.
    backoff: OnceLock<Duration>,
    retries: Retries,
    /// The provider's error code for a request without a user, once this round has needed it.
    code_without_user: OnceCell<Option<String>>,
    /// Whether the provider has accepted a token, but withheld its user's claims, since the last mass refusal.
    accepts_tokens: bool,
}

/// The part of a [`Refresher`] that outlasts a change of the settings.
pub(super) struct Term {
    leadership: watch::Receiver<bool>,
    doubtful: BTreeMap<UserId, Arc<RefreshToken>>,
}

/// The result of refreshing one user.
enum Attempt {
    Confirmed,
    /// There was no usable response for this token. The user keeps their access.
    Failed(Arc<RefreshToken>),
    /// The provider accepted the token, but refused to return the user's claims. The token is not in doubt.
    ClaimsWithheld,
    Refused(Box<RefusedUser>),
    /// A refusal if the provider works for other users, and otherwise a failure.
    FailedAgain(Box<RefusedUser>),
    /// The user logged in or was disabled or deleted in the meantime, or the settings have changed.
    Superseded,
    /// No request was sent, because the provider is rate-limiting us. The token may expire before its next turn.
    Postponed(Arc<RefreshToken>),
}

type Attempts = BTreeMap<UserId, Attempt>;

struct RefusedUser {
    token: RefreshToken,
    refusal: Refusal,
    reason: String,
    /// Present if the provider accepted the token.
    claims: Option<Claims>,
}

impl Oidc {
    /// Refreshes a provider's users whenever this replica is the leader. Once `stop` is canceled, it waits for the
    /// requests in progress, because their responses contain the only valid tokens.
    pub(super) async fn refresh_users(&self, idp: &DiscoveredProvider, stop: &CancellationToken) {
        let Some(interval) = idp.rules.refresh_interval else { return stop.cancelled().await };
        let time_limit = async {
            stop.cancelled().await;
            tokio::time::sleep(DRAIN_TIMEOUT).await;
        };
        tokio::select! {
            () = self.run_terms(idp, interval, stop) => {}
            () = time_limit => {}
        }
    }

    async fn run_terms(&self, idp: &DiscoveredProvider, interval: Duration, stop: &CancellationToken) {
        let mut term = idp.term.lock().await;
        while let Some(mut refresher) = stop.run_until_cancelled(self.next_term(idp, interval)).await {
            refresher.stop = stop.clone();
            if let Some(earlier) = term.take().filter(|it| is_unchanged(&it.leadership)) {
                refresher.doubtful = earlier.doubtful;
            }
            loop {
                let has_round = stop.run_until_cancelled(refresher.wait_for_next_round()).await;
                match has_round {
                    Some(true) => refresher.run_round_except(&refresher.retries.waiting()).await,
                    Some(false) => break,
                    None => {
                        *term = Some(Term { leadership: refresher.leadership, doubtful: refresher.doubtful });
                        return;
                    }
                }
            }
        }
    }

    /// Waits until this replica leads a production cluster.
    async fn next_term<'a>(&'a self, idp: &'a DiscoveredProvider, interval: Duration) -> Refresher<'a> {
        self.environment.cluster.until_production().await;
        let mut leadership = self.environment.cluster.leadership();
        while leadership.wait_for(|leads| *leads).await.is_ok() {
            if let Ok(refresher) = Refresher::start(self, idp, interval).await {
                return refresher;
            }
            tokio::time::sleep(WRITE_RETRY).await;
        }
        std::future::pending().await
    }

    /// Encrypts a token for storage. Returns `None` if there is no token or the provider's users are not refreshed.
    pub(super) fn seal_refresh_token(
        &self,
        idp: &DiscoveredProvider,
        subject: &str,
        token: &str,
    ) -> Option<RefreshToken> {
        if idp.rules.refresh_interval.is_none() || token.is_empty() {
            return None;
        }
        let sealed = self.refresh_tokens.seal(&token).1;
        if sealed.len() > seal::MAX_SEALED_LEN {
            tracing::warn!(issuer = idp.rules.issuer, bytes = token.len(), "refresh token is too large to store");
            return None;
        }
        Some(RefreshToken {
            issuer: idp.rules.issuer.clone(),
            subject: subject.into(),
            sealed,
            refreshed: self.now(),
            client_id: Some(idp.rules.client_id.clone()),
            grace: None,
            is_inconclusive: false,
        })
    }
}

impl<'a> Refresher<'a> {
    /// Begins a term. Call it when this replica has become the leader.
    pub async fn start(oidc: &'a Oidc, idp: &'a DiscoveredProvider, interval: Duration) -> Result<Self, Unavailable> {
        let leadership = oidc.environment.cluster.leadership();
        let view = oidc.environment.cluster.linearizable().await?;
        let doubtful = tokens_of(&view, idp).map(|(user, token)| (user, token.clone())).collect();
        let (backoff, retries, code_without_user) = (OnceLock::new(), Retries::new(interval), OnceCell::new());
        let (stop, accepts_tokens) = (CancellationToken::new(), false);
        Ok(Self {
            oidc,
            idp,
            interval,
            leadership,
            stop,
            doubtful,
            backoff,
            retries,
            code_without_user,
            accepts_tokens,
        })
    }

    /// Waits for the next round, or returns false as soon as the term ends. That doesn't cancel a round, which
    /// could lose a rotated token.
    async fn wait_for_next_round(&mut self) -> bool {
        let pause = self.retries.pause(self.backoff.get().copied().unwrap_or_default());
        tokio::time::timeout(pause, self.leadership.changed()).await.is_err() && self.is_current()
    }

    fn is_current(&self) -> bool {
        self.cluster().is_leader() && is_unchanged(&self.leadership)
    }

    fn may_continue(&self) -> bool {
        self.is_current() && !self.stop.is_cancelled()
    }

    fn cluster(&self) -> &Cluster {
        &self.oidc.environment.cluster
    }

    /// Refreshes the users who are due, and then acts on the refusals.
    pub(super) async fn run_round_except(&mut self, waiting: &BTreeSet<UserId>) {
        let (view, now) = (self.cluster().view(), self.oidc.now());
        self.backoff.take();
        self.code_without_user.take();
        self.doubtful.retain(|user, token| view.refresh_token(*user).is_some_and(|it| it.sealed == token.sealed));
        let mut due: Vec<_> = tokens_of(&view, self.idp).filter(|(_, token)| self.is_due(token, now)).collect();
        self.retries.keep_only(&due.iter().map(|(user, _)| *user).collect());
        due.retain(|(user, _)| !waiting.contains(user));
        // Rounds can end early, so a fixed order might never reach the last users.
        due.shuffle(&mut rand::rng());
        let mut attempts = self.refresh_all(due.into_iter().map(|(user, _)| user).collect()).await;
        let mut accepted = BTreeSet::new();
        let (refused, _) = tally(&attempts);
        if refused > 0 || attempts.values().any(|it| matches!(it, Attempt::FailedAgain(_))) {
            self.check_sample(SAMPLE_SIZE.saturating_sub(refused), &mut attempts, &mut accepted).await;
            // Users without claims are not confirmed, so check enough of them before the circuit breaker opens.
            let (now_refused, confirmed) = tally(&attempts);
            if now_refused == refused && attempts.values().any(|it| matches!(it, Attempt::ClaimsWithheld)) {
                let missing = refused.saturating_sub(confirmed + accepted.len());
                self.check_sample(missing, &mut attempts, &mut accepted).await;
            }
        }
        // Leave an incomplete round to the next leader, or to the new settings.
        if !self.may_continue() {
            for (user, attempt) in attempts {
                if let Attempt::Failed(token) | Attempt::Postponed(token) = attempt {
                    self.note_failure(user, token);
                }
            }
            return;
        }

        let (refused, confirmed) = tally(&attempts);
        let confirmed = confirmed + accepted.len();
        self.retries.note_round(self.backoff.get().is_some() && confirmed == 0);
        // Without a whole sample, a mass refusal would look like a single one.
        let lacks_sample = self.backoff.get().is_some() && refused + confirmed < SAMPLE_SIZE;
        let mass_refusal = is_mass_refusal(refused, confirmed);
        let has_accepted = attempts.values().any(|it| matches!(it, Attempt::ClaimsWithheld));
        self.accepts_tokens = !mass_refusal && (self.accepts_tokens || has_accepted);
        let circumstances = Circumstances {
            now: self.oidc.now(),
            grace_period: self.idp.rules.refresh_grace_period,
            breaker: Breaker::of(&tokens_of(&self.cluster().view(), self.idp).map(|(_, it)| &**it).collect::<Vec<_>>()),
            mass_refusal,
            accepts_tokens: self.accepts_tokens,
        };
        for (user, attempt) in attempts {
            if matches!(attempt, Attempt::ClaimsWithheld | Attempt::Failed(_) | Attempt::FailedAgain(_)) {
                self.retries.note_failure(user);
            }
            match attempt {
                Attempt::Confirmed => count("confirmed"),
                Attempt::ClaimsWithheld => {
                    count("failed");
                    self.doubtful.remove(&user);
                }
                Attempt::Failed(token) | Attempt::Postponed(token) => self.note_failure(user, token),
                Attempt::FailedAgain(failed) if confirmed == 0 => self.note_failure(user, failed.token.into()),
                Attempt::Refused(mut refused) | Attempt::FailedAgain(mut refused) => {
                    if lacks_sample && refused.refusal == Refusal::Token {
                        refused.refusal = Refusal::DoubtfulToken;
                    }
                    self.apply_refusal(user, *refused, circumstances).await
                }
                Attempt::Superseded => {}
            }
        }
    }

    /// Refreshes up to `size` further users. Adds those whose claims are withheld to `accepted`: a token that is
    /// accepted after the refusals shows that the provider works, even if UserInfo then refuses it.
    async fn check_sample(&self, size: usize, attempts: &mut Attempts, accepted: &mut BTreeSet<UserId>) {
        let sampled = self.refresh_all(self.sample(attempts, accepted, size)).await;
        accepted.extend(sampled.iter().filter(|(_, it)| matches!(it, Attempt::ClaimsWithheld)).map(|(user, _)| *user));
        attempts.extend(sampled.into_iter().filter(|(_, attempt)| !matches!(attempt, Attempt::Postponed(_))));
        if has_refused_claims(attempts) {
            accepted.clear();
        }
    }

    /// Returns users to check after a refusal, least recently confirmed first. Users whose token was accepted in this
    /// round qualify too, because the provider may have started to refuse everyone in the middle of it.
    fn sample(&self, attempts: &Attempts, accepted: &BTreeSet<UserId>, size: usize) -> Vec<UserId> {
        let view = self.cluster().view();
        let needs_claims = has_refused_claims(attempts);
        let is_in_good_standing = |(user, token): &(UserId, &Arc<RefreshToken>)| {
            token.grace.is_none()
                && match attempts.get(user) {
                    None | Some(Attempt::Confirmed) => true,
                    Some(Attempt::ClaimsWithheld) => !needs_claims && !accepted.contains(user),
                    Some(_) => false,
                }
        };
        let mut candidates: Vec<_> = tokens_of(&view, self.idp).filter(is_in_good_standing).collect();
        candidates.sort_by_key(|(_, token)| token.refreshed);
        candidates.into_iter().take(size).map(|(user, _)| user).collect()
    }

    /// Returns true if the token is due for a refresh. Refused tokens are retried too, so that users recover without a
    /// login when the cause is fixed.
    fn is_due(&self, token: &RefreshToken, now: Time) -> bool {
        match token.grace {
            None => token.refreshed + self.interval.min(self.cluster().view().confirmation_period() / 2) <= now,
            Some(grace) => {
                grace.last_refused + self.interval <= now
                    || (grace.last_refused < grace.deadline && grace.deadline <= now)
            }
        }
    }

    async fn refresh_all(&self, users: Vec<UserId>) -> Attempts {
        let attempts = futures::stream::iter(users).map(|user| async move { (user, self.refresh(user).await) });
        attempts.buffer_unordered(CONCURRENCY).collect().await
    }

    async fn refresh(&self, user: UserId) -> Attempt {
        let Self { oidc, idp, .. } = *self;
        let fail = |token: &RefreshToken, error: &dyn std::fmt::Display| {
            tracing::warn!(%user, issuer = idp.rules.issuer, %error, "failed to refresh user; access is unchanged");
            idp.last_refresh_failure.store(Some(error.to_string().into()));
            Attempt::Failed(token.clone().into())
        };
        let Some(known) = self.cluster().view().refresh_token(user).cloned().filter(|_| self.may_continue()) else {
            return Attempt::Superseded;
        };
        if self.backoff.get().is_some() {
            return Attempt::Postponed(known);
        }
        // Some providers accept a token only once, so it has to be the newest one.
        let view = match self.cluster().linearizable().await {
            Ok(view) => view,
            Err(error) => return fail(&known, &error),
        };
        let Some(mut stored) = view.refresh_token(user).map(|token| RefreshToken::clone(token)) else {
            return Attempt::Superseded;
        };
        let Some(secret) = oidc.refresh_tokens.open::<String>(&stored.sealed).map(|(_, it)| Sensitive::new(it)) else {
            return fail(&stored, &"the stored token cannot be decrypted");
        };
        let back_off = |error: &ProviderError| self.back_off(error);
        let tokens = match idp.provider.refresh(&idp.client(), &secret).await.inspect_err(back_off) {
            Ok(tokens) => tokens,
            Err(error) => {
                let refused = |refusal| {
                    Box::new(RefusedUser { token: stored.clone(), refusal, reason: error.to_string(), claims: None })
                };
                if let Some(refusal) = self.classify(user, &stored, &error).await {
                    idp.last_refresh_failure.store(Some(error.to_string().into()));
                    return Attempt::Refused(refused(refusal));
                }
                let failed = fail(&stored, &error);
                let is_repeated = error.is_ambiguous() && self.is_doubtful(user, &stored);
                return match is_repeated && !idp.rules.refresh_grace_period.is_zero() {
                    true => Attempt::FailedAgain(refused(Refusal::DoubtfulToken)),
                    false => failed,
                };
            }
        };

        let is_rotated = !tokens.refresh_token.is_empty() && tokens.refresh_token != secret;
        let next = if is_rotated { &tokens.refresh_token } else { &secret };
        let Some(next) = oidc.seal_refresh_token(idp, &stored.subject, next) else {
            return fail(&stored, &"the new token is too large");
        };
        if is_rotated {
            // The old token is no longer valid, and everything below can fail or be slow.
            let rotated = RefreshToken { sealed: next.sealed.clone(), ..stored.clone() };
            // A failure usually means that a login has replaced the token.
            if !self.store(user, &stored, Some(rotated.clone()), |known| self.unchanged(known)).await
                && self.cluster().view().refresh_token(user).is_some_and(|it| it.sealed == stored.sealed)
            {
                return fail(&stored, &"the new token was not stored");
            }
            stored = rotated;
        }
        let claims = idp.provider.refreshed_claims(&idp.client(), &tokens, &stored.subject, oidc.now()).await;
        let claims = match claims.inspect_err(back_off) {
            Ok(claims) => claims,
            Err(error) if error.is_user_info_refusal() => {
                tracing::warn!(%user, issuer = idp.rules.issuer, %error, "UserInfo was refused; access is unchanged");
                idp.last_refresh_failure.store(Some(error.for_admin().into()));
                if stored.grace.is_some() {
                    // The provider no longer refuses the user. Their confirmation deadline still applies.
                    let accepted = RefreshToken { grace: None, ..stored.clone() };
                    self.store(user, &stored, Some(accepted), |known| self.unchanged(known)).await;
                }
                return Attempt::ClaimsWithheld;
            }
            Err(error) => return fail(&stored, &error),
        };
        // The former settings may grant a role that the new ones don't.
        if self.stop.is_cancelled() {
            return Attempt::Superseded;
        }
        if let Err(denied) = access_rules::check_known_claims(&claims, &idp.rules) {
            let (refusal, reason) = (Refusal::Claims, denied.name().into());
            idp.last_refresh_failure.store(Some(denied.to_string().into()));
            return Attempt::Refused(Box::new(RefusedUser { token: stored, refusal, reason, claims: Some(claims) }));
        }
        let is_inconclusive = view.has_current_rules()
            && view.user(user).is_some_and(|known| access_rules::is_inconclusive(&claims, &idp.rules, known));
        let next = RefreshToken { is_inconclusive, ..next };
        self.store(user, &stored, Some(next), |known| user_access::at_refresh(&claims, &idp.rules, known)).await;
        Attempt::Confirmed
    }

    fn back_off(&self, error: &ProviderError) {
        if let Some(delay) = error.requested_delay() {
            self.backoff.get_or_init(|| delay);
        }
    }

    /// Returns true if a refusal with a code other than `invalid_grant` seems to be about the token's user. The wording
    /// of such codes differs between providers, so this compares it with a request that has no user.
    async fn may_be_revocation(&self, error: &ProviderError) -> bool {
        let Some(code) = error.unclear_code() else { return false };
        // A made-up request can deserve this standard code, so the comparison would show nothing.
        if code == "invalid_request" {
            return true;
        }
        let ask = || async {
            let uri = redirect_uri(&self.oidc.environment.server_url.get(), self.cluster().tailnet());
            let code = self.idp.provider.code_without_user(&self.idp.client(), &uri).await;
            code.inspect_err(|error| self.back_off(error)).ok()
        };
        self.code_without_user.get_or_init(ask).await.as_ref().is_some_and(|other| other != code)
    }

    /// Returns `None` if the error is not about this token, such as an outage or a wrong client secret.
    async fn classify(&self, user: UserId, token: &RefreshToken, error: &ProviderError) -> Option<Refusal> {
        // Providers disagree about the error code for another client's token.
        let is_other_client = token.client_id.as_ref().is_some_and(|id| *id != self.idp.rules.client_id);
        if is_other_client && matches!(error, ProviderError::Refused(_)) || self.may_be_revocation(error).await {
            return Some(Refusal::DoubtfulToken);
        }
        // No admin has chosen a lifetime for tokens that the settings don't ask for, so they may simply expire.
        let is_doubtful = !self.idp.rules.expects_refresh_tokens
            || self.is_doubtful(user, token)
            || token.refreshed + self.interval + OVERDUE < self.oidc.now();
        error.is_invalid_grant().then_some(if is_doubtful { Refusal::DoubtfulToken } else { Refusal::Token })
    }

    fn is_doubtful(&self, user: UserId, token: &RefreshToken) -> bool {
        self.doubtful.get(&user).is_some_and(|doubtful| doubtful.sealed == token.sealed)
    }

    fn note_failure(&mut self, user: UserId, token: Arc<RefreshToken>) {
        count("failed");
        self.doubtful.insert(user, token);
    }

    async fn apply_refusal(&mut self, user: UserId, refused: RefusedUser, circumstances: Circumstances) {
        let RefusedUser { token, refusal, reason, claims } = refused;
        let has_lapsed = self.cluster().view().lapse(user).is_some();
        let Some(grace) = circumstances.grace(&token, refusal).filter(|_| !has_lapsed) else {
            // The groups and the role stay, so that `users enable` restores them.
            let access = |known: &User| match &claims {
                Some(claims) => user_access::at_refresh(claims, &self.idp.rules, known),
                None => self.unchanged(known),
            };
            if self.store(user, &token, None, |known| UserAccess { disabled: true, ..access(known) }).await {
                tracing::warn!(%user, reason, "disabled user until their next login");
                count("disabled");
            }
            return;
        };

        count("deferred");
        let next = RefreshToken { grace: Some(grace), ..token.clone() };
        if self.store(user, &token, Some(next), |known| self.unchanged(known)).await && token.grace.is_none() {
            let (deadline, mass_refusal) = (grace.deadline, grace.mass_refusal);
            tracing::warn!(%user, reason, %deadline, mass_refusal, "refresh was rejected; the user must log in again");
        }
    }

    fn unchanged(&self, user: &User) -> UserAccess {
        user_access::stored(&self.cluster().view(), user)
    }

    /// Writes a user's access and token, unless a login has replaced the token `used`. Returns whether it did. Retries
    /// until there is a quorum, because `token` may be the only valid one.
    async fn store(
        &self,
        user: UserId,
        used: &RefreshToken,
        token: Option<RefreshToken>,
        access: impl Fn(&User) -> UserAccess,
    ) -> bool {
        let origin = Origin::new(format!("oidc {}", self.idp.rules.issuer), "refresh");
        loop {
            let Some(access) = self.cluster().view().user(user).map(|known| access(known)) else { return false };
            let command =
                Command::SetUserAccess { user, access, token: token.clone(), used_token: Some(used.sealed.clone()) };
            match self.cluster().acting_as(AuditAuthor::Provider).submit(origin.clone().into(), command).await {
                Err(WriteError::Unavailable(error))
                    if !matches!(error, Unavailable::TooLarge(_) | Unavailable::Mixed { .. }) =>
                {
                    tokio::time::sleep(WRITE_RETRY).await;
                }
                written => return written.is_ok(),
            }
        }
    }
}

/// Returns the stored tokens of one provider's users, excluding disabled users whom a refresh cannot bring back.
pub(super) fn tokens_of<'s>(
    state: &'s State,
    idp: &'s DiscoveredProvider,
) -> impl Iterator<Item = (UserId, &'s Arc<RefreshToken>)> {
    let is_checked = |id: UserId| {
        let is_recoverable = |user: &User| !user.suspended && state.lapse(id) == Some(Lapse::Unconfirmed);
        state.user(id).is_some_and(|user| !user.is_disabled() || is_recoverable(user))
    };
    state.refresh_tokens().filter(move |(user, token)| token.issuer == idp.rules.issuer && is_checked(*user))
}

fn is_unchanged(leadership: &watch::Receiver<bool>) -> bool {
    leadership.has_changed().is_ok_and(|changed| !changed)
}

/// Returns true if a user's claims newly violate the `allowed_*` lists. Only users with claims can show that the lists
/// are correct.
fn has_refused_claims(attempts: &Attempts) -> bool {
    let is_new = |user: &RefusedUser| user.refusal == Refusal::Claims && user.token.grace.is_none();
    attempts.values().any(|it| matches!(it, Attempt::Refused(user) if is_new(user)))
}

/// Counts the new refusals and the confirmations. Repeated refusals are not evidence of a provider fault.
fn tally(attempts: &Attempts) -> (usize, usize) {
    let refused = attempts
        .values()
        .filter(|it| matches!(it, Attempt::Refused(user) | Attempt::FailedAgain(user) if user.token.grace.is_none()));
    (refused.count(), attempts.values().filter(|it| matches!(it, Attempt::Confirmed)).count())
}

fn count(outcome: &'static str) {
    metrics::counter!("quorumscale_oidc_refreshes_total", "outcome" => outcome).increment(1);
}
