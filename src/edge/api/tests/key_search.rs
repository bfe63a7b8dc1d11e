//! Searching auth keys, and their descriptions and use counts.

use super::callers::text;
use super::*;

fn ids(page: &Value) -> String {
    page["keys"].as_array().unwrap().iter().map(|key| text(key, "/id")).collect::<Vec<_>>().join(" ")
}

#[tokio::test]
async fn filters_and_counts_uses() {
    let world = World::new();
    let alice = world.user("alice").await;
    let create = async |body| text(&world.ok("POST", "/preauthkey", body).await, "/preAuthKey/key");
    let shared = create(json!({"aclTags": ["tag:web"], "reusable": true, "description": "Web Servers"})).await;
    let single = create(json!({"user": "1"})).await;
    create(json!({"user": "1", "expiration": "2020-01-01T00:00:00Z"})).await;
    for (machine, key) in [(1, &shared), (2, &shared), (3, &single)] {
        world.log_in(machine, key).await.unwrap();
    }
    world.ok("DELETE", "/node/1", Value::Null).await;

    let search = async |query: &str| world.ok("GET", &format!("/preauthkey/search?{query}"), Value::Null).await;
    let all = search("").await;
    let summary = |key: &Value| json!([key["description"], key["status"], key["uses"], key["nodes"]]);
    let summaries: Value = all["keys"].as_array().unwrap().iter().map(summary).collect();
    assert_eq!(summaries, json!([["", "expired", 0, 0], ["", "used", 1, 1], ["Web Servers", "active", 2, 1]]));
    let masked = format!("q={}", text(&all, "/keys/1/key"));
    for (query, expected) in [
        ("q=sERVER", "1"),
        ("q=tag:w", "1"),
        ("q=alice&limit=1&offset=1", "2"),
        (masked.as_str(), "2"),
        ("userId=1", "3 2"),
        ("status=inactive", "3 2"),
        ("status=active&userId=1", ""),
    ] {
        assert_eq!(ids(&search(query).await), expected, "{query}");
    }
    let member = world.session_of(alice).await.unwrap();
    assert_eq!(ids(&member.ok(&world.network(), "GET", "/preauthkey/search", Value::Null).await), "3 2");
    assert_eq!(world.error("GET", "/preauthkey/search?status=old", Value::Null).await.0, 422);
}

#[tokio::test]
async fn description_is_one_short_line() {
    let world = World::new();
    for description in ["x".repeat(51), "a\nb".into()] {
        let error = world.error("POST", "/preauthkey", json!({"aclTags": ["tag:a"], "description": description})).await;
        assert!(error.0 == 400 && error.1.contains("at most 50 characters"), "{error:?}");
    }
    assert_eq!(world.cluster.view().pre_auth_keys().count(), 0);
}

#[tokio::test]
async fn suspended_keys_are_marked() {
    let world = World::new();
    let alice = world.user("alice").await;
    world.policy().await;
    world.ok("POST", "/preauthkey", json!({"user": "1"})).await;
    world.ok("POST", "/preauthkey", json!({"aclTags": ["tag:web"]})).await;
    world.ok("POST", "/apikey", json!({"owner": "alice"})).await;
    let inactive = async || world.ok("GET", "/preauthkey/search?status=inactive", Value::Null).await;
    let is_suspended = async || world.ok("GET", "/apikey", Value::Null).await["apiKeys"][0]["suspended"].take();
    assert_eq!((ids(&inactive().await).as_str(), is_suspended().await), ("", Value::Null));

    world.ok("PUT", "/policy", json!({"policy": r#"{"tagOwners": {"tag:server": []}}"#})).await;
    world.cluster.write(Command::SetUserDisabled { user: alice, disabled: true }).await.unwrap();
    let keys = inactive().await;
    assert_eq!(json!([keys["keys"][0]["status"], keys["keys"][1]["status"]]), json!(["suspended", "suspended"]));
    assert_eq!(is_suspended().await, true);

    world.cluster.write(Command::SetUserDisabled { user: alice, disabled: false }).await.unwrap();
    world.policy().await;
    assert_eq!((ids(&inactive().await).as_str(), is_suspended().await), ("", Value::Null));
}

#[tokio::test]
async fn keys_and_users_are_sorted_before_paging() {
    let world = World::new();
    for (name, description) in [("bob", "b"), ("carol", "A"), ("alice", "b")] {
        let user = world.user(name).await.to_string();
        world.ok("POST", "/preauthkey", json!({"user": user, "description": description})).await;
    }
    for (query, expected) in [
        ("sort=owner", "3 1 2"),
        ("sort=description", "2 3 1"),
        ("sort=description&descending=true&limit=2", "3 1"),
        ("sort=created&offset=1", "2 3"),
    ] {
        assert_eq!(
            ids(&world.ok("GET", &format!("/preauthkey/search?{query}"), Value::Null).await),
            expected,
            "{query}"
        );
    }
    world.join("laptop", Owner::User(UserId(2))).await;
    for (query, first) in
        [("", "alice"), ("descending=true", "carol"), ("sort=created", "bob"), ("sort=nodes&descending=true", "carol")]
    {
        let page = world.ok("GET", &format!("/user/search?limit=1&{query}"), Value::Null).await;
        assert_eq!(page["users"][0]["user"]["name"], first, "{query}");
    }
    for list in ["preauthkey", "user"] {
        assert_eq!(world.error("GET", &format!("/{list}/search?sort=size"), Value::Null).await.0, 422);
    }
}
