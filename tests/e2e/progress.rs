//! A replica that still responds, but cannot do its job, steps back.

use crate::support::deployment::{Access, Deployment};
use crate::support::lan::{TIMEOUT, host_of};
use crate::support::{Cluster, Polling, Settings, Watchers, eventually, request};
use crate::webhooks::receiver::Receiver;
use std::time::{Duration, Instant};

const HANDOVER_LIMIT: Duration = Duration::from_secs(10);

/// Starts three replicas that can probe each other, and that keep their leader when the test machine's disk is slow.
async fn cluster_in_namespaces() -> Cluster {
    let environment = ["no_proxy", "NO_PROXY"].map(|name| (name.to_owned(), "*".to_owned())).into();
    let cluster_config = "  slow_sync: 0\n".into();
    let cluster =
        Cluster::start_with(3, Settings { network: true, cluster_config, environment, ..Settings::default() }).await;
    (1..=3).for_each(|id| cluster.network().route_to_replicas(id));
    cluster
}

async fn status_of(cluster: &Cluster, id: u64, path: &str) -> u16 {
    request("GET", &format!("{}{path}", cluster.url(id)), &[], b"").await.expect("a response").status
}

/// Subscribes to new users with a receiver that the replicas reach over the client network.
async fn subscribe(cluster: &Cluster) -> Receiver {
    let receiver = Receiver::start_at(cluster.network().client_address(101)).await;
    let created = cluster.json(1, &["webhooks", "create", "--url", &receiver.url, "--events", "userCreated"]);
    receiver.log().secret = created["secret"].as_str().expect("a secret").into();
    receiver
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn follower_behind_an_mtu_black_hole_hands_its_clients_over() {
    let mut cluster = cluster_in_namespaces().await;
    let key = cluster.cli(1, &format!("preauthkeys create --user {} --reusable", cluster.create_user(1, "alice")));
    let watchers = Watchers::start(&cluster, &[1, 2, 3], 6, &key).await;
    let leader = cluster.leader(1).await;
    let victim = leader % 3 + 1;
    let moving = watchers.at(victim);
    assert!(!moving.is_empty());

    cluster.network().drop_large_packets(victim);
    cluster.set_large_policy(leader, r#"{"grants": [{"src": ["*"], "dst": ["*"], "ip": ["*"]}]}"#);
    let (changed, node) = (Instant::now(), watchers.id(0));
    cluster.cli(leader, &format!("nodes rename -i {node} renamed"));
    eventually("the change reaches every client", TIMEOUT, || {
        watchers.lagging(node, "renamed").iter().all(|watcher| *watcher == 0) && watchers.at(victim).is_empty()
    })
    .await;
    for disconnect in watchers.disconnects() {
        assert!(disconnect.replica == victim && disconnect.at < changed + HANDOVER_LIMIT, "{disconnect:?}");
    }
    assert_eq!(status_of(&cluster, victim, "/readyz").await, 503);
    cluster.tolerates(leader, 0).await;

    cluster.network().heal();
    cluster.healthy().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn follower_whose_syncs_hang_does_not_count() {
    let cluster_config = "  slow_sync: 0\n".into();
    let mut cluster =
        Cluster::start_with(3, Settings { failing_disks: true, cluster_config, ..Settings::default() }).await;
    let leader = cluster.leader(1).await;
    let (victim, other) = (leader % 3 + 1, (leader + 1) % 3 + 1);

    cluster.failing_disk(victim).hang();
    cluster.create_user(leader, "alice");
    cluster.tolerates(leader, 0).await;
    // The health check can fail earlier, as soon as its read times out.
    let polling = Polling::within(HANDOVER_LIMIT);
    while status_of(&cluster, victim, "/readyz").await != 503 {
        assert!(polling.pause().await, "the follower is still ready");
    }
    assert!(!cluster.passes_health_check(victim));
    assert!(cluster.passes_health_check(leader), "two replicas still store writes");

    cluster.kill(other);
    assert!(!cluster.run(leader, &["users", "create", "bob"]).status.success());
    eventually("the leader fails its health check", TIMEOUT, || !cluster.passes_health_check(leader)).await;
    assert_eq!(status_of(&cluster, leader, "/health").await, 503);

    cluster.failing_disk(victim).heal();
    cluster.healthy().await;
    cluster.create_user(victim, "carol");
}

#[tokio::test(flavor = "multi_thread")]
async fn hung_disk_is_found_without_a_write() {
    let cluster_config = "  slow_sync: 0\n".into();
    let mut cluster =
        Cluster::start_with(3, Settings { failing_disks: true, cluster_config, ..Settings::default() }).await;
    let leader = cluster.leader(1).await;
    let (victim, other) = (leader % 3 + 1, (leader + 1) % 3 + 1);

    cluster.failing_disk(victim).hang();
    cluster.status_contains(leader, &format!("replica {victim}: its disk has stopped responding"), true).await;
    cluster.tolerates(leader, 0).await;
    assert!(!cluster.passes_health_check(victim) && cluster.passes_health_check(leader));

    cluster.failing_disk(other).hang();
    eventually("the leader fails its health check", TIMEOUT, || !cluster.passes_health_check(leader)).await;

    for id in [victim, other] {
        cluster.failing_disk(id).heal();
    }
    cluster.healthy().await;
    cluster.tolerates(leader, 1).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn leader_with_only_its_peer_port_hands_over() {
    let cluster = cluster_in_namespaces().await;
    let (receiver, leader) = (subscribe(&cluster).await, cluster.leader(1).await);
    let follower = leader % 3 + 1;

    cluster.network().keep_only_peer_port(leader);
    cluster.status_contains(follower, &format!("replica {leader}: its client port was withdrawn"), true).await;
    cluster.replaces_leader(leader).await;
    cluster.create_user(follower, "alice");
    receiver.event("userCreated").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn leader_that_cannot_reach_a_webhook_hands_over() {
    hands_over_if_dropped("").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn leader_whose_webhook_stalls_after_connecting_hands_over() {
    hands_over_if_dropped("-m length --length 200:65535").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn webhook_that_stalls_for_everyone_keeps_the_leader() {
    let cluster = cluster_in_namespaces().await;
    let (receiver, leader) = (subscribe(&cluster).await, cluster.leader(1).await);
    let port = receiver.url.rsplit(':').next().expect("a port");
    let rule = format!("iptables -w -A OUTPUT -p tcp --dport {port} -m length --length 200:65535 -j DROP");
    (1..=3).for_each(|id| cluster.network().shell(id, &rule));
    cluster.create_user(leader, "alice");
    // This is long enough for two rounds of probes and a transfer.
    for _ in 0..30 {
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert_eq!(cluster.leader(1).await, leader);
    }
    assert!(!cluster.status_text(leader).contains("it cannot connect to"));
    assert_eq!(receiver.log().requests, 0);
}

/// Drops the leader's packets to a webhook if they match an iptables `filter`.
async fn hands_over_if_dropped(filter: &str) {
    let cluster = cluster_in_namespaces().await;
    let (receiver, leader) = (subscribe(&cluster).await, cluster.leader(1).await);
    let port = receiver.url.rsplit(':').next().expect("a port");

    let address = cluster.network().client_address(101);
    cluster
        .network()
        .shell(leader, &format!("iptables -w -A OUTPUT -d {address} -p tcp --dport {port} {filter} -j DROP"));
    cluster.create_user(leader, "alice");
    receiver.event("userCreated").await;
    let problem = format!("replica {leader}: it cannot connect to port {port} of {address}");
    cluster.status_contains(leader, &problem, true).await;

    cluster.network().heal();
    cluster.status_contains(leader, &problem, false).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn new_clients_avoid_a_replica_that_waits_to_be_added() {
    let mut deployment = Deployment::start(Access::DnsName).await;
    deployment.lan.replace_with_waiting(1);
    deployment.lan.reports(1, "is waiting to be added to the cluster").await;
    for host in 20..25 {
        deployment.join(host).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn probes_find_a_blocked_stun_port_and_an_mtu_black_hole() {
    let deployment = Deployment::start(Access::DnsName).await;
    let lan = &deployment.lan;
    lan.shell(host_of(2), "iptables -w -A INPUT -p udp --dport 3478 -j DROP");
    lan.shell(host_of(3), "iptables -w -A INPUT -p tcp --dport 443 -m length --length 1450:65535 -j DROP");
    lan.reports(1, "STUN fails at replica 2 (UDP port 3478: no response), so").await;
    // A missing response counts only after 15 probes, because the replica may be busy.
    let is_withdrawn = || lan.status(1)["warnings"].to_string().contains("replica 3: its client port was withdrawn");
    eventually("the client port is withdrawn", 2 * TIMEOUT, is_withdrawn).await;
}

async fn wait_for_readiness(cluster: &Cluster, id: u64, expected: u16) {
    let started = Instant::now();
    while status_of(cluster, id, "/readyz").await != expected {
        assert!(started.elapsed() < TIMEOUT, "/readyz of replica {id} should return {expected}");
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn replica_that_fails_the_noise_handshake_is_withdrawn() {
    let cluster = cluster_in_namespaces().await;
    let leader = cluster.leader(1).await;
    let victim = leader % 3 + 1;
    let rule = "-p tcp --dport 8080 -m string --algo bm --string /ts2021 -j REJECT --reject-with tcp-reset";
    let break_handshake = |id| cluster.network().shell(id, &format!("iptables -w -A INPUT {rule}"));
    break_handshake(victim);
    let problem = format!("replica {victim}: its client port was withdrawn");
    cluster.status_contains(leader, &problem, true).await;
    wait_for_readiness(&cluster, victim, 503).await;
    assert_eq!(status_of(&cluster, leader, "/readyz").await, 200);

    cluster.network().heal();
    cluster.status_contains(leader, &problem, false).await;
    wait_for_readiness(&cluster, victim, 200).await;

    // A fault that all replicas share must not empty the load balancer.
    break_handshake(victim);
    wait_for_readiness(&cluster, victim, 503).await;
    for id in (1..=3).filter(|id| *id != victim) {
        break_handshake(id);
    }
    cluster.status_contains(leader, "no replica can reach another's client port", true).await;
    for id in 1..=3 {
        wait_for_readiness(&cluster, id, 200).await;
    }
}
