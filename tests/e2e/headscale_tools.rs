//! Third-party tools written for Headscale work against every replica. The requests, and the response fields and types
//! that the tools rely on, were determined from their source code.

use crate::support::{Cluster, Reply, request};
use serde_json::{Value, json};

/// A simulated tool that calls one replica with an API key.
struct Tool {
    url: String,
    key: String,
    /// Headers to send in addition to the API key.
    headers: Vec<(&'static str, String)>,
}

impl Tool {
    async fn send(&self, method: &str, path: &str, body: &Value) -> Reply {
        let authorization = format!("Bearer {}", self.key);
        let mut headers = vec![("authorization", authorization.as_str()), ("accept", "application/json")];
        headers.extend(self.headers.iter().map(|(name, value)| (*name, value.as_str())));
        let body = if body.is_null() { String::new() } else { body.to_string() };
        let reply = request(method, &format!("{}{path}", self.url), &headers, body.as_bytes()).await;
        reply.unwrap_or_else(|error| panic!("{method} {path}: {error}"))
    }

    /// Sends a request that must succeed and return the fields in `schema`.
    async fn call(&self, method: &str, path: &str, body: Value, schema: &Value) -> Value {
        let reply = self.send(method, path, &body).await;
        assert_eq!(reply.status, 200, "{}: {method} {path} {body}: {}", self.url, reply.body);
        let response = reply.json();
        if let Some(missing) = missing(&response, schema, "") {
            panic!("{method} {path}: {missing}: {response:#}");
        }
        response
    }

    /// Sends a request that must fail with `status`, and returns the message that the tool would display.
    async fn expect_error(&self, method: &str, path: &str, body: Value, status: u16) -> String {
        let reply = self.send(method, path, &body).await;
        assert_eq!(reply.status, status, "{method} {path}: {}", reply.body);
        assert_eq!(reply.header("content-type"), "application/json", "generated clients accept only this content type");
        let problem = reply.json();
        assert!(problem["code"].is_u64(), "tools recognize Headscale 0.29 errors by `code`: {problem}");
        problem["message"].as_str().expect("an error message").to_owned()
    }

