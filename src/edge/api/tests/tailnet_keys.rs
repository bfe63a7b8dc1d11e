//! Auth keys and settings in `/api/v2`.

use super::v2::Client;
use super::*;

const KEYS: &str = "/tailnet/-/keys";

/// Returns a request as Tailscale's Go client sends it, with every field present.
fn key_request(tags: Value) -> Value {
    json!({
        "capabilities": {"devices": {"create": {
            "reusable": true, "ephemeral": false, "tags": tags, "preauthorized": true,
        }}},
        "expirySeconds": 86400,
        "description": "dev access",
    })
}

/// Returns the type of each listed key, followed by the ID of its user if it has one.
async fn listed(client: &Client, query: &str) -> Vec<String> {
    let list = client.ok("GET", &format!("{KEYS}{query}"), Value::Null).await;
    let describe = |key: &Value| ["keyType", "userId"].map(|name| key[name].as_str().unwrap_or_default()).concat();
    list["keys"].as_array().unwrap().iter().map(describe).collect()
}

#[tokio::test]
async fn capabilities_are_returned_as_sent() {
    let client = Client::new().await;
    for (id, flag) in [(1, "reusable"), (2, "ephemeral"), (3, "preauthorized")] {
        let mut create = json!({"reusable": false, "ephemeral": false, "preauthorized": false, "tags": ["tag:ci"]});
        create[flag] = true.into();
        let capabilities = json!({"devices": {"create": create}});
        assert_eq!(client.ok("POST", KEYS, json!({"capabilities": capabilities})).await["capabilities"], capabilities);
        assert_eq!(client.ok("GET", &format!("{KEYS}/{id}"), Value::Null).await["capabilities"], capabilities);
    }
}

#[tokio::test]
async fn fields_without_effect_are_rejected() {
    let client = Client::new().await;
    let reusable = json!({"devices": {"create": {"reusable": true}}});
    for (body, status, expected) in [
        (json!({"expiry": 60}), 422, "expiry"),
        (json!({"expirySeconds": -1}), 422, "-1"),
        (json!({"capabilities": {"devices": {"create": {"preapproved": true}}}}), 422, "preapproved"),
        (json!({"tags": ["tag:ci"]}), 400, "capabilities.devices.create.tags"),
        (json!({"scopes": ["all"]}), 400, "scopes"),
        (json!({"keyType": "client", "scopes": ["all"], "expirySeconds": 60}), 400, "expirySeconds"),
        (json!({"keyType": "client", "scopes": ["all"], "capabilities": reusable}), 400, "capabilities"),
        (json!({"keyType": "client", "scopes": ["all"], "subject": "repo:*"}), 400, "subject"),
        (json!({"keyType": "federated", "scopes": ["all"], "expirySeconds": 60}), 400, "expirySeconds"),
        (json!({"keyType": "api"}), 400, "api"),
    ] {
        let (got, text) = client.error("POST", KEYS, &body.to_string()).await;
        assert!(got == status && text.contains(expected), "{body}: {got} {text}");
    }
    assert_eq!(listed(&client, "").await, ["api"]);
}

#[tokio::test]
async fn keys_of_other_users_need_all() {
    let client = Client::new().await;
    let mut users = Vec::new();
    for name in ["alice", "bob"] {
        client.world.user(name).await;
        let key = client.world.ok("POST", "/apikey", json!({"owner": name})).await;
        let user = client.with(key["apiKey"].as_str().unwrap());
        user.ok("POST", KEYS, json!({})).await;
        users.push(user);
    }
    users[1].ok("POST", KEYS, json!({"keyType": "client", "scopes": ["all"]})).await;
    assert_eq!(listed(&users[0], "").await, ["auth1", "api", "api1", "client2"]);
    let all = ["auth1", "auth2", "api", "api1", "api2", "client2"];
    assert_eq!(listed(&users[0], "?all=true").await, all);
    assert_eq!(listed(&client, "").await, all);
}

