//! A cluster of server processes on this machine.

use super::disk::Disk;
use super::distance::{Distance, Distances};
use super::failing_disk::FailingDisk;
use super::http::request;
use super::network::Network;
use super::replica::Replica;
use super::wait::{eventually, eventually_some};
use serde_json::Value;
use std::net::Ipv4Addr;
use std::process::{Command, Output};
use std::time::Duration;
use tempfile::TempDir;

/// How long to wait for a cluster to become healthy.
const HEALTHY_TIMEOUT: Duration = Duration::from_secs(60);

/// Allows time for a graceful shutdown, which transfers leadership and drains clients.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);

/// Options for a test cluster.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    /// Extra configuration for every replica. `ADDRESS` is replaced with the replica's address.
    pub config: String,
    /// The initial contents of each replica's `policy.hujson`. The file is used only if `config` refers to it.
    pub policy: String,
    /// Environment variables for every replica. They override the configuration file.
    pub environment: Vec<(String, String)>,
    /// Extra lines for the `cluster:` section, indented by two spaces.
    pub cluster_config: String,
    /// Runs each replica in a separate network namespace. Requires root. See [`Network`].
    pub network: bool,
    /// The initial distance between the replicas: see [`Distances`]. Cannot be combined with `network`.
    pub distance: Option<Distance>,
    /// Stores each replica's data on a separate small disk. Requires root. See [`super::Disk`].
    pub disks: bool,
    /// Gives each replica an adjustable clock. Requires libfaketime.
    pub clocks: bool,
    /// Enables injecting write and sync errors. See [`FailingDisk`].
    pub failing_disks: bool,
    /// Disables verification of the relay's certificate, because Tailscale's Rust client cannot pin one.
    pub insecure_relay: bool,
    /// Configures each replica with Headscale's example values plus a `cluster:` section.
    pub headscale_example: bool,
    /// The binary of an earlier release, which replicas run until [`Cluster::upgrade`].
    pub release: Option<std::path::PathBuf>,
}

impl Settings {
    /// Returns the port at which replicas connect to each other.
    pub(super) fn advertised_port(&self) -> u16 {
        if self.distance.is_some() { super::distance::PORT } else { 7946 }
    }
}

pub struct Cluster {
    replicas: Vec<Replica>,
    /// The IDs and peer addresses of the initial members.
    initial_members: Vec<(u64, Ipv4Addr)>,
    /// The middle two octets of the replicas' addresses when they run on loopback.
    loopback: [u8; 2],
    secret: String,
    settings: Settings,
    // Declared after `replicas` so that the replicas are dropped first.
    network: Option<Network>,
    distances: Option<Distances>,
    dir: TempDir,
}

impl Cluster {
    /// Starts `size` replicas on loopback addresses that no other test uses, and waits until they are healthy.
    pub async fn start(size: u64) -> Cluster {
        Self::start_with(size, Settings::default()).await
    }

    pub async fn start_with(size: u64, settings: Settings) -> Cluster {
        raise_file_limit();
        let network = settings.network.then(Network::require);
        assert!(!settings.network || settings.distance.is_none(), "the delaying proxies only work on loopback");
        let loopback = free_network();
        let mut cluster = Cluster {
            replicas: Vec::new(),
            initial_members: (1..=size).map(|id| (id, addresses(network.as_ref(), loopback, id).1)).collect(),
            loopback,
            network,
            distances: settings.distance.map(Distances::new),
            secret: hex::encode(rand::random::<[u8; 32]>()),
            settings,
            dir: tempfile::Builder::new().prefix("quorumscale-").tempdir().expect("a directory"),
        };
        for id in 1..=size {
            cluster.create_replica(id);
            cluster.start_replica(id);
        }
        cluster.healthy().await;
        // A replica that fails before its first report would keep everyone out.
        let has_formed = |id: u64| cluster.get(id, "/api/v1/cluster").is_some_and(|status| status["forming"].is_null());
        eventually("the cluster has formed", HEALTHY_TIMEOUT, || (1..=size).all(has_formed)).await;
        // Replicas discover their identity provider in the background, and refuse logins until then.
        if cluster.settings.config.contains("oidc:\n  issuer:") {
            let has_tried = || (1..=size).all(|id| cluster.log(id).contains("OIDC discovery"));
            eventually("the replicas try to discover the provider", HEALTHY_TIMEOUT, has_tried).await;
        }
        cluster
    }

