//! Tests for selecting nodes and users by name, and for servers of release 0.2.0.

use super::*;
use serde_json::{Value, json};

fn web() -> Value {
    json!({"id": "7", "givenName": "web-1", "name": "host", "ipAddresses": ["100.64.0.7", "fd7a:115c:a1e0::7"]})
}

fn server() -> Fake {
    Fake::new(|received| {
        let body = match received.line.split(['?', '&']).nth(1) {
            Some("name=web-1" | "name=100.64.0.7" | "search=web") => json!({"machines": [web()]}),
            Some("name=bob" | "email=bob%40example.com") => json!({"users": [{"id": "7", "name": "bob"}]}),
            _ => json!({"node": web(), "users": []}),
        };
        (200, body.to_string())
    })
}

/// Returns a server that, like release 0.2.0, lacks the newer operations and ignores unknown parameters.
fn older_server() -> Fake {
    Fake::new(|received| match received.line.split([' ', '?']).nth(1).unwrap().trim_start_matches("/api/v1") {
        "/node" | "/node/7" | "/node/7/expire" | "/node/7/connection" | "/audit" | "/preauthkey" => {
            (200, json!({"nodes": [web()], "node": web(), "records": [{}], "preAuthKeys": []}).to_string())
        }
        "/user/search" => (405, String::new()),
        path => (404, json!({"detail": format!("no such operation: {path}")}).to_string()),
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
        "policy explain route 10.0.0.0/8",
        "policy explain service db",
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
        assert_eq!(fake.lines().pop().unwrap(), "DELETE /api/v1/user/7");
        assert_eq!(call("nodes set-owner -i web-1 -u").arg(user).at(&fake).code, 0);
        assert_eq!(fake.requests().pop().unwrap().body, r#"{"user":"7"}"#);
    }
}

#[test]
fn older_server_supports_names_and_terminals() {
    let fake = older_server();
    for node in ["WEB-1", "100.64.0.7", "fd7a:115c:a1e0:0::7"] {
        assert_eq!(call("nodes expire -i").arg(node).at(&fake), prints("Node expired\n"), "{node}");
    }
    for node in ["web", "host", "web-1.example.org"] {
        assert!(call("nodes expire -i").arg(node).at(&fake).err.contains("node not found"), "{node}");
    }
    for (line, text) in [("nodes list", "web-1"), ("nodes get -i 7", "web-1"), ("preauthkeys list", "KEY/PREFIX")] {
        let output = call(line).on_terminal(80).at(&fake);
        assert!(output.code == 0 && output.out.contains(text), "{line}: {output:?}");
    }
    assert_eq!(call("nodes list --pending").on_terminal(80).at(&fake), prints("No nodes found.\n"));
}

#[test]
fn older_server_never_ignores_a_flag() {
    let fake = older_server();
    for line in [
        "nodes list --os linux",
        "nodes list --details",
        "nodes get -i 7 --details",
        "nodes approve-routes -i 7 --add -r 10.0.0.0/8",
        "nodes set-owner -i 7 -u 1",
        "nodes pending",
        "users list --role admin",
        "preauthkeys list --status active",
        "audit list --search web",
        "audit list --node 7",
        "audit list --user 1",
        "cluster activity",
    ] {
        let output = call(line).at(&fake);
        assert!(output.code == 1 && output.out.is_empty() && output.err.contains("upgrade all"), "{line}: {output:?}");
    }
}
