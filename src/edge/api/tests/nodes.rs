//! Nodes.

use super::*;
use quorumscale_api::types::LocalSettings;
use quorumscale_dns::{DnsSettings, ExtraRecord};
use quorumscale_state::Endpoint;
use tokio::sync::watch;

#[tokio::test]
async fn node_json_matches_headscale() {
    let world = World::new();
    let alice = world.user("alice").await;
    let id = world.join("Alice's Laptop", Owner::User(alice)).await;
    world.come_online(id, &["10.0.0.0/8"]).await;
    let node = world.ok("GET", "/node/1", Value::Null).await["node"].clone();
    let user = world.ok("GET", "/user", Value::Null).await["users"][0].clone();
    let record = world.cluster.view().node(id).unwrap().clone();
    let key = world.ok("GET", "/preauthkey", Value::Null).await["preAuthKeys"][0].clone();
    let expected = json!({
        "approvedRoutes": [], "availableRoutes": ["10.0.0.0/8"], "createdAt": record.created.to_string(),
        "discoKey": record.disco_key.unwrap().to_string(), "expiry": null, "givenName": "alices-laptop", "id": "1",
        "ipAddresses": ["100.64.0.1", "fd7a:115c:a1e0::1"], "lastSeen": record.last_seen.unwrap().to_string(),
        "machineKey": record.machine_key.to_string(), "name": "Alice's Laptop",
        "nodeKey": record.node_key.to_string(), "online": true, "preAuthKey": key,
        "registerMethod": "REGISTER_METHOD_AUTH_KEY", "subnetRoutes": [], "tags": [], "user": user,
        "forcedTags": [], "validTags": [], "invalidTags": [],
    });
    assert_eq!(node, expected);
    assert_eq!(world.ok("GET", "/node", Value::Null).await, json!({"nodes": [expected]}));
    world.ok("DELETE", "/preauthkey?id=1", Value::Null).await;
    assert_eq!(world.ok("GET", "/node/1", Value::Null).await["node"]["preAuthKey"], Value::Null);
}

#[tokio::test]
async fn node_connection_is_reported() {
    let world = World::new();
    let alice = world.user("alice").await;
    let id = world.join("laptop", Owner::User(alice)).await;
    let connection = async || world.ok("GET", "/node/1/connection", Value::Null).await;
    assert_eq!(connection().await, json!({"replicas": [], "relay": null, "endpoints": [], "messages": []}));
    world.come_online(id, &[]).await;
    let update = NodeUpdate {
        node: id,
        node_key: world.cluster.view().node(id).unwrap().node_key,
        cap_ver: CapVer::MIN,
        disco_key: None,
        endpoints: Some(vec![Endpoint { addr: "192.0.2.7:41641".parse().unwrap(), kind: 1 }]),
        hostinfo: Some(Hostinfo { preferred_derp: Some(999), ..hostinfo("laptop") }),
    };
    world.cluster.write(Command::Report(vec![ClientReport::Update(update)])).await.unwrap();
    let expected = json!({
        "replicas": [1], "relay": {"region": 999, "name": ""}, "endpoints": ["192.0.2.7:41641"], "messages": [],
    });
    assert_eq!(connection().await, expected);
    assert_eq!(world.error("GET", "/node/9/connection", Value::Null).await, (404, "node not found".into()));
}

#[tokio::test]
async fn tagged_node_is_listed_under_tagged_devices() {
    let world = World::new();
    let alice = world.user("alice").await;
    world.join("own", Owner::User(alice)).await;
    world.join("web", Owner::Tags(["tag:web".parse().unwrap()].into())).await;
    let names = async |query: &str| -> Vec<String> {
        let response = world.ok("GET", &format!("/node{query}"), Value::Null).await;
        response["nodes"].as_array().unwrap().iter().map(|node| node["name"].as_str().unwrap().to_owned()).collect()
    };
    assert_eq!(names("").await, ["own", "web"]);
    assert_eq!(names("?user=alice").await, ["own"]);
    assert_eq!(names("?user=tagged-devices").await, ["web"]);
    let node = world.ok("GET", "/node/2", Value::Null).await["node"].clone();
    assert_eq!(node["tags"], json!(["tag:web"]));
    let tagged = json!({
        "createdAt": "0001-01-01T00:00:00Z", "displayName": "Tagged Devices", "email": "", "id": "2147455555",
        "name": "tagged-devices", "profilePicUrl": "", "provider": "", "providerId": "",
    });
    assert_eq!(node["user"], tagged);
    let unknown = (404, "listing nodes: user not found".into());
    assert_eq!(world.error("GET", "/node?user=nobody", Value::Null).await, unknown);
}

