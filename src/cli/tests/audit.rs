//! Tests for listing the audit log.

use super::*;
use serde_json::{Value, json};

/// Starts a server with 100 entries, the newest of which has this detail.
fn serving(detail: &str) -> Fake {
    let record = |id: u32| {
        let detail = if id == 100 { detail } else { "custom:tier = 1" };
        json!({
            "id": id.to_string(), "time": "2027-01-02T03:04:05Z", "by": "alice", "from": "socket",
            "action": "node.attributes", "subject": "node 7 (router)", "detail": detail,
        })
    };
    let records: Vec<Value> = (1..=100).rev().map(record).collect();
    Fake::responding(200, json!({ "records": records }).to_string())
}

#[test]
fn large_batch_is_complete_only_in_json() {
    let detail = "custom:tier = 1, ".repeat(2000);
    let batch = serving(&detail);
    let (before, after) = (call("audit list").at(&serving("")).out, call("audit list").at(&batch).out);
    assert!(after.contains("… (see -o json)") && after.len() < before.len() + 600, "{after}");
    let records: Value = serde_json::from_str(&call("audit list -o json").at(&batch).out).unwrap();
    assert_eq!(records[0]["detail"], detail);
}

#[test]
fn one_long_detail_does_not_lengthen_the_other_lines() {
    let length = |detail: &str| call("audit list").at(&serving(detail)).out.len();
    assert!(length(&"x".repeat(150)) <= length("") + 150);
}
