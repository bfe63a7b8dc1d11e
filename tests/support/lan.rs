//! Machines on one Ethernet segment: network namespaces on a bridge, with no route out.
//!
//! Host `n` has the addresses 192.168.1.`n` and fd00::`n` on `eth0`. The test itself is not on the network: it reaches
//! replicas and clients through their Unix sockets.

use super::network::{PREFIX, inside, ip, remove};
use super::process::Process;
use super::replica::Replica;
use super::stock::Tailscaled;
use super::wait::{eventually, eventually_some};
use serde_json::Value;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::path::PathBuf;
use std::process::{Command, Output};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tempfile::TempDir;

pub const TIMEOUT: Duration = Duration::from_secs(60);
const REPLICAS: [u64; 3] = [1, 2, 3];

/// Three replicas, on hosts 10, 11 and 12, and any number of other hosts.
pub struct Lan {
    name: String,
    replicas: Vec<Replica>,
    /// An idle process on each host, through which `/proc` shows the host's addresses.
    hosts: BTreeMap<u64, Process>,
    dir: TempDir,
}

/// Returns the host of a replica.
pub fn host_of(replica: u64) -> u64 {
    replica + 9
}

pub fn address_of(host: u64) -> Ipv4Addr {
    Ipv4Addr::new(192, 168, 1, u8::try_from(host).expect("a host number below 255"))
}

impl Lan {
    /// Configures the replicas without starting them. Each uses its own address as `server_url` unless one is given.
    /// `cluster_config` is added to the `cluster` section.
    pub fn new(server_url: Option<&str>, cluster_config: &str) -> Lan {
        // Fails early without root, and removes the namespaces of runs that were killed.
        drop(super::Network::require());
        let mut lan = Lan {
            name: format!("{PREFIX}{}{}", std::process::id(), hex::encode(rand::random::<[u8; 2]>())),
            replicas: Vec::new(),
            hosts: BTreeMap::new(),
            dir: tempfile::Builder::new().prefix("quorumscale-lan-").tempdir().expect("a directory"),
        };
        ip(&["netns", "add", &lan.namespace(0)]).expect("a namespace for the bridge");
        lan.shell(0, "ip link add bridge type bridge mcast_snooping 0; ip link set bridge up");
        let secret = hex::encode(rand::random::<[u8; 32]>());
        for id in REPLICAS {
            lan.add_host(host_of(id));
            let address = address_of(host_of(id));
            let mut replica = Replica::new(id, address, address, lan.dir.path().join(format!("node{id}")));
            replica.runner = Some(lan.command(host_of(id)));
            std::fs::create_dir(&replica.dir).expect("a directory for the replica");
            std::fs::write(replica.dir.join("secret"), &secret).expect("the secret is writable");
            let config = config_file(id, server_url.unwrap_or(&replica.url())) + cluster_config;
            std::fs::write(replica.config(), config).expect("the configuration is writable");
            lan.replicas.push(replica);
        }
        lan
    }

    pub fn add_host(&mut self, host: u64) {
        let namespace = self.namespace(host);
        ip(&["netns", "add", &namespace]).expect("a namespace");
        self.shell(0, &format!("ip link add port{host} type veth peer name eth0 netns {namespace}"));
        self.shell(0, &format!("ip link set port{host} master bridge up"));
        self.shell(
            host,
            &format!(
                "ip link set lo up; ip link set eth0 up; ip address add {}/24 dev eth0
                 ip address add fd00::{host}/64 dev eth0 nodad",
                address_of(host)
            ),
        );
        let log = self.dir.path().join("idle.log");
        self.hosts.insert(host, Process::start(self.command(host).args(["sleep", "3600"]), &log));
    }

    /// Starts a stock client on a new host.
    pub async fn add_client(&mut self, host: u64) -> Tailscaled {
        self.add_host(host);
        Tailscaled::start_through(self.command(host)).await
    }

    /// Returns a command that runs its arguments on a host.
    pub fn command(&self, host: u64) -> Command {
        let mut command = Command::new("nsenter");
        command.arg(format!("--net=/run/netns/{}", self.namespace(host)));
        command
    }

