//! Map streams during replica shutdowns, crashes and restarts. Streams on the affected replica move quickly, and all
//! others stay open. `Watchers` reconnect like stock clients.

use crate::support::{Cluster, Machine, Watchers, eventually, eventually_some, server_key};
use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// The default `offline_grace`.
const GRACE: Duration = Duration::from_secs(15);
/// Five times the target for a client to reconnect after its replica is killed.
const RECONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Five times the five-second target for a graceful shutdown.
const STOP_TIMEOUT: Duration = Duration::from_secs(25);

async fn reusable_key(cluster: &Cluster) -> String {
    let alice = cluster.create_user(1, "alice");
    cluster.ok(1, &["preauthkeys", "create", "--user", &alice, "--reusable"])
}

#[track_caller]
fn assert_no_false_offline(watchers: &Watchers) {
    let marks = watchers.false_marks(GRACE);
    assert!(marks.is_empty(), "nodes that reconnected in time were marked offline {} times: {marks:#?}", marks.len());
    assert_eq!(watchers.violations(), Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
async fn leader_kill_moves_only_its_streams() {
    let mut cluster = Cluster::start(3).await;
    let key = reusable_key(&cluster).await;
    let watchers = Watchers::start(&cluster, &[1, 2, 3], 12, &key).await;
    let leader = cluster.leader(1).await;
    let moving = watchers.at(leader);
    assert_eq!(moving.len(), 4, "the leader should have a third of the streams");

    let killed = Instant::now();
    cluster.kill(leader);
    eventually("the killed replica's clients reconnect", RECONNECT_TIMEOUT, || {
        watchers.disconnects().len() >= moving.len() && watchers.disconnects().iter().all(|e| e.reconnected.is_some())
    })
    .await;
    // Outlast the grace period, so that the dead replica's remaining sessions are closed.
    tokio::time::sleep(GRACE + Duration::from_secs(3)).await;

    let disconnects = watchers.disconnects();
    assert!(disconnects.iter().all(|e| e.replica == leader), "a survivor dropped a stream: {disconnects:#?}");
    let slowest = disconnects.iter().filter_map(|e| e.reconnected).map(|(at, _)| at - killed).max().unwrap_or_default();
    println!("{} streams reconnected within {:.2} s of the SIGKILL", disconnects.len(), slowest.as_secs_f64());
    assert_no_false_offline(&watchers);
    cluster.start_replica(leader);
    cluster.healthy().await;
    assert_no_false_offline(&watchers);
}

#[tokio::test(flavor = "multi_thread")]
async fn simultaneous_restarts_take_turns() {
    let mut cluster = Cluster::start(3).await;
    let mut waiting = vec![1, 2, 3];
    waiting.iter().for_each(|id| cluster.signal(*id, "TERM"));
    while !waiting.is_empty() {
        let find = || waiting.iter().copied().find(|id| cluster.reap_if_exited(*id));
        let stopped = eventually_some("the next replica stops", STOP_TIMEOUT, find).await;
        waiting.retain(|id| *id != stopped);
        // This needs both of the other replicas.
        cluster.create_user(stopped % 3 + 1, &format!("without{stopped}"));
        cluster.start_replica(stopped);
    }
    cluster.ok(1, &["cluster", "wait", "--voters", "3", "--timeout", "60s"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn full_restart_marks_no_node_offline() {
    let mut cluster = Cluster::start(3).await;
    let key = reusable_key(&cluster).await;
    let watchers = Watchers::start(&cluster, &[1, 2, 3], 9, &key).await;
    for round in ["SIGINT", "SIGKILL"] {
        for id in 1..=3 {
            match round {
                "SIGINT" => cluster.signal(id, "INT"),
                _ => cluster.kill(id),
            }
        }
        if round == "SIGINT" {
            eventually("all replicas stop", STOP_TIMEOUT, || {
                (1..=3).all(|id| !cluster.is_running(id) || cluster.reap_if_exited(id))
            })
            .await;
        }
        (1..=3).for_each(|id| cluster.start_replica(id));
        cluster.healthy().await;
        watchers.all_up().await;
        // Outlast the grace period, so that any offline marks have arrived.
        tokio::time::sleep(GRACE + Duration::from_secs(3)).await;
        assert_no_false_offline(&watchers);
        for id in 1..=3 {
            let offline = cluster.nodes(id).iter().filter(|node| node["online"] != true).count();
            assert_eq!(offline, 0, "after {round}, replica {id} shows nodes as offline");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rolling_restart_loses_no_joins() {
    let mut cluster = Cluster::start(3).await;
    let key = reusable_key(&cluster).await;
    let watchers = Watchers::start(&cluster, &[1, 2, 3], 9, &key).await;
    let server = server_key(&cluster.url(1)).await;
    let addresses = [1, 2, 3].map(|id| cluster.address(id));
    let stop = Arc::new(AtomicBool::new(false));
    let load = tokio::spawn({
        let (stop, key) = (stop.clone(), key.clone());
        async move {
            let mut joined = HashSet::new();
            for number in 0.. {
                if stop.load(Ordering::Relaxed) {
                    break;
                }
                let machine = Machine::new(&format!("joiner-{number}"));
                let mut replica = number;
                // Retry on the next replica, as a client would.
                while !machine.register(addresses[replica % 3], &server, &key).await.is_ok_and(|r| r.accepted()) {
                    replica += 1;
                    tokio::time::sleep(Duration::from_millis(50)).await;
                }
                joined.insert(machine.key());
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
            joined
        }
    });
    for id in 1..=3 {
        cluster.stop(id).await;
        cluster.start_replica(id);
        cluster.healthy().await;
    }
    stop.store(true, Ordering::Relaxed);
    let joined = load.await.expect("the load task does not panic");
    watchers.all_up().await;
    tokio::time::sleep(GRACE + Duration::from_secs(3)).await;
    assert_no_false_offline(&watchers);
    assert!(joined.len() > 3, "too little load: {} joins", joined.len());
    for id in 1..=3 {
        let nodes = cluster.nodes(id);
        let present: HashSet<String> =
            nodes.iter().filter_map(|node| node["machineKey"].as_str().map(str::to_owned)).collect();
        let lost: Vec<_> = joined.difference(&present).collect();
        assert!(lost.is_empty(), "replica {id} lost acknowledged registrations: {lost:?}");
        assert_eq!(nodes.len(), joined.len() + 9, "each machine should have exactly one node");
    }
}

/// The number of streams in the graceful shutdown tests.
const STREAMS: usize = 1000;

#[tokio::test(flavor = "multi_thread")]
async fn graceful_stop_drains_1000_streams() {
    let mut cluster = Cluster::start(3).await;
    let leader = cluster.leader(1).await;
    // Use an empty policy, because a full mesh would send a million peer entries at startup.
    let policy = cluster.dir().join("policy.hujson");
    std::fs::write(&policy, r#"{"acls": []}"#).expect("a policy file");
    cluster.ok(1, &["policy", "set", "-f", policy.to_str().expect("a UTF-8 path")]);
    let key = reusable_key(&cluster).await;
    let watchers = Watchers::start(&cluster, &[leader], STREAMS, &key).await;
    assert_eq!(watchers.at(leader).len(), STREAMS);

    let started = Instant::now();
    cluster.stop(leader).await;
    let elapsed = started.elapsed();
    println!("a graceful stop with {STREAMS} streams took {:.2} s", elapsed.as_secs_f64());
    assert!(elapsed < STOP_TIMEOUT, "the shutdown took too long: {elapsed:?}");

    watchers.all_up().await;
    let disconnects = watchers.disconnects();
    let (first, last) = (disconnects.iter().map(|e| e.at).min(), disconnects.iter().map(|e| e.at).max());
    let spread = last.zip(first).map(|(last, first)| last - first).unwrap_or_default();
    println!("the streams were drained over {:.2} s", spread.as_secs_f64());
    assert!(disconnects.iter().all(|e| e.replica == leader), "another replica dropped a stream");
    assert!(spread > Duration::from_millis(200), "streams should close gradually: {spread:?}");
    let next = cluster.leader((1..=3).find(|id| *id != leader).expect("a surviving replica")).await;
    assert_ne!(next, leader, "leadership was not transferred");
    assert_no_false_offline(&watchers);
}

#[tokio::test(flavor = "multi_thread")]
async fn stopping_all_replicas_is_fast() {
    let mut cluster = Cluster::start(3).await;
    let policy = cluster.dir().join("policy.hujson");
    std::fs::write(&policy, r#"{"acls": []}"#).expect("a policy file");
    cluster.ok(1, &["policy", "set", "-f", policy.to_str().expect("a UTF-8 path")]);
    let key = reusable_key(&cluster).await;
    let watchers = Watchers::start(&cluster, &[1, 2, 3], STREAMS, &key).await;
    // Always stop the leader first. The last replica has no peer to transfer leadership to.
    let mut running = vec![1, 2, 3];
    let mut times = Vec::new();
    while let Some(&any) = running.first() {
        let leader = if running.len() > 1 { cluster.leader(any).await } else { any };
        let streams = watchers.at(leader).len();
        let started = Instant::now();
        cluster.stop(leader).await;
        times.push((leader, streams, started.elapsed()));
        running.retain(|id| *id != leader);
    }
    println!("sequential shutdowns (replica, streams, time): {times:.2?}");
    assert!(times.iter().all(|(.., elapsed)| *elapsed < STOP_TIMEOUT), "a shutdown took too long: {times:?}");
}
