//! Faults after which a replica still responds to its peers, but cannot do its job.

use super::Tailnet;
use crate::support::eventually;
use crate::traffic::RECOVERY_TIMEOUT;
use crate::verdict;
use std::time::{Duration, Instant};

/// Ten seconds for the handover, and the same again for the virtual IP to move and the clients to retry.
const MAP_LIMIT: Duration = Duration::from_secs(20);
const OPEN_POLICY: &str =
    r#"{"grants": [{"src": ["*"], "dst": ["*"], "ip": ["*"]}, {"src": ["*"], "dst": ["svc:echo"], "ip": ["*"]}]}"#;

impl Tailnet {
    /// Keeps a large change from the holder of the virtual IP, which has the clients' streams.
    pub async fn drop_large_packets(&self) -> Result<(), String> {
        let cluster = &self.cluster;
        let holder = cluster.status(1).and_then(|status| status["client_access"]["virtual_ip_holder"].as_u64());
        let victim = holder.ok_or("no replica holds the virtual IP")?;
        let leader = victim % 3 + 1;
        let transfer = || cluster.run(leader, &["cluster", "transfer-leader", &leader.to_string()]).status.success();
        eventually("the holder is a follower", RECOVERY_TIMEOUT, transfer).await;

        cluster.network().drop_large_packets(victim);
        cluster.set_large_policy(leader, OPEN_POLICY);
        let changed = Instant::now();
        self.deliver_change(leader).await;
        if changed.elapsed() > MAP_LIMIT {
            return Err(format!("a change took {:.1?} to reach the clients", changed.elapsed()));
        }
        cluster.tolerates(leader, 0).await;
        Ok(())
    }

    /// Makes a follower's syncs hang, and then kills the other follower.
    pub async fn hang_syncs(&mut self, leader: u64) -> Result<(), String> {
        let (victim, other) = (leader % 3 + 1, (leader + 1) % 3 + 1);
        self.cluster.failing_disk(victim).hang();
        self.cluster.create_user(leader, &format!("user{}", rand::random::<u32>()));
        self.cluster.tolerates(leader, 0).await;
        self.deliver_change(leader).await;

        self.cluster.kill(other);
        // This write cannot succeed. It gives the leader an entry to wait for.
        self.cluster.run(leader, &["apikeys", "create"]);
        eventually("the health check fails", RECOVERY_TIMEOUT, || !self.cluster.passes_health_check(leader)).await;
        let result = self.hold(0).await;
        self.cluster.failing_disk(victim).heal();
        result
    }

    pub async fn keep_only_peer_port(&self, leader: u64) -> Result<(), String> {
        self.cluster.network().keep_only_peer_port(leader);
        self.cluster.replaces_leader(leader).await;
        self.deliver_change(leader % 3 + 1).await;
        verdict::join(&self.cluster, &self.url, &self.key).await.map(drop)
    }
}
