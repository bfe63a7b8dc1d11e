//! The paths that connections take through firewalls and NATs.

use super::*;
use serde_json::json;

const DROP_UDP: &str = "iptables -w -A OUTPUT -p udp -j DROP; iptables -w -A INPUT -p udp -j DROP";

/// Puts a host behind its own gateway, which picks a random port for each flow.
fn add_host_behind_nat(net: &mut Tailnet, host: u64, gateway: u64) {
    net.add_host(
        gateway,
        &format!(
            "ip address add 10.{host}.0.1/24 dev eth0; echo 1 >/proc/sys/net/ipv4/ip_forward
             for interface in all eth0; do echo 0 >/proc/sys/net/ipv4/conf/$interface/send_redirects; done
             iptables -w -t nat -A POSTROUTING -s 10.{host}.0.0/24 -j MASQUERADE --random-fully"
        ),
    );
    let script = format!(
        "ip address flush dev eth0; ip address add 10.{host}.0.2/24 dev eth0; ip route add default via 10.{host}.0.1"
    );
    net.add_host(host, &script);
}

/// Waits until the diagnosis reports a path that `tailscale ping` confirms, with this reason if it is not direct.
async fn takes_path(net: &Tailnet, from: &Client, to: &Client, kind: &str, reason: Option<&str>) -> Value {
    let confirmed = || {
        let pong = from.daemon.tailscale(&["ping", "-c=1", "--until-direct=false", &to.address]).stdout;
        let via = match kind {
            "direct" => "via 192.168.1.",
            "peerRelay" => "via peer-relay",
            _ => "via DERP",
        };
        String::from_utf8_lossy(&pong).contains(via) && from.connects(&to.address)
    };
    let is_expected = |result: &Value| {
        let has_reason = reason.is_none_or(|reason| finding(result, reason).is_object());
        result["verdict"] == "reachable" && result["path"]["kind"] == kind && has_reason && confirmed()
    };
    net.until(1, &format!("diagnose {} {}:80", from.name, to.name), is_expected).await
}

fn fix_of<'d>(diagnosis: &'d Value, code: &str) -> &'d str {
    finding(diagnosis, code)["fix"].as_str().expect("a fix")
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn diagnosed_paths_match_real_connections() {
    let mut net = Tailnet::start().await;
    net.add_host(20, "");
    net.add_host(21, "");
    net.add_host(22, DROP_UDP);
    // UDP to the STUN servers works, but not to other nodes.
    net.add_host(23, &format!("{DROP_UDP}; for flag in 'OUTPUT --dport' 'INPUT --sport'; do set -- $flag; iptables -w -I $1 -p udp $2 3478 -j ACCEPT; done"));
    add_host_behind_nat(&mut net, 31, 30);
    add_host_behind_nat(&mut net, 33, 32);
    for host in [21, 33] {
        net.serve(host);
    }
    let laptop = net.join(20, 2, "laptop", "--user 1").await;
    let server = net.join(21, 3, "server", "--user 1").await;
    let hotel = net.join(22, 2, "hotel", "--user 1").await;
    let office = net.join(23, 1, "office", "--user 1").await;
    let home = net.join(31, 2, "home", "--user 1").await;
    let cloud = net.join(33, 3, "cloud", "--user 1").await;

    let direct = takes_path(&net, &laptop, &server, "direct", None).await;
    assert!(direct["path"]["through"].as_str().is_some_and(|endpoint| endpoint.starts_with("192.168.1.21:")));
    traffic::is_counted(&net, &laptop, &server, "direct").await;

    let no_udp = takes_path(&net, &hotel, &server, "relay", Some("udpBlocked")).await;
    assert!(!fix_of(&no_udp, "udpBlocked").contains("peer relay"), "a peer relay needs UDP: {no_udp:#}");
    let health = net.until(1, "nodes get -i hotel", |node| node["health"].is_object()).await;
    assert!(health["health"]["warnings"].to_string().contains("udp-blocked"), "{health:#}");

    let relayed = traffic::is_counted(&net, &hotel, &server, "relay").await;
    assert_eq!(relayed["node"]["bytes"]["direct"], 0);

    takes_path(&net, &office, &server, "relay", Some("noDirectPath")).await;
    peer_relay(&net, &home, &cloud, &laptop).await;
    traffic::is_counted(&net, &home, &cloud, "peerRelay").await;
    traffic::conditions_are_reported(&net).await;

    net.lan.shell(22, "iptables -w -A OUTPUT -p tcp --dport 8443 -j DROP");
    net.blocks(&hotel, "server", &server.address, "noResponse").await;

    // A client that does not respond sends no ping, which is no evidence about the path.
    laptop.daemon.freeze();
    let frozen = net.until(1, "diagnose laptop server:80", Value::is_object).await;
    laptop.daemon.thaw();
    assert_eq!([&frozen["verdict"], &frozen["cause"]["stage"]], ["unknown", "path"], "{frozen:#}");

    traffic::is_listed(&net, 3, &relayed).await;
    net.lan.stop(1).await;
    net.until(3, "diagnose laptop server:80", |result| result["verdict"] == "reachable").await;
    net.lan.start().await;
    traffic::is_listed(&net, 1, &relayed).await;
}

/// Follows the suggestion for two nodes behind hard NATs, as docs/guides/troubleshooting.md describes it.
async fn peer_relay(net: &Tailnet, home: &Client, cloud: &Client, relay: &Client) {
    let relayed = takes_path(net, home, cloud, "relay", Some("hardNat")).await;
    assert!(fix_of(&relayed, "hardNat").contains("tailscale set --relay-server-port=40000"), "{relayed:#}");
    let everything = json!({"src": ["*"], "dst": ["*"], "ip": ["*"]});
    let mut policy = json!({"tagOwners": {"tag:relay": []}, "grants": [everything]});
    net.set_policy(&policy);
    net.cli("nodes tag -i laptop -t tag:relay");
    relay.run("set --relay-server-port=40000");
    let names_relay = |result: &Value| finding(result, "hardNat")["fix"].to_string().contains("laptop offers to be");
    net.until(1, "diagnose home cloud:80", names_relay).await;

    let grant = json!({"src": ["autogroup:member"], "dst": ["tag:relay"], "app": {"tailscale.com/cap/relay": []}});
    policy["grants"] = json!([everything, grant]);
    net.set_policy(&policy);
    assert_eq!(takes_path(net, home, cloud, "peerRelay", Some("hardNat")).await["path"]["through"], "laptop");
}
