//! Limits password guessing across all replicas. Each bucket stores the time at which it will have drained.

use super::*;
use crate::table::SignInBuckets;
use std::time::Duration;

/// Names and addresses are hashed into this many slots of each kind, which bounds the table.
const SLOTS: u64 = 1 << 14;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BucketKind {
    Address,
    /// One address fills this far sooner than [`Self::Name`], so it cannot lock anyone else out.
    NameAndAddress,
    Name,
    /// Replaces the other kinds for a browser that has signed in to the account before.
    KnownBrowser,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bucket {
    kind: BucketKind,
    slot: u64,
}

impl Bucket {
    /// `hash` must be keyed, so that no one can choose a slot.
    pub fn new(kind: BucketKind, hash: [u8; 32]) -> Self {
        Self { kind, slot: u64::from(u16::from_be_bytes([hash[0], hash[1]])) % SLOTS }
    }

    /// Returns the number of attempts in a burst, and the time in which one drains.
    fn rate(self) -> (u32, Duration) {
        match self.kind {
            BucketKind::Address => (100, Duration::from_secs(6)),
            BucketKind::NameAndAddress | BucketKind::KnownBrowser => (10, Duration::from_secs(300)),
            BucketKind::Name => (40, Duration::from_secs(60)),
        }
    }

    fn key(self) -> (u64, u64) {
        (self.kind as u64, self.slot)
    }

    fn level(self, state: &State, now: Time) -> Duration {
        state.tables.sign_in_buckets.get(&self.key()).map_or(Duration::ZERO, |drained| drained.since(now))
    }
}

/// Returns the time until the next attempt is allowed.
pub fn wait(state: &State, buckets: &[Bucket], now: Time) -> Duration {
    let of_bucket = |bucket: &Bucket| {
        let (burst, interval) = bucket.rate();
        bucket.level(state, now).saturating_sub(interval * (burst - 1))
    };
    buckets.iter().map(of_bucket).max().unwrap_or_default()
}

pub(super) fn count(txn: &mut Transaction, buckets: &[Bucket]) -> Result<(), Refused> {
    let now = txn.now();
    if !wait(txn, buckets, now).is_zero() {
        return conflict("too many failed sign-ins");
    }
    for bucket in buckets {
        txn.put::<SignInBuckets>(bucket.key(), now + bucket.level(txn, now) + bucket.rate().1);
    }
    Ok(())
}

/// Takes back the attempts of a successful sign-in.
pub(super) fn refund(txn: &mut Transaction, buckets: &[Bucket], attempts: u32) {
    for bucket in buckets {
        match bucket.level(txn, txn.now()).saturating_sub(bucket.rate().1 * attempts) {
            Duration::ZERO => txn.delete::<SignInBuckets>(&bucket.key()),
            level => txn.put::<SignInBuckets>(bucket.key(), txn.now() + level),
        }
    }
}

pub(super) fn clear(txn: &mut Transaction) {
    txn.tables.sign_in_buckets.clone().keys().for_each(|key| txn.delete::<SignInBuckets>(key));
}
