//! Durability across crashes, and behavior on corrupt, full and failing disks.

use crate::support::{Cluster, Failing, Replica, Settings, eventually};
use rocksdb::{DB, IteratorMode, Options};
use serde_json::Value;
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// The timeout for steps that have no latency target.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The free space to leave on the disk: below the reserve, but enough to keep running.
const FREE_SPACE: u64 = 60 << 20;

/// The number of times that the single replica is killed.
const KILLS: usize = 12;

#[tokio::test(flavor = "multi_thread")]
async fn acknowledged_writes_survive_kills() {
    let mut cluster = Cluster::start(1).await;
    let mut acknowledged = BTreeSet::new();
    for round in 0..KILLS {
        for n in 0..3 {
            let name = format!("user{round}-{n}");
            cluster.create_user(1, &name);
            acknowledged.insert(name);
        }
        // Kill the replica during another write, which may or may not be applied.
        let dir = cluster.dir().join("node1");
        let mut command = Replica::command(&dir);
        command.arg("-c").arg(dir.join("config.yaml")).args(["users", "create", &format!("doubtful{round}")]);
        let in_flight = std::thread::spawn(move || command.output());
        std::thread::sleep(Duration::from_millis(rand::random_range(0..60)));
        cluster.kill(1);
        drop(in_flight.join());
        cluster.start_replica(1);
        cluster.healthy().await;
        let present = names(&cluster.json(1, &["users", "list"]));
        let lost: Vec<_> = acknowledged.difference(&present).collect();
        assert!(lost.is_empty(), "acknowledged writes were lost in round {round}: {lost:?}");
    }
    assert!(cluster.run(1, &["cluster", "verify"]).status.success());
}

