//! Tests for selecting nodes and users by name.

use super::*;
use serde_json::{Value, json};

fn web() -> Value {
    json!({"id": "7", "givenName": "web-1", "name": "host", "ipAddresses": ["100.64.0.7", "fd7a:115c:a1e0::7"]})
}

fn server() -> Fake {
    Fake::new(|received| {
        let body = match received.line.split(['?', '&']).nth(1) {
            Some("name=web-1" | "name=100.64.0.7" | "search=web") => json!({"machines": [web()]}),
            Some("name=bob" | "name=bob%40example.com") => json!({"users": [{"id": "7", "name": "bob"}]}),
            _ => json!({"node": web(), "users": []}),
        };
        (200, body.to_string())
    })
}

#[test]
fn node_name_costs_one_lookup() {
    for line in [
        "nodes get -i",
        "nodes list-routes -i",
        "nodes approve -i",
        "nodes reject -i",
        "nodes expire -i",
        "nodes expire --enable -i",
        "nodes rename db -i",
        "nodes rename --reset -i",
        "nodes set-ip 100.64.0.9 -i",
        "nodes set-owner -u 1 -i",
        "nodes delete --force -i",
        "nodes tag -t tag:a -i",
        "nodes approve-routes -r 10.0.0.0/8 -i",
        "nodes reject-routes -r 10.0.0.0/8 -i",
        "nodes update-client -i",
        "nodes attributes list -i",
        "nodes attributes set custom:a 1 -i",
        "nodes attributes delete custom:a -i",
        "nodes wireguard-config -i",
        "services approve db -i",
        "services reject db -i",
        "services reset-host db -i",
        "audit list --node",
    ] {
        let [by_id, by_address] = ["7", "100.64.0.7"].map(|node| {
            let fake = server();
            call(line).arg(node).at(&fake);
            fake.requests().into_iter().map(|request| request.line + &request.body).collect::<Vec<_>>()
        });
        assert_eq!(by_address[0], "GET /api/v1/machines?name=100.64.0.7&limit=5", "{line}");
        assert!(!by_id.is_empty() && by_id == by_address[1..], "{line}: {by_id:?} {by_address:?}");
    }
}

#[test]
fn partial_name_is_only_suggested() {
    let fake = server();
    let error = "looking up node \"web\": node not found; specify the full name or the ID. Similar nodes:\n  \
                 ID 7: web-1 (100.64.0.7, fd7a:115c:a1e0::7)";
    assert_eq!(call("nodes delete -i web --force").at(&fake), fails(error));
    assert!(fake.lines().iter().all(|line| line.starts_with("GET /api/v1/machines?")));
}

#[test]
fn user_is_found_by_name_or_email() {
    for user in ["bob", "bob@example.com"] {
        let fake = server();
        assert_eq!(call("users destroy --force -i").arg(user).at(&fake), prints("User destroyed\n"));
        assert_eq!(fake.lines()[1..], ["DELETE /api/v1/user/7", "GET /api/v1/orphans"]);
        assert_eq!(call("nodes set-owner -i web-1 -u").arg(user).at(&fake).code, 0);
        assert_eq!(fake.requests().pop().unwrap().body, r#"{"user":"7"}"#);
    }
}
