//! Identifies the states on the other side of a divergence, so that a restore can avoid them once they are discarded.
//!
//! Replica IDs cannot do that, because a replica whose disk was reverted has been on both sides. Clocks can: only one
//! side had a majority at a time, so all changes of one side come before those of the other.

use quorumscale_state::Time;
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OtherSide {
    /// The first index at which the logs are known to differ.
    pub fork: u64,
    /// The time of each side's last command, in milliseconds.
    pub own_ms: i64,
    pub other_ms: i64,
}

impl OtherSide {
    /// Returns true if a state with this index and clock is on the other side.
    pub fn contains(&self, index: u64, clock: Time) -> bool {
        index >= self.fork && clock.0 <= self.other_ms && (self.other_ms < self.own_ms || clock.0 > self.own_ms)
    }

    /// Combines two observations. A replica that has just started may not have applied its whole log yet.
    pub(super) fn merge(self, other: Self) -> Self {
        Self {
            fork: self.fork.min(other.fork),
            own_ms: self.own_ms.max(other.own_ms),
            other_ms: self.other_ms.max(other.other_ms),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_side_recognizes_only_the_other() {
        let states = [(9, 50), (12, 100), (11, 150), (30, 200), (31, 300)];
        let others = |own_ms, other_ms| {
            states.map(|(index, clock)| OtherSide { fork: 10, own_ms, other_ms }.contains(index, Time(clock)))
        };
        assert_eq!(others(200, 100), [false, true, false, false, false]);
        assert_eq!(others(100, 200), [false, false, true, true, false]);
    }
}
