//! Decides the next step of an upgrade from its record and the leader's observations.

use super::{Phase, Step, Upgrade};
use crate::ReplicaId;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// The time limit for staging, and for the backup.
const PREPARATION: Duration = Duration::from_mins(15);
/// The time limit for one restart, which includes waiting for its turn and handing over clients.
const RESTART: Duration = Duration::from_mins(10);
/// How long all replicas must be healthy before the next one restarts, so that its clients have reconnected.
const SETTLE: Duration = Duration::from_secs(5);
/// The total time for which the cluster may be degraded during the waiting period. It allows for a reboot, and adds up
/// the gaps of a replica that keeps crashing.
const DEGRADED: Duration = Duration::from_mins(3);
/// How long an upgraded replica can lack a quorum before it goes back on its own. The release may be the cause, and no
/// leader could order the rollback. A leader that does exist has failed the upgrade by then.
pub const LOCAL_ROLLBACK: Duration = Duration::from_mins(11);

/// A replica's account of its part in an upgrade. Other releases read it, so new fields need a default.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Report {
    /// The revision of the record that the replica has acted on.
    pub revision: u64,
    /// The release that the process runs.
    pub version: String,
    /// Whether the replica has the upgrade's release, which can be another build of the same version.
    pub has_release: bool,
    /// Whether the installer would still restore the previous release after a crash.
    pub is_reversible: bool,
    /// The file of the release that the replica has yet to receive.
    pub missing_file: Option<String>,
    pub is_staged: bool,
    /// Whether the installer has a request that it has not completed.
    pub is_installing: bool,
    /// Why the replica could not stage, install or go back.
    pub failure: Option<String>,
    /// Why a client could not join through the replica.
    pub problem: Option<String>,
}

/// A member of the cluster, as the leader sees it.
#[derive(Clone, Debug)]
pub struct Member {
    pub id: ReplicaId,
    pub is_voter: bool,
    pub is_leader: bool,
    /// Whether the member responds and keeps up with the log.
    pub is_up: bool,
    pub report: Option<Report>,
}

impl Member {
    /// Returns the reason if the member is not healthy.
    pub fn problem(&self) -> Option<String> {
        let problem = match &self.report {
            None => "it does not respond",
            Some(Report { problem: Some(problem), .. }) => problem,
            Some(_) if !self.is_up => "it does not keep up with the leader",
            Some(_) => return None,
        };
        Some(format!("replica {} is not healthy ({problem})", self.id))
    }

    /// Returns the report, unless the member has yet to act on the latest step.
    fn current(&self, upgrade: &Upgrade) -> Option<&Report> {
        self.report.as_ref().filter(|report| report.revision == upgrade.revision)
    }

    fn is_upgraded(&self, upgrade: &Upgrade) -> bool {
        self.current(upgrade).is_some_and(|it| it.has_release && !it.is_installing)
    }

    fn is_on_old_release(&self, upgrade: &Upgrade) -> bool {
        self.current(upgrade).is_some_and(|it| !it.has_release && !it.is_installing)
    }

    fn is_staged(&self, upgrade: &Upgrade) -> bool {
        self.is_upgraded(upgrade) || self.current(upgrade).is_some_and(|it| it.is_staged)
    }
}

/// The time that this leader has observed since the last step. A new leader starts from zero.
#[derive(Clone, Copy, Debug, Default)]
pub struct Timers {
    elapsed: Duration,
    /// The time since the cluster was last degraded, or a replica was being installed.
    settled: Duration,
    degraded: Duration,
}

impl Timers {
    /// Counts the time since the previous observation.
    pub fn advance(&mut self, time: Duration, members: &[Member]) {
        let is_healthy = members.iter().all(|member| member.problem().is_none());
        let is_installing = members.iter().flat_map(|member| &member.report).any(|report| report.is_installing);
        self.elapsed += time;
        self.settled = if is_healthy && !is_installing { self.settled + time } else { Duration::ZERO };
        self.degraded += if is_healthy { Duration::ZERO } else { time };
    }
}

/// Returns the next step, or `None` to wait.
pub fn decide(upgrade: &Upgrade, members: &[Member], timers: Timers) -> Option<Step> {
    // A replica that is stopping sees no members, and every condition would hold for them.
    if !upgrade.is_active() || members.is_empty() {
        return None;
    }
    if upgrade.phase == Phase::RollingBack {
        return roll_back(upgrade, members, timers);
    }
    if upgrade.phase == Phase::Finishing {
        return finish(upgrade, members);
    }
    if let Some(reason) = members.iter().find_map(|member| failure(upgrade, member)) {
        return Some(Step::Fail(reason));
    }
    let is_overdue = match upgrade.phase {
        Phase::Installing(_) => timers.elapsed >= RESTART,
        Phase::Waiting => timers.degraded >= DEGRADED || timers.elapsed >= wait(upgrade) + PREPARATION,
        _ => timers.elapsed >= PREPARATION,
    };
    match obstacle(upgrade, members) {
        None if timers.settled >= SETTLE => advance(upgrade, members, timers),
        obstacle if is_overdue => {
            Some(Step::Fail(obstacle.unwrap_or_else(|| "the replicas did not stay healthy".into())))
        }
        _ => None,
    }
}

