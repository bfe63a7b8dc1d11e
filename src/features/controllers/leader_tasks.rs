//! Scheduled tasks that the leader performs for the whole cluster.
//!
//! Deadlines for key expiry, ephemeral nodes and logins are stored in the state ([`State::next_due`]), and the leader
//! proposes a [`Command::Tick`] when a deadline passes. The leader also monitors the replicas. It marks a replica as
//! away once it has been unresponsive for the offline grace period, and closes a lost replica's sessions after its
//! clients have had time to reconnect. These observations aren't replicated, so a new leader restarts all timers.
//!
//! # Design
//!
//! The leader proposes expiries and other scheduled changes, so each expiry happens once and a new leader picks up
//! where the previous leader stopped. Key expiry and login deadlines use cluster time, which follows the median of the
//! replicas' clocks and only moves back through a correction. The inactivity of ephemeral nodes is measured with a
//! clock in the state that stops while there is no leader: the leader writes at least every 5 s while a node is
//! inactive, so a gap of more than 10 s between commands means that there was no leader. Inactivity is tracked only
//! after a node's first map request, and a node that never requests a map is kept for a day. So is a node that may be
//! unable to reach the cluster.
//!
//! The leader also handles lost replicas:
//!
//! | The replica | The leader |
//! |---|---|
//! | Has exited (its port refuses connections, or a new process has announced itself) | Closes the replica's sessions after the offline grace period. Tens of thousands of clients take longer than that to reconnect, so the leader waits up to 130 s as long as at least 16 clients reconnect in each half of the grace period |
//! | Has exited, and one of its redundant routers or service hosts has reconnected | Closes that node's old session at once, because it would count as proof of life if the node then hung |
//! | Doesn't respond | Marks the replica as *away* after the grace period, which moves primary routes to other routers and puts the replica last in dial plans. Keeps the replica's sessions for 130 s, because the clients' watchdog times out after 120 s |
//! | Is lost in either way for two seconds | Marks the sessions of its redundant routers and service hosts as unresponsive, so that standbys on other replicas take over |
//! | Responds again | Clears those marks and the *away* mark. The replica reopens any closed session whose stream is still connected |

#[cfg(test)]
mod tests;

#[allow(clippy::disallowed_types, reason = "the task covers all tailnets")]
use quorumscale_cluster::tailnets::OpenTailnets;
use quorumscale_cluster::{Cluster, Concern, PeerContact, Unavailable, WriteError};
use quorumscale_state::absence::{self, AbsenceEdit};
#[allow(clippy::disallowed_types, reason = "the task covers all tailnets")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_state::{
    ClientReport, Command, Probe, Replica, ReplicaId, SessionId, Standing, State, TailnetId, Time,
};
use quorumscale_util::boxed;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};
use tokio_util::sync::CancellationToken;

/// The polling interval. A node must appear offline everywhere within a second of its grace period ending, so this is a
/// fraction of a second.
const ROUND: Duration = Duration::from_millis(250);

/// How long the sessions of an unresponsive replica are kept. If a replica stops responding without closing its
/// connections, its clients only notice when their watchdog fires after 120 s, so this period is slightly longer.
const SILENT_REPLICA_GRACE: Duration = Duration::from_secs(130);

/// A replica that hasn't responded for this long is considered silent.
const SILENCE_THRESHOLD: Duration = Duration::from_secs(2);

/// How long the routers and service hosts of a lost replica have to reconnect before their standbys take over.
const FAILOVER_DELAY: Duration = Duration::from_secs(2);

/// Tens of thousands of clients take longer than the grace period to reconnect, and marking them offline would add load
/// to the replicas that absorb them. A dead replica's sessions are therefore kept, for up to [`SILENT_REPLICA_GRACE`],
/// as long as at least this many of its clients reconnect every half grace period.
const RETURNING_CLIENTS: usize = 16;

