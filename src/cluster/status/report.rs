//! Reports the status of this replica, and of all replicas as this one sees them.

use crate::membership::members;
use crate::peer_monitor::{PeerAnswer, PeerAnswers};
use crate::raft::types::{RaftInstant, age};
use crate::replica::Replica;
use crate::wire;
use crate::{ClusterStatus, MemberStatus, RoundTrip};
use crate::{Problem, ProblemKind};
use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;
use quorumscale_state::{COMMAND_FORMAT, ReplicaId};
use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};

/// How often all replicas are asked at most, until no election changes the leader in the meantime.
const ROUNDS: usize = 3;
/// How many log entries a healthy member may be behind.
pub const HEALTHY_LAG: u64 = 1000;

impl Replica {
    /// Returns the status of this replica.
    pub async fn own_status(&self, caller: ReplicaId) -> wire::StatusResponse {
        let metrics = self.metrics();
        let view = self.feed.view();
        let role = match metrics.state {
            ServerState::Leader => "leader",
            ServerState::Candidate => "candidate",
            ServerState::Follower => "follower",
            ServerState::Learner | ServerState::Shutdown => "learner",
        };
        let quorum_heard = self.quorum_heard(&metrics);
        let heartbeats = metrics.heartbeat.as_ref().filter(|_| metrics.state == ServerState::Leader);
        let caller_age = heartbeats.and_then(|h| h.get(&caller.0).copied().flatten());
        let peers = self.options.peers.iter();
        wire::StatusResponse {
            id: self.id.0,
            version: env!("CARGO_PKG_VERSION").into(),
            cluster_id: self.feed.cluster_id().unwrap_or_default(),
            role: role.into(),
            term: metrics.current_term,
            leader: metrics.current_leader.unwrap_or(0),
            applied: metrics.last_applied.map(|id| id.index),
            committed: metrics.local_committed.map(|id| id.index),
            clients: self.clients.load(Ordering::Relaxed),
            initialized: self.raft.is_initialized().await.unwrap_or(true),
            command_format: COMMAND_FORMAT,
            caller_removed: self.feed.removed().contains(&caller),
            knows_caller: view.replica(caller).is_some() || self.feed.removed().contains(&caller),
            quorum_age_ms: quorum_heard.map(|at| u64::try_from(at.elapsed().as_millis()).unwrap_or(u64::MAX)),
            caller_age_ms: caller_age.map(age_ms),
            membership: Some(metrics.membership_config.membership().into()),
            secret: self.secrets.get(self.tls.presented()).fingerprint(),
            secrets: self.secrets.all().map(|(_, secret)| secret.fingerprint()).collect(),
            last_log: self.last_log(),
            notes: self.notes.lock().unwrap_or_else(PoisonError::into_inner).values().cloned().collect(),
            configured_peers: peers.map(|(id, a)| wire::membership::Member { id: id.0, address: a.clone() }).collect(),
            problems: self.problems().into_iter().map(Into::into).collect(),
            time_ms: self.time_ms(),
            incarnation: self.incarnation,
            backups: self.backup_report(),
            round_trips: self.links.round_trips.report(),
            recent_elections: self.elections.recent(),
            fixed_election_timeout: self.options.fixed_election_timeout,
            preferred_leader: self.preferred_leader().unwrap_or(0),
        }
    }

    fn preferred_leader(&self) -> Option<u64> {
        self.preferred_leader.lock().unwrap_or_else(PoisonError::into_inner).map(|id| id.0)
    }

    /// Returns the id of the last entry in this replica's log.
    fn last_log(&self) -> Option<wire::LogId> {
        wire::to_wire(self.raft.data_metrics().borrow_watched().last_log.as_ref())
    }

    /// Asks every replica for its status, on the runtime of the peer connections.
    pub async fn status(self: &Arc<Self>) -> ClusterStatus {
        let replica = self.clone();
        let task = self.handle.spawn(async move { replica.ask_under_one_leader().await });
        match task.await {
            Ok(answers) => self.summarize(&answers),
            // This replica is stopping, and can only report itself.
            Err(_) => self.summarize(&PeerAnswers::new()),
        }
    }

