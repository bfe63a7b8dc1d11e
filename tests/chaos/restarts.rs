//! A stock client that keeps restarting. After each restart it knows only its login URL.

use crate::history::History;
use crate::sandbox::Capabilities;
use crate::support::{Cluster, Tailscaled, eventually};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use tokio::task::JoinHandle;

/// The client's host on the replicas' bridge, and the host number of the virtual IP. No replica gets these numbers.
const HOST: u64 = 120;
const VIRTUAL_HOST: u64 = 121;
const PAUSE: Duration = Duration::from_secs(2);
/// Covers the longest fault and the client's longest backoff.
const RECONNECT_TIMEOUT: Duration = Duration::from_secs(90);

/// Returns the URL with the virtual IP.
pub fn shared_url(cluster: &Cluster) -> String {
    format!("http://{}:8080", cluster.network().peer_address(VIRTUAL_HOST))
}

pub async fn enable_virtual_ip(cluster: &Cluster) {
    cluster.cli(1, &format!("settings set cluster.virtual_ip {}", cluster.network().peer_address(VIRTUAL_HOST)));
    let is_held = || cluster.status(1).is_some_and(|status| status["client_access"]["virtual_ip_holder"].is_u64());
    eventually("a replica holds the virtual IP", RECONNECT_TIMEOUT, is_held).await;
}

pub struct Restarts {
    stop: Arc<AtomicBool>,
    task: JoinHandle<(Tailscaled, Vec<Duration>)>,
}

impl Restarts {
    /// Joins through a virtual IP if the replicas have a bridge, and otherwise through replica 1. Returns `None`
    /// without stock clients.
    pub async fn start(
        cluster: &Cluster,
        capabilities: Capabilities,
        key: &str,
        history: &Arc<History>,
    ) -> Option<Restarts> {
        std::env::var_os("QUORUMSCALE_CLIENTS")?;
        let (client, url) = if capabilities.network {
            enable_virtual_ip(cluster).await;
            cluster.network().attach_host(HOST);
            (Tailscaled::start_in_namespace(cluster.network(), HOST, None).await, shared_url(cluster))
        } else {
            (Tailscaled::start().await, cluster.url(1))
        };
        client.join(&url, "restarting", key, &[]);
        history.events().watchers += 1;
        let stop = Arc::new(AtomicBool::new(false));
        Some(Restarts { task: tokio::spawn(restart_until(stop.clone(), client, history.clone())), stop })
    }

    /// Prints the reconnection times. Returns the client, which must keep running while the replicas are compared.
    pub async fn finish(self) -> Tailscaled {
        self.stop.store(true, Ordering::Relaxed);
        let (client, mut times) = self.task.await.expect("the restarting client does not panic");
        times.sort();
        if let Some(longest) = times.last() {
            let (count, median) = (times.len(), times[times.len() / 2]);
            println!("\nclient restarts: {count}, reconnected after p50 {median:.1?}, longest {longest:.1?}");
        }
        client
    }
}

async fn restart_until(
    stop: Arc<AtomicBool>,
    mut client: Tailscaled,
    history: Arc<History>,
) -> (Tailscaled, Vec<Duration>) {
    let mut times = Vec::new();
    while !stop.load(Ordering::Relaxed) {
        let started = Instant::now();
        client.restart().await;
        while !client.is_connected() {
            if started.elapsed() > RECONNECT_TIMEOUT {
                history.report_violation(format!("a restarted client did not reconnect within {RECONNECT_TIMEOUT:?}"));
                return (client, times);
            }
            tokio::time::sleep(Duration::from_millis(250)).await;
        }
        times.push(started.elapsed());
        tokio::time::sleep(PAUSE).await;
    }
    (client, times)
}
