use super::*;
use quorumscale_state::upgrade::{self, Duty, Member, Phase, Plan, Report, Step, Timers, Upgrade, UpgradeEdit, decide};

const NEW: &str = "1.1.0";
const WAIT: u64 = 600;

fn start(version: &str) -> Command {
    let plan = Plan { version: version.into(), checksums: version.into(), wait_seconds: WAIT, ..Plan::default() };
    Command::Upgrade(UpgradeEdit::Start(plan))
}

#[derive(Clone, Default)]
struct Host {
    is_new: bool,
    /// The seconds until the process is back.
    down_for: u64,
    /// What the host reports while it runs the new release.
    problem: Option<String>,
    /// Whether the installer goes back, because the new release doesn't start.
    crashes: bool,
    failure: Option<String>,
}

/// Replicas that do their duty once per second. Replica 1 leads.
struct Fleet {
    world: World,
    hosts: Vec<Host>,
    timers: Timers,
    steps: Vec<Step>,
}

impl Fleet {
    fn new(size: usize) -> Self {
        let mut world = World::new();
        world.edit(start(NEW)).unwrap();
        Self { world, hosts: vec![Host::default(); size], timers: Timers::default(), steps: Vec::new() }
    }

    fn record(&self) -> Upgrade {
        Upgrade::clone(upgrade::latest(&self.world.state).unwrap())
    }

    fn observe(&mut self, upgrade: &Upgrade) -> Vec<Member> {
        let member = |(host, id): (&mut Host, u64)| {
            host.down_for = host.down_for.saturating_sub(1);
            match upgrade.duty(ReplicaId(id)) {
                _ if host.down_for > 0 => {}
                Duty::Install if host.crashes && host.failure.is_none() => {
                    (host.failure, host.down_for) = (Some("it exited".into()), 30);
                }
                Duty::Install if !host.crashes && !host.is_new => (host.is_new, host.down_for) = (true, 8),
                Duty::Revert if host.is_new => (host.is_new, host.down_for) = (false, 8),
                _ => {}
            }
            let report = (host.down_for == 0).then(|| Report {
                revision: upgrade.revision,
                has_release: host.is_new,
                is_reversible: host.is_new && upgrade.duty(ReplicaId(id)) != Duty::Commit,
                is_staged: true,
                failure: host.failure.clone(),
                problem: host.problem.clone().filter(|_| host.is_new),
                ..Report::default()
            });
            Member { id: ReplicaId(id), is_voter: true, is_leader: id == 1, is_up: report.is_some(), report }
        };
        self.hosts.iter_mut().zip(1..).map(member).collect()
    }

    /// Runs until a phase or for two hours, and returns the seconds that have passed.
    fn run_until(&mut self, phase: Phase) -> u64 {
        for second in 0..7200 {
            let upgrade = self.record();
            if upgrade.phase == phase {
                return second;
            }
            let members = self.observe(&upgrade);
            let down = members.iter().filter(|member| !member.is_up).count();
            assert!(down <= ((members.len() - 1) / 2).max(1), "{down} replicas are down after {:?}", self.steps);
            self.timers.advance(Duration::from_secs(1), &members);
            let needs_backup = upgrade.phase == Phase::BackingUp && upgrade.backup.is_none();
            let backup = needs_backup.then(|| Step::RecordBackup("file".into()));
            if let Some(step) = decide(&upgrade, &members, self.timers).or(backup) {
                self.steps.push(step.clone());
                self.edit(UpgradeEdit::Advance { revision: upgrade.revision, step }).unwrap();
            }
        }
        7200
    }

    fn edit(&mut self, edit: UpgradeEdit) -> Outcome {
        self.timers = Timers::default();
        self.world.edit(Command::Upgrade(edit))
    }

    fn assert_ends_in(&mut self, phase: Phase) {
        self.run_until(phase);
        assert_eq!(self.record().phase, phase, "{:?}", self.steps);
        assert!(self.hosts.iter().all(|host| host.is_new == (phase == Phase::Finished)));
        assert!(upgrade::active(&self.world.state).is_none());
    }
}

fn installing(id: u64) -> Phase {
    Phase::Installing(ReplicaId(id))
}

#[test]
fn backs_up_and_restarts_the_leader_last() {
    let mut fleet = Fleet::new(3);
    fleet.run_until(Phase::Waiting);
    assert_eq!(fleet.run_until(Phase::Finishing), WAIT);
    fleet.assert_ends_in(Phase::Finished);
    let mut expected = vec![Step::BackUp, Step::RecordBackup("file".into())];
    expected.extend([2, 3, 1].map(|id| Step::Install(ReplicaId(id))));
    expected.extend([Step::Wait, Step::Commit, Step::Finish]);
    assert_eq!(fleet.steps, expected);
    Fleet::new(1).assert_ends_in(Phase::Finished);
}

