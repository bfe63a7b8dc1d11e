//! Runs replicas in separate network namespaces, so that traffic between any two can be blocked, dropped at random or
//! delayed, in one or both directions.
//!
//! Each replica is on two networks. Clients use the first, from the test's namespace. Peers use the second, a bridge in
//! another namespace. Faults apply only to the peer network, so clients can still reach a partitioned replica.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::process::{Command, Stdio};
use std::sync::Mutex;

/// The prefix of all namespace names. The process ID follows it, which identifies leftovers from killed runs.
pub(super) const PREFIX: &str = "qs-";

const PEER_PORT: &str = "7946";

/// A rate limit for slow links, low enough that Raft traffic queues up under load.
const SLOW: &[&str] = &["tbf", "rate", "192kbit", "burst", "3kb", "latency", "300ms"];
/// A delay for slow links, which is preferred if the kernel supports netem.
const DELAYED: &[&str] = &["netem", "delay", "40ms", "15ms"];
/// The fraction of packets that a lossy link drops.
const LOSS_RATE: &str = "0.15";

pub struct Network {
    /// The unique part of this network's namespace names.
    name: String,
    /// The middle two octets of the client network. The peer network differs in the last bit.
    octets: [u8; 2],
    attached: Mutex<BTreeSet<u64>>,
}

impl Network {
    /// Creates an empty network. Fails if this machine does not allow that.
    pub fn new() -> Result<Network, String> {
        remove_leftovers();
        let token: [u8; 2] = rand::random();
        let network = Network {
            name: format!("{}{}", std::process::id(), hex::encode(token)),
            octets: free_octets(),
            attached: Mutex::new(BTreeSet::new()),
        };
        let hub = network.namespace("hub");
        ip(&["netns", "add", &hub])?;
        inside(&hub, &["iptables", "-w", "-n", "-L", "INPUT"])?;
        ip(&["-n", &hub, "link", "add", "bridge", "type", "bridge"])?;
        ip(&["-n", &hub, "link", "set", "bridge", "up"])?;
        // Loopback is down if the test itself runs in a new namespace.
        ip(&["link", "set", "lo", "up"])?;
        Ok(network)
    }

    /// Creates a network for a test that is marked as needing root.
    pub fn require() -> Network {
        Network::new().unwrap_or_else(|reason| panic!("this test needs root, ip and iptables: {reason}"))
    }

    /// Creates a replica's namespace and connects it to both networks.
    pub fn attach(&self, id: u64) -> Result<(), String> {
        if !self.attached.lock().expect("the lock is not poisoned").insert(id) {
            return Ok(());
        }
        let (hub, namespace) = (self.namespace("hub"), self.replica(id));
        let host_link = self.link(id);
        let [client, peer] = [self.client_address(id), self.peer_address(id)].map(|a| format!("{a}/24"));
        ip(&["netns", "add", &namespace])?;
        ip(&["link", "add", &host_link, "type", "veth", "peer", "name", "clients", "netns", &namespace])?;
        let port = format!("replica{id}");
        ip(&["-n", &namespace, "link", "add", "peers", "type", "veth", "peer", "name", &port, "netns", &hub])?;
        ip(&["-n", &hub, "link", "set", &port, "master", "bridge", "up"])?;
        let [_, second, third, _] = self.client_address(id).octets();
        let gateway = format!("10.{second}.{third}.{}/32", 100 + id);
        ip(&["addr", "add", &gateway, "peer", &self.client_address(id).to_string(), "dev", &host_link])?;
        ip(&["link", "set", &host_link, "up"])?;
        for (link, address) in [("clients", &client), ("peers", &peer)] {
            ip(&["-n", &namespace, "addr", "add", address, "dev", link])?;
            ip(&["-n", &namespace, "link", "set", link, "up"])?;
        }
        ip(&["-n", &namespace, "link", "set", "lo", "up"])
    }

    /// Adds a machine on the peers' bridge that reaches the first three replicas and other such machines, and nothing else.
    /// Returns its address.
    pub fn attach_host(&self, id: u64) -> Ipv4Addr {
        self.attach(id).expect("a namespace");
        self.shell(id, "ip link set clients down");
        for replica in 1..=3 {
            self.shell(
                id,
                &format!("ip route add {} via {}", self.client_address(replica), self.peer_address(replica)),
            );
        }
        self.peer_address(id)
    }

    /// Lets a replica or host reach the client addresses of all replicas over the bridge.
    pub fn route_to_replicas(&self, id: u64) {
        self.shell(id, &format!("ip route replace {}/26 dev peers", self.client_address(0)));
    }

