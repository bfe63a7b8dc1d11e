//! What a tailnet is charged for, what it can do over its quotas, and whose terms apply to it.

use super::*;
use futures::StreamExt;
use quorumscale_state::tailnets::PackedTailnet;

#[tokio::test]
async fn access_can_be_taken_away_over_every_quota() {
    let host = Host::new();
    let acme = host.create("acme").await;
    let user = acme.world.user("alice").await;
    let node = acme.world.join("laptop", Owner::User(user)).await;
    let key = acme.ok("POST", "/preauthkey", json!({"user": user.to_string()})).await;
    acme.world.ok("PUT", "/policy", json!({"policy": format!("// {}\n{{}}", "x".repeat(1 << 20))})).await;
    host.root
        .ok("PATCH", "/tailnets/acme", json!({"quotas": {"nodes": 1, "storageMib": 1, "writesPerSecond": 1}}))
        .await;
    acme.refuses("POST", "/user", json!({"name": "bob"}), "limited to 1 MiB").await;
    let mut writes: futures::stream::FuturesUnordered<_> =
        (0..40).map(|_| acme.call("POST", "/user", json!({"name": "bob"}))).collect();
    while !writes.next().await.unwrap().text.contains("writes per second") {}
    // Requests that are no longer polled would keep their slots.
    drop(writes);

    acme.ok("POST", "/preauthkey/expire", json!({"id": key["preAuthKey"]["id"]})).await;
    acme.ok("POST", "/invites", json!({"name": "alice", "reset": true})).await;
    acme.ok("POST", &format!("/node/{node}/expire"), json!({})).await;
    acme.ok("POST", &format!("/user/{user}/disable"), json!({})).await;
    acme.ok("DELETE", &format!("/node/{node}"), Value::Null).await;
    acme.ok("PATCH", "/settings", json!({"values": {"devices.approval": true}})).await;
    acme.ok("POST", "/id-tokens/rotate-key", json!({})).await;
    acme.ok("PUT", "/policy", json!({"policy": r#"{"grants": []}"#})).await;
    // The history and the audit log are not the tailnet's to delete, so they don't count.
    acme.world.user("carol").await;

    let usage = async |query: &str| host.root.ok("GET", &format!("/usage{query}"), Value::Null).await["usage"].take();
    let unwritten = usage("").await[0].take();
    assert!(
        unwritten["refusals"]["tailnet writes"].as_u64() > Some(0) && unwritten["cpuSeconds"].as_f64() > Some(0.0),
        "{unwritten}"
    );
    assert!(unwritten["refusals"]["tailnet storage"].as_u64() > Some(0), "{unwritten}");
    host.root.cluster.tailnets().unwrap().flush_usage().await;
    let hours = usage("?name=acme&period=hour").await;
    let requests = hours.as_array().unwrap().iter().map(|hour| hour["requests"].as_u64());
    assert_eq!(requests.sum::<Option<u64>>(), unwritten["requests"].as_u64());
    acme.refuses("GET", "/usage", Value::Null, "cluster operator").await;
}

#[tokio::test]
async fn selecting_sections_needs_policy_time() {
    use quorumscale_util::work::{at_low_priority, cpu_time};
    let host = Host::new();
    let acme = host.create("acme").await;
    acme.ok("PUT", "/policy", json!({"policy": r#"{"grants": []}"#})).await;
    host.root.ok("PATCH", "/tailnets/acme", json!({"quotas": {"policySecondsPerMinute": 1}})).await;
    acme.ok("GET", "/policy?sections=grants", Value::Null).await;
    let use_up = || {
        // The work has its own thread, whose CPU time starts at zero.
        while cpu_time().as_millis() < 1500 {
            std::hint::spin_loop();
        }
    };
    acme.world.cluster.account().unwrap().charging(|| at_low_priority(use_up));
    acme.refuses("GET", "/policy?sections=grants", Value::Null, "seconds of policy checks").await;
    acme.ok("GET", "/policy", Value::Null).await;
}

#[tokio::test]
async fn import_applies_this_clusters_terms() {
    let (host, other) = (Host::new(), Host::new());
    let acme = host.create("acme").await;
    let values =
        json!({"outbound.allowed_networks": ["10.0.0.0/8"], "trash.max_size_mib": 1000, "trash.retention": "7d"});
    acme.world.ok("PATCH", "/settings", json!({ "values": values })).await;
    let mut export = host.root.ok("GET", "/tailnets/acme/export", Value::Null).await;
    // 0.4.0 exported all settings.
    export["content"] = json!(PackedTailnet::of(&acme.world.cluster.view()));
    other.root.ok("PATCH", "/settings", json!({"values": {"quotas.nodes": 7}})).await;
    let imported =
        other.root.ok("POST", "/import/tailnet", json!({"export": export, "domain": "acme.example.org"})).await;
    assert_eq!(
        imported["leftOut"],
        json!(["outbound.allowed_networks", "trash.max_size_mib", "the domain acme.internal", "the quotas"])
    );
    assert_eq!(imported["quotas"], other.root.ok("POST", "/tailnets", json!({"name": "new"})).await["quotas"]);
    let view = options_of(&other.root.options, acme.world.cluster.tailnet()).cluster.view();
    assert_eq!((view.base_domain(), view.tailnet().unwrap().quotas.nodes), ("acme.example.org", 7));
    assert_eq!(quorumscale_state::trash::limits(&view).max_bytes, 32 << 20);
    assert!(
        view.stored_setting("outbound.allowed_networks").is_none() && view.stored_setting("trash.retention").is_some()
    );
}

#[tokio::test]
async fn suspended_tailnet_has_no_sign_in() {
    let host = Host::new();
    let acme = host.create("acme").await;
    host.root.ok("PATCH", "/tailnets/acme", json!({"isSuspended": true})).await;
    assert_eq!(host.visit(&acme.admin, "acme", "GET", "/console/signin", Value::Null).await, 403);
    assert!(host.root.cluster.view().hosted_zone("web.acme.internal").is_none());
}

#[tokio::test]
async fn unknown_login_causes_no_write() {
    let host = Host::new();
    let (acme, id) = (host.create("acme").await, format!("hskey-authreq-{}", "a".repeat(24)).parse().unwrap());
    let index = host.root.cluster.view().index();
    assert!(quorumscale_operations::login::adopt(&acme.world.cluster, &id).await.is_err());
    assert_eq!(host.root.cluster.view().index(), index);
}

#[tokio::test]
async fn rationed_policy_can_still_get_shorter() {
    let host = Host::new();
    let acme = host.create("acme").await;
    host.root.ok("PATCH", "/tailnets/acme", json!({"quotas": {"writesPerSecond": 3}})).await;
    let policy = |kib: usize, rules: &str| json!({"policy": format!("// {}\n{rules}", "x".repeat(kib << 10))});
    // An unchanged policy is replicated too.
    for _ in 0..3 {
        acme.ok("PUT", "/policy", policy(300, "{}")).await;
    }
    let refused = acme.call("PUT", "/policy", policy(301, "never parsed")).await;
    assert!(refused.status == 503 && refused.text.contains("writes per second"), "{}", refused.text);
    acme.ok("PUT", "/policy", policy(299, "{}")).await;
}

#[tokio::test]
async fn failed_requests_delay_only_their_sender() {
    let host = Host::new();
    let cluster = host.create("acme").await.world.cluster;
    host.root.ok("PATCH", "/tailnets/acme", json!({"quotas": {"writesPerSecond": 1}})).await;
    let delays = ["script", "script", "admin"].map(|sender| cluster.charge_refusal(sender).as_secs());
    assert_eq!(delays, [0, 3, 0]);
    assert!((0..100).all(|_| host.root.cluster.charge_refusal("script").is_zero()));
}

#[tokio::test]
async fn advertised_routes_stay_within_the_storage_quota() {
    let host = Host::new();
    let acme = host.create("acme").await;
    host.root.ok("PATCH", "/tailnets/acme", json!({"quotas": {"storageMib": 1}})).await;
    let owner = Owner::User(acme.world.user("alice").await);
    let routes: Vec<_> = (0..10_000).map(|n| format!("10.{}.{}.0/24", n / 256, n % 256)).collect();
    let mut nodes = Vec::new();
    for number in 0..5 {
        nodes.push(acme.world.join(&format!("router-{number}"), owner.clone()).await);
    }
    let hostinfo = Some(Hostinfo::parse(&json!({"IPNVersion": "1.104.4", "RoutableIPs": routes}).to_string()).unwrap());
    for node in nodes {
        let (node_key, hostinfo) = (acme.world.cluster.view().node(node).unwrap().node_key, hostinfo.clone());
        let update = NodeUpdate { node, node_key, cap_ver: CapVer::MIN, disco_key: None, endpoints: None, hostinfo };
        let reported = acme.world.cluster.write(Command::Report(vec![ClientReport::Update(update)])).await;
        assert_eq!(reported.unwrap(), Done::Reports(vec![Ok(())]));
    }
    let view = acme.world.cluster.view();
    let stored: usize = view.nodes().map(|node| json!(node.hostinfo).to_string().len()).sum();
    assert!((512 << 10..1 << 20).contains(&stored), "{stored}");
    assert!(view.nodes().all(|node| node.hostinfo.ipn_version == "1.104.4"), "only the routes should be ignored");
}

#[tokio::test]
async fn failed_write_counts_as_a_use_of_its_tailnet() {
    let host = Host::new();
    let (acme, other) = (host.create("acme").await.world.cluster, host.create("other").await.world.cluster);
    let note = |detail| {
        let (action, subject) = ("backup.take".into(), String::new());
        quorumscale_state::Command::Note(quorumscale_state::AdminAction { action, subject, detail })
    };
    other.write(note(String::new())).await.unwrap();
    acme.write(note("x".repeat(32 << 20))).await.unwrap_err();
    assert_eq!([&other, &acme, &acme].map(|cluster| cluster.take_failed_write()), [false, true, false]);
}