    /// Starts another replica and waits until its peer port is open. It is not a member until `cluster add` is run.
    pub async fn start_spare(&mut self) -> u64 {
        let id = self.create_spare();
        self.start_replica(id);
        self.wait_until_listening(id).await;
        id
    }

    /// Configures another replica without starting it, and returns its ID.
    pub fn create_spare(&mut self) -> u64 {
        let id = self.replicas.len() as u64 + 1;
        self.create_replica(id);
        id
    }

    /// Makes the replicas that are created from now on run this build.
    pub fn create_with_this_release(&mut self) {
        self.settings.release = None;
    }

    fn create_replica(&mut self, id: u64) {
        let (address, peer) = addresses(self.network.as_ref(), self.loopback, id);
        let mut replica = Replica::new(id, address, peer, self.dir.path().join(format!("node{id}")));
        replica.configure(&self.initial_members, &self.secret, &self.settings);
        if let Some(network) = &self.network {
            network.attach(id).unwrap_or_else(|e| panic!("failed to set up the network for replica {id}: {e}"));
            replica.runner = Some(network.command(id));
        }
        if let Some(distances) = &self.distances {
            distances.add(id, peer);
        }
        if self.settings.disks {
            replica.mount_disk().unwrap_or_else(|e| panic!("failed to mount a disk for replica {id}: {e}"));
        }
        replica.release = self.settings.release.clone();
        replica.fake_clock = self.settings.clocks;
        if self.settings.failing_disks {
            replica.failing_disk = Some(FailingDisk::new(&replica.dir, &replica.dir.join("data")));
        }
        self.replicas.push(replica);
    }

    fn replica(&self, id: u64) -> &Replica {
        &self.replicas[id as usize - 1]
    }

    fn replica_mut(&mut self, id: u64) -> &mut Replica {
        &mut self.replicas[id as usize - 1]
    }

    /// Returns the URL at which a replica serves clients and the API.
    pub fn url(&self, id: u64) -> String {
        self.replica(id).url()
    }

    pub fn address(&self, id: u64) -> Ipv4Addr {
        self.replica(id).address
    }

    /// Returns the client address of a replica, which need not exist yet.
    pub fn address_of(&self, id: u64) -> Ipv4Addr {
        addresses(self.network.as_ref(), self.loopback, id).0
    }

    /// Returns the address that a replica advertises to its peers.
    pub fn peer_address(&self, id: u64) -> String {
        format!("{}:{}", self.replica(id).peer, self.settings.advertised_port())
    }

    /// Returns the proxies between the replicas. Requires [`Settings::distance`].
    pub fn distances(&self) -> &Distances {
        self.distances.as_ref().expect("`Settings::distance` is set")
    }

    /// Returns the network, for injecting faults. Requires [`Settings::network`].
    pub fn network(&self) -> &Network {
        self.network.as_ref().expect("`Settings::network` is enabled")
    }

    /// Returns a replica's disk. Requires [`Settings::disks`].
    pub fn disk(&self, id: u64) -> &Disk {
        self.replica(id).disk()
    }

    /// Returns a replica's I/O error injector. Requires [`Settings::failing_disks`].
    pub fn failing_disk(&self, id: u64) -> &FailingDisk {
        self.replica(id).failing_disk.as_ref().expect("`Settings::failing_disks` is enabled")
    }

    /// Sets a replica's clock offset in seconds. Requires [`Settings::clocks`].
    pub fn set_clock(&self, id: u64, offset: i64) {
        self.replica(id).set_clock(offset);
    }

    pub fn dir(&self) -> &std::path::Path {
        self.dir.path()
    }

    // ---- Processes ----

    pub fn start_replica(&mut self, id: u64) {
        self.replica_mut(id).start();
        if let Some(distances) = &self.distances {
            distances.started(id, self.replica(id).process_id());
        }
    }

    /// Restarts a replica with the binary under test, and waits until the cluster is healthy.
    pub async fn upgrade(&mut self, id: u64) {
        self.stop(id).await;
        self.start_this_release(id);
        self.healthy().await;
    }

