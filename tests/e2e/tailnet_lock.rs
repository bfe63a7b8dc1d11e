//! Stock clients use tailnet lock.

mod commands;
mod faults;
mod large;
mod logins;

use crate::support::{Cluster, MapStream, Settings, Tailscaled};
use serde_json::Value;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(120);

/// A cluster with the user alice. Client `n` runs on host `10 + n`.
struct Tailnet {
    cluster: Cluster,
    replicas: u64,
    /// A reusable auth key.
    key: String,
}

impl Tailnet {
    async fn start(replicas: u64) -> Self {
        let cluster = Cluster::start_with(replicas, Settings { network: true, ..Settings::default() }).await;
        cluster.create_user(1, "alice");
        Self { key: cluster.cli(1, "preauthkeys create --user 1 --reusable"), cluster, replicas }
    }

    async fn join(&self, n: u64) -> Tailscaled {
        self.join_with(n, &self.key).await
    }

    async fn join_with(&self, n: u64, key: &str) -> Tailscaled {
        self.cluster.lock_client(10 + n, n % self.replicas + 1, &format!("node-{n}"), key).await
    }

    /// Starts a client that can reach only one replica's control port, whatever its dial plan lists.
    async fn join_pinned(&self, n: u64, replica: u64) -> Tailscaled {
        let (network, address) = (self.cluster.network(), self.cluster.address(replica));
        network.attach_host(10 + n);
        network.shell(10 + n, &format!("iptables -w -A OUTPUT ! -d {address} -p tcp --dport 8080 -j DROP"));
        let client = Tailscaled::start_in_namespace(network, 10 + n, None).await;
        client.join(&self.cluster.url(replica), &format!("node-{n}"), &self.key, &[]);
        client
    }
}

/// Skips to the next message that has a field, and returns that field.
async fn next_field(stream: &mut MapStream, pointer: &str) -> Value {
    let found = async {
        loop {
            if let Some(value) = stream.next().await.expect("a message").pointer(pointer) {
                return value.clone();
            }
        }
    };
    tokio::time::timeout(TIMEOUT, found).await.unwrap_or_else(|_| panic!("no message has {pointer}"))
}
