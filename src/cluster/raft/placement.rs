//! Moves leadership to the preferred leader, or else to a replica that is much closer to a quorum.
//!
//! # Rules
//!
//! A write is committed when a majority has stored it, so the best leader is the replica that is closest to a majority.
//! If two replicas are close together and one is far away, one of the two nearby replicas automatically becomes the
//! leader. Leadership is transferred if five consecutive measurements show that the transfer would reduce the commit
//! time by at least a third and by at least 10 ms.
//!
//! A replica takes over leadership only after it has been up to date, connected to the other voters and free of
//! problems for ten seconds, and a leader starts at most one such transfer per minute. A manual
//! `cluster transfer-leader` is reverted after ten seconds if these rules favor another replica.

use crate::peer_monitor::ProbeResults;
use crate::raft::leader_transfer::Handover;
use crate::raft::node::RaftNode;
use crate::status::report::HEALTHY_LAG;
use crate::wire::StatusResponse;
use quorumscale_state::ReplicaId;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// A replica must be healthy for this many polls in a row, so that one that keeps crashing does not lead.
const HEALTHY_POLLS: u32 = 10;
/// A replica must be closer to a quorum for this many polls in a row, because the replicas do not all measure a change
/// in the network at the same time.
const CLOSER_POLLS: u32 = 5;
/// A move must save at least this much time per commit, and also a third of the commit's duration.
const MIN_GAIN: Duration = Duration::from_millis(10);
/// The pause after a move or a failed attempt.
const PAUSE: Duration = Duration::from_secs(60);

/// Decides when a leader hands over, from the voters' statuses.
#[derive(Default)]
pub struct Placement {
    /// Each healthy voter's incarnation, and for how many polls it has been healthy.
    healthy: BTreeMap<u64, (u64, u32)>,
    /// For how many polls another voter has been closer to a quorum.
    closer_for: u32,
    /// When this replica last tried a move, and the preferred leader at that time.
    last_move: Option<(Instant, u64)>,
}

/// The result of one poll by the leader.
struct Poll<'a> {
    leader: &'a StatusResponse,
    /// The voters that responded, including the leader.
    reachable: Vec<&'a StatusResponse>,
    voters: usize,
    /// The voters that count toward a quorum, but must not lead.
    witnesses: Vec<u64>,
}

impl Placement {
    /// Transfers leadership if this replica is the leader and another one is better placed.
    pub async fn place_leader(&mut self, node: &RaftNode, handover: &Handover, responses: &ProbeResults) {
        let voters: Vec<ReplicaId> = node.metrics().membership_config.membership().voter_ids().map(ReplicaId).collect();
        let may_lead = |id: ReplicaId| !node.is_leaving(id) && node.feed().view().withdrawal(id).client_port.is_none();
        let status = |id: &ReplicaId| responses.get(id)?.as_ref().ok().filter(|_| may_lead(*id));
        let Some(leader) = status(&node.id()).filter(|_| node.is_leader()) else {
            *self = Placement { last_move: self.last_move, ..Placement::default() };
            return;
        };
        let witnesses = voters.iter().filter(|id| node.is_witness(**id)).map(|id| id.0).collect();
        let poll =
            Poll { leader, reachable: voters.iter().filter_map(status).collect(), voters: voters.len(), witnesses };
        let Some(to) = self.decide(&poll) else { return };
        let reason = if to == leader.preferred_leader { "is the preferred leader" } else { "is closer to a quorum" };
        tracing::info!("transferring leadership to replica {to}, which {reason}");
        if let Err(error) = handover.transfer(Some(ReplicaId(to))).await {
            tracing::warn!("cannot transfer leadership to replica {to}: {error}");
        }
    }

    /// Returns the replica that should take over now.
    fn decide(&mut self, poll: &Poll<'_>) -> Option<u64> {
        let before = std::mem::take(&mut self.healthy);
        for status in poll.reachable.iter().filter(|status| poll.is_healthy(status)) {
            let polls = before.get(&status.id).filter(|(run, _)| *run == status.incarnation).map_or(0, |(_, n)| *n);
            self.healthy.insert(status.id, (status.incarnation, polls.saturating_add(1)));
        }
        let preferred = poll.leader.preferred_leader;
        // A replica with a different preference would hand leadership back.
        let candidates = poll.reachable.iter().copied().filter(|status| {
            status.preferred_leader == preferred
                && !poll.witnesses.contains(&status.id)
                && self.healthy.get(&status.id).is_some_and(|(_, polls)| *polls >= HEALTHY_POLLS)
        });
        let candidates: Vec<&StatusResponse> = candidates.collect();
        let closer = poll.much_closer(&candidates);
        self.closer_for = if closer.is_some() { self.closer_for.saturating_add(1) } else { 0 };

        let is_paused = self.last_move.is_some_and(|(at, then)| then == preferred && at.elapsed() < PAUSE);
        if is_paused || preferred == poll.leader.id {
            return None;
        }
        let preferred_candidate = candidates.iter().map(|status| status.id).find(|id| *id == preferred);
        let to = preferred_candidate.or(closer.filter(|_| self.closer_for >= CLOSER_POLLS))?;
        self.last_move = Some((Instant::now(), preferred));
        Some(to)
    }
}

