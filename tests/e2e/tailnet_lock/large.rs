//! `tailscale lock init` in a tailnet whose signatures exceed the usual request limit.

use super::{TIMEOUT, Tailnet, next_field};
use crate::support::{Machine, Session, eventually, server_key};
use futures::StreamExt;
use serde_json::json;

const NODES: usize = 10_000;

/// Registers offline nodes that have no peers. Returns their machines, roughly in the order of their IDs.
async fn fill(tailnet: &Tailnet, server: &[u8; 32]) -> Vec<Machine> {
    let cluster = &tailnet.cluster;
    let grant = json!({"src": ["alice@"], "dst": ["alice@"], "ip": ["*"]});
    cluster.set_policy(1, &json!({"tagOwners": {"tag:fleet": []}, "grants": [grant]}).to_string());
    let key = &cluster.cli(1, "preauthkeys create --tags tag:fleet --reusable");
    let register = |n| async move {
        let machine = Machine::new(&format!("m{n}"));
        let registered = machine.register(cluster.address(1), server, key).await.expect("a response");
        assert!(registered.accepted(), "{registered:?}");
        machine
    };
    futures::stream::iter(0..NODES).map(register).buffered(32).collect().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow, and needs root: run by tests/e2e/run-slow"]
async fn init_of_10000_nodes_survives_leader_kill() {
    let mut tailnet = Tailnet::start(3).await;
    let server = server_key(&tailnet.cluster.url(1)).await;
    let first = fill(&tailnet, &server).await.swap_remove(0);
    let leader = tailnet.cluster.leader(1).await;
    let follower = leader % 3 + 1;
    let (signer, other) = (tailnet.join_pinned(1, follower).await, tailnet.join_pinned(2, follower).await);
    let cluster = &mut tailnet.cluster;
    let mut session = Session::open(cluster.address(leader), &server, &first).await.expect("a connection");
    let mut stream = session.map(&first).await.expect("a stream");
    cluster.cli(1, "lock allow-init");

    let init = format!("init --confirm {} {}", signer.lock_key(), other.lock_key());
    let line = init.clone();
    let running = tokio::task::spawn_blocking(move || (signer.try_lock(&line), signer));
    // This node's signature is in the first of 11 batches.
    next_field(&mut stream, "/Node/KeySignature").await;
    cluster.kill(leader);
    let (result, signer) = running.await.expect("the command runs");
    if let Err(error) = result {
        // If the election is slow, the follower closes its connections. The consent remains valid.
        eprintln!("retrying after: {error}");
        let is_done = || signer.lock_status()["Enabled"] == true || signer.try_lock(&init).is_ok();
        eventually("init succeeds", TIMEOUT, is_done).await;
    }
    other.wait_until_signed().await;
    signer.accepts_peer(&other).await;

    let refusal = other.try_lock(&format!("remove {}", signer.lock_key())).expect_err("too many nodes to re-sign");
    assert!(refusal.contains(&format!("has signed {} nodes", NODES + 2)), "{refusal}");
}
