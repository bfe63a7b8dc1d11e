//! Tests for the `funnel` commands.

use super::*;
use serde_json::{Value, json};

fn status(state: &str) -> Value {
    json!({
        "enabled": state != "off", "addresses": [], "published": 0,
        "checks": [{"kind": "policy", "state": "ok", "message": "Granted."}],
        "ingresses": [{"replica": 2, "state": state, "addresses": ["192.0.2.2"], "ports": [443], "problems": []}],
    })
}

/// Returns a server whose ingress moves to the next state with each request.
fn progressing(states: &'static [&'static str]) -> Fake {
    let states = Mutex::new(states.iter());
    Fake::new(move |_| (200, status(states.lock().unwrap().next().unwrap()).to_string()))
}

#[test]
fn enable_reports_progress_until_ready() {
    let output = call("funnel enable").at(&progressing(&["starting", "starting", "offline", "ready"]));
    assert_eq!(output.err, "Replica 2: starting\nReplica 2: connecting\nReplica 2: ready\n");
    assert!(output.code == 0 && output.out.ends_with("tailscale funnel 3000\n"), "{output:?}");

    let output = call("funnel enable -o json").at(&progressing(&["starting", "ready"]));
    assert_eq!(serde_json::from_str::<Value>(&output.out).unwrap()["ingresses"][0]["state"], "ready");
    assert_eq!(output.err, "");

    let output = call("funnel enable").at(&progressing(&["starting", "off"]));
    assert!(output.code == 1 && output.err.contains("was disabled while"), "{output:?}");
}

#[test]
fn enable_fails_with_the_fix() {
    let mut unsigned = status("unsigned");
    let command = format!("tailscale lock sign nodekey:{}", "a".repeat(64));
    unsigned["ingresses"][0]["problems"] = json!(["Sign it.\u{1b}"]);
    unsigned["ingresses"][0]["command"] = json!(command);
    let fake = Fake::responding(200, unsigned.to_string());
    let output = call("funnel enable --wait 1ms").on_terminal(60).at(&fake);
    assert!(output.out.contains(&format!("Replica 2: Sign it.\u{fffd}\n  {command}\n")), "{output:?}");
    assert!(output.code == 1 && output.err.contains("Funnel stays enabled"), "{output:?}");
    assert_eq!(call("funnel enable --wait 0").at(&fake).code, 0);
}

#[test]
fn invalid_wait_changes_nothing() {
    let fake = progressing(&[]);
    let expected = fails("invalid --wait \"soon\": expected a duration such as 5m, or 0");
    assert_eq!(call("funnel enable --wait soon").at(&fake), expected);
    assert!(fake.lines().is_empty());
}

#[test]
fn disable_asks_only_if_nodes_are_public() {
    assert_eq!(call("funnel disable").at(&progressing(&["ready", "off"])), prints("Funnel is disabled.\n"));
    let mut public = status("ready");
    public["published"] = json!(2);
    let fake = Fake::responding(200, public.to_string());
    let output = call("funnel disable").with_input("n\n").at(&fake);
    assert!(
        output.code == 1 && output.err.contains("2 nodes will not be public until you enable it again"),
        "{output:?}"
    );
    assert_eq!(fake.lines(), ["GET /api/v1/funnel"]);
}

#[test]
fn only_a_verified_node_is_listed_as_public() {
    for (verified, shown) in [(true, "public"), (false, "unverified")] {
        let node = json!({
            "id": "4", "name": "web", "dnsName": "web.example.com", "owner": [], "ports": [443], "state": "public",
            "verified": verified,
        });
        let output = call("funnel list").at(&Fake::responding(200, json!({"nodes": [node], "total": 1}).to_string()));
        assert!(output.out.trim_end().ends_with(shown), "{output:?}");
    }
}

#[test]
fn only_a_verified_host_is_listed_as_serving() {
    for (problem, verified, shown) in
        [(None, true, "serving"), (None, false, "unverified"), (Some("offline"), false, "offline")]
    {
        let host = json!({"id": "4", "name": "web", "problem": problem, "verified": verified});
        let domains = json!({"domains": [{"domain": "app.example.org", "hosts": [host], "command": ""}]});
        let output = call("funnel domains list").at(&Fake::responding(200, domains.to_string()));
        assert!(output.out.trim_end().ends_with(shown), "{output:?}");
        assert_eq!(output.err.contains("unverified"), shown == "unverified", "{output:?}");
    }
}

#[test]
fn status_does_not_call_untested_nodes_public_or_private() {
    // A failed ingress can still forward the connections that reach its open ports.
    for state in ["ready", "failed"] {
        let mut response = status(state);
        response["published"] = json!(2);
        let output = call("funnel status").at(&Fake::responding(200, response.to_string()));
        assert!(output.out.contains("Funnel on: 2 nodes. To test which are public"), "{output:?}");
    }
}