    /// Asks all replicas, and repeats that if the leader changed in the meantime: replicas that
    /// answered before the election name the old leader, and would seem to follow none. A replica
    /// that knows no members asks those in its configuration.
    async fn ask_under_one_leader(&self) -> PeerAnswers {
        if members(self.metrics().membership_config.membership()).is_empty() {
            return self.ask_each(self.options.peers.clone()).await;
        }
        let mut leader = self.leader();
        let mut answers = self.ask_all().await;
        for _ in 1..ROUNDS {
            let before = std::mem::replace(&mut leader, self.leader());
            if leader == before {
                break;
            }
            answers = self.ask_all().await;
        }
        answers
    }

    fn summarize(&self, answers: &PeerAnswers) -> ClusterStatus {
        let metrics = self.metrics();
        let has_quorum = self.peers.quorum.is_there();
        let leader = metrics.current_leader.filter(|_| has_quorum);
        let members = members(metrics.membership_config.membership());
        let committed = answers.values().flatten().filter_map(|answer| answer.committed).max();
        let mut list = Vec::new();
        let (mut voters, mut healthy_voters) = (0, 0);
        for (id, (address, voter)) in &members {
            let mut member = describe(*id, address, *voter, leader, committed, answers.get(id));
            member.problems.extend(self.known_problems(*id, address));
            member.round_trips.retain(|trip| members.contains_key(&ReplicaId(trip.to)));
            voters += usize::from(*voter);
            healthy_voters += usize::from(*voter && member.healthy);
            list.push(member);
        }
        let spare = healthy_voters.checked_sub(voters / 2 + 1).filter(|_| has_quorum);
        let leads = answers.get(&ReplicaId(leader.unwrap_or(0))).and_then(|answer| answer.as_ref().ok());
        ClusterStatus {
            writes_refused: leads.and_then(refusal),
            cluster_id: self.feed.cluster_id().unwrap_or_default(),
            answered_by: self.id.0,
            leader,
            has_quorum,
            failures_tolerated: spare.unwrap_or(0),
            warnings: self.warnings(&list, answers),
            outside: self.outside(answers),
            backup: crate::backup::status(answers, self.clocks.now()),
            members: list,
            client_access: self.client_access.lock().unwrap_or_else(PoisonError::into_inner).clone(),
            preferred_leader: self.preferred_leader(),
            unstable: crate::raft::election_history::instability(answers),
        }
    }

    /// Returns the problems of another replica that this replica knows and the other one cannot
    /// report itself.
    fn known_problems(&self, id: ReplicaId, address: &str) -> Vec<Problem> {
        let differs = self.integrity.wrong().remove(&id).map(|kinds| Problem {
            kind: ProblemKind::Differs,
            text: format!(
                "its records of kind {} are not those of the other replicas: look at its log, and replace it",
                kinds.join(", ")
            ),
        });
        let secret =
            (self.links.problem(id, address) == Some(crate::peer::ConnectProblem::OtherSecret)).then(|| Problem {
                kind: ProblemKind::OtherSecret,
                text: "its secret is not the one of this replica: give both the same file (cluster.secret_path)".into(),
            });
        [differs, secret].into_iter().flatten().collect()
    }

    fn warnings(&self, members: &[MemberStatus], answers: &PeerAnswers) -> Vec<String> {
        let mut warnings: Vec<String> =
            answers.values().filter_map(|answer| answer.as_ref().err()).map(|none| none.text.clone()).collect();
        warnings.extend(two_secrets(answers));
        warnings.extend(mixed_releases(members));
        warnings.extend(self.preferred_leader().and_then(|id| preferred_leader_warning(id, members)));
        for member in members {
            warnings.extend(member.problems.iter().map(|problem| format!("replica {}: {}", member.id, problem.text)));
        }
        for (id, answer) in answers.iter().filter_map(|(id, answer)| Some((id, answer.as_ref().ok()?))) {
            warnings.extend(answer.notes.iter().map(|note| format!("replica {id}: {note}")));
        }
        warnings.extend(crate::backup::status(answers, self.clocks.now()).and_then(|backup| backup.warning()));
        warnings.extend(self.feed.view().settings_warnings());
        warnings
    }
}

