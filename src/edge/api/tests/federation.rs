//! Federated identities, the token exchange, and the signing key of ID tokens.

use super::oauth::{create_client, create_key, policy, token_client};
use super::v2::Client;
use super::*;
use axum::Json;
use axum::routing::get;
use quorumscale_api::limited;
use quorumscale_jwt::SigningKey;
use quorumscale_limits::Limits;
use quorumscale_util::outbound::Outbound;
use std::sync::atomic::{AtomicUsize, Ordering};

const KEYS: &str = "/tailnet/-/keys";

/// An issuer on loopback, and an identity that trusts it.
struct Setup {
    client: Client,
    issuer: String,
    key: SigningKey,
    key_requests: Arc<AtomicUsize>,
    identity: Value,
}

fn new_key() -> SigningKey {
    SigningKey::from_pkcs8(&SigningKey::generate_ecdsa().unwrap()).unwrap()
}

fn merged(mut base: Value, changes: &Value) -> Value {
    base.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
    base
}

impl Setup {
    async fn new() -> Self {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let issuer = format!("http://{}", listener.local_addr().unwrap());
        let (key, key_requests) = (new_key(), Arc::new(AtomicUsize::new(0)));
        let (keys, requests) = (json!({"keys": [key.public_jwk()]}), key_requests.clone());
        let serve_keys = move || {
            requests.fetch_add(1, Ordering::Relaxed);
            std::future::ready(Json(keys.clone()))
        };
        let metadata = json!({"issuer": issuer, "jwks_uri": format!("{issuer}/keys")});
        let router = Router::new()
            .route("/.well-known/openid-configuration", get(Json(metadata)))
            .route("/keys", get(serve_keys));
        tokio::spawn(async move { axum::serve(listener, router).await.unwrap() });
        let mut setup = Self { client: Client::new().await, issuer, key, key_requests, identity: Value::Null };
        policy(&setup.client).await;
        setup.identity = setup.client.ok("POST", KEYS, setup.request(&json!({}))).await;
        setup
    }

    fn request(&self, changes: &Value) -> Value {
        let base = json!({
            "keyType": "federated", "description": "CI", "scopes": ["auth_keys"], "tags": ["tag:k8s"], "audience": "",
            "issuer": self.issuer, "subject": "repo:acme/*", "customClaimRules": {"ref_type": "branch"},
        });
        merged(base, changes)
    }

    fn id(&self) -> &str {
        self.identity["id"].as_str().unwrap()
    }

    fn path(&self) -> String {
        format!("{KEYS}/{}", self.id())
    }

    fn claims(&self, changes: &Value) -> Value {
        let base = json!({
            "iss": self.issuer, "aud": self.identity["audience"], "sub": "repo:acme/web", "ref_type": "branch",
            "exp": Time::now().0 / 1000 + 300,
        });
        merged(base, changes)
    }

    fn jwt(&self, changes: &Value) -> String {
        self.key.sign(&self.claims(changes)).unwrap()
    }

    async fn workload(&self) -> Client {
        let response = exchange(&self.client.api, self.id(), &self.jwt(&json!({}))).await;
        assert_eq!(response.status, 200, "{}", response.text);
        self.client.with(response.json()["access_token"].as_str().unwrap())
    }
}

/// Sends the request that `tailscale up` sends.
async fn exchange(api: &Router, id: &str, jwt: &str) -> TestResponse {
    let form = format!("client_id={id}&code=&grant_type=authorization_code&jwt={jwt}");
    let request = Request::post("/api/v2/oauth/token-exchange").header("authorization", "Basic Og==");
    send(api, request.body(form.into()).unwrap()).await
}

