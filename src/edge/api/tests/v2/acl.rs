//! The policy file.

use super::*;
use sha2::{Digest, Sha256};

const ACL: &str = "/tailnet/-/acl";
const HUJSON: (&str, &str) = ("accept", "application/hujson");

#[tokio::test]
async fn policy_update_honors_if_match() {
    let client = Client::new().await;
    let first = client.call("GET", ACL, &[HUJSON], "").await;
    assert!(first.text.contains("Everybody may reach everything"), "{}", first.text);
    let new = "{\"groups\": {}} // mine";
    let set = client.call("POST", ACL, &[("if-match", "\"ts-default\""), HUJSON], new).await;
    assert_eq!((set.status, set.text.as_str()), (StatusCode::OK, new));
    let tag = set.headers["etag"].to_str().unwrap().to_owned();
    assert_eq!(client.call("GET", ACL, &[], "").await.headers["etag"], tag);
    for old in ["\"ts-default\"", first.headers["etag"].to_str().unwrap()] {
        assert_eq!(client.call("POST", ACL, &[("if-match", old)], "{}").await.status, StatusCode::PRECONDITION_FAILED);
    }
    assert_eq!(client.call("POST", ACL, &[("if-match", &tag)], "{}").await.status, StatusCode::OK);
    assert_eq!(client.error("POST", ACL, "{").await.0, 400);
    assert_eq!(client.world.ok("GET", "/policy", Value::Null).await["policy"], "{}");
}

#[tokio::test]
async fn retry_with_if_match_gets_the_original_response() {
    let client = Client::new().await;
    let headers = [("if-match", "\"ts-default\""), ("idempotency-key", "k")];
    let first = client.call("POST", ACL, &headers, "{}").await;
    assert_eq!(client.call("POST", ACL, &[], "{} // later").await.status, StatusCode::OK);
    let retry = client.call("POST", ACL, &headers, "{}").await;
    assert_eq!((retry.status, &retry.headers["etag"]), (StatusCode::OK, &first.headers["etag"]));
    assert_eq!(client.call("POST", ACL, &headers, "{} // other").await.status, StatusCode::CONFLICT);
    assert_eq!(client.world.ok("GET", "/policy", Value::Null).await["policy"], "{} // later");
}

