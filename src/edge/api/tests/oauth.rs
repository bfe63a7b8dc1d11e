//! OAuth clients, tokens and scopes.

use super::v2::Client;
use super::*;
use base64::Engine;
use quorumscale_api::limited;
use quorumscale_limits::Limits;
use quorumscale_web::ClientIp;

const KEYS: &str = "/tailnet/-/keys";

/// Creates an OAuth client and returns its ID and secret.
pub(super) async fn create_client(client: &Client, scopes: &[&str], tags: &[&str]) -> (String, String) {
    let body = json!({"keyType": "client", "scopes": scopes, "tags": tags, "description": "CI"});
    let created = client.ok("POST", KEYS, body).await;
    assert_eq!((&created["keyType"], &created["description"]), (&json!("client"), &json!("CI")));
    let text = |name: &str| created[name].as_str().unwrap().to_owned();
    (text("id"), text("key"))
}

async fn request_token(api: &Router, form: &str) -> TestResponse {
    let request = Request::post("/api/v2/oauth/token").header("content-type", "application/x-www-form-urlencoded");
    send(api, request.body(form.to_owned().into()).unwrap()).await
}

/// Exchanges the secret for a token and returns an API client that uses it. `narrowed` holds extra form parameters.
pub(super) async fn token_client(client: &Client, secret: &str, narrowed: &str) -> Client {
    let response =
        request_token(&client.api, &format!("grant_type=client_credentials&client_secret={secret}{narrowed}")).await;
    assert_eq!(response.status, 200, "{}", response.text);
    client.with(response.json()["access_token"].as_str().unwrap())
}

/// Tries to create an auth key with these tags, and returns the status and message.
pub(super) async fn create_key(token_client: &Client, tags: &[&str]) -> (u16, String) {
    let body = json!({"capabilities": {"devices": {"create": {"tags": tags}}}}).to_string();
    let response = token_client.call("POST", KEYS, &[], &body).await;
    (response.status.as_u16(), response.text)
}

pub(super) async fn policy(client: &Client) {
    let text = r#"{"tagOwners": {"tag:k8s-operator": [], "tag:k8s": ["tag:k8s-operator"], "tag:pod": ["tag:k8s"],
        "tag:other": ["alice@"], "tag:one": ["tag:two"], "tag:two": ["tag:one"]}}"#;
    client.world.user("alice").await;
    client.world.ok("PUT", "/policy", json!({"policy": text})).await;
}

#[tokio::test]
async fn client_secret_issues_one_hour_tokens() {
    let client = Client::new().await;
    let (id, secret) = create_client(&client, &["auth_keys", "devices:core:read"], &["tag:ci"]).await;
    assert!(secret.starts_with(&format!("hskey-client-{id}-")), "the secret should contain the client ID: {secret}");
    let response = request_token(&client.api, &format!("client_id=x&client_secret={secret}%3Fephemeral%3Dtrue")).await;
    let token = response.json();
    assert_eq!((&token["token_type"], &token["expires_in"]), (&json!("Bearer"), &json!(3600)));
    assert_eq!(token["scope"], "auth_keys devices:core:read");
    assert_eq!(response.headers["cache-control"], "no-store");
    let basic = base64::engine::general_purpose::STANDARD.encode(format!("{id}:{secret}"));
    let request = Request::post("/api/v2/oauth/token").header("authorization", format!("Basic {basic}"));
    let response = send(&client.api, request.body("grant_type=client_credentials".into()).unwrap()).await;
    assert_eq!(response.status, 200, "{}", response.text);
    let shown = client.ok("GET", &format!("{KEYS}/{id}"), Value::Null).await;
    assert_eq!((&shown["key"], &shown["scopes"]), (&Value::Null, &json!(["auth_keys", "devices:core:read"])));
}

/// Tailscale clients recognize an OAuth secret only by this prefix.
#[tokio::test]
async fn tailscale_secret_prefix_is_accepted() {
    let client = Client::new().await;
    let (_, secret) = create_client(&client, &["auth_keys"], &["tag:ci"]).await;
    let secret = secret.replacen("hskey-client-", "tskey-client-", 1);
    token_client(&client, &secret, "").await;
    let basic = base64::engine::general_purpose::STANDARD.encode(format!("some-client-id:{secret}"));
    let request = Request::post("/api/v2/oauth/token").header("authorization", format!("Basic {basic}"));
    let response = send(&client.api, request.body("grant_type=client_credentials".into()).unwrap()).await;
    assert_eq!(response.status, 200, "{}", response.text);
}