    /// Runs a shell command in a namespace, and panics if it fails.
    pub fn shell(&self, id: u64, script: &str) {
        inside(&self.replica(id), &["sh", "-ec", script]).expect("the command succeeds");
    }

    /// Starts a web server on port 80 in a namespace. It responds with the caller's address.
    pub fn serve_caller_address(&self, id: u64, dir: &std::path::Path) -> super::Process {
        let script =
            "require('http').createServer((q, a) => a.end(`from ${q.socket.remoteAddress};`)).listen(80, '0.0.0.0')";
        super::Process::start(self.command(id).args(["node", "-e", script]), &dir.join(format!("web{id}.log")))
    }

    /// Returns a replica's address on the client network.
    pub fn client_address(&self, id: u64) -> Ipv4Addr {
        Ipv4Addr::new(10, self.octets[0], self.octets[1], u8::try_from(id).expect("the replica ID fits in an octet"))
    }

    /// Returns a replica's address on the peer network.
    pub fn peer_address(&self, id: u64) -> Ipv4Addr {
        let [_, second, third, last] = self.client_address(id).octets();
        Ipv4Addr::new(10, second, third ^ 1, last)
    }

    /// Returns a command that runs its arguments in a replica's namespace.
    pub fn command(&self, id: u64) -> Command {
        let mut command = Command::new("nsenter");
        command.arg(format!("--net=/run/netns/{}", self.replica(id)));
        command
    }

    // ---- Faults ----

    /// Drops packets from one replica to another.
    pub fn block(&self, from: u64, to: u64) {
        self.rule(to, &["-A", "INPUT", "-s", &self.peer_address(from).to_string(), "-j", "DROP"]);
    }

    /// Drops packets between two replicas in both directions.
    pub fn partition(&self, one: u64, other: u64) {
        self.block(one, other);
        self.block(other, one);
    }

    /// Drops all of a replica's inbound peer traffic.
    pub fn drop_inbound(&self, id: u64) {
        self.rule(id, &["-A", "INPUT", "-i", "peers", "-j", "DROP"]);
    }

    /// Drops all of a replica's outbound peer traffic.
    pub fn drop_outbound(&self, id: u64) {
        self.rule(id, &["-A", "OUTPUT", "-o", "peers", "-j", "DROP"]);
    }

    /// Drops all of a replica's peer traffic.
    pub fn isolate(&self, id: u64) {
        self.drop_inbound(id);
        self.drop_outbound(id);
    }

    /// Blocks connections to a replica's peer port. It can still connect to its peers.
    pub fn close_port(&self, id: u64) {
        self.rule(id, &["-A", "INPUT", "-i", "peers", "-p", "tcp", "--dport", PEER_PORT, "-j", "DROP"]);
    }

    /// Blocks a replica's connections to its peers. They can still connect to it.
    pub fn block_dialing(&self, id: u64) {
        self.rule(id, &["-A", "OUTPUT", "-o", "peers", "-p", "tcp", "--dport", PEER_PORT, "-j", "DROP"]);
    }

    /// Drops the full-size packets that a replica receives from its peers, like an MTU black hole.
    pub fn drop_large_packets(&self, id: u64) {
        let rule = ["-A", "INPUT", "-p", "tcp", "-m", "multiport", "--ports", PEER_PORT];
        self.rule(id, &[&rule[..], &["-m", "length", "--length", "1450:65535", "-j", "DROP"]].concat());
    }

    /// Drops all of a replica's traffic, on both networks, except for the connections between peer ports.
    pub fn keep_only_peer_port(&self, id: u64) {
        for (chain, interface) in [("INPUT", "-i"), ("OUTPUT", "-o")] {
            self.rule(id, &["-A", chain, "-p", "tcp", "-m", "multiport", "--ports", PEER_PORT, "-j", "ACCEPT"]);
            self.rule(id, &["-A", chain, "!", interface, "lo", "-j", "DROP"]);
        }
    }

    /// Drops a random fraction of a replica's inbound peer traffic.
    pub fn add_packet_loss(&self, id: u64) {
        let rule = ["-A", "INPUT", "-i", "peers", "-m", "statistic", "--mode", "random", "--probability", LOSS_RATE];
        self.rule(id, &[&rule[..], &["-j", "DROP"]].concat());
    }

    /// Delays a replica's outbound peer traffic.
    pub fn add_delay(&self, id: u64) {
        let add = ["-n", &self.replica(id), "qdisc", "replace", "dev", "peers", "root"].map(str::to_owned);
        let tc = |qdisc: &[&str]| {
            let mut command = Command::new("tc");
            command.args(&add).args(qdisc);
            run(command)
        };
        tc(DELAYED).or_else(|_| tc(SLOW)).unwrap_or_else(|e| panic!("failed to slow down the link: {e}"));
    }

