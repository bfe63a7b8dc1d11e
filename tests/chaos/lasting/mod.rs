//! Faults that stay in place for five minutes, with each way for clients to reach the cluster.
//!
//! Every drill has its own network, so they run side by side. It uses HTTPS, and starts with a rolling restart and two
//! idle minutes. The victim leads, has the monitoring host's control connection, and is the name's first address.

mod clients;

use crate::support::deployment::{Access, Deployment};
use crate::support::lan::{TIMEOUT, address_of, host_of};
use crate::support::{Tailscaled, eventually};
use clients::Clients;
use std::os::unix::net::UnixDatagram;
use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};
use tokio::sync::Semaphore;
use tokio::time::sleep;

const IDLE: Duration = Duration::from_secs(120);
const DURATION: Duration = Duration::from_secs(300);
/// Keeps the drills' busy moments apart.
const STAGGER: Duration = Duration::from_secs(25);
/// More would saturate the machine, and measure its scheduler.
const DRILLS_PER_CORE: usize = 3;
const POLICY_INTERVAL: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(250);
const UNIT: &str = include_str!("../../../packaging/systemd/quorumscale.service");

#[derive(Clone, Copy, PartialEq, Eq)]
enum Fault {
    PowerLoss,
    CutOff,
    Frozen,
    Removed,
    Waiting,
}

const FAULTS: [(&str, Fault); 5] = [
    ("a host stays off", Fault::PowerLoss),
    ("a replica stays cut off", Fault::CutOff),
    ("a replica stays frozen", Fault::Frozen),
    ("a removed replica stays up", Fault::Removed),
    ("a new replica waits in its place", Fault::Waiting),
];
const SETUPS: [(&str, Access); 4] = [
    ("virtual IP", Access::VirtualIp),
    ("DNS name", Access::DnsName),
    ("plain HTTP", Access::PlainName),
    ("HAProxy", Access::HaProxy),
];
const COLUMNS: [&str; 4] = ["maps", "joins", "idle", "monitor"];

fn selected(wanted: &str) -> impl Iterator<Item = (String, Fault, Access)> {
    let all = FAULTS
        .into_iter()
        .flat_map(|(name, fault)| SETUPS.map(|(setup, access)| (format!("{name}, {setup}"), fault, access)));
    // Plain HTTP only changes how a client dials again.
    let is_distinct = |fault, access| access != Access::PlainName || matches!(fault, Fault::PowerLoss | Fault::CutOff);
    all.filter(move |(name, fault, access)| name.contains(wanted) && is_distinct(*fault, *access))
}

pub fn any_match(wanted: &str) -> bool {
    selected(wanted).next().is_some()
}

/// Runs the drills whose name contains `wanted`, and returns true if all passed.
pub async fn run(wanted: &str) -> bool {
    let mut running = Vec::new();
    let slots = Arc::new(Semaphore::new(DRILLS_PER_CORE * std::thread::available_parallelism().map_or(1, usize::from)));
    println!("\nlasting faults: each takes about eight minutes");
    for (name, fault, access) in selected(wanted) {
        let slot = slots.clone().acquire_owned().await;
        println!("  starting: {name}");
        let runtime = tokio::runtime::Handle::current();
        running.push((
            name,
            limits(fault, access),
            tokio::task::spawn_blocking(move || {
                let _held = slot;
                runtime.block_on(drill(fault, access))
            }),
        ));
        sleep(STAGGER).await;
    }
    println!("\nlongest gap in seconds; \"idle\" and \"monitor\" are relayed traffic");
    println!("{:<42}{}", "drill", COLUMNS.map(|name| format!("{name:>9}")).concat());
    let mut passed = true;
    for (name, limits, task) in running {
        let gaps = task.await.ok();
        let is_ok = gaps.is_some_and(|gaps| gaps.iter().zip(limits).all(|(gap, limit)| gap.as_secs() < limit));
        let cells: String = gaps.iter().flatten().map(|gap| format!("{:>9.1}", gap.as_secs_f64())).collect();
        println!("{name:<42}{cells}{}", if is_ok { "" } else { "  FAILED" });
        passed &= is_ok;
    }
    passed
}

/// Returns the gaps in seconds at which a mechanism has failed. They leave room for a busy machine, but are below the
/// clients' own timeouts.
fn limits(fault: Fault, access: Access) -> [u64; 4] {
    let waits_for_watchdog = fault == Fault::PowerLoss && matches!(access, Access::DnsName | Access::PlainName);
    [if waits_for_watchdog { 135 } else { 20 }, 30, 20, 20]
}

