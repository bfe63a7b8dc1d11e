//! Checks that all replicas have the same records. Each replica hashes its records at one log
//! index, and compares its disk with its memory.

use super::record_hasher::RecordHasher;
use crate::peer::{ConnectError, ConnectionPurpose};
use crate::raft::node::RaftNode;
use crate::read::Reader;
use crate::store::{RecordCheck, RecordChecker};
use crate::wire::{self, digest_response};
use crate::write::Writer;
use crate::{Unavailable, Verification, VerifiedReplica, WriteContext};
use futures::future::join_all;
use quorumscale_state::{Command, ReplicaId, State};
use quorumscale_util::boxed::{self, SpawnBoxed};
use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

/// How long a replica waits for the index.
const REACH_TIMEOUT: Duration = Duration::from_secs(5);
/// The timeout for another replica's response, which requires reading all of its records.
const DIGEST_TIMEOUT: Duration = Duration::from_secs(20);
/// How far ahead to pick the index on each attempt. Under load, a nearby index is applied before every replica has
/// received the request.
const AHEAD: [u64; 4] = [8, 64, 512, 4096];
/// The number of no-op commands written at a time to advance the log.
const NOOP_BATCH: u64 = 64;

/// A replica's hashes, or why there are none.
type DigestResult = Result<wire::DigestResponse, DigestError>;

/// Why a replica did not send its hashes.
#[derive(Debug, thiserror::Error)]
enum DigestError {
    #[error(transparent)]
    Unreachable(ConnectError),
    #[error("{}", .0.message())]
    Call(tonic::Status),
    #[error("replica {id} at {address} is not responding")]
    Timeout { id: ReplicaId, address: String },
}

/// Runs `cluster verify`, and computes the digest of this replica for it.
pub struct Verifier {
    node: Arc<RaftNode>,
    writer: Arc<Writer>,
    reader: Arc<Reader>,
    record_checker: RecordChecker,
}

impl Verifier {
    pub fn new(
        node: &Arc<RaftNode>,
        writer: &Arc<Writer>,
        reader: &Arc<Reader>,
        record_checker: &RecordChecker,
    ) -> Self {
        Self {
            node: node.clone(),
            writer: writer.clone(),
            reader: reader.clone(),
            record_checker: record_checker.clone(),
        }
    }

    /// Compares all members.
    pub async fn verify(self: &Arc<Self>) -> Result<Verification, Unavailable> {
        let this = self.clone();
        self.node
            .runtime()
            .spawn_boxed(async move { this.compare_all().await })
            .await
            .unwrap_or(Err(Unavailable::Stopping))
    }

    async fn compare_all(&self) -> Result<Verification, Unavailable> {
        let mut last = None;
        for ahead in AHEAD {
            self.reader.linearizable().await?;
            let index = *self.node.feed().applied().borrow() + ahead;
            let members = self.node.members();
            if members.keys().eq([&self.node.id()]) {
                // Without other members, the current index can be compared, and nothing has to be
                // written.
                let (index, state) = (*self.node.feed().applied().borrow(), self.node.feed().view());
                let own = Ok(self.digest_state(State::clone(&state)).await);
                return Ok(summarize(index, BTreeMap::from([(self.node.id(), own)])));
            }
            let requests =
                members.into_iter().map(async |(id, (address, _))| (id, self.digest_of(id, &address, index).await));
            let (responses, ()) = tokio::join!(join_all(requests), self.advance_log_to(index));
            // A later index only helps with a replica that had already passed this one, and not with one that is stuck.
            let missed =
                |(_, response): &(ReplicaId, DigestResult)| matches!(response, Ok(a) if a.missed() >= Some(index));
            let all = !responses.iter().any(missed);
            last = Some((index, responses));
            if all {
                break;
            }
        }
        let (index, responses) = last.expect("at least one attempt was made");
        Ok(summarize(index, responses.into_iter().collect()))
    }

    /// Advances the log to `index` with no-op commands, in case there are no other writes.
    async fn advance_log_to(&self, index: u64) {
        loop {
            let missing = index.saturating_sub(*self.node.feed().applied().borrow());
            if missing == 0 {
                return;
            }
            let ticks = (0..missing.min(NOOP_BATCH)).map(|_| self.writer.write(WriteContext::default(), Command::Tick));
            if join_all(ticks).await.into_iter().all(|tick| tick.is_err()) {
                return;
            }
        }
    }