    /// Starts a stopped replica with this build.
    pub fn start_this_release(&mut self, id: u64) {
        self.replica_mut(id).release = None;
        self.start_replica(id);
    }

    /// Restarts a replica with an earlier release.
    pub async fn downgrade(&mut self, id: u64, release: &std::path::Path) {
        self.stop(id).await;
        self.replica_mut(id).release = Some(release.into());
        self.start_replica(id);
        self.healthy().await;
    }

    /// Kills a replica with SIGKILL.
    pub fn kill(&mut self, id: u64) {
        self.replica_mut(id).kill();
    }

    /// Stops a replica as `systemctl stop` does, without waiting for its turn, and waits for it to exit.
    pub async fn stop(&mut self, id: u64) {
        let mut process = self.replica_mut(id).take();
        process.signal("INT");
        eventually(&format!("replica {id} stops on SIGINT"), STOP_TIMEOUT, || process.exit_status().is_some()).await;
        let status = process.exit_status();
        assert!(
            status.is_some_and(|s| s.success()),
            "replica {id} did not exit cleanly: {status:?}\n{}",
            process.output()
        );
    }

    /// Waits for a replica to exit with status 1, and returns its log.
    pub async fn wait_for_failure(&mut self, id: u64) -> String {
        let mut process = self.replica_mut(id).take();
        eventually(&format!("replica {id} exits"), HEALTHY_TIMEOUT, || process.exit_status().is_some()).await;
        assert_eq!(process.exit_status().and_then(|status| status.code()), Some(1), "{}", process.output());
        process.output()
    }

    /// Edits a replica's configuration file. The change takes effect at the next start.
    pub fn reconfigure(&self, id: u64, from: &str, to: &str) {
        let path = self.replica(id).config();
        let text = std::fs::read_to_string(&path).expect("the configuration is readable");
        assert!(text.contains(from), "{from:?} not found in {text}");
        std::fs::write(path, text.replacen(from, to, 1)).expect("the configuration is writable");
    }

    /// Returns a replica's working directory.
    pub fn replica_dir(&self, id: u64) -> std::path::PathBuf {
        self.replica(id).dir.clone()
    }

    /// Sends a signal, such as `TERM`, without waiting for its effect.
    pub fn signal(&mut self, id: u64, name: &str) {
        self.replica_mut(id).process().signal(name);
    }

    /// Returns the process id of the running replica.
    pub fn pid(&mut self, id: u64) -> u32 {
        self.replica_mut(id).process().id()
    }

    /// Sets how many files the running replica may have open.
    pub fn limit_open_files(&mut self, id: u64, files: u32) {
        let pid = self.pid(id).to_string();
        let set = std::process::Command::new("prlimit").args(["--pid", &pid, &format!("--nofile={files}:")]).status();
        assert!(set.is_ok_and(|status| status.success()), "prlimit failed to set the limit to {files}");
    }

    /// Returns true if a replica's process has exited.
    pub fn has_exited(&mut self, id: u64) -> bool {
        self.replica_mut(id).process().exit_status().is_some()
    }

    /// Marks a replica as stopped if its process has exited, and returns true in that case.
    pub fn reap_if_exited(&mut self, id: u64) -> bool {
        let replica = self.replica_mut(id);
        let exited = replica.is_running() && replica.process().exit_status().is_some();
        if exited {
            replica.take();
        }
        exited
    }

    pub fn is_running(&self, id: u64) -> bool {
        self.replica(id).is_running()
    }

    /// Returns a replica's complete log.
    pub fn log(&self, id: u64) -> String {
        self.replica(id).log()
    }

    /// Suspends a replica with SIGSTOP. Its sockets stay open but unresponsive.
    pub fn freeze(&mut self, id: u64) {
        self.replica_mut(id).process().signal("STOP");
    }

    pub fn thaw(&mut self, id: u64) {
        self.replica_mut(id).process().signal("CONT");
    }

    // ---- Command line ----

    /// Runs a CLI command against replica `id`'s Unix socket.
    pub fn run(&self, id: u64, arguments: &[&str]) -> Output {
        self.command(id, arguments).output().expect("the binary runs")
    }

    pub fn command(&self, id: u64, arguments: &[&str]) -> Command {
        let config = self.replica(id).config();
        let mut command = Replica::command(&self.dir.path().join(format!("node{id}")));
        command.arg("-c").arg(config).args(arguments);
        command
    }

