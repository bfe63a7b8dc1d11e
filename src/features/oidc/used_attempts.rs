//! Detects replayed login callbacks.

use super::seal::LoginAttempt;
use quorumscale_state::Time;
use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};

/// The maximum number of remembered attempts, which take a few hundred kilobytes.
const MAX_USED: usize = 10_000;

/// The attempts whose callback reached this replica. The provider redeems a code only once, and this cache keeps
/// replays from reaching it.
#[derive(Default)]
pub(super) struct UsedAttempts(Mutex<HashMap<LoginAttempt, Time>>);

impl UsedAttempts {
    /// Marks an attempt as used until `until`. Returns false if it was already used.
    pub fn take(&self, attempt: LoginAttempt, now: Time, until: Time) -> bool {
        let mut used = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if used.len() >= MAX_USED {
            used.retain(|_, until| *until > now);
        }
        if used.len() >= MAX_USED {
            // The map's iteration order is random, so this evicts random entries.
            let evicted: Vec<LoginAttempt> = used.keys().take(MAX_USED / 16).copied().collect();
            for attempt in &evicted {
                used.remove(attempt);
            }
        }
        used.insert(attempt, until).is_none()
    }
}
