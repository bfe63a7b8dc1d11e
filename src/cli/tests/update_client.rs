//! Tests for how many nodes `nodes update-client` checks at a time.

use super::*;
use quorumscale_state::TailnetId;
use serde_json::{Value, json};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

/// Starts a server whose checks each take this long. Also returns the largest number of concurrent checks.
fn unresponsive(tailnet: TailnetId, nodes: u64, wait: Duration) -> (Fake, Arc<AtomicUsize>) {
    let device = |number: u64| {
        json!({
            "id": (tailnet.id_base() + number).to_string(), "name": format!("node{number}.example.com"),
            "user": "alice", "os": "linux", "clientVersion": "1.102.0", "updateAvailable": true,
        })
    };
    let devices: Vec<Value> = (1..=nodes).map(device).collect();
    let (running, peak) = (AtomicUsize::new(0), Arc::new(AtomicUsize::new(0)));
    let recorded = peak.clone();
    let fake = Fake::new(move |request| {
        if !request.line.ends_with("/client_update") {
            return (200, json!({ "devices": devices }).to_string());
        }
        recorded.fetch_max(running.fetch_add(1, Ordering::SeqCst) + 1, Ordering::SeqCst);
        tokio::task::block_in_place(|| std::thread::sleep(wait));
        running.fetch_sub(1, Ordering::SeqCst);
        (200, json!({ "clientVersion": "1.102.0", "message": "no response", "status": "unavailable" }).to_string())
    });
    (fake, peak)
}

#[test]
fn dry_run_checks_500_unresponsive_nodes_within_ten_seconds() {
    let (fake, peak) = unresponsive(TailnetId::DEFAULT, 500, Duration::from_secs(3));
    let started = Instant::now();
    let output = call("nodes update-client --all --dry-run").at(&fake);
    let (elapsed, peak) = (started.elapsed(), peak.load(Ordering::SeqCst));
    assert!(output.out.ends_with("\n500 skipped\n"), "{output:?}");
    assert!(elapsed < Duration::from_secs(10) && peak < 256, "{elapsed:?} with {peak} at a time");
}

#[test]
fn checks_leave_room_for_a_hosted_tailnets_other_requests() {
    let (fake, peak) = unresponsive(TailnetId(TailnetId::HOSTED.start), 40, Duration::from_millis(300));
    let output = call(&format!("nodes update-client --all --dry-run --server {} --api-key k", fake.url)).run();
    assert!(output.out.ends_with("\n40 skipped\n"), "{output:?}");
    let peak = peak.load(Ordering::SeqCst);
    assert!((2..16).contains(&peak), "{peak} at a time");
}
