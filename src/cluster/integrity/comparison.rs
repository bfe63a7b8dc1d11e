//! Compares all replicas every few seconds at one log index. Each replica maintains a hash over its
//! records, and the leader compares these hashes. This costs one message per replica, and no record
//! is read.

use crate::integrity::Integrity;
use crate::peer::{ConnectionPurpose, PeerConnections};
use crate::raft::node::RaftNode;
use crate::wire::{self, state_hash_response};
use futures::future::join_all;
use metrics::counter;
use quorumscale_state::{KindHash, ReplicaId, StateHash};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// The format of the records that the hashes cover. Only hashes of the same format can be compared.
///
/// All releases have the same format, so that a cluster can be compared during an upgrade. A field
/// that a later release adds to a record is not in the record's bytes until it is set, and only
/// commands that all members know set it (see [`quorumscale_state::previous_release`]).
/// So at each log index, all members have the bytes that the oldest release writes. A release that
/// has to write other bytes for the same record needs another number here, and is only compared
/// with replicas of the same format.
const RECORD_FORMAT: &str = "1";

/// The delay before a mismatch is checked again. The replicas act only on a confirmed mismatch.
const RECHECK_DELAY: Duration = Duration::from_millis(300);
/// How long a replica waits to apply the requested index.
const REACH_TIMEOUT: Duration = Duration::from_secs(2);
/// The timeout for another replica's response.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);

/// One replica's voter status and hashes at the compared index.
#[derive(Clone, Debug)]
struct ReplicaHash {
    votes: bool,
    form: String,
    state_hash: StateHash,
    halted: bool,
}

/// Compares the replicas' hashes on the leader, and reports this replica's hash.
pub struct Comparison {
    node: Arc<RaftNode>,
    integrity: Arc<Integrity>,
}

impl Comparison {
    pub fn new(node: &Arc<RaftNode>, integrity: &Arc<Integrity>) -> Self {
        Self { node: node.clone(), integrity: integrity.clone() }
    }

    /// Compares the replicas periodically while this replica is the leader.
    pub async fn compare_continuously(self: Arc<Self>) {
        let mut suspicion: Option<BTreeMap<u64, Vec<String>>> = None;
        loop {
            let pause = self.node.options().compare_every;
            tokio::time::sleep(if suspicion.is_some() { pause.min(RECHECK_DELAY) } else { pause }).await;
            if !*self.node.leadership().borrow() {
                suspicion = None;
                continue;
            }
            let Some((comparison, halted)) = self.compare_once().await else { continue };
            let wrong: BTreeMap<_, _> = comparison.wrong.iter().map(|w| (w.replica, w.kinds.clone())).collect();
            let result = if wrong.is_empty() { "equal" } else { "different" };
            counter!("quorumscale_comparisons_total", "result" => result).increment(1);
            let should_announce = !wrong.is_empty() || halted || !self.integrity.wrong().is_empty();
            if !wrong.is_empty() && suspicion.as_ref() != Some(&wrong) {
                suspicion = Some(wrong);
                continue;
            }
            suspicion = None;
            if should_announce {
                self.announce_comparison(comparison).await;
            }
        }
    }

    /// Compares the replicas once. Returns the result and whether any replica is rejecting writes, or `None` if this
    /// replica no longer has its own hash for the index.
    async fn compare_once(&self) -> Option<(wire::ComparisonResult, bool)> {
        let index = *self.node.feed().applied().borrow();
        let members = self.node.members();
        let requests = members.iter().map(async |(id, (address, votes))| {
            let response = match *id == self.node.id() {
                true => self.state_hash(index).await,
                false => fetch_state_hash(self.node.links(), *id, address, index).await?,
            };
            Some((*id, found(response, *votes)?))
        });
        let found: BTreeMap<ReplicaId, ReplicaHash> = join_all(requests).await.into_iter().flatten().collect();
        let halted = found.values().any(|found| found.halted);
        let voters = members.values().filter(|(_, votes)| *votes).count();
        let mut comparison = judge(voters, &found);
        comparison.index = index;
        comparison.members = members.keys().map(|id| id.0).collect();
        found.contains_key(&self.node.id()).then_some((comparison, halted))
    }