#[tokio::test]
async fn approved_routes_are_served_if_advertised() {
    let world = World::new();
    let alice = world.user("alice").await;
    let id = world.join("router", Owner::User(alice)).await;
    world.come_online(id, &["10.0.0.0/8", "0.0.0.0/0", "::/0"]).await;
    let body = json!({"routes": ["10.0.0.0/8", "0.0.0.0/0", "192.168.0.0/24"]});
    let node = world.ok("POST", "/node/1/approve_routes", body).await["node"].clone();
    assert_eq!(node["approvedRoutes"], json!(["0.0.0.0/0", "10.0.0.0/8", "192.168.0.0/24", "::/0"]));
    assert_eq!(node["subnetRoutes"], json!(["0.0.0.0/0", "10.0.0.0/8", "::/0"]));
    let node = world.ok("POST", "/node/1/approve_routes", json!({"routes": []})).await["node"].clone();
    assert_eq!((&node["approvedRoutes"], &node["subnetRoutes"]), (&json!([]), &json!([])));
    let bad = (400, "parsing route: \"bogus\" has no prefix length: use CIDR notation, such as 10.0.0.0/8".into());
    assert_eq!(world.error("POST", "/node/1/approve_routes", json!({"routes": ["bogus"]})).await, bad);
    let gone = (404, "setting approved routes: node not found: no node has ID 99".into());
    assert_eq!(world.error("POST", "/node/99/approve_routes", json!({"routes": ["10.0.0.0/8"]})).await, gone);
}

#[tokio::test]
async fn only_a_router_with_access_is_shown_as_serving() {
    let world = World::new();
    let alice = world.user("alice").await;
    let id = world.join("router", Owner::User(alice)).await;
    world.come_online(id, &["10.0.0.0/8", "0.0.0.0/0", "::/0"]).await;
    let node = world.ok("POST", "/node/1/approve_routes", json!({"routes": ["10.0.0.0/8", "0.0.0.0/0"]})).await;
    let own = node["node"]["ipAddresses"][0].as_str().unwrap();
    for (address, domain) in [(own, "home.example"), ("10.0.0.53", "corp.example"), ("192.0.2.53", "lab.example")] {
        world.ok("POST", "/dns/nameservers", json!({"address": address, "domain": domain})).await;
    }
    let preview = async || world.ok("POST", "/impact", json!({"targets": ["node:1"]})).await.to_string();
    let impact = preview().await;
    assert!(impact.contains(&format!("name servers: 10.0.0.53, {own}.")) && impact.contains("exit nodes"), "{impact}");

    assert_eq!(world.ok("POST", "/node/1/expire", json!({})).await["node"]["subnetRoutes"], json!([]));
    assert!(!preview().await.contains("exit nodes"));
}

