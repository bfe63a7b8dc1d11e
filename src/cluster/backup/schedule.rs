//! Schedules backups: the leader chooses the replica that saves the next one.
//!
//! The schedule is not replicated. Each replica configured for backups reports the newest backup it can read in its
//! status. Backups on a lost replica therefore stop counting, and another replica saves a new one.
//!
//! # Rules
//!
//! When a backup is due, the leader asks one replica to save it, preferably a healthy follower. The first backup is
//! saved immediately. If you add a destination later, it is used starting with the next scheduled backup. Each backup
//! is read back and verified before older ones are deleted. Backups are named `quorumscale-CLUSTER-TIME.snapshot`, and
//! a cluster deletes only its own backups. If you change the key, keep the old key so that you can still restore
//! earlier backups.
//!
//! Each replica lists the bucket every five minutes, or more often if the backup interval is short, and downloads each
//! new backup once to verify it. An upload needs temporary space for one backup in `data_dir`. Backups in S3 have a
//! size limit, and transfers slower than 32 KiB/s time out.

use super::directory::SavedBackup;
use crate::backup::ScheduledBackups;
use crate::health::clock_skew::PeerClocks;
use crate::peer::ConnectionPurpose;
use crate::peer_monitor::{ProbeResults, Prober, Quorum};
use crate::raft::node::RaftNode;
use crate::{BackupStatus, Concern, LastBackup, MembershipError, wire};
pub use quorumscale_cluster_types::backup::{BackupSchedule, KeySource};
use quorumscale_state::{CLOCK_TOLERANCE, ReplicaId, Time};
use quorumscale_util::backoff::Backoff;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How often the leader checks whether a backup is due.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// The timeout for asking a replica to save a backup.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum grace period during which an unresponsive replica's backups still count, and during which a replica
/// whose backup failed is not retried.
const MAX_GRACE: Duration = Duration::from_secs(600);
/// How long a caller waits for the backup that it requested. Less than the console's timeout.
const SAVE_NOW_TIMEOUT: Duration = Duration::from_secs(15);
/// The first and the longest interval at which that backup's replica is polled.
const FIRST_POLL: Duration = Duration::from_millis(20);
const LONGEST_POLL: Duration = Duration::from_millis(80);
/// How long the replicas get to apply the changes that the backup must include.
const APPLY_TIMEOUT: Duration = Duration::from_secs(1);

/// Why a replica could not be asked to save a backup.
#[derive(Debug, thiserror::Error)]
enum SaveRequestError {
    #[error("it is no longer a member")]
    NotMember,
    #[error("{}", .0.message())]
    Call(tonic::Status),
    #[error("the request timed out")]
    Timeout,
}

/// The task that chooses the replica for the next backup.
pub struct BackupScheduler {
    node: Arc<RaftNode>,
    quorum: Arc<Quorum>,
    clocks: Arc<PeerClocks>,
    prober: Arc<Prober>,
    backups: Arc<ScheduledBackups>,
}

impl BackupScheduler {
    pub fn new(
        node: &Arc<RaftNode>,
        quorum: &Arc<Quorum>,
        clocks: &Arc<PeerClocks>,
        prober: &Arc<Prober>,
        backups: &Arc<ScheduledBackups>,
    ) -> Self {
        Self {
            node: node.clone(),
            quorum: quorum.clone(),
            clocks: clocks.clone(),
            prober: prober.clone(),
            backups: backups.clone(),
        }
    }

    /// Requests a backup whenever one is due and this replica is the leader.
    pub async fn run(self) {
        let mut planner = None;
        let mut schedule = self.backups.watch_schedule();
        loop {
            self.node.metronome().tick(CHECK_INTERVAL).await;
            let has_diverged = self.prober.notes().get(Concern::Diverged).is_some();
            if !self.node.is_leader() || !self.quorum.is_available() || has_diverged {
                planner = None;
                continue;
            }
            let responses = self.prober.probe_all().await;
            let planner = planner.get_or_insert_with(|| Planner::new(self.node.id()));
            if schedule.borrow_and_update().has_changed() {
                planner.forget_attempts();
            }
            if let Some(id) = planner.next(&responses, Instant::now(), self.clocks.now()) {
                tracing::info!("a backup is due: asking replica {id} to save it");
                if let Err(reason) = self.request_save(id).await {
                    tracing::warn!("cannot request a backup from replica {id}: {reason}");
                }
            }
        }
    }

