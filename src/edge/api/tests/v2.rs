//! `/api/v2`, as used by Tailscale's Go client and Terraform provider.

mod acl;
mod devices;
mod dns;
mod dns_values;
mod guard;
mod programs;
mod settings;
mod users;

use super::*;
use base64::Engine;

/// A client of the network API that authenticates as Tailscale's clients do.
pub struct Client {
    pub world: World,
    pub api: Router,
    pub authorization: String,
}

impl Client {
    pub async fn new() -> Self {
        let world = World::new();
        let key = world.ok("POST", "/apikey", json!({})).await["apiKey"].as_str().unwrap().to_owned();
        let basic = base64::engine::general_purpose::STANDARD.encode(format!("{key}:"));
        Self { api: world.network(), world, authorization: format!("Basic {basic}") }
    }

    /// Returns a client that uses a different key or token.
    pub fn with(&self, key: &str) -> Self {
        let world = self.world.clone();
        Self { world, api: self.api.clone(), authorization: format!("Bearer {key}") }
    }

    pub async fn call(&self, method: &str, path: &str, headers: &[(&str, &str)], body: &str) -> TestResponse {
        let mut request = Request::builder().method(method).uri(format!("/api/v2{path}"));
        request = request.header("authorization", &self.authorization).header("accept", "application/json");
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        send(&self.api, request.body(body.to_owned().into()).unwrap()).await
    }

    pub async fn ok(&self, method: &str, path: &str, body: Value) -> Value {
        let text = if body.is_null() { String::new() } else { body.to_string() };
        let response = self.call(method, path, &[], &text).await;
        assert_eq!(response.status, StatusCode::OK, "{method} {path}: {}", response.text);
        response.json()
    }

    /// Returns the status and message from the error fields that Tailscale's clients read.
    pub async fn error(&self, method: &str, path: &str, body: &str) -> (u64, String) {
        let problem = self.call(method, path, &[], body).await.json();
        (problem["status"].as_u64().unwrap(), problem["message"].as_str().unwrap().to_owned())
    }
}

#[tokio::test]
async fn device_json_mirrors_node() {
    let client = Client::new().await;
    let alice = client.world.user("alice").await;
    let id = client.world.join("laptop", Owner::User(alice)).await;
    client.world.come_online(id, &["10.0.0.0/8"]).await;
    let listed = client.ok("GET", "/tailnet/-/devices", Value::Null).await["devices"][0].clone();
    assert_eq!(client.ok("GET", "/device/1", Value::Null).await, listed);
    for (name, value) in [
        ("id", json!("1")),
        ("nodeId", json!("1")),
        ("name", json!("laptop.example.com")),
        ("connectedToControl", json!(true)),
        ("user", json!("alice")),
        ("addresses", json!(["100.64.0.1", "fd7a:115c:a1e0::1"])),
        ("authorized", json!(true)),
        ("keyExpiryDisabled", json!(true)),
        ("os", json!("linux")),
        ("lastSeen", Value::Null),
        ("enabledRoutes", Value::Null),
    ] {
        assert_eq!(listed[name], value, "{name}");
    }
    let all = client.ok("GET", "/device/1?fields=all", Value::Null).await;
    assert_eq!((&all["advertisedRoutes"], &all["enabledRoutes"]), (&json!(["10.0.0.0/8"]), &json!([])));
}

