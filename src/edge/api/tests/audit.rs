//! The audit log.

use super::*;

/// Returns the action, subject and detail of each entry, oldest first.
async fn recorded(world: &World) -> Vec<String> {
    let records = world.ok("GET", "/audit?limit=1000", Value::Null).await["records"].clone();
    let line = |record: &Value| {
        let field = |name: &str| record[name].as_str().unwrap().to_owned();
        [field("action"), field("subject"), field("detail")].join(" | ").trim_end_matches([' ', '|']).to_owned()
    };
    records.as_array().unwrap().iter().rev().map(line).collect()
}

#[tokio::test]
async fn admin_changes_are_audited() {
    let world = World::new();
    world.user("alice").await;
    world.policy().await;
    let key = world
        .ok("POST", "/preauthkey", json!({"user": "1", "reusable": true, "expiration": "2099-01-02T03:04:05Z"}))
        .await;
    let prefix = key["preAuthKey"]["key"].as_str().unwrap().split('-').nth(2).unwrap().to_owned();
    world.ok("POST", "/preauthkey/expire", json!({"id": "1"})).await;
    world.ok("DELETE", "/preauthkey?id=1", Value::Null).await;
    let node = world.join("web", Owner::User(UserId(1))).await;
    world.ok("POST", &format!("/node/{node}/rename/db"), Value::Null).await;
    world.ok("POST", &format!("/node/{node}/expire"), json!({"disableExpiry": true})).await;
    world.ok("POST", &format!("/node/{node}/approve_routes"), json!({"routes": ["10.0.0.0/8"]})).await;
    world.ok("POST", &format!("/node/{node}/tags"), json!({"tags": ["tag:web"]})).await;
    world.ok("DELETE", &format!("/node/{node}"), Value::Null).await;
    let login = world.login("laptop", &[]).await;
    world.ok("POST", "/auth/register", json!({"user": "alice", "authId": login.as_str()})).await;
    let login = world.login("stranger", &[]).await;
    world.ok("POST", "/auth/reject", json!({"authId": login.as_str()})).await;
    world.ok("DELETE", "/node/2", Value::Null).await;
    world.ok("POST", "/user/1/rename/alicia", Value::Null).await;
    world.ok("DELETE", "/user/1", Value::Null).await;
    let expected = [
        "user.create | user 1 (alice)".to_owned(),
        "policy.set | policy version 1".into(),
        format!(
            "preauthkey.create | pre-auth key 1 ({prefix}) | of user 1 (alice), reusable, until 2099-01-02T03:04:05Z"
        ),
        format!("preauthkey.expire | pre-auth key 1 ({prefix})"),
        format!("preauthkey.delete | pre-auth key 1 ({prefix})"),
        "node.rename | node 1 (web) | now db".into(),
        "node.expire | node 1 (db) | never".into(),
        "node.routes | node 1 (db) | 10.0.0.0/8".into(),
        "node.tags | node 1 (db) | tag:web".into(),
        "node.delete | node 1 (db)".into(),
        "login.approve | node 2 (laptop) | of user 1 (alice)".into(),
        "login.reject | machine \"stranger\" | asked from 192.0.2.1".into(),
        "node.delete | node 2 (laptop)".into(),
        "user.rename | user 1 (alice) | now alicia".into(),
        "user.delete | user 1 (alicia)".into(),
    ];
    assert_eq!(recorded(&world).await, expected);
}

#[tokio::test]
async fn refusals_and_retries_add_no_entries() {
    let world = World::new();
    world.user("alice").await;
    assert_eq!(world.call("POST", "/user", json!({"name": "alice"})).await.status, 409);
    assert_eq!(world.call("DELETE", "/user/9", Value::Null).await.status, 404);
    world.policy().await;
    world.policy().await;
    for _ in 0..2 {
        let request = request("POST", "/user").header("idempotency-key", "k");
        let response = send(&world.api, request.body(json!({"name": "bob"}).to_string().into()).unwrap()).await;
        assert_eq!(response.status, 200);
    }
    let expected = ["user.create | user 1 (alice)", "policy.set | policy version 1", "user.create | user 2 (bob)"];
    assert_eq!(recorded(&world).await, expected);
}

