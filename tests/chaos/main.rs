//! `make chaos`: injects faults into a cluster of real processes while clients write through every replica and nodes
//! hold map streams. It then checks that every acknowledged write is present and that the history is linearizable.
//! Stock clients exchange traffic throughout. The random faults are followed by [`drills`], drills with
//! [`copies`] of a cluster, and [`lasting`] faults. `make soak` runs [`soak`] instead.
//!
//! Environment variables:
//!
//! - `CHAOS_SECONDS`: how long to inject faults (default 60).
//! - `CHAOS_REPLICAS`: 3 (the default) or 5.
//! - `CHAOS_SEED`: the seed, which is printed (random by default).
//! - `CHAOS_FAULTS`: inject only faults whose name contains this text.
//! - `CHAOS_ONLY`: `random`, `drills`, `copies`, `lasting` or `soak`.
//! - `CHAOS_VERBOSE`: print slow and failed attempts.
//! - `CHAOS_DISTANCE`: the round-trip time between replicas in milliseconds. Faults then change latencies instead of
//!   dropping packets.
//!
//! The seed determines the operations and their order. Process scheduling and the network remain nondeterministic.
//!
//! # Load, faults and checks
//!
//! When run as root, the test has its own network, mount and PID namespaces, so no process, link, firewall rule or
//! mount outlives the test, even after SIGKILL. The next run removes the previous run's directory and any disk that was
//! left frozen. Each replica gets its own network namespace, ext4 disk image and clock (libfaketime). If one of these
//! features is unavailable, the test prints which faults it skips.
//!
//! The load on each replica consists of:
//!
//! - Three clients that create users and keys through the API, register nodes, and race for single-use keys. When a
//!   replica doesn't respond, the clients retry on the next replica with the same `Idempotency-Key`. A quarter of the
//!   operations are never retried.
//! - One client that shares objects with the other replicas' clients. It creates, deletes and reads four users, sets
//!   and reads the policy, renames nodes, and expires keys while nodes register with them.
//! - Six nodes that hold map streams open, reconnect as the Go client does, and monitor each other's online status. If
//!   `tests/clients/build` has built the stock clients, these nodes include two tsnet nodes and a `tailscaled`. A stock
//!   client also restarts during the faults.
//!
//! Eight more stock clients with TUN devices exchange five flows of traffic: between a direct pair, a relayed pair and
//! a pair without UDP, and to a subnet and a service that two routers provide. Each flow sends a request every 0.1 s.
//! These clients share the replicas' network, so network faults affect them too.
//!
//! Faults are injected in random order, 1.5 s apart:
//!
//! | Target | Faults |
//! |---|---|
//! | Processes | SIGKILL and SIGSTOP of the leader or a follower, a rolling restart, SIGKILL or SIGINT of all replicas, loss of a majority |
//! | Network | One-way and two-way partitions, a blocked port, a partial partition, a flapping follower, slow and lossy links |
//! | Disks and clocks | A slow disk, a full disk, a clock that jumps by up to five minutes |
//! | Membership | A leadership transfer; adding, promoting and removing a member, including while the leader is killed or packets are lost |
//!
//! At the end, the test compares every response with the data on each replica, repeats some acknowledged requests,
//! checks that a final change reaches every stream, and runs `cluster verify`. It checks each shared object's history
//! for linearizability (Wing and Gong's search with Lowe's memoization), allowing an unanswered operation to take
//! effect at any later time or never. Before the run, the checkers must reject a set of known invalid histories.
//!
//! The test fails if:
//!
//! - a write was lost, applied twice, or refused and applied anyway;
//! - the replicas differ, or a history is not linearizable;
//! - a replica that was not affected by a fault dropped a stream;
//! - a peer saw a node as offline while that node was connected or within its grace period;
//! - a replica sent an impossible response, or took more than 15 s to refuse a request;
//! - a flow has not recovered, or the verdict is wrong;
//! - no fault took effect, or nothing was written.
//!
//! In the test's report, "traffic gap" is the longest time that any flow went without a response. "Write gap" is the
//! longest time without an acknowledged write between a fault and recovery, including the clients' own pauses of up to
//! 0.15 s. An asterisk marks faults that deliberately break the quorum. "Moved" is the number of streams that
//! reconnected, "away" is the longest time that a stream took to reconnect, and "offline" is the number of nodes that
//! were wrongly shown as offline.

