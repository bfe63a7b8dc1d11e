//! Resets the connections that a dead holder of the virtual IP leaves behind.
//!
//! An idle client sends nothing that the next holder could reject. The other replicas therefore keep a list of the
//! holder's connections, and the successor prompts each client.

use super::host::{self, Listener};
use super::{IDLE_INTERVAL, RENEW_INTERVAL};
use quorumscale_cluster::Cluster;
use quorumscale_cluster::calls::Call;
use quorumscale_state::LeasePhase;
use quorumscale_util::boxed;
use serde::{Deserialize, Serialize};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use tokio::time::sleep;

/// Lengthens the pause between two copies of the list, so that their cost doesn't grow with the fleet.
const PAUSE_PER_CLIENT: Duration = Duration::from_micros(200);
/// Keeps the list within the size limit of a message.
const MAX_CLIENTS: usize = 50_000;
/// A prompt can get lost, and Linux answers at most two per second.
const PROMPTS: usize = 4;
const PROMPT_INTERVAL: Duration = Duration::from_millis(600);

/// Lists the clients that are connected to an address.
#[derive(Serialize, Deserialize)]
struct ListClients(IpAddr);

impl Call for ListClients {
    const NAME: &str = "virtual-ip-clients";
    type Response = Vec<SocketAddr>;
}

/// Runs until the future is dropped.
pub(super) async fn run(cluster: &Cluster, listener: Listener) {
    cluster.serve_call(move |ListClients(address)| {
        let clients = host::clients_of(SocketAddr::new(address, listener.port())).ok()?;
        Some(clients.into_iter().take(MAX_CLIENTS).collect())
    });
    let (mut clients, mut listed_at) = (Vec::new(), None);
    loop {
        let (lease, index) = (cluster.view().virtual_ip_lease().cloned(), cluster.view().index());
        let interval = if lease.is_some() { RENEW_INTERVAL } else { IDLE_INTERVAL };
        match lease.filter(|lease| lease.phase == LeasePhase::Held) {
            Some(lease) if lease.holder.replica == cluster.id() && !clients.is_empty() => {
                prompt(SocketAddr::new(lease.address, listener.port()), std::mem::take(&mut clients)).await;
            }
            // Every new stream or login is a write.
            Some(lease) if lease.holder.replica != cluster.id() && listed_at != Some(index) => {
                if let Ok(current) = cluster.call(lease.holder.replica, &ListClients(lease.address)).await {
                    (clients, listed_at) = (current, Some(index));
                    sleep((PAUSE_PER_CLIENT * clients.len() as u32).min(super::TAKEOVER_DELAY)).await;
                }
            }
            _ => {}
        }
        cluster.metronome().tick(interval).await;
    }
}

async fn prompt(local: SocketAddr, clients: Vec<SocketAddr>) {
    for _ in 0..PROMPTS {
        let clients = clients.clone();
        if let Ok(Err(error)) = boxed::spawn_blocking(move || host::tickle(local, &clients)).await {
            return tracing::warn!(%error, "cannot reset the previous holder's connections; clients reconnect after a timeout");
        }
        sleep(PROMPT_INTERVAL).await;
    }
}