#[tokio::test]
async fn entry_has_actor_and_origin_but_no_secret() {
    let world = World::new();
    let key = world.ok("POST", "/apikey", json!({"owner": "alice"})).await["apiKey"].as_str().unwrap().to_owned();
    let (public_part, secret) = key.rsplit_once('-').unwrap();
    let prefix = public_part.rsplit('-').next().unwrap();
    let request = request("POST", "/user")
        .header("authorization", format!("Bearer {key}"))
        .extension(axum::extract::ConnectInfo(std::net::SocketAddr::from(([192, 0, 2, 9], 4242))));
    let response = send(&world.network(), request.body(json!({"name": "bob"}).to_string().into()).unwrap()).await;
    assert_eq!(response.status, 200, "{}", response.text);
    let response = world.call("GET", "/audit", Value::Null).await;
    assert!(!response.text.contains(secret));
    let records = response.json()["records"].clone();
    assert_eq!(
        (&records[0]["by"], &records[0]["from"]),
        (&format!("API key {prefix} (alice)").into(), &"192.0.2.9".into())
    );
    assert_eq!((&records[1]["by"], &records[1]["from"]), (&"socket".into(), &"socket of replica 1".into()));
    let detail = records[1]["detail"].as_str().unwrap();
    assert!(detail.starts_with("role admin, owner alice, until 2"), "{detail}");
}

#[tokio::test]
async fn socket_entries_name_the_os_user() {
    let world = World::new();
    let request = request("POST", "/user").extension(quorumscale_api::SocketUser(0));
    send(&world.api, request.body(json!({"name": "bob"}).to_string().into()).unwrap()).await;
    let record = world.ok("GET", "/audit", Value::Null).await["records"][0].clone();
    assert_eq!((&record["by"], &record["from"]), (&"root on replica 1".into(), &"socket of replica 1".into()));
}

#[tokio::test]
async fn entries_have_typed_fields() {
    let world = World::new();
    world.join("web", Owner::User(world.user("alice").await)).await;
    world.policy().await;
    let last = async || world.ok("GET", "/audit", Value::Null).await["records"][0].clone();
    world.ok("POST", "/node/1/expire", json!({"disableExpiry": true})).await;
    assert_eq!(last().await["keyExpiry"], "never");
    world.ok("POST", "/node/1/tags", json!({"tags": ["tag:web"]})).await;
    let entry = last().await;
    assert!(entry["author"].is_string(), "{entry}");
    assert_eq!(entry["resource"], json!({"target": "node:1", "name": "web"}));
    assert_eq!(entry["names"], json!({"node:1": "web", "user:1": "alice"}));
}

#[tokio::test]
async fn entries_are_worded_from_their_values() {
    let world = World::new();
    world.join("web", Owner::User(world.user("alice").await)).await;
    let last = async || world.ok("GET", "/audit", Value::Null).await["records"][0].clone();
    world.ok("POST", "/apikey", json!({"role": "auditor"})).await;
    assert!(last().await["description"].as_str().unwrap().ends_with(" with the role auditor"));
    world.ok("POST", "/preauthkey", json!({"user": "1"})).await;
    let sentence = last().await["wording"]["sentence"].take();
    let owner = json!({"kind": "value", "text": "alice", "target": "user:1"});
    assert_eq!(sentence.as_array().unwrap().last(), Some(&owner), "{sentence}");
    world.ok("POST", "/node/1/rename/db", Value::Null).await;
    assert_eq!(last().await["description"], "socket renamed the machine web to db");
}

