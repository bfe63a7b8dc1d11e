//! Reports the status of all replicas as this one sees them.

use crate::health::clock_skew::PeerClocks;
use crate::import_hold::{is_empty, is_in_service};
use crate::integrity::Integrity;
use crate::peer_monitor::{ProbeResult, ProbeResults, Prober, Quorum, Reachability};
use crate::raft::divergence::{WRITES_STOPPED, has_diverged_from};
use crate::raft::node::RaftNode;
use crate::status::concern::{self, Concern, Placement};
use crate::status::local::LocalStatus;
use crate::{ClientAccess, ClusterStatus, MemberStatus, PodStatus, Problem, ProblemKind, Rejoin, RoundTrip, wire};
use quorumscale_state::{AdmissionHold, ReplicaId, State, Withdrawal, restoration};
use quorumscale_util::boxed::SpawnBoxed;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use tokio::time::Instant;

/// The maximum number of polling rounds. A round is repeated if the leader changes during it.
const ROUNDS: usize = 3;
/// How many log entries a healthy member may be behind.
pub const HEALTHY_LAG: u64 = 1000;

/// Builds the response to `cluster status`.
pub struct StatusReporter {
    node: Arc<RaftNode>,
    quorum: Arc<Quorum>,
    clocks: Arc<PeerClocks>,
    reach: Arc<Reachability>,
    integrity: Arc<Integrity>,
    prober: Arc<Prober>,
    local: Arc<LocalStatus>,
    client_access: Mutex<Option<ClientAccess>>,
}

impl StatusReporter {
    pub fn new(
        node: &Arc<RaftNode>,
        quorum: &Arc<Quorum>,
        clocks: &Arc<PeerClocks>,
        reach: &Arc<Reachability>,
        integrity: &Arc<Integrity>,
        prober: &Arc<Prober>,
        local: &Arc<LocalStatus>,
    ) -> Self {
        Self {
            node: node.clone(),
            quorum: quorum.clone(),
            clocks: clocks.clone(),
            reach: reach.clone(),
            integrity: integrity.clone(),
            prober: prober.clone(),
            local: local.clone(),
            client_access: Mutex::default(),
        }
    }

    /// Asks every replica for its status, on the runtime of the peer connections.
    pub async fn poll(self: &Arc<Self>) -> ProbeResults {
        let this = self.clone();
        let task = self.node.runtime().spawn_boxed(async move { this.probe_under_one_leader().await });
        // The task fails if this replica is stopping.
        task.await.unwrap_or_default()
    }

    /// Polls all replicas, and retries if the leader changed in the meantime. Otherwise, replicas that responded before
    /// the election would name the old leader and appear not to follow the new one. If no members are known, polls the
    /// configured peers.
    async fn probe_under_one_leader(&self) -> ProbeResults {
        if self.node.members().is_empty() {
            return self.prober.probe_each(self.node.options().peers.clone()).await;
        }
        let mut leader = self.node.leader();
        let mut responses = self.prober.probe_all().await;
        for _ in 1..ROUNDS {
            let before = std::mem::replace(&mut leader, self.node.leader());
            if leader == before {
                break;
            }
            responses = self.prober.probe_all().await;
        }
        responses
    }

