//! The data path of applications: `curl` outside the tailnet reaches targets behind stock clients.

use crate::support::apps::{AppsLan, PORT, domain};
use crate::support::funnel::output_of;
use crate::support::lan::{TIMEOUT, address_of, host_of};
use crate::support::{Process, Tailscaled, eventually};
use serde_json::Value;
use std::time::{Duration, Instant};

const LARGE_MIB: u64 = 256;
const FLOOD_SECONDS: &str = "20";
/// The longest that a map or a relayed packet may take during a flood, including the commands that measure it.
const UNDELAYED: Duration = Duration::from_secs(2);

/// Returns the memory of a process in MiB, from a field of its status such as `VmRSS`.
fn memory(process: u32, field: &str) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{process}/status")).unwrap();
    let line = status.lines().find(|line| line.starts_with(field)).unwrap();
    line.split_whitespace().nth(1).unwrap().parse::<u64>().unwrap() / 1024
}

async fn keeps_flowing(stream: &Process) {
    let before = stream.output().len();
    eventually("the stream continues", TIMEOUT, || stream.output()[before..].matches("tick").count() > 3).await;
}

#[tokio::test]
#[ignore = "needs root for network namespaces"]
async fn application_survives_a_killed_target_and_replica() {
    let mut net = AppsLan::start().await;
    let _nodes = [net.add_node(20, "primary", &[]).await, net.add_node(21, "standby", &[]).await];
    let (mut primary, _standby) = (net.start_target(20, "primary").await, net.start_target(21, "standby").await);
    let token = net.publish("wiki", &format!("primary:{PORT},standby:{PORT}")).await;
    assert_eq!(net.lan.shell(host_of(1), "ss -Hltn 'sport = 10000'"), "", "only Funnel needs this port");
    for replica in 1..=3 {
        let uses_primary = || net.page(replica, "wiki", &token, &[])["name"] == "primary";
        eventually("the first target is preferred", TIMEOUT, uses_primary).await;
    }
    let headers = &net.page(2, "wiki", &token, &[])["headers"];
    assert_eq!(headers["remote-user"], "ann");
    assert_eq!(headers["x-forwarded-for"], "192.168.1.100");
    let version = output_of(net.curl(2, "wiki", &token, "/").args(["-o", "/dev/null", "-w", "%{http_version}"]));
    assert_eq!(version.as_deref(), Ok("2"));
    net.sign_in("wiki");
    eventually("every replica knows the session", TIMEOUT, || {
        (1..=3).all(|id| net.page_with_cookie(id, "wiki").is_ok())
    })
    .await;

    primary.kill();
    assert_eq!(net.page(1, "wiki", &token, &[])["name"], "standby");
    assert_eq!(net.page(2, "wiki", &token, &["--data", "form"])["received"], 4);

    let leader = net.lan.status(1)["leader"].as_u64().expect("a leader");
    let survivors: Vec<u64> = (1..=3).filter(|id| *id != leader).collect();
    let mut streams = Vec::new();
    for &replica in &survivors {
        streams.extend([net.events(replica, "wiki", &token).await, net.websocket(replica, "wiki", &token).await]);
    }
    net.lan.replica(leader).kill();
    assert_eq!(net.page(survivors[0], "wiki", &token, &[])["name"], "standby");
    for &replica in &survivors {
        assert_eq!(net.page_with_cookie(replica, "wiki").unwrap()["headers"]["remote-user"], "ann");
    }
    for stream in &streams {
        keeps_flowing(stream).await;
    }

    net.lan.cli(survivors[0], "apps update wiki --disallow ann@ --wait 0");
    let are_closed = || streams.iter_mut().all(|stream| stream.exit_status().is_some());
    eventually("the streams close on every replica", Duration::from_secs(1), are_closed).await;
    let refusal = output_of(&mut net.curl(survivors[1], "wiki", &token, "/")).unwrap_err();
    assert!(refusal.contains("403"), "{refusal}");
    let refusal = net.page_with_cookie(survivors[0], "wiki").unwrap_err();
    assert!(refusal.contains("403"), "{refusal}");
}

#[tokio::test]
#[ignore = "slow, and needs root"]
async fn application_survives_a_host_without_power() {
    let mut net = AppsLan::start().await;
    let _nodes = [net.add_node(20, "primary", &[]).await, net.add_node(21, "standby", &[]).await];
    let _targets = [net.start_target(20, "primary").await, net.start_target(21, "standby").await];
    let token = net.publish("wiki", &format!("primary:{PORT},standby:{PORT}")).await;
    for replica in [1, 2] {
        let uses_primary = || net.page(replica, "wiki", &token, &[])["name"] == "primary";
        eventually("the first target is preferred", TIMEOUT, uses_primary).await;
    }
    net.lan.shell(0, "ip link set port20 nomaster");
    assert_eq!(net.page(1, "wiki", &token, &["--data", "form"])["name"], "standby");
    assert_eq!(net.page(2, "wiki", &token, &[])["name"], "standby");
}

