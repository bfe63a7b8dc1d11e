//! Determines the effect of a recovery, the data it would lose, and whether it must be rejected.

use crate::peer_monitor::ProbeResult;
use crate::raft::divergence::has_diverged_from;
use crate::store::StoreContents;
use crate::wire;
use quorumscale_state::ReplicaId;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The effect of recovering from one replica.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub struct RecoveryPlan {
    /// The replica that becomes the new cluster.
    pub replica: u64,
    /// The cluster that is replaced.
    pub cluster_id: String,
    /// The index up to which this replica knows the log to be committed.
    pub committed: u64,
    /// The number of log entries after that index. They may or may not have been acknowledged, and
    /// are kept.
    pub uncertain: u64,
    /// Every member of the old cluster, including this replica.
    pub members: Vec<Survivor>,
    /// Whether the members that are alive form a quorum, including this replica.
    pub has_quorum: bool,
    /// The member with the most recent log. If this is not `replica`, it is the better one to recover from.
    pub best: u64,
}

/// The state of one member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub struct Survivor {
    pub id: u64,
    pub address: String,
    pub voter: bool,
    /// Whether the member responds and still has its data.
    pub alive: bool,
    /// The index of its last log entry.
    pub last_index: Option<u64>,
    pub last_term: Option<u64>,
    pub applied: Option<u64>,
    /// The leader, if the member knows one with a quorum.
    pub leader: Option<u64>,
    /// Why the member didn't respond.
    pub problem: Option<String>,
}

impl RecoveryPlan {
    pub fn new(
        own: ReplicaId,
        cluster_id: &str,
        contents: &StoreContents,
        responses: BTreeMap<ReplicaId, ProbeResult>,
    ) -> Self {
        let voters: BTreeSet<u64> = contents.membership.voter_ids().collect();
        let members: Vec<Survivor> = contents
            .membership
            .nodes()
            .map(|(id, node)| {
                let member =
                    Survivor { id: *id, address: node.addr.clone(), voter: voters.contains(id), ..empty_survivor() };
                match responses.get(&ReplicaId(*id)) {
                    _ if *id == own.0 => member.with(contents),
                    Some(Ok(response)) if has_diverged_from(response, own) => Survivor {
                        problem: Some(format!(
                            "replica {id} is running, but its log has diverged: a recovery discards its side's changes"
                        )),
                        ..member
                    },
                    Some(response) => member.with_response(response),
                    None => member,
                }
            })
            .collect();
        let alive: BTreeSet<u64> = members.iter().filter(|member| member.alive).map(|member| member.id).collect();
        let configs = contents.membership.get_joint_config();
        let majority = |config: &BTreeSet<u64>| config.intersection(&alive).count() > config.len() / 2;
        // A term can have several leaders, so only whole log IDs show which log is the most recent.
        let last_log = |id: u64| match responses.get(&ReplicaId(id)) {
            _ if id == own.0 => contents.last,
            response => wire::from_wire(response?.as_ref().ok()?.last_log.as_ref()),
        };
        let reach = |member: &&Survivor| (last_log(member.id), member.last_index, member.id == own.0);
        let last = contents.last.map_or(0, |id| id.index);
        Self {
            replica: own.0,
            cluster_id: cluster_id.into(),
            committed: contents.committed,
            uncertain: last.saturating_sub(contents.committed),
            has_quorum: (configs.iter().all(majority) && !contents.is_too_old)
                || members.iter().any(|member| member.leader.is_some()),
            best: members.iter().filter(|member| member.alive).max_by_key(reach).map_or(own.0, |member| member.id),
            members,
        }
    }

    /// Returns why the recovery is not allowed and the alternative, or `None` if it may proceed.
    pub fn refusal(&self) -> Option<String> {
        let others: Vec<&Survivor> = self.members.iter().filter(|m| m.alive && m.id != self.replica).collect();
        let names: Vec<String> = others.iter().map(|m| format!("{} ({})", m.id, m.address)).collect();
        if self.has_quorum {
            let responders = match names.as_slice() {
                [] => "this replica is the only voter".into(),
                [one] => format!("replica {one} is responding"),
                _ => format!("replicas {} are responding", names.join(", ")),
            };
            return Some(format!(
                "there is a quorum: {responders}, so starting replica {0} restores a majority without losing data",
                self.replica
            ));
        }
        let best = others.iter().find(|member| member.id == self.best)?;
        // Without the reason, the entry numbers would appear to contradict the refusal.
        let looks_ahead = self.members.iter().any(|it| it.id == self.replica && it.last_index >= best.last_index);
        let reason = if looks_ahead { " (this replica's last entries are from an earlier leader)" } else { "" };
        Some(format!(
            "replica {} ({}) has a more recent log, up to entry {} of term {}{reason}: stop that replica and run this \
             command there",
            best.id,
            best.address,
            best.last_index.unwrap_or(0),
            best.last_term.unwrap_or(0)
        ))
    }
}

fn empty_survivor() -> Survivor {
    Survivor {
        id: 0,
        address: String::new(),
        voter: false,
        alive: false,
        last_index: None,
        last_term: None,
        applied: None,
        leader: None,
        problem: None,
    }
}

impl Survivor {
    fn with(self, contents: &StoreContents) -> Self {
        Self {
            alive: true,
            last_index: contents.last.map(|id| id.index),
            last_term: contents.last.map(|id| id.leader_id.term),
            applied: Some(contents.applied),
            ..self
        }
    }