    /// Combines the responses from [`Self::poll`].
    pub fn summarize(&self, responses: &ProbeResults) -> ClusterStatus {
        let metrics = self.node.metrics();
        let has_quorum = self.quorum.is_available();
        let leader = metrics.current_leader.filter(|_| has_quorum);
        let members = RaftNode::members_of(&metrics);
        let is_on_other_side = |response: &wire::StatusResponse| has_diverged_from(response, self.node.id());
        let committed = responses
            .values()
            .flatten()
            .filter(|it| !is_on_other_side(it))
            .filter_map(|response| response.committed)
            .max();
        let mut list = Vec::new();
        let (mut voters, mut healthy_voters) = (0, 0);
        for (id, (address, voter)) in &members {
            let mut member = describe(*id, address, *voter, leader, committed, responses.get(id));
            member.problems.extend(self.known_problems(*id, address));
            if member.term.is_some() {
                let lacks_files = super::open_files::is_exhausted(responses, *id);
                member.problems.extend(withdrawn(self.node.feed().view().withdrawal(*id), lacks_files));
            }
            let stalled = self.prober.progress.problem(*id, responses, Instant::now());
            let reports = |concern| responses.get(id).into_iter().flatten().any(|it| it.has_problem(concern));
            // Such a replica still votes and stores the log, and it reports the cause itself.
            let waits_at_entry = reports(Concern::Stalled);
            let has_diverged = responses.get(id).into_iter().flatten().any(is_on_other_side);
            let cannot_store = reports(Concern::DiskHung) || reports(Concern::SnapshotTransfer);
            if has_diverged || cannot_store || (reports(Concern::Behind) && !waits_at_entry) {
                member.healthy = false;
            } else if member.healthy && has_quorum && !waits_at_entry && self.node.is_leaving(*id) {
                member.healthy = false;
                let text = "it is stopping or restarting: wait for it before you stop another replica".into();
                member.problems.push(Problem { kind: ProblemKind::Other, text });
            } else if let Some(problem) = stalled.filter(|_| has_quorum && !waits_at_entry) {
                member.healthy = false;
                member.problems.push(problem);
            }
            member.round_trips.retain(|trip| members.contains_key(&ReplicaId(trip.to)));
            voters += usize::from(*voter);
            healthy_voters += usize::from(*voter && member.healthy);
            list.push(member);
        }
        let spare = healthy_voters.checked_sub(voters / 2 + 1).filter(|_| has_quorum);
        let leads = responses.get(&ReplicaId(leader.unwrap_or(0))).and_then(|response| response.as_ref().ok());
        let (halted, low_disk) = (leads.and_then(halt), leads.and_then(low_disk));
        let stalled = self.local.notes.get(Concern::WritesStalled);
        let has_room = leads.is_some_and(|leader| leader.has_room_for_revocations);
        ClusterStatus {
            revocations_accepted: low_disk.is_some() && has_room && halted.is_none() && stalled.is_none(),
            writes_refused: halted.or(low_disk).or(stalled),
            cluster_id: self.node.feed().cluster_id().unwrap_or_default(),
            answered_by: self.node.id().0,
            leader,
            has_quorum,
            failures_tolerated: spare.unwrap_or(0),
            warnings: self.warnings(&list, responses),
            outside: self.outside(responses),
            backup: crate::backup::status(responses, self.clocks.now()),
            members: list,
            client_access: self.client_access.lock().unwrap_or_else(PoisonError::into_inner).clone(),
            preferred_leader: self.local.preferred_leader(),
            removed: self.node.feed().removed().iter().map(|id| id.0).collect(),
            witnesses: members.keys().filter(|id| self.node.is_witness(**id)).map(|id| id.0).collect(),
            unstable: crate::raft::election_history::instability(responses),
            pods: self.pods(members.keys().copied()),
        }
    }

    /// A replica that has no members or no contact with the leader may only be waiting for its snapshot.
    fn outside(&self, responses: &ProbeResults) -> Option<String> {
        let has_diverged = self.local.notes.get(Concern::Diverged).is_some() && !self.quorum.is_removed();
        let reason =
            has_diverged.then(|| WRITES_STOPPED.to_owned()).or_else(|| self.local.notes.get(Concern::SnapshotTransfer));
        let reason = reason.or_else(|| self.local.notes.get(Concern::Behind)).filter(|_| !self.quorum.is_available());
        let reason = reason.map(|text| format!("replica {} is not serving clients, because {text}", self.node.id()));
        reason.or_else(|| super::outside::outside(&self.node, &self.quorum, &self.reach, responses))
    }

    fn pods(&self, members: impl Iterator<Item = ReplicaId>) -> Vec<PodStatus> {
        if self.node.options().stateful_set.is_none() {
            return Vec::new();
        }
        let view = self.node.feed().view();
        let rejoined = |id: ReplicaId| {
            let pod = view.pod_replica(id.pod_ordinal()).filter(|pod| pod.replica == id)?;
            Some(Rejoin { replaces: pod.replaces?.0, time: pod.assigned.to_jiff().to_string() })
        };
        members.map(|id| PodStatus { ordinal: id.pod_ordinal(), replica: id.0, rejoined: rejoined(id) }).collect()
    }

    /// Returns the problems that this replica has observed with another one, which can't report them itself.
    fn known_problems(&self, id: ReplicaId, address: &str) -> Vec<Problem> {
        let differs = self.integrity.wrong().remove(&id).map(|kinds| Problem {
            kind: ProblemKind::Differs,
            text: format!(
                "its records of kind {} differ from the other replicas': check its log if it doesn't repair itself",
                kinds.join(", ")
            ),
        });
        let secret =
            (self.node.links().problem(id, address) == Some(crate::peer::ConnectProblem::OtherSecret)).then(|| {
                Problem {
                    kind: ProblemKind::OtherSecret,
                    text: "its cluster secret differs from this replica's: use the same file on both \
                         (cluster.secret_path)"
                        .into(),
                }
            });
        [differs, secret].into_iter().flatten().collect()
    }

