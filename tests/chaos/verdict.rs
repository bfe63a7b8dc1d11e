//! Checks that "healthy" in `cluster status` is true.

use crate::support::{Cluster, Tailscaled};

/// The host on which new clients join.
const HOST: u64 = 125;

/// Joins with a new stock client.
pub async fn join(cluster: &Cluster, url: &str, key: &str) -> Result<Tailscaled, String> {
    cluster.network().attach(HOST)?;
    cluster.network().shell(HOST, "ip link set clients down");
    cluster.network().route_to_replicas(HOST);
    let mut runner = cluster.network().command(HOST);
    runner.env("SSL_CERT_FILE", cluster.dir().join("tls.crt"));
    let client = Tailscaled::start_through(runner).await;
    let joined = client.up(url, &["--hostname=newcomer", &format!("--authkey={key}")]);
    joined.map(|_| client).map_err(|error| format!("a new client cannot join through {url}: {error}"))
}

/// Waits until no replica has a problem. The status also says `UNSTABLE` for minutes after several leaders were killed.
pub async fn wait_until_healthy(cluster: &Cluster, replicas: u64) {
    for id in 1..=replicas {
        cluster.status_contains(id, &format!(": {replicas} of {replicas} replicas, leader"), true).await;
    }
    cluster.status_contains(1, &format!("tolerates {} failure", replicas / 2), true).await;
}

/// Waits until the cluster reports that it is healthy. A new client must then be able to join, and writes must work
/// without any one replica.
pub async fn check(cluster: &mut Cluster, replicas: u64, url: &str, key: &str) -> Result<(), String> {
    wait_until_healthy(cluster, replicas).await;
    join(cluster, url, key).await?;
    for id in 1..=replicas {
        cluster.stop(id).await;
        let write = cluster.run(id % replicas + 1, &["apikeys", "create"]);
        cluster.start_replica(id);
        if !write.status.success() {
            return Err(format!("status was healthy, but a write failed without replica {id}: {write:?}"));
        }
        wait_until_healthy(cluster, replicas).await;
    }
    Ok(())
}
