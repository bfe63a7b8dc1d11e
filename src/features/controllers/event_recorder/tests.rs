use super::*;
use quorumscale_cluster::{BackupFailure, BackupStatus, ClusterStatus, LastBackup, MemberStatus};
use quorumscale_state::ClusterEventKind::{self as Kind, *};
use quorumscale_state::Time;
use quorumscale_state::testing::replica;
use quorumscale_state::{Allocation, ClusterEvent, Proposal, ReplicaId, ServerKeys, Settings, State};
use quorumscale_tailcfg::MachineKey;

const ONE: ReplicaId = ReplicaId(1);
const TWO: ReplicaId = ReplicaId(2);
const THREE: ReplicaId = ReplicaId(3);

/// Three replicas as replica 1 observes them, in simulated time.
struct Fixture {
    state: State,
    journal: Journal,
    observer: Observer,
    status: ClusterStatus,
    second: i64,
    /// The number of events before the test began.
    baseline: usize,
}

impl Fixture {
    /// Starts a healthy cluster led by replica 1, and advances the clock to second 100.
    fn new() -> Self {
        let journal = Journal::default();
        let status = ClusterStatus { leader: Some(1), members: (1..=3).map(member).collect(), ..Default::default() };
        let observer = Observer::new(ONE, journal.clone(), Time(0));
        let mut fixture = Self { state: State::default(), journal, observer, status, second: 1, baseline: 0 };
        fixture.write(bootstrap());
        (1..=3).for_each(|id| fixture.write(Command::ReplicaUp(replica(id, 1))));
        fixture.with_quorum(99);
        fixture.baseline = fixture.state.cluster_history().iter().count();
        fixture
    }

    fn now(&self) -> Time {
        Time(self.second * 1000)
    }

    fn write(&mut self, command: Command) {
        self.state.apply(self.state.index() + 1, &Proposal::after(&self.state, self.now(), command)).outcome.unwrap();
    }

    fn set_up(&mut self, id: u64, is_up: bool) {
        self.status.members.iter_mut().find(|member| member.id == id).unwrap().term = is_up.then_some(1);
    }

    fn with_quorum(&mut self, seconds: i64) {
        for _ in 0..seconds {
            self.second += 1;
            let now = self.now();
            self.journal.confirm(now);
            self.observer.with_quorum(&self.state, Some(&self.status), now);
            let backlog = self.journal.backlog();
            if backlog.outage.is_none() && !backlog.events.is_empty() {
                self.write(Command::RecordEvents { events: backlog.events });
                self.journal.update(|backlog| backlog.events.clear());
            }
        }
    }

    fn without_quorum(&mut self, seconds: i64) {
        for _ in 0..seconds {
            self.second += 1;
            let now = self.now();
            self.observer.without_quorum(&self.state, &self.status, now);
        }
    }

    /// Restarts replica 1 with the backlog that it had saved.
    fn restart(&mut self) {
        let saved = self.journal.backlog();
        self.journal = Journal::default();
        self.journal.update(|backlog| *backlog = saved);
        self.observer = Observer::new(ONE, self.journal.clone(), self.now());
    }

    /// Returns the events since the start of the test, with their times in seconds.
    fn recorded(&self) -> Vec<(i64, Kind)> {
        let history = self.state.cluster_history();
        history.iter().skip(self.baseline).map(|event| (event.time.0 / 1000, event.kind.clone())).collect()
    }
}

fn bootstrap() -> Command {
    let settings = Settings {
        prefix_v4: Some("100.64.0.0/10".parse().unwrap()),
        prefix_v6: None,
        allocation: Allocation::Sequential,
        base_domain: "example.net".into(),
        node_expiry: Duration::ZERO,
        ephemeral_timeout: Duration::from_secs(120),
    };
    let keys = ServerKeys {
        cluster_id: "cluster".into(),
        noise_public: MachineKey([1; 32]),
        legacy_public: MachineKey([2; 32]),
        sealed: String::new(),
        wrapped_data_key: String::new(),
        previous_cluster_ids: Vec::new(),
    };
    Command::Bootstrap { settings, keys }
}

