//! Pending logins.

use super::*;
use crate::callers::{text, token};
use quorumscale_state::{ProviderUser, Role};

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

/// Starts a login on the machine of an existing node.
async fn log_in_again(world: &World, node: NodeId, tags: &[&str]) -> AuthId {
    let template = world.login("router", tags).await;
    let view = world.cluster.view();
    let (id, machine_key) = (AuthId::generate(), view.node(node).unwrap().machine_key);
    let login = PendingLogin { id: id.clone(), machine_key, ..PendingLogin::clone(view.login(&template).unwrap()) };
    world.cluster.write(Command::StartLogin(login)).await.unwrap();
    id
}

fn server_tag() -> Owner {
    Owner::Tags(["tag:server".parse().unwrap()].into())
}

#[tokio::test]
async fn approval_keeps_tags_unless_it_names_a_user() {
    let world = World::new();
    let alice = world.user("alice").await;
    world.policy().await;
    let node = world.join("router", server_tag()).await;
    let owner = || world.cluster.view().node(node).unwrap().owner.clone();

    let login = log_in_again(&world, node, &[]).await;
    let kept = world.ok("POST", "/auth/register", json!({"authId": login.as_str()})).await;
    assert_eq!((&kept["node"]["id"], &kept["effect"], owner()), (&json!("1"), &Value::Null, server_tag()));

    let login = log_in_again(&world, node, &["tag:web"]).await;
    let (status, error) = world.error("POST", "/auth/register", json!({"authId": login.as_str()})).await;
    assert!(status == 409 && error.contains("requests tag:web"), "{error}");
    world.ok("POST", "/auth/register", json!({"authId": login.as_str(), "nodeId": "1"})).await;
    assert_eq!(owner(), server_tag());

    let login = log_in_again(&world, node, &[]).await;
    let shown = world.ok("GET", &format!("/auth/status?authId={login}&userId={alice}"), Value::Null).await;
    assert!(text(&shown, "/effect").contains("from tag:server to alice"), "{shown}");
    let changed = world.ok("POST", "/auth/register", json!({"authId": login.as_str(), "user": "alice"})).await;
    assert_eq!((&changed["effect"], owner()), (&shown["effect"], Owner::User(alice)));
    assert_eq!(world.cluster.view().node_count(), 1);
}

#[tokio::test]
async fn approval_without_a_user_refuses_new_machines_and_disabled_owners() {
    let world = World::new();
    let alice = world.user("alice").await;
    let node = world.join("router", Owner::User(alice)).await;
    world.cluster.write(Command::SetUserDisabled { user: alice, disabled: true }).await.unwrap();
    let before = world.cluster.view().node(node).unwrap().node_key;
    for (login, expected) in
        [(log_in_again(&world, node, &[]).await, "alice is disabled"), (world.login("phone", &[]).await, "is new")]
    {
        let (status, error) = world.error("POST", "/auth/register", json!({"authId": login.as_str()})).await;
        assert!(status == 409 && error.contains(expected), "{error}");
    }
    let view = world.cluster.view();
    assert_eq!((view.node_count(), view.node(node).unwrap().node_key), (1, before));
}

#[tokio::test]
async fn replacement_key_needs_the_rights_to_delete_and_retag() {
    let world = World::new();
    let alice = world.user("alice").await;
    world.policy().await;
    world.join("router", server_tag()).await;
    world.join("laptop", Owner::User(alice)).await;
    let (api, admin) = (world.network(), world.api_key(json!({})).await);
    let client = json!({"keyType": "client", "scopes": ["auth_keys"], "tags": ["tag:server"]});
    let client = admin.ok(&api, "POST", "/api/v2/tailnet/-/keys", client).await;
    for (caller, status) in [
        (token(&api, &text(&client, "/key")).await.unwrap(), 403),
        (world.api_key(json!({"role": "network-admin"})).await, 403),
        (admin, 200),
    ] {
        for node in ["1", "2"] {
            let response = caller.call(&api, "POST", "/preauthkey", json!({"replaces": node})).await;
            assert_eq!(response.status, status, "node {node}: {}", response.text);
        }
    }
    let member = world.session_of(alice).await.unwrap();
    assert_eq!(member.call(&api, "POST", "/preauthkey", json!({"replaces": "2"})).await.status, 403);
    assert_eq!(world.error("POST", "/preauthkey", json!({"replaces": "1", "reusable": true})).await.0, 409);
}

#[tokio::test]
async fn replacement_key_works_once_and_only_for_the_same_tags() {
    let world = World::new();
    world.user("alice").await;
    world.policy().await;
    let node = world.join("router", server_tag()).await;
    let create = async || text(&world.ok("POST", "/preauthkey", json!({"replaces": "1"})).await, "/preAuthKey/key");
    let (first, second) = (create().await, create().await);
    assert_eq!(world.log_in(7, &first).await.unwrap(), Done::Node(node));
    assert!(world.log_in(8, &first).await.is_err());
    world.ok("POST", "/node/1/tags", json!({"tags": ["tag:web"]})).await;
    assert!(world.log_in(8, &second).await.is_err());
    let view = world.cluster.view();
    let replaced = view.node(node).unwrap();
    assert_eq!((replaced.machine_key, replaced.given_name.as_str()), (MachineKey([7; 32]), "router"));
    assert_eq!(view.node_count(), 1);
}

#[tokio::test]
async fn last_admin_cannot_demote_themselves() {
    let world = World::new();
    let (alice, api) = (world.user("alice").await, world.network());
    world.set_access(alice, Role::Admin, false).await;
    let session = world.session_of(alice).await.unwrap();
    let (status, error) = session.call(&api, "PUT", "/roles/1", json!({"role": "auditor"})).await.problem();
    assert!(status == 409 && error.contains("last admin"), "{error}");
    assert_eq!(world.cluster.view().user(alice).unwrap().access.role, Role::Admin);
    let carol = ProviderUser {
        provider_id: "https://id.example.com/1".into(),
        name: Some("carol".into()),
        display_name: String::new(),
        email: None,
        profile_pic_url: String::new(),
        shares_name: false,
    };
    let Ok(Done::User(carol)) = world.cluster.write(Command::PutProviderUser(carol)).await else { panic!("no user") };
    world.set_access(carol.id, Role::Admin, false).await;
    session.ok(&api, "PUT", "/roles/1", json!({"role": "auditor"})).await;
    assert_eq!(world.cluster.view().user(alice).unwrap().access.role, Role::Auditor);
}
