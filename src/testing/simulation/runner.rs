//! Runs each seed in its own process, because dependencies keep global state such as random number generator seeds.
//!
//! `SIM_SEED=n` runs one seed, `SIM_SEEDS=n` runs n new seeds, and `SIM_SECONDS=n` runs new seeds for n seconds.
//! `SIM_SEEDS` and `SIM_SECONDS` first rerun every seed that has failed before.

use super::world::{self, Plan};
use quorumscale_cluster::testing::DiskFault;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

const CHILD: &str = "runner::one_seed";
/// How many new seeds a plain `cargo test` runs.
const FRESH: u64 = 2;
/// The timeout for one run. Only an infinite loop takes this long.
const TIMEOUT: Duration = Duration::from_secs(600);
/// Regression seeds, each with a comment that describes the bug it exposed.
const SEEDS: &str = include_str!("seeds.txt");
/// The maximum number of runs allowed for detecting a deliberate fault.
const MAX_DETECTION_RUNS: u64 = 40;

/// Runs one simulation. The tests below start this in separate processes.
#[test]
#[ignore = "needs SIM_SEED"]
fn one_seed() {
    let seed = number("SIM_SEED").expect("SIM_SEED must be set");
    let fault = match std::env::var("SIM_FAULT").as_deref() {
        Ok("no sync") => DiskFault::NoSync,
        Ok("applied apart") => DiskFault::AppliedApart,
        _ => DiskFault::None,
    };
    let own_dir = tempfile::tempdir().unwrap();
    let dir = std::env::var("SIM_DIR").map_or_else(|_| own_dir.path().to_owned(), Into::into);
    let plan = Plan { seed, fault, dir, print: std::env::var("SIM_VERBOSE").is_ok() };
    let started_at = Instant::now();
    std::thread::spawn(|| {
        std::thread::sleep(TIMEOUT);
        println!("timed out after {TIMEOUT:?}");
        std::process::exit(3);
    });
    let usual = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        usual(panic);
        // After a panic in Raft, the rest of the replica may never become idle.
        println!("broken: {panic}");
        std::process::exit(2);
    }));
    // Use a new thread, so that its thread-local random state is seeded by the simulation.
    match std::thread::spawn(move || world::run(plan)).join() {
        Ok(Ok(report)) => {
            println!("trace {} of {} events", report.trace.0, report.trace.1);
            println!(
                "seed {seed}: {} faults, {} log entries, {:?}, {:.1} s",
                report.faults,
                report.committed,
                report.count,
                started_at.elapsed().as_secs_f64()
            );
        }
        Ok(Err(failure)) => {
            failure.last.iter().for_each(|line| println!("{line}"));
            println!("broken: {}", failure.reason);
            std::process::exit(2);
        }
        Err(_) => std::process::exit(2),
    }
}

#[test]
fn simulated_clusters_keep_what_they_promise_under_every_fault() {
    if let Some(seed) = number("SIM_SEED") {
        let run = simulate(seed, "");
        println!("{}", run.output);
        assert!(run.passed, "seed {seed} violated an invariant");
        return;
    }
    let known = SEEDS.lines().filter_map(|line| line.split('#').next()?.trim().parse().ok());
    let until = number("SIM_SECONDS").map(|seconds| Instant::now() + Duration::from_secs(seconds));
    let fresh = match until {
        Some(_) => u64::MAX,
        None => number("SIM_SEEDS").unwrap_or(FRESH),
    };
    let known: Vec<u64> = known.collect();
    let required = known.len();
    let seeds = known.into_iter().chain((0..fresh).map(|_| u64::from(rand::random::<u32>())));
    let should_continue = |n: usize| n < required || until.is_none_or(|until| Instant::now() < until);
    let (seeds, count, broken) = (Mutex::new(seeds.enumerate()), AtomicUsize::new(0), Mutex::new(Vec::new()));
    let work = || {
        loop {
            let next = seeds.lock().unwrap_or_else(PoisonError::into_inner).next();
            let Some((_, seed)) = next.filter(|(n, _)| should_continue(*n)) else { return };
            let run = simulate(seed, "");
            count.fetch_add(1, Ordering::Relaxed);
            println!("{}", run.output.lines().find(|line| line.starts_with("seed ")).unwrap_or("broken"));
            if !run.passed {
                println!("{}\nseed {seed} violated an invariant; to reproduce, run: make sim SEED={seed}", run.output);
                broken.lock().unwrap_or_else(PoisonError::into_inner).push(seed);
            }
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().map_or(1, Into::into) {
            scope.spawn(work);
        }
    });
    let broken = broken.into_inner().unwrap_or_else(PoisonError::into_inner);
    assert!(broken.is_empty(), "seeds {broken:?} violated an invariant ({} seeds ran)", count.into_inner());
}

#[test]
fn same_seed_produces_same_trace() {
    let trace = |run: &Run| run.output.lines().find(|line| line.starts_with("trace ")).map(str::to_owned);
    // With the first seed, a replica drains several streams.
    for seed in [1_859_559_990, u64::from(rand::random::<u32>())] {
        let (first, second) = (simulate(seed, ""), simulate(seed, ""));
        let both = (trace(&first), trace(&second));
        assert!(both.0.is_some() && both.0 == both.1, "seed {seed}: {both:?}");
    }
}

#[test]
fn detects_disk_that_skips_syncs() {
    assert_detected("no sync");
}

#[test]
fn detects_non_atomic_applied_index() {
    assert_detected("applied apart");
}

fn assert_detected(fault: &str) {
    let found = (1..=MAX_DETECTION_RUNS).find(|seed| simulate(*seed, fault).output.contains("\nbroken: "));
    assert!(found.is_some(), "{MAX_DETECTION_RUNS} seeds failed to detect this disk fault: {fault}");
}

/// Runs a scripted simulation in a new process, so that it is repeatable. `test` is the calling test's path.
pub fn isolated(test: &str, scenario: fn()) {
    if std::env::var_os("SIM_ISOLATED").is_some() {
        return scenario();
    }
    let name = test.split_once("::").expect("the crate's name comes first").1;
    let mut command = Command::new(std::env::current_exe().unwrap());
    let child = command.args(["--exact", name, "--nocapture"]).env("SIM_ISOLATED", "1").output().unwrap();
    let output = String::from_utf8_lossy(&child.stdout) + String::from_utf8_lossy(&child.stderr);
    println!("{output}");
    assert!(child.status.success() && output.contains("1 passed"), "{name} failed");
}

/// A finished simulation.
struct Run {
    passed: bool,
    output: String,
}

fn simulate(seed: u64, fault: &str) -> Run {
    let dir = tempfile::tempdir().unwrap();
    let child = Command::new(std::env::current_exe().unwrap())
        .args(["--ignored", "--exact", CHILD, "--nocapture"])
        .env("SIM_SEED", seed.to_string())
        .env("SIM_FAULT", fault)
        .env("SIM_DIR", dir.path())
        .env("RUST_BACKTRACE", "0")
        .stdin(Stdio::null())
        .output()
        .unwrap();
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    Run { passed: child.status.success(), output: text(&child.stderr) + &text(&child.stdout) }
}

fn number(variable: &str) -> Option<u64> {
    let text = std::env::var(variable).ok().filter(|text| !text.is_empty())?;
    Some(text.parse().unwrap_or_else(|_| panic!("{variable} is not a number: {text:?}")))
}