#[tokio::test]
async fn etag_is_the_hash_of_the_formatted_policy() {
    let client = Client::new().await;
    let hash = |text: &str| format!("\"{}\"", hex::encode(Sha256::digest(text)));
    let (spaces, tabs) = ("{\n  \"groups\": {},\n  \"acls\": [],\n}", "{\n\t\"groups\": {},\n\t\"acls\":   [],\n}\n");
    assert_eq!(client.call("POST", ACL, &[], spaces).await.headers["etag"], hash(tabs));
    // Earlier releases returned the hash of the unformatted text.
    assert_eq!(
        client.call("POST", ACL, &[("if-match", &hash(spaces))], r#"{"acls": []}"#).await.status,
        StatusCode::OK
    );
}

#[tokio::test]
async fn policy_is_served_as_json_or_with_details() {
    let client = Client::new().await;
    let text = "{\n// Nobody yet\n\"groups\": {\"group:dev\": [\"nobody@\"],},\n}";
    assert_eq!(client.call("POST", ACL, &[], text).await.json(), json!({"groups": {"group:dev": ["nobody@"]}}));
    let verbatim = client.call("GET", ACL, &[HUJSON], "").await;
    assert_eq!((verbatim.text.as_str(), verbatim.headers["content-type"].to_str().unwrap()), (text, HUJSON.1));
    let details = client.ok("GET", &format!("{ACL}?details=true"), Value::Null).await;
    assert_eq!(details["acl"], base64::engine::general_purpose::STANDARD.encode(text));
    assert_eq!(details["errors"], json!([]));
    assert!(details["warnings"][0].as_str().is_some_and(|text| text.starts_with("line 3, column ")), "{details}");
}

#[tokio::test]
async fn only_an_explicit_reset_restores_the_default() {
    let client = Client::new().await;
    let default = client.ok("GET", ACL, Value::Null).await;
    client.ok("POST", ACL, json!({"acls": []})).await;
    for blank in ["", "\u{feff}", "null", "\n", "// nothing"] {
        assert_eq!(client.error("POST", ACL, blank).await.0, 400, "{blank:?}");
    }
    let reset = format!("{ACL}?reset=true");
    assert_eq!(client.error("POST", &reset, "{}").await.0, 400);
    assert_eq!(client.ok("GET", ACL, Value::Null).await, json!({"acls": []}));
    assert_eq!(client.ok("POST", &reset, Value::Null).await, default);
    client.ok("POST", ACL, json!({"acls": []})).await;
    let terraform = ("user-agent", "Terraform/1.9.0 (+https://www.terraform.io) terraform-provider-tailscale/0.29.0");
    assert_eq!(client.call("POST", ACL, &[terraform], "").await.json(), default);
    assert_eq!(client.call("POST", ACL, &[("if-match", "\"ts-default\"")], "{}").await.status, StatusCode::OK);
}

#[tokio::test]
async fn invalid_policy_lists_its_errors() {
    let client = Client::new().await;
    let problem = client.call("POST", ACL, &[], "{\n\"acl\": [],\n\"grups\": {}}").await.json();
    assert!(problem["message"].as_str().unwrap().starts_with("setting policy: line 2, column 8: "), "{problem}");
    assert_eq!((&problem["status"], problem["data"][0]["errors"].as_array().unwrap().len()), (&json!(400), 2));

    client.world.join("laptop", Owner::User(client.world.user("alice").await)).await;
    let failing = json!({"acls": [], "tests": [{"src": "alice@", "accept": ["100.64.0.1:22"]}]});
    let problem = client.call("POST", ACL, &[], &failing.to_string()).await.json();
    assert_eq!((&problem["status"], &problem["data"][0]["user"]), (&json!(400), &json!("alice@")), "{problem}");
    assert!(client.world.cluster.view().policy().is_none());
}

async fn validate(client: &Client, body: &str) -> Value {
    let response = client.call("POST", &format!("{ACL}/validate"), &[], body).await;
    assert_eq!(response.status, StatusCode::OK, "{}", response.text);
    response.json()
}

#[tokio::test]
async fn validation_reports_errors_with_status_200() {
    let client = Client::new().await;
    client.world.user("alice").await;
    assert_eq!(validate(&client, "{} // nothing").await, json!({}));
    let warned = validate(&client, r#"{"groups": {"group:dev": ["nobody@"]}}"#).await;
    assert!(warned["message"].is_null() && warned["data"].is_null() && warned["warnings"][0].is_string(), "{warned}");
    let failing = r#"{"acls": [], "tests": [{"src": "alice@", "accept": ["100.64.0.1:22"]}]}"#;
    for (body, start, user) in [
        ("{\n\"acl\": []}", "line 2, column 8: ", ""),
        ("", "the policy is empty", ""),
        ("\n", "the policy is empty", ""),
        (failing, "test(s) failed: line 1, column 24: ", "alice@"),
    ] {
        let result = validate(&client, body).await;
        assert!(result["message"].as_str().unwrap().starts_with(start), "{result}");
        assert_eq!(result["data"][0]["user"], user, "{result}");
    }
    assert!(client.world.cluster.view().policy().is_none());
}

#[tokio::test]
async fn list_of_tests_runs_against_the_active_policy() {
    let client = Client::new().await;
    client.world.join("laptop", Owner::User(client.world.user("alice").await)).await;
    let rule = json!({"action": "accept", "src": ["alice@"], "dst": ["tag:db:5432"]});
    client.ok("POST", ACL, json!({"tagOwners": {"tag:db": []}, "acls": [rule]})).await;
    let passing = r#"/* ok */ [{"user": "alice@", "allow": ["tag:db:5432"], "deny": ["tag:db:22"]},] // done"#;
    assert_eq!(validate(&client, passing).await, json!({}));
    let failed = validate(&client, "[\n  {\"src\": \"alice@\", \"accept\": [\"tag:db:22\"]}]").await;
    assert!(failed["message"].as_str().unwrap().starts_with("test(s) failed: line 2, column 3: "), "{failed}");
    assert_eq!(failed["data"][0]["user"], "alice@");
    for invalid in ["[", "[1]", r#"[{"source": "alice@"}]"#, r#"[], "acls": []"#] {
        assert!(validate(&client, invalid).await["message"].is_string(), "{invalid}");
    }
}

#[tokio::test]
async fn preview_lists_matching_rules() {
    let client = Client::new().await;
    client.world.join("laptop", Owner::User(client.world.user("alice").await)).await;
    let policy = "{\"acls\": [\n{\"action\": \"accept\", \"src\": [\"alice@\"], \"dst\": [\"alice@:22\"]}]}";
    let path = |kind: &str, subject: &str| format!("{ACL}/preview?type={kind}&previewFor={subject}");
    let matches = json!([{"users": ["alice@"], "ports": ["alice@:22"], "lineNumber": 2}]);
    for (kind, subject, matches) in
        [("user", "alice", &matches), ("ipport", "100.64.0.1:22", &matches), ("ipport", "100.64.0.1:80", &json!([]))]
    {
        let preview = client.call("POST", &path(kind, subject), &[], policy).await.json();
        assert_eq!(preview, json!({"matches": matches, "type": kind, "previewFor": subject}));
        let body = json!({"subject": subject, "policy": policy});
        assert_eq!(client.world.ok("POST", "/policy/explain/rules", body).await["matches"], *matches);
    }
    assert_eq!(client.ok("POST", &path("user", "alice"), Value::Null).await["matches"][0]["ports"], json!(["*:*"]));
    for (kind, subject, body, status) in [
        ("user", "bob", policy, 400),
        ("user", "alice", "{", 400),
        ("user", "", policy, 422),
        ("ipport", "100.64.0.1", policy, 422),
        ("tag", "alice", policy, 422),
    ] {
        assert_eq!(client.error("POST", &path(kind, subject), body).await.0, status, "{kind} {subject}");
    }
}