    /// Returns the number of inbound packets dropped at a replica.
    pub fn dropped(&self, id: u64) -> u64 {
        let mut command = Command::new("nsenter");
        let list = ["iptables", "-w", "-n", "-v", "-x", "-L", "INPUT"];
        command.arg(format!("--net=/run/netns/{}", self.replica(id))).args(list);
        let output = command.output().map(|output| output.stdout).unwrap_or_default();
        let text = String::from_utf8_lossy(&output).into_owned();
        let count = |line: &str| line.split_whitespace().next().and_then(|first| first.parse::<u64>().ok());
        text.lines().filter(|line| line.contains("DROP")).filter_map(count).sum()
    }

    /// Removes all faults.
    pub fn heal(&self) {
        for id in self.attached.lock().expect("the lock is not poisoned").iter() {
            self.rule(*id, &["-F"]);
            let mut command = Command::new("tc");
            command.args(["-n", &self.replica(*id), "qdisc", "del", "dev", "peers", "root"]);
            // This fails if the link was not slowed.
            run(command).ok();
        }
    }

    fn rule(&self, id: u64, rule: &[&str]) {
        let result = inside(&self.replica(id), &[&["iptables", "-w"], rule].concat());
        result.unwrap_or_else(|e| panic!("failed to change the firewall rules of replica {id}: {e}"));
    }

    // ---- Names ----

    fn namespace(&self, part: &str) -> String {
        format!("{PREFIX}{}-{part}", self.name)
    }

    fn replica(&self, id: u64) -> String {
        self.namespace(&id.to_string())
    }

    /// Returns the interface name of the test's end of a replica's client link. Linux allows 15 characters.
    fn link(&self, id: u64) -> String {
        let [second, third] = self.octets;
        format!("qs{second}x{third}x{id}")
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        for id in self.attached.lock().map(|ids| ids.clone()).unwrap_or_default() {
            remove(&self.replica(id));
        }
        remove(&self.namespace("hub"));
    }
}

/// Removes the namespaces and processes that killed runs left behind.
fn remove_leftovers() {
    let Ok(list) = std::fs::read_dir("/run/netns") else { return };
    for name in list.flatten().filter_map(|entry| entry.file_name().into_string().ok()) {
        let Some(rest) = name.strip_prefix(PREFIX) else { continue };
        // The name starts with the process ID, followed by four random hex digits.
        let pid = rest.split('-').next().and_then(|prefix| prefix.get(..prefix.len().checked_sub(4)?));
        let is_alive = |pid: &str| std::path::Path::new("/proc").join(pid).exists();
        if pid.is_some_and(|pid| !pid.is_empty() && pid.bytes().all(|b| b.is_ascii_digit()) && !is_alive(pid)) {
            remove(&name);
        }
    }
}

/// Kills all processes in a namespace and removes it.
pub(super) fn remove(namespace: &str) {
    if let Ok(output) = Command::new("ip").args(["netns", "pids", namespace]).output() {
        for pid in String::from_utf8_lossy(&output.stdout).split_whitespace() {
            Command::new("sh").args(["-c", &format!("kill -KILL {pid}")]).stderr(Stdio::null()).status().ok();
        }
    }
    ip(&["netns", "del", namespace]).ok();
}

/// Returns the `x` and `y` of two adjacent `10.x.y.0/24` networks that are unused on this machine.
fn free_octets() -> [u8; 2] {
    let in_use = Command::new("ip").args(["-4", "-o", "addr"]).output().map(|output| output.stdout).unwrap_or_default();
    let in_use = String::from_utf8_lossy(&in_use).into_owned();
    loop {
        let [second, third]: [u8; 2] = rand::random();
        let (second, third) = (100 + second % 150, third & !1);
        if [third, third | 1].iter().all(|third| !in_use.contains(&format!(" 10.{second}.{third}."))) {
            return [second, third];
        }
    }
}

pub(super) fn ip(arguments: &[&str]) -> Result<(), String> {
    let mut command = Command::new("ip");
    command.args(arguments);
    run(command)
}

pub(super) fn inside(namespace: &str, words: &[&str]) -> Result<(), String> {
    let mut command = Command::new("nsenter");
    command.arg(format!("--net=/run/netns/{namespace}")).args(words);
    run(command)
}

fn run(mut command: Command) -> Result<(), String> {
    let output = command.output().map_err(|e| format!("{command:?}: {e}"))?;
    match output.status.success() {
        true => Ok(()),
        false => Err(format!("{command:?}: {}", String::from_utf8_lossy(&output.stderr).trim())),
    }
}