    /// Runs a script on a host, or on the bridge for host 0, and returns its output.
    #[track_caller]
    pub fn shell(&self, host: u64, script: &str) -> String {
        let output = self.command(host).args(["sh", "-ec", script]).output().expect("a shell");
        assert!(output.status.success(), "{script}: {output:?}");
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    pub fn replica(&mut self, id: u64) -> &mut Replica {
        &mut self.replicas[id as usize - 1]
    }

    pub fn dir(&self) -> &std::path::Path {
        self.dir.path()
    }

    pub fn socket(&self, id: u64) -> PathBuf {
        self.replicas[id as usize - 1].dir.join("server.sock")
    }

    /// Replaces every occurrence of a string in a replica's configuration file.
    pub fn reconfigure(&mut self, id: u64, from: &str, to: &str) {
        let path = self.replica(id).config();
        let text = std::fs::read_to_string(&path).expect("the configuration is readable");
        assert!(text.contains(from), "{from:?} not found in {text}");
        std::fs::write(path, text.replace(from, to)).expect("the configuration is writable");
    }

    /// Starts the replicas that are not running, and waits until all are healthy.
    pub async fn start(&mut self) {
        self.replicas.iter_mut().filter(|replica| !replica.is_running()).for_each(Replica::start);
        let is_healthy = |id: u64| {
            let status = self.status(id);
            let healthy = status["members"].as_array().into_iter().flatten().filter(|member| member["healthy"] == true);
            healthy.count() == REPLICAS.len() && status["forming"].is_null() && self.run(id, "health").status.success()
        };
        eventually("the cluster is healthy", TIMEOUT, || REPLICAS.into_iter().all(is_healthy)).await;
    }

    /// Stops a replica as `systemctl stop` does, without waiting for its turn.
    pub async fn stop(&mut self, id: u64) {
        let mut process = self.replica(id).take();
        process.signal("INT");
        eventually("the replica stops", TIMEOUT, || process.exit_status().is_some()).await;
    }

    /// Kills a replica, and starts an empty one at its address that waits for `cluster add`.
    pub fn replace_with_waiting(&mut self, id: u64) {
        self.replica(id).kill();
        std::fs::remove_dir_all(self.replica(id).dir.join("data")).expect("the data can be deleted");
        self.reconfigure(id, &format!("\n  id: {id}\n"), &format!("\n  id: {}\n", id + 3));
        let others: Vec<u64> = REPLICAS.into_iter().filter(|other| *other != id).collect();
        self.reconfigure(id, &peer_list(&REPLICAS), &peer_list(&others));
        self.replica(id).start();
    }

    /// Drops the traffic between a replica and its peers. Clients still reach it.
    pub fn partition(&self, id: u64) {
        for peer in REPLICAS.map(host_of).map(address_of).into_iter().filter(|peer| *peer != address_of(host_of(id))) {
            let rules = format!("iptables -w -A INPUT -s {peer} -j DROP; iptables -w -A OUTPUT -d {peer} -j DROP");
            self.shell(host_of(id), &rules);
        }
    }

    pub fn heal(&self, id: u64) {
        inside(&self.namespace(host_of(id)), &["iptables", "-w", "-F"]).expect("the rules are removed");
    }

    /// Runs a command on a replica. The arguments must not contain spaces.
    pub fn run(&self, id: u64, line: &str) -> Output {
        let replica = &self.replicas[id as usize - 1];
        let mut command = Replica::command(&replica.dir);
        command.env("HEADSCALE_CLI_TIMEOUT", "30s").arg("-c").arg(replica.config()).args(line.split_whitespace());
        command.output().expect("the binary runs")
    }

    /// Returns the output of a command that must succeed.
    #[track_caller]
    pub fn cli(&self, id: u64, line: &str) -> String {
        let output = self.run(id, line);
        assert!(output.status.success(), "{line}: {output:?}");
        String::from_utf8_lossy(&output.stdout).trim_end().into()
    }

    /// Returns `cluster status`, or null if the replica does not respond.
    pub fn status(&self, id: u64) -> Value {
        serde_json::from_slice(&self.run(id, "cluster status -o json").stdout).unwrap_or_default()
    }

    /// Waits until `cluster status` prints `text`.
    pub async fn reports(&self, id: u64, text: &str) {
        let prints = || String::from_utf8_lossy(&self.run(id, "cluster status").stdout).contains(text);
        eventually(&format!("replica {id} reports {text:?}"), TIMEOUT, prints).await;
    }

    /// Returns the replicas whose hosts have this address.
    pub fn holders(&self, address: IpAddr) -> Vec<u64> {
        REPLICAS.into_iter().filter(|id| has_address(self.hosts[&host_of(*id)].id(), address)).collect()
    }

    /// Waits until a replica other than `except` has the address, and returns it.
    pub async fn holder(&self, address: IpAddr, except: Option<u64>) -> u64 {
        let holder = || self.holders(address).into_iter().find(|id| Some(*id) != except);
        eventually_some(&format!("a replica holds {address}"), TIMEOUT, holder).await
    }

    /// Starts to check continuously that at most one replica has the address.
    pub fn watch(&self, address: IpAddr) -> ExclusiveHolder {
        let processes = REPLICAS.map(|id| self.hosts[&host_of(id)].id());
        let stop = Arc::new(AtomicBool::new(false));
        let stopped = stop.clone();
        let thread = std::thread::spawn(move || {
            while !stopped.load(Ordering::Relaxed) {
                let holders: Vec<u32> = processes.into_iter().filter(|pid| has_address(*pid, address)).collect();
                // The address may have moved between two reads, so the first holder is checked again.
                assert!(holders.len() < 2 || !has_address(holders[0], address), "two replicas hold {address}");
                std::thread::sleep(Duration::from_millis(10));
            }
        });
        ExclusiveHolder { stop, thread: Some(thread) }
    }

    fn namespace(&self, host: u64) -> String {
        format!("{}-{host}", self.name)
    }
}

impl Drop for Lan {
    fn drop(&mut self) {
        for replica in self.replicas.iter().filter(|_| std::thread::panicking()) {
            let log = replica.log();
            let lines: Vec<&str> = log.lines().collect();
            eprintln!("--- replica {}\n{}", replica.id, lines[lines.len().saturating_sub(30)..].join("\n"));
        }
        self.hosts.keys().chain(&[0]).for_each(|host| remove(&self.namespace(*host)));
    }
}

/// Fails the test when it is dropped if two replicas held the address at the same time.
pub struct ExclusiveHolder {
    stop: Arc<AtomicBool>,
    thread: Option<std::thread::JoinHandle<()>>,
}

impl Drop for ExclusiveHolder {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
        let was_exclusive = self.thread.take().is_some_and(|thread| thread.join().is_ok());
        assert!(was_exclusive || std::thread::panicking(), "two replicas held the virtual IP");
    }
}

