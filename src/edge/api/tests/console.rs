//! Console sessions and member permissions.

mod outage;

use super::*;
use quorumscale_api::VERSIONS;
use quorumscale_api::declarations::Operation;
use quorumscale_cluster::WriteContext;
use quorumscale_operations::session::{COOKIE, sign_in_from_provider};
use quorumscale_state::{ConsoleSession, Expiry, Origin, Role};
use std::collections::BTreeSet;

/// The operations that members may call, listed here so that none is added by accident.
const OPEN: [&str; 44] = [
    "createOwnAppToken",
    "listOwnAppTokens",
    "listOwnApps",
    "revokeOwnAppToken",
    "wakeNode",
    "addSignInMethod",
    "approveOwnLogin",
    "authRegister",
    "checkClientUpdates",
    "countNodes",
    "createPreAuthKey",
    "deleteNode",
    "diagnose",
    "endOwnSession",
    "expireNode",
    "expirePreAuthKey",
    "getAccount",
    "getAuthStatus",
    "getConsoleSession",
    "getLoginServer",
    "getNode",
    "getNodeClientUpdate",
    "getNodeConnection",
    "getNodeConnectivity",
    "getNodeDetails",
    "getNodeHealth",
    "getOwnLogin",
    "isLockEnabled",
    "linkAccount",
    "listInbox",
    "listNodes",
    "listOwnAccessRequests",
    "listPendingAuth",
    "listPreAuthKeys",
    "listReachable",
    "listUsers",
    "removeSignInMethod",
    "renameNode",
    "requestAccess",
    "resetNodeName",
    "searchNodes",
    "searchPreAuthKeys",
    "signOut",
    "withdrawAccessRequest",
];

/// A browser in which alice is signed in as a member. Node 1 is bob's, node 2 is tagged, and node 3 is hers.
struct Member {
    world: World,
    api: Router,
    cookie: String,
    alice: UserId,
}

impl Member {
    async fn new() -> Self {
        let world = World::new();
        let (bob, alice) = (world.user("bob").await, world.user("alice").await);
        world.policy().await;
        let tag = ["tag:server".parse().unwrap()].into();
        for (name, owner) in [("desk", Owner::User(bob)), ("server", Owner::Tags(tag)), ("laptop", Owner::User(alice))]
        {
            world.join(name, owner).await;
        }
        Self { cookie: signed_in(&world, alice).await, api: world.network(), world, alice }
    }

    fn request(&self, method: &str, path: &str) -> axum::http::request::Builder {
        let cookie = format!("{COOKIE}={}", self.cookie);
        let request = Request::builder().method(method).uri(path);
        request.header("cookie", cookie).header("origin", "https://hs.example.com")
    }

    async fn call(&self, method: &str, path: &str, body: Value) -> TestResponse {
        let text = if body.is_null() { String::new() } else { body.to_string() };
        send(&self.api, self.request(method, &format!("/api/v1{path}")).body(text.into()).unwrap()).await
    }

    async fn ok(&self, method: &str, path: &str, body: Value) -> Value {
        let response = self.call(method, path, body).await;
        assert_eq!(response.status, StatusCode::OK, "{method} {path}: {}", response.text);
        response.json()
    }

    /// Asserts that a request is forbidden, with a hint to ask an admin.
    async fn refused(&self, method: &str, path: &str, body: Value) {
        let (status, text) = self.call(method, path, body).await.problem();
        assert!(status == 403 && text.contains("ask an admin"), "{method} {path}: {status} {text}");
    }
}

async fn signed_in(world: &World, user: UserId) -> String {
    let ctx = WriteContext::from(Origin::new("oidc id/alice", "192.0.2.1"));
    let owner = "alice@example.com".to_owned();
    let text = sign_in_from_provider(&world.cluster, user, owner, ctx).await.unwrap();
    text.to_string()
}

#[tokio::test]
async fn sign_in_methods_need_no_session() {
    let world = World::new();
    let call = async |path| send(&world.network(), request("GET", path).body(Body::empty()).unwrap()).await;
    let response = call("/console/signin").await;
    let expected = json!({
        "provider": true, "quorum": true, "hasAccounts": false, "passkeyOrigin": "https://hs.example.com",
        "requiresSecondFactor": false,
    });
    assert_eq!((response.status, response.json()), (StatusCode::OK, expected));
    assert_eq!(call("/console/session").await.status, StatusCode::UNAUTHORIZED);
}

