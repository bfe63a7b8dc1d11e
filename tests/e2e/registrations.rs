//! Registrations under heavy concurrency and leader failures.

mod restarted;

use crate::support::{Cluster, Machine, Registered, Session, Settings, server_key};
use serde_json::Value;
use std::collections::HashSet;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};
use tokio::task::JoinSet;

const MACHINES: usize = 1000;

/// Raises the rate limit, because all machines share one address and all but one present a used key.
const FAILED_KEYS: &str = "limits:\n  failed_keys_per_minute: 60000\n";

#[tokio::test(flavor = "multi_thread")]
async fn single_use_key_admits_one_of_1000() {
    let settings = Settings { config: FAILED_KEYS.into(), ..Settings::default() };
    let cluster = Cluster::start_with(3, settings).await;
    let alice = cluster.create_user(1, "alice");
    let key = cluster.ok(1, &["preauthkeys", "create", "--user", &alice]);
    let server = server_key(&cluster.url(1)).await;
    let addresses = [1, 2, 3].map(|id| cluster.address(id));

    let mut all = JoinSet::new();
    for number in 0..MACHINES {
        let key = key.clone();
        all.spawn(async move {
            let machine = Machine::new(&format!("m{number}"));
            let registered = first_response(&machine, &addresses, number % 3, &server, &key).await;
            (machine, registered)
        });
    }
    let mut winners = Vec::new();
    for (machine, registered) in all.join_all().await {
        match registered.accepted() {
            true => winners.push(machine),
            false => assert_eq!(registered.error(), "authkey already used", "{}: {registered:?}", machine.name),
        }
    }

    assert_eq!(winners.len(), 1, "exactly one machine should be accepted");
    for id in 1..=3 {
        let nodes = cluster.nodes(id);
        assert_eq!(nodes.len(), 1, "replica {id} should have exactly one node");
        assert_eq!(nodes[0]["machineKey"], winners[0].key(), "the stored node should be the accepted one");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn registrations_survive_leader_kill() {
    let mut cluster = Cluster::start(3).await;
    let alice = cluster.create_user(1, "alice");
    let key = cluster.ok(1, &["preauthkeys", "create", "--user", &alice, "--reusable"]);
    let server = server_key(&cluster.url(1)).await;
    let addresses = [1, 2, 3].map(|id| cluster.address(id));
    let leader = cluster.leader(1).await;

    let acknowledged = Arc::new(AtomicUsize::new(0));
    let mut all = JoinSet::new();
    for number in 0..MACHINES {
        let (key, acknowledged) = (key.clone(), acknowledged.clone());
        all.spawn(async move {
            let machine = Machine::new(&format!("m{number}"));
            register_with_retries(&machine, &addresses, number % 3, &server, &key).await;
            acknowledged.fetch_add(1, Ordering::Relaxed);
            machine
        });
    }
    let deadline = Instant::now() + Duration::from_secs(60);
    while acknowledged.load(Ordering::Relaxed) < MACHINES / 5 {
        assert!(Instant::now() < deadline, "fewer than a fifth of the machines registered within 60 s");
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
    let before = acknowledged.load(Ordering::Relaxed);
    cluster.kill(leader);
    assert!(before < MACHINES, "all machines registered before the leader was killed");

    let machines = all.join_all().await;
    let survivor = (1..=3).find(|id| *id != leader).expect("a surviving replica");
    assert_registered_once(&machines, &cluster.nodes(survivor));

    cluster.start_replica(leader);
    cluster.healthy().await;
    for id in 1..=3 {
        assert_registered_once(&machines, &cluster.nodes(id));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn endpoint_updates_survive_leader_kill() {
    let mut cluster = Cluster::start(3).await;
    let alice = cluster.create_user(1, "alice");
    let key = cluster.ok(1, &["preauthkeys", "create", "--user", &alice, "--reusable"]);
    let server = server_key(&cluster.url(1)).await;
    let (reporter, peer) = (Machine::new("reporter"), Machine::new("peer"));
    for machine in [&reporter, &peer] {
        let registered = machine.register(cluster.address(1), &server, &key).await.expect("a response");
        assert!(registered.accepted(), "{registered:?}");
    }
    for round in 1..=3 {
        let leader = cluster.leader(1).await;
        let survivor = leader % 3 + 1;
        let mut acknowledged = 0;
        for n in 0..20 {
            if n == 10 {
                cluster.kill(leader);
            }
            let port = round * 1000 + n;
            let mut body = reporter.map_request(false);
            body["Endpoints"] = serde_json::json!([format!("192.0.2.7:{port}")]);
            body["EndpointTypes"] = serde_json::json!([1]);
            let Ok(mut session) = Session::open(cluster.address(survivor), &server, &reporter).await else { continue };
            if session.post("/machine/map", body.to_string().as_bytes()).await.is_ok_and(|(status, _)| status == 200) {
                acknowledged = port;
            }
        }
        assert!(acknowledged > round * 1000 + 10, "no update was accepted after the leader died");
        assert!(reported(&cluster, survivor, &server, &peer).await >= acknowledged, "replica {survivor}");
        cluster.start_replica(leader);
        cluster.healthy().await;
        for id in 1..=3 {
            // An unacknowledged update may also have been applied.
            assert!(reported(&cluster, id, &server, &peer).await >= acknowledged, "replica {id}");
        }
    }
}

/// Returns the port of the other node's endpoint in the map that a replica sends to `peer`.
async fn reported(cluster: &Cluster, replica: u64, server: &[u8; 32], peer: &Machine) -> u64 {
    let mut session = Session::open(cluster.address(replica), server, peer).await.expect("a session");
    let map = session.map(peer).await.expect("a stream").next().await.expect("a map");
    let endpoint =
        map["Peers"][0]["Endpoints"][0].as_str().unwrap_or_else(|| panic!("expected a peer endpoint in {map}"));
    endpoint.rsplit_once(':').and_then(|(_, port)| port.parse().ok()).expect("a port")
}

/// Retries a registration across the replicas until it is accepted.
async fn register_with_retries(
    machine: &Machine,
    addresses: &[Ipv4Addr; 3],
    first: usize,
    server: &[u8; 32],
    key: &str,
) {
    let mut last = None;
    for attempt in 0..200 {
        match machine.register(addresses[(first + attempt) % 3], server, key).await {
            Ok(registered) if registered.accepted() => return,
            Ok(registered) => last = Some(registered.response.to_string()),
            Err(error) => last = Some(error),
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    panic!("{} failed to register: {last:?}", machine.name);
}

/// Returns the first response to a registration, retrying on the next replica if the connection fails.
async fn first_response(
    machine: &Machine,
    addresses: &[Ipv4Addr; 3],
    first: usize,
    server: &[u8; 32],
    key: &str,
) -> Registered {
    let mut last = String::new();
    for attempt in 0..20 {
        match machine.register(addresses[(first + attempt) % 3], server, key).await {
            Ok(registered) => return registered,
            Err(error) => last = error,
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    panic!("{} received no response: {last}", machine.name);
}

fn assert_registered_once(machines: &[Machine], nodes: &[Value]) {
    assert_eq!(nodes.len(), machines.len(), "expected one node per machine");
    let unique = |field: &str| nodes.iter().map(|n| n[field].to_string()).collect::<HashSet<_>>();
    for field in ["id", "machineKey", "nodeKey", "givenName", "ipAddresses"] {
        assert_eq!(unique(field).len(), nodes.len(), "{field} is not unique");
    }
    let keys = unique("machineKey");
    for machine in machines {
        assert!(keys.contains(&format!("{:?}", machine.key())), "{} is missing", machine.name);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn swarm_fleet_follows_policy() {
    let cluster = Cluster::start(1).await;
    let line = format!(
        "debug swarm --policy fleet -n 1300 --connected 100 --rounds 3 --flaps 1 --settle 0s --wait 1m --keep -o json --servers {}",
        cluster.url(1)
    );
    let report: serde_json::Value = serde_json::from_str(&cluster.cli(1, &line)).expect("a report");
    assert_eq!(report["connect"]["nodes_with_all_peers"], 100, "{report}");
    assert!(report["policy"]["one_site_s"].is_number() && report["policy"]["all_sites_s"].is_number(), "{report}");
    cluster.refuses(1, &line, "requires an empty cluster");
}

#[tokio::test(flavor = "multi_thread")]
async fn swarm_measures_quorum_recovery() {
    let mut cluster = Cluster::start(3).await;
    let (user, servers) = (cluster.create_user(3, "alice"), [1, 2, 3].map(|id| cluster.url(id)).join(","));
    let (dead, frozen) = (cluster.pid(1), cluster.pid(2));
    let storm = format!("kill -KILL {dead}; kill -STOP {frozen}; (sleep 2; kill -CONT {frozen}) >/dev/null 2>&1 &");
    let line = format!("debug swarm --user {user} -n 9 --rounds 1 --flaps 1 --settle 0s --wait 1m --servers {servers}");
    let report = cluster.json(3, &line.split(' ').chain(["--keep", "--storm", &storm]).collect::<Vec<_>>());
    assert!(report["storm"]["first_write_s"].as_f64().is_some_and(|seconds| seconds >= 2.0), "{report}");
    assert!(report["storm"]["survivor_delivery_s"].as_f64().is_some_and(|seconds| seconds >= 2.0), "{report}");
    assert!(report["storm"]["revocation_s"].is_number(), "{report}");
    assert!(report["storm"]["all_know_s"].is_number() && cluster.reap_if_exited(1), "{report}");
}

#[tokio::test(flavor = "multi_thread")]
async fn swarm_reports_a_failed_command() {
    let cluster = Cluster::start(1).await;
    let (user, server) = (cluster.create_user(1, "alice"), cluster.url(1));
    let line = format!("debug swarm --user {user} -n 3 --rounds 1 --flaps 1 --settle 0s --wait 1m --servers {server}");
    let output = cluster.run(1, &line.split(' ').chain(["--storm", "false", "-o", "json"]).collect::<Vec<_>>());
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    let report: serde_json::Value = serde_json::from_slice(&output.stdout).expect("a report");
    assert_eq!(report["complaints"], serde_json::json!(["the command failed: (exit status: 1)"]), "{report}");
}

#[tokio::test(flavor = "multi_thread")]
async fn swarm_scales_past_open_file_limit() {
    let cluster = Cluster::start(1).await;
    let key = cluster.cli(1, &format!("preauthkeys create --reusable --user {}", cluster.create_user(1, "alice")));
    let swarm = |files: u32| {
        let script = format!(
            "ulimit -n {files} && exec \"$0\" debug swarm -n 550 --until fanout --rounds 2 --settle 0s --wait 1m -o json \
             --auth-key {key} --servers {}",
            cluster.url(1)
        );
        std::process::Command::new("sh").args(["-c", &script, crate::support::BINARY]).output().expect("sh")
    };
    let output = swarm(500);
    let report: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    assert_eq!(report["connect"]["nodes_with_all_peers"], 550, "{report}");
    assert_eq!((&report["fanout"]["deliveries"], &report["leave"]["failed"]), (&1098.into(), &0.into()), "{report}");
    let refused = swarm(300);
    let stderr = [refused.stdout, refused.stderr].concat();
    assert!(
        String::from_utf8_lossy(&stderr).contains("the limit per process is 300: raise the limit"),
        "{}",
        refused.status
    );
}