#[tokio::test]
async fn preview_lists_the_records_and_profile_name_servers_of_a_node() {
    let world = World::new();
    let id = world.join("router", Owner::User(world.user("alice").await)).await;
    world.come_online(id, &["10.0.0.0/8"]).await;
    let node = world.ok("POST", "/node/1/approve_routes", json!({"routes": ["10.0.0.0/8"]})).await;
    let own = node["node"]["ipAddresses"][0].as_str().unwrap();
    let target = format!("router.{}", world.cluster.view().base_domain());
    for (name, kind, value) in
        [("a", "A", own), ("b", "A", "10.0.0.9"), ("c", "CNAME", &target), ("other", "A", "192.0.2.9")]
    {
        world.ok("POST", "/dns/records", json!({"name": name, "type": kind, "value": value})).await;
    }
    let policy = json!({"dns": [{"name": "office", "users": ["alice@"], "split": {"corp.example": ["10.0.0.53"]}}]});
    world.ok("PUT", "/policy", json!({"policy": policy.to_string()})).await;
    let extra_records = [("d.example.com", own), ("e.example.com", "192.0.2.9")]
        .map(|(name, value)| ExtraRecord { name: name.into(), kind: String::new(), value: value.into() })
        .into();
    let local = LocalSettings {
        dns: watch::channel(Arc::new(DnsSettings { extra_records, ..DnsSettings::default() })).1,
        derp_map: watch::channel(Arc::default()).1,
        certificate_end: Arc::new(|| None),
        delegation_problem: watch::channel(None).1,
        messages: Default::default(),
    };
    let world = World { api: world.api.clone().layer(axum::Extension(local)), ..world.clone() };
    let impact = world.ok("POST", "/impact", json!({"targets": ["node:1"]})).await.to_string();
    assert!(impact.contains("name servers: 10.0.0.53."), "{impact}");
    assert!(impact.contains(": a.example.com, b.example.com, c.example.com, d.example.com."), "{impact}");
}

#[tokio::test]
async fn preview_counts_only_standbys_that_via_allows() {
    let world = World::new();
    let policy = json!({
        "tagOwners": {"tag:east": [], "tag:west": []},
        "grants": [{"src": ["*"], "dst": ["10.0.0.0/8"], "ip": ["*"], "via": ["tag:east"]}],
    });
    world.ok("PUT", "/policy", json!({"policy": policy.to_string()})).await;
    let routes = ["10.0.0.0/8", "192.168.0.0/16"];
    for (name, tag) in [("first", "tag:east"), ("second", "tag:east"), ("west", "tag:west")] {
        let id = world.join(name, Owner::Tags([tag.parse().unwrap()].into())).await;
        world.come_online(id, &routes).await;
        world.ok("POST", &format!("/node/{id}/approve_routes"), json!({"routes": routes})).await;
    }
    for (targets, warns) in [(&["node:1"][..], false), (&["node:3"], false), (&["node:1", "node:2"], true)] {
        let impact = world.ok("POST", "/impact", json!({"targets": targets})).await.to_string();
        assert_eq!(impact.contains("requires: 10.0.0.0/8."), warns, "{targets:?}: {impact}");
        assert_eq!(impact.contains("serves these subnets: 192.168.0.0/16."), warns, "{targets:?}: {impact}");
    }
}