#[tokio::test]
async fn members_are_denied_by_default() {
    let member = Member::new().await;
    let before = member.world.cluster.view().state_hash().clone();
    let mut open = BTreeSet::new();
    for (root, operations) in VERSIONS.map(|version| (version.root, (version.operations)())) {
        for Operation { method, path, id, permissions, .. } in operations {
            let is_open =
                root == "/api/v1" && permissions.iter().any(|permission| permission.extent(Role::Member).is_some());
            if is_open {
                open.insert(id);
            }
            if is_open && !path.contains("{nodeId}") {
                continue;
            }
            let path = format!("{root}{}", access::example(path));
            let response = send(&member.api, member.request(method.as_str(), &path).body(Body::empty()).unwrap()).await;
            let (status, text) = response.problem();
            assert_eq!(status, 403, "{method} {path}: {text}");
            assert!(text.contains("ask an admin"), "{method} {path}: {text}");
        }
    }
    assert_eq!(open, BTreeSet::from(OPEN));
    let after = member.world.cluster.view();
    let differences: Vec<_> = before.differences(after.state_hash()).into_iter().collect();
    assert!(differences.is_empty(), "{differences:?}");
    assert_eq!(member.call("GET", "/nothing", Value::Null).await.status, StatusCode::NOT_FOUND);
}

#[tokio::test]
async fn member_lists_show_only_own_resources() {
    let member = Member::new().await;
    let session = member.ok("GET", "/console/session", Value::Null).await;
    assert_eq!((&session["role"], &session["owner"]), (&json!("member"), &json!("alice@example.com")));
    for query in ["", "?user=alice", "?stale=true"] {
        let nodes = member.ok("GET", &format!("/node{query}"), Value::Null).await["nodes"].clone();
        assert_eq!((nodes.as_array().unwrap().len(), &nodes[0]["givenName"]), (1, &json!("laptop")), "{query}");
    }
    let checked = member.ok("POST", "/client_updates/check", json!({"nodeIds": ["1", "2", "3"]})).await;
    assert_eq!(checked["nodes"].as_object().unwrap().keys().collect::<Vec<_>>(), ["3"]);
    member.refused("GET", "/node?user=bob", Value::Null).await;
    member.refused("GET", "/node?user=tagged-devices", Value::Null).await;
    for query in ["", "?name=bob", "?id=1"] {
        let users = member.ok("GET", &format!("/user{query}"), Value::Null).await.to_string();
        assert!(!users.contains("bob") && users.contains("alice") == query.is_empty(), "{users}");
    }
    let login = member.world.login("phone", &[]).await;
    assert_eq!(member.ok("GET", "/auth", Value::Null).await, json!({"pending": []}));
    let named = member.ok("GET", &format!("/auth?authId={login}"), Value::Null).await;
    assert_eq!(named["pending"][0]["name"], "phone");
}

#[tokio::test]
async fn members_manage_only_own_nodes() {
    let member = Member::new().await;
    for other in [1, 2] {
        member.refused("GET", &format!("/node/{other}"), Value::Null).await;
        member.refused("POST", &format!("/node/{other}/rename/mine"), Value::Null).await;
        member.refused("POST", &format!("/node/{other}/expire"), Value::Null).await;
        member.refused("DELETE", &format!("/node/{other}"), Value::Null).await;
    }
    assert_eq!(member.call("GET", "/node/99", Value::Null).await.status, StatusCode::NOT_FOUND);
    assert_eq!(member.call("GET", "/node/x", Value::Null).await.status, StatusCode::BAD_REQUEST);
    assert_eq!(member.ok("POST", "/node/3/rename/notebook", Value::Null).await["node"]["givenName"], "notebook");

    let node = NodeId(3);
    let end = Time::now() + Duration::from_secs(3600);
    member.world.cluster.write(Command::SetNodeExpiry { id: node, expiry: Expiry::At(end) }).await.unwrap();
    let until = |seconds| json!({"expiry": (Time::now() + Duration::from_secs(seconds)).to_string()});
    member.refused("POST", "/node/3/expire", until(7200)).await;
    member.refused("POST", "/node/3/expire", json!({"disableExpiry": true})).await;
    member.ok("POST", "/node/3/expire", until(1800)).await;
    member.ok("POST", "/node/3/expire", Value::Null).await;
    assert!(member.world.cluster.view().node(node).unwrap().expired);

    let delete =
        || member.request("DELETE", "/api/v1/node/3").header("idempotency-key", "k").body(Body::empty()).unwrap();
    for _ in 0..2 {
        assert_eq!(
            send(&member.api, delete()).await.status,
            StatusCode::OK,
            "a retry should get the original response"
        );
    }
    assert_eq!(member.world.cluster.view().node_count(), 2);
}

