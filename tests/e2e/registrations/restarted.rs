//! A client restarts its login, and presents its single-use key again with a new node key.

use crate::support::{Cluster, Machine, Session, server_key};

const USED: &str = "authkey already used";

/// Registers at a replica, and returns the error, which is empty if the machine was accepted.
async fn register(cluster: &Cluster, id: u64, machine: &Machine, key: &str) -> String {
    let server = server_key(&cluster.url(id)).await;
    let registered = machine.register(cluster.address(id), &server, key).await.expect("a response");
    assert_eq!(registered.accepted(), registered.error().is_empty(), "{registered:?}");
    registered.error().into()
}

async fn fetch_map(cluster: &Cluster, id: u64, machine: &Machine) {
    let server = server_key(&cluster.url(id)).await;
    let mut session = Session::open(cluster.address(id), &server, machine).await.expect("a session");
    session.map(machine).await.expect("a stream").next().await.expect("a map");
}

#[tokio::test(flavor = "multi_thread")]
async fn restarted_login_survives_failover() {
    let mut cluster = Cluster::start(3).await;
    let key = cluster.cli(1, "preauthkeys create --tags tag:web");
    let first = Machine::new("web");
    assert_eq!(register(&cluster, 1, &first, &key).await, "");
    assert_eq!(register(&cluster, 2, &first.with_new_node_key(), &key).await, "");
    cluster.cli(3, "cluster verify");

    let leader = cluster.leader(1).await;
    let at = cluster.fail_over(leader).await;
    let last = first.with_new_node_key();
    assert_eq!(register(&cluster, at, &Machine::new("other"), &key).await, USED);
    assert_eq!(register(&cluster, at, &last, &key).await, "");
    let nodes = cluster.nodes(at);
    assert_eq!((nodes.len(), nodes[0]["nodeKey"].as_str()), (1, Some(last.node_key.as_str())));

    // The map request counts on all replicas, including one that was down at the time.
    fetch_map(&cluster, at, &last).await;
    cluster.start_replica(leader);
    cluster.healthy().await;
    for id in 1..=3 {
        assert_eq!(register(&cluster, id, &first.with_new_node_key(), &key).await, USED, "replica {id}");
    }
    cluster.cli(leader, "cluster verify");
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_allows_only_pending_login_retries() {
    let mut cluster = Cluster::start(1).await;
    let [pending, connected] = ["pending", "connected"].map(Machine::new);
    let [pending_key, connected_key] = [(); 2].map(|()| cluster.cli(1, "preauthkeys create --tags tag:web"));
    assert_eq!(register(&cluster, 1, &pending, &pending_key).await, "");
    assert_eq!(register(&cluster, 1, &connected, &connected_key).await, "");
    fetch_map(&cluster, 1, &connected).await;

    let passphrase = cluster.file("passphrase", "correct horse battery");
    let backup = format!("{}/backup --passphrase-file {passphrase}", cluster.dir().display());
    cluster.cli(1, &format!("cluster snapshot save {backup}"));
    cluster.kill(1);
    std::fs::remove_dir_all(cluster.replica_dir(1).join("data")).expect("the data can be removed");
    cluster.cli(1, &format!("cluster snapshot restore {backup} --production --force"));
    cluster.start_replica(1);
    cluster.healthy().await;

    assert_eq!(register(&cluster, 1, &connected.with_new_node_key(), &connected_key).await, USED);
    assert_eq!(register(&cluster, 1, &pending.with_new_node_key(), &pending_key).await, "");
    assert_eq!(cluster.nodes(1).len(), 2);
}