/// Returns why the leader refuses writes, if it does.
fn refusal(leader: &wire::StatusResponse) -> Option<String> {
    let refuses = |kind: &str| matches!(ProblemKind::named(kind), ProblemKind::NoMajority | ProblemKind::DiskLow);
    leader.problems.iter().find(|problem| refuses(&problem.kind)).map(|problem| problem.text.clone())
}

/// Returns a warning if the preferred leader cannot be elected.
fn preferred_leader_warning(id: u64, members: &[MemberStatus]) -> Option<String> {
    let remedy = match members.iter().find(|member| member.id == id) {
        Some(member) if member.role == "learner" => format!("run \"cluster promote {id}\", or choose a voter"),
        None if !members.is_empty() => "choose a voter, or run \"settings unset cluster.preferred_leader\"".into(),
        _ => return None,
    };
    Some(format!("cluster.preferred_leader has no effect because replica {id} is not a voter: {remedy}"))
}

/// Returns a warning about replicas that accept two secrets, and the next step.
fn two_secrets(answers: &PeerAnswers) -> Option<String> {
    let two: Vec<&wire::StatusResponse> = answers.values().flatten().filter(|a| a.secrets.len() > 1).collect();
    let ids: Vec<String> = two.iter().map(|answer| answer.id.to_string()).collect();
    let (subject, they) = match ids.as_slice() {
        [] => return None,
        [one] => (format!("replica {one} accepts"), "it uses"),
        _ => (format!("replicas {} accept", ids.join(", ")), "they use"),
    };
    let what = match two.iter().all(|answer| Some(&answer.secret) == answer.secrets.first()) {
        true => format!("{they} the new one: remove cluster.previous_secret_path there, and restart"),
        false => "the old one is in use: when all replicas accept both, run \"cluster rotate-secret\"".into(),
    };
    Some(format!("{subject} two secrets; {what}"))
}

/// Returns a warning with the releases of all replicas, if they differ.
fn mixed_releases(members: &[MemberStatus]) -> Option<String> {
    let mut releases = BTreeMap::<&str, Vec<String>>::new();
    for member in members.iter().filter(|member| !member.version.is_empty()) {
        releases.entry(&member.version).or_default().push(member.id.to_string());
    }
    if releases.len() < 2 {
        return None;
    }
    let list: Vec<String> =
        releases.iter().map(|(release, ids)| format!("{release} (replica {})", ids.join(", "))).collect();
    Some(format!(
        "the replicas run different releases: {}; what only the newer ones know is refused until all are upgraded",
        list.join(", ")
    ))
}

fn age_ms(moment: RaftInstant) -> u64 {
    u64::try_from(age(moment).as_millis()).unwrap_or(u64::MAX)
}

fn describe(
    id: ReplicaId,
    address: &str,
    voter: bool,
    leader: Option<u64>,
    committed: Option<u64>,
    answer: Option<&PeerAnswer>,
) -> MemberStatus {
    let answer = answer.and_then(|answer| answer.as_ref().ok());
    let applied = answer.and_then(|answer| answer.applied);
    let lag = applied.zip(committed).map(|(applied, committed)| committed.saturating_sub(applied));
    let role = match (leader == Some(id.0), voter) {
        (true, _) => "leader",
        (false, true) => "follower",
        (false, false) => "learner",
    };
    let problems: Vec<Problem> =
        answer.iter().flat_map(|answer| &answer.problems).map(crate::health::machine_watch::problem).collect();
    let serves = !problems.iter().any(|problem| problem.kind.serves_nobody());
    // Without a quorum there is no leader to follow.
    let follows = answer.is_some_and(|answer| leader.is_none_or(|leader| answer.leader == leader && serves));
    let round_trips = answer.iter().flat_map(|answer| &answer.round_trips);
    MemberStatus {
        id: id.0,
        address: address.to_owned(),
        role: role.into(),
        term: answer.map(|answer| answer.term),
        applied,
        lag,
        clients: answer.map(|answer| answer.clients),
        version: answer.map(|answer| answer.version.clone()).unwrap_or_default(),
        secret: answer.map(|answer| answer.secret.clone()).unwrap_or_default(),
        healthy: follows && lag.is_some_and(|lag| lag <= HEALTHY_LAG),
        problems,
        round_trips: round_trips.map(|trip| RoundTrip { to: trip.to, microseconds: trip.typical_us }).collect(),
    }
}