    /// Updates the metrics of all concerns. Each replica exports its own notes.
    pub fn export(&self, status: &ClusterStatus, responses: &ProbeResults) {
        let warned = self.findings(&status.members, responses).into_iter().chain(self.local.notes.all());
        let stranded = restoration::stranded(&self.node.feed().view()).next().map(|_| Concern::Stranded);
        let others = concern::in_fields(status).chain(self.node.feed().hosted().concerns()).chain(stranded);
        concern::export(&warned.map(|(concern, _)| concern).chain(others).collect());
    }

    fn warnings(&self, members: &[MemberStatus], responses: &ProbeResults) -> Vec<String> {
        let findings = self.findings(members, responses).into_iter().map(|(_, text)| text);
        let notes = responses
            .values()
            .flatten()
            .flat_map(|response| response.notes.iter().map(|note| format!("replica {}: {note}", response.id)));
        findings.chain(notes).map(|warning| quorumscale_util::redact::text(&warning).into()).collect()
    }

    /// Returns the warnings other than the replicas' notes.
    fn findings(&self, members: &[MemberStatus], responses: &ProbeResults) -> Vec<(Concern, String)> {
        let view = self.node.feed().view();
        let failures = responses.iter().filter_map(|(id, response)| Some((*id, response.as_ref().err()?)));
        let unreachable = failures.map(|(id, error)| self.lost_volume(id).unwrap_or_else(|| error.text.clone()));
        let preferred = self.local.preferred_leader().and_then(|id| match self.node.is_witness(ReplicaId(id)) {
            true => Some(format!(
                "cluster.preferred_leader has no effect because replica {id} is a witness: choose another voter"
            )),
            false => preferred_leader_warning(id, members),
        });
        let backup = crate::backup::status(responses, self.clocks.now()).and_then(|backup| backup.warning());
        let problems = members.iter().flat_map(|member| {
            member.problems.iter().map(|it| (it.kind.into(), format!("replica {}: {}", member.id, it.text)))
        });
        let of = |concern: Concern| move |text| (concern, text);
        let mut findings: Vec<_> = unreachable.map(of(Concern::ReplicaUnreachable)).collect();
        findings.extend(unexplained_holds(&view, responses).into_iter().map(of(Concern::NotImported)));
        findings.extend(restoration::status(&view).warning().map(of(Concern::Unconfirmed)));
        findings.extend(two_secrets(responses).map(of(Concern::TwoSecrets)));
        findings.extend(mixed_releases(members).map(of(Concern::MixedReleases)));
        findings.extend(preferred.map(of(Concern::PreferredLeader)));
        findings.extend(problems);
        let cluster_notes = self.local.notes.placed(Placement::ClusterNote);
        findings.extend(cluster_notes.map(|note| super::open_files::with_cause(responses, note)));
        findings.extend(backup.map(of(Concern::Backup)));
        findings.extend(view.settings_warnings().into_iter().map(of(Concern::SettingsDiffer)));
        findings.extend(view.node_warnings().into_iter().map(of(Concern::Nodes)));
        findings.extend(view.confirmation_warning().map(of(Concern::OidcRefresh)));
        findings
    }

    /// Returns a warning if a member's pod responds, but not as that member.
    fn lost_volume(&self, id: ReplicaId) -> Option<String> {
        self.node.options().stateful_set.as_ref()?;
        let problem = self.node.links().problem(id, &self.node.address(id)?)?;
        (problem == crate::peer::ConnectProblem::OtherReplica)
            .then(|| format!("pod {} no longer has the data of replica {id}", id.pod_ordinal()))
    }

    pub fn set_client_access(&self, access: ClientAccess) {
        *self.client_access.lock().unwrap_or_else(PoisonError::into_inner) = Some(access);
    }
}

fn withdrawn(withdrawal: &Withdrawal, lacks_files: bool) -> impl Iterator<Item = Problem> {
    let remedy =
        if lacks_files { super::open_files::REMEDY } else { "check the firewall and any proxy in front of it" };
    let services =
        [(&withdrawal.client_port, "its client port was withdrawn"), (&withdrawal.relay, "its relay was withdrawn")];
    services.into_iter().filter_map(move |(reason, effect)| {
        let text = format!(
            "{effect} because it failed the other replicas' probes ({}): {remedy}. The replica still votes, and \
             clients use the others until a probe succeeds",
            reason.as_ref()?
        );
        Some(Problem { kind: ProblemKind::Other, text })
    })
}

