//! Data survives membership changes and restarts.

use crate::support::{Cluster, Machine, Settings, server_key};
use serde_json::Value;
use tokio::task::JoinSet;

/// More changes than the log retains with the settings below.
const CHANGES: usize = 600;

#[tokio::test(flavor = "multi_thread")]
async fn replica_joins_after_log_purge() {
    let settings = Settings {
        // Snapshot often, so that the start of the log is purged before the new replica joins.
        cluster_config: "  snapshot_every: 100\n  keep_log: 20\n".into(),
        ..Settings::default()
    };
    let mut cluster = Cluster::start_with(3, settings).await;
    let alice = cluster.create_user(1, "alice");
    let key = cluster.ok(1, &["preauthkeys", "create", "--user", &alice, "--reusable"]);
    register_many(&cluster, &key, CHANGES).await;

    let new = cluster.start_spare().await;
    cluster.add(1, new).await;
    assert_eq!(role(&cluster, 2, new), "learner");
    cluster.promote(2, new).await;
    cluster.healthy().await;
    assert_ne!(role(&cluster, 3, new), "learner");
    assert_eq!(cluster.nodes(new).len(), CHANGES, "the new replica is missing nodes");

    let leader = cluster.leader(1).await;
    let other = (1..=3).find(|id| *id != leader).expect("a follower");
    cluster.remove(other, leader);
    let next = cluster.leader(other).await;
    assert_ne!(next, leader, "the removed replica is still the leader");
    cluster.kill(leader);

    let old = (1..=3).find(|id| *id != leader && *id != other).expect("a third replica");
    cluster.kill(old);
    cluster.leader(other).await;
    for id in [other, new] {
        assert_eq!(cluster.nodes(id).len(), CHANGES, "replica {id} is missing nodes");
    }
    cluster.create_user(new, "bob");
    assert_eq!(names(&cluster.json(other, &["users", "list"])), ["alice", "bob"], "the cluster should accept writes");
}

#[tokio::test(flavor = "multi_thread")]
async fn state_survives_full_restart() {
    let mut cluster = Cluster::start(3).await;
    let alice = cluster.create_user(1, "alice");
    let key = cluster.ok(1, &["preauthkeys", "create", "--user", &alice, "--reusable"]);
    register_many(&cluster, &key, 20).await;
    let snapshot = |cluster: &Cluster, id| {
        ["users", "preauthkeys", "nodes"].map(|resource| cluster.json(id, &[resource, "list"]).to_string())
    };
    let before = snapshot(&cluster, 2);
    let noise = server_key(&cluster.url(1)).await;

    for id in 1..=3 {
        cluster.stop(id).await;
    }
    for id in 1..=3 {
        cluster.start_replica(id);
    }
    cluster.healthy().await;
    for id in 1..=3 {
        assert_eq!(snapshot(&cluster, id), before, "replica {id} after a stop");
        assert_eq!(server_key(&cluster.url(id)).await, noise, "replica {id} has a different Noise key");
    }

    // Repeat with SIGKILL.
    for id in 1..=3 {
        cluster.kill(id);
    }
    for id in 1..=3 {
        cluster.start_replica(id);
    }
    cluster.healthy().await;
    for id in 1..=3 {
        assert_eq!(snapshot(&cluster, id), before, "replica {id} after a crash");
    }
}

async fn register_many(cluster: &Cluster, key: &str, count: usize) {
    let server = server_key(&cluster.url(1)).await;
    // Register sequentially in each lane, so that the changes are not batched together.
    let mut lanes = JoinSet::new();
    for lane in 0..3 {
        let (key, address) = (key.to_string(), cluster.address(lane as u64 + 1));
        lanes.spawn(async move {
            for number in (lane..count).step_by(3) {
                let machine = Machine::new(&format!("m{number}"));
                let registered = machine.register(address, &server, &key).await.expect("a response");
                assert!(registered.accepted(), "{registered:?}");
            }
        });
    }
    lanes.join_all().await;
}

fn role(cluster: &Cluster, via: u64, id: u64) -> String {
    let status = cluster.status(via).expect("a status");
    let members = status["members"].as_array().expect("members");
    let member =
        members.iter().find(|m| m["id"] == id).unwrap_or_else(|| panic!("replica {id} is not a member: {status}"));
    member["role"].as_str().expect("a role").into()
}

fn names(users: &Value) -> Vec<&str> {
    users.as_array().expect("a list").iter().filter_map(|user| user["name"].as_str()).collect()
}
