//! Changes to DNS, nodes and users through Tailscale's API and the CLI reach a stock client, and survive a failover.

use crate::support::{Cluster, Tailscaled, request};
use serde_json::{Value, json};
use std::time::{Duration, Instant};

/// An election takes about a second, but much longer on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(60);
const NETMAP: &[&str] = &["debug", "netmap"];
const SPLIT_DNS: &str = "/tailnet/-/dns/split-dns";

/// Sends a request to one replica, and retries it until there is a leader.
async fn call(url: &str, key: &str, method: &str, path: &str, body: Value) -> Value {
    let (url, authorization) = (format!("{url}/api/v2{path}"), format!("Bearer {key}"));
    let body = if body.is_null() { String::new() } else { body.to_string() };
    let started = Instant::now();
    loop {
        match request(method, &url, &[("authorization", &authorization)], body.as_bytes()).await {
            Ok(reply) if reply.status != 503 => {
                assert_eq!(reply.status, 200, "{method} {path}: {}", reply.body);
                return serde_json::from_str(&reply.body).expect("a JSON response");
            }
            other => assert!(started.elapsed() < TIMEOUT, "still unavailable: {other:?}"),
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

async fn join(cluster: &Cluster) -> Tailscaled {
    cluster.create_user(1, "alice");
    let client = Tailscaled::start().await;
    client.join(&cluster.url(1), "laptop", &cluster.cli(1, "preauthkeys create --user alice"), &["--accept-dns"]);
    client
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_dns_changes_survive_a_failover() {
    let mut cluster = Cluster::start(3).await;
    let client = join(&cluster).await;
    let key = cluster.cli(1, "apikeys create");
    cluster.cli(1, "dns nameservers add 192.0.2.99 --domain site0.test");
    client.prints(NETMAP, "192.0.2.99").await;

    let urls = [1, 2, 3].map(|id| cluster.url(id));
    let entries = || (0..30).map(|n| (format!("site{n}.test"), json!([format!("192.0.2.{}", 100 + n)])));
    let requests = entries().zip(urls.iter().cycle());
    let requests =
        requests.map(|((domain, servers), url)| call(url, &key, "PATCH", SPLIT_DNS, json!({domain: servers})));
    futures::future::join_all(requests).await;
    client.prints(NETMAP, "192.0.2.129").await;
    client.omits(NETMAP, "192.0.2.99").await;

    let survivor = cluster.kill_leader().await;
    let url = cluster.url(survivor);
    assert_eq!(call(&url, &key, "GET", SPLIT_DNS, Value::Null).await, entries().collect::<Value>());
    let server = |use_with_exit_node: bool| json!([{"address": "192.0.2.53", "useWithExitNode": use_with_exit_node}]);
    let configuration =
        json!({"splitDNS": {"a.test": server(true), "b.test": server(false)}, "searchPaths": ["a.test"]});
    call(&url, &key, "POST", "/tailnet/-/dns/configuration", configuration).await;
    assert_eq!(cluster.cli(survivor, "settings get dns.nameservers.use_with_exit_node"), "a.test=192.0.2.53");
}

#[tokio::test(flavor = "multi_thread")]
async fn client_follows_changes_to_its_node_and_user() {
    let cluster = Cluster::start(1).await;
    let client = join(&cluster).await;
    let (url, key) = (cluster.url(1), cluster.cli(1, "apikeys create"));
    let post = async |path: &str, body: Value| call(&url, &key, "POST", path, body).await;

    post("/device/1/ip", json!({"ipv4": "100.80.0.7"})).await;
    client.prints(&["ip", "-4"], "100.80.0.7").await;
    post("/device/1/name", json!({"name": "desk"})).await;
    client.prints(NETMAP, "desk.").await;
    assert_eq!(cluster.cli(1, "nodes rename -i 1 --reset"), "Node laptop follows its host name again");
    client.omits(NETMAP, "desk.").await;

    let resolver = json!({"address": "192.0.2.53", "useWithExitNode": true});
    post("/tailnet/-/dns/configuration", json!({"splitDNS": {"a.test": [resolver]}})).await;
    client.prints(NETMAP, "UseWithExitNode").await;

    let expiry: jiff::Timestamp = cluster.nodes(1)[0]["expiry"].as_str().expect("an expiry").parse().expect("a time");
    assert_eq!(expiry.duration_since(jiff::Timestamp::now()).as_hours() / 24, 179, "keys last 180 days by default");
    cluster.cli(1, "nodes expire -i 1 --expiry 2099-01-02T03:04:05Z");
    client.prints(NETMAP, "2099-01-02").await;
    post("/device/1/key", json!({"keyExpiryDisabled": true})).await;
    client.omits(NETMAP, "2099-01-02").await;
    let enabled = cluster.cli(1, "nodes expire -i 1 --enable");
    assert_eq!(enabled, "Node expiry enabled: the key expires at 2099-01-02T03:04:05Z");
    client.prints(NETMAP, "2099-01-02").await;

    cluster.refuses(1, "nodes expire -i 1 --enable --disable", "use only one of them");
    cluster.refuses(1, "nodes rename -i 1 desk --reset", "use only one of them");
    cluster.refuses(1, "policy preview nobody", "use IP:PORT");
    cluster.set_policy(1, r#"{"grants": [{"src": ["alice@"], "dst": ["autogroup:self"], "ip": ["22"]}]}"#);
    assert!(cluster.cli(1, "policy preview alice").contains("autogroup:self:22"));
    assert!(cluster.cli(1, "policy preview 100.80.0.7").contains("autogroup:self:22"));
    assert_eq!(cluster.cli(1, "policy preview 100.80.0.7:80"), "No rule applies to 100.80.0.7:80");

    post("/device/1/expire", Value::Null).await;
    client.prints(&["status", "--json"], "NeedsLogin").await;
    cluster.refuses(1, "users destroy --name alice --force", "user not empty: node(s) found; delete the nodes first");
    cluster.cli(1, "users destroy --name alice --with-nodes --force");
    assert!(cluster.nodes(1).is_empty());
}
