//! The policy.

use super::*;

const VALID_POLICY: &str = r#"// Access rules
{"tagOwners":{"tag:web":[],},"acls":[{"action":"accept","src":["*"],"dst":["*:*"]}],}"#;

#[tokio::test]
async fn policy_round_trips_with_comments() {
    let world = World::new();
    let none = (404, "loading ACL from database: acl policy not found".into());
    assert_eq!(world.error("GET", "/policy", Value::Null).await, none);
    assert_eq!(world.ok("POST", "/policy/check", json!({"policy": VALID_POLICY})).await, json!({}));
    assert!(world.cluster.view().policy().is_none(), "a check should not change the state");
    let set = world.ok("PUT", "/policy", json!({"policy": VALID_POLICY})).await;
    assert_eq!(set["policy"], VALID_POLICY);
    assert!(set["updatedAt"].as_str().unwrap().parse::<jiff::Timestamp>().is_ok());
    assert_eq!(world.ok("GET", "/policy", Value::Null).await, set);
    assert_eq!(world.cluster.view().policy().unwrap().author, "socket");

    let marked = world.ok("PUT", "/policy", json!({"policy": format!("\u{feff}{VALID_POLICY}")})).await;
    assert_eq!(marked["policy"], VALID_POLICY, "the byte order mark should be stripped");
}

#[tokio::test]
async fn sections_select_a_part_of_the_policy() {
    let world = World::new();
    set(&world, VALID_POLICY).await;
    let part = world.ok("GET", "/policy?sections=groups,tagOwners", Value::Null).await;
    assert_eq!(part["policy"], "// Access rules\n{\"tagOwners\":{\"tag:web\":[],},}");
    assert_eq!(part["bytes"], VALID_POLICY.len());
}

