//! `make abuse`: runs each flood against a local replica from dedicated loopback addresses, while a stock client joins
//! from another address. Prints the effect on the client, and fails if it could not join or if an existing node lost
//! its stream.

#[path = "../support/mod.rs"]
#[allow(dead_code, unused_imports)]
mod support;

mod flood;

use flood::{FLOODS, Flood, Target};
use std::process::ExitCode;
use std::time::{Duration, Instant};
use support::{Cluster, Fleet, Machine, MapStream, Session, Up, server_key};

/// How long a flood runs before the client starts.
const WARM_UP: Duration = Duration::from_millis(1500);
/// The timeout for joining, which takes about a second without a flood.
const JOIN_TIMEOUT: Duration = Duration::from_secs(60);
/// The timeout for the whole run.
const RUN_TIMEOUT: Duration = Duration::from_secs(900);

struct Row {
    flood: &'static str,
    joined: Result<Duration, String>,
    /// Whether the existing node kept its stream.
    kept: bool,
    attempts: u64,
    rejected: u64,
}

fn main() -> ExitCode {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(4).enable_all().build();
    let runtime = runtime.expect("a runtime");
    let rows = runtime.block_on(async { tokio::time::timeout(RUN_TIMEOUT, run()).await });
    runtime.shutdown_background();
    let Ok(rows) = rows else {
        eprintln!("FAILED: timed out after {} s", RUN_TIMEOUT.as_secs());
        return ExitCode::FAILURE;
    };
    print(&rows);
    match rows.iter().all(|row| row.joined.is_ok() && row.kept) {
        true => ExitCode::SUCCESS,
        false => ExitCode::FAILURE,
    }
}

async fn run() -> Vec<Row> {
    let only = std::env::var("ABUSE_FLOODS").unwrap_or_default();
    let cluster = Cluster::start(1).await;
    let owner = cluster.create_user(1, "owner");
    let key = cluster.ok(1, &["preauthkeys", "create", "--user", &owner, "--reusable", "-e", "24h"]);
    let target = Target { address: cluster.address(1), key: server_key(&cluster.url(1)).await };
    let (node, mut stream) = existing_node(&target, &key).await;
    let fleet = Fleet::start(&[]);
    let quiet = Flood { name: "none", work: |_, _, _| Box::pin(std::future::pending()), tasks_per_source: 0 };
    let mut rows = Vec::new();
    for flood in std::iter::once(&quiet).chain(FLOODS).filter(|flood| flood.name.contains(&only)) {
        eprintln!("{} ...", flood.name);
        let running = flood.start(&target);
        tokio::time::sleep(WARM_UP).await;
        let joined = join(&fleet, &cluster, &key, rows.len()).await;
        let (attempts, rejected) = running.stop().await;
        let kept = is_open(&mut stream).await && !node.is_closed();
        rows.push(Row { flood: flood.name, joined, kept, attempts, rejected });
    }
    rows
}

/// Connects a node before the floods start. Its stream must survive all of them.
async fn existing_node(target: &Target, key: &str) -> (Session, MapStream) {
    let machine = Machine::new("standing");
    let registered = machine.register(target.address, &target.key, key).await.expect("a registration");
    assert!(registered.accepted(), "{registered:?}");
    let mut session = Session::open(target.address, &target.key, &machine).await.expect("a connection");
    let stream = session.map(&machine).await.expect("a stream");
    (session, stream)
}

/// Drains any pending frames, and returns true if the stream is still open.
async fn is_open(stream: &mut MapStream) -> bool {
    while let Ok(frame) = tokio::time::timeout(Duration::from_millis(50), stream.next()).await {
        if frame.is_err() {
            return false;
        }
    }
    true
}

async fn join(fleet: &Fleet, cluster: &Cluster, key: &str, number: usize) -> Result<Duration, String> {
    let started = Instant::now();
    let name = format!("client{number}");
    let node = fleet.up(&name, Up::at(cluster.url(1)).key(key)).await;
    match node.is_running_within(JOIN_TIMEOUT).await {
        true => Ok(started.elapsed()),
        false => Err(format!("timed out after {} s", JOIN_TIMEOUT.as_secs())),
    }
}

fn print(rows: &[Row]) {
    println!("{:44} {:>12} {:>12}   {:20} existing node", "flood", "attempts", "rejected", "new client joined");
    for row in rows {
        let joined = match &row.joined {
            Ok(elapsed) => format!("in {:.1} s", elapsed.as_secs_f64()),
            Err(reason) => reason.clone(),
        };
        let kept = if row.kept { "kept its stream" } else { "LOST ITS STREAM" };
        println!("{:44} {:>12} {:>12}   {joined:20} {kept}", row.flood, row.attempts, row.rejected);
    }
}
