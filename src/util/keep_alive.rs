//! Schedules a client's keep-alives, so that those of its map stream and its relay wake its radio only once.
//!
//! The two connections may be on different replicas, so the times follow from cluster time and the node's key.

use crate::time::Time;
use std::time::Duration;

/// With [`Beat::margin`], this stays below the 60 seconds after which nginx and many load balancers close an idle
/// connection. Clients themselves wait for 120.
pub const PERIOD: Duration = Duration::from_secs(55);
/// Clients share this many times in each period. For work this small, waking a thread costs more than the work itself.
const PHASES: u32 = 100;

/// The times at which one client receives its keep-alives.
#[derive(Clone, Copy, Debug)]
pub struct Beat {
    phase: u8,
}

impl Beat {
    pub fn of(node_key: &[u8; 32]) -> Self {
        Self { phase: (u32::from(u16::from_le_bytes([node_key[0], node_key[1]])) % PHASES) as u8 }
    }

    /// Returns how close to a message a beat must be to be skipped.
    pub fn margin(period: Duration) -> Duration {
        period / 14
    }

    /// Returns the time until the next beat that is not within the margin.
    pub fn wait(self, period: Duration, now: Time) -> Duration {
        let (margin, phase) = (Self::margin(period), period / PHASES * self.phase.into());
        let earliest = Duration::from_millis(now.0.unsigned_abs()) + margin + period - phase;
        margin + period - Duration::from_nanos_u128(earliest.as_nanos() % period.as_nanos())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn connections_of_one_client_share_their_beats() {
        let beat = Beat::of(&[7; 32]);
        let starts = (0..200_000).step_by(137).map(|offset| Time(1_800_000_000_000 + offset));
        let mut beats = BTreeSet::new();
        for start in starts {
            let wait = beat.wait(PERIOD, start);
            assert!((Beat::margin(PERIOD)..Duration::from_secs(59)).contains(&wait), "{wait:?}");
            beats.insert((start + wait).0);
        }
        let beats = Vec::from_iter(beats);
        assert!(beats.windows(2).all(|pair| pair[1] - pair[0] == 55_000), "{beats:?}");
        assert_eq!(beat.wait(PERIOD, Time(beats[0] - 100)), PERIOD + Duration::from_millis(100), "an early timer");
    }

    #[test]
    fn clients_are_spread_over_the_period() {
        let waits: BTreeSet<_> = (0..=255).map(|byte| Beat::of(&[byte; 32]).wait(PERIOD, Time(0))).collect();
        assert_eq!(waits.len(), PHASES as usize);
    }
}
