//! Full and one-way network partitions between replicas. These tests use network namespaces and require root.

use crate::support::{Cluster, Fleet, Machine, Session, Settings, Up, Watchers, eventually, request, server_key};
use std::time::{Duration, Instant};

/// Five times the roughly 5 s after which an isolated replica stops serving.
const ISOLATION_TIMEOUT: Duration = Duration::from_secs(25);
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(60);
/// Five times the expected duration of an election.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(10);
/// The default `offline_grace`.
const GRACE: Duration = Duration::from_secs(15);

/// Starts three replicas in network namespaces.
async fn cluster() -> Cluster {
    // Prevent a slow disk from triggering a leadership transfer.
    let cluster_config = "  slow_sync: 0\n".into();
    Cluster::start_with(3, Settings { network: true, cluster_config, ..Settings::default() }).await
}

fn others(id: u64) -> [u64; 2] {
    let others: Vec<u64> = (1..=3).filter(|other| *other != id).collect();
    [others[0], others[1]]
}

fn term(cluster: &Cluster, via: u64) -> u64 {
    let members = cluster.status(via).expect("a status")["members"].as_array().cloned().unwrap_or_default();
    members.iter().filter_map(|member| member["term"].as_u64()).max().expect("a term")
}

async fn status(url: &str, path: &str) -> u16 {
    request("GET", &format!("{url}{path}"), &[], b"").await.map_or(0, |reply| reply.status)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn isolated_replica_sheds_clients() {
    let cluster = cluster().await;
    let alice = cluster.create_user(1, "alice");
    let key = cluster.ok(1, &["preauthkeys", "create", "--user", &alice, "--reusable"]);
    let server = server_key(&cluster.url(1)).await;
    let watchers = Watchers::start(&cluster, &[1, 2, 3], 9, &key).await;
    let isolated = others(cluster.leader(1).await)[0];
    let (url, moving) = (cluster.url(isolated), watchers.at(isolated));

    let partitioned = Instant::now();
    cluster.network().isolate(isolated);
    eventually("the isolated replica's streams move to other replicas", ISOLATION_TIMEOUT, || {
        watchers.disconnects().len() >= moving.len()
            && watchers.disconnects().iter().all(|disconnect| disconnect.reconnected.is_some())
    })
    .await;
    for disconnect in watchers.disconnects() {
        assert_eq!(disconnect.replica, isolated, "a stream on another replica was dropped: {disconnect:?}");
        let (at, to) = disconnect.reconnected.expect("the node has reconnected");
        assert_ne!(to, isolated, "the node reconnected to the isolated replica: {disconnect:?}");
        assert_eq!(disconnect.failed, 0, "the first reconnection attempt failed: {disconnect:?}");
        println!(
            "a stream closed {:.2} s after the partition and reconnected {:.2} s later",
            (disconnect.at - partitioned).as_secs_f64(),
            (at - disconnect.at).as_secs_f64()
        );
    }
    let health = request("GET", &format!("{url}/health"), &[], b"").await.expect("a response");
    assert_eq!((health.status, health.json()["status"].as_str()), (503, Some("fail")), "{health:?}");
    assert_eq!(status(&url, "/readyz").await, 503);
    assert_eq!(status(&url, "/livez").await, 200);
    let machine = Machine::new("late");
    let refused =
        Session::open(cluster.address(isolated), &server, &machine).await.err().expect("the upgrade is rejected");
    assert!(refused.contains("503"), "{refused}");
    let started = Instant::now();
    let refused = cluster.fails(isolated, &["users", "create", "bob"]);
    assert!(refused.contains("majority"), "the error should give the reason: {refused}");
    assert!(started.elapsed() < ISOLATION_TIMEOUT, "the write hung");
    // The other replicas still have a quorum.
    cluster.create_user(others(isolated)[0], "carol");

    cluster.network().heal();
    let is_healthy = || cluster.run(isolated, &["health"]).status.success();
    eventually("the replica recovers automatically", RECOVERY_TIMEOUT, is_healthy).await;
    // Reads through the leader can succeed before the replica has confirmed that it is ready.
    let healed = Instant::now();
    while status(&url, "/readyz").await != 200 {
        assert!(healed.elapsed() < RECOVERY_TIMEOUT, "the replica did not become ready again");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    assert!(machine.register(cluster.address(isolated), &server, &key).await.is_ok_and(|r| r.accepted()));
    let users = cluster.json(isolated, &["users", "list"]);
    let names: Vec<_> = users.as_array().into_iter().flatten().filter_map(|user| user["name"].as_str()).collect();
    assert_eq!(names, ["alice", "carol"], "only the acknowledged writes should be applied");
    let marks = watchers.false_marks(GRACE);
    assert!(marks.is_empty(), "nodes were falsely marked offline: {marks:#?}");
    assert_eq!(watchers.violations(), Vec::<String>::new());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn deaf_leader_is_replaced() {
    let cluster = cluster().await;
    let leader = cluster.leader(1).await;
    let [one, two] = others(leader);
    cluster.network().drop_inbound(leader);
    eventually("a new leader is elected", ELECTION_TIMEOUT, || {
        cluster.status(one).is_some_and(|status| status["leader"].as_u64().is_some_and(|next| next != leader))
    })
    .await;
    cluster.create_user(two, "alice");
    cluster.network().heal();
    eventually("the old leader catches up", RECOVERY_TIMEOUT, || {
        let users = cluster.run(leader, &["users", "list", "-o", "json"]);
        String::from_utf8_lossy(&users.stdout).contains("alice")
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn unreachable_leader_steps_down() {
    let cluster = cluster().await;
    let leader = cluster.leader(1).await;
    let [one, two] = others(leader);
    let has_problem = |id: u64, kind: &str| {
        let status = cluster.status(leader).unwrap_or_default();
        let member = status["members"].as_array().into_iter().flatten().find(|member| member["id"] == id);
        member.is_some_and(|member| member["healthy"] == false && member["problems"][0]["kind"] == kind)
    };
    cluster.network().block_dialing(one);
    eventually("the leader reports the follower as cut off", RECOVERY_TIMEOUT, || has_problem(one, "cut-off")).await;
    cluster.network().heal();
    eventually("the follower recovers", RECOVERY_TIMEOUT, || cluster.run(one, &["health"]).status.success()).await;
    assert_eq!(cluster.leader(two).await, leader, "one cut-off follower should not move leadership");

    let is_out_of_service = |id: u64, reason: &str| {
        cluster.status(id).is_some_and(|status| status["outside"].as_str().is_some_and(|text| text.contains(reason)))
    };
    cluster.network().close_port(leader);
    eventually("both followers are reported as unable to reach the leader", RECOVERY_TIMEOUT, || {
        let is_known = has_problem(one, "leader-unreachable") && has_problem(two, "leader-unreachable");
        is_known && is_out_of_service(one, "cannot reach the leader")
    })
    .await;
    eventually("a new leader is elected", RECOVERY_TIMEOUT, || {
        cluster.status(one).is_some_and(|status| status["leader"].as_u64().is_some_and(|next| next != leader))
    })
    .await;
    eventually("both former followers are healthy", RECOVERY_TIMEOUT, || {
        [one, two].iter().all(|id| cluster.run(*id, &["health"]).status.success())
    })
    .await;
    cluster.create_user(two, "alice");
    let reason = format!("cannot reach replica {leader} at");
    eventually("the old leader reports why it is out of service", RECOVERY_TIMEOUT, || {
        is_out_of_service(leader, &reason)
    })
    .await;
    let log = cluster.log(leader);
    assert!(!log.contains("did not take over"), "the old leader missed the successful transfer: {log}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn flapping_follower_is_not_disruptive() {
    let cluster = cluster().await;
    let alice = cluster.create_user(1, "alice");
    let key = cluster.ok(1, &["preauthkeys", "create", "--user", &alice, "--reusable"]);
    let leader = cluster.leader(1).await;
    let [flapping, witness] = others(leader);
    let watchers = Watchers::start(&cluster, &[leader, witness], 6, &key).await;
    let before = term(&cluster, witness);
    // Mix one-way and two-way partitions that are shorter and longer than an election timeout.
    for round in 0..12 {
        match round % 3 {
            0 => cluster.network().isolate(flapping),
            1 => cluster.network().drop_inbound(flapping),
            _ => cluster.network().drop_outbound(flapping),
        }
        tokio::time::sleep(Duration::from_millis(200 + 150 * (round % 5))).await;
        cluster.network().heal();
        tokio::time::sleep(Duration::from_millis(100 + 100 * (round % 4))).await;
    }
    assert_eq!(cluster.leader(witness).await, leader, "the leader changed");
    eventually("the follower reconnects to the leader", RECOVERY_TIMEOUT, || {
        cluster.status(flapping).is_some_and(|status| status["leader"] == leader)
    })
    .await;
    assert_eq!(term(&cluster, witness), before, "the term changed");
    assert!(watchers.disconnects().is_empty(), "streams were dropped: {:#?}", watchers.disconnects());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn partitioned_followers_keep_leader() {
    let cluster = cluster().await;
    let leader = cluster.leader(1).await;
    let [one, two] = others(leader);
    let before = term(&cluster, leader);
    cluster.network().partition(one, two);
    tokio::time::sleep(Duration::from_secs(4)).await;
    cluster.create_user(one, "alice");
    cluster.create_user(two, "bob");
    assert_eq!(cluster.leader(one).await, leader);
    assert_eq!(cluster.leader(two).await, leader);
    assert_eq!(term(&cluster, leader), before, "the term changed");
}

/// The Go client uses the first candidate that completes the upgrade.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn stock_client_skips_isolated_replica() {
    let cluster = cluster().await;
    let alice = cluster.create_user(1, "alice");
    let key = cluster.ok(1, &["preauthkeys", "create", "--user", &alice, "--reusable"]);
    // Dial plans differ by client: two of these six list the isolated replica first.
    let watchers = Watchers::start(&cluster, &[1, 2, 3], 6, &key).await;
    let fleet = Fleet::start(&[]);
    let isolated = others(cluster.leader(1).await)[0];
    let mut nodes = Vec::new();
    for name in ["a", "b", "c"] {
        let node = fleet.up(name, Up::at(cluster.url(isolated)).key(&key)).await;
        node.running().await;
        nodes.push(node);
    }
    cluster.network().isolate(isolated);
    let survivor = others(isolated)[0];
    eventually("the isolated replica disconnects its clients", ISOLATION_TIMEOUT, || {
        cluster.log(isolated).contains("no quorum")
    })
    .await;
    // A stock client backs off after a failed attempt. Without one, it reconnects well within the grace period.
    tokio::time::sleep(GRACE).await;
    for node in &nodes {
        cluster.shows_online(survivor, node.name(), true, Duration::from_secs(1)).await;
        let peers = node.status().await["peers"].as_array().cloned().unwrap_or_default();
        assert!(
            peers.iter().all(|peer| peer["online"] == true),
            "{} should see all peers online: {peers:?}",
            node.name()
        );
    }
    let marks = watchers.false_marks(GRACE);
    assert!(marks.is_empty(), "nodes were falsely marked offline: {marks:#?}");
    let log = fleet.log();
    let failed: Vec<_> = log.lines().filter(|line| line.contains("mapRoutine") && line.contains("backoff:")).collect();
    assert!(failed.len() <= nodes.len(), "each node should back off at most once: {failed:#?}");
}