    /// Returns this replica's hash at an index that it has applied recently, or will apply soon.
    pub async fn state_hash(&self, index: u64) -> wire::StateHashResponse {
        let mut applied = self.node.feed().applied();
        let reached = tokio::time::timeout(REACH_TIMEOUT, applied.wait_for(|applied| *applied >= index)).await;
        let state_hash = reached.ok().and_then(Result::ok).and_then(|_| self.node.feed().state_hash_at(index));
        let result = match state_hash {
            None => state_hash_response::Result::MissedAt(*self.node.feed().applied().borrow()),
            Some(state_hash) => state_hash_response::Result::StateHash(state_hash_response::Hashes {
                form: RECORD_FORMAT.into(),
                kinds: state_hash.kinds().map(Into::into).collect(),
                halted: self.integrity.halted().is_some(),
            }),
        };
        wire::StateHashResponse { result: Some(result) }
    }

    /// Announces a result, to the peers first, because this replica may exit in response to it.
    async fn announce_comparison(&self, comparison: wire::ComparisonResult) {
        let members = self.node.members();
        let others = members.into_iter().filter(|(id, _)| *id != self.node.id());
        let notifications = others.map(|(id, (address, _))| {
            let (mut client, comparison) =
                (self.node.links().client(id, &address, ConnectionPurpose::Calls), comparison.clone());
            async move {
                // A replica that misses this message receives the next one.
                let _ = tokio::time::timeout(REQUEST_TIMEOUT, client.judge(comparison)).await;
            }
        });
        join_all(notifications).await;
        self.integrity.apply_comparison(comparison).await;
    }
}

/// Returns true if those of `replicas` that accept writes and have the same records at `index` are a majority of all
/// `voters`. Each of them must be a voter.
pub async fn majority_agrees(
    links: &PeerConnections,
    replicas: &[(ReplicaId, String)],
    voters: usize,
    index: u64,
) -> bool {
    let mut requests = Vec::new();
    for (id, address) in replicas {
        requests.push(fetch_state_hash(links, *id, address, index));
    }
    let responses = join_all(requests).await;
    let hashes = replicas.iter().zip(responses).filter_map(|((id, _), response)| Some((*id, found(response?, true)?)));
    judge(voters, &hashes.filter(|(_, hash)| !hash.halted).collect()).majority
}

async fn fetch_state_hash(
    links: &PeerConnections,
    id: ReplicaId,
    address: &str,
    index: u64,
) -> Option<wire::StateHashResponse> {
    let mut client = links.client(id, address, ConnectionPurpose::Calls);
    let call = client.tally(wire::StateHashRequest { index });
    Some(tokio::time::timeout(REQUEST_TIMEOUT, call).await.ok()?.ok()?.into_inner())
}

/// Parses a replica's response. Returns `None` if the replica missed the index or the response is malformed.
fn found(response: wire::StateHashResponse, votes: bool) -> Option<ReplicaHash> {
    let Some(state_hash_response::Result::StateHash(response)) = response.result else { return None };
    let kinds: Option<Vec<_>> = response.kinds.iter().map(|kind| kind.try_into().ok()).collect();
    Some(ReplicaHash { votes, form: response.form, state_hash: StateHash::from_kinds(kinds?), halted: response.halted })
}

/// Determines which replicas are wrong: those that differ from a majority of all voters. If replicas differ and no
/// version has a majority, all of them are considered wrong.
fn judge(voters: usize, found: &BTreeMap<ReplicaId, ReplicaHash>) -> wire::ComparisonResult {
    let supporters = |one: &ReplicaHash| {
        let same = |other: &&ReplicaHash| other.votes && other.form == one.form && other.state_hash == one.state_hash;
        found.values().filter(same).count()
    };
    let right = found.values().find(|one| supporters(one) * 2 > voters);
    let wrong = found.iter().filter_map(|(id, own)| {
        let mut kinds = BTreeSet::new();
        for other in found.values().filter(|other| other.form == own.form) {
            // If one version has a majority, only differences from that version count.
            if right.is_none_or(|right| right.form != own.form || right.state_hash == other.state_hash) {
                kinds.extend(own.state_hash.differences(&other.state_hash).into_iter().map(str::to_owned));
            }
        }
        let kinds: Vec<String> = kinds.into_iter().collect();
        (!kinds.is_empty()).then_some(wire::comparison_result::Wrong { replica: id.0, kinds })
    });
    let wrong: Vec<_> = wrong.collect();
    // Replicas with another format can only be compared with each other, so the majority does not
    // decide which of them is right.
    let decided = right.is_some_and(|right| {
        wrong.iter().all(|w| found.get(&ReplicaId(w.replica)).is_some_and(|wrong| wrong.form == right.form))
    });
    wire::ComparisonResult {
        majority: decided,
        wrong,
        compared: found.keys().map(|id| id.0).collect(),
        ..wire::ComparisonResult::default()
    }
}