#[tokio::test]
async fn token_errors_follow_rfc_6749() {
    let client = Client::new().await;
    let (id, secret) = create_client(&client, &["auth_keys"], &["tag:ci"]).await;
    let other = format!("hskey-client-{id}-{}", "0".repeat(64));
    for (form, status, code) in [
        (String::new(), 401, "invalid_client"),
        ("client_secret=nonsense".into(), 401, "invalid_client"),
        (format!("client_secret={other}"), 401, "invalid_client"),
        (format!("client_secret={}", other.replace(&id, "0123456789ab")), 401, "invalid_client"),
        (format!("grant_type=password&client_secret={secret}"), 400, "unsupported_grant_type"),
        (format!("client_secret={secret}&scope=devices:core"), 400, "invalid_scope"),
        (format!("client_secret={secret}&tags=tag:other"), 400, "invalid_target"),
        (format!("client_secret={secret}&tags=other"), 400, "invalid_target"),
        (format!("client_secret={}", "x".repeat(10_000)), 400, "invalid_request"),
    ] {
        let response = request_token(&client.api, &form).await;
        assert_eq!((response.status.as_u16(), &response.json()["error"]), (status, &json!(code)), "{form}");
        assert!(response.json()["error_description"].is_string());
    }
    client.world.cluster.set_quorum(false);
    let response = request_token(&client.api, &format!("client_secret={secret}")).await;
    assert_eq!((response.status.as_u16(), &response.json()["error"]), (503, &json!("temporarily_unavailable")));
}

#[tokio::test]
async fn token_is_limited_to_its_scopes() {
    let client = Client::new().await;
    let operations = quorumscale_api::declarations::v2_operations();
    let needed = |operation: &quorumscale_api::declarations::Operation| {
        let (path, is_get) = (operation.path, operation.method == "GET");
        let last = path.rsplit('/').find(|part| !part.starts_with('{')).unwrap();
        let areas: &[&str] = match last {
            "keys" => &["auth_keys", "oauth_keys", "federated_keys"],
            "acl" | "validate" | "preview" => &["policy_file"],
            "routes" => &["devices:routes"],
            "attributes" | "device-attributes" | "integrations" => &["devices:posture_attributes"],
            "settings" => &["feature_settings"],
            "tailnet" => &["all"],
            "tailnets" => &["tailnets"],
            _ if path.contains("/device-invites") => &["device_invites"],
            _ if path.contains("/dns/") => &["dns"],
            _ if path.contains("services") => &["services"],
            _ if path.contains("/user-invites") => &[],
            _ if path.contains("/users") => &["users"],
            _ if path.contains("/webhooks") => &["webhooks"],
            _ if path.contains("/stream") => &["log_streaming"],
            _ if path.contains("/logging/") => &["logs:configuration"],
            _ => &["devices:core"],
        };
        let suffix = if is_get || ["validate", "preview"].contains(&last) { ":read" } else { "" };
        areas.iter().map(|area| format!("{area}{suffix}")).collect::<Vec<_>>()
    };
    let mut held: Vec<String> =
        quorumscale_state::Scope::ASKED_FOR.iter().flat_map(|area| [(*area).into(), format!("{area}:read")]).collect();
    held.extend(["all".into(), "all:read".into()]);
    for own in &held {
        let (_, secret) = create_client(&client, &[own], &["tag:ci"]).await;
        let token_client = token_client(&client, &secret, "").await;
        let own: quorumscale_state::Scope = own.parse().unwrap();
        for operation in operations.iter() {
            let path = operation.path.replace("{tailnet}", "-").replace("{id}", "99").replace(['{', '}'], "");
            let response = token_client.call(operation.method.as_str(), &path, &[], "{}").await;
            let is_allowed = needed(operation).iter().any(|scope| own.gives(scope));
            // Access to keys also depends on their type, and a service's hosts need a second scope.
            if is_allowed && (path.contains("/keys") || path.contains("serviceName/device")) {
                continue;
            }
            let reason = if needed(operation).is_empty() { "use an API key" } else { "missing the required scope" };
            let was_refused = response.status == 403 && response.text.contains(reason);
            assert_eq!(
                was_refused, !is_allowed,
                "{own}: {} {path}: {} {}",
                operation.method, response.status, response.text
            );
        }
    }
}

