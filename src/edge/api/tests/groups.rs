use super::*;

#[tokio::test]
async fn edits_keep_comments_and_refuse_unknown_names() {
    const POLICY: &str = r#"{
  // Teams
  "Groups": {"group:ops": ["alice@"]},
  "grants": [{"src": ["group:ops"], "dst": ["*"], "ip": ["22"]}], // SSH
}"#;
    let world = World::new();
    world.user("alice").await;
    world.user("bob").await;
    world.ok("PUT", "/policy", json!({"policy": POLICY})).await;
    for (method, path, body, text) in [
        ("PATCH", "/groups/ops", json!({"add": ["bob", "carol"]}), "carol"),
        ("PATCH", "/groups/ops", json!({"remove": ["bob"]}), "does not list"),
        ("PATCH", "/groups/ops", json!({"create": true}), "already exists"),
        ("PATCH", "/groups/opps", json!({"add": ["bob"]}), "no group:opps"),
        ("PATCH", &format!("/groups/{}", "a".repeat(1025)), json!({"create": true}), "the limit is 1024"),
        ("DELETE", &format!("/groups/{}", "a".repeat(1025)), Value::Null, "the limit is 1024"),
        ("DELETE", "/groups/ops", Value::Null, "group:ops"),
    ] {
        let (_, message) = world.error(method, path, body).await;
        assert!(message.contains(text), "{message}");
    }
    world.ok("PATCH", "/groups/group:ops", json!({"add": ["bob", "bob@"], "remove": ["alice"]})).await;
    assert_eq!(world.ok("GET", "/policy", Value::Null).await["policy"], POLICY.replace("alice", "bob"));
    assert_eq!(world.ok("GET", "/groups", Value::Null).await["groups"][0]["members"], json!({"2": "bob"}));
}

#[tokio::test]
async fn membership_does_not_pass_with_a_chosen_name() {
    let world = World::new();
    let log_in = async |subject: &str, name: &str| {
        let login = quorumscale_state::ProviderUser {
            provider_id: format!("https://id.example.com/{subject}"),
            name: Some(name.into()),
            display_name: String::new(),
            email: None,
            profile_pic_url: String::new(),
            shares_name: true,
        };
        world.cluster.write(Command::PutProviderUser(login)).await.unwrap();
    };
    log_in("1", "carl").await;
    world.ok("PUT", "/policy", json!({"policy": r#"{"grants": []}"#})).await;
    world.ok("PATCH", "/groups/ops", json!({"create": true, "add": ["carl"]})).await;
    log_in("1", "karl").await;
    log_in("2", "carl").await;
    assert_eq!(world.ok("GET", "/groups", Value::Null).await["groups"][0]["members"], json!({"1": "karl"}));
}

/// Returns a tailnet with alice in `group:ops`, and with bob and carol.
async fn with_ops() -> World {
    let world = World::new();
    for name in ["alice", "bob", "carol"] {
        world.user(name).await;
    }
    world.ok("PUT", "/policy", json!({"policy": r#"{"groups": {"group:ops": ["alice@"]}, "grants": []}"#})).await;
    world
}

async fn members(world: &World) -> Value {
    world.ok("GET", "/groups", Value::Null).await["groups"][0]["members"].clone()
}

fn membership(user: &str, duration: &str) -> Value {
    json!({"group": "ops", "users": [user], "duration": duration})
}

#[tokio::test]
async fn simultaneous_edits_are_all_kept() {
    let world = with_ops().await;
    tokio::join!(
        world.ok("PATCH", "/groups/ops", json!({"add": ["bob"]})),
        world.ok("PATCH", "/groups/ops", json!({"add": ["carol"]})),
        world.ok("PATCH", "/groups/ops", json!({"remove": ["alice"]})),
    );
    assert_eq!(members(&world).await, json!({"2": "bob", "3": "carol"}));
}

#[tokio::test]
async fn external_policy_gets_only_temporary_members() {
    let world = with_ops().await;
    world.ok("PATCH", "/settings", json!({"values": {"policy.managed_externally": true}})).await;
    for (method, path, body) in [
        ("PATCH", "/groups/ops", json!({"add": ["bob"]})),
        ("PATCH", "/groups/ops", json!({"remove": ["alice"]})),
        ("PATCH", "/groups/dev", json!({"create": true})),
        ("DELETE", "/groups/ops", Value::Null),
    ] {
        let (status, message) = world.error(method, path, body).await;
        assert!(status == 409 && message.contains("managed externally"), "{message}");
    }
    world.ok("POST", "/access", membership("bob", "30d")).await;
    world.ok("POST", "/access", membership("bob", "7d")).await;
    assert_eq!(members(&world).await, json!({"1": "alice", "2": "bob"}));
    let open = world.ok("GET", "/access", Value::Null).await;
    assert_eq!((&open["requests"][0]["status"], &open["requests"][1]), (&json!("active"), &Value::Null));
    let changed = world.ok("PATCH", "/groups/ops", json!({"remove": ["bob"]})).await;
    assert_eq!(changed, json!({"added": [], "removed": [], "ended": ["bob"]}));
    assert_eq!(members(&world).await, json!({"1": "alice"}));
    assert_eq!(world.cluster.view().policy_version(), 1);
}

#[tokio::test]
async fn removal_ends_both_kinds_of_membership() {
    let world = with_ops().await;
    for (body, text) in [
        (membership("alice", "7d"), "would not end"),
        (membership("dave", "7d"), "no user has the name"),
        (membership("bob", "400d"), "between 1s and 365d"),
        (json!({"group": "dev", "users": ["bob"], "duration": "7d"}), "the policy defines"),
    ] {
        let (_, message) = world.error("POST", "/access", body).await;
        assert!(message.contains(text), "{message}");
    }
    world.ok("POST", "/access", membership("bob", "7d")).await;
    let changed = world.ok("PATCH", "/groups/ops", json!({"add": ["alice", "bob"]})).await;
    assert_eq!(changed["added"], json!(["bob"]));
    let changed = world.ok("PATCH", "/groups/ops", json!({"remove": ["alice", "bob"]})).await;
    assert_eq!(changed, json!({"added": [], "removed": ["alice", "bob"], "ended": ["bob"]}));
    assert_eq!(members(&world).await, json!({}));
}
