//! Services in both versions of the API.

use super::oauth::{create_client, policy, token_client};
use super::v2::Client;
use super::*;
use quorumscale_state::{AdvertisedService, Advertisement, ServiceEdit};

const WEB: &str = "/tailnet/-/vip-services/svc:web";

/// Returns a client of a tailnet that has alice and the tags of the Kubernetes operator.
async fn tailnet() -> Client {
    let client = Client::new().await;
    policy(&client).await;
    client
}

async fn tagged_node(world: &World, name: &str) -> NodeId {
    world.join(name, Owner::Tags(["tag:k8s".parse().unwrap()].into())).await
}

pub(super) async fn advertise(world: &World, node: NodeId, port: &str, active: bool) {
    let service = AdvertisedService { ports: vec![port.parse().unwrap()], active };
    let advertisement = Advertisement { hash: "1".into(), services: [("svc:web".parse().unwrap(), service)].into() };
    world.cluster.write(Command::EditServices { edit: ServiceEdit::Advertise { node, advertisement } }).await.unwrap();
}

async fn hosts(world: &World) -> Value {
    world.ok("GET", "/services/web", Value::Null).await["hosts"].take()
}

#[tokio::test]
async fn update_changes_only_the_given_fields() {
    let client = tailnet().await;
    let world = &client.world;
    let fields = json!({"name": "web", "ports": ["443", "udp:53"], "tags": ["tag:k8s"], "ipv4": "100.64.8.1"});
    let created = world.ok("POST", "/services", fields).await;
    assert_eq!((&created["name"], &created["dnsName"]), (&json!("svc:web"), &json!("web.example.com")));
    assert_eq!((&created["ports"], &created["addresses"][0]), (&json!(["tcp:443", "udp:53"]), &json!("100.64.8.1")));
    assert_eq!(world.ok("GET", "/services", Value::Null).await["services"], json!([created]));

    let mut expected = created;
    (expected["comment"], expected["tags"]) = (json!("wiki"), json!([]));
    assert_eq!(
        world.ok("PATCH", "/services/svc:web", json!({"comment": "wiki", "tags": [], "ports": null})).await,
        expected
    );
    let renamed = world.ok("PATCH", "/services/web", json!({"name": "wiki"})).await;
    assert_eq!((&renamed["name"], &renamed["addresses"]), (&json!("svc:wiki"), &expected["addresses"]));
    for method in ["GET", "PATCH", "DELETE"] {
        let (status, text) = world.error(method, "/services/web", json!({})).await;
        assert!(status == 404 && text.contains("svc:web not found"), "{method}: {status} {text}");
    }
    world.ok("DELETE", "/services/wiki", Value::Null).await;
    assert_eq!(world.cluster.view().service_count(), 0);
}

#[tokio::test]
async fn invalid_definitions_change_nothing() {
    let client = tailnet().await;
    let world = &client.world;
    tagged_node(world, "node").await;
    world.ok("POST", "/services", json!({"name": "web"})).await;
    let before = world.ok("GET", "/services", Value::Null).await;
    for (body, expected_status, expected) in [
        (json!({}), 422, "required property name"),
        (json!({"name": "Web"}), 400, "lowercase"),
        (json!({"name": "web"}), 409, "already exists"),
        (json!({"name": "node"}), 409, "same DNS name as node 1"),
        (json!({"name": "db", "ports": ["https"]}), 400, "\"https\" is not valid"),
        (json!({"name": "db", "ports": ["80", "do-not-validate"]}), 400, "cannot be combined"),
        (json!({"name": "db", "tags": ["db"]}), 400, "\"db\""),
        (json!({"name": "db", "tags": ["tag:none"]}), 409, "tag:none is not defined"),
        (json!({"name": "db", "comment": "a\nb"}), 400, "control characters"),
        (json!({"name": "db", "ipv4": "::1"}), 400, "not an IPv4 address"),
        (json!({"name": "db", "ipv4": "100.64.0.1"}), 409, "100.64.0.1"),
        (json!({"name": "db", "port": "80"}), 422, "unexpected property"),
    ] {
        let (status, text) = world.error("POST", "/services", body.clone()).await;
        assert!(status == expected_status && text.contains(expected), "{body}: {status} {text}");
    }
    assert_eq!(world.ok("GET", "/services", Value::Null).await, before);
}

