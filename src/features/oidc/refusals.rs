//! Decides how to respond when the provider refuses to refresh a user.
//!
//! A provider returns the same error for a disabled account as for a token that expired during an outage, or whose
//! replacement was lost in a leader failure. A user is disabled immediately only if no such explanation applies.
//!
//! # Mass refusals
//!
//! Before the leader acts on a refusal, it refreshes other users ahead of schedule, until it has checked ten users. If
//! the provider refuses at least three users, and refuses more users than it confirms, the cause is probably an outage
//! or a configuration mistake. In that case, all refused users get a grace period, and `cluster status` shows a
//! warning. These grace periods are extended only while the provider accepts no one's token, and then at most until
//! the users' confirmations lapse.
//!
//! After you fix the cause, the leader's next retry confirms the users whose tokens are still valid. The other users
//! have to log in again. The warning clears when fewer than three refused users remain, or when at least as many users
//! have been confirmed since the mass refusal began as are still refused. If the refusals were intended, run
//! `users disable` for each user.

use quorumscale_state::{GracePeriod, RefreshToken, Time};
use std::time::Duration;

/// Fewer refusals than this never count as a mass refusal.
const MASS_REFUSAL_MINIMUM: usize = 3;

/// Returns true if so many users were refused that a fault is more likely than a decision about each account.
pub(super) fn is_mass_refusal(refused: usize, confirmed: usize) -> bool {
    refused >= MASS_REFUSAL_MINIMUM && refused > confirmed
}

/// The circuit breaker for mass refusals at one provider. It is derived from the stored tokens, so every replica sees
/// the same one and it survives a leader change.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Breaker {
    /// When the mass refusal began, as long as one of its users is still in a grace period.
    since: Option<Time>,
    /// The number of users who were refused in the mass refusal and have not logged in again.
    pub refused: usize,
    /// The number of users who have logged in or been refreshed since it began.
    confirmed: usize,
}

impl Breaker {
    pub fn of(tokens: &[&RefreshToken]) -> Self {
        let refusals = || tokens.iter().filter_map(|token| token.grace).filter(|grace| grace.mass_refusal);
        let Some(since) = refusals().map(|grace| grace.started).min() else { return Self::default() };
        let confirmed = tokens.iter().filter(|token| token.grace.is_none() && token.refreshed >= since).count();
        Self { since: Some(since), refused: refusals().count(), confirmed }
    }

    /// Returns true while refusals outnumber confirmations.
    pub fn is_open(self) -> bool {
        is_mass_refusal(self.refused, self.confirmed)
    }

    /// Returns true while nothing shows that the refused users could log in again, so that no grace period runs out.
    fn extends_grace(self) -> bool {
        self.is_open() && self.confirmed == 0
    }

    /// Returns true if the token was last confirmed before the mass refusal, which may therefore explain its refusal.
    fn covers(self, token: &RefreshToken) -> bool {
        self.since.is_some_and(|since| token.refreshed < since)
    }
}

/// How the provider refused a user.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Refusal {
    /// The provider rejected a token that should have been valid.
    Token,
    /// The provider rejected a token that may have expired or been replaced without our knowledge.
    DoubtfulToken,
    /// The provider accepted the token, but the user's claims violate the `allowed_*` lists.
    Claims,
}

/// The state of the provider at the end of a round of refreshes.
#[derive(Clone, Copy)]
pub(super) struct Circumstances {
    pub now: Time,
    pub grace_period: Duration,
    pub breaker: Breaker,
    /// Whether this round was a mass refusal.
    pub mass_refusal: bool,
    /// Whether the provider has accepted the tokens of users whose claims it withholds. That shows that it doesn't
    /// refuse every token, but not that the `allowed_*` lists are correct.
    pub accepts_tokens: bool,
}

impl Circumstances {
    /// Returns the user's grace period, or `None` if the refusal disables them.
    pub fn grace(self, token: &RefreshToken, refusal: Refusal) -> Option<GracePeriod> {
        let Self { now, breaker, .. } = self;
        if let Some(grace) = token.grace {
            let is_explained = grace.mass_refusal || refusal != Refusal::Claims;
            let is_extended = breaker.extends_grace() && (refusal == Refusal::Claims || !self.accepts_tokens);
            let is_running = now < grace.deadline || is_extended || self.mass_refusal;
            return (is_explained && is_running).then_some(GracePeriod { last_refused: now, ..grace });
        }
        let mass_refusal = self.mass_refusal || breaker.covers(token);
        let is_explained = mass_refusal || (refusal == Refusal::DoubtfulToken && !self.grace_period.is_zero());
        is_explained.then(|| GracePeriod {
            started: now,
            deadline: now + self.grace_period,
            last_refused: now,
            mass_refusal,
        })
    }
}
