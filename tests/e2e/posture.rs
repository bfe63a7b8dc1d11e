//! Custom posture attributes: temporary access, and attributes that a stock client sets.

use crate::support::{Chromium, Cluster, Tailscaled, eventually};
use serde_json::Value;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(60);
const NETMAP: &[&str] = &["debug", "netmap"];
/// The laptop's address, as it appears in the database's peer list and packet filter.
const LAPTOP: &str = "100.64.0.1/32";

const POLICY: &str = r#"{
  "tagOwners": {"tag:laptop": [], "tag:db": []},
  "attrConfig": {"custom:build": {"type": "number", "allowSetByNode": true}},
  "postures": {"posture:oncall": ["custom:oncall == true"], "posture:current": ["custom:build >= 7"]},
  "grants": [
    {"src": ["tag:laptop"], "dst": ["tag:db"], "ip": ["5432"], "srcPosture": ["posture:oncall", "posture:current"]},
  ],
}"#;

async fn join(cluster: &Cluster, id: u64, name: &str) -> Tailscaled {
    let daemon = Tailscaled::start().await;
    daemon.join(&cluster.url(id), name, &cluster.cli(id, &format!("preauthkeys create --tags tag:{name}")), &[]);
    daemon
}

/// Returns the custom attributes of the laptop.
fn attributes(cluster: &Cluster, id: u64) -> Value {
    cluster.json(id, &["nodes", "get", "-i", "1"])["attributes"].clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn temporary_access_expires_after_failover() {
    let mut cluster = Cluster::start(3).await;
    cluster.set_policy(1, POLICY);
    let follower = cluster.leader(1).await % 3 + 1;
    let (laptop, db) = (join(&cluster, follower, "laptop").await, join(&cluster, follower, "db").await);
    db.omits(NETMAP, LAPTOP).await;

    cluster.cli(1, "nodes attributes set -i 1 custom:oncall true --expiry 1h");
    db.prints(NETMAP, LAPTOP).await;
    laptop.prints(NETMAP, "100.64.0.2/32").await;
    let set = cluster.json(1, &["nodes", "attributes", "set", "-i", "1", "custom:oncall", "true", "--expiry", "6s"]);
    let expiry: jiff::Timestamp = set["expiry"].as_str().expect("an expiry").parse().expect("a time");
    let survivor = cluster.kill_leader().await;
    db.omits(NETMAP, LAPTOP).await;
    assert!(jiff::Timestamp::now() >= expiry, "access should last until {expiry}");
    laptop.omits(NETMAP, "100.64.0.2/32").await;
    assert_eq!(attributes(&cluster, survivor), Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn overdue_attribute_expires_when_quorum_returns() {
    let mut cluster = Cluster::start(3).await;
    cluster.set_policy(1, POLICY);
    let (_laptop, db) = (join(&cluster, 1, "laptop").await, join(&cluster, 1, "db").await);
    cluster.cli(1, "nodes attributes set -i 1 custom:oncall true");
    db.prints(NETMAP, LAPTOP).await;
    cluster.kill(3);
    eventually("a write succeeds", TIMEOUT, || {
        let set = ["nodes", "attributes", "set", "-i", "1", "custom:oncall", "true", "--expiry", "4s"];
        cluster.run(1, &set).status.success()
    })
    .await;
    cluster.kill(2);
    tokio::time::sleep(Duration::from_secs(4)).await;
    cluster.start_replica(2);
    db.omits(NETMAP, LAPTOP).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn stock_client_sets_allowed_attributes() {
    let cluster = Cluster::start(1).await;
    cluster.set_policy(1, POLICY);
    let (laptop, db) = (join(&cluster, 1, "laptop").await, join(&cluster, 1, "db").await);
    let send = |update: &str| {
        let output = laptop.tailscale(&["debug", "localapi", "PATCH", "alpha-set-device-attrs", update]);
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
    };
    let refused = send(r#"{"custom:oncall":true}"#);
    assert!(refused.contains("nodes cannot change custom:oncall"), "{refused}");
    assert_eq!(attributes(&cluster, 1), Value::Null);

    let accepted = send(r#"{"custom:build":7}"#);
    assert_eq!(attributes(&cluster, 1)[0]["value"], 7, "{accepted}");
    db.prints(NETMAP, LAPTOP).await;
    let audit = cluster.json(1, &["audit", "list", "--action", "node.attributes"]);
    assert_eq!((&audit[0]["by"], &audit[0]["detail"]), (&"node 1 (laptop)".into(), &"custom:build = 7".into()));

    cluster.set_policy(1, &POLICY.replace("\"allowSetByNode\": true", "\"allowSetByNode\": false"));
    db.omits(NETMAP, LAPTOP).await;
    assert!(cluster.cli(1, "nodes attributes list -i 1").contains("node (ignored)"));
    cluster.set_policy(1, POLICY);
    send(r#"{"custom:build":null}"#);
    assert_eq!(attributes(&cluster, 1), Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn console_edits_attributes() {
    let cluster = Cluster::start(1).await;
    cluster.set_policy(1, POLICY);
    let _laptop = join(&cluster, 1, "laptop").await;
    let browser = Chromium::start().await;
    browser.visit(cluster.cli(1, "console --role admin").lines().next().expect("a link")).await;
    browser.until("document.querySelector('main h1')", TIMEOUT).await;
    browser.visit(&format!("{}/console/#/machines/1", cluster.url(1))).await;
    browser.shows("node:tsVersion", TIMEOUT).await;

    browser.press("Add attribute").await;
    browser.fill("#field-name", "custom:oncall").await;
    browser.fill("#field-comment", "<b>INC-7</b>").await;
    browser.run("document.querySelector('#field-expires').value = 'in 8 hours'").await;
    browser.press("Save").await;
    browser.shows("<b>INC-7</b>", TIMEOUT).await;
    let stored = &attributes(&cluster, 1)[0];
    assert!(stored["value"] == true && stored["expiry"].is_string(), "{stored}");

    browser.choose("Actions for custom:oncall", "Remove").await;
    browser.press("Remove custom:oncall").await;
    browser.shows("custom:oncall was removed", TIMEOUT).await;
    assert_eq!(attributes(&cluster, 1), Value::Null);
    cluster.cli(1, "nodes attributes set -i 1 custom:score -5");
    browser.shows("custom:score", TIMEOUT).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn public_address_applies_to_connected_nodes() {
    let cluster = Cluster::start(1).await;
    cluster.set_policy(1, POLICY);
    let (_laptop, db) = (join(&cluster, 1, "laptop").await, join(&cluster, 1, "db").await);
    let policy = |test: &str| {
        let policy = POLICY.replace("custom:oncall == true", &format!("ip:publicAddress {test}"));
        policy.replacen('{', r#"{"ipsets": {"ipset:office": ["127.0.0.0/8"]},"#, 1)
    };
    cluster.set_policy(1, &policy("IN ['192.0.2.1', 'ipset:office']"));
    db.prints(NETMAP, LAPTOP).await;
    assert!(cluster.cli(1, "nodes attributes list -i 1").contains("ip:publicAddress"));
    cluster.set_policy(1, &policy("!= '127.0.0.0/8'"));
    db.omits(NETMAP, LAPTOP).await;
    for (test, error) in [("== 'office'", "expected an IP address"), ("> '10.0.0.1'", "have no order")] {
        cluster.refuses(1, &format!("policy set -f {}", cluster.file("bad.json", &policy(test))), error);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_targets_see_the_listed_groups() {
    const WHOIS: &[&str] = &["whois", "--json", "100.64.0.1"];
    let (cluster, laptop) = (Cluster::start(1).await, Tailscaled::start().await);
    laptop.join(&cluster.url(1), "laptop", &cluster.key_of_new_user("alice"), &[]);
    let policy = r#"{"tagOwners": {"tag:db": []}, "groups": {"group:dev": ["alice@"], "group:ops": ["alice@"]},
        "nodeAttrs": [{"target": ["tag:db"], "app": {"tailscale.com/visible-groups": [{"groups": ["*"]}]}}]}"#;
    cluster.set_policy(1, policy);
    let db = join(&cluster, 1, "db").await;
    db.prints(WHOIS, "group:ops").await;
    laptop.omits(WHOIS, "group:").await;
    cluster.set_policy(1, &policy.replace('*', "group:dev"));
    db.omits(WHOIS, "group:ops").await;
    db.prints(WHOIS, "group:dev").await;
    cluster.cli(1, "users rename -i 1 --new-name carol");
    cluster.cli(1, "users create alice");
    cluster.cli(1, "policy rebind alice@ --force");
    db.omits(WHOIS, "group:").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn office_route_is_hidden_until_the_client_moves() {
    const POLICY: &str = r#"{"tagOwners": {"tag:router": []}, "autoApprovers": {"routes": {"10.1.0.0/24": ["tag:router"]}},
        "postures": {"posture:away": ["ip:publicAddress NOT IN ['192.168.1.21', 'fd00::/64']"]},
        "grants": [{"src": ["autogroup:member"], "dst": ["tag:router"], "ip": ["*"]},
            {"src": ["autogroup:member"], "dst": ["10.1.0.0/24"], "ip": ["*"], "srcPosture": ["posture:away"]}]}"#;
    let mut lan = crate::support::lan::Lan::new(None, "");
    lan.start().await;
    std::fs::write(lan.dir().join("policy"), POLICY).unwrap();
    lan.cli(1, &format!("policy set -f {}/policy", lan.dir().display()));
    lan.cli(1, "users create alice");
    let (router, laptop, url) = (lan.add_client(20).await, lan.add_client(21).await, lan.replica(1).url());
    router.join(
        &url,
        "router",
        &lan.cli(1, "preauthkeys create --tags tag:router"),
        &["--advertise-routes=10.1.0.0/24"],
    );
    laptop.join(&url, "laptop", &lan.cli(1, "preauthkeys create --user alice"), &["--accept-routes"]);
    laptop.prints(&["status"], "router").await;
    let has_route = || String::from_utf8_lossy(&laptop.tailscale(&["status", "--json"]).stdout).contains("10.1.0.0/24");
    assert!(!has_route());
    for (host, is_away) in [(121, true), (21, false)] {
        lan.shell(
            21,
            &format!("ip addr flush eth0; ip addr add 192.168.1.{host}/24 dev eth0; ip route add default dev eth0"),
        );
        crate::support::eventually("the route follows", Duration::from_secs(180), || has_route() == is_away).await;
    }
}
