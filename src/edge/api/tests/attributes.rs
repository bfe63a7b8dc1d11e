//! Posture attributes in both API versions.

use super::callers::{text, token};
use super::v2::Client;
use super::*;

const BATCH: &str = "/tailnet/-/device-attributes";
const LATER: &str = "2099-01-02T03:04:05Z";

/// Returns a client for a tailnet with the nodes 1 and 2.
async fn client() -> Client {
    let client = Client::new().await;
    let alice = client.world.user("alice").await;
    for name in ["laptop", "phone"] {
        client.world.join(name, Owner::User(alice)).await;
    }
    let policy = r#"{"attrConfig": {"custom:typed": {"type": "bool"}}}"#;
    client.world.ok("PUT", "/policy", json!({"policy": policy})).await;
    client
}

#[tokio::test]
async fn both_versions_share_attributes() {
    let client = client().await;
    let from_go = json!({"value": 87, "expiry": "0001-01-01T00:00:00Z", "comment": ""});
    client.ok("POST", "/device/1/attributes/custom%3Ascore", from_go).await;
    let grant = json!({"value": true, "expiry": LATER, "comment": "INC-7"});
    let listed = client.world.ok("PUT", "/node/1/attributes/custom:oncall", grant).await;
    let first = &listed["attributes"][0];
    assert_eq!(
        json!([first["name"], first["value"], first["expiry"], first["comment"], first["setByNode"]]),
        json!(["custom:oncall", true, LATER, "INC-7", false])
    );
    let attributes = json!({"custom:oncall": true, "custom:score": 87, "node:os": "linux", "node:tsAutoUpdate": false});
    assert_eq!(
        client.ok("GET", "/device/1/attributes", Value::Null).await,
        json!({"attributes": attributes, "expiries": {"custom:oncall": LATER}})
    );
    for _ in 0..2 {
        client.ok("DELETE", "/device/1/attributes/custom:oncall", Value::Null).await;
    }
    let (status, message) = client.world.error("DELETE", "/node/1/attributes/custom:oncall", Value::Null).await;
    assert!(status == 404 && message.contains("has no attribute custom:oncall"), "{message}");
}

#[tokio::test]
async fn retry_survives_a_policy_change() {
    let world = client().await.world;
    world.ok("PUT", "/node/1/attributes/custom:a", json!({"value": "x"})).await;
    for policy in ["{}", "{} // again"] {
        let delete = request("DELETE", "/node/1/attributes/custom:a").header("idempotency-key", "once");
        let response = send(&world.api, delete.body(Body::empty()).unwrap()).await;
        assert_eq!(response.status, 200, "{}", response.text);
        world.ok("PUT", "/policy", json!({"policy": policy})).await;
    }
}

#[tokio::test]
async fn batch_sets_and_deletes() {
    let client = client().await;
    let nodes = json!({"1": {"custom:a": {"value": "x", "expiry": LATER}, "custom:b": 1}, "2": {"custom:a": "y"}});
    client.ok("PATCH", BATCH, json!({"nodes": nodes, "comment": "sync"})).await;
    client.ok("PATCH", BATCH, json!({"nodes": {"1": {"custom:b": null}}})).await;
    let first = client.ok("GET", "/device/1/attributes", Value::Null).await;
    assert_eq!((first["attributes"].get("custom:b"), &first["expiries"]), (None, &json!({"custom:a": LATER})));
    assert_eq!(client.ok("GET", "/device/2/attributes", Value::Null).await["attributes"]["custom:a"], "y");
}

#[tokio::test]
async fn invalid_request_changes_nothing() {
    let client = client().await;
    let one = |key: &str, body: Value| ("POST", format!("/device/1/attributes/{key}"), body);
    let batch =
        |id: &str, changes: Value| ("PATCH", BATCH.to_owned(), json!({"nodes": {"1": {"custom:a": 1}, id: changes}}));
    let many: Value = (0..5000).map(|n| (format!("custom:n{n}"), json!(1))).collect();
    for ((method, path, body), status, expected) in [
        (one("node:os", json!({"value": "macos"})), 400, "must start with \"custom:\""),
        (one("custom:a", json!({})), 422, "required property value"),
        (one("custom:a", json!({"value": 0.5})), 422, "must be an integer"),
        (one("custom:a", json!({"value": [1]})), 422, "must be a string, an integer, true or false"),
        (one("custom:a", json!({"value": 1, "expiry": "2020-01-01T00:00:00Z"})), 409, "is in the past"),
        (one("custom:a", json!({"value": 1, "comment": "a\nb"})), 400, "a single line"),
        (one("custom:typed", json!({"value": "true"})), 409, "has the type \"bool\""),
        (batch("9", json!({"custom:a": 1})), 404, "no node has ID 9"),
        (batch("x", json!({})), 404, "device not found"),
        (batch("01", json!({})), 400, "listed twice"),
        (batch("2", json!({"custom:a": {"value": 1, "expires": LATER}})), 422, "unknown field `expires`"),
        (batch("2", many), 400, "the limit is 5000"),
    ] {
        let (actual, message) = client.error(method, &path, &body.to_string()).await;
        assert!(actual == status && message.contains(expected), "{path}: {actual} {message}");
    }
    assert_eq!(client.world.cluster.view().posture_attributes(NodeId(1)).count(), 0);
}

#[tokio::test]
async fn attributes_have_their_own_scope() {
    let client = client().await;
    for (scope, statuses) in [
        ("devices:posture_attributes", [200, 200]),
        ("devices:posture_attributes:read", [200, 403]),
        ("devices:core:read", [403, 403]),
    ] {
        let created = client.ok("POST", "/tailnet/-/keys", json!({"keyType": "client", "scopes": [scope]})).await;
        let token = token(&client.api, &text(&created, "/key")).await.unwrap();
        let read = token.call(&client.api, "GET", "/api/v2/device/1/attributes", Value::Null).await;
        let write = token.call(&client.api, "POST", "/api/v2/device/1/attributes/custom:a", json!({"value": 1})).await;
        assert_eq!([read.status.as_u16(), write.status.as_u16()], statuses, "{scope}");
    }
    let member = client.world.session_of(UserId(1)).await.unwrap();
    let own = member.call(&client.api, "PUT", "/node/1/attributes/custom:a", json!({"value": 2})).await;
    assert_eq!(own.status, 403, "a member should not be able to grant access to their own node");
}
