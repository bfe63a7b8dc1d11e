//! The fault of each drill. Stopped replicas and firewall rules are left for the caller to undo.

use super::Tailnet;
use crate::support::eventually;
use crate::traffic::RECOVERY_TIMEOUT;
use crate::verdict;
use std::time::Duration;

const HOUR: i64 = 3600;
const YEAR: i64 = 365 * 24 * HOUR;

#[derive(Clone, Copy)]
pub enum Drill {
    Kill,
    Stop,
    Freeze,
    PowerLoss,
    KillMajority,
    RebootDuringOutage,
    RollingRestart,
    PartialPartition,
    BlockRelay,
    BlockClientPort,
    BlockProbes,
    MtuBlackHole,
    HangingSyncs,
    OnlyPeerPort,
    FollowerClock,
    MajorityClock(i64),
    OldDisk,
    Clone,
    NewAddresses,
    Https,
}

/// Each drill's name and number of runs. With three runs, every client's home relay and control connection is hit.
/// The last two drills change the configuration for good.
pub const DRILLS: [(&str, Drill, u64); 21] = [
    ("a relay's process is killed", Drill::Kill, 3),
    ("a relay's process is stopped", Drill::Stop, 3),
    ("a relay's process hangs", Drill::Freeze, 3),
    ("a relay's host loses power", Drill::PowerLoss, 3),
    ("two replicas are killed", Drill::KillMajority, 3),
    ("a client reboots without a quorum", Drill::RebootDuringOutage, 1),
    ("all replicas restart in turn", Drill::RollingRestart, 1),
    ("a link between relays fails", Drill::PartialPartition, 1),
    ("a relay's port is blocked", Drill::BlockRelay, 1),
    ("the virtual IP's port is blocked", Drill::BlockClientPort, 1),
    ("all probes are blocked", Drill::BlockProbes, 1),
    ("a follower loses large packets", Drill::MtuBlackHole, 1),
    ("a follower's syncs hang", Drill::HangingSyncs, 1),
    ("the leader has only its peer port", Drill::OnlyPeerPort, 1),
    ("one clock is a year ahead", Drill::FollowerClock, 1),
    ("two clocks are two hours ahead", Drill::MajorityClock(2 * HOUR), 1),
    ("two clocks are a year ahead", Drill::MajorityClock(YEAR), 1),
    ("a disk is reverted", Drill::OldDisk, 1),
    ("a node is cloned", Drill::Clone, 1),
    ("all replicas get new addresses", Drill::NewAddresses, 1),
    ("server_url moves to HTTPS", Drill::Https, 1),
];

impl Tailnet {
    pub async fn inject(&mut self, drill: Drill, victim: u64) -> Result<(), String> {
        let cluster = &mut self.cluster;
        let (leader, other) = (cluster.leader(1).await, victim % 3 + 1);
        let follower = leader % 3 + 1;
        match drill {
            Drill::Kill => cluster.kill(victim),
            Drill::Stop => cluster.stop(victim).await,
            Drill::Freeze => {
                cluster.freeze(victim);
                let result = self.hold(8).await;
                self.cluster.thaw(victim);
                return result;
            }
            Drill::PowerLoss => {
                cluster.network().isolate(victim);
                cluster.kill(victim);
            }
            Drill::KillMajority | Drill::RebootDuringOutage => {
                [victim, other].into_iter().for_each(|id| cluster.kill(id));
                if matches!(drill, Drill::RebootDuringOutage) {
                    self.hold(7).await?;
                    self.traffic.clients[0].restart().await;
                }
            }
            Drill::RollingRestart => return self.restart_each(|_, _| {}).await,
            Drill::PartialPartition => cluster.network().partition(leader, follower),
            Drill::BlockRelay => {
                cluster.network().shell(victim, "iptables -w -A INPUT -p tcp --dport 8443 -j DROP");
                cluster.status_contains(other, &format!("replica {victim}: its relay was withdrawn"), true).await;
            }
            Drill::BlockClientPort => return self.block_client_port().await,
            Drill::BlockProbes => self.block_probes().await?,
            Drill::MtuBlackHole => self.drop_large_packets().await?,
            Drill::HangingSyncs => return self.hang_syncs(leader).await,
            Drill::OnlyPeerPort => self.keep_only_peer_port(leader).await?,
            Drill::FollowerClock => {
                cluster.set_clock(follower, YEAR);
                // The clients receive a map with the follower's time.
                self.wait_until_connected().await;
                let result = self.hold(10).await;
                self.cluster.set_clock(follower, 0);
                return result;
            }
            Drill::MajorityClock(seconds) => return self.jump_clocks([leader, follower], seconds).await,
            Drill::OldDisk => cluster.revert_disk(follower).await,
            Drill::Clone => {
                let original = verdict::join(cluster, &self.url, &self.key).await?;
                let _copy = original.start_clone().await;
                cluster.status_contains(1, "share the identity of newcomer", true).await;
            }
            Drill::NewAddresses => self.move_replicas().await,
            Drill::Https => return self.move_to_https().await,
        }
        self.hold(8).await
    }