/// Runs the scheduled tasks whenever this replica is the leader, until `stop` is canceled.
pub async fn run(cluster: Cluster, offline_grace: Duration, stop: CancellationToken) {
    let mut watch = ReplicaWatch::new(cluster.id(), offline_grace);
    loop {
        tokio::select! {
            () = cluster.metronome().tick(ROUND) => {}
            () = stop.cancelled() => return,
        }
        if !cluster.is_leader() {
            watch = ReplicaWatch::new(cluster.id(), offline_grace);
            continue;
        }
        let view = cluster.view();
        if is_unreachable(&cluster, &view) && absence::has_ephemeral_at_risk(&view) {
            propose(&cluster, Command::Absence(AbsenceEdit::KeepEphemeral)).await;
        }
        let due = watch.due(&view, &cluster.peer_contact(), Instant::now(), cluster.now());
        for command in due {
            propose(&cluster, command).await;
        }
        for (id, command) in watch.due_in_tailnets(&view, Instant::now()) {
            // A hosted tailnet may have to wait for its quota.
            let tailnet = cluster.tailnets().map_or_else(|| cluster.clone(), |tailnets| tailnets.open(id));
            boxed::spawn(async move { propose(&tailnet, command).await });
        }
    }
}

/// Returns true if clients cannot connect: the join check fails, or no client has found an unconfirmed copy yet.
fn is_unreachable(cluster: &Cluster, view: &State) -> bool {
    cluster.reported(Concern::JoinsFail).is_some()
        || (!cluster.is_production() && view.runs_with_sessions().next().is_none())
}

async fn propose(cluster: &Cluster, command: Command) {
    let name = command.name();
    match cluster.write(command).await {
        Ok(_) => {}
        // The command has to wait for an upgrade or a quorum, both of which are reported elsewhere.
        Err(WriteError::Unavailable(error @ (Unavailable::Mixed { .. } | Unavailable::NoQuorum))) => {
            tracing::debug!(command = name, %error);
        }
        // The task remains due, so the next leader will retry it.
        Err(error) => tracing::warn!(command = name, %error, "leader task failed"),
    }
}

/// Identifies one run of a replica's process by its replica ID and incarnation.
type ReplicaRun = (ReplicaId, u64);

/// The leader's observations of the other replicas since it was elected.
struct ReplicaWatch {
    own: ReplicaId,
    offline_grace: Duration,
    lost: BTreeMap<ReplicaRun, LostReplica>,
    /// The sessions that were marked as unresponsive because their replica is lost.
    failed_over: BTreeMap<ReplicaRun, Vec<SessionId>>,
    /// The sessions on dead replicas that are being closed because their nodes have reconnected.
    superseded: BTreeSet<SessionId>,
}

/// Tracks a replica process that has exited or stopped responding.
#[derive(Clone, Copy)]
struct LostReplica {
    /// The time at which the leader first noticed that the replica had exited or stopped responding.
    since: Instant,
    /// Set once the replica is known to have exited. `None` while it is merely unresponsive.
    dead: Option<DeadReplica>,
}

/// Tracks a replica process that has exited, while its clients reconnect to other replicas.
#[derive(Clone, Copy)]
struct DeadReplica {
    /// The time at which the leader detected that the process had exited.
    since: Instant,
    /// When the clients that have not reconnected yet were last counted, and their number.
    counted: Instant,
    missing: usize,
    /// Whether at least [`RETURNING_CLIENTS`] clients reconnected between the last two counts.
    is_draining: bool,
}

/// The way in which a replica became unavailable.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum LossKind {
    /// The process exited. Its clients have noticed and are reconnecting elsewhere.
    Dead,
    /// The replica is not responding, and its clients may not have noticed yet.
    Silent,
}

impl ReplicaWatch {
    fn new(own: ReplicaId, offline_grace: Duration) -> Self {
        Self { own, offline_grace, lost: BTreeMap::new(), failed_over: BTreeMap::new(), superseded: BTreeSet::new() }
    }