/// Returns true if the network namespace of a process has this address.
fn has_address(process: u32, address: IpAddr) -> bool {
    let (file, entry) = match address {
        IpAddr::V4(v4) => ("fib_trie", format!("-- {v4}\n")),
        IpAddr::V6(v6) => ("if_inet6", hex::encode(v6.octets())),
    };
    std::fs::read_to_string(format!("/proc/{process}/net/{file}")).is_ok_and(|table| table.contains(&entry))
}

fn peer_list(replicas: &[u64]) -> String {
    let entry = |id: &u64| format!("{{ id: {id}, address: \"{}:7946\" }}", address_of(host_of(*id)));
    replicas.iter().map(entry).collect::<Vec<_>>().join(", ")
}

fn config_file(id: u64, server_url: &str) -> String {
    let address = address_of(host_of(id));
    let peers = peer_list(&REPLICAS);
    format!(
        "server_url: {server_url}
listen_addr: \"[::]:8080\"
metrics_listen_addr: 127.0.0.1:9090
data_dir: data
unix_socket: server.sock
derp:
  server:
    listen_addr: 0.0.0.0:8443
    stun_listen_addr: 0.0.0.0:3478
cluster:
  id: {id}
  listen_addr: 0.0.0.0:7946
  advertise_addr: {address}:7946
  secret_path: secret
  client_addresses: [{address}]
  peers: [{peers}]
"
    )
}
