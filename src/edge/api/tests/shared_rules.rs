//! The rules that every operation gets without asking for them: limits, members' ownership and typed audit entries.

use super::callers::{Secret, text};
use super::*;
use axum::body::Bytes;
use futures::FutureExt;
use quorumscale_api::declarations::EXPENSIVE;
use quorumscale_cluster::WriteError;
use quorumscale_state::{Credential, Origin, Refused, Role};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

type BodySender = mpsc::Sender<Result<Bytes, std::convert::Infallible>>;

/// Starts a request, and returns once its handler waits for the rest of the body.
async fn start_upload(api: &Router, secret: &Secret, path: &str) -> (BodySender, JoinHandle<TestResponse>) {
    let (sender, chunks) = mpsc::channel(1);
    let body = Body::from_stream(tokio_stream::wrappers::ReceiverStream::new(chunks));
    let (api, request) = (api.clone(), secret.request("POST", path).body(body).unwrap());
    let response = tokio::spawn(async move { send(&api, request).await });
    for chunk in ["{", " "] {
        sender.send(Ok(chunk.into())).await.unwrap();
    }
    (sender, response)
}

#[tokio::test]
async fn busy_principal_delays_only_its_own_expensive_requests() {
    let world = World::new();
    let (api, busy, other) = (world.network(), world.api_key(json!({})).await, world.api_key(json!({})).await);
    let mut uploads = Vec::new();
    for _ in 0..EXPENSIVE.concurrent {
        uploads.push(start_upload(&api, &busy, "/import").await);
    }
    let mut next = busy.call(&api, "POST", "/import", Value::Null).boxed();
    assert!(tokio::time::timeout(Duration::from_millis(200), &mut next).await.is_err(), "the request should wait");
    assert_eq!(other.call(&api, "POST", "/import", Value::Null).await.status.as_u16() / 100, 4);
    busy.ok(&api, "GET", "/user", Value::Null).await;

    world.cluster.write(Command::ExpireApiKey { id: quorumscale_state::ApiKeyId(1) }).await.unwrap();
    drop(uploads);
    assert_eq!(next.await.status, 401, "a request that waited should not outlive its key");
}

#[tokio::test]
async fn route_that_is_not_declared_is_not_served() {
    let open = || axum::routing::post(async || "served");
    let routes =
        Router::new().route("/api/v1/forgotten", open()).route(quorumscale_api::declarations::SIGN_IN_PATH, open());
    let api = quorumscale_api::declarations::limit_by_address(routes);
    for (path, status) in [("/forgotten", 404), ("/console/signin", 200)] {
        assert_eq!(send(&api, request("POST", path).body(Body::empty()).unwrap()).await.status, status);
    }
}

#[tokio::test]
async fn member_cannot_write_a_feature_edit_about_another_user() {
    use quorumscale_state::people::{PeopleEdit, access::AccessEdit};
    let world = World::new();
    let (alice, bob) = (world.user("alice").await, world.user("bob").await);
    world.session_of(alice).await.unwrap();
    let session = world.cluster.view().console_sessions().next().unwrap().id.clone();
    let credential = quorumscale_state::Credential::Session(session, quorumscale_state::Role::Member);
    for edit in [
        PeopleEdit::Merge { from: bob, into: alice },
        PeopleEdit::Access(AccessEdit::SetEndDate { user: bob, end: None }),
    ] {
        let write = world
            .cluster
            .acting_as(credential.clone())
            .submit(Default::default(), quorumscale_state::Command::People(edit))
            .await;
        let refusal = write.unwrap_err().to_string();
        assert!(refusal.contains("members can only change their own"), "{refusal}");
    }
}

#[tokio::test]
async fn member_cannot_expire_a_node_that_was_tagged_during_the_request() {
    let world = World::new();
    let alice = world.user("alice").await;
    world.policy().await;
    let node = world.join("laptop", Owner::User(alice)).await;
    let (api, session) = (world.network(), world.session_of(alice).await.unwrap());
    let (body, response) = start_upload(&api, &session, "/node/1/expire").await;
    world.ok("POST", "/node/1/tags", json!({"tags": ["tag:web"]})).await;
    body.send(Ok("}".into())).await.unwrap();
    drop(body);
    let (status, message) = response.await.unwrap().problem();
    assert!(status == 409 && message.contains("members can only change their own nodes"), "{status} {message}");
    assert!(!world.cluster.view().node(node).unwrap().is_expired(Time::now()));
}

#[tokio::test]
async fn member_cannot_write_other_commands_through_any_handler() {
    let world = World::new();
    let (alice, bob) = (world.user("alice").await, world.user("bob").await);
    let (own, other) = (world.join("a", Owner::User(alice)).await, world.join("b", Owner::User(bob)).await);
    world.session_of(alice).await.unwrap();
    let credential =
        Credential::Session(world.cluster.view().console_sessions().next().unwrap().id.clone(), Role::Member);
    let write = async |command| {
        world.cluster.acting_as(credential.clone()).submit(Origin::new("alice", "192.0.2.1").into(), command).await
    };
    for command in [
        Command::DeleteNode { id: other },
        Command::RenameNode { id: other, given_name: "mine".into() },
        Command::SetNodeApproval { id: own, approved: true },
        Command::SetUserDisabled { user: bob, disabled: true },
    ] {
        let result = write(command.clone()).await;
        assert!(matches!(result, Err(WriteError::Refused(Refused::Conflict(_)))), "{command:?}: {result:?}");
    }
    write(Command::DeleteNode { id: own }).await.unwrap();
}

#[tokio::test]
async fn audit_entries_have_the_changes_of_every_kind_of_resource() {
    let world = World::new();
    let user = world.user("alice").await;
    world.join("laptop", Owner::User(user)).await;
    for (method, path, body, expected) in [
        ("PUT", "/policy", json!({"policy": "{}"}), json!(["policy", "version", null, 1])),
        ("POST", "/preauthkey", json!({"user": "1", "reusable": true}), json!(["authkey:2", "reusable", null, true])),
        ("POST", "/apikey", json!({"role": "auditor"}), json!(["apikey:1", "role", null, "auditor"])),
        ("DELETE", "/apikey/?id=1", Value::Null, json!(["apikey:1", "role", "auditor", null])),
        (
            "POST",
            "/services",
            json!({"name": "svc:db", "ports": ["tcp:1"], "comment": "x"}),
            json!(["svc:db", "comment", null, "x"]),
        ),
        ("POST", "/node/1/rename/desk", Value::Null, json!(["node:1", "name", "laptop", "desk"])),
    ] {
        world.ok(method, path, body).await;
        let entry = world.ok("GET", "/audit?limit=1", Value::Null).await;
        let changes = entry["records"][0]["changes"].as_array().unwrap();
        let row = |change: &Value| json!([text(change, "/target"), change["field"], change["before"], change["after"]]);
        assert!(changes.iter().any(|change| row(change) == expected), "{path}: {changes:?}");
    }
}

#[tokio::test]
async fn history_of_a_node_includes_entries_that_do_not_name_it() {
    let world = World::new();
    world.join("laptop", Owner::User(world.user("alice").await)).await;
    world.ok("DELETE", "/user/1?withNodes=true", Value::Null).await;
    world.ok("POST", "/trash/restore", json!({"targets": ["user:1"]})).await;
    let history = world.ok("GET", "/audit?resource=node:1", Value::Null).await;
    let actions: Vec<_> = history["records"].as_array().unwrap().iter().map(|entry| text(entry, "/action")).collect();
    assert_eq!(actions, ["trash.restore", "user.delete"]);
}
