//! Retries of requests with an `Idempotency-Key`.

use super::callers::{Secret, text, token};
use super::*;
use quorumscale_state::{Role, outbox};

const KEYS: &str = "/api/v2/tailnet/-/keys";

/// Sends a request such as `PUT /policy`. The line is also its key, so sending it again is a retry.
async fn attempt(world: &World, caller: &Secret, line: &str, body: &Value) -> TestResponse {
    let (method, path) = line.split_once(' ').unwrap();
    let request = caller.request(method, path).header("idempotency-key", line.replace(' ', ""));
    let body = if body.is_null() { String::new() } else { body.to_string() };
    // A new router has nothing in memory, like another replica's.
    send(&world.network(), request.body(body.into()).unwrap()).await
}

/// Sends a request, runs `meanwhile`, and checks that a retry gets the same response without writing anything.
async fn retry_after(
    world: &World,
    caller: &Secret,
    line: &str,
    body: Value,
    meanwhile: impl Future<Output = ()>,
) -> TestResponse {
    let first = attempt(world, caller, line, &body).await;
    assert_eq!(first.status, 200, "{line}: {}", first.text);
    meanwhile.await;
    let entries = world.cluster.view().audit().count();
    let retry = attempt(world, caller, line, &body).await;
    assert_eq!((retry.status, &retry.text), (first.status, &first.text), "{line}");
    assert_eq!(retry.headers.get("content-type"), first.headers.get("content-type"), "{line}");
    assert_eq!(world.cluster.view().audit().count(), entries, "{line}");
    retry
}

#[tokio::test]
async fn retry_of_a_request_that_changed_nothing_keeps_a_later_change() {
    const SETTINGS: &str = "/api/v2/tailnet/-/settings";
    let world = World::new();
    let (api, first, second) = (world.network(), world.api_key(json!({})).await, world.api_key(json!({})).await);
    let turn_on = async { _ = second.ok(&api, "PATCH", SETTINGS, json!({"devicesApprovalOn": true})).await };
    retry_after(&world, &first, &format!("PATCH {SETTINGS}"), json!({"devicesApprovalOn": false}), turn_on).await;
    assert_eq!(first.ok(&api, "GET", SETTINGS, Value::Null).await["devicesApprovalOn"], true);
}

#[tokio::test]
async fn retried_deletions_succeed() {
    let world = World::new();
    let (admin, alice) = (world.api_key(json!({})).await, world.user("alice").await);
    for name in ["laptop", "phone"] {
        world.join(name, Owner::User(alice)).await;
    }
    world.api_key(json!({})).await;
    let prefix = world.cluster.view().api_key(quorumscale_state::ApiKeyId(2)).unwrap().prefix.clone();
    for path in ["/node/1", "/api/v2/device/2", "/user/1", &format!("/apikey/{prefix}")] {
        retry_after(&world, &admin, &format!("DELETE {path}"), Value::Null, async {}).await;
    }
    assert_eq!((world.cluster.view().node_count(), world.cluster.view().api_keys().count()), (0, 1));
}

#[tokio::test]
async fn retried_funnel_setup_keeps_a_later_revocation() {
    let world = World::new();
    let admin = world.api_key(json!({})).await;
    let policy = json!({"tagOwners": {"tag:web": []}, "grants": []});
    world.set_policy(policy.clone()).await;
    retry_after(&world, &admin, "POST /funnel/enable", json!({"allow": ["tag:web"]}), world.set_policy(policy)).await;
    let view = world.cluster.view();
    assert_eq!((view.policy_version(), view.policy().unwrap().text.contains("funnel")), (3, false));
}

/// Sets up email, and returns the ID of a member's pending access request.
async fn access_request(world: &World) -> u64 {
    world.ok("POST", "/user", json!({"name": "alice", "email": "alice@example.com"})).await;
    world.set_access(UserId(1), Role::Member, false).await;
    world.set_policy(json!({"groups": {"group:ops": []}, "grants": []})).await;
    // No task delivers the queue in these tests.
    let server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let values = json!({
        "smtp.host": "127.0.0.1",
        "smtp.port": server.local_addr().unwrap().port(),
        "smtp.from": "vpn@example.com",
        "access_requests.groups": ["group:ops"],
    });
    world.ok("PATCH", "/settings", json!({"values": values})).await;
    let alice = world.session_of(UserId(1)).await.unwrap();
    let body = json!({"group": "group:ops", "reason": "incident", "duration": "1h"});
    retry_after(world, &alice, "POST /account/access", body, async {}).await;
    quorumscale_state::people::person(&world.cluster.view(), UserId(1)).requests[0].id
}

