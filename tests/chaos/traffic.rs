//! Stock clients that exchange traffic throughout a run, each on its own host with a TUN device.

use crate::echo;
use crate::support::{Cluster, Tailscaled, eventually};
use std::io::{BufRead, BufReader};
use std::process::{Child, Stdio};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

pub const FLOWS: [&str; 5] = ["direct", "relayed", "no UDP", "subnet", "service"];
/// Much shorter than the two minutes after which a client gives up on a silent connection.
pub const RECOVERY_TIMEOUT: Duration = Duration::from_secs(45);
const FIRST_HOST: u64 = 130;
/// An address behind both subnet routers.
const ROUTED: &str = "192.168.77.1";

/// The times at which something succeeded.
#[derive(Clone, Default)]
pub struct Successes(Arc<Mutex<Vec<Instant>>>);

impl Successes {
    pub fn record(&self) {
        self.0.lock().unwrap().push(Instant::now());
    }

    pub fn any_since(&self, time: Instant) -> bool {
        self.0.lock().unwrap().last().is_some_and(|last| *last > time)
    }

    /// Returns the longest time without a success that overlaps a period, including one that has not ended.
    pub fn longest_gap(&self, from: Instant, to: Instant) -> Duration {
        let times = [self.0.lock().unwrap().clone(), vec![Instant::now()]].concat();
        let overlapping = times.windows(2).filter(|pair| pair[1] > from && pair[0] < to);
        overlapping.map(|pair| pair[1] - pair[0]).max().unwrap_or(to - from)
    }
}

#[derive(Default)]
pub struct Traffic {
    /// The first one sends the direct, subnet and service flows.
    pub clients: Vec<Tailscaled>,
    flows: Vec<Successes>,
    ends: Vec<Child>,
}

impl Traffic {
    /// Returns true if this machine can run the clients, given that it has network namespaces.
    pub fn is_possible() -> bool {
        std::env::var_os("QUORUMSCALE_CLIENTS").is_some() && std::path::Path::new("/dev/net/tun").exists()
    }

    pub async fn start(cluster: &Cluster, url: &str, key: &str) -> Traffic {
        let mut traffic = Traffic::default();
        // The relayed pair can use STUN, but nothing else over UDP.
        for (name, blocked) in [("direct", None), ("relayed", Some("! --sport 3478")), ("no-udp", Some(""))] {
            let sender = traffic.join(cluster, url, key, &format!("{name}-a"), blocked, "--accept-routes").await;
            let receiver = traffic.join(cluster, url, key, &format!("{name}-b"), blocked, "--accept-routes").await;
            let address = traffic.on_newest("ip -4");
            traffic.spawn(cluster, receiver, "echo", "0.0.0.0");
            traffic.add_flow(cluster, sender, "udp", &address);
        }
        let service = cluster.json(1, &["services", "create", "svc:echo", "--ports", &format!("tcp:{}", echo::PORT)]);
        let key = cluster.cli(1, "preauthkeys create --tags tag:router --reusable");
        for name in ["router-a", "router-b"] {
            let host = traffic.join(cluster, url, &key, name, None, &format!("--advertise-routes={ROUTED}/32")).await;
            cluster.network().shell(host, &format!("ip addr add {ROUTED}/32 dev lo"));
            traffic.spawn(cluster, host, "echo", ROUTED);
            traffic.on_newest(&format!("serve --service=svc:echo --tcp={0} tcp://127.0.0.1:{0}", echo::PORT));
            cluster.cli(1, &format!("nodes approve-routes -i {name} -r {ROUTED}/32"));
            let approve = || cluster.run(1, &["services", "approve", "svc:echo", "-i", name]).status.success();
            eventually("the host is approved", RECOVERY_TIMEOUT, approve).await;
        }
        traffic.add_flow(cluster, FIRST_HOST, "udp", ROUTED);
        traffic.add_flow(
            cluster,
            FIRST_HOST,
            "tcp",
            service["addresses"][0].as_str().unwrap_or_else(|| panic!("{service}")),
        );
        traffic.flows_again().await.expect("traffic flows before the first fault");
        traffic
    }

    /// Waits until every flow has received a response.
    pub async fn flows_again(&self) -> Result<(), String> {
        let started = Instant::now();
        loop {
            tokio::time::sleep(echo::INTERVAL).await;
            let stopped = FLOWS.iter().zip(&self.flows).filter(|(_, flow)| !flow.any_since(started));
            match stopped.map(|(name, _)| *name).collect::<Vec<_>>().join(", ") {
                names if names.is_empty() => return Ok(()),
                names if started.elapsed() > RECOVERY_TIMEOUT => {
                    return Err(format!("no traffic for {RECOVERY_TIMEOUT:?}: {names}"));
                }
                _ => {}
            }
        }
    }

    /// Returns the longest gap of each of the [`FLOWS`].
    pub fn gaps(&self, from: Instant, to: Instant) -> impl Iterator<Item = Duration> {
        self.flows.iter().map(move |flow| flow.longest_gap(from, to))
    }

    /// Adds a client, and returns its host. `blocked` selects the incoming UDP packets to drop.
    async fn join(
        &mut self,
        cluster: &Cluster,
        url: &str,
        key: &str,
        name: &str,
        blocked: Option<&str>,
        flag: &str,
    ) -> u64 {
        let (network, host) = (cluster.network(), FIRST_HOST + self.clients.len() as u64);
        network.attach_host(host);
        network.route_to_replicas(host);
        if let Some(blocked) = blocked {
            // Healing the network doesn't flush this table.
            network.shell(host, &format!("iptables -w -t mangle -A INPUT -i peers -p udp {blocked} -j DROP"));
        }
        let client = Tailscaled::start_in_namespace(network, host, Some("tailscale0")).await;
        client.join(url, name, key, &["--netfilter-mode=off", flag]);
        self.clients.push(client);
        host
    }

    fn on_newest(&self, command: &str) -> String {
        let output = self.clients.last().unwrap().tailscale(&command.split(' ').collect::<Vec<_>>());
        assert!(output.status.success(), "tailscale {command}: {output:?}");
        String::from_utf8_lossy(&output.stdout).trim().into()
    }

    fn spawn(&mut self, cluster: &Cluster, host: u64, role: &str, address: &str) -> &mut Child {
        let mut command = cluster.network().command(host);
        command.arg(std::env::current_exe().unwrap()).args([role, address]).stdout(Stdio::piped());
        self.ends.push(command.spawn().expect("this program can be started"));
        self.ends.last_mut().unwrap()
    }

    fn add_flow(&mut self, cluster: &Cluster, host: u64, protocol: &str, address: &str) {
        let (output, flow) =
            (self.spawn(cluster, host, protocol, address).stdout.take().unwrap(), Successes::default());
        self.flows.push(flow.clone());
        std::thread::spawn(move || BufReader::new(output).lines().map_while(Result::ok).for_each(|_| flow.record()));
    }
}

impl Drop for Traffic {
    fn drop(&mut self) {
        for end in &mut self.ends {
            end.kill().and_then(|()| end.wait()).ok();
        }
    }
}
