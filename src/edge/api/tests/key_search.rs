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