#[path = "../support/mod.rs"]
#[allow(dead_code, unused_imports)]
mod support;

mod check;
mod copies;
mod drills;
mod echo;
mod fault;
mod history;
mod lasting;
mod linear;
mod nemesis;
mod objects;
mod report;
mod restarts;
mod rng;
mod sandbox;
mod soak;
mod stock;
mod streams;
mod testbed;
mod traffic;
mod verdict;
mod workload;

use objects::SharedObjects;
use rng::Rng;
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use support::Cluster;
use testbed::Testbed;
use traffic::Traffic;
use workload::Workload;

/// Extra time for startup, recovery, outstanding requests and the checks.
const OVERHEAD: Duration = Duration::from_secs(300);

/// The nemesis and CLI calls each block a thread while they wait for processes.
const THREADS: usize = 6;

struct Settings {
    seconds: u64,
    replicas: u64,
    seed: u64,
    distance: Option<u64>,
    /// The text that selects faults and drills by name.
    wanted: String,
    has_random_faults: bool,
    has_drills: bool,
    has_copies: bool,
    has_lasting_faults: bool,
    is_soak: bool,
}

fn main() -> ExitCode {
    if let Some(result) = echo::run_if_requested() {
        return result.map_or(ExitCode::FAILURE, |()| ExitCode::SUCCESS);
    }
    let settings = match Settings::read() {
        Ok(settings) => settings,
        Err(reason) => {
            eprintln!("error: {reason}");
            return ExitCode::from(2);
        }
    };
    // This must run before any other thread starts.
    sandbox::enter();
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(THREADS).enable_all().build();
    let runtime = runtime.expect("a runtime");
    let scripted = [settings.has_drills, settings.has_copies, settings.has_lasting_faults, settings.is_soak];
    let scripted = drills::TIMEOUT * scripted.into_iter().map(u32::from).sum::<u32>();
    let limit = Duration::from_secs(settings.seconds) + OVERHEAD + scripted;
    let passed = runtime.block_on(async { tokio::time::timeout(limit, run(settings)).await });
    runtime.shutdown_background();
    sandbox::leave();
    match passed {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(_) => {
            eprintln!("FAILED: timed out after {} s", limit.as_secs());
            ExitCode::FAILURE
        }
    }
}

impl Settings {
    fn read() -> Result<Settings, String> {
        let [only, wanted] = ["CHAOS_ONLY", "CHAOS_FAULTS"].map(|name| std::env::var(name).unwrap_or_default());
        if !["", "random", "drills", "copies", "lasting", "soak"].contains(&only.as_str()) {
            return Err(format!("CHAOS_ONLY={only}: must be random, drills, copies, lasting or soak"));
        }
        let includes = |part: &str| only.is_empty() || only == part;
        let settings = Settings {
            has_random_faults: includes("random")
                && fault::Fault::ALL.iter().any(|fault| !fault.is_lengthy() && fault.name().contains(&wanted)),
            has_drills: includes("drills") && drills::names().any(|name| name.contains(&wanted)),
            has_copies: includes("copies") && copies::names().any(|name| name.contains(&wanted)),
            is_soak: only == "soak",
            has_lasting_faults: includes("lasting") && lasting::any_match(&wanted),
            wanted,
            seconds: number("CHAOS_SECONDS")?.unwrap_or(60),
            replicas: number("CHAOS_REPLICAS")?.unwrap_or(3),
            seed: number("CHAOS_SEED")?.unwrap_or_else(rand::random),
            distance: number("CHAOS_DISTANCE")?,
        };
        let has_scripts = settings.has_drills || settings.has_copies || settings.has_lasting_faults;
        match settings.replicas {
            _ if !settings.has_random_faults && !has_scripts && !settings.is_soak => {
                Err(format!("CHAOS_FAULTS={} matches no fault", settings.wanted))
            }
            3 | 5 => Ok(settings),
            other => Err(format!("CHAOS_REPLICAS={other}: must be 3 or 5")),
        }
    }
}

