//! Pending logins.

use super::*;

const UNKNOWN_AUTH_ID: &str = "hskey-authreq-0123456789abcdef01234567";

#[tokio::test]
async fn both_register_endpoints_create_user_node() {
    let world = World::new();
    world.user("alice").await;
    let first = world.login("laptop", &[]).await;
    let node = world.ok("POST", &format!("/node/register?user=alice&key={first}"), Value::Null).await["node"].clone();
    assert_eq!((&node["givenName"], &node["user"]["name"]), (&json!("laptop"), &json!("alice")));
    assert_eq!(node["registerMethod"], "REGISTER_METHOD_CLI");
    let second = world.login("phone", &[]).await;
    let body = json!({"user": "alice", "authId": second.as_str()});
    assert_eq!(world.ok("POST", "/auth/register", body).await["node"]["id"], "2");
    assert_eq!(world.cluster.view().login(&second).unwrap().verdict, LoginDecision::Registered(NodeId(2)));
}

#[tokio::test]
async fn user_must_own_all_requested_tags() {
    let world = World::new();
    world.user("alice").await;
    world.user("bob").await;
    world.policy().await;
    let register = async |user: &str, id: &AuthId| {
        world.call("POST", "/auth/register", json!({"user": user, "authId": id.as_str()})).await
    };
    let login = world.login("server", &["tag:server", "tag:web"]).await;
    let refused = "registering node: requested tags [tag:server tag:web] are invalid or not permitted";
    assert_eq!(register("bob", &login).await.problem(), (409, refused.into()));
    assert_eq!(world.cluster.view().node_count(), 0);
    let response = register("alice", &login).await.json();
    assert_eq!(response["node"]["tags"], json!(["tag:server", "tag:web"]));
    assert_eq!(response["node"]["user"]["name"], "tagged-devices");
    let mixed = world.login("other", &["tag:server", "tag:unknown", "nonsense"]).await;
    let refused = "registering node: requested tags [tag:unknown nonsense] are invalid or not permitted";
    assert_eq!(register("alice", &mixed).await.problem(), (409, refused.into()));
    assert_eq!(world.cluster.view().node_count(), 1);
}

#[tokio::test]
async fn login_errors_match_headscale() {
    let world = World::new();
    world.user("alice").await;
    let prefix = "auth ID has invalid prefix: expected prefix \"hskey-authreq-\"";
    let malformed: (u16, String) = (400, format!("registering node: {prefix}"));
    assert_eq!(world.error("POST", "/node/register?user=alice&key=bogus", Value::Null).await, malformed);
    let register =
        async |user: &str, id: &str| world.error("POST", "/auth/register", json!({"user": user, "authId": id})).await;
    assert_eq!(register("alice", "bogus").await, malformed);
    let unknown = (404, "registering node: node not found in registration cache".into());
    assert_eq!(register("alice", UNKNOWN_AUTH_ID).await, unknown);
    assert_eq!(register("nobody", UNKNOWN_AUTH_ID).await, (404, "looking up user: user not found".into()));
    let pending = (404, format!("no pending auth session for auth_id {UNKNOWN_AUTH_ID}"));
    assert_eq!(world.error("POST", "/auth/approve", json!({"authId": UNKNOWN_AUTH_ID})).await, pending);
    let malformed = (400, format!("invalid auth_id: {prefix}"));
    assert_eq!(world.error("POST", "/auth/reject", json!({"authId": "x"})).await, malformed);
    assert_eq!(world.cluster.view().node_count(), 0);
}

#[tokio::test]
async fn login_decision_is_final() {
    let world = World::new();
    world.user("alice").await;
    let login = world.login("laptop", &[]).await;
    let body = json!({"authId": login.as_str()});
    assert_eq!(world.ok("POST", "/auth/reject", body.clone()).await, json!({}));
    assert_eq!(world.error("POST", "/auth/approve", body.clone()).await.0, 409);
    assert_eq!(world.error("POST", "/auth/register", json!({"user": "alice", "authId": login.as_str()})).await.0, 409);
    let other = world.login("phone", &[]).await;
    world.ok("POST", "/auth/approve", json!({"authId": other.as_str()})).await;
    assert_eq!(world.cluster.view().login(&other).unwrap().verdict, LoginDecision::Approved);
}

#[tokio::test]
async fn debug_node_can_be_registered() {
    let world = World::new();
    world.user("alice").await;
    let body = json!({"user": "alice", "key": UNKNOWN_AUTH_ID, "name": "debug", "routes": ["10.0.0.0/8"]});
    let node = world.ok("POST", "/debug/node", body).await["node"].clone();
    assert_eq!((&node["name"], &node["availableRoutes"]), (&json!("debug"), &json!(["10.0.0.0/8"])));
    let registered = world.ok("POST", &format!("/node/register?user=alice&key={UNKNOWN_AUTH_ID}"), Value::Null).await;
    assert_eq!(registered["node"]["machineKey"], node["machineKey"]);
    assert_eq!(registered["node"]["availableRoutes"], json!(["10.0.0.0/8"]));
}

#[tokio::test]
async fn pending_login_lookup_by_id() {
    let world = World::new();
    let login = world.login("laptop", &[]).await;
    world.login("phone", &[]).await;
    let lookup = async |id: &str| world.ok("GET", &format!("/auth?authId={id}"), Value::Null).await["pending"].clone();
    assert_eq!(lookup(login.as_str()).await.as_array().map(Vec::len), Some(1));
    assert_eq!(lookup(UNKNOWN_AUTH_ID).await, json!([]));
    let (status, reason) = world.error("GET", "/auth?authId=laptop", Value::Null).await;
    assert!(status == 400 && reason.contains("invalid auth id"), "{status} {reason}");
}