impl Poll<'_> {
    /// Returns true if a voter is up to date, has no problems, and is connected to all others in both directions.
    fn is_healthy(&self, status: &StatusResponse) -> bool {
        let reaches = |from: &StatusResponse, to: u64| from.round_trips.iter().any(|trip| trip.to == to);
        // A replica that has just started has no round trips yet.
        let is_connected = |other: &&StatusResponse| {
            other.id == status.id
                || (reaches(status, other.id) && (other.round_trips.is_empty() || reaches(other, status.id)))
        };
        let lag = self.leader.committed.unwrap_or(0).saturating_sub(status.applied.unwrap_or(0));
        status.leader == self.leader.id
            && status.problems.is_empty()
            && lag <= HEALTHY_LAG
            && self.reachable.iter().all(is_connected)
    }

    /// Returns the candidate that would commit fastest, if that is worth a move.
    fn much_closer(&self, candidates: &[&StatusResponse]) -> Option<u64> {
        let current = self.commit_time(self.leader)?;
        let (best, id) = candidates.iter().filter_map(|status| Some((self.commit_time(status)?, status.id))).min()?;
        (best + MIN_GAIN.max(current / 3) <= current).then_some(id)
    }

    /// Returns the round-trip time from a voter to the most distant member of its closest quorum.
    fn commit_time(&self, status: &StatusResponse) -> Option<Duration> {
        let trips = status.round_trips.iter().filter(|trip| self.reachable.iter().any(|other| other.id == trip.to));
        let mut times: Vec<u64> = trips.map(|trip| trip.shortest_us).chain([0]).collect();
        times.sort_unstable();
        times.get(self.voters / 2).copied().map(Duration::from_micros)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::{Problem, RoundTrip};

    /// Returns three voters under leader 3, with the milliseconds between 1 and 2, and between each of them and 3.
    fn voters(pair: u64, far: u64, preferred_leader: u64) -> [StatusResponse; 3] {
        [1, 2, 3].map(|id| {
            let trip = |to| {
                let micros = 1000 * if id == 3 || to == 3 { far } else { pair };
                RoundTrip { to, typical_us: micros, shortest_us: micros }
            };
            let round_trips = (1..=3).filter(|to| *to != id).map(trip).collect();
            StatusResponse { id, leader: 3, preferred_leader, round_trips, ..StatusResponse::default() }
        })
    }

    fn moves(placement: &mut Placement, voters: &[StatusResponse; 3], polls: u32) -> Vec<u64> {
        let poll = Poll { leader: &voters[2], reachable: voters.iter().collect(), voters: 3, witnesses: Vec::new() };
        (0..polls).filter_map(|_| placement.decide(&poll)).collect()
    }

    fn target(voters: &[StatusResponse; 3]) -> Option<u64> {
        let moves = moves(&mut Placement::default(), voters, 100);
        assert!(moves.len() <= 1, "a pause follows each attempt: {moves:?}");
        moves.first().copied()
    }

    #[test]
    fn only_a_large_gain_moves_the_leader() {
        assert_eq!(target(&voters(2, 160, 0)), Some(1));
        assert_eq!(target(&voters(120, 160, 0)), None);
        assert_eq!(target(&voters(1, 8, 0)), None);
        assert_eq!(target(&voters(160, 2, 0)), None);
    }

    #[test]
    fn brief_gain_does_not_move_the_leader() {
        let mut placement = Placement::default();
        for _ in 0..10 {
            assert!(moves(&mut placement, &voters(160, 160, 0), HEALTHY_POLLS).is_empty());
            assert!(moves(&mut placement, &voters(2, 160, 0), CLOSER_POLLS - 1).is_empty());
        }
    }

    #[test]
    fn preference_wins_over_distance() {
        assert_eq!(target(&voters(2, 160, 2)), Some(2));
        assert_eq!(target(&voters(2, 160, 3)), None);
        assert_eq!(target(&voters(2, 160, 9)), Some(1));
    }

    #[test]
    fn witness_is_never_chosen() {
        let voters = voters(2, 160, 1);
        let poll = Poll { leader: &voters[2], reachable: voters.iter().collect(), voters: 3, witnesses: vec![1] };
        let mut placement = Placement::default();
        assert_eq!((0..100).find_map(|_| placement.decide(&poll)), Some(2), "the witness still completes a quorum");
    }

    #[test]
    fn unfit_preferred_leader_is_skipped() {
        let changes: [fn(&mut [StatusResponse; 3]); 5] = [
            |voters| voters[1].problems.push(Problem::default()),
            |voters| voters[1].preferred_leader = 3,
            |voters| voters[1].round_trips.clear(),
            |voters| voters[0].round_trips.retain(|trip| trip.to != 2),
            |voters| voters[2].committed = Some(HEALTHY_LAG + 1),
        ];
        for change in changes {
            let mut voters = voters(1, 1, 2);
            change(&mut voters);
            assert_eq!(target(&voters), None);
        }
    }

    #[test]
    fn crashing_preferred_leader_is_skipped() {
        let (mut placement, mut voters) = (Placement::default(), voters(1, 1, 2));
        for incarnation in 0..10 {
            voters[1].incarnation = incarnation;
            assert!(moves(&mut placement, &voters, HEALTHY_POLLS - 1).is_empty());
        }
    }
}
