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