#[tokio::test]
async fn retries_return_the_first_result() {
    let world = World::new();
    let send_with_key = async |key: &str, method: &str, path: &str, body: &Value| {
        let request = request(method, path).header("idempotency-key", key).body(body.to_string().into());
        send(&world.api, request.unwrap()).await
    };
    let writes = [
        ("create", "POST", "/services", json!({"name": "web"})),
        ("update", "PATCH", "/services/web", json!({"ports": ["80"]})),
        ("rename", "PATCH", "/services/web", json!({"name": "wiki", "comment": "renamed"})),
        ("delete", "DELETE", "/services/wiki", json!({})),
    ];
    let mut rounds = [Vec::new(), Vec::new()];
    for results in &mut rounds {
        for (key, method, path, body) in &writes {
            let response = send_with_key(key, method, path, body).await;
            assert_eq!(response.status, 200, "{key}: {}", response.text);
            results.push(response.json());
        }
    }
    assert_eq!(rounds[0], rounds[1]);
    assert_eq!(send_with_key("update", "PATCH", "/services/web", &json!({"ports": ["81"]})).await.status, 409);
    assert_eq!(world.cluster.view().service_count(), 0);
}

#[tokio::test]
async fn hosts_without_clients_have_a_reason_and_a_next_step() {
    let world = World::new();
    let node = tagged_node(&world, "web-1").await;
    advertise(&world, node, "tcp:81", false).await;
    let undefined = world.ok("GET", "/services", Value::Null).await["undefined"].take();
    assert_eq!(undefined, json!([{"name": "svc:web", "nodes": ["web-1"]}]));

    world.ok("POST", "/services", json!({"name": "web", "ports": ["5432"]})).await;
    let has_state = async |state: &str, next_step: &str| {
        let host = hosts(&world).await[0].take();
        assert_eq!(host["state"], state, "{host}");
        assert!(host["reason"] != "" && host["nextStep"].as_str().unwrap().contains(next_step), "{host}");
    };
    let waiting = async || {
        let listed = world.ok("GET", "/services?pending=true", Value::Null).await["services"].take();
        (listed.as_array().unwrap().len(), world.ok("GET", "/inbox", Value::Null).await["total"].as_u64().unwrap())
    };
    let decide =
        async |decision: &str| world.ok("POST", &format!("/services/web/hosts/1/{decision}"), Value::Null).await;
    has_state("needs-approval", "services approve svc:web -i 1").await;
    decide("reject").await;
    has_state("rejected", "services approve svc:web -i 1").await;
    assert_eq!(waiting().await, (0, 0));
    decide("reset").await;
    assert_eq!(waiting().await, (1, 1));
    decide("approve").await;
    has_state("draining", "tailscale serve advertise svc:web").await;
    advertise(&world, node, "tcp:81", true).await;
    has_state("missing-ports", "tailscale serve --service=svc:web --tcp=5432").await;
    advertise(&world, node, "tcp:5432", true).await;
    has_state("offline", "Tailscale is running").await;
    world.come_online(node, &[]).await;
    has_state("serving", "grant").await;
    world.ok("POST", "/node/1/expire", json!({})).await;
    has_state("no-access", "Log in again").await;
}

#[tokio::test]
async fn preview_counts_only_a_healthy_host_as_a_standby() {
    let world = World::new();
    world.ok("POST", "/services", json!({"name": "web"})).await;
    let nodes = [tagged_node(&world, "web-1").await, tagged_node(&world, "web-2").await];
    for node in nodes {
        world.come_online(node, &[]).await;
        world.ok("POST", &format!("/services/web/hosts/{node}/approve"), Value::Null).await;
        advertise(&world, node, "tcp:80", true).await;
    }
    let preview = async || world.ok("POST", "/impact", json!({"targets": ["node:1"]})).await.to_string();
    assert!(preview().await.contains("These services lose a host: svc:web."));
    advertise(&world, nodes[1], "tcp:80", false).await;
    assert!(preview().await.contains("No other healthy host serves these services: svc:web."));
}