impl From<(u8, KindHash)> for wire::RecordKindHash {
    fn from((kind, state_hash): (u8, KindHash)) -> Self {
        Self { kind: kind.into(), records: state_hash.records, hash: state_hash.hash().into() }
    }
}

impl TryFrom<&wire::RecordKindHash> for (u8, KindHash) {
    type Error = wire::WireError;
    fn try_from(kind: &wire::RecordKindHash) -> Result<Self, wire::WireError> {
        let malformed = || wire::WireError::Missing("the hash of a record kind");
        let number = u8::try_from(kind.kind).map_err(|_| malformed())?;
        let hash = kind.hash.as_slice().try_into().map_err(|_| malformed())?;
        Ok((number, KindHash::new(kind.records, hash)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn replica(users: u8, votes: bool, form: &str) -> ReplicaHash {
        let mut state_hash = StateHash::default();
        state_hash.add(&[7, 1], &[users]);
        state_hash.add(&[10, 1], b"the same everywhere");
        ReplicaHash { votes, form: form.into(), state_hash, halted: false }
    }

    fn judged(voters: usize, found: &[ReplicaHash]) -> (Vec<u64>, bool) {
        let found = found.iter().cloned().enumerate().map(|(n, found)| (ReplicaId(n as u64 + 1), found)).collect();
        let comparison = judge(voters, &found);
        assert!(comparison.wrong.iter().all(|wrong| wrong.kinds == ["users"]), "{comparison:?}");
        (comparison.wrong.iter().map(|wrong| wrong.replica).collect(), comparison.majority)
    }

    #[test]
    fn minority_replica_is_wrong() {
        let v = |users| replica(users, true, "a");
        assert_eq!(judged(3, &[v(1), v(1), v(1)]), (vec![], true));
        assert_eq!(judged(3, &[v(1), v(2), v(1)]), (vec![2], true));
        assert_eq!(judged(5, &[v(1), v(2), v(1), v(3), v(1)]), (vec![2, 4], true));
        assert_eq!(judged(1, &[v(1), replica(2, false, "a")]), (vec![2], true), "a learner");
    }

    #[test]
    fn all_are_wrong_without_majority() {
        let v = |users| replica(users, true, "a");
        assert_eq!(judged(3, &[v(1), v(2), v(3)]), (vec![1, 2, 3], false));
        assert_eq!(judged(2, &[v(1), v(2)]), (vec![1, 2], false));
        assert_eq!(judged(3, &[v(1), v(2)]), (vec![1, 2], false), "the third replica could agree with either");
        assert_eq!(
            judged(5, &[v(1), v(1), v(2)]),
            (vec![1, 2, 3], false),
            "the missing replicas could agree with the third"
        );
        assert_eq!(
            judged(2, &[v(1), v(2), replica(1, false, "a")]),
            (vec![1, 2, 3], false),
            "a learner does not count"
        );
    }

    #[test]
    fn silent_replica_is_not_wrong() {
        let v = |users| replica(users, true, "a");
        assert_eq!(judged(3, &[v(1), v(1)]), (vec![], true));
        assert_eq!(judged(5, &[v(1), v(1)]), (vec![], false), "too few replicas responded to form a majority");
    }

    #[test]
    fn different_formats_are_not_compared() {
        let of = |users, form| replica(users, true, form);
        assert_eq!(judged(3, &[of(1, "a"), of(1, "a"), of(2, "b")]), (vec![], true));
        assert_eq!(judged(3, &[of(1, "a"), of(2, "b"), of(3, "c")]), (vec![], false));
        assert_eq!(judged(3, &[of(1, "a"), of(2, "a"), of(3, "b")]), (vec![1, 2], false));
        assert_eq!(judged(5, &[of(1, "a"), of(1, "a"), of(1, "a"), of(2, "b"), of(3, "b")]), (vec![4, 5], false));
    }
}