    fn with_response(self, response: &ProbeResult) -> Self {
        match response {
            Err(reason) => Self { problem: Some(reason.to_string()), ..self },
            Ok(response) if !response.initialized => {
                Self { problem: Some(format!("replica {} is running but has lost its data", self.id)), ..self }
            }
            Ok(response) => Self {
                alive: true,
                last_index: response.last_log.map(|id| id.index).or(response.applied),
                last_term: response.last_log.map(|id| id.term),
                applied: response.applied,
                // Only a leader with recent quorum contact reports this.
                leader: response.quorum_age_ms.filter(|age| *age < QUORUM_AGE_MS).map(|_| response.id),
                ..self
            },
        }
    }
}

/// A leader has a quorum if one responded within this time.
const QUORUM_AGE_MS: u64 = 5000;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::types::{LogId, Membership};
    use openraft::BasicNode;

    fn contents(voters: &[u64], term: u64, index: u64, committed: u64) -> StoreContents {
        let nodes: BTreeMap<u64, BasicNode> =
            voters.iter().map(|id| (*id, BasicNode::new(format!("m{id}:7946")))).collect();
        StoreContents {
            is_too_old: false,
            last: Some(LogId::from(&wire::LogId { term, replica: 1, index })),
            committed,
            applied: committed,
            term,
            membership: Membership::new(vec![voters.iter().copied().collect()], nodes).unwrap(),
            removed: BTreeSet::new(),
        }
    }

    fn has(id: u64, term: u64, index: u64) -> (ReplicaId, ProbeResult) {
        let last_log = Some(wire::LogId { term, replica: 1, index });
        (ReplicaId(id), Ok(wire::StatusResponse { id, last_log, initialized: true, ..wire::StatusResponse::default() }))
    }

    fn gone(id: u64) -> (ReplicaId, ProbeResult) {
        (ReplicaId(id), Err(format!("replica {id} is not running").as_str().into()))
    }

    fn plan(contents: &StoreContents, responses: Vec<(ReplicaId, ProbeResult)>) -> RecoveryPlan {
        RecoveryPlan::new(ReplicaId(1), "c", contents, responses.into_iter().collect())
    }

    #[test]
    fn last_survivor_keeps_uncommitted_entries() {
        let plan = plan(&contents(&[1, 2, 3], 4, 100, 97), vec![gone(2), gone(3)]);
        assert_eq!(plan.refusal(), None);
        assert_eq!((plan.uncertain, plan.best, plan.has_quorum), (3, 1, false));
        assert_eq!(plan.members[1].problem.as_deref(), Some("replica 2 is not running"));
    }

    #[test]
    fn rejects_recovery_with_quorum() {
        let refusal = plan(&contents(&[1, 2, 3], 4, 100, 97), vec![has(2, 4, 90), gone(3)]).refusal().unwrap();
        assert!(refusal.contains("replica 2 (m2:7946) is responding"), "{refusal}");
        let refusal = plan(&contents(&[1], 4, 100, 97), vec![]).refusal().unwrap();
        assert!(refusal.contains("only voter"), "{refusal}");
    }

    #[test]
    fn best_survivor_is_chosen_by_term_first() {
        let five = contents(&[1, 2, 3, 4, 5], 4, 100, 97);
        let behind = vec![has(2, 3, 500), gone(3), gone(4), gone(5)];
        assert_eq!(plan(&five, behind).refusal(), None);
        let ahead = vec![has(2, 4, 101), gone(3), gone(4), gone(5)];
        let refusal = plan(&five, ahead).refusal().unwrap();
        assert!(refusal.contains("replica 2 (m2:7946) has a more recent log, up to entry 101 of term 4:"), "{refusal}");
        let equal = vec![has(2, 4, 100), gone(3), gone(4), gone(5)];
        assert_eq!(plan(&five, equal).refusal(), None, "an equally recent log is sufficient");
    }

    #[test]
    fn longer_log_of_a_superseded_leader_is_not_the_best() {
        let id = |replica, index| wire::LogId { term: 4, replica, index };
        let (superseded, newest) = (id(1, 120), id(2, 100));
        for (ours, theirs, best) in [(superseded, newest, 2), (newest, superseded, 1)] {
            let five = StoreContents { last: Some(LogId::from(&ours)), ..contents(&[1, 2, 3, 4, 5], 4, 100, 97) };
            let (other, response) = has(2, 4, 100);
            let response = response.map(|response| wire::StatusResponse { last_log: Some(theirs), ..response });
            let plan = plan(&five, vec![(other, response), gone(3), gone(4), gone(5)]);
            let is_explained = plan.refusal().map(|refusal| refusal.contains("from an earlier leader"));
            assert_eq!((plan.best, is_explained), (best, (best != 1).then_some(true)));
        }
    }

    #[test]
    fn wiped_replica_does_not_count_for_quorum() {
        let lost = (ReplicaId(2), Ok(wire::StatusResponse { id: 2, ..wire::StatusResponse::default() }));
        let plan = plan(&contents(&[1, 2, 3], 4, 100, 97), vec![lost, gone(3)]);
        assert_eq!(plan.refusal(), None);
        assert!(plan.members[1].problem.as_deref().unwrap().contains("lost its data"));
    }

    #[test]
    fn rejects_recovery_if_leader_has_quorum() {
        // The response seen by a replica that was down during a membership change.
        let (id, response) = has(2, 9, 400);
        let leads = (id, response.map(|response| wire::StatusResponse { quorum_age_ms: Some(20), ..response }));
        let plan = plan(&contents(&[1, 2, 3, 4, 5], 4, 100, 97), vec![leads, gone(3), gone(4), gone(5)]);
        assert!(plan.refusal().unwrap().contains("there is a quorum"));
    }
}
