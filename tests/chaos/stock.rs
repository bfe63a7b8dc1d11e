//! Stock clients that take part in the run: two tsnet nodes and a `tailscaled`.

use crate::history::History;
use crate::support::{Cluster, Fleet, Tailscaled, Up};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The time allowed for the clients to reach each other after the last fault.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(60);
/// The time allowed for the clients to see each other as online.
const ONLINE_TIMEOUT: Duration = Duration::from_secs(30);

pub struct Stock {
    running: Option<Running>,
}

struct Running {
    fleet: Fleet,
    daemon: Tailscaled,
    addresses: Vec<std::net::IpAddr>,
}

impl Stock {
    /// Starts the clients, unless `QUORUMSCALE_CLIENTS` (the output directory of `tests/clients/build`) is unset.
    pub async fn start(cluster: &Cluster, replicas: u64, key: &str, history: &Arc<History>) -> Stock {
        if std::env::var_os("QUORUMSCALE_CLIENTS").is_none() {
            println!("  (skipping stock clients: set QUORUMSCALE_CLIENTS to the output of tests/clients/build)");
            return Stock { running: None };
        }
        let fleet = Fleet::start(&[]);
        let mut addresses = Vec::new();
        for number in 1..=2 {
            let node = fleet.up(&format!("stock-{number}"), Up::at(cluster.url(number)).key(key)).await;
            addresses.push(node.running().await[0]);
        }
        let daemon = Tailscaled::start().await;
        let up = daemon.up(&cluster.url(replicas), &["--hostname=stock-3", &format!("--authkey={key}")]);
        up.unwrap_or_else(|e| panic!("tailscaled failed to join: {e}"));
        history.events().watchers += 3;
        Stock { running: Some(Running { fleet, daemon, addresses }) }
    }

    /// Checks that the clients still see and reach each other. They keep running, so that the state does not change
    /// while the replicas are compared.
    pub async fn check_connectivity(&self, history: &History) {
        let Some(Running { fleet, daemon, addresses }) = &self.running else { return };
        let started = Instant::now();
        let (one, two) = (fleet.node("stock-1"), fleet.node("stock-2"));
        while let Err(error) = one.get(&format!("http://{}/", addresses[1])).await {
            if started.elapsed() > CONNECT_TIMEOUT {
                return history.report_violation(format!("stock clients cannot reach each other: {error}"));
            }
        }
        let (mut seen, reached) = (Vec::new(), Instant::now());
        while reached.elapsed() < ONLINE_TIMEOUT {
            seen = [one.status().await, two.status().await].into();
            let online = |name: &str| seen.iter().all(|status| shows(status, name));
            let sees = String::from_utf8_lossy(&daemon.tailscale(&["status", "--json"]).stdout).into_owned();
            if online("stock-3") && sees.contains("stock-1") && sees.contains("stock-2") {
                return;
            }
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
        history.report_violation(format!("stock clients do not see each other as online: {seen:?}"));
    }
}

fn shows(status: &serde_json::Value, name: &str) -> bool {
    let peers = status["peers"].as_array().cloned().unwrap_or_default();
    peers.iter().any(|peer| peer["online"] == true && peer.to_string().contains(name))
}
