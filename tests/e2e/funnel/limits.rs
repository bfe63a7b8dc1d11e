//! The ingress limits the number of connections and their idle time.

use super::*;
use crate::support::funnel::OUTSIDE;

/// Requests a page from replica 1 on behalf of `source`, and waits for the start of the body or for a failure.
pub async fn visit(net: &FunnelLan, source: &str, name: &str, path: &str) -> Process {
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/e2e/funnel/visitor.mjs");
    let mut command = net.lan.command(OUTSIDE);
    command.args(["node", script, source, &format!("{name}.{DOMAIN}"), path]).env("NODE_EXTRA_CA_CERTS", net.roots());
    let mut visitor = Process::start(&mut command, &net.dir().join(format!("visitor{}.log", rand::random::<u32>())));
    eventually("a response", TIMEOUT, || visitor.exit_status().is_some() || visitor.output().contains("tick")).await;
    visitor
}

#[tokio::test]
#[ignore = "slow, and needs root"]
async fn limits_addresses_nodes_and_total() {
    let config = "  max_connections: 4\n  max_connections_per_node: 3\n  max_connections_per_address: 2\n\
                  trusted_proxies: [192.168.1.100/32]\n";
    let mut net = FunnelLan::start(config).await;
    let _nodes = [net.publish(20, "web").await, net.publish(21, "wiki").await];
    eventually("earlier connections close", TIMEOUT, || net.metric(1, "open_connections") == 0).await;
    let mut visitors = Vec::new();
    for (source, name, result) in [
        ("2001:db8::1", "web", "forwarded"),
        ("2001:db8::2", "web", "forwarded"),
        ("2001:db8::3", "wiki", "address_limit"),
        ("192.0.2.1", "web", "forwarded"),
        ("192.0.2.1", "web", "node_limit"),
        ("192.0.2.2", "wiki", "forwarded"),
        ("192.0.2.2", "wiki", "total_limit"),
        // This displaces the first connection.
        ("192.0.2.3", "wiki", "forwarded"),
        ("192.0.2.3", "missing", "unknown_name"),
    ] {
        let before = connections(&net, 1, result);
        let visitor = visit(&net, source, name, "/stream").await;
        assert_eq!(visitor.output().contains("tick"), result == "forwarded", "{source}: {}", visitor.output());
        assert_eq!(connections(&net, 1, result), before + 1, "{source} {name}");
        visitors.push(visitor);
    }
    closes(visitors.remove(0)).await;
    let _registered_at_the_limit = net.add_node(22, "laptop", "tag:other").await;
    assert_eq!(net.metric(1, "open_connections"), 4);
    drop(visitors);
    net.serves(&[1], "web").await;
}

#[tokio::test]
#[ignore = "slow, and needs root"]
async fn closes_idle_and_invalid_connections() {
    let mut net = FunnelLan::start("  idle_timeout: 5s\n").await;
    let _web = net.publish(20, "web").await;
    let active = net.stream(2, "web").await;
    let idle = Process::start(&mut net.curl(Some(2), "web", 443, "/silent"), &net.dir().join("idle.log"));
    let script = r"exec 3<>/dev/tcp/192.168.1.11/443; printf '\x16\x03' >&3; exec cat <&3";
    let slow_hello = Process::start(net.outside().args(["bash", "-c", script]), &net.dir().join("slow.log"));
    assert!(output_of(net.outside().args(["curl", "-fsS", "http://192.168.1.11:443/"])).is_err());
    let untrusted_proxy = output_of(net.curl(Some(2), "web", 443, "/").arg("--haproxy-protocol"));
    assert!(untrusted_proxy.is_err());

    closes(idle).await;
    closes(slow_hello).await;
    assert_eq!(net.metric(2, "closed_total{reason=\"idle\"}"), 1);
    assert_eq!(connections(&net, 2, "bad_hello"), 3);
    keeps_flowing(&active).await;
}
