//! Internal records: the clock, ID counters, and the request history used for deduplication.

use crate::{Done, PREVIOUS_FORMAT, SecretHash, Time};
use serde::{Deserialize, Serialize};
use std::net::{Ipv4Addr, Ipv6Addr};
use std::time::Duration;

/// The maximum interval between the leader's writes while an ephemeral node's inactivity timer is running.
pub const LEADER_TICK_INTERVAL: Duration = Duration::from_secs(5);

/// A gap between commands that exceeds this threshold counts as leaderless time, minus one tick interval.
const LEADERLESS: Duration = LEADER_TICK_INTERVAL.saturating_mul(2);

/// The state's position in the log and in time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Clock {
    /// The log index of the last command.
    pub index: u64,
    /// The latest timestamp of any applied command.
    pub time: Time,
    /// The total time without a leader, in milliseconds. Includes idle periods with no writes, which is harmless
    /// because no inactivity timer was running then.
    #[serde(default)]
    pub leaderless: i64,
    /// The highest command format applied so far, where 0 means 1. A replica must support it to apply the log.
    #[serde(default)]
    pub format: u32,
}

impl Clock {
    /// Advances the clock for the next command. Time never moves backward.
    pub fn next(self, index: u64, time: Time, format: u32) -> Self {
        let time = self.time.max(time);
        let pause = time.0.saturating_sub(self.time.0);
        let millis = |duration: Duration| i64::try_from(duration.as_millis()).unwrap_or(i64::MAX);
        let is_first = self.index == 0;
        let leaderless = if is_first || pause <= millis(LEADERLESS) { 0 } else { pause - millis(LEADER_TICK_INTERVAL) };
        let leaderless = self.leaderless.saturating_add(leaderless);
        Self { index, time, leaderless, format: self.format.max(format).max(PREVIOUS_FORMAT) }
    }

    /// Returns the time on the leader clock, which pauses while there is no leader.
    pub fn leader_time(self) -> Time {
        Time(self.time.0.saturating_sub(self.leaderless))
    }

    /// Converts a time on the leader clock to wall-clock time, assuming no further leaderless periods.
    pub fn to_wall_time(self, leader_time: Time) -> Time {
        Time(leader_time.0.saturating_add(self.leaderless))
    }
}

/// The last ID assigned for each record type. IDs are never reused.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Counters {
    pub users: u64,
    pub nodes: u64,
    pub pre_auth_keys: u64,
    pub api_keys: u64,
    /// Where sequential address allocation resumes.
    pub last_v4: Option<Ipv4Addr>,
    pub last_v6: Option<Ipv6Addr>,
    /// Omitted while it is zero, because the stored bytes must not change.
    #[serde(skip_serializing_if = "is_zero")]
    pub webhooks: u64,
    #[serde(skip_serializing_if = "is_zero")]
    pub shares: u64,
    /// The length of the logs of the clusters that this tailnet came from. See `Transaction::serial`.
    #[serde(skip_serializing_if = "is_zero")]
    pub serial_offset: u64,
}

fn is_zero(number: &u64) -> bool {
    *number == 0
}

/// The deduplication state for one run of a replica.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Incarnation {
    /// Outcomes up to this sequence number have been discarded, and retries of those requests are rejected.
    pub acknowledged: u64,
    /// When this record and its outcomes can be deleted.
    pub forget_at: Time,
}

/// An external request with an `Idempotency-Key`, and its result. Rejected requests are not stored: they changed
/// nothing, so they are safe to retry.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct RememberedRequest {
    /// The hash of the request, or of the command if its key doesn't identify a request.
    pub fingerprint: SecretHash,
    /// The name of the request's command. Empty if it wrote none, or if the fingerprint covers the command.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub command: String,
    pub done: Done,
    /// The encrypted response. Empty until the request has finished.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub response: String,
    pub at: Time,
}

impl crate::State {
    /// Returns true if a node has ever registered, even if none is left.
    pub fn has_had_nodes(&self) -> bool {
        self.tables.counters.get(&()).is_some_and(|counters| counters.nodes > 0)
    }
}
