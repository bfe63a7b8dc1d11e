//! Tests for listing and describing nodes, and for the report of route changes.

use super::*;
use serde_json::{Value, json};
use unicode_width::UnicodeWidthStr;

fn router() -> Value {
    json!({
        "id": "7", "givenName": "router", "ipAddresses": ["100.64.0.7"], "user": {"name": "alice"}, "online": true,
        "os": "linux", "clientVersion": "1.102.5-t123", "pendingRoutes": ["0.0.0.0/0", "::/0"],
        "availableRoutes": ["0.0.0.0/0", "10.0.0.0/8", "192.0.2.0/24", "::/0"],
        "approvedRoutes": ["10.0.0.0/8", "172.16.0.0/12"], "subnetRoutes": ["10.0.0.0/8"],
    })
}

fn serving(node: &Value) -> Fake {
    let body =
        json!({"machines": [node], "total": 1, "nodes": [node], "machine": node, "node": node, "attributes": []});
    Fake::new(move |received| (if received.line.ends_with("/health") { 404 } else { 200 }, body.to_string()))
}

#[test]
fn list_fits_a_terminal() {
    let table = "\
ID  NAME    ADDRESS     OWNER  OS     VERSION  STATUS  LAST SEEN  ROUTES
7   router  100.64.0.7  alice  linux  1.102.5  online  now        *exit node
                                                                  10.0.0.0/8

1 node, 1 online. Routes marked * are waiting for approval.
Hidden at this width: Key expiry.
";
    let fake = serving(&router());
    assert_eq!(call("nodes list").on_terminal(80).at(&fake), prints(table));
    assert!(call("nodes list").on_terminal(80).in_color().at(&fake).out.contains("\x1b[92monline\x1b[0m"));
}

#[test]
fn client_text_cannot_break_the_layout() {
    let mut node = router();
    for field in ["name", "os", "osVersion", "clientVersion"] {
        node[field] = "\x1b[2J\r\u{202e}東京".repeat(20).into();
    }
    let fake = serving(&node);
    for (line, width) in [("nodes list", 30), ("nodes list", 80), ("nodes list", 120), ("nodes get -i 7", 80)] {
        let out = call(line).on_terminal(width).at(&fake).out;
        assert!(out.contains("router") && !out.contains(['\x1b', '\r', '\u{202e}']), "{out:?}");
        assert!(out.lines().all(|line| line.width() <= width), "{out}");
    }
}

#[test]
fn scripts_get_details_only_on_request() {
    let fake = serving(&router());
    assert_eq!(call("nodes list --os linux").at(&fake), call("nodes list").at(&fake));
    assert_eq!(call("nodes get -i 7").at(&fake), call("nodes list").at(&fake));
    for line in ["nodes list --os linux -o json", "nodes get -i 7 -o json"] {
        let out = call(line).on_terminal(80).at(&fake).out;
        assert!(out.contains("givenName") && !out.contains("clientVersion"), "{out}");
        assert!(call(line).arg("--details").at(&fake).out.contains("clientVersion"), "{line}");
    }
}

#[test]
fn list_reads_every_page() {
    let fake = Fake::new(|received| {
        let parameter = |name| received.line.split('&').find_map(|pair| pair.strip_prefix(name)?.parse::<usize>().ok());
        let (after, limit) = (parameter("after=").unwrap_or(0), parameter("limit=").unwrap());
        let page: Vec<_> = (after + 1..=2001).take(limit).map(|id| json!({"id": id.to_string()})).collect();
        (200, json!({"machines": page, "total": 2001 - after}).to_string())
    });
    assert!(call("nodes list --tag web").on_terminal(80).at(&fake).out.ends_with("\n2001 nodes, 0 online.\n"));
    assert_eq!(fake.lines()[2..], ["GET /api/v1/machines?tag=web&sort=id&limit=1000&after=2000"]);
    assert!(call("nodes list -l 1001").on_terminal(80).at(&fake).out.ends_with("\nShowing 1001 of 2001 nodes.\n"));
}