/// Returns a warning for each replica whose last report keeps everyone out, and that cannot show its evidence.
fn unexplained_holds(state: &State, responses: &ProbeResults) -> Vec<String> {
    let mut warnings = Vec::new();
    for (id, access) in state.access_reports() {
        let is_silent = matches!(responses.get(&id), Some(Err(_)));
        let applies = match access.import_hold {
            Some(AdmissionHold::Everyone) => !is_in_service(state),
            Some(AdmissionHold::Logins) => is_empty(state),
            None => false,
        };
        if is_silent && applies {
            warnings.push(format!(
                "no one can log in, because replica {id} last reported data of Headscale that has not been imported. \
                 Start that replica to see the next step, or run \"cluster remove {id}\" to start without the data"
            ));
        }
    }
    warnings
}

/// Returns why the leader is rejecting writes regardless of their urgency, if it is.
fn halt(leader: &wire::StatusResponse) -> Option<String> {
    // The leader's own text has only one of the two choices.
    if leader.problems.iter().any(|problem| problem.kind == Concern::Diverged.name()) {
        return Some(WRITES_STOPPED.into());
    }
    let halts = |kind: &str| kind == ProblemKind::NoMajority.name() || kind == Concern::Stalled.name();
    leader.problems.iter().find(|problem| halts(&problem.kind)).map(|problem| problem.text.clone())
}

fn low_disk(leader: &wire::StatusResponse) -> Option<String> {
    let problem = leader.problems.iter().find(|problem| problem.kind == ProblemKind::DiskLow.name())?;
    Some(problem.text.clone())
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
fn two_secrets(responses: &ProbeResults) -> Option<String> {
    let two: Vec<&wire::StatusResponse> = responses.values().flatten().filter(|a| a.secrets.len() > 1).collect();
    let ids: Vec<String> = two.iter().map(|response| response.id.to_string()).collect();
    let (subject, they) = match ids.as_slice() {
        [] => return None,
        [one] => (format!("replica {one} accepts"), "it uses"),
        _ => (format!("replicas {} accept", ids.join(", ")), "they use"),
    };
    let next_step = match two.iter().all(|response| Some(&response.secret) == response.secrets.first()) {
        true => format!("{they} the new one: remove cluster.previous_secret_path from the configuration and restart"),
        false => "the old one is in use: when all replicas accept both, run \"cluster rotate-secret\"".into(),
    };
    Some(format!("{subject} two secrets; {next_step}"))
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
        "the replicas run different releases: {}; changes that need the newer release are rejected until all replicas \
         are upgraded",
        list.join(", ")
    ))
}

fn describe(
    id: ReplicaId,
    address: &str,
    voter: bool,
    leader: Option<u64>,
    committed: Option<u64>,
    response: Option<&ProbeResult>,
) -> MemberStatus {
    let response = response.and_then(|response| response.as_ref().ok());
    let applied = response.and_then(|response| response.applied);
    let lag = applied.zip(committed).map(|(applied, committed)| committed.saturating_sub(applied));
    let role = match (leader == Some(id.0), voter) {
        (true, _) => "leader",
        (false, true) => "follower",
        (false, false) => "learner",
    };
    let problems: Vec<Problem> =
        response.iter().flat_map(|response| &response.problems).map(crate::health::machine_watch::problem).collect();
    let serves = !problems.iter().any(|problem| problem.kind.serves_nobody());
    // Without a quorum there is no leader to follow.
    let follows = response.is_some_and(|response| leader.is_none_or(|leader| response.leader == leader && serves));
    let round_trips = response.iter().flat_map(|response| &response.round_trips);
    MemberStatus {
        id: id.0,
        address: address.to_owned(),
        role: role.into(),
        term: response.map(|response| response.term),
        applied,
        lag,
        clients: response.map(|response| response.clients),
        version: response.map(|response| response.version.clone()).unwrap_or_default(),
        secret: response.map(|response| response.secret.clone()).unwrap_or_default(),
        healthy: follows
            && response.is_some_and(|response| !response.rolled_back)
            && lag.is_some_and(|lag| lag <= HEALTHY_LAG),
        problems,
        round_trips: round_trips.map(|trip| RoundTrip { to: trip.to, microseconds: trip.typical_us }).collect(),
    }
}