    /// Creates a pending registration and returns its auth ID.
    async fn create_pending(&self, user: &str, name: &str) -> String {
        let key = format!("hskey-authreq-{}", hex::encode(rand::random::<[u8; 12]>()));
        let body = json!({"user": user, "key": key, "name": name, "routes": ["10.0.0.0/8", "10.9.0.0/16"]});
        self.call("POST", "/api/v1/debug/node", body, &json!({"node": {"name": "text"}})).await;
        key
    }
}

/// Describes the first mismatch between a response and `schema`. The types are `id` (digits), `time` (RFC
/// 3339), `text`, `texts` and `flag`, and a trailing `?` allows null. A list must be nonempty, and every item must
/// match.
fn missing(response: &Value, schema: &Value, path: &str) -> Option<String> {
    match schema {
        Value::Object(fields) => {
            fields.iter().find_map(|(name, schema)| missing(&response[name], schema, &format!("{path}.{name}")))
        }
        Value::Array(item) => match response.as_array() {
            Some(items) if !items.is_empty() => items.iter().find_map(|one| missing(one, &item[0], path)),
            _ => Some(format!("{path} should be a nonempty list")),
        },
        kind => {
            let kind = kind.as_str().unwrap_or_default();
            let text = response.as_str().unwrap_or_default();
            let fits = match kind.trim_end_matches('?') {
                "text" => response.is_string(),
                "id" => text.parse::<u64>().is_ok(),
                "time" => text.parse::<jiff::Timestamp>().is_ok(),
                "flag" => response.is_boolean(),
                "texts" => response.as_array().is_some_and(|items| items.iter().all(Value::is_string)),
                other => panic!("unknown type {other}"),
            };
            // These tools treat a missing field as null.
            let is_absent = response.is_null() && kind.ends_with('?');
            (!fits && !is_absent).then(|| format!("{path} should have the type {kind}"))
        }
    }
}

fn user() -> Value {
    json!({"id": "id", "name": "text", "createdAt": "time", "displayName": "text", "email": "text",
           "providerId": "text", "provider": "text", "profilePicUrl": "text"})
}

fn node() -> Value {
    json!({"id": "id", "machineKey": "text", "nodeKey": "text", "discoKey": "text", "ipAddresses": ["text"],
           "name": "text", "givenName": "text", "user": user(), "lastSeen": "time?", "expiry": "time?",
           "createdAt": "time", "registerMethod": "text", "online": "flag", "tags": "texts",
           "approvedRoutes": "texts", "availableRoutes": "texts", "subnetRoutes": "texts"})
}

fn pre_auth_key() -> Value {
    json!({"id": "id", "key": "text", "reusable": "flag", "ephemeral": "flag", "used": "flag", "expiration": "time",
           "createdAt": "time", "aclTags": "texts"})
}

async fn on_each_replica(test: impl AsyncFn(&Cluster, u64)) {
    let cluster = Cluster::start(3).await;
    for id in 1..=3 {
        test(&cluster, id).await;
    }
}

fn create_api_key(cluster: &Cluster, id: u64) -> String {
    cluster.ok(id, &["apikeys", "create"])
}

/// Mirrors github.com/tale/headplane 0.7 (`app/server/headscale/api` and `app/routes`).
#[tokio::test(flavor = "multi_thread")]
async fn headplane_api_calls_work() {
    on_each_replica(async |cluster, id| {
        let (url, key) = (cluster.url(id), create_api_key(cluster, id));
        let tool = Tool {
            url,
            key,
            headers: vec![("content-type", "application/json".into()), ("user-agent", "Headplane/0.7.0".into())],
        };
        let none = Value::Null;

        // Headplane detects features from a `MAJOR.MINOR.PATCH` version. Tags have been a single list since 0.28.
        let version = tool.call("GET", "/version", none.clone(), &json!({"version": "text"})).await;
        let version =
            version["version"].as_str().expect("a string").split(['-', '+']).next().expect("a part").to_owned();
        let parts: Vec<u32> = version.split('.').map(|part| part.parse().expect("a number")).collect();
        assert!(parts.len() == 3 && (parts[0], parts[1]) >= (0, 28), "{version}");
        assert_eq!(tool.send("GET", "/health", &none).await.status, 200);

        // At login, Headplane looks up the expiry of its API key.
        let keys = json!({"apiKeys": [{"prefix": "text", "expiration": "time"}]});
        let keys = tool.call("GET", "/api/v1/apikey", none.clone(), &keys).await;
        let is_own = |key: &Value| tool.key.starts_with(&key["prefix"].as_str().expect("a string").replace('*', ""));
        assert!(keys["apiKeys"].as_array().expect("a list").iter().any(is_own), "{keys}");

        let name = format!("plane{id}");
        let created = json!({"name": name, "email": "", "displayName": "Plane"});
        let created = tool.call("POST", "/api/v1/user", created, &json!({"user": user()})).await;
        let user_id = created["user"]["id"].as_str().expect("an id").to_owned();
        tool.call("GET", "/api/v1/user", none.clone(), &json!({"users": [user()]})).await;
        tool.call("GET", &format!("/api/v1/user?id={user_id}"), none.clone(), &json!({"users": [user()]})).await;

        let key = json!({"user": user_id, "ephemeral": false, "reusable": true, "expiration": null});
        let key = tool.call("POST", "/api/v1/preauthkey", key, &json!({"preAuthKey": pre_auth_key()})).await;
        tool.call("GET", "/api/v1/preauthkey", none.clone(), &json!({"preAuthKeys": [pre_auth_key()]})).await;
        let expire = json!({"id": key["preAuthKey"]["id"]});
        tool.call("POST", "/api/v1/preauthkey/expire", expire, &json!({})).await;

        // Headplane sends the parameters in both the query and the body.
        let key = tool.create_pending(&name, &name).await;
        let path = format!("/api/v1/node/register?user={name}&key={key}");
        let joined = tool.call("POST", &path, json!({"user": name, "key": key}), &json!({"node": node()})).await;
        let path = format!("/api/v1/node/{}", joined["node"]["id"].as_str().expect("an id"));
        tool.call("GET", "/api/v1/node", none.clone(), &json!({"nodes": [node()]})).await;
        tool.call("GET", &path, none.clone(), &json!({"node": node()})).await;
        tool.call("POST", &format!("{path}/approve_routes"), json!({"routes": ["10.0.0.0/8"]}), &json!({})).await;
        tool.call("POST", &format!("{path}/rename/{name}-x"), none.clone(), &json!({})).await;
        tool.call("POST", &format!("{path}/expire"), none.clone(), &json!({})).await;

        // Headplane distinguishes these errors by status or by message text.
        if id == 1 {
            let text = tool.expect_error("GET", "/api/v1/policy", none.clone(), 404).await;
            assert!(text.contains("acl policy not found"), "{text}");
        }
        let text = tool.expect_error("PUT", "/api/v1/policy", json!({"policy": "{"}), 409).await;
        assert!(text.contains("parsing HuJSON:"), "{text}");
        let text = tool.expect_error("PUT", "/api/v1/policy", json!({"policy": r#"{"acl": []}"#}), 409).await;
        assert!(
            text.contains("parsing policy from bytes: unknown field"),
            "Headplane shows this next to its editor: {text}"
        );
        let tags = json!({"tags": ["tag:unheard-of"]});
        let text = tool.expect_error("POST", &format!("{path}/tags"), tags, 400).await;
        assert!(text.contains("tag:unheard-of"), "{text}");
        let policy = json!({"policy": r#"{"tagOwners": {"tag:plane": []}}"#});
        let schema = json!({"policy": "text", "updatedAt": "time"});
        tool.call("PUT", "/api/v1/policy", policy, &schema).await;
        tool.call("GET", "/api/v1/policy", none.clone(), &schema).await;
        tool.call("POST", &format!("{path}/tags"), json!({"tags": ["tag:plane"]}), &json!({})).await;

        tool.call("DELETE", &path, none.clone(), &json!({})).await;
        tool.call("POST", &format!("/api/v1/user/{user_id}/rename/{name}.x"), none.clone(), &json!({})).await;
        tool.call("DELETE", &format!("/api/v1/user/{user_id}"), none, &json!({})).await;
        let unauthenticated = Tool { key: "hskey-api-x".into(), ..tool };
        unauthenticated.expect_error("GET", "/api/v1/apikey", Value::Null, 401).await;
    })
    .await;
}

/// Mirrors github.com/GoodiesHQ/headscale-admin 0.26 (`src/lib/common/api`), which runs in the browser and never sets a
/// JSON content type. github.com/gurucomputing/headscale-ui makes a subset of these calls.
#[tokio::test(flavor = "multi_thread")]
async fn headscale_admin_api_calls_work() {
    on_each_replica(async |cluster, id| {
        let (url, key) = (cluster.url(id), create_api_key(cluster, id));
        let headers = vec![("content-type", "text/plain;charset=UTF-8".into()), ("origin", url.clone())];
        let mut tool = Tool { url, key, headers };
        let (none, empty) = (Value::Null, json!({}));
        // Up to 0.27, tags were in three fields. The nodes page stays empty if any of them is missing.
        let mut node = node();
        for name in ["forcedTags", "validTags", "invalidTags"] {
            node[name] = "texts".into();
        }

        // The tool rotates its API key, and passes the entire old key as the prefix.
        let created = json!({"expiration": "2099-01-02T03:04:05.678Z"});
        let new = tool.call("POST", "/api/v1/apikey", created, &json!({"apiKey": "text"})).await;
        tool.call("POST", "/api/v1/apikey/expire", json!({"prefix": tool.key}), &empty).await;
        tool.expect_error("GET", "/api/v1/user", none.clone(), 401).await;
        tool.key = new["apiKey"].as_str().expect("a string").into();
        let keys = json!({"apiKeys": [{"id": "id", "createdAt": "time", "prefix": "text", "expiration": "time"}]});
        tool.call("GET", "/api/v1/apikey", none.clone(), &keys).await;

        let name = format!("admin{id}");
        let created = tool.call("POST", "/api/v1/user", json!({"name": name}), &json!({"user": user()})).await;
        let user_id = created["user"]["id"].as_str().expect("an id").to_owned();
        for filter in ["".into(), format!("?id={user_id}"), format!("?name={name}")] {
            tool.call("GET", &format!("/api/v1/user{filter}"), none.clone(), &json!({"users": [user()]})).await;
        }

        // The tool lists the auth keys of each user and concatenates them.
        let key =
            json!({"user": user_id, "reusable": false, "ephemeral": false, "expiration": "2099-01-02T03:04:05.678Z"});
        tool.call("POST", "/api/v1/preauthkey", key, &json!({"preAuthKey": pre_auth_key()})).await;
        let path = format!("/api/v1/preauthkey?user={user_id}");
        let mut schema = pre_auth_key();
        schema["user"] = user();
        let keys = tool.call("GET", &path, none.clone(), &json!({"preAuthKeys": [schema]})).await;
        assert_eq!(keys["preAuthKeys"].as_array().map(Vec::len), Some(1), "expected only this user's key: {keys}");
        let expire = json!({"user": user_id, "key": keys["preAuthKeys"][0]["key"]});
        tool.call("POST", "/api/v1/preauthkey/expire", expire, &empty).await;
        let keys = tool.call("GET", &path, none.clone(), &json!({})).await;
        let end: jiff::Timestamp =
            keys["preAuthKeys"][0]["expiration"].as_str().expect("a string").parse().expect("a time");
        assert!(end < "2099-01-01T00:00:00Z".parse().expect("a time"), "the key should be expired: {keys}");

        let key = tool.create_pending(&name, &name).await;
        let path = format!("/api/v1/node/register?user={name}&key={key}");
        let joined = tool.call("POST", &path, empty.clone(), &json!({"node": node})).await;
        tool.call("GET", "/api/v1/node", none.clone(), &json!({"nodes": [node]})).await;
        let path = format!("/api/v1/node/{}", joined["node"]["id"].as_str().expect("an id"));
        let response = json!({"node": node});
        tool.call("POST", &format!("{path}/rename/{name}-x"), empty.clone(), &response).await;
        let routes = json!({"routes": ["10.0.0.0/8", "10.9.0.0/16"]});
        let approved = tool.call("POST", &format!("{path}/approve_routes"), routes.clone(), &response).await;
        assert_eq!(approved["node"]["approvedRoutes"], routes["routes"]);
        tool.call("POST", &format!("{path}/expire"), empty.clone(), &response).await;
        let policy = json!({"policy": r#"{"tagOwners": {"tag:admin": []}}"#});
        tool.call("PUT", "/api/v1/policy", policy, &json!({"policy": "text"})).await;
        tool.call("GET", "/api/v1/policy", none.clone(), &json!({"policy": "text"})).await;
        // The tool displays `message` from any response that has a `code`, regardless of the status.
        let text = tool.expect_error("PUT", "/api/v1/policy", json!({"policy": r#"{"acl": []}"#}), 409).await;
        assert!(text.contains("unknown field"), "{text}");
        let text = tool.expect_error("DELETE", &format!("/api/v1/user/{user_id}"), none.clone(), 409).await;
        assert!(text.contains("user not empty"), "{text}");
        let tagged = tool.call("POST", &format!("{path}/tags"), json!({"tags": ["tag:admin"]}), &response).await;
        assert_eq!(tagged["node"]["forcedTags"], json!(["tag:admin"]));
        let moved = tool.call("POST", &format!("{path}/user"), json!({"user": user_id}), &response).await;
        assert_eq!(moved["node"]["forcedTags"], json!([]));

        tool.call("DELETE", &path, none.clone(), &empty).await;
        tool.call("POST", &format!("/api/v1/user/{user_id}/rename/{name}.x"), empty.clone(), &json!({"user": user()}))
            .await;
        tool.call("DELETE", &format!("/api/v1/user/{user_id}"), none, &empty).await;
    })
    .await;
}

/// Covers the remaining calls of clients generated from Headscale 0.29's OpenAPI description (`gen/openapiv2`), such as
/// the one in github.com/awlsring/terraform-provider-headscale.
#[tokio::test(flavor = "multi_thread")]
async fn generated_client_api_calls_work() {
    on_each_replica(async |cluster, id| {
        let (url, key) = (cluster.url(id), create_api_key(cluster, id));
        let tool = Tool { url, key, headers: vec![("content-type", "application/json".into())] };
        let (none, empty) = (Value::Null, json!({}));
        tool.call("GET", "/api/v1/health", none.clone(), &json!({"databaseConnectivity": "flag"})).await;
        let name = format!("tf{id}");
        let email = format!("{name}@example.com");
        let created =
            json!({"name": name, "displayName": "T", "email": email, "pictureUrl": "https://example.com/t.png"});
        tool.call("POST", "/api/v1/user", created, &json!({"user": user()})).await;
        let path = format!("/api/v1/user?email={email}");
        tool.call("GET", &path, none.clone(), &json!({"users": [user()]})).await;

        let policy = json!({"policy": format!(r#"{{"tagOwners": {{"tag:tf": ["{name}@"]}}}}"#)});
        tool.call("POST", "/api/v1/policy/check", policy.clone(), &empty).await;
        tool.call("PUT", "/api/v1/policy", policy, &json!({"policy": "text", "updatedAt": "time"})).await;

        let login = tool.create_pending(&name, &name).await;
        let register = json!({"user": name, "authId": login});
        let joined = tool.call("POST", "/api/v1/auth/register", register, &json!({"node": node()})).await;
        let path = format!("/api/v1/node?user={name}");
        tool.call("GET", &path, none.clone(), &json!({"nodes": [node()]})).await;
        for decision in ["approve", "reject"] {
            let login = json!({"authId": tool.create_pending(&name, &name).await});
            tool.call("POST", &format!("/api/v1/auth/{decision}"), login, &empty).await;
        }
        // The expiry is a query parameter.
        let path = format!("/api/v1/node/{}/expire", joined["node"]["id"].as_str().expect("an id"));
        let until = "2099-01-02T03:04:05Z";
        let expires =
            tool.call("POST", &format!("{path}?expiry={until}"), none.clone(), &json!({"node": node()})).await;
        assert_eq!(expires["node"]["expiry"], until);
        let never = tool.call("POST", &format!("{path}?disableExpiry=true"), none.clone(), &empty).await;
        assert_eq!(never["node"]["expiry"], Value::Null);
        let path = "/api/v1/node/backfillips?confirmed=true";
        tool.call("POST", path, none.clone(), &json!({"changes": "texts"})).await;

        let key = json!({"aclTags": ["tag:tf"], "expiration": until});
        let key = tool.call("POST", "/api/v1/preauthkey", key, &json!({"preAuthKey": pre_auth_key()})).await;
        let path = format!("/api/v1/preauthkey?id={}", key["preAuthKey"]["id"].as_str().expect("an id"));
        tool.call("DELETE", &path, none.clone(), &empty).await;
        let key = tool.call("POST", "/api/v1/apikey", json!({"expiration": until}), &json!({"apiKey": "text"})).await;
        let prefix = key["apiKey"].as_str().expect("a string").split('-').nth(2).expect("a prefix").to_owned();
        tool.call("DELETE", &format!("/api/v1/apikey/{prefix}"), none, &empty).await;
    })
    .await;
}