    /// Saves a backup that includes log entry `index`, whether or not one is due. Returns `None` if it is still running.
    pub async fn save_now(&self, index: u64) -> Result<Option<LastBackup>, MembershipError> {
        let (started_at, refused) = (tokio::time::Instant::now(), MembershipError::Refused);
        let mut polling = Backoff::new(FIRST_POLL, LONGEST_POLL);
        // A running backup may be older than `index`, and its replica would drop the request.
        let id = loop {
            let responses = preferred(&self.prober.probe_all().await);
            let reports = || responses.iter().filter_map(|(id, it)| Some((*id, it.as_ref().ok()?.backups.as_ref()?)));
            let rank = |(_, backups): &(ReplicaId, &wire::Backups)| (backups.problem.is_empty(), last(backups));
            let Some((id, _)) = reports().max_by_key(rank) else {
                return Err(refused(
                    "no reachable replica saves backups: set cluster.backup.enabled to true, or download one with \
                     \"quorumscale backup save\""
                        .into(),
                ));
            };
            if !reports().any(|(_, backups)| backups.busy) {
                break id;
            }
            polling.pause().await;
            if started_at.elapsed() > SAVE_NOW_TIMEOUT {
                return Err(refused("another backup is being saved: try again when it has finished".into()));
            }
        };
        self.prober.applied_everywhere(index, APPLY_TIMEOUT).await;
        let requested = self.request_save(id).await;
        requested.map_err(|reason| refused(format!("cannot request a backup from replica {id}: {reason}")))?;
        while started_at.elapsed() < SAVE_NOW_TIMEOUT {
            polling.pause().await;
            let mut responses = self.prober.probe_all().await;
            responses.retain(|other, it| {
                *other == id && it.as_ref().is_ok_and(|it| it.backups.as_ref().is_some_and(|backups| !backups.busy))
            });
            let Some(BackupStatus { last: newest, failures, .. }) = status(&responses, self.clocks.now()) else {
                continue;
            };
            return match (failures.first(), newest.filter(|newest| newest.index >= index)) {
                (None, Some(saved)) => Ok(Some(saved)),
                (Some(failure), Some(saved)) => Err(refused(format!(
                    "replica {id} saved {}, but reports a problem: {}",
                    saved.path, failure.reason
                ))),
                (Some(failure), None) => Err(refused(format!("the backup failed on replica {id}: {}", failure.reason))),
                (None, None) => Err(refused(format!("replica {id} did not save a current backup: try again"))),
            };
        }
        Ok(None)
    }

    async fn request_save(&self, id: ReplicaId) -> Result<(), SaveRequestError> {
        if id == self.node.id() {
            self.backups.request_backup();
            return Ok(());
        }
        let address = self.node.address(id).ok_or(SaveRequestError::NotMember)?;
        let mut client = self.node.links().client(id, &address, ConnectionPurpose::Calls);
        match tokio::time::timeout(REQUEST_TIMEOUT, client.save_backup(wire::SaveBackupRequest {})).await {
            Ok(response) => response.map(drop).map_err(SaveRequestError::Call),
            Err(_) => Err(SaveRequestError::Timeout),
        }
    }
}

/// The leader's view of all replicas' backups.
struct Planner {
    own: ReplicaId,
    members: BTreeMap<ReplicaId, Member>,
}

struct Member {
    /// When the member last responded, or when it was first polled.
    last_seen: Instant,
    /// The member's last report, or `None` if it hasn't responded to this leader yet.
    last_report: Option<Option<wire::Backups>>,
    last_attempt: Option<Attempt>,
}

/// A request for a backup.
#[derive(Clone, Copy)]
struct Attempt {
    requested_at: Instant,
    /// Whether it repeats a request that the replica lost.
    is_retry: bool,
}

impl Planner {
    fn new(own: ReplicaId) -> Self {
        Self { own, members: BTreeMap::new() }
    }