    async fn restart_each(&mut self, reconfigure: impl Fn(&crate::support::Cluster, u64)) -> Result<(), String> {
        for id in 1..=3 {
            self.cluster.stop(id).await;
            reconfigure(&self.cluster, id);
            self.cluster.start_replica(id);
            verdict::wait_until_healthy(&self.cluster, 3).await;
            self.hold(0).await?;
        }
        Ok(())
    }

    async fn block_client_port(&self) -> Result<(), String> {
        let holder = || self.cluster.status(1)?["client_access"]["virtual_ip_holder"].as_u64();
        let blocked = holder().ok_or("no replica holds the virtual IP")?;
        self.cluster.network().shell(blocked, "iptables -w -A INPUT -p tcp --dport 8080 -j DROP");
        eventually("the virtual IP moves", RECOVERY_TIMEOUT, || holder().is_some_and(|id| id != blocked)).await;
        self.cluster.status_contains(1, "DEGRADED", true).await;
        verdict::join(&self.cluster, &self.url, &self.key).await.map(drop)
    }

    /// Imitates NAT without hairpinning.
    async fn block_probes(&self) -> Result<(), String> {
        for id in 1..=3 {
            self.cluster
                .network()
                .shell(id, "for port in 8080 8443; do iptables -w -A OUTPUT -p tcp --dport $port -j DROP; done");
        }
        self.cluster.status_contains(1, "no replica can reach another's client port", true).await;
        let status = self.cluster.status_text(1);
        if status.starts_with("healthy") { Ok(()) } else { Err(format!("a replica was withdrawn:\n{status}")) }
    }

    async fn jump_clocks(&self, replicas: [u64; 2], seconds: i64) -> Result<(), String> {
        let corrections =
            || self.cluster.cli(1, "cluster events --limit 1000 -o json").matches("clock-corrected").count();
        let before = corrections();
        replicas.into_iter().for_each(|id| self.cluster.set_clock(id, seconds));
        tokio::time::sleep(Duration::from_secs(10)).await;
        replicas.into_iter().for_each(|id| self.cluster.set_clock(id, 0));
        eventually("cluster time is corrected", RECOVERY_TIMEOUT, || corrections() > before).await;
        self.hold(0).await
    }

    async fn move_replicas(&mut self) {
        const OFFSET: u64 = 50;
        let cluster = &mut self.cluster;
        (1..=3).for_each(|id| cluster.kill(id));
        for id in 1..=3 {
            let address = |id| cluster.network().peer_address(id);
            cluster.network().shell(id, &format!("ip addr add {}/24 dev peers", address(id + OFFSET)));
            // A replica's own address is also in `listen_addr` and `advertise_addr`.
            for peer in [1, 2, 3, id, id] {
                cluster.reconfigure(
                    id,
                    &format!("{}:7946", address(peer)),
                    &format!("{}:7946", address(peer + OFFSET)),
                );
            }
            cluster.start_replica(id);
        }
        for id in 1..=3 {
            cluster.status_contains(1, &cluster.peer_address(id), false).await;
        }
    }

    async fn move_to_https(&mut self) -> Result<(), String> {
        let host = self.url.trim_start_matches("http://").trim_end_matches(":8080").to_owned();
        let old = std::mem::replace(&mut self.url, format!("https://{host}"));
        let config = format!("{}server_url: {}", self.cluster.certificate(&[host]).1, self.url);
        let reconfigure = |cluster: &crate::support::Cluster, id| {
            cluster.reconfigure(id, &format!("server_url: {old}"), &config);
            cluster.reconfigure(id, "0.0.0.0:8080", "0.0.0.0:443");
        };
        self.restart_each(reconfigure).await?;
        self.cluster.status_contains(1, &format!("{old} is still used by direct-a, direct-b"), true).await;
        Ok(())
    }
}
