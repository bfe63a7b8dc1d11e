//! Scripted faults, judged by the traffic of stock clients. Unlike a random fault, each one lasts until all traffic has
//! recovered, and is followed by a check of the cluster's verdict.

mod faults;
mod stalls;

use crate::echo::INTERVAL;
use crate::sandbox::Capabilities;
use crate::support::{Cluster, Settings};
use crate::traffic::{FLOWS, Successes, Traffic};
use crate::{restarts, verdict};
use faults::DRILLS;
use std::path::PathBuf;
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// The time limit for all drills.
pub const TIMEOUT: Duration = Duration::from_secs(30 * 60);
/// The time that clients get before a fault to settle on their relays and replicas.
const SETTLE: Duration = Duration::from_secs(10);

/// The longest gaps in writes and in each flow, during a fault and during its repair.
type Gaps = [[Duration; 2]; 1 + FLOWS.len()];

/// Three replicas behind a virtual IP, and their clients.
struct Tailnet {
    traffic: Traffic,
    cluster: Cluster,
    url: String,
    key: String,
}

pub fn names() -> impl Iterator<Item = &'static str> {
    DRILLS.into_iter().map(|(name, ..)| name)
}

/// Runs the drills whose name contains `wanted`, and returns true if all passed.
pub async fn run(capabilities: Capabilities, wanted: &str) -> bool {
    let mut tailnet = Tailnet::start(capabilities).await;
    let (writes, mut writers) = (Successes::default(), tokio::task::JoinSet::new());
    for id in 1..=3 {
        writers.spawn(write_continuously(tailnet.cluster.replica_dir(id).join("server.sock"), writes.clone()));
    }
    println!("\nlongest gap in seconds during the fault / while it is repaired");
    println!("{:<34}{:>12}{}", "drill", "writes", FLOWS.map(|name| format!("{name:>12}")).concat());
    for (name, drill, runs) in DRILLS.into_iter().filter(|(name, ..)| name.contains(wanted)) {
        let measure = async {
            let gaps = tailnet.run_drill(drill, runs, &writes).await?;
            let cell =
                |[during, after]: [Duration; 2]| format!("{:.1}/{:.1}", during.as_secs_f64(), after.as_secs_f64());
            println!("{name:<34}{}", gaps.map(|gap| format!("{:>12}", cell(gap))).concat());
            verdict::check(&mut tailnet.cluster, 3, &tailnet.url, &tailnet.key).await
        };
        if let Err(reason) = measure.await {
            println!("\nFAILED: {name}: {reason}");
            return false;
        }
    }
    true
}

impl Tailnet {
    async fn start(capabilities: Capabilities) -> Self {
        let settings = Settings {
            network: true,
            clocks: capabilities.clocks,
            failing_disks: true,
            config: "node:\n  expiry: 90d\n".into(),
            ..Settings::default()
        };
        let mut cluster = Cluster::start_with(3, settings).await;
        let url = restarts::shared_url(&cluster);
        for id in 1..=3 {
            cluster.stop(id).await;
            cluster.network().route_to_replicas(id);
            cluster.reconfigure(id, &cluster.url(id), &url);
            cluster.reconfigure(id, &format!("{}:8080", cluster.address(id)), "0.0.0.0:8080");
            cluster.start_replica(id);
            cluster.healthy().await;
        }
        restarts::enable_virtual_ip(&cluster).await;
        let owner = cluster.create_user(1, "owner");
        let key = cluster.cli(1, &format!("preauthkeys create --user {owner} --reusable -e 1h"));
        Self { traffic: Traffic::start(&cluster, &url, &key).await, cluster, url, key }
    }

    async fn run_drill(&mut self, drill: faults::Drill, runs: u64, writes: &Successes) -> Result<Gaps, String> {
        let mut longest = Gaps::default();
        for victim in 1..=runs {
            tokio::time::sleep(SETTLE).await;
            let start = Instant::now();
            self.inject(drill, victim).await?;
            let end = Instant::now();
            self.repair().await?;
            for (phase, (from, to)) in [(start, end), (end, Instant::now())].into_iter().enumerate() {
                let gaps = [writes.longest_gap(from, to)].into_iter().chain(self.traffic.gaps(from, to));
                longest.iter_mut().zip(gaps).for_each(|(longest, gap)| longest[phase] = gap.max(longest[phase]));
            }
        }
        Ok(longest)
    }

    async fn repair(&mut self) -> Result<(), String> {
        self.cluster.network().heal();
        for id in 1..=3 {
            if !self.cluster.is_running(id) {
                self.cluster.start_replica(id);
            }
        }
        verdict::wait_until_healthy(&self.cluster, 3).await;
        self.wait_until_connected().await;
        self.hold(1).await
    }

    /// Waits for some seconds, and then until all traffic flows.
    async fn hold(&self, seconds: u64) -> Result<(), String> {
        tokio::time::sleep(Duration::from_secs(seconds)).await;
        self.traffic.flows_again().await
    }

    /// Waits until all clients receive changes, so that one fault doesn't overlap with the next.
    async fn wait_until_connected(&self) {
        self.deliver_change(1).await;
    }

    /// Renames a node through a replica, and waits until every client shows the name.
    async fn deliver_change(&self, via: u64) {
        let name = format!("router-{}", rand::random::<u32>());
        self.cluster.cli(via, &format!("nodes rename -i {} {name}", self.traffic.clients.len()));
        for client in &self.traffic.clients {
            client.prints(&["status"], &name).await;
        }
    }
}

async fn write_continuously(socket: PathBuf, writes: Successes) {
    loop {
        let write = async {
            let body = format!(r#"{{"name":"user{}"}}"#, rand::random::<u64>());
            let head = "POST /api/v1/user HTTP/1.0\r\nContent-Type: application/json\r\nContent-Length:";
            let (mut stream, mut response) = (tokio::net::UnixStream::connect(&socket).await?, String::new());
            stream.write_all(format!("{head} {}\r\n\r\n{body}", body.len()).as_bytes()).await?;
            stream.read_to_string(&mut response).await.map(|_| response)
        };
        if write.await.is_ok_and(|response| response.contains(" 200 OK")) {
            writes.record();
        }
        tokio::time::sleep(2 * INTERVAL).await;
    }
}