#[test]
fn description_has_each_routes_state() {
    let routes = "
Routes:        exit node (waiting for approval)
               10.0.0.0/8 (approved, serving)
               172.16.0.0/12 (approved, not advertised)
               192.0.2.0/24 (rejected)
";
    let output = call("nodes get -i 7").on_terminal(80).at(&serving(&router()));
    assert!(output.out.contains(routes), "{output:?}");
}

/// Approves routes on a server that responds to reads with this status, and returns standard error.
fn approve(routes: &str, read_status: u16) -> String {
    let fake = Fake::new(move |received| {
        let mut node = router();
        if received.line != "POST /api/v1/node/7/approve_routes" {
            return (read_status, json!({ "node": node }).to_string());
        }
        node["approvedRoutes"] = serde_json::from_str::<Value>(&received.body).unwrap()["routes"].take();
        (200, json!({ "node": node }).to_string())
    });
    let output = call("nodes approve-routes -i 7 -r").arg(routes).at(&fake);
    assert_eq!((output.code, output.out.as_str()), (0, "Node updated\n"));
    output.err
}

#[test]
fn approve_routes_reports_changes() {
    let report = "  Approved:  192.0.2.0/24\n  Withdrawn: 172.16.0.0/12\n  Unchanged: 10.0.0.0/8\n";
    assert_eq!(approve("10.0.0.0/8,192.0.2.0/24", 200), report);
    assert_eq!(approve("10.0.0.0/8", 403), "");
}

#[test]
fn approve_routes_warns_of_likely_mistakes() {
    let undo = "Warning: every approved route of router was withdrawn. To undo this, run:\n  \
                headscale nodes approve-routes -i 7 -r 10.0.0.0/8,172.16.0.0/12\n";
    assert!(approve("", 200).ends_with(undo));
    assert!(approve("10.0.0.0/9", 200).contains("Warning: router does not advertise 10.0.0.0/9, so"));
}

#[test]
fn list_fails_if_the_server_ignores_a_filter() {
    let line = "nodes list --expires-within 30d --client-version 1.102 --older-than 1.102.5";
    let old = serving(&router());
    let message = "this server cannot filter by expiry or client version: upgrade it to 0.6.0";
    assert_eq!(call(line).at(&old), fails(message));
    assert!(old.lines()[0].contains("?expiresWithin=30d&clientVersion=1.102&olderThan=1.102.5&"), "{:?}", old.lines());

    let applied = ["expiresWithin", "clientVersion", "olderThan"];
    let body = json!({"machines": [router()], "total": 1, "appliedFilters": applied});
    assert!(call(line).at(&Fake::new(move |_| (200, body.to_string()))).out.contains("router"));
}

#[test]
fn removing_a_node_offers_to_expire_its_reusable_key() {
    let reusable = json!({"id": "4", "reusable": true});
    let expired = json!({"id": "4", "reusable": true, "expiration": "2020-01-02T03:04:05Z"});
    for (line, input, key, expires) in [
        ("nodes delete -i 3", "y\ny\n", &reusable, true),
        ("nodes delete -i 3", "y\nn\n", &reusable, false),
        ("nodes delete -i 3 --force", "y\n", &reusable, false),
        ("nodes expire -i 3", "y\n", &reusable, true),
        ("nodes expire -i 3", "", &reusable, false),
        ("nodes expire -i 3", "y\n", &expired, false),
        ("nodes expire -i 3", "y\n", &json!({"id": "4"}), false),
        ("nodes expire -i 3 --disable", "y\n", &reusable, false),
    ] {
        let fake = Fake::responding(200, json!({"node": {"id": "3", "preAuthKey": key}}).to_string());
        assert_eq!(call(line).with_input(input).at(&fake).code, 0, "{line}");
        let requests = fake.requests().into_iter().filter(|it| it.line == "POST /api/v1/preauthkey/expire");
        let bodies: Vec<Value> = requests.map(|it| serde_json::from_str(&it.body).unwrap()).collect();
        assert_eq!(bodies, Vec::from_iter(expires.then(|| json!({"id": "4"}))), "{line} {input:?} {key}");
    }
}