#[tokio::test]
async fn rebalancing_gives_clients_to_a_standby_host() {
    let world = World::new();
    let alice = world.user("alice").await;
    world.ok("POST", "/services", json!({"name": "web"})).await;
    let nodes = [tagged_node(&world, "web-1").await, tagged_node(&world, "web-2").await];
    for n in 0..16 {
        world.come_online(world.join(&format!("laptop-{n}"), Owner::User(alice)).await, &[]).await;
    }
    for node in nodes {
        world.come_online(node, &[]).await;
        let approved = world.ok("POST", &format!("/services/web/hosts/{node}/approve"), Value::Null).await;
        assert_eq!(approved["hosts"].as_array().unwrap().last().unwrap()["state"], "not-advertised");
        advertise(&world, node, "tcp:80", true).await;
    }
    let before = hosts(&world).await;
    assert_eq!(
        (&before[0]["clients"], &before[0]["reason"], &before[1]["clients"]),
        (&json!(16), &json!(""), &json!(0))
    );
    assert!(before[1]["nextStep"].as_str().unwrap().contains("services rebalance svc:web"), "{before}");

    let after = world.ok("POST", "/services/web/rebalance", Value::Null).await["hosts"].take();
    let clients = [0, 1].map(|n| after[n]["clients"].as_u64().unwrap());
    assert!(clients[0] + clients[1] == 16 && !clients.contains(&0), "{after}");

    for (node, expected_status, expected) in [(3, 409, "is not tagged"), (99, 404, "no node has ID 99")] {
        let (status, text) = world.error("POST", &format!("/services/web/hosts/{node}/approve"), Value::Null).await;
        assert!(status == expected_status && text.contains(expected), "{status} {text}");
    }
}

