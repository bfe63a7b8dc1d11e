//! Access to a tagged machine doesn't give a user its tags or its node.

use crate::support::{Cluster, Tailscaled, eventually, eventually_some};
use serde_json::{Value, json};
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(60);

/// Starts a server whose node 1 has `tag:prod`, which alice owns and bob doesn't.
async fn tagged_machine() -> (Cluster, Tailscaled) {
    let cluster = Cluster::start(1).await;
    cluster.create_user(1, "alice");
    cluster.create_user(1, "bob");
    cluster.set_policy(1, r#"{"tagOwners": {"tag:prod": ["alice@"], "tag:dev": ["alice@", "bob@"]}}"#);
    let client = Tailscaled::start().await;
    client.join(&cluster.url(1), "server", &cluster.cli(1, "preauthkeys create --tags tag:prod"), &[]);
    (cluster, client)
}

fn owners(cluster: &Cluster) -> Value {
    cluster.nodes(1).iter().map(|node| node["tags"].get(0).unwrap_or(&node["user"]["name"]).clone()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn personal_key_creates_a_personal_node() {
    for is_expired in [false, true] {
        let (cluster, client) = tagged_machine().await;
        if is_expired {
            cluster.cli(1, "nodes expire -i 1 --force");
        }
        let before = cluster.nodes(1).remove(0);
        client.join(&cluster.url(1), "server", &cluster.cli(1, "preauthkeys create --user 2"), &["--force-reauth"]);
        assert_eq!(owners(&cluster), json!(["tag:prod", "bob"]));
        let after = cluster.nodes(1).remove(0);
        assert_eq!((&after["nodeKey"], &after["expiry"]), (&before["nodeKey"], &before["expiry"]));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_tag_owner_takes_over_the_node_in_a_browser() {
    for (user, tags, expected) in [
        ("bob", "", json!(["tag:prod", "bob"])),
        ("bob", "tag:dev", json!(["tag:prod", "tag:dev"])),
        ("alice", "", json!(["alice"])),
        ("alice", "tag:dev", json!(["tag:dev"])),
    ] {
        let (cluster, client) = tagged_machine().await;
        let mut up = client.start_up(&cluster.url(1), &["--force-reauth", &format!("--advertise-tags={tags}")]);
        let auth_id = || Some(up.output().split_once("/register/")?.1.split_once('\n')?.0.to_owned());
        let auth_id = eventually_some("the client prints a login URL", TIMEOUT, auth_id).await;
        cluster.cli(1, &format!("nodes register --user {user} --key {auth_id}"));
        eventually("the login completes", TIMEOUT, || up.exit_status().is_some()).await;
        assert_eq!(owners(&cluster), expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn personal_key_may_advertise_the_tags_that_its_user_owns() {
    let (cluster, server) = tagged_machine().await;
    let (laptop, key) = (Tailscaled::start().await, cluster.cli(1, "preauthkeys create --user 2 --reusable"));
    // A refused client keeps retrying, and could report that error for a later login.
    let other = Tailscaled::start().await;
    let refused = other.up(&cluster.url(1), &["--auth-key", &key, "--advertise-tags=tag:dev,tag:prod"]).unwrap_err();
    assert!(refused.contains("not permitted"), "{refused}");
    laptop.join(&cluster.url(1), "laptop", &key, &["--advertise-tags=tag:dev"]);
    server.join(&cluster.url(1), "server", &key, &["--advertise-tags=tag:dev", "--force-reauth"]);
    assert_eq!(owners(&cluster), json!(["tag:prod", "tag:dev", "tag:dev"]));
}

/// Returns the fields that a node keeps when it logs in again or is replaced.
fn identity(cluster: &Cluster) -> Value {
    let fields = ["id", "givenName", "tags", "ipAddresses", "approvedRoutes"];
    cluster.nodes(1).iter().map(|node| json!(fields.map(|field| &node[field]))).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn router_keeps_its_identity_through_a_login_and_a_rebuild() {
    let ((cluster, old), routes) = (tagged_machine().await, "--advertise-routes=10.1.0.0/16");
    assert!(old.tailscale(&["set", routes]).status.success());
    eventually("the route is advertised", TIMEOUT, || cluster.nodes(1)[0]["availableRoutes"][0].is_string()).await;
    cluster.cli(1, "nodes approve-routes -i 1 -r 10.1.0.0/16");
    let before = identity(&cluster);

    cluster.cli(1, "nodes expire -i 1 --force");
    let mut up = old.start_up(&cluster.url(1), &["--force-reauth", "--hostname=server", routes]);
    let auth_id = || Some(up.output().split_once("/register/")?.1.split_once('\n')?.0.to_owned());
    let auth_id = eventually_some("the client prints a login URL", TIMEOUT, auth_id).await;
    cluster.cli(1, &format!("auth register --auth-id {auth_id}"));
    eventually("the login completes", TIMEOUT, || up.exit_status().is_some()).await;
    old.prints(&["status", "--json", "--peers=false"], "tag:prod").await;
    assert_eq!(identity(&cluster), before);

    let (new, addresses) = (Tailscaled::start().await, cluster.nodes(1)[0]["ipAddresses"].clone());
    new.join(&cluster.url(1), "rebuilt", &cluster.cli(1, "preauthkeys create --replaces server"), &[routes]);
    assert_eq!(identity(&cluster), before);
    assert_eq!(new.status()["TailscaleIPs"], addresses);
    eventually("the previous machine is logged out", TIMEOUT, || old.status()["BackendState"] != "Running").await;
    eventually("the route is served", TIMEOUT, || cluster.nodes(1)[0]["subnetRoutes"] == json!(["10.1.0.0/16"])).await;
}