fn number(name: &str) -> Result<Option<u64>, String> {
    match std::env::var(name) {
        Err(_) => Ok(None),
        Ok(text) if text.is_empty() => Ok(None),
        Ok(text) => text.parse().map(Some).map_err(|e| format!("{name}={text}: {e}")),
    }
}

async fn run(settings: Settings) -> bool {
    let capabilities = sandbox::capabilities(settings.distance);
    let has_traffic = capabilities.network && Traffic::is_possible();
    if settings.distance.is_some() {
        println!("  (skipping traffic: CHAOS_DISTANCE is set)");
    } else if !has_traffic {
        println!("  (skipping traffic: it needs network namespaces, /dev/net/tun and the stock clients)");
    }
    if settings.is_soak {
        if !(has_traffic && capabilities.disks && capabilities.clocks) {
            eprintln!("error: the soak test needs everything that is skipped above: run it as root, with Go installed");
            return false;
        }
        return soak::run(&settings, capabilities).await;
    }
    if settings.has_random_faults && !inject_random_faults(&settings, capabilities, has_traffic).await {
        return false;
    }
    let needs_traffic = settings.has_copies || settings.has_lasting_faults;
    if settings.has_drills && !(has_traffic && capabilities.clocks) || needs_traffic && !has_traffic {
        println!("  (skipping the drills: they need traffic and clock jumps)");
        return settings.has_random_faults;
    }
    (!settings.has_drills || drills::run(capabilities, &settings.wanted).await)
        && (!settings.has_copies || copies::run(&settings.wanted).await)
        && (!settings.has_lasting_faults || lasting::run(&settings.wanted).await)
}

/// Returns true if the run found no violations and was not vacuous.
async fn inject_random_faults(settings: &Settings, capabilities: sandbox::Capabilities, has_traffic: bool) -> bool {
    let Settings { seconds, replicas, seed, .. } = *settings;
    println!("chaos: {seconds} s on {replicas} replicas, SEED={seed}");
    check::self_test();
    linear::self_test();
    let rng = Rng::new(seed);
    let cluster = Cluster::start_with(replicas, capabilities.settings()).await;
    let mut testbed = Testbed::start(cluster, replicas, capabilities, has_traffic).await;
    let history = testbed.history.clone();
    let workload = Workload::start(&testbed.cluster, replicas as usize, &testbed.key, &history, &rng).await;
    let (shared, stop) = (Arc::new(SharedObjects::default()), Arc::new(AtomicBool::new(false)));
    let clients = (0..replicas as usize).map(|number| objects::Client {
        number,
        home: number,
        rng: rng.split(&format!("objects {number}")),
        driver: workload.driver.clone(),
        shared: shared.clone(),
        nodes: testbed.streams.named(),
        count: 0,
    });
    let objects = tokio::spawn(objects::all(clients.collect(), stop.clone()));

    let nemesis = nemesis::Nemesis { size: replicas, capabilities, rng: rng.split("nemesis"), history: &history };
    let injections = nemesis.run(&mut testbed.cluster, Duration::from_secs(seconds)).await;
    stop.store(true, Ordering::Relaxed);
    let driver = workload.stop().await;
    objects.await.expect("no client panics");
    testbed.check_clients().await;

    let Testbed { cluster, key, streams, traffic, .. } = &mut testbed;
    let mut findings = check::check(cluster, &history, &driver, rng.split("check")).await;
    findings.nonlinear = shared.violations();
    findings.streams = streams.findings(&injections);
    report::print(
        &report::Run {
            injections: &injections,
            traffic: traffic.as_ref(),
            history: &history,
            streams,
            shared: &shared,
        },
        &findings,
    );
    let mut passed = findings.is_empty() && report::vacuous(&injections, &history).is_none();
    if passed && has_traffic {
        let url = restarts::shared_url(cluster);
        passed = verdict::check(cluster, replicas, &url, key).await.inspect_err(|reason| println!("{reason}")).is_ok();
    }
    if !passed {
        println!("\nFAILED: SEED={seed}");
    }
    passed
}
