//! The cleanup of absent nodes. Each round stands for the time that a leader has observed.

use super::*;
use quorumscale_admin::absence::cleanup;
use std::time::Duration;

#[tokio::test]
async fn only_observed_absence_leads_to_the_trash() {
    let world = World::new();
    let (alice, bob) = (world.user("alice").await, world.user("bob").await);
    let gone = world.join("gone", Owner::User(alice)).await;
    let returning = world.join("returning", Owner::User(alice)).await;
    let other = world.join("other", Owner::User(bob)).await;
    let exist = || [gone, returning, other].map(|id| world.cluster.view().node(id).is_some());
    let pass = async |cluster: &str, days: u64| {
        cleanup::round(&world.options, cluster, Duration::from_secs(days * 86400)).await.unwrap()
    };
    let set = async |values: Value| world.ok("PATCH", "/settings", json!({ "values": values })).await;

    assert_eq!(world.ok("GET", "/absent-nodes?owners=alice&after=", Value::Null).await["total"], 2);
    assert_eq!(world.error("GET", "/absent-nodes?owners=alcie", Value::Null).await.0, 409);
    assert_eq!(world.error("GET", "/absent-nodes?after=soon", Value::Null).await.0, 400);
    assert_eq!(world.error("GET", "/absent-nodes?after=999999y", Value::Null).await.0, 409);
    set(json!({"node.cleanup.owners": ["alice"], "node.cleanup.after": "30d"})).await;
    for (cluster, days) in [("first", 400), ("first", 29), ("restored", 29), ("restored", 0), ("restored", 29)] {
        pass(cluster, days).await;
        assert_eq!(exist(), [true; 3], "{cluster} {days}");
    }
    world.come_online(returning, &[]).await;
    set(json!({"trash.retention": "0"})).await;
    pass("restored", 1).await;
    assert_eq!(exist(), [true; 3], "the deletion could not be undone");

    set(json!({"trash.retention": null})).await;
    pass("restored", 0).await;
    assert_eq!(exist(), [false, true, true]);
    world.ok("POST", "/trash/restore", json!({"targets": ["gone"]})).await;
    pass("restored", 1).await;
    assert_eq!(exist(), [true; 3]);
}

#[tokio::test]
async fn settings_follow_people_and_nodes_instead_of_names() {
    let world = World::new();
    let (alice, bob) = (world.user("alice").await, world.user("bob").await);
    let nas = world.join("nas", Owner::User(alice)).await;
    let values = json!({"node.cleanup.owners": ["alice@", "bob"], "node.offline_alerts.nodes": ["NAS"]});
    world.ok("PATCH", "/settings", json!({ "values": values })).await;
    world.ok("POST", &format!("/user/{alice}/rename/ali"), Value::Null).await;
    world.ok("POST", &format!("/node/{nas}/rename/storage"), Value::Null).await;
    world.ok("DELETE", &format!("/user/{bob}"), Value::Null).await;
    assert_eq!(world.ok("GET", "/absent-nodes", Value::Null).await["owners"], json!(["ali#1", "bob#2"]));
    world.join("spared", Owner::User(world.user("bob").await)).await;
    assert_eq!(world.ok("GET", "/absent-nodes", Value::Null).await["total"], 1, "this is another bob");
    assert!(world.ok("GET", "/settings", Value::Null).await.to_string().contains("storage#1"));

    world.ok("DELETE", &format!("/node/{nas}"), Value::Null).await;
    let other = world.join("storage", Owner::User(alice)).await;
    world.ok("POST", &format!("/node/{other}/rename/other"), Value::Null).await;
    assert!(world.ok("GET", "/settings", Value::Null).await.to_string().contains("storage#1"));
}
