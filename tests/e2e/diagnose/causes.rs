//! The causes that block a connection. Where the fix is a command, the test runs it as it is printed.

use super::*;
use crate::support::eventually;
use serde_json::json;

const SUBNET_HOST: &str = "10.9.0.1";
const INTERNET_HOST: &str = "203.0.113.1";

/// Returns a policy in which alice reaches everything through one grant, which `changes` modifies.
fn policy(changes: &Value) -> Value {
    let mut grant = json!({"src": ["alice@"], "dst": ["*"], "ip": ["tcp:22", "tcp:80", "tcp:81"]});
    grant.as_object_mut().expect("an object").extend(changes.as_object().expect("an object").clone());
    json!({
        "tagOwners": {"tag:server": []},
        "postures": {"posture:managed": ["custom:managed == true"]},
        "grants": [grant],
        "ssh": [{"action": "accept", "src": ["alice@"], "dst": ["tag:server"], "users": ["root"]}],
    })
}

/// Returns the command in a diagnosis's fix, without the program's name.
fn fix<'d>(diagnosis: &'d Value, program: &str) -> &'d str {
    let fix = diagnosis["cause"]["fix"].as_str().expect("a fix");
    fix.split('"').nth(1).and_then(|command| command.strip_prefix(program)).unwrap_or_else(|| panic!("{fix}"))
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for a TUN device"]
async fn diagnosed_causes_match_real_connections() {
    let mut net = Tailnet::start().await;
    net.set_policy(&policy(&json!({})));
    net.add_host(20, "");
    net.add_host(21, "");
    net.add_host(22, "ip route add default via 192.168.1.40; echo 0 >/proc/sys/net/ipv4/ip_forward");
    net.add_host(23, "");
    net.add_host(40, &format!("ip address add {SUBNET_HOST} dev eth0; ip address add {INTERNET_HOST} dev eth0"));
    for host in [21, 23, 40] {
        net.serve(host);
    }
    // The commands run on replica 1, which has to forward its requests to the clients.
    let laptop = net.join(20, 2, "laptop", "--user 1").await;
    let server = Tailscaled::start_ssh_server_through(net.lan.command(21)).await;
    let server = net.log_in(server, 3, "server", "--tags tag:server", &[]);
    let desktop = net.join(23, 1, "desktop", "--user 2").await;
    let router = Tailscaled::start_with_device(net.lan.command(22)).await;
    let router = net.log_in(router, 3, "router", "--tags tag:server", &[]);
    net.reaches(&laptop, "server", &server.address).await;

    names_and_rules(&net, &laptop, &server).await;
    client_settings(&net, &laptop, &server).await;
    routes(&net, &laptop, &router).await;
    services(&net, &laptop, &server).await;
    access(&net, &laptop, &server, &desktop).await;
    offline(&net, &laptop, &server).await;
    tailnet_lock(&net, &laptop).await;
}

async fn names_and_rules(net: &Tailnet, laptop: &Client, server: &Client) {
    let typo = net.blocks(laptop, "sever", "sever", "unknownName").await;
    assert_eq!(typo["cause"]["fix"], "Did you mean server?");

    net.set_policy(&policy(&json!({"ip": ["tcp:443"]})));
    let denied = net.blocks(laptop, "server", &server.address, "policyDenied").await;
    assert!(denied["cause"]["text"].to_string().contains("the rule allows port 443, not 80"), "{denied:#}");
    // Any open port lets ICMP through.
    let pings = || laptop.daemon.tailscale(&["ping", "--icmp", "-c=1", &server.address]).status.success();
    net.until(1, "diagnose laptop server", |result| result["verdict"] == "reachable" && pings()).await;
    let output = net.lan.run(1, "diagnose laptop server:80 --exit-code");
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(text.starts_with("BLOCKED: laptop cannot reach server on TCP port 80.\nCause: The policy"), "{text}");
    assert_eq!(output.status.code(), Some(1));

    net.set_policy(&policy(&json!({"srcPosture": ["posture:managed"]})));
    net.blocks(laptop, "server", &server.address, "postureNotMet").await;
    net.cli("nodes attributes set -i laptop custom:managed true");
    net.reaches(laptop, "server", &server.address).await;
    net.set_policy(&policy(&json!({})));
}

async fn client_settings(net: &Tailnet, laptop: &Client, server: &Client) {
    server.run("set --shields-up");
    let shielded = net.blocks(laptop, "server", &server.address, "shieldsUp").await;
    assert!(net.cli("policy explain laptop server:80").contains("Note: server blocks incoming connections"));
    server.run(fix(&shielded, "tailscale"));
    net.reaches(laptop, "server", &server.address).await;

    let has_ssh_server = || laptop.daemon.fetch_from(&server.address, 22).starts_with("SSH-2.0-Tailscale");
    let is_off = |result: &Value| result["cause"]["code"] == "sshOff" && !has_ssh_server();
    let off = net.until(1, "diagnose laptop root@server", is_off).await;
    assert!(net.cli("policy explain ssh laptop root@server").contains("Note: server does not run Tailscale SSH"));
    server.run(fix(&off, "tailscale"));
    net.until(1, "diagnose laptop root@server", |result| result["verdict"] == "reachable" && has_ssh_server()).await;
    assert!(!net.cli("policy explain ssh laptop root@server").contains("Note:"));
}