    /// Returns the replica that should save a backup now, if one is due.
    fn next(&mut self, responses: &ProbeResults, now: Instant, time: Time) -> Option<ReplicaId> {
        let responses = &preferred(responses);
        self.note(responses, now);
        let eligible: Vec<(ReplicaId, &wire::StatusResponse, &wire::Backups)> = responses
            .iter()
            .filter_map(|(id, response)| response.as_ref().ok().map(|response| (*id, response)))
            .filter_map(|(id, response)| Some((id, response, response.backups.as_ref()?)))
            .collect();
        let interval = eligible.iter().map(|(.., backups)| Duration::from_millis(backups.interval_ms)).min()?;
        let grace = (interval / 10).min(MAX_GRACE);
        // A replica that is merely restarting still has its backups.
        let counts = |member: &&Member| now.duration_since(member.last_seen) <= grace;
        let known: Vec<&Member> = self.members.values().filter(counts).collect();
        if known.iter().any(|member| member.last_report.is_none()) || eligible.iter().any(|(.., backups)| backups.busy)
        {
            return None;
        }
        let newest = known.iter().filter_map(|member| last(member.last_report.as_ref()?.as_ref()?));
        // A replica reports a backup from the future until it lists its storage again.
        let newest = newest.filter(|newest| *newest <= time + CLOCK_TOLERANCE).max();
        if newest.is_some_and(|newest| time < newest + interval) {
            return None;
        }
        let recent_attempt = |id: &ReplicaId| {
            let attempt = self.members.get(id)?.last_attempt;
            attempt.filter(|attempt| now.duration_since(attempt.requested_at) < grace)
        };
        // A replica with neither a new backup nor a problem has lost the request: it restarted, its schedule changed,
        // or the request never arrived. Retry only once, because the backup may have caused the restart.
        let eligible = eligible.into_iter().filter(|(id, _, backups)| {
            recent_attempt(id).is_none_or(|attempt| backups.problem.is_empty() && !attempt.is_retry)
        });
        let (chosen, ..) = eligible.min_by_key(|(id, response, backups)| {
            let is_retry = recent_attempt(id).is_some();
            let has_newest = newest.is_some() && last(backups) == newest;
            // Avoid the leader, which is busier. Prefer the same replica as last time, so that the files are easy to
            // find.
            (is_retry, !response.problems.is_empty(), *id == self.own, !backups.problem.is_empty(), !has_newest, *id)
        })?;
        let attempt = Attempt { requested_at: now, is_retry: recent_attempt(&chosen).is_some() };
        self.members.get_mut(&chosen)?.last_attempt = Some(attempt);
        Some(chosen)
    }

    /// Allows an immediate retry on every replica, because the settings may have been corrected.
    fn forget_attempts(&mut self) {
        self.members.values_mut().for_each(|member| member.last_attempt = None);
    }

    fn note(&mut self, responses: &ProbeResults, now: Instant) {
        self.members.retain(|id, _| responses.contains_key(id));
        for (id, response) in responses {
            let member =
                self.members.entry(*id).or_insert(Member { last_seen: now, last_report: None, last_attempt: None });
            if let Ok(response) = response {
                let has_problem = |report: &wire::Backups| !report.problem.is_empty();
                let had_problem = member.last_report.iter().flatten().any(has_problem);
                if had_problem && !response.backups.iter().any(has_problem) {
                    // The storage is back, so there is no reason to wait.
                    member.last_attempt = None;
                }
                (member.last_seen, member.last_report) = (now, Some(response.backups.clone()));
            }
        }
    }
}

/// Omits the backups of replicas that only have the defaults, if another replica's file has a key or a destination.
/// Otherwise, a local backup would take the place of the one that an admin relies on.
pub fn preferred(responses: &ProbeResults) -> ProbeResults {
    let rank = |backups: &wire::Backups| (!backups.is_local_only, !backups.uses_cluster_secret);
    let best = responses.values().flatten().filter_map(|response| response.backups.as_ref()).map(rank).max();
    let mut responses = responses.clone();
    for response in responses.values_mut().flatten() {
        response.backups.take_if(|backups| Some(rank(backups)) != best);
    }
    responses
}

fn last(backups: &wire::Backups) -> Option<Time> {
    backups.last.as_ref().map(|last| Time(last.time_ms))
}

/// Returns the backup status for `cluster status`, or `None` if no responding replica has backups configured.
pub fn status(responses: &ProbeResults, now: Time) -> Option<BackupStatus> {
    let responses = &preferred(responses);
    let failures = responses
        .iter()
        .filter_map(|(id, response)| Some((id.0, &response.as_ref().ok()?.backups.as_ref()?.problem)))
        .filter(|(_, reason)| !reason.is_empty())
        .map(|(replica, reason)| super::BackupFailure { replica, reason: reason.clone() })
        .collect();
    let responses =
        || responses.iter().filter_map(|(id, response)| Some((*id, response.as_ref().ok()?.backups.as_ref()?)));
    let interval = responses().map(|(_, backups)| Duration::from_millis(backups.interval_ms)).min()?;
    let newest = responses().filter_map(|(id, backups)| Some((id, backups.last.as_ref()?)));
    let newest = newest.max_by_key(|(_, last)| last.time_ms).map(|(id, last)| LastBackup {
        replica: id.0,
        time: Time(last.time_ms).to_string(),
        age_seconds: now.since(Time(last.time_ms)).as_secs(),
        index: last.index,
        size: last.size,
        path: last.path.clone(),
    });
    let (_, &wire::Backups { uses_cluster_secret, is_local_only, .. }) = responses().next()?;
    let interval_seconds = interval.as_secs();
    Some(BackupStatus { interval_seconds, last: newest, failures, uses_cluster_secret, is_local_only })
}