#[tokio::test]
async fn api_key_can_be_read_and_revoked() {
    let client = Client::new().await;
    let key = client.world.ok("POST", "/apikey", json!({"role": "network-admin"})).await;
    let other = client.with(key["apiKey"].as_str().unwrap());
    let shown = other.ok("GET", KEYS, Value::Null).await["keys"][1].clone();
    let path = format!("{KEYS}/{}", shown["id"].as_str().unwrap());
    assert_eq!(other.ok("GET", &path, Value::Null).await, shown);
    assert_eq!(other.error("DELETE", &path, "").await.0, 403);

    let oauth = client.ok("POST", KEYS, json!({"keyType": "client", "scopes": ["all"]})).await;
    let form = format!("client_secret={}", oauth["key"].as_str().unwrap());
    let token = send(&client.api, Request::post("/api/v2/oauth/token").body(form.into()).unwrap()).await.json();
    let token = client.with(token["access_token"].as_str().unwrap());
    assert_eq!(listed(&token, "?all=true").await, ["client"]);
    for method in ["GET", "DELETE"] {
        assert_eq!(token.error(method, &path, "").await.0, 404, "{method}");
    }

    client.ok("DELETE", &path, Value::Null).await;
    assert_eq!(other.error("GET", KEYS, "").await.0, 401);
    assert_eq!(client.ok("GET", &path, Value::Null).await["invalid"], true);
}

#[tokio::test]
async fn auth_key_create_show_and_revoke() {
    let client = Client::new().await;
    let created = client.ok("POST", KEYS, key_request(json!(["tag:test"]))).await;
    let secret = created["key"].as_str().unwrap().to_owned();
    assert!(secret.starts_with("hskey-auth-"), "{secret}");
    for (name, value) in [
        ("id", json!("1")),
        ("keyType", json!("auth")),
        ("description", json!("dev access")),
        ("expirySeconds", json!(86400)),
        ("invalid", json!(false)),
        ("tags", json!(["tag:test"])),
        ("userId", Value::Null),
        ("revoked", Value::Null),
    ] {
        assert_eq!(created[name], value, "{name}");
    }
    assert_eq!(
        created["capabilities"]["devices"]["create"],
        key_request(json!(["tag:test"]))["capabilities"]["devices"]["create"]
    );
    let mut shown = created.clone();
    shown.as_object_mut().unwrap().remove("key");
    assert_eq!(client.ok("GET", &format!("{KEYS}/1"), Value::Null).await, shown);
    assert_eq!(client.ok("GET", &format!("{KEYS}?all=true"), Value::Null).await["keys"][0], shown);
    assert_eq!(shown["updated"], shown["created"]);

    let text = secret.strip_prefix("hskey-auth-").unwrap();
    let (prefix, secret) = text.split_once('-').unwrap();
    let registration =
        || Registration::new(MachineKey(rand::random()), NodeKey(rand::random()), hostinfo("web"), CapVer::MIN);
    let join = async || {
        let (prefix, hash, registration) = (prefix.to_owned(), SecretHash::of(secret), registration());
        client.world.cluster.write(Command::RegisterWithKey { prefix, hash, registration }).await
    };
    assert!(matches!(join().await, Ok(Done::Node(_))));
    assert_eq!(client.ok("DELETE", &format!("{KEYS}/1"), Value::Null).await, json!({}));
    assert_eq!(join().await.unwrap_err().to_string(), "authkey revoked");
    let revoked = client.ok("GET", &format!("{KEYS}/1"), Value::Null).await;
    assert_eq!((&revoked["invalid"], revoked["revoked"].is_string()), (&json!(true), true));
    assert_eq!(revoked["updated"], revoked["revoked"]);
    assert_eq!(listed(&client, "?all=true").await, ["api"]);
    for path in ["1", "99", "x", "0123456789ab"] {
        let (status, text) = client.error("DELETE", &format!("{KEYS}/{path}"), "").await;
        assert!(status == 404 && text.contains("not found"), "{path}: {status} {text}");
    }
}