    async fn digest_of(&self, id: ReplicaId, address: &str, index: u64) -> DigestResult {
        if id == self.node.id() {
            return Ok(self.digest(index).await);
        }
        let mut client = self.node.links().client(id, address, ConnectionPurpose::Calls);
        let call = client.digest(wire::DigestRequest { index });
        match tokio::time::timeout(DIGEST_TIMEOUT, call).await {
            Ok(Ok(response)) => Ok(response.into_inner()),
            Ok(Err(status)) => Err(self
                .node
                .links()
                .connect_error(id, address)
                .map_or(DigestError::Call(status), DigestError::Unreachable)),
            Err(_) => Err(DigestError::Timeout { id, address: address.to_owned() }),
        }
    }

    /// Returns the hashes of this replica's records at an index that is not applied yet.
    pub async fn digest(&self, index: u64) -> wire::DigestResponse {
        let state = tokio::time::timeout(REACH_TIMEOUT, self.node.feed().at(index)).await;
        let Ok(Some(state)) = state else {
            let applied = *self.node.feed().applied().borrow();
            return wire::DigestResponse { result: Some(digest_response::Result::MissedAt(applied)) };
        };
        self.digest_state(state).await
    }

    async fn digest_state(&self, state: State) -> wire::DigestResponse {
        let record_checker = self.record_checker.clone();
        let work = move || hash_and_check(&state, &record_checker);
        let (kinds, differs_on_disk, disk_problem) = match boxed::spawn_blocking(work).await {
            Ok((kinds, Ok(RecordCheck { applied: Some(problem), .. }))) => (kinds, Vec::new(), problem),
            Ok((kinds, Ok(check))) => (kinds, check.disk.into_iter().map(str::to_owned).collect(), String::new()),
            Ok((kinds, Err(error))) => (kinds, Vec::new(), error.to_string()),
            Err(error) => (Vec::new(), Vec::new(), error.to_string()),
        };
        let digest = digest_response::Digest { kinds, differs_on_disk, disk_problem };
        wire::DigestResponse { result: Some(digest_response::Result::Digest(digest)) }
    }
}

impl wire::DigestResponse {
    /// Returns the applied index of the replica if it missed the requested one.
    fn missed(&self) -> Option<u64> {
        match &self.result {
            Some(digest_response::Result::MissedAt(applied)) => Some(*applied),
            _ => None,
        }
    }
}

/// Returns the number and the hash of the records of each kind, and compares the disk with the memory.
fn hash_and_check(state: &State, checker: &RecordChecker) -> (Vec<digest_response::Kind>, io::Result<RecordCheck>) {
    let new_hasher = || RecordHasher::new(state.command_format());
    // Unless there was another write, the check reads the same records, so they are encoded only once.
    let mut shared: Option<RecordHasher> = None;
    let check = checker.audit_visiting(
        |_| true,
        |view, key, value| {
            if view.state_hash() == state.state_hash() {
                shared.get_or_insert_with(new_hasher).add(key, value);
            }
        },
    );
    let hasher = shared.filter(|_| check.is_ok()).unwrap_or_else(|| {
        let mut hasher = new_hasher();
        state.rows().for_each(|row| hasher.add(&row.key, &row.value.unwrap_or_default()));
        hasher
    });
    let kind = |(name, records, hash): (&str, u64, blake2s_simd::Hash)| digest_response::Kind {
        name: name.into(),
        records,
        hash: hash.as_bytes().to_vec(),
    };
    (hasher.finish().kinds.into_iter().map(kind).collect(), check)
}

