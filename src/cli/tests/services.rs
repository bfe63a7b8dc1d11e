//! Tests for the `services` commands.

use super::*;
use serde_json::{Value, json};

fn service(hosts: &Value) -> Value {
    json!({
        "name": "svc:web", "dnsName": "web.example.com", "addresses": ["100.64.0.9"], "ports": ["tcp:80"], "hosts": hosts,
        "annotations": {"owner": "\u{1b}[2J"},
        "setup": {"serveCommands": ["tailscale serve --service=svc:web --http=80 localhost:8080"], "grant": "{GRANT}"},
    })
}

fn two_hosts() -> Value {
    json!([
        {"nodeId": "1", "name": "web-1", "state": "serving", "approval": "auto", "ports": ["tcp:80"], "clients": 7,
         "reason": "", "nextStep": ""},
        {"nodeId": "2", "name": "web-2", "state": "needs-approval", "approval": "none", "ports": [], "clients": 0,
         "reason": "The node is waiting.", "nextStep": "Run: quorumscale services approve svc:web -i 2"},
    ])
}

fn last_body(fake: &Fake) -> Value {
    let mut body: Value = serde_json::from_str(&fake.requests().last().unwrap().body).unwrap();
    body.as_object_mut().unwrap().retain(|_, value| !value.is_null());
    body
}

#[test]
fn create_prints_the_next_steps() {
    let fake = Fake::responding(200, service(&json!([])).to_string());
    let expected = "\
Service svc:web created: web.example.com, 100.64.0.9

1. On each host, which must be a tagged node, run this with the address of your application:
     tailscale serve --service=svc:web --http=80 localhost:8080
2. Approve each host, unless autoApprovers.services in the policy does so:
     headscale services approve svc:web -i NODE_ID
3. Unless the policy already allows access, add this to its \"grants\":
     {GRANT}
";
    assert_eq!(call("services create web --ports 80,443 -t tag:a -t tag:b").at(&fake), prints(expected));
    assert_eq!(fake.only_request().line, "POST /api/v1/services");
    assert_eq!(last_body(&fake), json!({"name": "web", "ports": ["80", "443"], "tags": ["tag:a", "tag:b"]}));
}

#[test]
fn update_sends_only_the_given_flags() {
    let fake = Fake::responding(200, service(&json!([])).to_string());
    assert!(call("services update web").at(&fake).err.contains("nothing to change"));
    assert_eq!(call("services update svc:web --tags= --comment=").at(&fake), prints("Service svc:web updated\n"));
    assert_eq!(fake.only_request().line, "PATCH /api/v1/services/svc%3Aweb");
    assert_eq!(last_body(&fake), json!({"tags": [], "comment": ""}));
}

#[test]
fn list_and_get_explain_hosts_without_clients() {
    let fake = Fake::new(|received| match received.line.contains("/services/") {
        true => (200, service(&two_hosts()).to_string()),
        false => {
            let undefined = json!([{"name": "svc:db", "nodes": ["db-1"]}]);
            (200, json!({"services": [service(&two_hosts())], "undefined": undefined}).to_string())
        }
    });
    let note = "svc:web on web-2: The node is waiting.\n  Run: headscale services approve svc:web -i 2\n";
    let listed = call("services list").at(&fake).out;
    for text in ["1 of 2 serving | web-1 (serving)", "web-2 (needs approval)", note, "svc:db is advertised by db-1"] {
        assert!(listed.contains(text), "{text}: {listed}");
    }
    let shown = call("services get web --stale").at(&fake).out;
    assert_eq!(fake.requests().last().unwrap().line, "GET /api/v1/services/web?stale=true");
    assert!(shown.contains("| policy   | tcp:80 | 7") && shown.ends_with(note) && !shown.contains('\u{1b}'), "{shown}");
    let listed: Value = serde_json::from_str(&call("services list -o json").at(&fake).out).unwrap();
    assert_eq!(listed[0]["hosts"], two_hosts());
}

#[test]
fn commands_use_their_routes() {
    for (line, request, first_line) in [
        ("approve web -i 1", "POST /api/v1/services/web/hosts/1/approve", "Node 1 approved as a host of svc:web"),
        ("reject web -i 1", "POST /api/v1/services/web/hosts/1/reject", "Node 1 rejected as a host of svc:web"),
        (
            "reset-host web -i 1",
            "POST /api/v1/services/web/hosts/1/reset",
            "Node 1 now follows autoApprovers for svc:web",
        ),
        ("rebalance web", "POST /api/v1/services/web/rebalance", "Service svc:web rebalanced"),
        ("delete web --force", "DELETE /api/v1/services/web", "Service svc:web deleted"),
    ] {
        let fake = Fake::responding(200, service(&two_hosts()).to_string());
        assert_eq!(call(&format!("services {line}")).at(&fake).out.lines().next(), Some(first_line));
        assert_eq!(fake.only_request().line, request);
    }
    let fake = Fake::responding(500, "");
    let declined = call("services delete web").with_input("n\n").at(&fake);
    assert!(declined.code == 1 && declined.err.contains("nothing was changed"), "{}", declined.err);
    assert_eq!(fake.requests().len(), 1, "only the preview is requested");
}