#[tokio::test]
async fn untagged_key_belongs_to_api_key_owner() {
    let client = Client::new().await;
    client.world.user("alice").await;
    for body in [json!({}), key_request(Value::Null), json!({"keyType": "auth", "capabilities": null})] {
        let (status, text) = client.error("POST", KEYS, &body.to_string()).await;
        assert!(status == 400 && text.contains("user-owned API key") && text.contains("--owner"), "{status} {text}");
    }
    let key = client.world.ok("POST", "/apikey", json!({"owner": "alice"})).await["apiKey"].clone();
    let created = client.with(key.as_str().unwrap()).ok("POST", KEYS, json!({})).await;
    assert_eq!((&created["userId"], &created["expirySeconds"]), (&json!("1"), &json!(90 * 24 * 60 * 60)));
    assert_eq!(created["capabilities"]["devices"]["create"]["tags"], json!([]));
    let (status, text) = client.error("POST", KEYS, r#"{"keyType": "federated"}"#).await;
    assert!(status == 400 && text.contains("issuer is required"), "{text}");
    for description in ["x".repeat(51), "two\nlines".into(), "\u{1b}[2J".into()] {
        let (status, text) = client.error("POST", KEYS, &json!({"description": description}).to_string()).await;
        assert!(status == 400 && text.contains("a single line of at most 50 characters"), "{status} {text}");
    }
    assert_eq!(client.error("GET", "/tailnet/example.org/keys", "").await.0, 404);
}

#[tokio::test]
async fn retry_with_different_lifetime_is_rejected() {
    let client = Client::new().await;
    let create = async |seconds: Option<u64>| {
        let key_request =
            json!({"expirySeconds": seconds, "capabilities": {"devices": {"create": {"tags": ["tag:ci"]}}}});
        let response = client.call("POST", KEYS, &[("idempotency-key", "k")], &key_request.to_string()).await;
        (response.status.as_u16(), response.json()["key"].clone())
    };
    let first = create(Some(3600)).await;
    assert_eq!(first.0, 200);
    assert_eq!(create(Some(3600)).await, first);
    assert_eq!(create(None).await.0, 409);
    assert_eq!(create(Some(7200)).await.0, 409);
}

#[tokio::test]
async fn tagged_key_records_its_creator() {
    let world = World::new();
    world.user("alice").await;
    let created = world.ok("POST", "/preauthkey", json!({"user": "1", "aclTags": ["tag:web"]})).await;
    assert_eq!(created["preAuthKey"]["user"]["name"], "alice");
    world.ok("POST", "/preauthkey", json!({"aclTags": ["tag:web"]})).await;
    let of_alice = world.ok("GET", "/preauthkey?user=1", Value::Null).await["preAuthKeys"].clone();
    assert_eq!((of_alice.as_array().unwrap().len(), &of_alice[0]["id"]), (1, &json!("1")));
    // A tagged key survives the deletion of its creator.
    world.ok("DELETE", "/user/1", Value::Null).await;
    let listed = world.ok("GET", "/preauthkey", Value::Null).await["preAuthKeys"].clone();
    assert_eq!((&listed[0]["user"], &listed[0]["aclTags"]), (&Value::Null, &json!(["tag:web"])));
}

#[tokio::test]
async fn v2_settings_have_defaults() {
    let client = Client::new().await;
    let path = "/tailnet/-/settings";
    let settings = client.ok("GET", path, Value::Null).await;
    assert_eq!((&settings["httpsEnabled"], &settings["aclsExternallyManagedOn"]), (&json!(false), &json!(false)));
    assert_eq!(settings["usersRoleAllowedToJoinExternalTailnets"], "none");
    assert_eq!(client.error("PATCH", "/tailnet/example.org/settings", "{}").await.0, 404);
    assert_eq!(client.ok("GET", path, Value::Null).await, settings);
}