/// Summarizes the responses, treating the version held by most of them as correct.
fn summarize(index: u64, responses: BTreeMap<ReplicaId, DigestResult>) -> Verification {
    let mut replicas: Vec<VerifiedReplica> = Vec::new();
    let mut hashes: BTreeMap<ReplicaId, BTreeMap<String, Vec<u8>>> = BTreeMap::new();
    for (id, response) in responses {
        let mut replica = VerifiedReplica { id: id.0, ..VerifiedReplica::default() };
        match response.map(|response| response.result) {
            Ok(Some(digest_response::Result::Digest(digest))) => {
                replica.records = Some(digest.kinds.iter().map(|kind| kind.records).sum());
                replica.hash = combined_hash(&digest.kinds);
                replica.differs_on_disk = digest.differs_on_disk;
                replica.problem = (!digest.disk_problem.is_empty())
                    .then(|| format!("its disk cannot be read: {}", digest.disk_problem));
                // A kind occurs once for each tailnet.
                let own = hashes.entry(id).or_default();
                digest.kinds.into_iter().for_each(|kind| own.entry(kind.name).or_default().extend(kind.hash));
            }
            Ok(Some(digest_response::Result::MissedAt(applied))) => {
                replica.problem =
                    Some(format!("it could not be compared at log entry {index}: it is at entry {applied}"));
            }
            Ok(None) => replica.problem = Some("its response is empty".into()),
            Err(reason) => replica.problem = Some(reason.to_string()),
        }
        replicas.push(replica);
    }
    let majority = hashes.values().find(|one| hashes.values().filter(|other| other == one).count() * 2 > hashes.len());
    for replica in &mut replicas {
        let Some(own) = hashes.get(&ReplicaId(replica.id)) else { continue };
        // Without a majority, each replica is compared with all others.
        let others = match majority {
            Some(right) => vec![right],
            None => hashes.values().collect(),
        };
        let names = own.keys().chain(others.iter().flat_map(|other| other.keys()));
        let differs = names.filter(|name| others.iter().any(|other| other.get(*name) != own.get(*name)));
        replica.differs = differs.cloned().collect::<std::collections::BTreeSet<_>>().into_iter().collect();
    }
    let is_consistent =
        |r: &VerifiedReplica| r.problem.is_none() && r.differs.is_empty() && r.differs_on_disk.is_empty();
    Verification { index, equal: replicas.iter().all(is_consistent), majority: majority.is_some(), replicas }
}

fn combined_hash(kinds: &[digest_response::Kind]) -> String {
    let mut hash = blake2s_simd::State::new();
    for kind in kinds {
        hash.update(&(kind.name.len() as u64).to_be_bytes());
        hash.update(kind.name.as_bytes());
        hash.update(&kind.hash);
    }
    hex::encode(hash.finalize())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn response(users: u8, on_disk: &[&str]) -> DigestResult {
        let kind = |name: &str, hash: u8| digest_response::Kind { name: name.into(), records: 2, hash: vec![hash; 32] };
        let digest = digest_response::Digest {
            // The second pair belongs to a hosted tailnet.
            kinds: vec![kind("nodes", 1), kind("users", users), kind("nodes", 2), kind("users", 3)],
            differs_on_disk: on_disk.iter().map(|kind| kind.to_string()).collect(),
            disk_problem: String::new(),
        };
        Ok(wire::DigestResponse { result: Some(digest_response::Result::Digest(digest)) })
    }

    fn summary(responses: Vec<DigestResult>) -> Verification {
        summarize(7, responses.into_iter().enumerate().map(|(n, a)| (ReplicaId(n as u64 + 1), a)).collect())
    }

    #[test]
    fn reports_differing_replica_and_kind() {
        let equal = summary(vec![response(5, &[]), response(5, &[]), response(5, &[])]);
        assert!(equal.equal && equal.majority, "{equal:?}");
        let found = summary(vec![response(5, &[]), response(6, &[]), response(5, &["users"])]);
        assert!(!found.equal && found.majority);
        assert_eq!(found.replicas[0].differs, [""; 0]);
        assert_eq!(found.replicas[1].differs, ["users"]);
        assert_eq!(found.replicas[2].differs_on_disk, ["users"]);
    }

    #[test]
    fn handles_no_majority_and_missing_response() {
        let split = summary(vec![response(5, &[]), response(6, &[])]);
        assert!(!split.equal && !split.majority, "{split:?}");
        assert!(split.replicas.iter().all(|replica| replica.differs == ["users"]));
        let down = DigestError::Call(tonic::Status::unavailable("it is not running"));
        let alone = summary(vec![response(5, &[]), response(5, &[]), Err(down)]);
        assert!(!alone.equal && alone.majority);
        assert_eq!(alone.replicas[2].problem.as_deref(), Some("it is not running"));
    }
}
