//! Remembers `Retry-After` for the whole process, for services that several tasks or short-lived clients share.

use super::Refusal;
use std::collections::BTreeMap;
use std::hash::{BuildHasher, Hash, RandomState};
use std::sync::{LazyLock, Mutex, PoisonError};
use tokio::time::Instant;

/// The refusals and the times at which they end, by a hash of the service, which can include a secret.
static HOLDS: Mutex<BTreeMap<u64, (Refusal, Instant)>> = Mutex::new(BTreeMap::new());
static HASHER: LazyLock<RandomState> = LazyLock::new(RandomState::new);

/// Returns the service's last refusal, with the remaining delay, if no request may be sent yet.
pub fn check(service: impl Hash) -> Result<(), Refusal> {
    let (holds, now) = (HOLDS.lock().unwrap_or_else(PoisonError::into_inner), Instant::now());
    match holds.get(&HASHER.hash_one(service)) {
        Some((refusal, end)) if now < *end => Err(Refusal { retry_after: *end - now, ..refusal.clone() }),
        _ => Ok(()),
    }
}

/// Makes [`check`] fail for as long as the refusal asks, and returns the refusal.
pub fn record(service: impl Hash, refusal: Refusal) -> Refusal {
    if !refusal.retry_after.is_zero() {
        let (mut holds, now) = (HOLDS.lock().unwrap_or_else(PoisonError::into_inner), Instant::now());
        holds.retain(|_, (_, end)| now < *end);
        holds.insert(HASHER.hash_one(service), (refusal.clone(), now + refusal.retry_after));
    }
    refusal
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[tokio::test(start_paused = true)]
    async fn a_hold_covers_one_service_for_the_requested_time() {
        record("held", Refusal { retry_after: Duration::from_secs(1800), ..Refusal::default() });
        record("failed", Refusal::default());
        tokio::time::advance(Duration::from_secs(1799)).await;
        assert_eq!(check("held").unwrap_err().retry_after, Duration::from_secs(1));
        assert_eq!((check("failed"), check("other")), (Ok(()), Ok(())));
        tokio::time::advance(Duration::from_secs(1)).await;
        assert_eq!(check("held"), Ok(()));
    }
}
