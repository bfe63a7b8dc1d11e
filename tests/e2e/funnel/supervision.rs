//! A replica keeps its `tailscaled` running and confined, and reports failures.

use super::*;
use crate::support::program;
use rustix::process::{Pid, Signal, kill_process};

#[tokio::test]
#[ignore = "slow, and needs root"]
async fn restarts_and_rejoins() {
    let mut net = FunnelLan::start("").await;
    let _web = net.publish(20, "web").await;
    let node = node_id(&net, "funnel-ingress-2");
    for signal in [Signal::KILL, Signal::STOP] {
        let (pid, stream) = (tailscaled_of(&net, 2).expect("tailscaled runs"), net.stream(2, "web").await);
        kill_process(Pid::from_raw(pid.cast_signed()).unwrap(), signal).unwrap();
        closes(stream).await;
        net.serves(&[2], "web").await;
    }
    assert_eq!(net.metric(2, "tailscaled_restarts_total"), 2);
    assert_eq!(node_id(&net, "funnel-ingress-2"), node);

    net.lan.cli(1, &format!("nodes delete -i {node} --force"));
    eventually("the ingress rejoins", TIMEOUT, || net.lan.cli(1, "nodes list").contains("funnel-ingress-2")).await;
    net.serves(&[2], "web").await;
    resolves_to(&net, &[1, 2, 3]).await;

    net.lan.stop(2).await;
    eventually("tailscaled stops with its replica", TIMEOUT, || tailscaled_of(&net, 2).is_none()).await;
}

#[tokio::test]
#[ignore = "slow, and needs root"]
async fn reports_missing_pieces_and_recovers() {
    let mut net = FunnelLan::new("").await;
    let installed = net.dir().join("tailscaled");
    net.lan.reconfigure(2, program("tailscaled").to_str().unwrap(), installed.to_str().unwrap());
    net.lan.reconfigure(3, "client_addresses: [192.168.1.12]", "client_addresses: []");
    let script = "require('net').createServer().listen(443, () => console.log('listening'))";
    let other = Process::start(net.lan.command(host_of(2)).args(["node", "-e", script]), &net.dir().join("other.log"));
    eventually("another program has port 443", TIMEOUT, || other.output().contains("listening")).await;
    net.lan.start().await;
    net.set_policy(1, POLICY);
    net.lan.cli(1, "funnel enable --wait 0");
    for key in ["funnel.tailscaled_path", "funnel.listen_addr_443", "funnel.public_addresses"] {
        let status = || String::from_utf8_lossy(&net.lan.run(1, "funnel status").stdout).contains(key);
        eventually(&format!("the status names {key}"), TIMEOUT, status).await;
    }
    let web = net.add_node(20, "web", "tag:web").await;
    web.prints(&["funnel", "--bg", "3000"], PUBLISHED).await;
    resolves_to(&net, &[1]).await;
    assert_eq!([net.metric(2, "enabled"), net.metric(2, "ready")], [1, 0]);

    drop(other);
    std::os::unix::fs::symlink(program("tailscaled"), installed).unwrap();
    resolves_to(&net, &[1, 2]).await;
    net.serves(&[2], "web").await;
    eventually("the ingress is ready", TIMEOUT, || net.metric(2, "ready") == 1).await;
}

/// `tests/e2e/run-oldest-client` also runs this, because older releases dial unknown addresses on the host's network.
#[tokio::test]
#[ignore = "slow, and needs root"]
async fn tailscaled_is_confined() {
    let mut net = FunnelLan::new("").await;
    net.lan.replica(3).runner.as_mut().unwrap().args(["env", "REPLICA_ONLY=1"]);
    net.lan.start().await;
    net.enable();
    let pid = tailscaled_of(&net, 3).expect("tailscaled runs");
    assert!(!std::fs::read_to_string(format!("/proc/{pid}/environ")).unwrap().contains("REPLICA_ONLY"));
    let mounts = std::fs::read_to_string(format!("/proc/{pid}/mountinfo")).unwrap();
    assert!(mounts.contains(" /etc ro"), "{mounts}");
    let niceness = |pid| rustix::process::getpriority_process(pid).unwrap();
    assert_eq!(niceness(Pid::from_raw(pid.cast_signed())), 19.min(niceness(None) + 5));
    let prefs = output_of(net.ingress_tailscale(3).args(["debug", "prefs"])).expect("the preferences");
    // It accepts routes, but its map only has those to the targets of applications.
    for expected in [r#""ShieldsUp": true"#, r#""RouteAll": true"#, r#""ControlURL": "http://192.168.1."#] {
        assert!(prefs.contains(expected), "{prefs}");
    }

    // Replica 3 learns about the new node, but its `tailscaled` doesn't, and its host has a route to the same addresses.
    let script = "iptables -w -A INPUT -p tcp --sport 8080 -j DROP
                  ip route add 100.64.0.0/10 dev eth0; iptables -w -A OUTPUT -p tcp -d 100.64.0.0/10 -j DROP";
    net.lan.shell(host_of(3), script);
    let web = net.add_node(20, "web", "tag:web").await;
    web.prints(&["funnel", "--bg", "--tcp=443", "3000"], PUBLISHED).await;
    for (replica, result) in [(1, "forwarded"), (3, "unreachable")] {
        // The service doesn't speak TLS, so only the metrics show the difference.
        let has_result = || net.fetch(replica, "web").is_err() && connections(&net, replica, result) > 0;
        eventually(&format!("replica {replica} counts a connection as {result}"), TIMEOUT, has_result).await;
    }
    let rule = net.lan.shell(host_of(3), "iptables -w -nvxL OUTPUT 1");
    assert_eq!(rule.split_whitespace().next(), Some("0"), "packets reached the host's network: {rule}");
}