    /// Returns the commands that are due. `now` is monotonic time, and `time` is wall-clock time.
    fn due(&mut self, view: &State, contact: &[PeerContact], now: Instant, time: Time) -> Vec<Command> {
        self.observe(view, contact, now);
        let mut due = Vec::new();
        due.extend(view.next_due().filter(|due| *due <= time).map(|_| Command::Tick));
        due.extend(view.replicas().filter_map(|replica| self.standing(replica, now)));
        for run in view.runs_with_sessions() {
            if self.lost.get(&run).is_some_and(|lost| self.is_over(lost, now)) {
                let (replica, incarnation) = run;
                tracing::info!(%replica, "closing the remaining sessions of a lost replica");
                due.push(Command::CloseSessionsOf { replica, incarnation });
            }
        }
        due
    }

    /// Returns the commands that are due for the routers and service hosts of each tailnet.
    fn due_in_tailnets(&mut self, view: &State, now: Instant) -> Vec<(TailnetId, Command)> {
        let probes = self.failovers(view, now).into_iter().map(|(id, probes)| (id, Command::Probed(probes)));
        let closes = self.newly_superseded(view).into_iter().map(|(id, closes)| (id, Command::Report(closes)));
        probes.chain(closes).collect()
    }

    /// Returns reports that close the sessions which reconnected routers and service hosts have left on dead replicas.
    fn newly_superseded(&mut self, view: &State) -> BTreeMap<TailnetId, Vec<ClientReport>> {
        let is_dead = |run: ReplicaRun| self.lost.get(&run).is_some_and(|lost| lost.dead.is_some());
        let mut superseded = BTreeSet::new();
        if view.runs_with_sessions().any(is_dead) {
            for tailnet in view.all_tailnets() {
                for node in tailnet.failover_candidates() {
                    if tailnet.sessions_of(node).any(|session| !self.lost.contains_key(&run_of(session))) {
                        superseded.extend(tailnet.sessions_of(node).filter(|session| is_dead(run_of(*session))));
                    }
                }
            }
        }
        let mut closes = BTreeMap::<_, Vec<_>>::new();
        for &session in superseded.difference(&self.superseded) {
            closes.entry(TailnetId::of_node(session.node)).or_default().push(ClientReport::Close { session });
        }
        self.superseded = superseded;
        closes
    }

    /// Returns the changes to the health of routers and service hosts whose replica was lost or has returned.
    fn failovers(&mut self, view: &State, now: Instant) -> BTreeMap<TailnetId, Vec<Probe>> {
        let returned = self.failed_over.extract_if(.., |run, _| !self.lost.contains_key(run));
        let is_open = |session: &SessionId| {
            let tailnet = view.of_tailnet(TailnetId::of_node(session.node));
            tailnet.is_some_and(|tailnet| tailnet.sessions_of(session.node).any(|open| open == *session))
        };
        let open = returned.flat_map(|(_, sessions)| sessions).filter(is_open);
        let mut probes: Vec<_> = open.map(|session| Probe { session, answered: true }).collect();
        for (run, _) in self.lost.iter().filter(|(_, lost)| now.duration_since(lost.since) >= FAILOVER_DELAY) {
            self.failed_over.entry(*run).or_insert_with(|| {
                let sessions: Vec<_> = view.all_tailnets().flat_map(|tailnet| stranded(tailnet, *run)).collect();
                probes.extend(sessions.iter().map(|session| Probe { session: *session, answered: false }));
                sessions
            });
        }
        let mut by_tailnet = BTreeMap::<_, Vec<_>>::new();
        probes
            .into_iter()
            .for_each(|probe| by_tailnet.entry(TailnetId::of_node(probe.session.node)).or_default().push(probe));
        by_tailnet
    }