#[tokio::test]
async fn identity_reads_back_as_written() {
    let setup = Setup::new().await;
    let Setup { client, identity, .. } = &setup;
    let sent = setup.request(&json!({"audience": format!("quorumscale/{}", setup.id())}));
    assert_eq!(&merged(identity.clone(), &sent), identity);
    assert!(identity.get("key").is_none(), "{identity}");
    assert_eq!(&client.ok("GET", &setup.path(), Value::Null).await, identity);
    assert_eq!(&client.ok("GET", KEYS, Value::Null).await["keys"][1], identity);
    let updated = client.ok("PUT", &setup.path(), setup.request(&json!({"customClaimRules": null}))).await;
    assert_eq!((&updated["audience"], &updated["customClaimRules"]), (&identity["audience"], &json!({})));
    for _ in 0..2 {
        assert_eq!(client.call("DELETE", &setup.path(), &[("idempotency-key", "d")], "").await.status, 200);
    }
    assert_eq!(client.error("GET", &setup.path(), "").await.0, 404);
    let body = setup.request(&json!({})).to_string();
    let create = async || client.call("POST", KEYS, &[("idempotency-key", "c")], &body).await.json()["id"].clone();
    assert_eq!(create().await.as_str().unwrap(), create().await);
}

#[tokio::test]
async fn invalid_identities_are_rejected() {
    let setup = Setup::new().await;
    let many: serde_json::Map<_, _> = (0..33).map(|n| (n.to_string(), json!("x"))).collect();
    for (changes, expected) in [
        (json!({"issuer": "http://ci.example.com"}), "https://"),
        (json!({"issuer": "https://ci.example.com?a=b"}), "query"),
        (json!({"issuer": "https://ci.example.com/.well-known/openid-configuration"}), "remove"),
        (json!({"subject": ""}), "subject"),
        (json!({"audience": "x".repeat(513)}), "audience"),
        (json!({"customClaimRules": {"ref": ""}}), "\"ref\""),
        (json!({"customClaimRules": many}), "limit is 32"),
        (json!({"tags": []}), "tags are required"),
        (json!({"tags": ["tag:typo"]}), "tag:typo is not defined"),
    ] {
        for (method, path) in [("POST", KEYS), ("PUT", &setup.path())] {
            let (status, text) = setup.client.error(method, path, &setup.request(&changes).to_string()).await;
            assert!(status == 400 && text.contains(expected), "{method} {changes}: {status} {text}");
        }
    }
}

#[tokio::test]
async fn only_matching_tokens_are_exchanged() {
    let setup = Setup::new().await;
    let api = &setup.client.api;
    let unsigned = format!("eyJhbGciOiJub25lIn0.{}.", setup.jwt(&json!({})).split('.').nth(1).unwrap());
    for (jwt, expected) in [
        (setup.jwt(&json!({"iss": "https://other.example.com"})), "issuer"),
        (setup.jwt(&json!({"aud": "other"})), "audience"),
        (setup.jwt(&json!({"exp": 1})), "expired"),
        (setup.jwt(&json!({"exp": null})), "malformed"),
        (setup.jwt(&json!({"nbf": Time::now().0 / 1000 + 3600})), "not valid before"),
        (setup.jwt(&json!({"sub": "repo:other/web"})), "subject"),
        (setup.jwt(&json!({"ref_type": "tag"})), "ref_type"),
        (new_key().sign(&setup.claims(&json!({}))).unwrap(), "unknown signing key"),
        (unsigned, "not allowed"),
        ("nonsense".into(), "malformed"),
    ] {
        let TestResponse { status, text, .. } = exchange(api, setup.id(), &jwt).await;
        assert!(status == 401 && text.contains(expected), "{expected}: {status} {text}");
        assert!(!text.contains("acme") && !text.contains("branch"), "the rules should stay private: {text}");
    }
    assert_eq!(exchange(api, "fed-0123456789ab", &setup.jwt(&json!({}))).await.status, 401);
    assert_eq!(exchange(api, setup.id(), &"x".repeat(40_000)).await.status, 400);
    assert_eq!(create_key(&setup.workload().await, &["tag:k8s"]).await.0, 200);
    assert_eq!(setup.key_requests.load(Ordering::Relaxed), 2, "only the unknown key should trigger another fetch");
    let records = setup.client.world.ok("GET", "/audit", Value::Null).await["records"].clone();
    assert_eq!(records[0]["by"], format!("federated identity {} (CI) as repo:acme/web", setup.id()));
    assert_eq!(records[1]["action"], "federatedidentity.create");
}

