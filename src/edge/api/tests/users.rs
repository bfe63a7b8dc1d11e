//! Users.

use super::*;

#[tokio::test]
async fn user_json_matches_headscale() {
    let world = World::new();
    let body = json!({"name": "bob", "displayName": "Bob B", "email": "bob@example.com", "pictureUrl": "http://x/p"});
    let response = world.ok("POST", "/user", body).await;
    let created = response["user"]["createdAt"].clone();
    assert!(created.as_str().unwrap().parse::<jiff::Timestamp>().is_ok());
    let expected = json!({
        "createdAt": created, "displayName": "Bob B", "email": "bob@example.com", "id": "1", "name": "bob",
        "profilePicUrl": "http://x/p", "provider": "", "providerId": "",
    });
    assert_eq!(response, json!({"user": expected}));
    assert_eq!(world.ok("GET", "/user", Value::Null).await, json!({"users": [expected]}));
}

#[tokio::test]
async fn user_filter_precedence() {
    let world = World::new();
    world.user("alice").await;
    world.ok("POST", "/user", json!({"name": "bob", "email": "b@x"})).await;
    let names = async |query: &str| -> Vec<String> {
        let response = world.ok("GET", &format!("/user{query}"), Value::Null).await;
        let users = response["users"].as_array().unwrap().clone();
        users.iter().map(|user| user["name"].as_str().unwrap().to_owned()).collect()
    };
    assert_eq!(names("").await, ["alice", "bob"]);
    assert_eq!(names("?name=bob&id=1").await, ["bob"]);
    assert_eq!(names("?email=b%40x&id=1").await, ["bob"]);
    assert_eq!(names("?id=1").await, ["alice"]);
    assert_eq!(names("?id=0").await, ["alice", "bob"]);
    assert_eq!(names("?name=nobody").await, Vec::<String>::new());
    let (status, text) = world.error("GET", "/user?id=x", Value::Null).await;
    assert_eq!((status, text.as_str()), (400, "invalid id: expected a number, got \"x\""));
}

#[tokio::test]
async fn rename_and_delete_user() {
    let world = World::new();
    world.user("carol").await;
    let renamed = world.ok("POST", "/user/1/rename/ka%2Brol", Value::Null).await;
    assert_eq!(renamed["user"]["name"], "ka+rol");
    assert_eq!(world.ok("DELETE", "/user/1", Value::Null).await, json!({}));
    assert_eq!(world.ok("GET", "/user", Value::Null).await, json!({"users": []}));
}

#[tokio::test]
async fn user_errors_match_headscale() {
    let world = World::new();
    let alice = world.user("alice").await;
    world.join("laptop", Owner::User(alice)).await;
    let bob = json!({"name": "bob"});
    world.ok("POST", "/user", bob.clone()).await;
    assert_eq!(world.error("POST", "/user", bob).await, (409, "user already exists".into()));
    assert_eq!(world.error("POST", "/user/2/rename/alice", Value::Null).await, (409, "user already exists".into()));
    let missing = (404, "renaming user: user not found".into());
    assert_eq!(world.error("POST", "/user/99/rename/x", Value::Null).await, missing);
    let missing = (404, "deleting user: user not found".into());
    assert_eq!(world.error("DELETE", "/user/99", Value::Null).await, missing);
    let busy = (409, "deleting user: user not empty: node(s) found".into());
    assert_eq!(world.error("DELETE", "/user/1", Value::Null).await, busy);
    let no_number = (400, "invalid user id: expected a number, got \"x\"".into());
    assert_eq!(world.error("DELETE", "/user/x", Value::Null).await, no_number);
}

#[tokio::test]
async fn invalid_user_name_is_rejected() {
    let world = World::new();
    let (status, text) = world.error("POST", "/user", json!({"name": "alice@"})).await;
    assert_eq!(status, 400);
    assert!(text.starts_with("creating user: invalid user name \"alice@\""), "{text}");
    assert_eq!(world.error("POST", "/user", json!({})).await.0, 400);
    let (status, text) = world.error("POST", "/user", json!({"name": "tagged-devices"})).await;
    assert_eq!(status, 409, "{text}");
    assert_eq!(world.ok("GET", "/user", Value::Null).await, json!({"users": []}));
}

#[tokio::test]
async fn search_filters_and_pages() {
    let world = World::new();
    let carol = world.user("carol").await;
    world.join("laptop", Owner::User(carol)).await;
    world.ok("POST", "/user", json!({"name": "bob", "displayName": "Robert Ünal", "email": "b@example.com"})).await;
    world.user("alice").await;
    world.ok("PUT", "/roles/2", json!({"role": "auditor"})).await;
    world.ok("POST", "/user/3/disable", Value::Null).await;
    for (query, total, expected) in [
        ("", 3, "alice bob carol"),
        ("offset=1&limit=1", 3, "bob"),
        ("offset=9", 3, ""),
        ("q=%C3%BCnal", 1, "bob"),
        ("q=EXAMPLE", 1, "bob"),
        ("role=member&status=active", 1, "carol"),
        ("status=disabled", 1, "alice"),
    ] {
        let page = world.ok("GET", &format!("/user/search?{query}"), Value::Null).await;
        let users = page["users"].as_array().unwrap();
        let names: Vec<_> = users.iter().map(|row| row["user"]["name"].as_str().unwrap()).collect();
        assert_eq!(names.join(" "), expected, "{query}");
        assert_eq!(page["total"], total, "{query}");
    }
    assert_eq!(world.ok("GET", "/user/search?id=1", Value::Null).await["users"][0]["nodes"], 1);
    for (query, expected) in [("role=boss", "or member"), ("status=idle", "or disabled"), ("offset=-1", "a number")] {
        let (_, text) = world.error("GET", &format!("/user/search?{query}"), Value::Null).await;
        assert!(text.contains(expected), "{query}: {text}");
    }
}