#[tokio::test]
async fn invalid_policy_is_rejected() {
    let world = World::new();
    let bad = json!({"policy": r#"{"acl": []}"#});
    let (status, text) = world.error("POST", "/policy/check", bad.clone()).await;
    assert_eq!(status, 409);
    assert!(text.starts_with("parsing policy: unknown field: \"acl\""), "{text}");
    assert_eq!(text.matches("unknown field").count(), 1, "the error should appear only once: {text}");
    let named = text.replace("parsing policy: ", "setting policy: parsing policy from bytes: ");
    assert_eq!(world.error("PUT", "/policy", bad).await, (409, named), "Headplane matches on this prefix");
    assert!(world.cluster.view().policy().is_none());
}

#[tokio::test]
async fn check_and_set_return_warnings() {
    let world = World::new();
    let body = json!({"policy": "{\n\"tagOwners\": {\"tag:web\": [\"alcie@\"]}}"});
    world.ok("POST", "/user", json!({"name": "alice"})).await;
    let message = "user \"alcie@\" does not exist; did you mean \"alice@\"?";
    let warnings = json!([{"message": message, "line": 2, "column": 27, "subject": "alcie@"}]);
    assert_eq!(world.ok("POST", "/policy/check", body.clone()).await["warnings"], warnings);
    assert_eq!(world.ok("PUT", "/policy", body).await["warnings"], warnings);
}

#[tokio::test]
async fn empty_policy_is_rejected() {
    let world = World::new();
    set(&world, VALID_POLICY).await;
    for empty in [json!({"policy": null}), json!({"policy": ""}), json!({"policy": " // nothing\n"})] {
        for (method, path) in [("PUT", "/policy"), ("POST", "/policy/check")] {
            let (status, text) = world.error(method, path, empty.clone()).await;
            assert_eq!(status, 409, "{empty}");
            assert!(text.ends_with("the policy is empty; to allow all traffic, add a rule for \"*\""), "{text}");
        }
    }
    assert_eq!(world.ok("GET", "/policy", Value::Null).await["policy"], VALID_POLICY);
}

#[tokio::test]
async fn file_mode_policy_is_read_only() {
    let world = World::with(PolicyMode::File);
    for (method, path, body) in
        [("PUT", "/policy", json!({"policy": VALID_POLICY})), ("POST", "/policy/rollback", json!({"version": 1}))]
    {
        let (status, text) = world.error(method, path, body).await;
        assert_eq!(status, 400);
        assert!(text.starts_with("update is disabled for modes other than 'database': "), "{text}");
        assert!(text.contains("edit the file at policy.path"), "{text}");
    }
    let command = Command::PutPolicy {
        text: VALID_POLICY.into(),
        author: "file on replica 1".into(),
        expected_version: None,
        restores: None,
    };
    world.cluster.write(command).await.unwrap();
    assert_eq!(world.ok("GET", "/policy", Value::Null).await["policy"], VALID_POLICY);
}

async fn set(world: &World, text: &str) {
    world.ok("PUT", "/policy", json!({"policy": text})).await;
}

#[tokio::test]
async fn history_has_author_and_summary() {
    let world = World::new();
    assert_eq!(world.ok("GET", "/policy/history", Value::Null).await, json!({"versions": []}));
    set(&world, "{\n\"groups\": {}\n}").await;
    set(&world, "{\n\"groups\": {},\n\"hosts\": {}\n}").await;
    let history = world.ok("GET", "/policy/history", Value::Null).await;
    let versions = history["versions"].as_array().unwrap();
    let shown: Vec<_> = versions
        .iter()
        .map(|v| (v["version"].as_str().unwrap(), v["inForce"].as_bool().unwrap(), v["summary"].as_str().unwrap()))
        .collect();
    assert_eq!(shown, [("2", true, "+2 -1 lines"), ("1", false, "first version, 3 lines")]);
    assert_eq!(versions[0]["author"], "socket");
    assert_eq!(versions[0]["bytes"], "29");
    let old = world.ok("GET", "/policy/history/1", Value::Null).await;
    assert_eq!(old["policy"], "{\n\"groups\": {}\n}");
    let (status, text) = world.error("GET", "/policy/history/7", Value::Null).await;
    assert_eq!((status, text.as_str()), (404, "policy version 7 not found: versions 1 to 2 are available"));
}

#[tokio::test]
async fn diff_defaults_to_previous_version() {
    let world = World::new();
    set(&world, "{\n\"groups\": {}\n}\n").await;
    set(&world, "{\n\"hosts\": {}\n}\n").await;
    set(&world, "{}\n").await;
    let diff = async |query: &str| world.ok("GET", &format!("/policy/diff{query}"), Value::Null).await;
    let last = diff("").await;
    assert_eq!((&last["from"], &last["to"]), (&json!("2"), &json!("3")));
    let named = diff("?from=1&to=2").await["diff"].as_str().unwrap().to_owned();
    let expected = "--- version 1\n+++ version 2\n@@ -1,3 +1,3 @@\n {\n-\"groups\": {}\n+\"hosts\": {}\n }\n";
    assert_eq!(named, expected);
    assert_eq!(diff("?from=1").await["to"], "3");
    assert_eq!(diff("?from=2&to=2").await["diff"], "");
    assert_eq!(world.error("GET", "/policy/diff?from=x", Value::Null).await.0, 400);
    assert_eq!(world.error("GET", "/policy/diff?from=9", Value::Null).await.0, 404);
}

#[tokio::test]
async fn rollback_revalidates_and_adds_version() {
    let world = World::new();
    set(&world, "{\"groups\": {\"group:a\": [\"alice@\"]}}").await;
    set(&world, "{}").await;
    let back = world.ok("POST", "/policy/rollback", json!({"version": "1"})).await;
    assert_eq!(back["policy"], "{\"groups\": {\"group:a\": [\"alice@\"]}}");
    assert_eq!(back["version"], "3");
    let history = world.ok("GET", "/policy/history", Value::Null).await;
    assert_eq!(history["versions"][0]["restores"], "1");
    assert_eq!(history["versions"][0]["summary"], "restores version 1, +1 -1 lines");
    // After this, `alice@` matches two users.
    set(&world, "{}").await;
    world.ok("POST", "/user", json!({"name": "alice"})).await;
    world.ok("POST", "/user", json!({"name": "bob", "email": "alice"})).await;
    let (status, text) = world.error("POST", "/policy/rollback", json!({"version": 1})).await;
    assert_eq!(status, 409);
    assert!(text.starts_with("rolling back to policy version 1: ") && text.contains("multiple users"), "{text}");
    assert_eq!(world.error("POST", "/policy/rollback", json!({"version": 9})).await.0, 404);
    assert_eq!(world.error("POST", "/policy/rollback", json!({})).await.0, 422);
    let (status, text) = world.error("POST", "/policy/rollback", json!({"version": 4})).await;
    assert_eq!((status, text.as_str()), (409, "policy version 4 is already active"));
}

#[tokio::test]
async fn compare_proposed_with_active_policy() {
    let world = World::new();
    let alice = world.user("alice").await;
    let bob = world.user("bob").await;
    world.join("laptop", Owner::User(alice)).await;
    world.join("phone", Owner::User(bob)).await;
    set(&world, r#"{"acls": [{"action": "accept", "src": ["*"], "dst": ["*:443"]}]}"#).await;
    let next = r#"{"acls": [{"action": "accept", "src": ["alice@"], "dst": ["*:443"]}]}"#;
    let response = world.ok("POST", "/policy/compare", json!({"policy": next})).await;
    assert_eq!(response["changes"][0]["text"], "bob's machines lose *:443");
    assert_eq!(response["changes"][0]["change"], "lost");
    assert_eq!((&response["losingMachines"], &response["gainingMachines"]), (&json!(1), &json!(0)));
    assert_eq!((&response["more"], &response["complete"]), (&json!(0), &json!(true)));
    let (status, text) = world.error("POST", "/policy/compare", json!({"policy": "{\"acl\": []}"})).await;
    assert!(status == 409 && text.contains("unknown field: \"acl\""), "{text}");
}

#[tokio::test]
async fn previews_name_warnings_and_sources() {
    let world = World::new();
    world.join("laptop", Owner::User(world.user("alice").await)).await;
    world.join("db", Owner::User(world.user("bob").await)).await;
    let policy = r#"{"groups": {"group:dev": ["alice@", "bob@exmaple.com"]},
        "grants": [{"src": ["group:dev"], "dst": ["bob@"], "ip": ["5432"]}]}"#;
    let compared = world.ok("POST", "/policy/compare", json!({"policy": policy})).await;
    assert_eq!(compared["warnings"][0]["subject"], "bob@exmaple.com");
    let found = world.ok("POST", "/policy/explain/sources", json!({"destination": "db:5432", "policy": policy})).await;
    let laptop =
        json!({"user": "alice", "email": "", "node": "laptop", "nodeId": "1", "tags": [], "destinations": ["db"]});
    assert_eq!(found["sources"], json!([laptop]));
    let rules = world.ok("POST", "/policy/explain/rules", json!({"subject": "db:5432", "policy": policy})).await;
    assert_eq!(rules["members"], json!({"group:dev": ["alice"]}));
}

#[tokio::test]
async fn every_operation_rejects_an_oversized_policy() {
    let world = World::new();
    let ports = (1..=1500).map(|port| port.to_string()).collect::<Vec<_>>();
    let policy = json!({"grants": [{"src": ["*"], "dst": vec!["alice@"; 1500], "ip": ports}]});
    let text = policy.to_string();
    for (method, path, body) in [
        ("PUT", "/policy", json!({"policy": text})),
        ("POST", "/policy/check", json!({"policy": text})),
        ("POST", "/policy/test", json!({"policy": text})),
        ("POST", "/policy/compare", json!({"policy": text})),
        ("POST", "/policy/explain/access", json!({"policy": text, "source": "a", "destination": "b:1"})),
        ("POST", "/policy/explain/ssh", json!({"policy": text, "source": "a", "destination": "a@b"})),
        ("POST", "/policy/explain/route", json!({"policy": text, "prefix": "10.0.0.0/8", "node": "1"})),
        ("POST", "/policy/explain/service", json!({"policy": text, "service": "svc:a", "node": "1"})),
        ("POST", "/policy/explain/tag", json!({"policy": text, "tag": "tag:a", "user": "a"})),
    ] {
        let (status, error) = world.error(method, path, body).await;
        assert!(status == 409 && error.contains("grants[0]: the policy expands to more than"), "{path}: {error}");
    }
    let request = Request::post("/api/v2/tailnet/-/acl").body(Body::from(text)).unwrap();
    let response = send(&world.api, request).await;
    assert!(response.status == 400 && response.text.contains("grants[0]: the policy expands"), "{}", response.text);
    assert!(world.cluster.view().policy().is_none());
}

#[tokio::test]
async fn policy_over_the_body_limit_gets_a_remedy() {
    let world = World::new();
    let large = format!("{{}}{}", "\n".repeat(quorumscale_policy::MAX_TEXT - 2));
    world.ok("PUT", "/policy", json!({"policy": large})).await;
    let text = " ".repeat(quorumscale_api::declarations::MAX_POLICY_BODY + 1);
    for (method, path) in [("PUT", "/policy"), ("POST", "/policy/check"), ("POST", "/policy/test")] {
        let (status, error) = world.error(method, path, json!({"policy": text})).await;
        assert!(status == 413 && error.contains("shorten the policy"), "{path}: {error}");
    }
    let (status, error) = world.error("POST", "/user", json!({"name": text})).await;
    assert!(status == 413 && !error.contains("policy"), "{error}");

    let request = Request::post("/api/v2/tailnet/-/acl").body(Body::from(text)).unwrap();
    let (status, error) = send(&world.api, request).await.problem();
    assert!(status == 413 && error.contains("shorten the policy"), "{error}");
}

#[tokio::test]
async fn group_edit_that_repeats_an_earlier_text_adds_the_namesake() {
    let world = World::new();
    let first = world.user("sam").await;
    world.set_policy(json!({"groups": {"group:ops": ["ann@"]}})).await;
    for change in ["add", "remove"] {
        world.ok("PATCH", "/groups/ops", json!({change: ["sam"]})).await;
    }
    world.ok("POST", &format!("/user/{first}/rename/samuel"), Value::Null).await;
    let second = world.user("sam").await.to_string();
    world.ok("PATCH", "/groups/ops", json!({"add": ["sam"]})).await;
    assert_eq!(world.ok("GET", "/groups", Value::Null).await["groups"][0]["members"], json!({second: "sam"}));
}

#[tokio::test]
async fn namesake_is_reported_and_has_no_rules_until_a_rebind() {
    let world = World::new();
    let first = world.user("sam").await;
    world.set_policy(json!({"groups": {"group:ops": ["sam@"]}})).await;
    world.ok("DELETE", &format!("/user/{first}"), Value::Null).await;
    let created = world.ok("POST", "/user", json!({"name": "sam"})).await;
    assert!(created["warnings"][0].as_str().unwrap().contains("refers to a deleted user"), "{created}");
    let members = async || world.ok("GET", "/groups", Value::Null).await["groups"][0]["members"].clone();
    assert_eq!(members().await, json!({}));
    assert_eq!(world.error("PATCH", "/groups/ops", json!({"add": ["sam"]})).await.0, 409);

    let id = created["user"]["id"].as_str().unwrap();
    let listed = world.ok("GET", "/policy/namesakes", Value::Null).await;
    assert_eq!(
        (&listed["namesakes"][0]["userId"], &listed["bindings"]["sam@"]),
        (&json!(id), &json!(first.to_string()))
    );
    let stale = json!({"name": "sam@", "userId": first.to_string()});
    assert_eq!(world.error("POST", "/policy/rebind", stale).await.0, 404);
    world.ok("POST", "/policy/rebind", json!({"name": "sam@"})).await;
    assert_eq!(members().await, json!({id: "sam"}));
    assert_eq!(world.cluster.view().audit().next().unwrap().action, "policy.rebind");
    assert_eq!(world.ok("GET", "/policy/namesakes", Value::Null).await["namesakes"], json!([]));
}