#[tokio::test(flavor = "multi_thread")]
async fn corrupt_record_is_repaired() {
    let mut cluster = Cluster::start(3).await;
    cluster.create_user(1, "alice");
    cluster.healthy().await;
    crate::corruption::until_repairable(&cluster, 3).await;
    cluster.stop(3).await;
    corrupt_a_user(&cluster.dir().join("node3/data/store"));
    cluster.start_replica(3);
    crate::corruption::until_replaced(&cluster, 1, 3).await;
    cluster.healthy().await;
    let log = cluster.log(3);
    assert!(log.contains("records of kind users differ from those that this replica wrote"), "{log}");
    cluster.create_user(2, "bob");
    assert_eq!(names(&cluster.json(3, &["users", "list"])), BTreeSet::from(["alice".to_owned(), "bob".to_owned()]));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for a loop device"]
async fn low_disk_blocks_only_writes() {
    let settings = Settings { disks: true, cluster_config: "  disk_reserve: 100MiB\n".into(), ..Settings::default() };
    let mut cluster = Cluster::start_with(1, settings).await;
    cluster.create_user(1, "alice");
    let ballast = cluster.dir().join("node1/data/other-program");
    let taken = (free(&cluster.dir().join("node1/data")) - FREE_SPACE).to_string();
    let status = std::process::Command::new("fallocate").args(["-l", &taken]).arg(&ballast).status();
    assert!(status.is_ok_and(|s| s.success()), "fallocate failed");
    let refused = || {
        let output = cluster.run(1, &["users", "create", "bob"]);
        String::from_utf8_lossy(&output.stderr).contains("cluster.disk_reserve")
    };
    eventually("writes are refused with the reason", TIMEOUT, refused).await;
    assert!(names(&cluster.json(1, &["users", "list"])).contains("alice"), "reads should still work");
    let status = cluster.run(1, &["cluster", "status"]);
    let text = String::from_utf8_lossy(&status.stdout).into_owned();
    assert!(!status.status.success() && text.contains("LOW DISK") && text.contains("disk-low"), "{text}");
    cluster.cli(1, "users disable --name alice");
    std::fs::remove_file(ballast).expect("the ballast can be removed");
    let written = || cluster.run(1, &["users", "create", "carol"]).status.success();
    eventually("writes are accepted again", TIMEOUT, written).await;
    cluster.healthy().await;

    // Starting on a full disk fails, and freeing space is the only fix needed.
    cluster.stop(1).await;
    cluster.disk(1).fill();
    cluster.start_replica(1);
    let log = cluster.wait_for_failure(1).await;
    assert!(log.contains("free up ") && !log.contains("cluster remove"), "{log}");
    cluster.disk(1).empty();
    cluster.start_replica(1);
    cluster.healthy().await;
    assert!(names(&cluster.json(1, &["users", "list"])).contains("carol"));
}

#[tokio::test(flavor = "multi_thread")]
async fn io_error_stops_only_that_replica() {
    let mut cluster = Cluster::start_with(3, Settings { failing_disks: true, ..Settings::default() }).await;
    let mut acknowledged = BTreeSet::new();
    for (round, (failing, leads)) in
        [(Failing::Syncs, false), (Failing::Syncs, true), (Failing::Writes, false), (Failing::Writes, true)]
            .into_iter()
            .enumerate()
    {
        let leader = cluster.leader(1).await;
        let victim = if leads { leader } else { leader % 3 + 1 };
        let survivor = (1..=3).find(|id| ![leader, victim].contains(id)).expect("a third replica");
        let before = cluster.log(victim).len();
        cluster.failing_disk(victim).fail(failing);
        let started = Instant::now();
        for n in 0.. {
            let name = format!("user{round}-{n}");
            if cluster.run(survivor, &["users", "create", &name]).status.success() {
                acknowledged.insert(name);
            }
            if cluster.has_exited(victim) {
                break;
            }
            assert!(started.elapsed() < TIMEOUT, "replica {victim} kept running despite disk errors ({failing:?})");
        }
        let log = cluster.wait_for_failure(victim).await.split_off(before);
        // RocksDB rejects writes after a failed sync, so the replica may exit with either error.
        let expected = match failing {
            Failing::Syncs => &["cannot sync the write-ahead log to disk", "cannot write to the store"][..],
            _ => &["cannot write to the store"],
        };
        let exit_lines = log.lines().filter(|line| line.contains("this replica is exiting")).collect::<Vec<_>>();
        let remedy = "free up disk space, or repair or replace the disk, then start it again";
        assert!(
            exit_lines.len() == 1
                && expected.iter().any(|expected| exit_lines[0].contains(expected))
                && exit_lines[0].contains(remedy),
            "{log}"
        );
        let failed = cluster.failing_disk(victim).heal();
        let log_failures = failed.iter().filter(|call| call.contains("/data/store/") && call.ends_with(".log")).count();
        assert_eq!(log_failures, 1, "the failed call should not be retried: {failed:?}");

        let name = format!("user{round}-without");
        cluster.create_user(survivor, &name);
        acknowledged.insert(name);
        let next = cluster.leader(survivor).await;
        assert!(next != victim, "the failed replica is still the leader");
        cluster.start_replica(victim);
        cluster.healthy().await;
        for id in 1..=3 {
            let present = names(&cluster.json(id, &["users", "list"]));
            let lost: Vec<_> = acknowledged.difference(&present).collect();
            assert!(
                lost.is_empty(),
                "replica {id} lost writes after disk errors ({failing:?}) on replica {victim}: {lost:?}"
            );
        }
    }
    assert!(cluster.run(1, &["cluster", "verify"]).status.success());
}

/// Returns the free space at a path, in bytes.
fn free(path: &std::path::Path) -> u64 {
    let output = std::process::Command::new("df").args(["--output=avail", "-B1"]).arg(path).output().expect("df runs");
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    text.lines().nth(1).and_then(|line| line.trim().parse().ok()).expect("df prints the free space")
}

fn names(users: &Value) -> BTreeSet<String> {
    let users = users.as_array().expect("a list");
    users.iter().filter_map(|user| user["name"].as_str().map(String::from)).collect()
}

/// Changes one byte of a stored record, as a bad disk might. The store must be closed.
fn corrupt_a_user(store: &std::path::Path) {
    let options = Options::default();
    let families = DB::list_cf(&options, store).expect("a database");
    let db = DB::open_cf(&options, store, families).expect("the database opens");
    let state = db.cf_handle("state").expect("the state column family");
    let rows = db.iterator_cf(&state, IteratorMode::Start).map(|row| row.expect("a readable record"));
    let is_alice = |value: &[u8]| value.windows(5).any(|part| part == b"alice");
    let (key, value) = rows.into_iter().find(|(key, value)| key[0] == 7 && is_alice(value)).expect("alice's record");
    let corrupted = String::from_utf8(value.into_vec()).expect("JSON").replacen("alice", "alicf", 1);
    db.put_cf(&state, key, corrupted).expect("the write succeeds");
    db.flush_wal(true).expect("the sync succeeds");
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_cannot_use_the_last_file_descriptors() {
    use tokio::io::AsyncReadExt;

    let mut cluster = Cluster::start(1).await;
    cluster.limit_open_files(1, 400);
    let mut connections = Vec::new();
    for _ in 0..500 {
        connections.push(tokio::net::TcpStream::connect((cluster.address(1), 8080)).await.expect("a connection"));
    }
    let last = connections.last_mut().expect("a connection");
    let closed = tokio::time::timeout(Duration::from_secs(10), last.read(&mut [0])).await;
    assert!(matches!(closed, Ok(Ok(0))), "the last connection should be closed immediately: {closed:?}");
    cluster.create_user(1, "alice");
    let log = cluster.log(1);
    assert!(
        log.contains("is near its limit of 400 open files; raise the limit") && !log.contains("Too many open"),
        "{log}"
    );

    cluster.status_contains(1, "has reached its limit of 400 open files", true).await;
    let status = cluster.status_text(1);
    assert!(!status.contains("firewall"), "{status}");

    drop(connections);
    cluster.wait_until_listening(1).await;
    cluster.cli(1, &format!("debug swarm --user 1 -n 20 --until connect --settle 0s --servers {}", cluster.url(1)));
}
