//! Funnel's ingress nodes with stock clients: isolation, tailnet lock, restore and upgrade.

use crate::support::funnel::{FunnelLan, output_of};
use crate::support::lan::{TIMEOUT, address_of, host_of};
use crate::support::{Tailscaled, eventually, eventually_some};
use serde_json::{Value, json};
use std::io::Write;
use std::process::Command;

fn parse(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_else(|error| panic!("{error}: {text}"))
}

fn command_of(node: &Tailscaled) -> Command {
    let (program, socket) = node.client();
    let mut command = Command::new(program);
    command.arg("--socket").arg(socket);
    command
}

/// Returns the output of a `tailscale` command that must succeed.
fn run(mut tailscale: Command, line: &str) -> String {
    output_of(tailscale.args(line.split(' '))).expect(line).trim().into()
}

/// Returns the sorted names of a client's peers, including hidden ones.
fn peers(tailscale: Command) -> Vec<String> {
    let status = parse(&run(tailscale, "status --json"));
    let name = |(_, peer): (_, &Value)| Some(peer["DNSName"].as_str()?.split('.').next()?.to_owned());
    let mut names: Vec<_> = status["Peer"].as_object().into_iter().flatten().filter_map(name).collect();
    names.sort();
    names
}

/// Sends an HTTP request through a client, and returns the response. It is empty if the connection is blocked.
fn request(tailscale: &Command, address: &str, line: &str) -> String {
    let (input, mut writer) = std::io::pipe().expect("a pipe");
    write!(writer, "{line} HTTP/1.0\r\nHost: peer\r\nContent-Length: 0\r\n\r\n").expect("the request fits in the pipe");
    let mut nc = Command::new("timeout");
    nc.arg("8").arg(tailscale.get_program()).args(tailscale.get_args()).arg("nc").args(address.split(':'));
    String::from_utf8_lossy(&nc.stdin(input).output().expect("tailscale runs").stdout).into()
}

async fn response(tailscale: &Command, address: &str, line: &str) -> String {
    eventually_some(line, TIMEOUT, || Some(request(tailscale, address, line)).filter(|text| !text.is_empty())).await
}

/// Waits until replica 1 resolves `web` to exactly these replicas.
async fn resolves_to(net: &FunnelLan, replicas: &[u64]) {
    let expected: Vec<_> = replicas.iter().map(|id| address_of(host_of(*id))).collect();
    eventually(&format!("web resolves to {expected:?}"), TIMEOUT, || net.addresses(1, "web") == expected).await;
}