async fn routes(net: &Tailnet, laptop: &Client, router: &Client) {
    net.blocks(laptop, SUBNET_HOST, SUBNET_HOST, "noRoute").await;
    router.run("set --advertise-routes=10.9.0.0/24");
    let unapproved = net.blocks(laptop, SUBNET_HOST, SUBNET_HOST, "routeNotApproved").await;
    let explained = net.cli(&format!("policy explain laptop {SUBNET_HOST}:80"));
    assert!(explained.contains("the rule matches, but the route 10.9.0.0/24 of router is not approved"), "{explained}");
    net.cli(fix(&unapproved, "quorumscale"));

    let not_forwarded = net.blocks(laptop, SUBNET_HOST, SUBNET_HOST, "forwardingOff").await;
    assert!(fix(&not_forwarded, "sysctl").contains("net.ipv4.ip_forward=1"));
    net.lan.shell(22, "echo 1 >/proc/sys/net/ipv4/ip_forward; echo 1 >/proc/sys/net/ipv6/conf/all/forwarding");
    router.run("down");
    router.run("up");
    let ignored = net.blocks(laptop, SUBNET_HOST, SUBNET_HOST, "routesNotAccepted").await;
    laptop.run(fix(&ignored, "tailscale"));
    let routed = net.reaches(laptop, SUBNET_HOST, SUBNET_HOST).await;
    assert_eq!([&routed["via"]["name"], &routed["viaRole"]], ["router", "subnetRouter"]);

    router.run("set --advertise-exit-node");
    net.blocks(laptop, INTERNET_HOST, INTERNET_HOST, "noRoute").await;
    net.cli("nodes approve-routes -i router --add -r 0.0.0.0/0");
    let select = || laptop.daemon.tailscale(&["set", "--exit-node=router"]).status.success();
    eventually("the exit node is offered", TIMEOUT, select).await;
    assert_eq!(net.reaches(laptop, INTERNET_HOST, INTERNET_HOST).await["viaRole"], "exitNode");
    router.run("set --advertise-exit-node=false");
    net.blocks(laptop, INTERNET_HOST, INTERNET_HOST, "exitNodeUnavailable").await;
    laptop.run("set --exit-node=");
}

async fn services(net: &Tailnet, laptop: &Client, server: &Client) {
    net.cli("services create web --ports tcp:80");
    let service = net.until(1, "services get web", Value::is_object).await;
    let address = service["addresses"][0].as_str().expect("an address");
    net.blocks(laptop, "svc:web", address, "noServiceHost").await;
    server.run("serve --service=svc:web --tcp=80 tcp://127.0.0.1:80");
    let unapproved = net.blocks(laptop, "svc:web", address, "hostNotApproved").await;
    net.cli(fix(&unapproved, "quorumscale"));
    assert_eq!(net.reaches(laptop, "svc:web", address).await["via"]["name"], "server");
    let is_unserved = |result: &Value| result["cause"]["code"] == "portNotServed";
    net.until(1, "diagnose laptop svc:web:81", is_unserved).await;
    assert_eq!(laptop.daemon.fetch_from(address, 81), "");
    server.run("serve drain svc:web");
    net.blocks(laptop, "svc:web", address, "hostDraining").await;
}

async fn access(net: &Tailnet, laptop: &Client, server: &Client, desktop: &Client) {
    net.cli("nodes approve -i server --revoke --force");
    let revoked = net.blocks(laptop, "server", &server.address, "awaitingApproval").await;
    net.cli(fix(&revoked, "quorumscale"));
    net.reaches(laptop, "server", &server.address).await;

    net.reaches(laptop, "desktop", &desktop.address).await;
    net.cli("nodes expire -i desktop --force");
    net.blocks(laptop, "desktop", &desktop.address, "keyExpired").await;
    net.cli("users disable -i 2 --force");
    let disabled = net.blocks(laptop, "desktop", &desktop.address, "userDisabled").await;
    net.cli(fix(&disabled, "quorumscale"));
}

async fn offline(net: &Tailnet, laptop: &Client, server: &Client) {
    // The tunnel outlives the connection to the replicas.
    net.lan.shell(21, "iptables -w -A INPUT -p tcp --sport 8080 -j REJECT --reject-with tcp-reset");
    let is_detached = |result: &Value| finding(result, "offline")["status"] == "warning";
    // The replica notices when it sends the next update.
    net.set_policy(&policy(&json!({"ip": ["tcp:80"]})));
    let detached = net.until(1, "diagnose laptop server:80", is_detached).await;
    assert!(detached["verdict"] == "reachable" && laptop.connects(&server.address), "{detached:#}");

    server.run("down");
    net.blocks(laptop, "server", &server.address, "offline").await;
    assert!(net.cli("policy explain laptop server:80").contains("Note: server is offline"));
}

async fn tailnet_lock(net: &Tailnet, laptop: &Client) {
    net.cli("lock allow-init");
    laptop.daemon.lock(&format!("init --confirm {}", laptop.daemon.lock_key()));
    laptop.daemon.wait_until_signed().await;
    let newcomer = net.join(40, 1, "newcomer", "--user 1").await;
    let locked_out = net.blocks(laptop, "newcomer", &newcomer.address, "lockedOut").await;
    laptop.run(fix(&locked_out, "tailscale"));
    net.reaches(laptop, "newcomer", &newcomer.address).await;
}
