//! Compares Funnel with a direct WireGuard connection to the same HTTPS service on the same node.

use super::*;
use crate::support::Tailscaled;
use std::process::Command;

const PEER: u64 = 21;
const ROUNDS: usize = 3;
const REQUESTS: usize = 100;
const DOWNLOAD_MIB: usize = 64;

/// The samples for one path, in seconds.
#[derive(Default)]
struct Samples {
    new_connection: Vec<f64>,
    open_connection: Vec<f64>,
    download: Vec<f64>,
}

#[tokio::test]
#[ignore = "a benchmark, which needs root and a TUN device"]
async fn benchmark_against_direct_connection() {
    let mut net = FunnelLan::start("").await;
    let web = net.publish(20, "web").await;
    let address = String::from_utf8(web.tailscale(&["ip", "-4"]).stdout).unwrap().trim().to_owned();
    let peer = add_peer(&mut net).await;
    peer.prints(&["ping", &address], "pong").await;
    assert!(peer.tailscale(&["ping", "--until-direct", &address]).status.success());
    output_of(net.ingress_tailscale(1).args(["ping", "--until-direct", &address])).expect("a direct path");

    let mut paths = [("direct", address.as_str(), Samples::default()), ("Funnel", "192.168.1.10", Samples::default())];
    // Alternating the paths spreads changes in the machine's load over both.
    for _ in 0..ROUNDS {
        for (_, address, samples) in &mut paths {
            let pages = format!("/[1-{REQUESTS}]");
            samples.new_connection.extend(times(curl(&net, address, &pages).args(["-H", "Connection: close"])));
            samples.open_connection.extend(&times(&mut curl(&net, address, &pages))[1..]);
            samples.download.extend(times(&mut curl(&net, address, &format!("/mebibytes/{DOWNLOAD_MIB}"))));
        }
    }
    assert!(connections(&net, 1, "forwarded") > (ROUNDS * REQUESTS) as u64);

    println!(
        "\n| Path | Download, median | New connection, p50 / p99 | Open connection, p50 / p99 |\n|---|--:|--:|--:|"
    );
    for (name, _, samples) in paths {
        let megabits = (DOWNLOAD_MIB << 20) as f64 * 8e-6 / percentile(&samples.download, 50);
        let [new, open] = [samples.new_connection, samples.open_connection]
            .map(|times| format!("{:.2} / {:.2} ms", percentile(&times, 50) * 1e3, percentile(&times, 99) * 1e3));
        println!("| {name} | {megabits:.0} Mbit/s | {new} | {open} |");
    }
}

/// Adds a node with a TUN device, as a user's machine would have.
async fn add_peer(net: &mut FunnelLan) -> Tailscaled {
    net.lan.add_host(PEER);
    let mut runner = net.lan.command(PEER);
    runner.args(["unshare", "--mount", "sh", "-ec", r#"mount -t sysfs sysfs /sys; exec "$@" --tun=tailscale0"#, "sh"]);
    let peer = Tailscaled::start_through(runner).await;
    let key = net.lan.cli(1, "preauthkeys create --tags tag:other");
    peer.join(&net.lan.replica(1).url(), "laptop", &key, &["--netfilter-mode=off"]);
    peer
}

fn curl(net: &FunnelLan, address: &str, path: &str) -> Command {
    let mut command = net.lan.command(PEER);
    command.args(["curl", "-fsS", "--fail-early", "--http1.1", "--no-sessionid", "--noproxy", "*", "--max-time", "60"]);
    command.args(["-o", "/dev/null", "-w", "%{time_total}\n", "--cacert"]).arg(net.roots());
    command.args(["--resolve", &format!("web.{DOMAIN}:443:{address}"), &format!("https://web.{DOMAIN}{path}")]);
    command
}

fn times(curl: &mut Command) -> Vec<f64> {
    output_of(curl).expect("every request succeeds").lines().map(|line| line.parse().expect("seconds")).collect()
}

fn percentile(samples: &[f64], percent: usize) -> f64 {
    let mut sorted = samples.to_vec();
    sorted.sort_by(f64::total_cmp);
    sorted[sorted.len() * percent / 100]
}
