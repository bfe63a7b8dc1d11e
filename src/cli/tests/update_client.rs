//! Tests for the requests that `nodes update-client` makes for many nodes.

use super::*;
use serde_json::{Map, Value, json};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

/// Starts a server whose clients all have this status, and whose last node is deleted after it was listed. Also returns
/// the largest number of concurrent requests that start an update.
fn server(nodes: u64, status: &'static str) -> (Fake, Arc<AtomicUsize>) {
    let device = |id: u64| {
        json!({
            "id": id.to_string(), "name": format!("node{id}.example.com"), "tags": [format!("tag:t{}", id % 2)],
            "os": "linux", "clientVersion": "1.102.0", "updateAvailable": true,
        })
    };
    let devices: Vec<Value> = (1..=nodes).map(device).collect();
    let (running, peak) = (AtomicUsize::new(0), Arc::new(AtomicUsize::new(0)));
    let recorded = peak.clone();
    let fake = Fake::new(move |request| {
        if request.line.ends_with("/client_updates/check") {
            let body: Value = serde_json::from_str(&request.body).unwrap();
            let ids = body["nodeIds"].as_array().unwrap().iter().filter_map(Value::as_str);
            let update = json!({ "clientVersion": "1.102.0", "message": "", "status": status });
            let mut found: Map<_, _> = ids.map(|id| (id.to_owned(), update.clone())).collect();
            found.remove(&nodes.to_string());
            return (200, json!({ "nodes": found }).to_string());
        }
        if request.line.ends_with("/client_update") {
            recorded.fetch_max(running.fetch_add(1, Ordering::SeqCst) + 1, Ordering::SeqCst);
            tokio::task::block_in_place(|| std::thread::sleep(Duration::from_millis(100)));
            running.fetch_sub(1, Ordering::SeqCst);
        }
        (200, json!({ "devices": devices }).to_string())
    });
    (fake, peak)
}

#[test]
fn dry_run_checks_500_nodes_in_two_requests() {
    let (fake, _) = server(500, "unavailable");
    let output = call("nodes update-client --all --dry-run").at(&fake);
    assert!(output.out.ends_with("\n500 skipped\n"), "{output:?}");
    assert_eq!(fake.lines()[1..], ["POST /api/v1/client_updates/check"; 2]);
}

#[test]
fn tag_selects_its_nodes() {
    let output = call("nodes update-client --tag t0 --dry-run").at(&server(6, "ready").0);
    assert!(output.out.ends_with("\n2 ready, 1 skipped\n") && output.out.contains("was deleted"), "{output:?}");
}

#[test]
fn large_batch_leaves_room_for_a_hosted_tailnets_other_requests() {
    let (fake, peak) = server(41, "ready");
    let output = call("nodes update-client --all --batch-size 40 --wait 0 --force").at(&fake);
    assert!(output.out.ends_with("\n40 started, 1 skipped\n"), "{output:?}");
    let peak = peak.load(Ordering::SeqCst);
    assert!((2..16).contains(&peak), "{peak} at a time");
}