#[tokio::test]
async fn preview_lists_the_policy_sections_that_name_a_user() {
    let world = World::new();
    world.join("laptop", Owner::User(world.user("alice").await)).await;
    world.join("phone", Owner::User(world.user("bob").await)).await;
    let policy =
        json!({"acls": [], "groups": {"group:ops": ["alice@"]}, "tests": [{"src": "bob@", "deny": ["alice@:22"]}]});
    world.ok("PUT", "/policy", json!({"policy": policy.to_string()})).await;
    for (target, is_in_group) in [("user:1", true), ("user:2", false), ("node:1", true)] {
        let impact = world.ok("POST", "/impact", json!({"targets": [target]})).await.to_string();
        assert_eq!(impact.contains(r#"refers to this in \"groups\""#), is_in_group, "{target}: {impact}");
    }
}

#[tokio::test]
async fn restore_explains_why_a_node_has_no_access() {
    let world = World::new();
    let (alice, bob) = (world.user("alice").await, world.user("bob").await);
    for (name, owner) in [("active", alice), ("expired", alice), ("orphan", bob)] {
        world.join(name, Owner::User(owner)).await;
    }
    world.ok("POST", "/node/2/expire", json!({})).await;
    for id in 1..=3 {
        world.ok("DELETE", &format!("/node/{id}"), Value::Null).await;
    }
    world.ok("POST", &format!("/user/{bob}/disable"), Value::Null).await;
    let restore = async |targets: Value| world.ok("POST", "/trash/restore", json!({ "targets": targets })).await;
    assert_eq!(restore(json!(["active"])).await, json!({"items": ["node active"]}));
    let expected = [
        "These nodes have expired, and must log in again: expired.",
        "These nodes have no access until their user is enabled: orphan.",
    ];
    assert_eq!(restore(json!(["expired", "orphan"])).await["warnings"], json!(expected));
}

#[tokio::test]
async fn rename_changes_node_name() {
    let world = World::new();
    let alice = world.user("alice").await;
    world.join("one", Owner::User(alice)).await;
    world.join("two", Owner::User(alice)).await;
    let node = world.ok("POST", "/node/1/rename/new-name", Value::Null).await["node"].clone();
    assert_eq!((&node["givenName"], &node["name"]), (&json!("new-name"), &json!("one")));
    let error = async |path: &str| world.error("POST", path, Value::Null).await;
    let invalid = "renaming node: given name is not a valid DNS label: \"bad name!\" must end with a letter or number";
    assert_eq!(error("/node/1/rename/bad%20name!").await, (400, invalid.into()));
    assert_eq!(error("/node/1/rename/two").await, (409, "renaming node: node name is not unique: two".into()));
    let gone = (404, "renaming node: node not found: no node has ID 99".into());
    assert_eq!(error("/node/99/rename/x1").await, gone);
}

#[tokio::test]
async fn tags_must_be_defined_in_policy() {
    let world = World::new();
    let alice = world.user("alice").await;
    world.join("one", Owner::User(alice)).await;
    world.policy().await;
    let node = world.ok("POST", "/node/1/tags", json!({"tags": ["tag:server"]})).await["node"].clone();
    assert_eq!((&node["tags"], &node["user"]["name"]), (&json!(["tag:server"]), &json!("tagged-devices")));
    let error = async |node: &str, tags: &[&str]| {
        world.error("POST", &format!("/node/{node}/tags"), json!({"tags": tags})).await
    };
    let unknown = "setting tags: requested tags [tag:unknown] are invalid or not permitted";
    assert_eq!(error("1", &["tag:unknown", "tag:web"]).await, (409, unknown.into()));
    let malformed = (400, "setting tags: tag must start with the string 'tag:'".into());
    assert_eq!(error("1", &["server"]).await, malformed);
    let none = "cannot remove all tags from a node - tagged nodes must have at least one tag";
    assert_eq!(error("1", &[]).await, (400, none.into()));
    assert_eq!(error("99", &["tag:web"]).await, (404, "node not found".into()));
    let node = world.ok("GET", "/node/1", Value::Null).await["node"].clone();
    assert_eq!(node["tags"], json!(["tag:server"]), "rejected requests should not change the tags");
}

#[tokio::test]
async fn expired_node_is_offline_while_connected() {
    let world = World::new();
    let alice = world.user("alice").await;
    let node = world.join("one", Owner::User(alice)).await;
    world.come_online(node, &[]).await;
    let online = async || world.ok("GET", "/node/1", Value::Null).await["node"]["online"].clone();
    assert_eq!(online().await, true);
    world.ok("POST", "/node/1/expire", Value::Null).await;
    assert_eq!(online().await, false);
    world.ok("POST", "/node/1/expire", json!({"disableExpiry": true})).await;
    assert_eq!(online().await, true);
}

#[tokio::test]
async fn node_expires_now_later_or_never() {
    let world = World::new();
    let alice = world.user("alice").await;
    world.join("one", Owner::User(alice)).await;
    let expire = async |body: Value| world.ok("POST", "/node/1/expire", body).await["node"]["expiry"].clone();
    let now: jiff::Timestamp = expire(Value::Null).await.as_str().unwrap().parse().unwrap();
    assert!(now <= jiff::Timestamp::now());
    assert_eq!(expire(json!({"expiry": "2099-01-02T03:04:05Z"})).await, "2099-01-02T03:04:05Z");
    assert_eq!(expire(json!({"disableExpiry": true})).await, Value::Null);
    expire(Value::Null).await;
    let response = world.ok("POST", "/node/1/expire?disable_expiry=True", Value::Null).await;
    assert_eq!(response["node"]["expiry"], Value::Null, "Headscale 0.29 accepts query parameters");
    let error = async |node: &str, body: Value| world.error("POST", &format!("/node/{node}/expire"), body).await;
    let both = json!({"disableExpiry": true, "expiry": "2099-01-02T03:04:05Z"});
    assert_eq!(error("1", both).await, (400, "cannot set both disable_expiry and expiry".into()));
    let gone = (404, "expiring node: node not found: no node has ID 99".into());
    assert_eq!(error("99", Value::Null).await, gone);
}

#[tokio::test]
async fn delete_removes_node() {
    let world = World::new();
    let alice = world.user("alice").await;
    world.join("one", Owner::User(alice)).await;
    assert_eq!(world.ok("DELETE", "/node/1", Value::Null).await, json!({}));
    assert_eq!(world.error("DELETE", "/node/1", Value::Null).await, (404, "node not found".into()));
    assert_eq!(world.error("GET", "/node/1", Value::Null).await, (404, "node not found".into()));
    let mismatch = "invalid node id: expected a number, got \"x\"".to_owned();
    assert_eq!(world.error("GET", "/node/x", Value::Null).await, (400, mismatch));
}

#[tokio::test]
async fn backfill_requires_confirmation() {
    let world = World::new();
    let refused = (400, "backfilling node IPs: not confirmed, aborting".into());
    assert_eq!(world.error("POST", "/node/backfillips", Value::Null).await, refused);
    assert_eq!(world.ok("POST", "/node/backfillips?confirmed=true", Value::Null).await, json!({"changes": []}));
}

#[tokio::test]
async fn preview_lists_only_what_a_via_grant_covers() {
    let world = World::new();
    let connector = json!({"name": "app", "connectors": ["tag:east", "tag:west"], "domains": ["app.example"]});
    let policy = json!({
        "tagOwners": {"tag:east": [], "tag:west": []},
        "nodeAttrs": [{"target": ["*"], "app": {"tailscale.com/app-connectors": [connector]}}],
        "grants": [
            {"src": ["*"], "dst": ["10.9.9.9"], "ip": ["*"], "via": ["tag:east"]},
            {"src": ["*"], "dst": ["autogroup:internet"], "ip": ["*"], "via": ["tag:east"]},
        ],
    });
    world.ok("PUT", "/policy", json!({"policy": policy.to_string()})).await;
    let routes = ["8.8.8.0/24", "10.0.0.0/8"];
    for (name, tag) in [("east", "tag:east"), ("west", "tag:west")] {
        let id = world.join(name, Owner::Tags([tag.parse().unwrap()].into())).await;
        let (routable_ips, json) =
            (routes.map(|route| route.parse().unwrap()).into(), r#"{"AppConnector":true}"#.into());
        world.come_online_with(id, Hostinfo { routable_ips, json, ..hostinfo(name) }).await;
        world.ok("POST", &format!("/node/{id}/approve_routes"), json!({"routes": routes})).await;
    }
    for (name, value) in [("covered", "10.9.9.9"), ("other", "10.0.0.9")] {
        world.ok("POST", "/dns/records", json!({"name": name, "type": "A", "value": value})).await;
    }
    let impact = world.ok("POST", "/impact", json!({"targets": ["node:1"]})).await.to_string();
    assert!(impact.contains("requires: 8.8.8.0/24, 10.0.0.0/8."), "{impact}");
    assert!(impact.contains("lead anywhere: covered.example.com."), "{impact}");
}

#[tokio::test]
async fn new_name_or_address_lists_the_records_that_break() {
    let world = World::new();
    world.join("db", Owner::User(world.user("alice").await)).await;
    for (name, kind, value) in [("alias", "CNAME", "db.example.com"), ("fixed", "A", "100.64.0.1")] {
        world.ok("POST", "/dns/records", json!({"name": name, "type": kind, "value": value})).await;
    }
    let broken = |name: &str| json!([format!("These DNS records no longer lead anywhere: {name}.example.com.")]);
    for (target, expected) in [
        ("name:1:pg", broken("alias")),
        ("address:1:100.64.0.9", broken("fixed")),
        ("name:1:db", json!([])),
        ("address:1:100.64.0.1", json!([])),
    ] {
        assert_eq!(
            world.ok("POST", "/impact", json!({"targets": [target]})).await["consequences"],
            expected,
            "{target}"
        );
    }
}