/// Waits for the first notice, which is queued in the background, and returns the subjects of all that arrive with it.
async fn queued_subjects(world: &World) -> Vec<String> {
    let subjects = || -> Vec<String> {
        outbox::waiting(&world.cluster.view()).map(|email| email.message.subject.clone()).collect()
    };
    let queued = async {
        while subjects().is_empty() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(30), queued).await.unwrap();
    tokio::time::sleep(Duration::from_millis(200)).await;
    subjects()
}

#[tokio::test]
async fn retried_approval_of_an_access_request_sends_no_second_email() {
    let world = World::new();
    let (id, admin) = (access_request(&world).await, world.api_key(json!({})).await);
    let queued = async { _ = queued_subjects(&world).await };
    retry_after(&world, &admin, &format!("POST /access/{id}/approve"), Value::Null, queued).await;
    assert_eq!(queued_subjects(&world).await.len(), 1);
}

#[tokio::test]
async fn retry_without_a_stored_response_sends_no_second_email() {
    let world = World::new();
    let id = access_request(&world).await;
    let admin = quorumscale_admin::auth::Principal::with_socket(world.cluster.id(), None);
    let idempotency_key = Some(quorumscale_state::request_key("key", "digest"));
    let ctx = quorumscale_cluster::WriteContext { idempotency_key, origin: None };
    for _ in 0..2 {
        quorumscale_admin::access::close(&world.options, &admin, ctx.clone(), id).await.unwrap();
        assert_eq!(queued_subjects(&world).await, ["Your access to group:ops was rejected"]);
    }
}

#[tokio::test]
async fn response_is_withheld_after_the_caller_loses_a_tag() {
    let world = World::new();
    let (api, admin) = (world.network(), world.api_key(json!({})).await);
    world.set_policy(json!({"tagOwners": {"tag:ci": [], "tag:db": ["tag:ci"]}})).await;
    let client = json!({"keyType": "client", "scopes": ["auth_keys"], "tags": ["tag:ci"]});
    let client = admin.ok(&api, "POST", KEYS, client).await;
    let caller = token(&api, &text(&client, "/key")).await.unwrap();
    let (line, body) = (format!("POST {KEYS}"), json!({"capabilities": {"devices": {"create": {"tags": ["tag:db"]}}}}));
    retry_after(&world, &caller, &line, body.clone(), async {}).await;

    world.set_policy(json!({"tagOwners": {"tag:ci": [], "tag:db": []}})).await;
    let refused = attempt(&world, &caller, &line, &body).await;
    assert!(refused.status == 403 && !refused.text.contains("hskey-"), "{}", refused.text);
    admin.ok(&api, "DELETE", &format!("{KEYS}/{}", text(&client, "/id")), Value::Null).await;
    assert_eq!(attempt(&world, &caller, &line, &body).await.status, 401);
}

#[tokio::test]
async fn retry_without_a_stored_response_gets_the_same_secret() {
    let world = World::new();
    let key = quorumscale_state::request_key("key", "digest");
    let create = async || {
        let ctx = quorumscale_cluster::WriteContext { idempotency_key: Some(key.clone()), origin: None };
        let alice = Owner::User(UserId(1));
        let command = move |key: &quorumscale_operations::secret::NewKey| Command::CreatePreAuthKey {
            prefix: key.prefix.clone(),
            hash: key.hash(),
            owner: alice.clone(),
            reusable: false,
            ephemeral: false,
            expiration: None,
            note: Default::default(),
            preapproved: false,
        };
        let created = quorumscale_operations::secret::NewKey::create(&world.cluster, "hskey-auth-", ctx, command).await;
        created.unwrap().0.text()
    };
    world.user("alice").await;
    assert_eq!(create().await, create().await);
    assert_eq!(world.cluster.view().pre_auth_keys().count(), 1);
}

#[tokio::test]
async fn failed_request_can_be_sent_again() {
    let world = World::new();
    let admin = world.api_key(json!({})).await;
    assert_eq!(attempt(&world, &admin, "DELETE /user/1", &Value::Null).await.status, 404);
    world.user("alice").await;
    assert_eq!(attempt(&world, &admin, "DELETE /user/1", &Value::Null).await.status, 200);
}

#[tokio::test]
async fn oversized_body_gets_the_operations_own_error() {
    let world = World::new();
    let body = " ".repeat(quorumscale_api::declarations::MAX_POLICY_BODY + 1);
    let request = request("POST", "/user").header("idempotency-key", "k").body(body.into()).unwrap();
    let (status, message) = send(&world.api, request).await.problem();
    assert!(status == 413 && message.contains("1048576"), "{message}");
}