    /// Removes the extra environment variables from replicas that start later.
    pub fn clear_environment(&mut self) {
        self.replicas.iter_mut().for_each(|replica| replica.environment.clear());
    }

    /// Runs a CLI command without a configuration file.
    pub fn run_without_config(&self, environment: &[(&str, &str)], arguments: &[&str]) -> Output {
        let mut command = Replica::command(self.dir.path());
        command.envs(environment.iter().copied()).args(arguments);
        command.output().expect("the binary runs")
    }

    /// Runs a command that must succeed, and returns its output without trailing newlines.
    #[track_caller]
    pub fn ok(&self, id: u64, arguments: &[&str]) -> String {
        // Outlast the server's own retries, since a write may be lost when the leader fails.
        let result = self.command(id, arguments).env("HEADSCALE_CLI_TIMEOUT", "30s").output();
        let output = result.expect("the binary runs");
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{arguments:?} failed on replica {id}:\n{stderr}\n{}", self.log_tails());
        String::from_utf8_lossy(&output.stdout).trim_end_matches('\n').into()
    }

    /// Runs a command that must exit with status 1 and print nothing to stdout, and returns its stderr.
    #[track_caller]
    pub fn fails(&self, id: u64, arguments: &[&str]) -> String {
        let output = self.run(id, arguments);
        let stderr = String::from_utf8_lossy(&output.stderr).trim_end().to_string();
        assert_eq!(output.status.code(), Some(1), "{arguments:?} should fail on replica {id}: {output:?}");
        assert!(output.stdout.is_empty(), "{arguments:?} should print nothing to stdout: {output:?}");
        stderr
    }

    /// Runs a command with `-o json` and parses the output.
    #[track_caller]
    pub fn json(&self, id: u64, arguments: &[&str]) -> Value {
        let text = self.ok(id, &[arguments, &["-o", "json"]].concat());
        serde_json::from_str(&text).unwrap_or_else(|e| panic!("{arguments:?} printed invalid JSON: {e}: {text}"))
    }

    /// Returns `cluster status` if the replica is running. Without a quorum, the command fails but still prints it.
    pub fn status(&self, id: u64) -> Option<Value> {
        serde_json::from_slice(&self.run(id, &["cluster", "status", "-o", "json"]).stdout).ok()
    }

    /// Returns the JSON of a successful GET through a replica's Unix socket.
    pub fn get(&self, id: u64, path: &str) -> Option<Value> {
        self.replica(id).get(path)
    }

    /// Lists the nodes on replica `id`.
    #[track_caller]
    pub fn nodes(&self, id: u64) -> Vec<Value> {
        match self.json(id, &["nodes", "list"]) {
            Value::Array(nodes) => nodes,
            other => panic!("expected `nodes list` to print an array, got: {other}"),
        }
    }

    /// Splits a command line at whitespace and runs it with [`Cluster::ok`].
    pub fn cli(&self, id: u64, line: &str) -> String {
        self.ok(id, &line.split_whitespace().collect::<Vec<_>>())
    }

    /// Splits a command line at whitespace and asserts that it fails with an error containing `text`.
    pub fn refuses(&self, id: u64, line: &str, text: &str) {
        let error = self.fails(id, &line.split_whitespace().collect::<Vec<_>>());
        assert!(error.contains(text), "{line}: {error}");
    }

    /// Writes a file, and returns its path.
    pub fn file(&self, name: &str, text: &str) -> String {
        let path = self.dir().join(name);
        std::fs::write(&path, text).expect("a file");
        path.display().to_string()
    }

    pub fn set_policy(&self, id: u64, text: &str) {
        self.ok(id, &["policy", "set", "-f", &self.file("next-policy.hujson", text)]);
    }

    /// Kills the leader of a three-replica cluster, waits until writes are accepted again, and returns a survivor.
    pub async fn kill_leader(&mut self) -> u64 {
        let leader = self.leader(1).await;
        self.fail_over(leader).await
    }

    /// Like [`Self::kill_leader`], for a caller that has looked up the leader. A second lookup could find another one.
    pub async fn fail_over(&mut self, leader: u64) -> u64 {
        self.kill(leader);
        let survivor = leader % 3 + 1;
        for id in [survivor, survivor % 3 + 1] {
            let has_next = || self.known_leader(id).is_some_and(|next| next != leader) && self.serves_reads(id);
            eventually("a new leader", Duration::from_secs(60), has_next).await;
        }
        survivor
    }

