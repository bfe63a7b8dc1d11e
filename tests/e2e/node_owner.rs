//! A connected client follows a change of its owner without logging in again.

use crate::support::{Cluster, Machine, Tailscaled, eventually};
use serde_json::{Value, json};
use std::time::Duration;

#[tokio::test(flavor = "multi_thread")]
async fn client_gets_the_new_profile_and_access() {
    let cluster = Cluster::start(1).await;
    for name in ["alice", "bob"] {
        cluster.create_user(1, name);
    }
    let grant = json!({"src": ["bob@"], "dst": ["tag:db"], "ip": ["*"]});
    cluster.set_policy(1, &json!({"tagOwners": {"tag:db": [], "tag:kiosk": []}, "grants": [grant]}).to_string());
    let (client, key) = (Tailscaled::start().await, cluster.cli(1, "preauthkeys create --tags tag:kiosk --reusable"));
    client.join(&cluster.url(1), "laptop", &key, &[]);
    super::policy::join(&cluster, &Machine::new("db"), &cluster.cli(1, "preauthkeys create --tags tag:db")).await;
    let view = || {
        let status: Value = serde_json::from_slice(&client.tailscale(&["status", "--json"]).stdout).expect("JSON");
        let profile = &status["User"][status["Self"]["UserID"].to_string()];
        let peers = status["Peer"].as_object().map_or(0, serde_json::Map::len);
        json!([status["BackendState"], profile["LoginName"], peers])
    };

    for (user, peers) in [("bob", 1), ("alice", 0), ("bob", 1)] {
        cluster.cli(1, &format!("nodes set-owner -i 1 --user {user} --force"));
        let has_changed = || view() == json!(["Running", user, peers]);
        eventually(&format!("the client belongs to {user}"), Duration::from_secs(60), has_changed).await;
    }

    // A container runs this on every start.
    client.join(&cluster.url(1), "laptop", &key, &[]);
    let nodes = cluster.nodes(1);
    assert_eq!((nodes.len(), &nodes[0]["user"]["name"]), (2, &json!("bob")));

    super::policy::join(&cluster, &Machine::new("phone"), &cluster.cli(1, "preauthkeys create --user alice")).await;
    assert!(cluster.nodes(1)[2].to_string().contains("alice"));
    cluster.cli(1, "nodes set-owner -i phone --user bob --force");
    let phone = cluster.nodes(1)[2].to_string();
    assert!(!phone.contains("alice"), "the node reveals its former owner: {phone}");
}
