//! Limits password guessing across all replicas. Each bucket stores the time at which it will have drained.

use crate::apply::Transaction;
use crate::table::SignInBuckets;
use crate::{Limit, Refused, State, Time, login_source};
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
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
    /// Replaces [`Self::Name`] while that is full.
    NameReserve,
    /// One network's share of the reserves. It is so small that keeping a reserve full takes 360 networks.
    NetworkReserve,
}

/// The source and target of a password attempt.
pub struct Attempt<'a> {
    pub name: &'a str,
    pub address: IpAddr,
    /// The token of a browser that has signed in to this account, if it is valid.
    pub known_browser: Option<&'a str>,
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

    pub fn kind(self) -> BucketKind {
        self.kind
    }

    /// Returns the number of attempts in a burst, and the time in which one drains.
    fn rate(self) -> (u32, Duration) {
        match self.kind {
            BucketKind::Address => (100, Duration::from_secs(6)),
            BucketKind::NameAndAddress | BucketKind::KnownBrowser => (10, Duration::from_secs(300)),
            BucketKind::Name | BucketKind::NameReserve => (40, Duration::from_secs(60)),
            BucketKind::NetworkReserve => (6, Duration::from_secs(6 * 60 * 60)),
        }
    }

    fn key(self) -> (u64, u64) {
        (self.kind as u64, self.slot)
    }

    fn level(self, state: &State, now: Time) -> Duration {
        state.tables.sign_in_buckets.get(&self.key()).map_or(Duration::ZERO, |drained| drained.since(now))
    }
}

impl Attempt<'_> {
    /// Returns the first set of buckets that has room, or else the time until one has. `hash` must be keyed.
    pub fn buckets(&self, state: &State, now: Time, hash: impl Fn(&str) -> [u8; 32]) -> Result<Vec<Bucket>, Duration> {
        let bucket = |kind, key: &str| Bucket::new(kind, hash(key));
        let (name, source) = (self.name.trim().to_ascii_lowercase(), login_source(self.address).to_string());
        let address = bucket(BucketKind::Address, &source);
        let pair = bucket(BucketKind::NameAndAddress, &format!("{source} {name}"));
        let share = bucket(BucketKind::NetworkReserve, &network(self.address).to_string());
        let known = self.known_browser.map(|token| vec![bucket(BucketKind::KnownBrowser, token)]);
        let regular = vec![address, pair, bucket(BucketKind::Name, &name)];
        let reserve = vec![address, pair, bucket(BucketKind::NameReserve, &name), share];
        let best = known.into_iter().chain([regular, reserve]).map(|buckets| (wait(state, &buckets, now), buckets));
        match best.min_by_key(|(wait, _)| *wait).unwrap_or_default() {
            (Duration::ZERO, buckets) => Ok(buckets),
            (wait, _) => Err(wait),
        }
    }
}

/// Groups IPv6 addresses by /48, which is the most that one customer of an ISP usually has.
fn network(address: IpAddr) -> IpAddr {
    match address {
        IpAddr::V4(_) => address,
        IpAddr::V6(v6) => IpAddr::V6((v6.to_bits() >> 80 << 80).into()),
    }
}

/// Returns the time until the next attempt is allowed.
fn wait(state: &State, buckets: &[Bucket], now: Time) -> Duration {
    let of_bucket = |bucket: &Bucket| {
        let (burst, interval) = bucket.rate();
        bucket.level(state, now).saturating_sub(interval * (burst - 1))
    };
    buckets.iter().map(of_bucket).max().unwrap_or_default()
}

pub(super) fn count(txn: &mut Transaction, buckets: &[Bucket]) -> Result<(), Refused> {
    let now = txn.now();
    if !wait(txn, buckets, now).is_zero() {
        return Err(Limit::SignIns.into());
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