async fn drill(fault: Fault, access: Access) -> [Duration; 4] {
    let mut deployment = Deployment::start(access).await;
    let mut clients = Clients::start(&mut deployment).await;
    deployment.restart_each().await;
    sleep(IDLE).await;

    let victim = deployment.replica_of(clients::MONITOR).await;
    let (survivor, lan) = (victim % 3 + 1, &deployment.lan);
    let transfer = format!("cluster transfer-leader {victim}");
    let leads = || lan.status(victim)["leader"] == victim || lan.run(victim, &transfer).status.success();
    eventually("the victim leads", TIMEOUT, leads).await;
    deployment.resolve_first(victim);
    let newcomers = start_newcomers(&mut deployment, 40).await;

    if fault == Fault::Removed {
        clients.release_homes();
    }
    let (start, watchdog) = (Instant::now(), inject(&mut deployment, fault, victim));
    clients.wake(&deployment);
    let mut joins = join(&deployment, newcomers);
    let mut map_gap = Duration::ZERO;
    for port in (40_001..).take_while(|_| start.elapsed() < DURATION) {
        let changed = if map_gap.is_zero() { start } else { Instant::now() };
        deployment.open_port(survivor, port).await;
        while !clients.all_allow(port) && changed.elapsed() < DURATION {
            sleep(POLL_INTERVAL).await;
        }
        map_gap = map_gap.max(changed.elapsed());
        sleep(POLICY_INTERVAL).await;
        if watchdog.as_ref().is_some_and(JoinHandle::is_finished) && port == 40_001 {
            deployment.lan.replica(victim).kill();
            deployment.lan.replica(victim).start();
        }
    }
    let newcomers = start_newcomers(&mut deployment, 50).await;
    joins.extend(join(&deployment, newcomers));
    let join_gap = joins.into_iter().map(|join| join.join().unwrap()).max().unwrap_or_default();
    let [idle, monitor] = clients.gaps(start);
    let expected = match (fault, access) {
        (Fault::PowerLoss | Fault::CutOff | Fault::Waiting, _) => "DEGRADED: 2 of 3".into(),
        (Fault::Frozen, _) => "healthy: 3 of 3".into(),
        (Fault::Removed, Access::DnsName) => format!("No replica announces {}", address_of(host_of(victim))),
        (Fault::Removed, _) => "healthy: 2 of 2".into(),
    };
    deployment.lan.reports(survivor, &expected).await;
    [map_gap, join_gap, idle, monitor]
}

/// Injects a fault. For a frozen replica, returns a thread that kills it as systemd's watchdog would.
fn inject(deployment: &mut Deployment, fault: Fault, victim: u64) -> Option<JoinHandle<()>> {
    match fault {
        Fault::PowerLoss => deployment.power_off(victim),
        Fault::CutOff => deployment.lan.partition(victim),
        Fault::Removed => drop(deployment.lan.cli(victim % 3 + 1, &format!("cluster remove {victim} --force"))),
        Fault::Waiting => deployment.lan.replace_with_waiting(victim),
        Fault::Frozen => deployment.lan.replica(victim).process().signal("STOP"),
    }
    (fault == Fault::Frozen).then(|| {
        let seconds = UNIT.lines().find_map(|line| line.strip_prefix("WatchdogSec=")?.strip_suffix('s')?.parse().ok());
        let socket = UnixDatagram::bind(deployment.notify_socket(victim)).unwrap();
        socket.set_read_timeout(Some(Duration::from_secs(seconds.expect("the unit has a watchdog")))).unwrap();
        let process =
            rustix::process::Pid::from_raw(deployment.lan.replica(victim).process_id().cast_signed()).unwrap();
        std::thread::spawn(move || {
            while socket.recv(&mut [0; 64]).is_ok() {}
            rustix::process::kill_process(process, rustix::process::Signal::KILL).unwrap();
        })
    })
}

async fn start_newcomers(deployment: &mut Deployment, first_host: u64) -> [Tailscaled; 3] {
    [
        deployment.client(first_host).await,
        deployment.client(first_host + 1).await,
        deployment.client(first_host + 2).await,
    ]
}

/// Runs `tailscale up` on each client. Each thread returns the time that it took.
fn join(deployment: &Deployment, clients: [Tailscaled; 3]) -> Vec<JoinHandle<Duration>> {
    let join = |client: Tailscaled| {
        let (key, start) = (format!("--authkey={}", deployment.key), Instant::now());
        let url = deployment.access.url();
        std::thread::spawn(move || client.up(url, &[&key]).map(|_| start.elapsed()).expect("the new client joins"))
    };
    clients.map(join).into()
}
