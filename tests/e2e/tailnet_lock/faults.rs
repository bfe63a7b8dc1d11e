//! The lock survives failed replicas, offline clients and restores.

use super::{TIMEOUT, Tailnet, next_field};
use crate::support::{Cluster, Machine, Session, eventually, server_key};
use quorumscale_state::tka::testing::Signer;
use quorumscale_tailcfg::tka::Base64;
use serde_json::{Value, json};

async fn connect(cluster: &Cluster, replica: u64, machine: &Machine) -> Session {
    let key = server_key(&cluster.url(replica)).await;
    Session::open(cluster.address(replica), &key, machine).await.expect("a connection")
}

async fn call(session: &mut Session, path: &str, body: Value) {
    let response = session.send("GET", &format!("/machine/tka/{path}"), body.to_string().as_bytes()).await;
    assert!(matches!(response, Ok((200, _))), "{path}: {response:?}");
}

/// A stock client can't be paused between its two requests, so this test sends them itself.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow, and needs root: run by tests/e2e/run-slow"]
async fn init_finishes_on_another_replica() {
    let mut tailnet = Tailnet::start(3).await;
    let leader = tailnet.cluster.leader(1).await;
    let client = tailnet.join_pinned(1, leader % 3 + 1).await;
    let (cluster, machine, signer) = (&mut tailnet.cluster, Machine::new("signer"), Signer::new(1));
    machine.register(cluster.address(1), &server_key(&cluster.url(1)).await, &tailnet.key).await.expect("a node");
    cluster.cli(1, "lock allow-init");
    let begin = json!({"NodeKey": machine.node_key, "GenesisAUM": Base64(signer.genesis().as_bytes())});
    call(&mut connect(cluster, leader, &machine).await, "init/begin", begin).await;

    let survivor = cluster.kill_leader().await;
    let mut session = connect(cluster, survivor, &machine).await;
    let signature = signer.sign_node(client.node_key().parse().expect("a node key"), None);
    let finish = json!({"NodeKey": machine.node_key, "Signatures": {"1": Base64(signature.as_bytes())}});
    call(&mut session, "init/finish", finish).await;
    client.wait_until_signed().await;

    // This machine never syncs, so the head from its full map is repeated.
    let mut stream = session.map(&machine).await.expect("a stream");
    for _ in 0..2 {
        assert_eq!(next_field(&mut stream, "/TKAInfo/Head").await, signer.genesis().hash().to_string());
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow, and needs root: run by tests/e2e/run-slow"]
async fn sync_survives_leader_kill_and_lost_quorum() {
    let mut tailnet = Tailnet::start(3).await;
    let leader = tailnet.cluster.leader(1).await;
    let (follower, third) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    let (signer, client) = (tailnet.join_pinned(1, follower).await, tailnet.join_pinned(2, leader).await);
    signer.init_lock(&tailnet.cluster, 1, &[]).await;
    client.wait_until_signed().await;
    let (unsigned, cluster) = (tailnet.join_pinned(3, follower).await, &mut tailnet.cluster);

    // The client receives the new head, but its request for the entry is lost, and then the leader dies.
    cluster.network().shell(12, "iptables -w -A OUTPUT -p tcp --dport 8080 --tcp-flags PSH PSH -j DROP");
    signer.lock(&format!("add {}", client.lock_key()));
    signer.trusts_keys(2).await;
    let syncing = format!("netmapHead={}", signer.lock_status()["Head"].as_str().expect("a head"));
    eventually("the client starts to sync", TIMEOUT, || client.log().contains(&syncing)).await;
    cluster.kill(leader);
    client.trusts_keys(1).await;
    cluster.network().heal();
    client.trusts_keys(2).await;
    signer.accepts_peer(&client).await;

    cluster.kill(third);
    eventually("the quorum is lost", TIMEOUT, || !cluster.run(follower, &["health"]).status.success()).await;
    let sign = format!("sign {} {}", unsigned.node_key(), unsigned.lock_key());
    assert!(signer.try_lock(&sign).is_err());
    signer.accepts_peer(&client).await;
    signer.rejects_peer(&unsigned).await;

    cluster.start_replica(leader);
    eventually("signing succeeds", TIMEOUT, || signer.try_lock(&sign).is_ok()).await;
    client.accepts_peer(&unsigned).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow, and needs root: run by tests/e2e/run-slow"]
async fn offline_clients_drop_disabled_log() {
    let tailnet = Tailnet::start(1).await;
    let (signer, mut early, mut late) = (tailnet.join(1).await, tailnet.join(2).await, tailnet.join(3).await);
    let secret = signer.init_lock(&tailnet.cluster, 1, &[&early, &late]).await;
    early.freeze();
    late.freeze();
    signer.lock(&format!("disable {secret}"));
    early.restart().await;
    eventually("the client reconnects", TIMEOUT, || early.is_connected()).await;
    early.wait_until_unlocked().await;
    signer.wait_until_unlocked().await;

    signer.init_lock(&tailnet.cluster, 1, &[]).await;
    late.restart().await;
    late.trusts_keys(1).await;
    assert_eq!(late.lock_status()["Head"], signer.lock_status()["Head"]);
    late.accepts_peer(&signer).await;
}

/// Saves a backup, and returns the arguments that restore it.
fn save_backup(cluster: &Cluster, name: &str) -> String {
    let arguments =
        format!("{} --key-file {}", cluster.dir().join(name).display(), cluster.file("key", &"07".repeat(32)));
    cluster.cli(1, &format!("cluster snapshot save {arguments}"));
    arguments
}

async fn restore(cluster: &mut Cluster, backup: &str) {
    cluster.kill(1);
    std::fs::remove_dir_all(cluster.replica_dir(1).join("data")).expect("the data can be removed");
    cluster.cli(1, &format!("cluster snapshot restore {backup} --production --force"));
    cluster.start_replica(1);
    cluster.healthy().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow, and needs root: run by tests/e2e/run-slow"]
async fn clients_repair_restored_log() {
    let mut tailnet = Tailnet::start(1).await;
    let (first, second) = (tailnet.join(1).await, tailnet.join(2).await);
    let unlocked = save_backup(&tailnet.cluster, "unlocked");
    first.init_lock(&tailnet.cluster, 1, &[]).await;
    let locked = save_backup(&tailnet.cluster, "locked");
    first.lock(&format!("add {}", second.lock_key()));
    second.trusts_keys(2).await;

    restore(&mut tailnet.cluster, &locked).await;
    let third = tailnet.join(3).await;
    third.trusts_keys(2).await;
    first.rejects_peer(&third).await;
    second.sign_node(&third).await;
    third.accepts_peer(&first).await;

    // A server that has lost the log cannot disable the lock.
    restore(&mut tailnet.cluster, &unlocked).await;
    for client in [&first, &second] {
        client.wait_until_locked_out().await;
    }
    for mut client in [first, second] {
        client.lock("local-disable");
        client.restart().await;
        client.prints(&["status", "--self=false"], "node-").await;
    }
}