#[tokio::test]
async fn members_register_only_untagged_nodes() {
    let member = Member::new().await;
    let login = member.world.login("phone", &[]).await;
    member.refused("POST", "/auth/register", json!({"authId": login.as_str(), "user": "bob"})).await;
    member.refused("POST", "/auth/reject", json!({"authId": login.as_str()})).await;
    let node = member.ok("POST", "/auth/register", json!({"authId": login.as_str()})).await["node"].clone();
    assert_eq!((&node["user"]["name"], &node["registerMethod"]), (&json!("alice"), &json!("REGISTER_METHOD_OIDC")));
    // The policy allows her to assign this tag.
    let tagged = member.world.login("web", &["tag:web"]).await;
    member.refused("POST", "/auth/register", json!({"authId": tagged.as_str(), "user": "alice"})).await;

    member.refused("POST", "/preauthkey", json!({"user": "1"})).await;
    member.refused("POST", "/preauthkey", json!({"aclTags": ["tag:web"]})).await;
    member.refused("POST", "/preauthkey", json!({"user": member.alice.to_string(), "aclTags": ["bogus"]})).await;
    for body in [json!({}), json!({"user": member.alice.to_string(), "reusable": true})] {
        let key = member.ok("POST", "/preauthkey", body).await["preAuthKey"].clone();
        assert_eq!(key["user"]["name"], "alice");
    }
    assert!(
        member
            .world
            .cluster
            .view()
            .pre_auth_keys()
            .all(|key| key.owner != Owner::Tags(["tag:web".parse().unwrap()].into()))
    );
}

#[tokio::test]
async fn member_idempotency_keys_are_isolated() {
    let member = Member::new().await;
    let call = async |request: axum::http::request::Builder, api: &Router| {
        let body = json!({"user": member.alice.to_string()}).to_string();
        let response = send(api, request.header("idempotency-key", "monthly").body(body.into()).unwrap()).await;
        response.json()["preAuthKey"]["key"].as_str().unwrap().to_owned()
    };
    let own = call(member.request("POST", "/api/v1/preauthkey"), &member.api).await;
    let administrators = call(request("POST", "/preauthkey"), &member.world.api).await;
    assert_ne!(own, administrators);
}

#[tokio::test]
async fn user_deletion_and_limit_end_sessions() {
    let world = World::new();
    let alice = world.user("alice").await;
    let member = Member { cookie: signed_in(&world, alice).await, api: world.network(), world, alice };
    member.ok("GET", "/node", Value::Null).await;
    for _ in 0..20 {
        signed_in(&member.world, alice).await;
    }
    assert_eq!(member.call("GET", "/node", Value::Null).await.status, StatusCode::UNAUTHORIZED);
    assert_eq!(member.world.cluster.view().console_sessions().count(), 20);
    let member = Member { cookie: signed_in(&member.world, alice).await, ..member };
    member.ok("GET", "/node", Value::Null).await;
    let records = member.world.ok("GET", "/audit", Value::Null).await.to_string();
    assert!(records.contains("console.signin") && records.contains("(alice@example.com)"), "{records}");
    assert!(records.contains("role member"), "{records}");
    member.world.ok("DELETE", &format!("/user/{alice}"), Value::Null).await;
    assert_eq!(member.call("GET", "/node", Value::Null).await.status, StatusCode::UNAUTHORIZED);
    assert_eq!(member.world.cluster.view().console_sessions().count(), 0);
}

#[tokio::test]
async fn member_events_cover_only_own_nodes() {
    use futures::StreamExt;
    let member = Member::new().await;
    let request = member.request("GET", "/api/v1/events").body(Body::empty()).unwrap();
    let response = member.api.clone().oneshot(request).await.unwrap();
    assert_eq!(response.status(), StatusCode::OK);
    let mut events = response.into_body().into_data_stream();
    let mut next = async || {
        let event = events.next().await.unwrap().unwrap();
        serde_json::from_slice::<Value>(event.strip_prefix(b"data: ").unwrap()).unwrap()
    };
    assert_eq!(next().await["kinds"], json!([]));
    member.world.ok("POST", "/node/1/rename/secret", Value::Null).await;
    assert_eq!(next().await["kinds"], json!([]), "changes to another user's node should be hidden");
    member.world.ok("POST", "/node/3/tags", json!({"tags": ["tag:server"]})).await;
    let event = next().await;
    assert_eq!(
        (&event["kinds"], &event["nodes"]),
        (&json!(["node"]), &json!(["3"])),
        "the previous owner should be notified"
    );
}

#[test]
fn legacy_session_deserializes() {
    let old = json!({
        "id": "aabbccddeeff", "hash": "00".repeat(32), "kind": "browser", "role": "read-only", "owner": "bob",
        "created": 1, "expires": 2,
    });
    let session: ConsoleSession = serde_json::from_value(old.clone()).unwrap();
    assert_eq!(session.role, Role::Auditor);
    assert_eq!(serde_json::to_value(&session).unwrap(), old);
}
