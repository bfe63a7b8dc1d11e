//! Jumps of cluster time, and their corrections.
//!
//! When the replicas' clocks are behind cluster time, either they were ahead and have been fixed, or they are wrong
//! now. A recent forward jump that is at least as large is evidence of the former.

use super::{ReplicaId, State, Time};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// How far cluster time may be ahead of the replicas' clocks without being corrected.
pub const CLOCK_TOLERANCE: Duration = Duration::from_secs(15);
/// The leader writes at least this often, so that an idle period doesn't look like a jump.
pub const CLOCK_PULSE: Duration = Duration::from_secs(10 * 60);
/// The shortest gap between two commands that is recorded as a jump.
pub(super) const MIN_JUMP: Duration = Duration::from_secs(11 * 60);
/// How long a jump counts as evidence. Outages are recorded as jumps too, and old ones prove nothing.
const EVIDENCE_PERIOD: Duration = Duration::from_secs(7 * 24 * 60 * 60);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ClockHistory {
    /// Cluster time when recording began.
    pub since: Time,
    /// Both lists are sorted from oldest to newest.
    pub jumps: Vec<Jump>,
    pub corrections: Vec<ClockCorrection>,
}

/// The times of two consecutive commands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Jump {
    pub from: Time,
    pub to: Time,
}

/// An occasion on which cluster time was moved back.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClockCorrection {
    /// The corrected time.
    pub time: Time,
    /// How far cluster time was ahead.
    pub amount: Duration,
    pub observer: ReplicaId,
    /// The number of nodes that had expired only because of the jump.
    pub restored_nodes: u64,
}

impl Jump {
    /// Returns true if cluster time passed over `time`, so that no command can have been applied then.
    pub fn skipped(&self, time: Time) -> bool {
        self.from < time && time < self.to
    }
}

impl State {
    /// Returns the recent corrections, oldest first.
    pub fn clock_corrections(&self) -> &[ClockCorrection] {
        self.tables.clock_history.get(&()).map_or(&[], |history| &history.corrections)
    }

    /// Returns true if cluster time can plausibly be ahead of `time` because of an earlier fault: the difference is too
    /// small to have been recorded, a recorded jump accounts for it, or an earlier release left cluster time stuck.
    pub fn explains_clock_lead(&self, time: Time) -> bool {
        let is_inherited = self.tables.clock_history.get(&()).is_none_or(|history| history.since == self.clock());
        self.clock().since(time) <= MIN_JUMP || !self.jumps_to_undo(time).is_empty() || is_inherited
    }

    /// Returns the latest jumps that together account for the lead over `time`, or none if there aren't enough.
    pub(super) fn jumps_to_undo(&self, time: Time) -> &[Jump] {
        let jumps = self.clock_jumps();
        let (mut lead, mut later) = (self.clock().since(time), self.clock());
        for (position, jump) in jumps.iter().enumerate().rev() {
            if later.since(jump.to) > EVIDENCE_PERIOD {
                break;
            }
            (lead, later) = (lead.saturating_sub(jump.to.since(jump.from)), jump.from);
            if lead <= CLOCK_TOLERANCE {
                return &jumps[position..];
            }
        }
        &[]
    }

    /// Returns true if an expiry at `time` could be undone by a correction. A revocation must not keep such a time.
    pub(super) fn was_skipped(&self, time: Time) -> bool {
        self.clock_jumps().iter().any(|jump| jump.skipped(time))
    }

    fn clock_jumps(&self) -> &[Jump] {
        self.tables.clock_history.get(&()).map_or(&[], |history| &history.jumps)
    }
}