#[tokio::test]
async fn key_scopes_are_separate_per_type() {
    let client = Client::new().await;
    assert_eq!(create_key(&client, &["tag:ci"]).await.0, 200);
    let (id, secret) = create_client(&client, &["oauth_keys"], &[]).await;
    let for_clients = token_client(&client, &secret, "").await;
    let (_, secret) = create_client(&client, &["auth_keys"], &["tag:ci"]).await;
    let for_machines = token_client(&client, &secret, "").await;
    let (key, one, other) =
        (format!("{KEYS}/1"), format!("{KEYS}/{id}"), r#"{"keyType": "client", "scopes": ["users"]}"#);
    for (token_client, method, path, body, status) in [
        (&for_clients, "POST", KEYS, "{}", 403),
        (&for_clients, "GET", &key, "", 403),
        (&for_clients, "DELETE", &key, "", 403),
        (&for_clients, "GET", &one, "", 200),
        (&for_machines, "POST", KEYS, other, 403),
        // The response does not reveal that the client exists.
        (&for_machines, "GET", &one, "", 404),
        (&for_machines, "DELETE", &one, "", 404),
        (&for_machines, "GET", &key, "", 200),
    ] {
        let response = token_client.call(method, path, &[], body).await;
        assert_eq!(response.status, status, "{method} {path}: {}", response.text);
        let is_scope_error = response.text.contains("missing the required scope");
        assert_eq!(is_scope_error, status == 403, "{method} {path}: {}", response.text);
    }
    assert_eq!(client.ok("GET", &key, Value::Null).await["revoked"], Value::Null);
}

#[tokio::test]
async fn token_is_not_an_api_key() {
    let client = Client::new().await;
    let (_, secret) = create_client(&client, &["all"], &[]).await;
    let token_client = token_client(&client, &secret, "").await;
    let request = request("GET", "/user").header("authorization", &token_client.authorization);
    let (status, text) = send(&client.api, request.body(Body::empty()).unwrap()).await.problem();
    assert!(status == 403 && text.contains("use an API key"), "{status} {text}");
    let (status, text) = client.with(&secret).error("GET", KEYS, "").await;
    assert!(status == 401 && text.contains("exchange it") && !text.contains(&secret), "{status} {text}");
}

#[tokio::test]
async fn token_assigns_only_permitted_tags() {
    let client = Client::new().await;
    policy(&client).await;
    let (_, secret) = create_client(&client, &["auth_keys", "devices:core"], &["tag:k8s-operator", "tag:one"]).await;
    let token_client = token_client(&client, &secret, "&tags=tag:k8s-operator").await;
    for (tags, status) in [
        (&["tag:k8s-operator"][..], 200),
        (&["tag:k8s"], 200),
        (&["tag:k8s", "tag:pod"], 200),
        (&["tag:k8s", "tag:other"], 403),
        // The token was narrowed to exclude these tags.
        (&["tag:one"], 403),
        (&["tag:two"], 403),
        (&["tag:unknown"], 400),
        (&[], 403),
    ] {
        let (got, text) = create_key(&token_client, tags).await;
        assert_eq!(got, status, "{tags:?}: {text}");
    }
    assert_eq!(create_key(&client, &["tag:unknown"]).await.0, 200, "an admin should be able to assign any tag");

    client.world.join("laptop", Owner::User(UserId(1))).await;
    let tag =
        async |tag: &str| token_client.call("POST", "/device/1/tags", &[], &json!({"tags": [tag]}).to_string()).await;
    assert_eq!(tag("tag:other").await.status, 403);
    assert_eq!(tag("tag:pod").await.status, 200);
}

#[tokio::test]
async fn all_scope_assigns_any_defined_tag() {
    let client = Client::new().await;
    policy(&client).await;
    let (_, secret) = create_client(&client, &["all"], &[]).await;
    for (narrowed, tag, status) in [
        ("", "tag:other", 200),
        ("", "tag:unknown", 400),
        ("&tags=tag:k8s", "tag:pod", 200),
        ("&tags=tag:k8s", "tag:other", 403),
        ("&scope=auth_keys", "tag:other", 403),
    ] {
        let (got, text) = create_key(&token_client(&client, &secret, narrowed).await, &[tag]).await;
        assert_eq!(got, status, "{narrowed} {tag}: {text}");
    }
}

#[tokio::test]
async fn token_gets_501_for_unsupported_operations() {
    let client = Client::new().await;
    let (_, secret) = create_client(&client, &["all"], &[]).await;
    let token_client = token_client(&client, &secret, "").await;
    for (method, path) in [("GET", "/tailnet/-/contacts"), ("DELETE", "/posture/integrations/1")] {
        assert_eq!(token_client.error(method, path, "{}").await.0, 501, "{method} {path}");
    }
}

#[tokio::test]
async fn deleting_a_device_without_an_id_returns_not_found() {
    assert_eq!(Client::new().await.error("DELETE", "/device", "{}").await.0, 404);
}

#[tokio::test]
async fn token_cannot_create_broader_client() {
    let client = Client::new().await;
    policy(&client).await;
    let (_, secret) = create_client(&client, &["oauth_keys", "auth_keys"], &["tag:k8s"]).await;
    let token_client = token_client(&client, &secret, "").await;
    let create = async |caller: &Client, scopes: &[&str], tags: &[&str]| {
        let body = json!({"keyType": "client", "scopes": scopes, "tags": tags}).to_string();
        caller.call("POST", KEYS, &[], &body).await.status.as_u16()
    };
    assert_eq!(create(&token_client, &["auth_keys:read"], &[]).await, 200);
    assert_eq!(create(&token_client, &["auth_keys"], &["tag:pod"]).await, 200);
    assert_eq!(create(&token_client, &["auth_keys"], &["tag:k8s-operator"]).await, 403);
    assert_eq!(create(&token_client, &["policy_file"], &[]).await, 403);
    assert_eq!(create(&token_client, &["all"], &[]).await, 403);
    for scopes in [&["auth_keys"][..], &["devices:core"], &[], &["two words"]] {
        assert_eq!(create(&client, scopes, &[]).await, 400, "{scopes:?} without a tag");
    }
}

#[tokio::test]
async fn clients_are_hidden_without_read_scope() {
    let client = Client::new().await;
    let (id, _) = create_client(&client, &["policy_file"], &[]).await;
    create_key(&client, &["tag:ci"]).await;
    let (_, secret) = create_client(&client, &["auth_keys"], &["tag:ci"]).await;
    let token_client = token_client(&client, &secret, "").await;
    for method in ["GET", "DELETE"] {
        let status = async |id: &str| token_client.error(method, &format!("{KEYS}/{id}"), "").await.0;
        assert_eq!((status(&id).await, status("ffffffffffff").await), (404, 404), "{method}");
    }
    let kinds = |listed: Value| {
        let keys = listed["keys"].as_array().unwrap().clone();
        keys.iter().map(|key| key["keyType"].as_str().unwrap().to_owned()).collect::<Vec<_>>()
    };
    assert_eq!(kinds(token_client.ok("GET", KEYS, Value::Null).await), ["auth"]);
    assert_eq!(kinds(client.ok("GET", KEYS, Value::Null).await), ["auth", "api", "client", "client"]);
}

#[tokio::test]
async fn deleting_client_revokes_tokens() {
    let client = Client::new().await;
    let (id, secret) = create_client(&client, &["devices:core:read"], &[]).await;
    let token_client = token_client(&client, &secret, "").await;
    token_client.ok("GET", "/tailnet/-/devices", Value::Null).await;
    client.ok("DELETE", &format!("{KEYS}/{id}"), Value::Null).await;
    assert_eq!(token_client.error("GET", "/tailnet/-/devices", "").await.0, 401);
    assert_eq!(request_token(&client.api, &format!("client_secret={secret}")).await.status, 401);
    assert_eq!(client.error("DELETE", &format!("{KEYS}/{id}"), "").await.0, 404);
}

#[tokio::test]
async fn retried_deletion_is_idempotent() {
    let client = Client::new().await;
    let (id, _) = create_client(&client, &["all"], &[]).await;
    for _ in 0..2 {
        let response = client.call("DELETE", &format!("{KEYS}/{id}"), &[("idempotency-key", "k")], "").await;
        assert_eq!(response.status, 200, "{}", response.text);
    }
}

#[tokio::test]
async fn token_changes_are_audited_as_client() {
    let client = Client::new().await;
    policy(&client).await;
    let (id, secret) = create_client(&client, &["auth_keys"], &["tag:k8s"]).await;
    let token_client = token_client(&client, &secret, "").await;
    assert_eq!(create_key(&token_client, &["tag:k8s"]).await.0, 200);
    client.ok("DELETE", &format!("{KEYS}/{id}"), Value::Null).await;
    let records = client.world.ok("GET", "/audit", Value::Null).await["records"].clone();
    let name = format!("OAuth client {id} (CI)");
    assert_eq!((&records[0]["action"], &records[0]["subject"]), (&json!("oauthclient.delete"), &json!(name)));
    assert_eq!((&records[1]["action"], &records[1]["by"]), (&json!("preauthkey.create"), &json!(name)));
    assert_eq!((&records[2]["action"], &records[2]["subject"]), (&json!("oauthclient.create"), &json!(name)));
    assert_eq!(records[2]["detail"], "scopes auth_keys; tags tag:k8s");
    assert!(!records.to_string().contains(secret.rsplit_once('-').unwrap().1));
}

#[tokio::test]
async fn invalid_secrets_are_limited_by_address() {
    let client = Client::new().await;
    let (id, secret) = create_client(&client, &["auth_keys"], &["tag:ci"]).await;
    let limits = Limits { failed_keys_per_minute: 3, ..Limits::default() };
    let api = limited(client.api.clone(), client.world.cluster.clone(), limits);
    let request_token = async |from: &str, secret: &str| {
        let mut request = Request::post("/api/v2/oauth/token").body(format!("client_secret={secret}").into()).unwrap();
        request.extensions_mut().insert(ClientIp(from.parse().unwrap()));
        send(&api, request).await.status.as_u16()
    };
    let unknown = format!("hskey-client-0123456789ab-{}", "0".repeat(64));
    let invalid = format!("hskey-client-{id}-{}", "0".repeat(64));
    for secret in [&unknown, &invalid, &unknown] {
        assert_eq!(request_token("192.0.2.1", secret).await, 401);
    }
    assert_eq!((request_token("192.0.2.1", &unknown).await, request_token("192.0.2.1", &invalid).await), (429, 429));
    assert_eq!((request_token("192.0.2.2", &unknown).await, request_token("192.0.2.1", &secret).await), (401, 200));
}

#[tokio::test]
async fn update_narrows_existing_tokens() {
    let client = Client::new().await;
    policy(&client).await;
    let (id, secret) = create_client(&client, &["auth_keys", "policy_file"], &["tag:k8s", "tag:one"]).await;
    let whole = token_client(&client, &secret, "").await;
    let explicit = token_client(&client, &secret, "&scope=auth_keys+policy_file&tags=tag:k8s+tag:one").await;
    let path = format!("{KEYS}/{id}");
    let before = client.ok("GET", &path, Value::Null).await;
    let body = json!({"keyType": "client", "scopes": ["auth_keys"], "tags": ["tag:one"], "description": "new"});
    let updated = client.ok("PUT", &path, body).await;
    assert_eq!(client.ok("GET", &path, Value::Null).await, updated);
    assert_eq!((&updated["created"], &updated["description"]), (&before["created"], &json!("new")));
    for token in [whole, explicit, token_client(&client, &secret, "").await] {
        assert_eq!(token.error("GET", "/tailnet/-/acl", "").await.0, 403);
        assert_eq!((create_key(&token, &["tag:k8s"]).await.0, create_key(&token, &["tag:one"]).await.0), (403, 200));
    }
    let records = client.world.ok("GET", "/audit", Value::Null).await["records"].to_string();
    assert!(records.contains("now scopes auth_keys; tags tag:one; before scopes auth_keys, policy_file"), "{records}");
}

#[tokio::test]
async fn token_cannot_widen_its_client() {
    let client = Client::new().await;
    policy(&client).await;
    let (id, secret) = create_client(&client, &["oauth_keys", "auth_keys"], &["tag:k8s"]).await;
    let own = token_client(&client, &secret, "").await;
    let (_, secret) = create_client(&client, &["all"], &[]).await;
    let one_tag = token_client(&client, &secret, "&tags=tag:k8s").await;
    for (caller, body, status) in [
        (&own, json!({"scopes": ["all"]}), 403),
        (&own, json!({"scopes": ["oauth_keys", "federated_keys"]}), 403),
        (&own, json!({"scopes": ["auth_keys"], "tags": ["tag:k8s-operator"]}), 403),
        (&one_tag, json!({"scopes": ["all"]}), 403),
        (&own, json!({"keyType": "federated", "scopes": ["oauth_keys"]}), 400),
        (&own, json!({"scopes": ["oauth_keys"], "subject": "*"}), 400),
        (&own, json!({"scopes": ["oauth_keys"]}), 200),
    ] {
        let response = caller.call("PUT", &format!("{KEYS}/{id}"), &[], &body.to_string()).await;
        assert_eq!(response.status, status, "{body}: {}", response.text);
    }
    create_key(&client, &["tag:k8s"]).await;
    for (id, status) in [("1", 400), ("0123456789ab", 404)] {
        assert_eq!(client.error("PUT", &format!("{KEYS}/{id}"), r#"{"scopes": ["all"]}"#).await.0, status, "{id}");
    }
}
