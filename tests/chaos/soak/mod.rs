//! `make soak`: random faults for hours, under a load that deletes as much as it creates, so that any growth is a leak.
//!
//! For most of the run, no fault restarts a replica, and the replicas' resources are sampled after each fault
//! ([`growth`]). The faults that kill or add processes follow at the end. Throughout, clients create, revoke and delete
//! credentials, and check that every acknowledged change holds ([`ledger`]).
//!
//! Drills replace clusters or change their configuration, so each runs on a separate cluster, between two faults.

mod growth;
mod ledger;

use crate::fault::Fault;
use crate::nemesis::{FAULT_INTERVAL, Nemesis};
use crate::rng::Rng;
use crate::sandbox::Capabilities;
use crate::support::Cluster;
use crate::testbed::Testbed;
use crate::workload::Driver;
use crate::{Settings, copies, drills, lasting};
use futures::FutureExt;
use growth::Growth;
use ledger::Ledger;
use std::panic::AssertUnwindSafe;
use std::time::{Duration, Instant};

/// The faults that restart replicas take the last eighth of a run, up to this long.
const MAX_RESTART_PHASE: Duration = Duration::from_secs(15 * 60);
/// Random faults get this many times as long as drills.
const FAULTS_PER_DRILL: u32 = 2;
/// The only lasting fault that has no shorter equivalent.
const WAITING_REPLICA: &str = "a new replica waits in its place, DNS name";
const PROGRESS_INTERVAL: Duration = Duration::from_secs(60);
/// Makes the log reach its full size within minutes. With the defaults, it would grow for an hour.
const SHORT_LOG: &str = "  snapshot_every: 2000\n  keep_log: 500\n";
/// Does the same for the backups and the archive.
const FEW_BACKUPS: &str = "settings set cluster.backup.interval 1m cluster.backup.keep 2";

/// Returns true if the run found no violation and no leak.
pub async fn run(settings: &Settings, capabilities: Capabilities) -> bool {
    let Settings { seconds, replicas, seed, .. } = *settings;
    println!("soak: {seconds} s on {replicas} replicas, SEED={seed}");
    growth::self_test();
    let rng = Rng::new(seed);
    let options = crate::support::Settings { cluster_config: SHORT_LOG.into(), ..capabilities.settings() };
    let cluster = Cluster::start_with(replicas, options).await;
    cluster.cli(1, FEW_BACKUPS);
    let mut testbed = Testbed::start(cluster, replicas, capabilities, true).await;
    let history = testbed.history.clone();
    let ledger = Ledger::start(&Driver::new(&testbed.cluster, replicas as usize, &testbed.key, &history).await, &rng);

    let mut nemesis = Nemesis { size: replicas, capabilities, rng: rng.split("nemesis"), history: &history };
    let faults = |restarts: bool| {
        let is_wanted = |fault: &Fault| fault.is_possible(&capabilities) && fault.changes_processes() == restarts;
        Deck::new(vec![Fault::ALL.iter().copied().filter(is_wanted).collect()], rng.split("faults"))
    };
    let (mut steady_faults, mut restart_faults) = (faults(false), faults(true));
    assert!(lasting::any_match(WAITING_REPLICA), "there is no lasting fault named {WAITING_REPLICA:?}");
    let scripts = vec![copies::names().collect(), vec![WAITING_REPLICA], drills::names().collect()];
    let mut scripts = Deck::new(scripts, rng.split("drills"));
    let (started, duration) = (Instant::now(), Duration::from_secs(seconds));
    let steady_phase = duration - (duration / 8).min(MAX_RESTART_PHASE);
    let (mut growth, mut reported) = (Growth::default(), started);
    let (mut fault_time, mut drill_time) = (Duration::ZERO, Duration::ZERO);
    let (mut effective_faults, mut drills_run) = (0, 0);

    while started.elapsed() < duration {
        let (step, is_steady) = (Instant::now(), started.elapsed() < steady_phase);
        let at = started.elapsed().as_secs();
        if is_steady && growth.is_conclusive() && drill_time * FAULTS_PER_DRILL < fault_time {
            let name = scripts.draw();
            println!("  {at:>5} s  drill: {name}");
            if !run_drill(name, capabilities).await {
                history.report_violation(format!("the drill \"{name}\" failed"));
            }
            (drill_time, drills_run) = (drill_time + step.elapsed(), drills_run + 1);
            continue;
        }
        let fault = if is_steady { steady_faults.draw() } else { restart_faults.draw() };
        println!("  {at:>5} s  {}", fault.name());
        effective_faults += u32::from(nemesis.run_fault(&mut testbed.cluster, fault).await.took_effect);
        tokio::time::sleep(FAULT_INTERVAL).await;
        fault_time += step.elapsed();
        if is_steady && let Err(reason) = growth.sample(&mut testbed.cluster, replicas, started.elapsed()) {
            history.report_violation(format!("{}: {reason}", fault.name()));
        }
        if reported.elapsed() >= PROGRESS_INTERVAL {
            reported = Instant::now();
            let (percent, violations) =
                (started.elapsed().as_secs() * 100 / seconds, history.events().violations.len());
            println!("{percent}%: {}; {violations} violations; {}", ledger.summary(), growth.summary());
        }
    }

    let summary = ledger.finish(&testbed.cluster, replicas, &history).await;
    testbed.check_clients().await;
    let verification = testbed.cluster.run(1, &["cluster", "verify"]);
    if !verification.status.success() {
        history.report_violation(format!("the replicas differ: {}", String::from_utf8_lossy(&verification.stdout)));
    }
    if effective_faults == 0 {
        history.report_violation("inconclusive run: no fault took effect".into());
    }
    growth.print();
    growth.findings().into_iter().for_each(|finding| history.report_violation(finding));
    println!("\n{effective_faults} faults took effect; {drills_run} drills; {summary}");
    let violations = std::mem::take(&mut history.events().violations);
    violations.iter().for_each(|violation| println!("    {violation}"));
    println!("{}: SEED={seed}", if violations.is_empty() { "passed" } else { "FAILED" });
    violations.is_empty()
}

/// Returns true if a drill passes. A drill that panics must not cost the hours of samples before it.
async fn run_drill(name: &str, capabilities: Capabilities) -> bool {
    let drill = async {
        match name {
            WAITING_REPLICA => lasting::run(name).await,
            _ if copies::names().any(|it| it == name) => copies::run(name).await,
            _ => drills::run(capabilities, name).await,
        }
    };
    AssertUnwindSafe(drill).catch_unwind().await.unwrap_or(false)
}

/// Returns every item once before it repeats any. The groups keep their order, and each is shuffled.
struct Deck<T> {
    groups: Vec<Vec<T>>,
    remaining: Vec<T>,
    rng: Rng,
}

impl<T: Copy> Deck<T> {
    fn new(groups: Vec<Vec<T>>, rng: Rng) -> Self {
        Self { groups, remaining: Vec::new(), rng }
    }

    fn draw(&mut self) -> T {
        if self.remaining.is_empty() {
            for group in self.groups.iter_mut().rev() {
                self.rng.shuffle(group);
                self.remaining.extend_from_slice(group);
            }
        }
        self.remaining.pop().expect("the deck is not empty")
    }
}
