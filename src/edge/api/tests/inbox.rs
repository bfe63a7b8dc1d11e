//! The inbox, decisions about its requests, and the status of a login.

use super::callers::text;
use super::*;
use quorumscale_state::Role;

/// Returns a tailnet with six requests, one of which is for alice's laptop. The router is node 2.
async fn tailnet() -> World {
    let world = World::new();
    let id = world.join("laptop", Owner::User(world.user("alice").await)).await;
    world.cluster.write(Command::SetNodeApproval { id, approved: false }).await.unwrap();
    let router = world.join("router", Owner::Tags(["tag:web".parse().unwrap()].into())).await;
    world.come_online(router, &["10.0.0.0/8", "192.168.0.0/24", "0.0.0.0/0", "::/0"]).await;
    world.ok("POST", "/services", json!({"name": "web", "ports": ["80"]})).await;
    services::advertise(&world, router, "tcp:80", true).await;
    world.login("phone", &[]).await;
    world
}

fn kinds(inbox: &Value) -> String {
    inbox["items"].as_array().unwrap().iter().map(|item| text(item, "/kind")).collect::<Vec<_>>().join(" ")
}

#[tokio::test]
async fn pages_span_kinds() {
    let world = tailnet().await;
    for (query, expected, total) in [
        ("", "login device route route exit-node service-host", 6),
        ("limit=3", "login device route", 6),
        ("limit=2&offset=3", "route exit-node", 6),
        ("offset=9999999999999999999", "", 6),
        ("kind=route&offset=1", "route", 2),
        ("rejected=true", "", 0),
    ] {
        let inbox = world.ok("GET", &format!("/inbox?{query}"), Value::Null).await;
        assert_eq!(json!([kinds(&inbox), inbox["total"], inbox["pending"]]), json!([expected, total, 6]), "{query}");
    }
}

#[tokio::test]
async fn list_and_count_follow_the_role() {
    let world = tailnet().await;
    let (api, bob) = (world.network(), world.user("bob").await);
    for (user, role, expected) in [
        (UserId(1), Role::Member, "device"),
        (bob, Role::Member, ""),
        (bob, Role::Auditor, "device route route exit-node service-host"),
        (bob, Role::NetworkAdmin, "device route route exit-node service-host"),
        (bob, Role::Admin, "login device route route exit-node service-host"),
    ] {
        world.set_access(user, role, false).await;
        let session = world.session_of(user).await.unwrap();
        let inbox = session.ok(&api, "GET", "/inbox", Value::Null).await;
        assert_eq!(kinds(&inbox), expected, "{role}");
        assert_eq!(inbox["pending"], expected.split_whitespace().count());
        if role != Role::Member {
            let status = session.ok(&api, "GET", "/cluster", Value::Null).await;
            assert_eq!(status["inbox"], inbox["pending"]);
            assert_eq!(status["pending"], 2, "every role should count the login and the device");
        }
    }
}

#[tokio::test]
async fn rejected_requests_can_be_approved() {
    let world = tailnet().await;
    world.ok("POST", "/node/2/routes/approve", json!({"routes": ["192.168.0.0/24"]})).await;
    for (decision, rejected) in [("reject", "device route exit-node service-host"), ("approve", "")] {
        world.ok("POST", &format!("/node/1/{decision}"), Value::Null).await;
        world.ok("POST", &format!("/node/2/routes/{decision}"), json!({"routes": ["10.0.0.0/8", "::/0"]})).await;
        world.ok("POST", &format!("/services/web/hosts/2/{decision}"), Value::Null).await;
        assert_eq!(kinds(&world.ok("GET", "/inbox", Value::Null).await), "login");
        assert_eq!(kinds(&world.ok("GET", "/inbox?rejected=true", Value::Null).await), rejected);
    }
}