    /// Updates the set of unavailable replica processes and records when each became unavailable.
    fn observe(&mut self, view: &State, contact: &[PeerContact], now: Instant) {
        let current = view.replicas().map(|replica| (replica.id, replica.incarnation));
        let runs: BTreeSet<ReplicaRun> = view.runs_with_sessions().chain(current).collect();
        self.lost.retain(|run, _| runs.contains(run));
        for run in runs {
            let Some(kind) = loss(run, self.own, view, contact, now) else {
                self.lost.remove(&run);
                continue;
            };
            let lost = self.lost.entry(run).or_insert(LostReplica { since: now, dead: None });
            // Once its port has refused a connection, a replica stays dead even if later attempts time out.
            if kind == LossKind::Dead || lost.dead.is_some() {
                let count = || view.online_only_at(run.0, run.1);
                let first = || DeadReplica { since: now, counted: now, missing: count(), is_draining: false };
                let dead = lost.dead.get_or_insert_with(first);
                // Counting scans all sessions, so it is done as rarely as possible.
                let due = dead.counted + self.offline_grace / 2;
                if now >= due {
                    let missing = count();
                    let is_draining = missing + RETURNING_CLIENTS <= dead.missing;
                    // Keep to the schedule, unless catching up after a stall would leave clients too little time.
                    let counted = if now - due < self.offline_grace / 8 { due } else { now };
                    *dead = DeadReplica { counted, missing, is_draining, ..*dead };
                }
            }
        }
    }

    /// Returns true if the clients of an unavailable replica have had enough time to reconnect. The grace period starts
    /// when the process exits, because clients may not notice that a replica is merely unresponsive.
    fn is_over(&self, lost: &LostReplica, now: Instant) -> bool {
        let was_silent = now.duration_since(lost.since) >= SILENT_REPLICA_GRACE;
        let had_time = |dead: DeadReplica| dead.counted - dead.since >= self.offline_grace && !dead.is_draining;
        was_silent || lost.dead.is_some_and(had_time)
    }

    /// Returns the command that updates a replica's standing, if it has changed.
    fn standing(&self, replica: &Replica, now: Instant) -> Option<Command> {
        let lost = self.lost.get(&(replica.id, replica.incarnation));
        let is_away = lost.is_some_and(|lost| now.duration_since(lost.since) >= self.offline_grace);
        let standing = match (lost, replica.standing) {
            (Some(_), Standing::Serving | Standing::Leaving) if is_away => Standing::Away,
            (None, Standing::Away) => Standing::Serving,
            _ => return None,
        };
        tracing::info!(replica = %replica.id, ?standing, "replica availability changed");
        Some(Command::SetStanding { replica: replica.id, incarnation: replica.incarnation, standing })
    }
}

/// Returns the sessions of the healthy routers and service hosts that are connected only to one replica process.
fn stranded(view: &State, run: ReplicaRun) -> impl Iterator<Item = SessionId> {
    view.failover_candidates().into_iter().filter(|node| view.is_reached(*node)).filter_map(move |node| {
        view.sessions_of(node).last().filter(|_| view.sessions_of(node).all(|session| run_of(session) == run))
    })
}

fn run_of(session: SessionId) -> ReplicaRun {
    (session.replica, session.incarnation)
}

/// Returns whether a replica process appears dead or silent to the leader, or `None` if it is responding.
fn loss(
    (replica, incarnation): ReplicaRun,
    own: ReplicaId,
    view: &State,
    contact: &[PeerContact],
    now: Instant,
) -> Option<LossKind> {
    if view.replica(replica).is_none_or(|known| known.incarnation != incarnation) {
        return Some(LossKind::Dead);
    }
    if replica == own {
        return None;
    }
    match contact.iter().find(|peer| peer.id == replica) {
        None => Some(LossKind::Dead),
        Some(peer) if peer.refused => Some(LossKind::Dead),
        Some(peer) if peer.last.is_none_or(|last| now.duration_since(last) > SILENCE_THRESHOLD) => {
            Some(LossKind::Silent)
        }
        Some(_) => None,
    }
}
