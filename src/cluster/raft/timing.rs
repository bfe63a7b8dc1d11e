//! Derives the timeouts from the configuration and the measured round-trip times.
//!
//! The timeouts only affect availability. No guarantee depends on them, because reads do not rely on a lease.
//!
//! # Adaptive timeouts
//!
//! openraft sets its timeouts once at startup and also uses them as response deadlines, so values that suit a LAN fail
//! between regions. We therefore configure openraft only with upper limits. Each replica measures the round-trip time
//! to its peers and schedules heartbeats and elections itself.
//!
//! | Timeout | Default | With an RTT of 160 ms |
//! |---|---|---|
//! | Heartbeat interval | 200 ms | 200 ms |
//! | A follower without a leader requests votes | 750 to 900 ms + 2 RTT | 1.1 to 1.2 s |
//! | A leader without a quorum stops accepting requests | 900 ms + 4 RTT | 1.5 s |
//! | A replica reports that the quorum is lost | 5 s + 4 RTT | 5.6 s |
//! | A replica responds to a status request | 1 s + 3 RTT | 1.5 s |
//! | Leadership transfer | 3 s + 8 RTT | 4.3 s |
//!
//! If you set `cluster.election_timeout_min` or `cluster.election_timeout_max`, the replica uses those values
//! regardless of the round-trip time. A follower then requests votes after the maximum timeout plus a random time
//! between the minimum and the maximum. If you set only `cluster.heartbeat_interval`, the default election timeouts
//! scale with it, and the allowance for the round-trip time is still added.

use crate::Options;
use crate::peer::round_trips::Estimate;
use std::ops::Range;
use std::time::Duration;

/// The largest round-trip time that timeouts adapt to.
const MAX_ROUND_TRIP: Duration = Duration::from_secs(1);
/// The round-trip time above which saving a round trip is worth extra messages.
const DISTANT: Duration = Duration::from_millis(10);

/// Returns the timeout for opening a stream or for a heartbeat's response. It allows for TCP's and TLS's handshakes and
/// a lost packet.
pub fn response_timeout(round_trip: Duration) -> Duration {
    Duration::from_millis(500) + 4 * round_trip
}

/// The current timeouts of this replica.
#[derive(Clone, Debug)]
pub struct Timing {
    pub heartbeat_interval: Duration,
    /// How long a follower refuses to vote after a message from its leader.
    pub follower_lease: Duration,
    /// How long a leader accepts requests after sending the last message that a quorum acknowledged.
    pub leader_lease: Duration,
    /// The random delay before a replica without a leader requests votes.
    pub election_delay: Range<Duration>,
    /// The round-trip time to the most distant voter.
    pub round_trip: Duration,
    /// Whether any voter is far away.
    pub is_distant: bool,
}

impl Timing {
    pub fn new(options: &Options, farthest: Estimate) -> Self {
        // A busy machine must not slow down the failover on a LAN.
        let round_trip = farthest.typical.min(2 * farthest.shortest).min(MAX_ROUND_TRIP);
        // Heartbeats can be a round trip apart, and TCP needs another round trip to replace a lost packet.
        let margin = if options.fixed_election_timeout { Duration::ZERO } else { 2 * round_trip };
        let lease = options.election_timeout.end;
        Self {
            heartbeat_interval: options.heartbeat_interval,
            follower_lease: lease + margin,
            // The newest acknowledged heartbeat is up to two round trips old even if nothing is lost.
            leader_lease: 2 * lease + 2 * round_trip + margin,
            election_delay: options.election_timeout.clone(),
            round_trip,
            is_distant: farthest.shortest >= DISTANT,
        }
    }

    /// Returns the timeouts at the largest supported distance.
    pub fn longest(options: &Options) -> Self {
        Self::new(options, Estimate { typical: MAX_ROUND_TRIP, shortest: MAX_ROUND_TRIP })
    }

    /// Extends a timeout that suits a LAN by a number of round trips.
    pub fn allow(&self, on_a_lan: Duration, round_trips: u32) -> Duration {
        on_a_lan + round_trips * self.round_trip
    }

    /// Returns how long an election may take: the votes, the winner's first message, and one lost packet.
    pub fn election_duration(&self) -> Duration {
        3 * self.round_trip
    }

    /// Returns true if a leader sends heartbeats although no quorum has acknowledged any for `silence`. After its
    /// lease, it alternates between pausing and sending, so that followers can replace a leader that sends but cannot
    /// receive.
    pub fn sends_heartbeats(&self, silence: Duration) -> bool {
        // The last heartbeat may still be queued behind one that has to time out first.
        let queued = response_timeout(self.round_trip);
        let pause =
            queued + self.follower_lease + self.election_delay.end + self.heartbeat_interval + self.election_duration();
        let Some(overdue) = silence.checked_sub(self.leader_lease) else { return true };
        (overdue.as_nanos() / pause.as_nanos()) % 2 == 1
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorumscale_state::ReplicaId;

    fn timing(millis: u64, fixed_election_timeout: bool) -> Timing {
        let defaults = Options::for_tests(ReplicaId(1), "data".into(), crate::tests::settings());
        let round_trip = Duration::from_millis(millis);
        let farthest = Estimate { typical: round_trip, shortest: round_trip };
        Timing::new(&Options { fixed_election_timeout, ..defaults }, farthest)
    }

    #[test]
    fn lease_grows_with_distance_unless_configured() {
        let lease = |millis, fixed| timing(millis, fixed).follower_lease.as_millis();
        assert_eq!([lease(0, false), lease(160, false), lease(300, false)], [450, 770, 1050]);
        assert_eq!(lease(60_000, false), 2450);
        assert_eq!(lease(300, true), 450);
    }

    #[test]
    fn busy_machine_is_not_distant() {
        let options = Options::for_tests(ReplicaId(1), "data".into(), crate::tests::settings());
        let busy = Estimate { typical: Duration::from_millis(200), shortest: Duration::from_millis(1) };
        let timing = Timing::new(&options, busy);
        assert_eq!((timing.follower_lease.as_millis(), timing.is_distant), (454, false));
    }

    #[test]
    fn leader_without_quorum_pauses_heartbeats() {
        let sends =
            [0, 850, 950, 2450, 2550, 4150].map(|ms| timing(0, false).sends_heartbeats(Duration::from_millis(ms)));
        assert_eq!(sends, [true, true, false, false, true, false]);
    }
}