impl BackupStatus {
    /// Returns a warning if no valid backup was saved for two intervals.
    pub fn warning(&self) -> Option<String> {
        let last = self.last.as_ref().filter(|last| last.age_seconds > 2 * self.interval_seconds)?;
        Some(format!(
            "the last successful backup was at {}, but one is due every {} s: check the other warnings and the \
             replicas' logs",
            last.time, self.interval_seconds
        ))
    }
}

impl From<&SavedBackup> for wire::backups::Saved {
    fn from(saved: &SavedBackup) -> Self {
        Self { time_ms: saved.time.0, index: saved.index, size: saved.size, path: saved.path.display().to_string() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::peer_monitor::ProbeResult;

    const HOUR: Duration = Duration::from_secs(3600);
    const NOW: Time = Time(1_798_000_000_000);

    fn saved(time: Time) -> wire::backups::Saved {
        wire::backups::Saved { time_ms: time.0, ..Default::default() }
    }

    fn backups(last: Option<Time>) -> wire::Backups {
        let interval_ms = u64::try_from(HOUR.as_millis()).unwrap();
        wire::Backups { interval_ms, last: last.map(saved), ..Default::default() }
    }

    fn response(backups: Option<wire::Backups>) -> ProbeResult {
        Ok(wire::StatusResponse { backups, ..wire::StatusResponse::default() })
    }

    /// Returns responses from replicas 1 to 3 with the given latest backups. Replica 1 is the leader.
    fn three(last: [Option<Time>; 3]) -> ProbeResults {
        (1..).map(ReplicaId).zip(last.map(|last| response(Some(backups(last))))).collect()
    }

    fn next(responses: &ProbeResults, time: Time) -> Option<u64> {
        Planner::new(ReplicaId(1)).next(responses, Instant::now(), time).map(|id| id.0)
    }

    #[test]
    fn same_follower_saves_each_interval() {
        assert_eq!(next(&three([None; 3]), NOW), Some(2), "the first backup is due immediately");
        let three_has = three([None, Some(NOW - 2 * HOUR), Some(NOW - HOUR)]);
        assert_eq!(next(&three_has, NOW - Duration::from_secs(1)), None);
        assert_eq!(next(&three_has, NOW), Some(3));
        // Only the leader is configured to save backups.
        let mut alone = three([None; 3]);
        alone.insert(ReplicaId(2), response(None));
        alone.insert(ReplicaId(3), response(None));
        assert_eq!(next(&alone, NOW), Some(1));
        alone.insert(ReplicaId(1), response(None));
        assert_eq!(next(&alone, NOW), None, "no replica is configured for backups");
    }

    #[test]
    fn default_backups_do_not_replace_configured_ones() {
        let default = wire::Backups { uses_cluster_secret: true, is_local_only: true, ..backups(Some(NOW)) };
        let mut responses: ProbeResults = (1..=3).map(|id| (ReplicaId(id), response(Some(default.clone())))).collect();
        assert!(next(&responses, NOW).is_none() && status(&responses, NOW).unwrap().is_local_only);
        responses.insert(ReplicaId(3), response(Some(backups(Some(NOW - HOUR)))));
        assert_eq!(next(&responses, NOW), Some(3));
        let shown = status(&responses, NOW).unwrap();
        assert_eq!((shown.last.unwrap().replica, shown.is_local_only), (3, false));
    }

    #[test]
    fn one_backup_at_a_time_with_failover() {
        let mut responses = three([None; 3]);
        responses.insert(ReplicaId(3), response(Some(wire::Backups { busy: true, ..backups(None) })));
        assert_eq!(next(&responses, NOW), None);

        let failing = wire::Backups { problem: "the storage is down".into(), ..backups(None) };
        let responses: ProbeResults = (1..=3).map(|id| (ReplicaId(id), response(Some(failing.clone())))).collect();
        let started_at = Instant::now();
        let mut planner = Planner::new(ReplicaId(1));
        let mut at = |minutes: u64| {
            let passed = Duration::from_secs(60 * minutes);
            planner.next(&responses, started_at + passed, NOW + passed).map(|id| id.0)
        };
        assert_eq!([at(0), at(1), at(2), at(3), at(6)], [Some(2), Some(3), Some(1), None, Some(2)]);
    }

    #[test]
    fn failed_backup_retries_once_cause_clears() {
        let report = |problem: &str| {
            let backups = wire::Backups { problem: problem.into(), ..backups(None) };
            ProbeResults::from([(ReplicaId(1), response(Some(backups)))])
        };
        let (mut planner, now) = (Planner::new(ReplicaId(1)), Instant::now());
        assert!(planner.next(&report(""), now, NOW).is_some());
        assert!(planner.next(&report("the storage is down"), now, NOW).is_none());
        assert!(planner.next(&report(""), now, NOW).is_some(), "the storage is back");
        assert!(planner.next(&report("access denied"), now, NOW).is_none());
        planner.forget_attempts();
        assert!(planner.next(&report("access denied"), now, NOW).is_some(), "the settings changed");
    }

    #[test]
    fn lost_request_is_repeated_once() {
        let requests = |responses: &ProbeResults, seconds: &[u64]| -> Vec<u64> {
            let (mut planner, started_at) = (Planner::new(ReplicaId(1)), Instant::now());
            let at = |second: &u64| planner.next(responses, started_at + Duration::from_secs(*second), NOW);
            seconds.iter().map(at).map(|id| id.map_or(0, |id| id.0)).collect()
        };
        let mut responses = three([None; 3]);
        assert_eq!(requests(&responses, &[0, 5, 10, 15, 20, 25, 30]), [2, 3, 1, 2, 3, 1, 0], "the others go first");
        // Only a follower saves backups.
        responses.extend([1, 3].map(|id| (ReplicaId(id), response(None))));
        assert_eq!(requests(&responses, &[0, 5, 10, 364, 365, 370, 375]), [2, 2, 0, 0, 2, 2, 0]);
    }

    #[test]
    fn silent_replica_backups_count_during_grace() {
        let started_at = Instant::now();
        let mut responses = three([None, Some(NOW), None]);
        let mut planner = Planner::new(ReplicaId(1));
        assert_eq!(planner.next(&responses, started_at, NOW), None);
        responses.insert(ReplicaId(2), Err("no response".into()));
        let minute = Duration::from_secs(60);
        assert_eq!(planner.next(&responses, started_at + 5 * minute, NOW), None, "the replica may just be restarting");
        assert_eq!(planner.next(&responses, started_at + 7 * minute, NOW), Some(ReplicaId(3)));
        // A new leader has no report from the unresponsive replica.
        let mut planner = Planner::new(ReplicaId(1));
        assert_eq!(planner.next(&responses, started_at, NOW), None);
        assert_eq!(planner.next(&responses, started_at + 7 * minute, NOW), Some(ReplicaId(3)));
    }

    #[test]
    fn unhealthy_replica_is_last_resort() {
        let mut responses = three([None; 3]);
        let slow_disk = wire::Problem { kind: "disk-slow".into(), text: String::new() };
        for id in [2, 3] {
            let status = wire::StatusResponse {
                backups: Some(backups(None)),
                problems: vec![slow_disk.clone()],
                ..wire::StatusResponse::default()
            };
            responses.insert(ReplicaId(id), Ok(status));
        }
        assert_eq!(next(&responses, NOW), Some(1));
        responses.insert(ReplicaId(1), response(None));
        assert_eq!(next(&responses, NOW), Some(2));
    }

    #[test]
    fn status_shows_newest_and_warns_if_stale() {
        let shown = status(&three([Some(NOW - HOUR), Some(NOW - 5 * HOUR), None]), NOW).unwrap();
        let last = shown.last.as_ref().unwrap();
        assert_eq!((last.replica, last.age_seconds, shown.interval_seconds), (1, 3600, 3600));
        assert_eq!(shown.warning(), None);
        let old = status(&three([None, Some(NOW - 5 * HOUR), None]), NOW).unwrap().warning().unwrap();
        assert!(old.contains("the last successful backup was at 2026-"), "{old}");
        let none = status(&three([None; 3]), NOW).unwrap();
        assert!(none.last.is_none() && none.warning().is_none());
        assert!(status(&BTreeMap::from([(ReplicaId(1), response(None))]), NOW).is_none());
    }
}
