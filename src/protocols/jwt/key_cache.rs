//! Caches an issuer's public keys.
//!
//! Unauthenticated clients choose the tokens, so a token must not be able to cause unbounded requests to the issuer or
//! delay other tokens. Only one fetch runs at a time, it completes even if its caller disconnects, and a token that
//! fresh keys can verify never waits for it.

#[cfg(test)]
mod tests;

use crate::discovery::FetchError;
use crate::{KeySet, TokenError};
use futures::FutureExt;
use futures::future::{BoxFuture, OptionFuture, Shared};
use quorumscale_util::backoff::Backoff;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// How long keys are used before they are fetched again. The issuer may have revoked one.
const MAX_AGE: Duration = Duration::from_secs(3600);
/// The minimum interval between fetches that are triggered by an unverifiable token.
const MIN_FORCED_INTERVAL: Duration = Duration::from_secs(10);
/// The longest delay after a failed fetch, unless the issuer asks for more.
const MAX_RETRY_DELAY: Duration = Duration::from_secs(120);

/// A function that requests an issuer's current keys.
pub type FetchKeys<'a> = &'a (dyn Fn() -> BoxFuture<'static, Result<KeySet, FetchError>> + Sync);

/// The cached keys of one issuer.
pub struct KeyCache {
    issuer: Arc<str>,
    policy: OutagePolicy,
    cached: Arc<Mutex<Cached>>,
}

/// How a cache behaves while its issuer is unavailable.
#[derive(Clone, Copy)]
pub struct OutagePolicy {
    /// The minimum time from a failed fetch to the next one. It doubles with each further failure.
    pub retry_delay: Duration,
    /// How long keys remain usable if they cannot be fetched again.
    pub max_age: Duration,
}

/// The reason that a token could not be verified.
#[derive(Debug, thiserror::Error)]
pub enum VerifyError {
    #[error(transparent)]
    Token(#[from] TokenError),
    /// The token may be valid, but the keys to verify it are unavailable.
    #[error(transparent)]
    Fetch(#[from] FetchError),
}

type PendingFetch = Shared<BoxFuture<'static, ()>>;

#[derive(Default)]
struct Cached {
    keys: Option<(Arc<KeySet>, Instant)>,
    /// The error and time of the last fetch, if it failed.
    failure: Option<(FetchError, Instant)>,
    /// The number of fetches in a row that have failed.
    failures: u32,
    /// When an unverifiable token last triggered a fetch.
    last_forced: Option<Instant>,
    pending: Option<PendingFetch>,
}

impl KeyCache {
    /// Creates an empty cache. `issuer` identifies it in logs.
    pub fn new(issuer: &str, policy: OutagePolicy) -> Self {
        Self { issuer: issuer.into(), policy, cached: Arc::default() }
    }

    /// Verifies a token's signature and returns its payload. The algorithm must satisfy `allowed`.
    pub async fn verify(
        &self,
        token: &str,
        allowed: &(dyn Fn(&str) -> bool + Sync),
        fetch: FetchKeys<'_>,
    ) -> Result<Vec<u8>, VerifyError> {
        OptionFuture::from(self.fetch_if_old(fetch)).await;
        let keys = self.usable_keys()?;
        let mut verified = keys.verify(token, allowed);
        // An issuer may reuse the old key's ID for a new key, or omit the ID.
        if matches!(verified, Err(TokenError::UnknownKey(_) | TokenError::Signature)) {
            OptionFuture::from(self.force_fetch(fetch)).await;
            let latest = self.usable_keys()?;
            if !Arc::ptr_eq(&keys, &latest) {
                verified = latest.verify(token, allowed);
            }
        }
        match (verified, &lock(&self.cached).failure) {
            (Err(TokenError::UnknownKey(_)), Some((error, _))) => Err(error.clone().into()),
            (verified, _) => Ok(verified?),
        }
    }

    /// Starts a fetch if the keys are missing or old, and returns it if the caller must wait for it.
    fn fetch_if_old(&self, fetch: FetchKeys<'_>) -> Option<PendingFetch> {
        let mut cached = lock(&self.cached);
        if cached.keys_within(MAX_AGE).is_some() {
            return None;
        }
        self.start_fetch(&mut cached, fetch);
        // During a known outage, waiting would probably only add a timeout.
        let has_fallback = cached.failure.is_some() && cached.keys_within(self.policy.max_age).is_some();
        cached.pending.clone().filter(|_| !has_fallback)
    }

    /// Starts a fetch unless one was forced recently, and returns the fetch in progress.
    fn force_fetch(&self, fetch: FetchKeys<'_>) -> Option<PendingFetch> {
        let mut cached = lock(&self.cached);
        if cached.last_forced.is_none_or(|forced| forced.elapsed() >= MIN_FORCED_INTERVAL) {
            cached.last_forced = Some(Instant::now());
            self.start_fetch(&mut cached, fetch);
        }
        cached.pending.clone()
    }

    /// Starts a fetch, unless one is in progress or has just failed.
    fn start_fetch(&self, cached: &mut Cached, fetch: FetchKeys<'_>) {
        let backoff = Backoff::new(self.policy.retry_delay, MAX_RETRY_DELAY).after(cached.failures.saturating_sub(1));
        let has_just_failed = cached.failure.as_ref().is_some_and(|(_, at)| at.elapsed() < backoff.delay());
        if cached.pending.is_some() || has_just_failed {
            return;
        }
        let (shared, issuer, request) = (self.cached.clone(), self.issuer.clone(), fetch());
        let task = tokio::spawn(async move {
            let fetched = request.await;
            let mut cached = lock(&shared);
            cached.pending = None;
            cached.failures = if fetched.is_ok() { 0 } else { cached.failures.saturating_add(1) };
            match fetched {
                Ok(keys) => (cached.keys, cached.failure) = (Some((Arc::new(keys), Instant::now())), None),
                Err(error) => {
                    let has_cached_keys = cached.keys.is_some();
                    tracing::warn!(issuer = &*issuer, %error, has_cached_keys, "failed to fetch OIDC signing keys");
                    cached.failure = Some((error, Instant::now()));
                }
            }
        });
        cached.pending = Some(task.map(drop).boxed().shared());
    }

    fn usable_keys(&self) -> Result<Arc<KeySet>, FetchError> {
        let cached = lock(&self.cached);
        let error = || cached.failure.as_ref().map_or(FetchError::Interrupted, |(error, _)| error.clone());
        cached.keys_within(self.policy.max_age).cloned().ok_or_else(error)
    }
}

impl Cached {
    fn keys_within(&self, max_age: Duration) -> Option<&Arc<KeySet>> {
        self.keys.as_ref().filter(|(_, fetched)| fetched.elapsed() < max_age).map(|(keys, _)| keys)
    }
}

fn lock(cached: &Mutex<Cached>) -> MutexGuard<'_, Cached> {
    cached.lock().unwrap_or_else(PoisonError::into_inner)
}