#[test]
fn continues_or_cancels_from_the_stored_rows_in_every_phase() {
    for phase in [Phase::Staging, Phase::BackingUp, installing(2), installing(3), installing(1), Phase::Waiting] {
        for cancels in [false, true] {
            let mut fleet = Fleet::new(3);
            fleet.run_until(phase);
            if cancels {
                fleet.edit(UpgradeEdit::Cancel { abandons: false }).unwrap();
            }
            (fleet.world.state, fleet.timers) = (State::load(fleet.world.rows.clone()).unwrap(), Timers::default());
            fleet.assert_ends_in(if cancels { Phase::RolledBack } else { Phase::Finished });
            assert_eq!(fleet.record().warning(), None);
        }
    }
}

#[test]
fn all_go_back_if_any_replica_crashes_or_fails_the_join_check() {
    for (size, index) in [(1, 0), (2, 0), (3, 0), (3, 1), (3, 2), (5, 3)] {
        let crashing = Host { crashes: true, ..Host::default() };
        let refusing = Host { problem: Some("handshake failed".into()), ..Host::default() };
        for (host, reason) in [(crashing, "it exited"), (refusing, "handshake failed")] {
            let mut fleet = Fleet::new(size);
            fleet.hosts[index] = host;
            fleet.assert_ends_in(Phase::RolledBack);
            let warning = fleet.record().warning().unwrap();
            assert!(warning.contains(reason) && warning.contains(&format!("replica {}", index + 1)), "{warning}");
            fleet.edit(UpgradeEdit::Cancel { abandons: false }).unwrap();
            assert_eq!(fleet.record().warning(), None);
        }
    }
}

#[test]
fn waiting_period_tolerates_a_reboot_but_not_a_lasting_fault() {
    for (down_for, is_new, end) in
        [(60, true, Phase::Finished), (400, true, Phase::RolledBack), (8, false, Phase::RolledBack)]
    {
        let mut fleet = Fleet::new(3);
        fleet.run_until(Phase::Waiting);
        fleet.hosts[2] = Host { is_new, down_for, ..Host::default() };
        fleet.assert_ends_in(end);
    }
}

#[test]
fn rollback_restarts_no_replica_that_the_quorum_needs() {
    for (size, goes_back) in [(3, false), (5, true)] {
        let mut fleet = Fleet::new(size);
        fleet.run_until(installing(3));
        fleet.hosts[2].down_for = u64::MAX;
        fleet.run_until(Phase::RolledBack);
        assert_eq!((fleet.record().phase, fleet.hosts[1].is_new), (Phase::RollingBack, !goes_back));
        fleet.edit(UpgradeEdit::Cancel { abandons: true }).unwrap();
        assert!(upgrade::active(&fleet.world.state).is_none());
    }
}

#[test]
fn host_that_rejoined_under_a_new_id_goes_back_too() {
    let mut fleet = Fleet::new(3);
    fleet.run_until(Phase::Waiting);
    fleet.hosts.push(Host { is_new: true, ..Host::default() });
    fleet.edit(UpgradeEdit::Cancel { abandons: false }).unwrap();
    fleet.assert_ends_in(Phase::RolledBack);
}

#[test]
fn stale_steps_and_reports_have_no_effect() {
    let mut fleet = Fleet::new(3);
    fleet.run_until(installing(2));
    let before = fleet.record();
    fleet.edit(UpgradeEdit::Cancel { abandons: false }).unwrap();
    fleet.edit(UpgradeEdit::Advance { revision: before.revision, step: Step::Install(ReplicaId(3)) }).unwrap();
    assert_eq!(fleet.record().phase, Phase::RollingBack);
    // Replica 2 may be about to install the release, because it has not seen the cancellation.
    let members = fleet.observe(&Upgrade { phase: Phase::Staging, ..before });
    fleet.timers.advance(Duration::from_secs(60), &members);
    assert_eq!(decide(&fleet.record(), &members, fleet.timers), None);
}

#[test]
fn only_one_upgrade_is_active() {
    let mut fleet = Fleet::new(3);
    let started = fleet.record();
    fleet.world.edit(start(NEW)).unwrap();
    assert!(fleet.world.edit(start("1.2.0")).unwrap_err().to_string().contains("1.1.0 is still active"));
    assert!(fleet.edit(UpgradeEdit::Finish).is_err() && fleet.edit(UpgradeEdit::Cancel { abandons: true }).is_err());
    assert_eq!(fleet.record(), started);
    fleet.run_until(Phase::Waiting);
    fleet.edit(UpgradeEdit::Finish).unwrap();
    assert!(fleet.edit(UpgradeEdit::Cancel { abandons: false }).is_err());
    fleet.assert_ends_in(Phase::Finished);
    fleet.world.edit(start("1.2.0")).unwrap();
}

#[test]
fn format_is_held_until_no_replica_can_go_back() {
    let mut fleet = Fleet::new(3);
    fleet.run_until(Phase::Finishing);
    fleet.hosts[2].down_for = u64::MAX;
    fleet.run_until(Phase::Finished);
    assert!(upgrade::active(&fleet.world.state).is_some());
    fleet.hosts[2] = Host::default();
    fleet.run_until(Phase::Abandoned);
    assert!(fleet.record().warning().unwrap().contains("replica 3 runs its previous release"));
}
