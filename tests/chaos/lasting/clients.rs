//! The stock clients of a lasting drill. They can reach each other only through relays.
//!
//! Each relay is the home of one idle client and of one monitored server. A monitoring host sends to all three servers
//! throughout. The idle clients exchange nothing until the fault, and then each sends to the next.

use crate::support::deployment::Deployment;
use crate::support::lan::TIMEOUT;
use crate::support::{Tailscaled, eventually};
use crate::traffic::Successes;
use std::io::{BufRead, BufReader};
use std::process::{Child, Stdio};
use std::time::{Duration, Instant};

/// Node IDs.
const IDLE: [u64; 3] = [1, 2, 3];
const SERVERS: [u64; 3] = [4, 5, 6];
pub const MONITOR: u64 = 7;
/// The difference between a node's ID and its host number.
const HOST_OFFSET: u64 = 20;

#[derive(Default)]
pub struct Clients {
    /// Each client and its address, in order of ID.
    nodes: Vec<(Tailscaled, String)>,
    idle_flows: Vec<Successes>,
    monitor_flows: Vec<Successes>,
    ends: Vec<Child>,
}

impl Clients {
    pub async fn start(deployment: &mut Deployment) -> Self {
        let mut this = Self::default();
        for node in 1..=MONITOR {
            let host = node + HOST_OFFSET;
            deployment.lan.add_host(host);
            deployment.lan.shell(
                host,
                "ip -6 address flush dev eth0; iptables -w -A INPUT -i eth0 -p udp ! --sport 3478 -j DROP",
            );
            let client = Tailscaled::start_with_device(deployment.command(host)).await;
            client.join(deployment.access.url(), &format!("node{node}"), &deployment.key, &["--netfilter-mode=off"]);
            let map: serde_json::Value = serde_json::from_str(&run(&client, &["debug", "derp-map"])).unwrap();
            let home = map["Regions"].as_object().unwrap().keys().nth(node as usize % 3).unwrap();
            run(&client, &["debug", "force-prefer-derp", home]);
            run(&client, &["debug", "restun"]);
            let address = run(&client, &["ip", "-4"]);
            this.nodes.push((client, address));
            this.spawn(deployment, node, "echo", "0.0.0.0");
        }
        this.monitor_flows = SERVERS.map(|to| this.flow(deployment, MONITOR, to)).into();
        let start = Instant::now();
        eventually("traffic flows", TIMEOUT, || this.monitor_flows.iter().all(|flow| flow.any_since(start))).await;
        this
    }

    /// Lets the clients choose their home relay again, as they do by default. A forced home ignores the server's scores.
    pub fn release_homes(&self) {
        self.nodes.iter().for_each(|(client, _)| drop(run(client, &["debug", "force-prefer-derp", "0"])));
    }

    /// Starts the idle clients' traffic.
    pub fn wake(&mut self, deployment: &Deployment) {
        self.idle_flows = IDLE.map(|from| self.flow(deployment, from, from % 3 + 1)).into();
    }

    pub fn all_allow(&self, port: u16) -> bool {
        self.nodes.iter().all(|(client, _)| client.packet_filter().contains(&port.to_string()))
    }

    /// Returns the longest gaps of the idle clients and of the monitoring host.
    pub fn gaps(&self, since: Instant) -> [Duration; 2] {
        let longest = |flows: &Vec<Successes>| flows.iter().map(|flow| flow.longest_gap(since, Instant::now())).max();
        [&self.idle_flows, &self.monitor_flows].map(|flows| longest(flows).unwrap_or_default())
    }

    fn flow(&mut self, deployment: &Deployment, from: u64, to: u64) -> Successes {
        let (address, flow) = (self.nodes[to as usize - 1].1.clone(), Successes::default());
        // The wait for the first response is a gap too.
        flow.record();
        let (output, recorder) =
            (self.spawn(deployment, from, "slow-udp", &address).stdout.take().unwrap(), flow.clone());
        std::thread::spawn(move || {
            BufReader::new(output).lines().map_while(Result::ok).for_each(|_| recorder.record())
        });
        flow
    }

    fn spawn(&mut self, deployment: &Deployment, node: u64, role: &str, address: &str) -> &mut Child {
        let mut command = deployment.lan.command(node + HOST_OFFSET);
        command.arg(std::env::current_exe().unwrap()).args([role, address]).stdout(Stdio::piped());
        self.ends.push(command.spawn().expect("this program can be started"));
        self.ends.last_mut().unwrap()
    }
}

fn run(client: &Tailscaled, arguments: &[&str]) -> String {
    let output = client.tailscale(arguments);
    assert!(output.status.success(), "tailscale {arguments:?}: {output:?}");
    String::from_utf8_lossy(&output.stdout).trim().into()
}

impl Drop for Clients {
    fn drop(&mut self) {
        for end in &mut self.ends {
            end.kill().and_then(|()| end.wait()).ok();
        }
    }
}
