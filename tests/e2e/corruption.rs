//! A replica with corrupt data replaces itself, if the cluster can do without that data.

use crate::support::{Cluster, Process, Settings, eventually, eventually_some};
use std::path::Path;
use std::time::{Duration, Instant};

const TIMEOUT: Duration = Duration::from_secs(60);

/// Flips a byte in the first block of the largest table or write-ahead log in a stopped server's store.
pub fn flip_a_byte(cluster: &Cluster, server: u64) {
    let files = std::fs::read_dir(cluster.replica_dir(server).join("data/store")).expect("a store");
    let is_data = |path: &Path| path.extension().is_some_and(|extension| extension == "sst" || extension == "log");
    let files = files.map(|file| file.expect("a file").path()).filter(|path| is_data(path));
    let path = files.max_by_key(|path| path.metadata().expect("metadata").len()).expect("a data file");
    let mut bytes = std::fs::read(&path).expect("the file is readable");
    bytes[100] ^= 0xff;
    std::fs::write(path, bytes).expect("the file is writable");
}

/// Waits until a server has written the file that a repair depends on.
pub async fn until_repairable(cluster: &Cluster, server: u64) {
    let checkpoint = cluster.replica_dir(server).join("data/store/checkpoint.json");
    eventually("the replica writes its checkpoint", TIMEOUT, || checkpoint.exists()).await;
}

/// Waits until the cluster has three healthy voters again, none of which is `corrupt`. Returns the new one's ID.
pub async fn until_replaced(cluster: &Cluster, via: u64, corrupt: u64) -> u64 {
    let successor = || {
        let status = cluster.status(via).filter(|status| status["failures_tolerated"] == 1)?;
        let ids: Vec<u64> = status["members"].as_array()?.iter().filter_map(|member| member["id"].as_u64()).collect();
        ids.iter().copied().max().filter(|_| ids.len() == 3 && !ids.contains(&corrupt))
    };
    eventually_some("the cluster tolerates a failure again", TIMEOUT, successor).await
}

async fn with_corrupt_replica() -> Cluster {
    let mut cluster = Cluster::start(3).await;
    cluster.create_user(1, "alice");
    until_repairable(&cluster, 3).await;
    cluster.stop(3).await;
    flip_a_byte(&cluster, 3);
    cluster
}

#[tokio::test(flavor = "multi_thread")]
async fn flipped_byte_is_repaired_but_not_twice() {
    let mut cluster = with_corrupt_replica().await;
    cluster.start_replica(3);
    cluster.create_user(1, "bob");
    let successor = until_replaced(&cluster, 1, 3).await;
    cluster.healthy().await;
    let users = cluster.cli(3, "users list");
    assert!(users.contains("alice") && users.contains("bob"), "{users}");
    cluster.cli(1, "cluster verify");

    let evidence = cluster.replica_dir(3).join("data/corrupt");
    assert!(evidence.join("store/CURRENT").exists());
    cluster.status_contains(1, &format!("replica {successor}: it replaced replica 3"), true).await;
    let is_recorded = || cluster.cli(1, "cluster events -o json").contains("replica-repaired");
    eventually("the repair is in the events", TIMEOUT, is_recorded).await;

    until_repairable(&cluster, 3).await;
    cluster.stop(3).await;
    flip_a_byte(&cluster, 3);
    cluster.start_replica(3);
    let log = cluster.wait_for_failure(3).await;
    assert!(log.contains("this server was already repaired"), "{log}");

    std::fs::remove_dir_all(evidence).expect("the evidence can be deleted");
    cluster.start_replica(3);
    until_replaced(&cluster, 1, successor).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn repair_waits_for_a_majority() {
    let mut cluster = with_corrupt_replica().await;
    cluster.stop(2).await;
    cluster.start_replica(3);
    eventually("the repair waits", TIMEOUT, || cluster.log(3).contains("its repair is waiting")).await;
    let data = cluster.replica_dir(3).join("data");
    assert!(data.join("store/CURRENT").exists() && !data.join("corrupt").exists());

    cluster.start_replica(2);
    until_replaced(&cluster, 1, 3).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn single_replica_keeps_its_corrupt_data() {
    let mut cluster = Cluster::start(1).await;
    cluster.create_user(1, "alice");
    cluster.stop(1).await;
    flip_a_byte(&cluster, 1);
    cluster.start_replica(1);
    let log = cluster.wait_for_failure(1).await;
    assert!(log.contains("restored from a backup"), "{log}");
    assert!(!cluster.replica_dir(1).join("data/corrupt").exists());
}

/// Measures the time from the start of a corrupt replica until the cluster tolerates a failure again. `BINARY` selects
/// another build.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "benchmark"]
async fn benchmark_repair_with_10000_nodes() {
    let binary = std::env::var("BINARY").unwrap_or_else(|_| crate::support::BINARY.into());
    let binary = std::fs::canonicalize(&binary).unwrap_or_else(|error| panic!("BINARY={binary}: {error}"));
    let mut cluster = Cluster::start_with(3, Settings { release: Some(binary.clone()), ..Settings::default() }).await;
    let mut swarm = std::process::Command::new(binary);
    swarm.arg("-c").arg(cluster.replica_dir(1).join("config.yaml"));
    swarm
        .args("debug swarm --policy fleet --nodes 10000 --concurrency 64 --until connect --idle 30m --keep".split(' '));
    swarm.args(["--servers", &[1, 2].map(|id| cluster.url(id)).join(",")]);
    let mut swarm = Process::start(&mut swarm, &cluster.dir().join("swarm.log"));
    let clients = |cluster: &Cluster| -> Option<u64> {
        cluster.status(1)?["members"].as_array()?.iter().map(|member| member["clients"].as_u64()).sum()
    };
    while clients(&cluster) < Some(10_000) {
        assert!(swarm.exit_status().is_none(), "the load generator exited: {}", swarm.output());
        tokio::time::sleep(Duration::from_secs(1)).await;
    }

    cluster.kill(3);
    flip_a_byte(&cluster, 3);
    let started_at = Instant::now();
    cluster.start_replica(3);
    until_replaced(&cluster, 1, 3).await;
    println!("10,000 connected nodes: full tolerance after {:.1?}", started_at.elapsed());
}