fn member(id: u64) -> MemberStatus {
    MemberStatus { id, address: format!("host{id}"), role: "follower".into(), term: Some(1), ..Default::default() }
}

#[test]
fn idle_cluster_writes_nothing() {
    let mut fixture = Fixture::new();
    assert_eq!(fixture.baseline, 7, "three members, three starts and a leader");
    let index = fixture.state.index();
    fixture.with_quorum(600);
    assert_eq!(fixture.state.index(), index);
}

#[test]
fn downtime_dates_from_the_first_miss() {
    let mut fixture = Fixture::new();
    for (is_up, seconds) in [(false, 2), (true, 8), (false, 60), (true, 5)] {
        fixture.set_up(2, is_up);
        fixture.with_quorum(seconds);
    }
    assert_eq!(fixture.recorded(), [(111, ReplicaDown(TWO)), (171, ReplicaBack(TWO))]);
}

#[test]
fn outage_survives_a_restart_of_its_observer() {
    let mut fixture = Fixture::new();
    fixture.set_up(2, false);
    fixture.set_up(3, false);
    fixture.second += 5;
    fixture.without_quorum(10);
    fixture.restart();
    fixture.without_quorum(10);
    assert_eq!(fixture.journal.current_as_of(&fixture.state), Time(100_000));
    fixture.set_up(2, true);
    fixture.with_quorum(10);
    let start = [(100, ReplicaDown(TWO)), (100, ReplicaDown(THREE)), (100, QuorumLost)];
    assert_eq!(fixture.recorded(), [&start[..], &[(126, ReplicaBack(TWO)), (126, QuorumRestored)]].concat());
}

#[test]
fn isolation_is_not_an_outage() {
    let mut fixture = Fixture::new();
    fixture.set_up(2, false);
    fixture.set_up(3, false);
    fixture.without_quorum(30);
    let down = ClusterEvent { time: Time(102_000), observer: TWO, kind: ReplicaDown(ONE) };
    fixture.write(Command::RecordEvents { events: vec![down] });
    fixture.status.members = (1..=3).map(member).collect();
    fixture.with_quorum(10);
    assert_eq!(fixture.recorded(), [(102, ReplicaDown(ONE)), (131, ReplicaBack(ONE))]);
}

#[test]
fn starting_behind_a_partition_is_not_an_outage() {
    let mut fixture = Fixture::new();
    fixture.restart();
    fixture.set_up(2, false);
    fixture.set_up(3, false);
    fixture.without_quorum(30);
    assert_eq!(
        fixture.journal.backlog().all_events().len(),
        3,
        "the partition should look like an outage until it heals"
    );
    fixture.status.members = (1..=3).map(member).collect();
    fixture.with_quorum(10);
    assert_eq!(fixture.recorded(), []);
}

#[test]
fn membership_changes_are_recorded() {
    let mut fixture = Fixture::new();
    fixture.status.members.push(MemberStatus { role: "learner".into(), ..member(4) });
    fixture.with_quorum(5);
    fixture.status.members = [1, 2, 4].map(member).into();
    fixture.with_quorum(5);
    let four = |voter| Member { replica: ReplicaId(4), address: "host4".into(), voter, initial: false };
    assert_eq!(fixture.recorded(), [(101, four(false)), (106, four(true)), (106, MemberRemoved(THREE))]);
}

#[test]
fn backup_failure_lasts_until_a_newer_backup() {
    let mut fixture = Fixture::new();
    for (reason, saved) in [(Some("disk full"), 50), (Some("still full"), 50), (None, 50), (None, 130)] {
        let time = Time(saved * 1000).to_string();
        let last = LastBackup { replica: 2, time, age_seconds: 0, index: 1, size: 1, path: String::new() };
        let failures = reason.iter().map(|reason| BackupFailure { replica: 2, reason: (*reason).into() }).collect();
        fixture.status.backup = Some(BackupStatus {
            uses_cluster_secret: false,
            is_local_only: false,
            interval_seconds: 60,
            last: Some(last),
            failures,
        });
        fixture.with_quorum(10);
    }
    let failed = BackupFailed { replica: TWO, reason: "disk full".into() };
    assert_eq!(fixture.recorded(), [(101, failed), (131, BackupRecovered(TWO))]);
}