#[tokio::test]
async fn terraform_device_updates() {
    let client = Client::new().await;
    let alice = client.world.user("alice").await;
    client.world.join("laptop", Owner::User(alice)).await;
    client.world.policy().await;
    client.world.ok("POST", "/node/1/expire", json!({"expiry": "2099-01-02T03:04:05Z"})).await;
    assert_eq!(client.ok("POST", "/device/1/authorized", json!({"authorized": true})).await, json!({}));
    client.ok("POST", "/device/1/name", json!({"name": "desk"})).await;
    client.ok("POST", "/device/1/key", json!({"keyExpiryDisabled": false})).await;
    assert_eq!(client.ok("GET", "/device/1", Value::Null).await["expires"], "2099-01-02T03:04:05Z");
    client.ok("POST", "/device/1/key", json!({"keyExpiryDisabled": true})).await;
    client.ok("POST", "/device/1/tags", json!({"tags": ["tag:web"]})).await;
    client.ok("POST", "/device/1/tags", json!({"tags": null})).await;
    let routes = client.ok("POST", "/device/1/routes", json!({"routes": ["10.0.0.0/8"]})).await;
    assert_eq!(routes, json!({"advertisedRoutes": [], "enabledRoutes": ["10.0.0.0/8"]}));
    assert_eq!(client.ok("GET", "/device/1/routes", Value::Null).await, routes);
    let device = client.ok("GET", "/device/1", Value::Null).await;
    let seen = (&device["name"], &device["tags"], &device["keyExpiryDisabled"]);
    assert_eq!(seen, (&json!("desk.example.com"), &json!(["tag:web"]), &json!(true)));
    client.ok("POST", "/device/1/authorized", json!({"authorized": false})).await;
    assert_eq!(client.ok("GET", "/device/1", Value::Null).await["authorized"], false);
    client.ok("DELETE", "/device/1", Value::Null).await;
    for id in ["1", "x"] {
        let missing = (404, format!("device not found: no device has the ID {id:?}"));
        assert_eq!(client.error("GET", &format!("/device/{id}"), "").await, missing);
    }
}

#[tokio::test]
async fn user_includes_device_count() {
    let client = Client::new().await;
    let alice = client.world.user("alice").await;
    let id = client.world.join("laptop", Owner::User(alice)).await;
    client.world.come_online(id, &[]).await;
    let listed = client.ok("GET", "/tailnet/-/users", Value::Null).await["users"][0].clone();
    assert_eq!(client.ok("GET", "/users/1", Value::Null).await, listed);
    let seen = (&listed["loginName"], &listed["deviceCount"], &listed["currentlyConnected"], &listed["type"]);
    assert_eq!(seen, (&json!("alice"), &json!(1), &json!(true), &json!("member")));
    assert_eq!(client.ok("GET", "/tailnet/-/users?role=owner", Value::Null).await, json!({"users": []}));
    assert_eq!(client.error("GET", "/users/9", "").await, (404, "user not found".into()));
}

#[tokio::test]
async fn users_have_their_role_and_status() {
    let client = Client::new().await;
    client.world.user("alice").await;
    let bob = client.world.user("bob").await;
    client.world.ok("PUT", "/roles/1", json!({"role": "admin"})).await;
    client.world.cluster.write(Command::SetUserDisabled { user: bob, disabled: true }).await.unwrap();
    let (alice, bob) = ("alice admin active", "bob member suspended");
    for (query, expected) in [
        ("", &[alice, bob][..]),
        ("role=all&type=all", &[alice, bob]),
        ("role=admin&type=member", &[alice]),
        ("role=member", &[bob]),
        ("type=shared", &[]),
    ] {
        let list = client.ok("GET", &format!("/tailnet/-/users?{query}"), Value::Null).await;
        let describe =
            |user: &Value| ["loginName", "role", "status"].map(|name| user[name].as_str().unwrap()).join(" ");
        assert_eq!(list["users"].as_array().unwrap().iter().map(describe).collect::<Vec<_>>(), expected, "{query}");
    }
    for query in ["role=root", "type=guest"] {
        assert_eq!(client.error("GET", &format!("/tailnet/-/users?{query}"), "").await.0, 422, "{query}");
    }
}

#[tokio::test]
async fn v2_enforces_same_permissions() {
    let client = Client::new().await;
    let key = client.world.ok("POST", "/apikey", json!({"role": "read-only"})).await["apiKey"].clone();
    let reader = Client { authorization: format!("Bearer {}", key.as_str().unwrap()), ..client };
    reader.ok("GET", "/tailnet/-/devices", Value::Null).await;
    assert_eq!(reader.error("DELETE", "/device/1", "").await.0, 403);
    assert_eq!(reader.error("POST", "/tailnet/-/acl", "{}").await.0, 403);
    let unauthenticated = Client { authorization: "Basic eDo=".into(), ..reader };
    assert_eq!(unauthenticated.error("GET", "/tailnet/-/devices", "").await.0, 401);
}