#[tokio::test]
async fn changes_affect_existing_tokens() {
    let setup = Setup::new().await;
    let workload = setup.workload().await;
    for (changes, status) in [
        (json!({"description": "renamed"}), 200),
        (json!({"tags": ["tag:one"]}), 403),
        (json!({"scopes": ["auth_keys:read"]}), 403),
        (json!({"subject": "repo:acme/api"}), 401),
        (json!({}), 401),
    ] {
        setup.client.ok("PUT", &setup.path(), setup.request(&changes)).await;
        assert_eq!(create_key(&workload, &["tag:k8s"]).await.0, status, "{changes}");
    }
    let workload = setup.workload().await;
    setup.client.ok("DELETE", &setup.path(), Value::Null).await;
    assert_eq!(create_key(&workload, &["tag:k8s"]).await.0, 401);
}

#[tokio::test]
async fn token_cannot_take_over_broader_identity() {
    let setup = Setup::new().await;
    for (scopes, status) in
        [(&["oauth_keys", "auth_keys"][..], 403), (&["federated_keys"], 403), (&["federated_keys", "auth_keys"], 200)]
    {
        let (_, secret) = create_client(&setup.client, scopes, &["tag:k8s"]).await;
        let caller = token_client(&setup.client, &secret, "").await;
        for (method, path) in [("POST", KEYS), ("PUT", &setup.path())] {
            let response = caller.call(method, path, &[], &setup.request(&json!({"subject": "*"})).to_string()).await;
            assert_eq!(response.status, status, "{scopes:?} {method}: {}", response.text);
        }
    }
}

#[tokio::test]
async fn failures_are_limited_by_address() {
    let setup = Setup::new().await;
    let limits = Limits { failed_keys_per_minute: 2, ..Limits::default() };
    let api = limited(setup.client.api.clone(), setup.client.world.cluster.clone(), limits);
    for (id, status) in [(setup.id(), 401), ("unknown", 401), (setup.id(), 429), ("unknown", 429)] {
        assert_eq!(exchange(&api, id, "nonsense").await.status, status);
    }
    assert_eq!(exchange(&api, setup.id(), &setup.jwt(&json!({}))).await.status, 200);
}

#[tokio::test]
async fn loopback_issuer_must_be_allowed() {
    let setup = Setup::new().await;
    let api = authenticated(Options { outbound: Outbound::default(), ..setup.client.world.options.clone() });
    assert_eq!(exchange(&api, setup.id(), &setup.jwt(&json!({}))).await.status, 503);
    assert_eq!(setup.key_requests.load(Ordering::Relaxed), 0);
    let client = Client { api, world: setup.client.world.clone(), authorization: setup.client.authorization.clone() };
    let (status, text) = client.error("POST", KEYS, &setup.request(&json!({})).to_string()).await;
    assert!(status == 400 && text.contains("outbound.allowed_networks"), "{status} {text}");
}

#[tokio::test]
async fn signing_key_rotation_is_idempotent() {
    let world = World::new();
    assert_eq!(world.ok("GET", "/id-tokens", Value::Null).await, json!({"issuer": "http://127.0.0.1:8080"}));
    let rotate = async |key: &str| {
        let request = request("POST", "/id-tokens/rotate-key").header("idempotency-key", key);
        send(&world.api, request.body(Body::empty()).unwrap()).await.json()["key"]["id"].as_str().unwrap().to_owned()
    };
    let first = rotate("a").await;
    assert_eq!(rotate("a").await, first);
    assert_ne!(rotate("b").await, first);
    let records = world.ok("GET", "/audit", Value::Null).await["records"].clone();
    assert_eq!(records[0]["detail"], format!("replaces key {first}"));
}

#[tokio::test]
async fn jobs_do_not_share_idempotency_keys() {
    let setup = Setup::new().await;
    let body = json!({"capabilities": {"devices": {"create": {"tags": ["tag:k8s"]}}}});
    let mut keys = Vec::new();
    for _job in 0..2 {
        let token = exchange(&setup.client.api, setup.id(), &setup.jwt(&json!({}))).await.json();
        let token = callers::Secret::Bearer(callers::text(&token, "/access_token"));
        for _attempt in 0..2 {
            let request = token.request("POST", &format!("/api/v2{KEYS}")).header("idempotency-key", "join");
            let response = send(&setup.client.api, request.body(body.to_string().into()).unwrap()).await;
            keys.push(callers::text(&response.json(), "/key"));
        }
    }
    assert!(keys[0] == keys[1] && keys[1] != keys[2] && keys[2] == keys[3]);
}
