//! Runs several replicas in one process, with real sockets, TLS and disks.

use crate::{Cluster, ClusterStatus, Options, StartError, WriteContext, WriteError};
use quorumscale_state::testing::replica;
use quorumscale_state::{Allocation, Command, Replica as Record, ReplicaId, Settings};
use std::path::PathBuf;
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// The timeout for conditions that have no guaranteed deadline. Only a hung test takes this long.
pub const TIMEOUT: Duration = Duration::from_secs(60);

pub fn settings() -> Settings {
    Settings {
        prefix_v4: Some("100.64.0.0/10".parse().unwrap()),
        prefix_v6: Some("fd7a:115c:a1e0::/48".parse().unwrap()),
        allocation: Allocation::Sequential,
        base_domain: "tailnet.internal".into(),
        node_expiry: Duration::ZERO,
        ephemeral_timeout: Duration::from_secs(1800),
    }
}

/// Replicas with IDs starting at 1. Each has its own directory and port.
pub struct TestReplicas {
    pub dir: TempDir,
    pub addresses: Vec<String>,
    pub voters: u64,
    pub running: Vec<Option<Cluster>>,
}

impl TestReplicas {
    pub fn new(count: u64, voters: u64) -> Self {
        super::survive_fatal_errors();
        // Use a random loopback address, so that no other process takes a stopped replica's port.
        let host = std::net::Ipv4Addr::new(127, rand::random_range(1..255), rand::random(), rand::random_range(1..255));
        let sockets: Vec<_> = (0..count).map(|_| std::net::TcpListener::bind((host, 0)).unwrap()).collect();
        let addresses = sockets.iter().map(|s| s.local_addr().unwrap().to_string()).collect();
        let running = (0..count).map(|_| None).collect();
        Self { dir: tempfile::tempdir().unwrap(), addresses, voters, running }
    }

    pub async fn three() -> Self {
        let mut replicas = Self::new(3, 3);
        replicas.start_all(&[1, 2, 3]).await;
        replicas.wait_until_ready().await;
        replicas
    }

    /// Starts three replicas with changed options.
    pub async fn three_with(change: impl Fn(&mut Options)) -> Self {
        let mut replicas = Self::new(3, 3);
        let started = [1, 2, 3].map(|id| {
            let mut options = replicas.options(id);
            change(&mut options);
            Cluster::start(options)
        });
        replicas.running = futures::future::join_all(started).await.into_iter().map(|c| Some(c.unwrap())).collect();
        replicas.wait_until_ready().await;
        replicas
    }

    /// Writes each replica's record, as a server does when it starts.
    pub async fn announce(&self) {
        for id in [1, 2, 3] {
            let up = record(id, self.at(id).incarnation(), "test", quorumscale_state::COMMAND_FORMAT);
            self.at(id).write(up).await.unwrap();
        }
    }

    /// Waits until three replicas have a quorum and keys. On a slow host, startup can finish before they do.
    async fn wait_until_ready(&self) {
        let ready = |id: &u64| *self.at(*id).quorum().borrow() && self.at(*id).noise_key().is_some();
        eventually("all replicas have a quorum and keys", || [1, 2, 3].iter().all(ready)).await;
    }

    pub fn address(&self, id: u64) -> String {
        self.addresses[usize::try_from(id).unwrap() - 1].clone()
    }

    pub fn secret_path(&self) -> PathBuf {
        self.dir.path().join("secret")
    }

    pub fn data_dir(&self, id: u64) -> PathBuf {
        self.dir.path().join(format!("node{id}"))
    }

    pub fn options(&self, id: u64) -> Options {
        Options {
            listen_addr: Some(self.address(id).parse().unwrap()),
            advertise_addr: self.address(id),
            peers: (1..=self.voters).map(|id| (ReplicaId(id), self.address(id))).collect(),
            secret_path: self.secret_path(),
            // Long enough for a busy machine.
            heartbeat_interval: Duration::from_millis(200),
            election_timeout: Duration::from_millis(600)..Duration::from_millis(1000),
            snapshot_every: 50,
            keep_log: 5,
            compare_every: Duration::from_millis(300),
            disk_reserve: 100 << 20,
            ..Options::for_tests(ReplicaId(id), self.data_dir(id), settings())
        }
    }

    pub async fn try_start(&self, options: Options) -> Result<Cluster, StartError> {
        Cluster::start(options).await
    }

    pub async fn start_all(&mut self, ids: &[u64]) {
        let started = ids.iter().map(async |id| (*id, self.try_start(self.options(*id)).await.unwrap()));
        let started = futures::future::join_all(started).await;
        for (id, cluster) in started {
            self.running[usize::try_from(id).unwrap() - 1] = Some(cluster);
        }
    }

    pub fn at(&self, id: u64) -> &Cluster {
        self.running[usize::try_from(id).unwrap() - 1].as_ref().unwrap()
    }

    pub async fn stop(&mut self, id: u64) {
        self.running[usize::try_from(id).unwrap() - 1].take().unwrap().shutdown().await;
    }

    pub async fn stop_all(mut self) {
        let running: Vec<Cluster> = self.running.drain(..).flatten().collect();
        futures::future::join_all(running.into_iter().map(Cluster::shutdown)).await;
    }

    /// Waits until one of these replicas is the leader, and returns it.
    pub async fn leader_of(&self, ids: &[u64]) -> u64 {
        let find = || ids.iter().copied().find(|id| self.at(*id).is_leader() && *self.at(*id).quorum().borrow());
        let mut found = None;
        eventually("a leader is elected", || {
            found = find();
            found.is_some()
        })
        .await;
        found.unwrap()
    }

    /// Polls a replica's status until `condition` returns true or the timeout expires, and returns the last status. One
    /// call may not be enough, because the status omits replicas that take over a second to respond.
    pub async fn status_when(&self, id: u64, condition: impl Fn(&ClusterStatus) -> bool) -> ClusterStatus {
        let started_at = Instant::now();
        loop {
            let status = self.at(id).status().await;
            if condition(&status) || started_at.elapsed() > TIMEOUT {
                return status;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
}

pub async fn eventually(description: &str, mut condition: impl FnMut() -> bool) {
    let started_at = Instant::now();
    while !condition() {
        assert!(started_at.elapsed() < TIMEOUT, "timed out waiting until {description}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

pub fn user(name: &str) -> Command {
    Command::CreateUser {
        name: name.into(),
        display_name: String::new(),
        email: String::new(),
        profile_pic_url: String::new(),
    }
}

/// Creates a user, retrying with an idempotency key so that an earlier success is recognized.
pub async fn create(cluster: &Cluster, name: &str) {
    let started_at = Instant::now();
    loop {
        match cluster
            .submit(WriteContext { idempotency_key: Some(format!("key-{name}")), origin: None }, user(name))
            .await
        {
            Ok(_) => return,
            Err(WriteError::Unavailable(_)) if started_at.elapsed() < TIMEOUT => {}
            Err(error) => panic!("{name}: {error}"),
        }
    }
}

/// Returns the command with which a replica announces itself.
pub fn record(id: u64, incarnation: u64, version: &str, command_format: u32) -> Command {
    Command::ReplicaUp(Record { version: version.into(), command_format, ..replica(id, incarnation) })
}