#[tokio::test]
async fn summaries_are_small_and_count_the_other_changes() {
    let world = World::new();
    let mut members = Vec::new();
    for number in 1..=50 {
        world.user(&format!("user{number}")).await;
        members.push(format!("user{number}@"));
    }
    world.ok("PUT", "/policy", json!({"policy": "{}"})).await;
    world.ok("PUT", "/policy", json!({"policy": json!({"groups": {"group:all": members}}).to_string()})).await;
    let last = async |query: &str| world.ok("GET", &format!("/audit?limit=1&{query}"), Value::Null).await;
    let complete = last("").await["records"][0].take();
    assert!(complete["changes"].as_array().unwrap().len() > 50 && complete.get("summary").is_none(), "{complete}");

    let entry = last("summary=true").await["records"][0].take();
    assert!(entry.get("changes").is_none() && entry.to_string().len() < 2000, "{entry}");
    assert_eq!(entry["summary"]["changes"].as_array().unwrap().len(), 4);
    assert_eq!(entry["summary"]["moreChanges"], 47, "the section and 50 users changed");
    assert_eq!(entry["description"], complete["description"]);

    let entry = last("summary=true&resource=user:50").await["records"][0].take();
    let joined = json!({"target": "user:50", "field": "policyGroups", "before": [], "after": ["group:all"]});
    assert_eq!(entry["summary"], json!({"changes": [joined], "moreChanges": 0, "recordedNames": {}}));
    assert_eq!(entry["names"], json!({"user:50": "user50"}));
    let next = entry["id"].as_str().unwrap().parse::<u64>().unwrap() + 1;
    assert_eq!(last(&format!("before={next}")).await["records"][0], complete);
}

#[tokio::test]
async fn entries_are_sorted_and_filtered() {
    let world = World::new();
    for name in ["alice", "bob", "carol"] {
        world.user(name).await;
    }
    world.ok("DELETE", "/user/2", Value::Null).await;
    let list = async |query: &str| {
        let records = world.ok("GET", &format!("/audit?{query}"), Value::Null).await["records"].clone();
        let subjects = records.as_array().unwrap().iter().map(|record| record["subject"].as_str().unwrap().to_owned());
        subjects.collect::<Vec<_>>()
    };
    let (alice, bob, carol) = ("user 1 (alice)", "user 2 (bob)", "user 3 (carol)");
    assert_eq!(list("").await, [bob, carol, bob, alice]);
    assert_eq!(list("limit=2").await, [bob, carol]);
    assert_eq!(list("action=user.create&limit=1").await, [carol]);
    assert_eq!(list("subject=BOB").await, [bob, bob]);
    assert_eq!(list("q=CAROL").await, [carol]);
    assert_eq!(list("q=delete").await, [bob]);
    assert_eq!(list("resource=user:2").await, [bob, bob]);
    assert_eq!(list("by=somebody").await, [] as [&str; 0]);
    assert_eq!(list("since=2099-01-01T00:00:00Z").await, [] as [&str; 0]);
    assert_eq!(list("until=2099-01-01T00:00:00Z&from=socket").await.len(), 4);
    let third = world.ok("GET", "/audit?limit=3", Value::Null).await["records"][2]["id"].as_str().unwrap().to_owned();
    assert_eq!(list(&format!("before={third}")).await, [alice]);
    let long = format!("q={}", "x".repeat(255));
    for (query, expected) in [
        (long.as_str(), "at most 254"),
        ("resource=key:1", "node:ID or user:ID"),
        ("limit=0", "1 to 1000"),
        ("limit=1001", "1 to 1000"),
        ("since=noon", "RFC 3339"),
    ] {
        let (status, text) = world.error("GET", &format!("/audit?{query}"), Value::Null).await;
        assert!(status == 422 && text.contains(expected), "{query}: {text}");
    }
}

#[tokio::test]
async fn cluster_changes_are_audited_first() {
    let world = World::new();
    let member = json!({"id": 4, "address": "host:7946"});
    let (status, reason) = world.error("POST", "/cluster/member", member.clone()).await;
    assert_eq!(status, 409);
    assert_eq!(backup(&world, "/cluster/snapshot").await, StatusCode::OK);
    let expected = [
        "replica.add | replica 4 | begun: host:7946".to_owned(),
        format!("replica.add | replica 4 | failed: {reason}"),
        "backup.take | the whole state and the server's keys".into(),
    ];
    assert_eq!(recorded(&world).await, expected);
    world.cluster.set_quorum(false);
    assert_eq!(world.error("POST", "/cluster/member", member).await.0, 503);
    assert_eq!(backup(&world, "/cluster/snapshot").await, StatusCode::SERVICE_UNAVAILABLE);
    assert_eq!(backup(&world, "/cluster/snapshot?stale=true").await, StatusCode::OK);
}

/// Requests a backup and returns only the status, because the body is binary.
async fn backup(world: &World, path: &str) -> StatusCode {
    use tower::ServiceExt;
    let request = request("GET", path).body(Body::empty()).unwrap();
    world.api.clone().oneshot(request).await.unwrap().status()
}