#[tokio::test]
#[ignore = "slow, and needs root"]
async fn application_reaches_a_service_and_a_subnet_and_no_other_port() {
    let mut net = AppsLan::start().await;
    let behind_router = address_of(22);
    let router = net.add_node(20, "router", &[&format!("--advertise-routes={behind_router}/32")]).await;
    net.lan.add_host(22);
    let _targets = [net.start_target(20, "service").await, net.start_target(22, "subnet").await];
    net.lan.cli(1, &format!("nodes approve-routes -i router -r {behind_router}/32"));
    net.lan.cli(1, "services create wiki --ports 80");
    net.lan.cli(1, "services approve wiki -i router");
    let served = router.tailscale(&["serve", "--service=svc:wiki", "--tcp=80", &format!("tcp://localhost:{PORT}")]);
    assert!(served.status.success(), "{served:?}");

    for (name, target) in [("service", "svc:wiki:80".to_owned()), ("subnet", format!("{behind_router}:{PORT}"))] {
        let token = net.publish(name, &target).await;
        assert_eq!(net.page(3, name, &token, &[])["name"], name);
    }
    // The router's own address has the same application, but is not a target.
    let address = String::from_utf8(router.tailscale(&["ip", "-4"]).stdout).unwrap();
    let mut connect = std::process::Command::new("timeout");
    connect.arg("3").arg(crate::support::program("tailscale"));
    connect.arg("--socket").arg(net.lan.socket(1).with_file_name("data/funnel/sock"));
    let output = connect.args(["nc", address.trim(), &PORT.to_string()]).output().unwrap();
    assert_eq!(output.status.code(), Some(124), "the packet filter should drop the connection: {output:?}");
}

#[tokio::test]
#[ignore = "slow, and needs root"]
async fn application_transfers_large_bodies_in_constant_memory() {
    let mut net = AppsLan::start().await;
    let _node = net.add_node(20, "web", &[]).await;
    let _target = net.start_target(20, "web").await;
    let token = net.publish("wiki", &format!("web:{PORT}")).await;
    let (replica, upload) = (net.lan.replica(1).process_id(), net.dir().join("upload"));
    std::fs::File::create(&upload).unwrap().set_len(LARGE_MIB << 20).unwrap();
    let before = memory(replica, "VmHWM");
    for protocol in ["--http1.1", "--http2"] {
        let page = net.page(1, "wiki", &token, &[protocol, "--upload-file", upload.to_str().unwrap()]);
        assert_eq!(page["received"], LARGE_MIB << 20);
        // A slow reader would fill any buffer that has no limit.
        let mut download = net.curl(1, "wiki", &token, &format!("/mebibytes/{LARGE_MIB}"));
        download.args([protocol, "--limit-rate", "20M", "-o", "/dev/null", "-w", "%{size_download}"]);
        assert_eq!(output_of(&mut download), Ok((LARGE_MIB << 20).to_string()));
    }
    let growth = memory(replica, "VmHWM").saturating_sub(before);
    assert!(growth < LARGE_MIB / 8, "the replica grew by {growth} MiB");
}

#[tokio::test]
#[ignore = "slow, and needs root"]
async fn flood_on_an_application_delays_neither_maps_nor_relays() {
    let mut net = AppsLan::start().await;
    let _node = net.add_node(20, "web", &[]).await;
    let _target = net.start_target(20, "web").await;
    let token = net.publish("wiki", &format!("web:{PORT}")).await;
    net.lan.cli(1, "apps update wiki --public-path /public --wait 0");
    net.lan.add_host(21);
    let mut runner = net.lan.command(21);
    runner.env("TS_DEBUG_ALWAYS_USE_DERP", "1");
    let relayed = Tailscaled::start_through(runner).await;
    let key = net.lan.cli(1, "preauthkeys create --tags tag:web");
    relayed.join(&net.lan.replica(1).url(), "relayed", &key, &[]);
    let peer = String::from_utf8(relayed.tailscale(&["ip", "-4"]).stdout).unwrap();
    let other = net.add_node(22, "name0x", &[]).await;
    let ping = ["ping", "-c=1", "--until-direct=false", peer.trim()];
    other.prints(&ping, "via DERP").await;

    let domain = domain("wiki");
    let mut floods =
        [1, 2, 3].map(|id| net.start_script(host_of(id), "flood.mjs", &[&domain, "/public", FLOOD_SECONDS]));
    let (mut round, mut slowest_map, mut slowest_ping) = (0, Duration::ZERO, Duration::ZERO);
    let mut slowest_page = Duration::ZERO;
    while floods.iter_mut().any(|flood| flood.exit_status().is_none()) {
        let (started, name) = (Instant::now(), format!("name{}x", round + 1));
        net.lan.cli(1, &format!("nodes rename -i name{round}x {name}"));
        relayed.prints(&["status"], &name).await;
        slowest_map = slowest_map.max(started.elapsed());

        let started = Instant::now();
        other.prints(&ping, "via DERP").await;
        slowest_ping = slowest_ping.max(started.elapsed());

        let started = Instant::now();
        assert_eq!(net.page(round % 3 + 1, "wiki", &token, &[])["name"], "web", "users should still be served");
        slowest_page = slowest_page.max(started.elapsed());
        round += 1;
    }
    for flood in &floods {
        let statuses: Value = serde_json::from_str(&flood.output()).expect("the flood's report");
        assert!(statuses["200"].is_u64() && statuses["429"].is_u64(), "the flood should reach the limits: {statuses}");
    }
    let report =
        format!("the slowest of {round} rounds: map {slowest_map:?}, ping {slowest_ping:?}, page {slowest_page:?}");
    println!("{report}");
    assert!(round >= 3 && slowest_map.max(slowest_ping) < UNDELAYED, "{report}");
}