    /// Starts three replicas in network namespaces.
    pub async fn start_in_namespaces() -> Cluster {
        Cluster::start_with(3, Settings { network: true, ..Settings::default() }).await
    }

    /// Creates a user and returns its ID.
    #[track_caller]
    pub fn create_user(&self, id: u64, name: &str) -> String {
        let user = self.json(id, &["users", "create", name]);
        user["id"].as_str().expect("an id").into()
    }

    /// Creates a user, and returns an auth key of theirs.
    pub fn key_of_new_user(&self, name: &str) -> String {
        self.cli(1, &format!("preauthkeys create --user {}", self.create_user(1, name)))
    }

    // ---- Members ----

    pub async fn add(&self, via: u64, id: u64) {
        self.change(via, &["cluster", "add", &id.to_string(), &self.peer_address(id)]).await;
    }

    pub async fn promote(&self, via: u64, id: u64) {
        self.change(via, &["cluster", "promote", &id.to_string()]).await;
    }

    /// Retries a membership change, which is rejected if the target replica does not respond in time.
    async fn change(&self, via: u64, arguments: &[&str]) {
        let deadline = std::time::Instant::now() + HEALTHY_TIMEOUT;
        loop {
            let output = self.run(via, arguments);
            if output.status.success() {
                return;
            }
            let stderr = String::from_utf8_lossy(&output.stderr);
            assert!(std::time::Instant::now() < deadline, "{arguments:?} failed on replica {via}: {stderr}");
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    pub fn remove(&self, via: u64, id: u64) {
        self.ok(via, &["cluster", "remove", &id.to_string(), "--force"]);
    }

    // ---- Waiting ----

    /// Waits until every running replica reports a leader and sees all other running replicas as healthy.
    pub async fn healthy(&mut self) {
        let running: Vec<u64> = self.replicas.iter().filter(|r| r.is_running()).map(|r| r.id).collect();
        let deadline = std::time::Instant::now() + HEALTHY_TIMEOUT;
        while !self.all_ready(&running).await {
            self.panic_if_any_exited();
            if std::time::Instant::now() > deadline {
                let statuses: Vec<_> = running.iter().map(|id| self.status(*id)).collect();
                panic!(
                    "the cluster did not become healthy within {} s: {statuses:#?}\n{}",
                    HEALTHY_TIMEOUT.as_secs(),
                    self.log_tails()
                );
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    async fn all_ready(&self, running: &[u64]) -> bool {
        // The socket comes first, because a starting replica refuses connections until its socket responds.
        if !running.iter().all(|id| self.sees_healthy_members(*id, running) && self.serves_reads(*id)) {
            return false;
        }
        for id in running {
            // A replica that serves TLS fails this plain HTTP request, so only its socket counts.
            let ready = request("GET", &format!("{}/readyz", self.url(*id)), &[], b"").await;
            if ready.is_ok_and(|reply| reply.status == 503) {
                return false;
            }
        }
        true
    }

    fn serves_reads(&self, id: u64) -> bool {
        self.replica(id).get("/api/v1/health").is_some()
    }

    fn known_leader(&self, id: u64) -> Option<u64> {
        self.replica(id).get("/api/v1/cluster")?["leader"].as_u64()
    }

    fn sees_healthy_members(&self, id: u64, running: &[u64]) -> bool {
        let Some(status) = self.replica(id).get("/api/v1/cluster") else { return false };
        let members = status["members"].as_array().cloned().unwrap_or_default();
        let is_ok = |member: &Value| member["healthy"] == true || !running.iter().any(|id| member["id"] == *id);
        status["leader"].is_u64() && !members.is_empty() && members.iter().all(is_ok)
    }

    fn panic_if_any_exited(&mut self) {
        for index in 0..self.replicas.len() {
            if !self.replicas[index].is_running() {
                continue;
            }
            let id = self.replicas[index].id;
            if let Some(status) = self.replicas[index].process().exit_status() {
                panic!("replica {id} exited unexpectedly: {status}\n{}", self.log_tails());
            }
        }
    }

    /// Waits until a new replica listens on its peer port and can be added.
    pub async fn wait_until_listening(&self, id: u64) {
        // Read the socket table through the process, which may be in another network namespace.
        let sockets = format!("/proc/{}/net/tcp", self.replica(id).process_id());
        let peer = self.replica(id).peer;
        let is_listener = |line: &str| is_peer_listener(line, peer);
        let is_listening = || std::fs::read_to_string(&sockets).is_ok_and(|text| text.lines().any(is_listener));
        eventually(&format!("replica {id} listens on its peer port"), HEALTHY_TIMEOUT, is_listening).await;
    }

    /// Waits until replica `id` reports a leader, and returns it.
    pub async fn leader(&self, id: u64) -> u64 {
        // A killed leader is still reported until its successor is elected.
        let leader = || self.known_leader(id).filter(|leader| self.is_running(*leader));
        eventually_some("a leader", HEALTHY_TIMEOUT, leader).await
    }

    /// Waits until `nodes list` on replica `id` shows the node with the given online status.
    pub async fn shows_online(&self, id: u64, node: &str, online: bool, timeout: Duration) {
        let description = format!("replica {id} lists {node} with online={online}");
        eventually(&description, timeout, || {
            self.nodes(id).iter().any(|n| n["givenName"] == node && n["online"] == online)
        })
        .await;
    }

    fn log_tails(&self) -> String {
        self.replicas.iter().map(|r| format!("--- replica {}\n{}\n", r.id, tail(&r.log()))).collect()
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{}", self.log_tails());
            return;
        }
        for replica in &self.replicas {
            let log = replica.log();
            let mut places = log.split("panicked at ").skip(1);
            let is_injected = |text: &str| text.starts_with("src/cluster/crashes/mod.rs");
            assert!(places.all(is_injected), "replica {} panicked:\n{}", replica.id, tail(&log));
        }
    }
}

fn tail(log: &str) -> String {
    let lines: Vec<_> = log.lines().collect();
    lines[lines.len().saturating_sub(25)..].join("\n")
}

/// Returns true if a line of `/proc/PID/net/tcp` is a socket listening (state 0A) on `peer`, port 7946. The address
/// matters because other test clusters use the same port.
fn is_peer_listener(line: &str, peer: Ipv4Addr) -> bool {
    let mut words = line.split_whitespace().skip(1);
    let (local, _remote, state) = (words.next(), words.next(), words.next());
    let address = u32::from_ne_bytes(peer.octets());
    state == Some("0A") && local.is_some_and(|local| local == format!("{address:08X}:{:04X}", 7946))
}

/// Returns a replica's client and peer addresses.
fn addresses(network: Option<&Network>, [a, b]: [u8; 2], id: u64) -> (Ipv4Addr, Ipv4Addr) {
    let loopback = Ipv4Addr::new(127, a, b, u8::try_from(id).expect("the replica ID fits in an octet"));
    network.map_or((loopback, loopback), |n| (n.client_address(id), n.peer_address(id)))
}

/// Loopback addresses for tests that start their own servers.
pub struct Loopback {
    octets: [u8; 2],
}

impl Loopback {
    /// Picks a loopback network that no other test uses.
    pub fn new() -> Loopback {
        Loopback { octets: free_network() }
    }

    pub fn address(&self, n: u64) -> Ipv4Addr {
        addresses(None, self.octets, n).0
    }
}

/// Returns the middle two octets of an unused loopback network.
fn free_network() -> [u8; 2] {
    loop {
        let [a, b]: [u8; 2] = rand::random();
        // Leave 127.0.0.x to the developer's own servers.
        if a != 0 && std::net::TcpListener::bind((Ipv4Addr::new(127, a, b, 1), 8080)).is_ok() {
            return [a, b];
        }
    }
}

/// Raises this process's open file limit, which the servers inherit. The default in most shells is too low for a
/// thousand concurrent connections.
fn raise_file_limit() {
    static ONCE: std::sync::Once = std::sync::Once::new();
    ONCE.call_once(|| {
        let pid = std::process::id().to_string();
        let raised = std::process::Command::new("prlimit").args(["--pid", &pid, "--nofile=8192:"]).status();
        assert!(raised.is_ok_and(|s| s.success()), "failed to raise the open file limit to 8192");
    });
}