fn ingresses(net: &FunnelLan) -> Value {
    parse(&String::from_utf8_lossy(&net.lan.run(1, "funnel status -o json").stdout))["ingresses"].take()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow, and needs root"]
async fn ingress_is_isolated_under_allow_all() {
    let mut net = FunnelLan::start("").await;
    let app = json!({"tailscale.com/cap/drive": [{"shares": ["*"], "access": "rw"}], "example.com/cap/admin": [{}]});
    let policy = json!({
        "tagOwners": {"tag:web": [], "tag:other": []},
        "grants": [{"src": ["*"], "dst": ["*"], "ip": ["*"], "app": app}],
        "nodeAttrs": [
            {"target": ["tag:web"], "attr": ["funnel"]},
            {"target": ["*"], "attr": ["drive:share", "drive:access"]},
        ],
    });
    net.set_policy(1, &policy.to_string());
    let (web, other) = (net.publish(20, "web").await, net.add_node(21, "other", "tag:other").await);
    other.prints(&["funnel", "--bg", "3000"], "the policy does not allow this node to use Funnel").await;
    let ingress = || net.ingress_tailscale(1);
    assert_eq!([peers(ingress()), peers(command_of(&other))], [["web"]; 2]);
    assert!(!run(command_of(&web), "status").contains("funnel-ingress"));
    assert!(net.addresses(1, "other").is_empty());

    let ingress_ip = run(ingress(), "ip -4");
    let whois = parse(&run(command_of(&web), &format!("whois --json {ingress_ip}")));
    let capabilities: Vec<_> = whois["CapMap"].as_object().expect("capabilities").keys().collect();
    assert_eq!(capabilities, ["https://tailscale.com/cap/ingress"]);

    let service = format!("{}:3000", run(command_of(&web), "ip -4"));
    assert!(response(&command_of(&other), &service, "GET /").await.contains("hello"));
    assert_eq!(request(&ingress(), &service, "GET /"), "");
    // A userspace node forwards accepted connections to its host's loopback address.
    assert_eq!(request(&command_of(&web), &format!("{ingress_ip}:9090"), "GET /metrics"), "");

    let status = parse(&run(command_of(&web), "status --json"));
    let peer_api = status["Self"]["PeerAPIURL"][0].as_str().expect("a URL").trim_start_matches("http://");
    std::fs::write(net.dir().join("notes"), "for the tailnet").expect("a file");
    run(command_of(&web), &format!("drive share docs {}", net.dir().display()));
    let read_share = "GET /v0/drive/docs/notes";
    let is_shared = || request(&command_of(&other), peer_api, read_share).ends_with("for the tailnet");
    eventually("an ordinary peer reads the share", TIMEOUT, is_shared).await;
    assert!(response(&command_of(&other), peer_api, "POST /v0/ingress").await.contains("no ingress cap"));
    for line in [read_share, "PUT /v0/put/file", "GET /v0/env"] {
        let response = response(&ingress(), peer_api, line).await;
        assert!(response.starts_with("HTTP/1.0 403"), "{line}: {response}");
    }
    let token = output_of(ingress().env("TAILSCALE_USE_WIP_CODE", "1").args(["id-token", "test"])).unwrap_err();
    assert!(token.contains("a Funnel ingress cannot get ID tokens"), "{token}");

    net.set_policy(1, r#"{"tagOwners": {"tag:web": [], "tag:other": []}}"#);
    assert!(net.fetch(1, "web").is_err() && net.addresses(1, "web").is_empty());
    let are_apart = || peers(ingress()).is_empty() && peers(command_of(&web)) == ["other"];
    eventually("the ingresses and the node are no longer peers", TIMEOUT, are_apart).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow, and needs root"]
async fn funnel_works_under_tailnet_lock() {
    let mut net = FunnelLan::start("").await;
    let web = net.publish(20, "web").await;
    net.lan.cli(1, "lock allow-init");
    web.lock(&format!("init --confirm --gen-disablements 1 {}", web.lock_key()));
    web.wait_until_signed().await;
    net.serves(&[1, 2, 3], "web").await;
    resolves_to(&net, &[1, 2, 3]).await;

    // The replacement of a deleted ingress has a new key.
    let id = ingresses(&net)[1]["nodeId"].to_string();
    net.lan.cli(1, &format!("nodes delete -i {} --force", id.trim_matches('"')));
    eventually("the new ingress is unsigned", TIMEOUT, || ingresses(&net)[1]["state"] == "unsigned").await;
    resolves_to(&net, &[1, 3]).await;
    web.prints(&["lock", "status"], "funnel-ingress-2").await;
    assert_eq!(peers(command_of(&web)), ["funnel-ingress-1", "funnel-ingress-3"]);
    let command = ingresses(&net)[1]["command"].take();
    web.lock(command.as_str().and_then(|line| line.strip_prefix("tailscale lock ")).expect("a command that signs"));
    resolves_to(&net, &[1, 2, 3]).await;
    net.serves(&[2], "web").await;

    net.lan.cli(1, "funnel disable --force");
    let has_stopped = |id| output_of(net.ingress_tailscale(id).args(["ip", "-4"])).is_err();
    eventually("the ingresses stop", TIMEOUT, || (1..=3).all(has_stopped)).await;
    net.lan.cli(1, "funnel enable");
    net.serves(&[1, 2, 3], "web").await;
    net.lan.cli(1, "cluster verify");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow, and needs root"]
async fn funnel_survives_quorum_loss_and_restore() {
    let mut net = FunnelLan::start("").await;
    let web = net.publish(20, "web").await;
    resolves_to(&net, &[1, 2, 3]).await;
    std::fs::write(net.dir().join("key"), net.lan.cli(1, "generate secret")).expect("a file");
    let backup = format!("{0}/backup --key-file {0}/key", net.dir().display());
    net.lan.cli(1, &format!("cluster snapshot save {backup}"));

    net.lan.replica(2).kill();
    net.lan.replica(3).kill();
    resolves_to(&net, &[1]).await;
    net.serves(&[1], "web").await;

    net.lan.stop(1).await;
    std::fs::remove_dir_all(net.lan.replica(1).dir.join("data")).expect("the data is removed");
    net.lan.cli(1, &format!("cluster snapshot restore {backup} --production --force"));
    net.lan.replica(1).start();
    resolves_to(&net, &[1]).await;
    eventually("the old ingresses are gone", TIMEOUT, || peers(command_of(&web)) == ["funnel-ingress-1"]).await;
    net.serves(&[1], "web").await;
}