#[tokio::test]
async fn both_spellings_return_a_service_as_it_was_sent() {
    let client = tailnet().await;
    assert_eq!(client.ok("GET", "/tailnet/-/vip-services", Value::Null).await, json!({"vipServices": []}));
    let mut service = json!({
        "name": "svc:web", "displayName": "Web", "comment": "managed", "ports": ["tcp:443", "tcp:80"],
        "tags": ["tag:pod", "tag:k8s"], "annotations": {"tailscale.com/owner-references": "{\"a_b\":1}", "snake_case": ""},
    });
    let created = client.ok("PUT", WEB, service.clone()).await;
    service["addrs"] = json!(["100.64.0.1", "fd7a:115c:a1e0::1"]);
    assert_eq!(created, service);
    for path in ["/tailnet/-/services", "/tailnet/-/vip-services"] {
        assert_eq!(client.ok("PUT", &format!("{path}/svc:web"), service.clone()).await, service);
        assert_eq!(client.ok("GET", &format!("{path}/svc%3Aweb"), Value::Null).await, service);
        assert_eq!(client.ok("GET", path, Value::Null).await, json!({"vipServices": [service]}));
        for (method, name) in
            [("GET", "svc:db"), ("GET", "web"), ("GET", "svc:A_B"), ("DELETE", "svc:db"), ("DELETE", "web")]
        {
            assert_eq!(client.error(method, &format!("{path}/{name}"), "").await.0, 404, "{method} {name}");
        }
    }
    assert_eq!(
        client.world.ok("PATCH", "/services/web", json!({"comment": ""})).await["annotations"],
        service["annotations"]
    );

    let replaced = client.ok("PUT", WEB, json!({"name": "svc:www", "ports": ["do-not-validate"]})).await;
    let expected = json!({
        "name": "svc:www", "displayName": "", "comment": "", "ports": ["do-not-validate"], "tags": [], "annotations": {},
        "addrs": service["addrs"],
    });
    assert_eq!(replaced, expected);
    for (body, status) in [(r#"{"name": "svc:db"}"#, 404), (r#"{"name": "web"}"#, 400), (r#"{"addrs": ["x"]}"#, 400)] {
        assert_eq!(client.error("PUT", WEB, body).await.0, status, "{body}");
    }
    client.ok("DELETE", "/tailnet/-/services/svc:www", Value::Null).await;

    let query = "start=2020-01-01T00:00:00Z&end=2099-01-01T00:00:00Z";
    let log = client.ok("GET", &format!("/tailnet/-/logging/configuration?{query}"), Value::Null).await;
    let entries = log["logs"].as_array().unwrap().iter().filter(|entry| entry["target"]["type"] == "SERVICE");
    let actions: Vec<_> = entries.map(|entry| &entry["action"]).collect();
    assert_eq!(actions, ["CREATE", "UPDATE", "UPDATE", "DELETE"], "a PUT that changes nothing is not logged");
}

#[tokio::test]
async fn token_can_add_only_tags_that_it_owns() {
    let client = tailnet().await;
    let (_, secret) = create_client(&client, &["services"], &["tag:k8s-operator"]).await;
    let operator = token_client(&client, &secret, "").await;
    let put = async |tags: &[&str]| operator.call("PUT", WEB, &[], &json!({"tags": tags}).to_string()).await.status;
    assert_eq!(put(&["tag:other"]).await, 403);
    assert_eq!(put(&["tag:none"]).await, 409);
    assert_eq!(put(&["tag:k8s", "tag:k8s-operator"]).await, 200);
    assert_eq!(put(&["tag:k8s", "tag:other"]).await, 403);

    client.ok("PUT", WEB, json!({"tags": ["tag:other"]})).await;
    assert_eq!(put(&["tag:other", "tag:k8s"]).await, 200, "an existing tag can be kept");
    assert_eq!(put(&[]).await, 200);
    assert_eq!(put(&["tag:other"]).await, 403);
}

#[tokio::test]
async fn hosts_and_approvals_need_both_scopes() {
    let client = tailnet().await;
    client.ok("PUT", WEB, json!({"ports": ["tcp:80"]})).await;
    advertise(&client.world, tagged_node(&client.world, "web-1").await, "tcp:80", true).await;
    let (hosts, approval) = (format!("{WEB}/devices"), format!("{WEB}/device/1/approved"));
    for (scopes, can_read, can_write) in [
        (&["services"][..], false, false),
        (&["devices:core"], false, false),
        (&["services", "devices:core:read"], true, false),
        (&["services:read", "devices:core"], true, false),
        (&["services", "devices:core"], true, true),
    ] {
        let (_, secret) = create_client(&client, scopes, &["tag:k8s-operator"]).await;
        let token = token_client(&client, &secret, "").await;
        for (method, path, is_allowed) in
            [("GET", &hosts, can_read), ("GET", &approval, can_read), ("POST", &approval, can_write)]
        {
            let status = token.call(method, path, &[], r#"{"approved": true}"#).await.status;
            assert_eq!(status, if is_allowed { 200 } else { 403 }, "{scopes:?}: {method} {path}");
        }
    }

    let key = client.world.ok("POST", "/apikey", json!({"role": "network-admin"})).await["apiKey"].take();
    let network_admin = client.with(key.as_str().unwrap());
    network_admin.ok("PUT", WEB, json!({"ports": ["tcp:80"], "tags": ["tag:other"]})).await;
    for (approved, level) in [(false, "not-approved"), (true, "approved:manual")] {
        let expected = json!({"approved": approved, "autoApproved": false});
        assert_eq!(network_admin.ok("POST", &approval, json!({"approved": approved})).await, expected);
        assert_eq!(network_admin.ok("GET", &approval, Value::Null).await, expected);
        let host = json!({"stableNodeID": "1", "nodeId": "1", "approvalLevel": level, "configured": "ready"});
        assert_eq!(network_admin.ok("GET", &hosts, Value::Null).await, json!({"hosts": [host]}));
    }
    for (method, id) in [("GET", "9"), ("GET", "x"), ("POST", "9"), ("POST", "x")] {
        let path = format!("{WEB}/device/{id}/approved");
        assert_eq!(client.error(method, &path, r#"{"approved": true}"#).await.0, 404, "{method} {id}");
    }
}
