//! Tests `users offboard` and `users destroy` while the user's items change.

use super::call;
use super::fake::Fake;
use quorumscale_api::types::User;
use serde_json::json;
use std::sync::atomic::{AtomicBool, Ordering};

/// Starts a server whose user has a laptop, and receives another item after the first listing.
fn server_that_adds(item: &'static str) -> Fake {
    let was_listed = AtomicBool::new(false);
    Fake::new(move |request| {
        if !request.line.ends_with("/assets") {
            let bob = User { id: "1".into(), name: "bob".into(), ..User::default() };
            return (200, json!({"users": [bob], "results": []}).to_string());
        }
        let mut assets = vec![json!({"id": "node:1", "name": "laptop"})];
        if was_listed.swap(true, Ordering::Relaxed) {
            assets.push(json!({"id": item, "name": "printer"}));
        }
        (200, json!({"assets": assets, "taggedNodes": [], "lockKeys": []}).to_string())
    })
}

fn was_offboarded(fake: &Fake) -> bool {
    fake.lines().iter().any(|line| line.ends_with("/offboard"))
}

#[test]
fn new_node_stops_offboarding() {
    let fake = server_that_adds("node:2");
    let output = call("users offboard 1").with_input("yes\n").at(&fake);
    assert!(output.code == 1 && output.err.contains("now also owns printer:"), "{output:?}");
    assert!(!was_offboarded(&fake));
}

#[test]
fn new_key_does_not_delay_offboarding() {
    let fake = server_that_adds("auth-key:2");
    let output = call("users offboard 1").with_input("yes\n").at(&fake);
    assert!(output.code == 0 && was_offboarded(&fake), "{output:?}");
}

#[test]
fn forced_offboarding_includes_new_nodes() {
    let fake = server_that_adds("node:2");
    let output = call("users offboard 1 --force").at(&fake);
    assert!(output.code == 0 && was_offboarded(&fake), "{output:?}");
}

#[test]
fn new_node_stops_the_deletion_of_its_user() {
    let fake = server_that_adds("node:2");
    let output = call("users destroy -i 1 --with-nodes").with_input("yes\n").at(&fake);
    assert!(output.code == 1 && output.err.contains("bob now also owns printer:"), "{output:?}");
    assert!(!fake.lines().iter().any(|line| line.starts_with("DELETE")));
}
