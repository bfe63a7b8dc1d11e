//! Connectivity and traffic per node, in the tailnet of the test of paths.

use super::*;
use crate::support::eventually;

fn bytes(connectivity: &Value, path: &str) -> u64 {
    connectivity["node"]["bytes"][path].as_u64().unwrap_or_default()
}

/// Downloads the page between two samples, and checks that its size is counted for this path.
pub async fn is_counted(net: &Tailnet, from: &Client, to: &Client, path: &str) -> Value {
    let line = format!("connectivity {}", from.name);
    let before = net.until(1, &line, |node| node["sampledAt"].is_string()).await;
    let mut received = 0;
    let download = || {
        received += from.daemon.fetch(&to.address).len() as u64;
        received >= PADDING
    };
    eventually("the page is downloaded", TIMEOUT, download).await;
    net.until(1, &line, |node| bytes(node, path) >= bytes(&before, path) + received).await
}

pub async fn conditions_are_reported(net: &Tailnet) {
    let text = net.cli("connectivity hotel");
    assert!(text.contains("UDP:         blocked") && text.contains("Allow outbound UDP"), "{text}");
    // The slot in which the node joined is "partly" if a sample fell between its registration and its first session.
    let is_seen =
        |node: &Value| [r#""online"]"#, r#""partly"]"#].iter().any(|end| node["hours"].to_string().contains(end));
    let home = net.until(2, "connectivity home", is_seen).await;
    assert_eq!((&home["node"]["nat"], &home["node"]["udp"]), (&"hard".into(), &true.into()));
    assert!(home["relays"][0]["latencyMs"].is_number() && home["relays"][0]["name"] != "", "{home:#}");
    net.cli("settings set metrics.per_node true");
    assert!(metrics(net, "").contains("access denied"));
    let key = net.cli("apikeys create --role auditor");
    assert!(!metrics(net, &key).contains(r#"traffic_bytes_total{id="4""#), "nobody has looked at this node");
    let is_sampled =
        || metrics(net, &key).contains(r#"quorumscale_node_traffic_bytes_total{id="4",node="office",path="relay"}"#);
    eventually("the node is sampled in the background", 3 * TIMEOUT, is_sampled).await;
    assert!(metrics(net, &key).contains("quorumscale_node_udp{id=\"3\",node=\"hotel\"} 0\n"));
    net.cli("settings unset metrics.per_node");
    eventually("the metrics are off", TIMEOUT, || metrics(net, &key).starts_with("per-node metrics are disabled"))
        .await;
}

fn metrics(net: &Tailnet, key: &str) -> String {
    let header = format!("-H 'Authorization: Bearer {}'", key.trim());
    net.lan.shell(host_of(2), &format!("curl -sS --noproxy '*' {header} http://127.0.0.1:9090/metrics/nodes"))
}

/// Waits until a replica lists the node with at least this much relayed traffic. Listing takes no samples.
pub async fn is_listed(net: &Tailnet, replica: u64, connectivity: &Value) {
    let is_node = |node: &Value| {
        node["id"] == connectivity["node"]["id"]
            && node["bytes"]["relay"].as_u64() >= Some(bytes(connectivity, "relay"))
    };
    net.until(replica, "connectivity", |list| list["nodes"].as_array().is_some_and(|nodes| nodes.iter().any(is_node)))
        .await;
}