fn wait(upgrade: &Upgrade) -> Duration {
    Duration::from_secs(upgrade.plan.wait_seconds)
}

fn failure(upgrade: &Upgrade, member: &Member) -> Option<String> {
    if let Some(failure) = &member.current(upgrade)?.failure {
        return Some(format!("replica {} failed: {failure}", member.id));
    }
    let had_its_turn = upgrade.upgraded.contains(&member.id) && upgrade.phase != Phase::Installing(member.id);
    (had_its_turn && member.is_on_old_release(upgrade))
        .then(|| format!("replica {} went back to its previous release", member.id))
}

/// Returns the reason why the next step has to wait.
fn obstacle(upgrade: &Upgrade, members: &[Member]) -> Option<String> {
    let of_member = |member: &Member| {
        let (id, version) = (member.id, &upgrade.plan.version);
        if upgrade.upgraded.contains(&id) {
            (!member.is_upgraded(upgrade)).then(|| format!("replica {id} did not start {version} in time"))
        } else {
            (!member.is_staged(upgrade)).then(|| format!("replica {id} did not receive {version} in time"))
        }
    };
    let lacks_backup = upgrade.phase == Phase::BackingUp && upgrade.backup.is_none();
    let backup = lacks_backup.then(|| "the backup did not complete in time".to_owned());
    members.iter().find_map(Member::problem).or_else(|| members.iter().find_map(of_member)).or(backup)
}

fn advance(upgrade: &Upgrade, members: &[Member], timers: Timers) -> Option<Step> {
    if upgrade.phase == Phase::Staging && !upgrade.plan.skips_backup {
        return Some(Step::BackUp);
    }
    // Learners try the release first. The leader is last, so that leadership moves only once.
    let pending = members.iter().filter(|member| !member.is_upgraded(upgrade));
    match pending.min_by_key(|member| (member.is_leader, member.is_voter, member.id)) {
        Some(next) => Some(Step::Install(next.id)),
        None if upgrade.phase != Phase::Waiting => Some(Step::Wait),
        None => (timers.elapsed >= wait(upgrade)).then_some(Step::Commit),
    }
}

fn finish(upgrade: &Upgrade, members: &[Member]) -> Option<Step> {
    let is_final = |member: &Member| member.current(upgrade).is_some_and(|it| !it.is_reversible && !it.is_installing);
    let outdated = members.iter().find(|member| member.is_on_old_release(upgrade));
    let step =
        outdated.map_or(Step::Finish, |it| Step::Abandon(format!("replica {} runs its previous release", it.id)));
    members.iter().all(is_final).then_some(step)
}

fn roll_back(upgrade: &Upgrade, members: &[Member], timers: Timers) -> Option<Step> {
    let has_to_go_back = |member: &&Member| {
        // An upgraded host has a new ID if it has rejoined after a repair.
        let is_on_trial = member.report.as_ref().is_some_and(|it| it.revision >= upgrade.id && it.is_reversible);
        let was_instructed = upgrade.upgraded.contains(&member.id) || upgrade.reverted.contains(&member.id);
        (is_on_trial || was_instructed) && !member.is_on_old_release(upgrade)
    };
    let (instructed, others): (Vec<&Member>, Vec<&Member>) =
        members.iter().filter(has_to_go_back).partition(|member| upgrade.reverted.contains(&member.id));
    let is_installing = |member: &Member| member.report.as_ref().is_some_and(|report| report.is_installing);
    let order = |member: &&Member| (member.is_up, !is_installing(member), member.is_leader, member.id);
    let Some(next) = others.into_iter().min_by_key(order) else {
        return instructed.is_empty().then_some(Step::EndRollback);
    };
    let voters = || members.iter().filter(|member| member.is_voter);
    let keeps_quorum = 2 * voters().filter(|voter| voter.is_up && voter.id != next.id).count() > voters().count();
    // The join check is no condition here, because the new release may be what fails it.
    let is_calm = instructed.is_empty() && members.iter().all(|member| member.is_up) && timers.elapsed >= SETTLE;
    let is_known = next.current(upgrade).is_some();
    let may_restart = !next.is_up || (is_calm && is_known) || (timers.elapsed >= RESTART && keeps_quorum);
    may_restart.then_some(Step::Revert(next.id))
}