#[tokio::test]
async fn invalid_input_changes_nothing() {
    let world = tailnet().await;
    let routes = |routes: &[&str]| json!({"routes": routes});
    for (method, path, body, status, message) in [
        ("GET", "/inbox?kind=routes", Value::Null, 422, "exit-node or service-host"),
        ("GET", "/inbox?limit=1001", Value::Null, 422, "1 to 1000"),
        ("GET", "/auth/status", Value::Null, 400, "invalid auth id"),
        ("POST", "/node/2/reject", Value::Null, 409, "router is already approved"),
        ("POST", "/node/9/routes/approve", routes(&["10.0.0.0/8"]), 404, "not found"),
        ("POST", "/node/2/routes/approve", routes(&["10.0.0.0/8", "11.0.0.0/8"]), 409, "not advertise 11.0.0.0/8"),
        ("POST", "/node/2/routes/reject", routes(&["10.0.0.1/8"]), 400, "did you mean 10.0.0.0/8"),
        ("POST", "/node/2/routes/reject", routes(&[]), 400, "got 0"),
        ("POST", "/node/2/routes/reject", routes(&["10.0.0.0/8"; 1001]), 400, "got 1001"),
    ] {
        let error = world.error(method, path, body).await;
        assert!(error.0 == status && error.1.contains(message), "{path}: {error:?}");
    }
    world.cluster.set_quorum(false);
    assert_eq!(world.error("POST", "/node/1/reject", Value::Null).await.0, 503);
    assert_eq!(world.ok("GET", "/inbox?stale=true", Value::Null).await["pending"], 6);
}

#[tokio::test]
async fn status_outlasts_the_decision() {
    let world = World::new();
    let (alice, bob) = (world.user("alice").await, world.user("bob").await);
    let (first, second) = (world.login("laptop", &[]).await, world.login("phone", &[]).await);
    let path = |id: &AuthId| format!("/auth/status?authId={id}");
    let register = |id: UserId| json!({"user": "alice", "userId": id.to_string(), "authId": first.as_str()});
    assert_eq!(world.error("POST", "/auth/register", register(bob)).await.0, 404);
    assert_eq!(world.ok("GET", &path(&first), Value::Null).await["status"], "pending");
    world.ok("POST", "/auth/register", register(alice)).await;
    world.ok("POST", "/auth/reject", json!({"authId": second.as_str()})).await;
    for (member, node) in [(alice, json!("1")), (bob, Value::Null)] {
        let session = world.session_of(member).await.unwrap();
        let status = session.ok(&world.network(), "GET", &path(&first), Value::Null).await;
        assert_eq!((&status["status"], &status["node"]["id"]), (&json!("approved"), &node));
    }
    assert_eq!(world.ok("GET", &path(&second), Value::Null).await["status"], "rejected");
    assert_eq!(world.error("GET", &path(&AuthId::generate()), Value::Null).await.0, 404);
}

#[tokio::test]
async fn login_of_an_expired_node_names_its_owner() {
    let world = World::new();
    let node = world.join("laptop", Owner::User(world.user("alice").await)).await;
    world.ok("POST", "/node/1/expire", json!({})).await;
    let other = world.login("phone", &[]).await;
    let view = world.cluster.view();
    let (id, machine_key) = (AuthId::generate(), view.node(node).unwrap().machine_key);
    let template = PendingLogin::clone(view.login(&other).unwrap());
    let login = PendingLogin { id: id.clone(), machine_key, node_key: NodeKey(rand::random()), ..template };
    world.cluster.write(Command::StartLogin(login)).await.unwrap();

    let inbox = world.ok("GET", "/inbox", Value::Null).await;
    for (login, owner, node) in [(&id, "alice", "1"), (&other, "", "")] {
        let item = inbox["items"].as_array().unwrap().iter().find(|item| item["auth"]["authId"] == login.to_string());
        assert_eq!(json!([item.unwrap()["owner"], item.unwrap()["nodeId"]]), json!([owner, node]));
    }
    let path = format!("/auth/status?authId={id}");
    assert_eq!(world.ok("GET", &path, Value::Null).await["existingNode"]["user"]["name"], "alice");
    let bob = world.session_of(world.user("bob").await).await.unwrap();
    assert_eq!(bob.ok(&world.network(), "GET", &path, Value::Null).await["existingNode"], Value::Null);
}
