//! A [`Lan`] for Funnel: three replicas that are the name servers of [`DOMAIN`], a CA, and a host outside the tailnet.

pub mod ca;

use super::lan::{Lan, TIMEOUT, address_of, host_of};
use super::{Process, Tailscaled, eventually, program};
use ca::Ca;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::process::Command;
use tempfile::TempDir;

pub const DOMAIN: &str = "net.example.com";
/// The host that stands in for the internet. It runs the CA and `curl`.
pub const OUTSIDE: u64 = 100;
/// Allows all traffic, and lets `tag:web` use Funnel.
pub const POLICY: &str = r#"{
  "tagOwners": {"tag:web": [], "tag:other": []},
  "grants": [{"src": ["*"], "dst": ["*"], "ip": ["*"]}],
  "nodeAttrs": [{"target": ["tag:web"], "attr": ["funnel"]}]
}"#;

pub struct FunnelLan {
    pub lan: Lan,
    ca: Ca,
    services: Vec<Process>,
    dir: TempDir,
}

impl FunnelLan {
    /// Configures the replicas without starting them. `config` continues the `funnel` section, and may add others.
    pub async fn new(config: &str) -> FunnelLan {
        let name_server = "    listen_addr: 0.0.0.0:53\n    name_servers: [vpn.example.com]\n";
        Self::with_dns(&format!("{name_server}  base_domain: {DOMAIN}\n"), config).await
    }

    /// Configures replicas that have the default base domain and no name server.
    pub async fn without_dns() -> FunnelLan {
        Self::with_dns("", "").await
    }

    /// `dns` continues the `dns.authoritative` section.
    async fn with_dns(dns: &str, config: &str) -> FunnelLan {
        let config = format!(
            "dns:\n  authoritative:\n    resolvers: [\"127.0.0.1:53\"]\n{dns}funnel:\n  tailscaled_path: {}\n{config}",
            program("tailscaled").display()
        );
        let mut lan = Lan::new(None, &config);
        lan.add_host(OUTSIDE);
        let dir = tempfile::Builder::new().prefix("quorumscale-funnel-").tempdir().expect("a directory");
        let name_servers = [1, 2, 3].map(|id| format!("nameserver {}\n", address_of(host_of(id)))).concat();
        std::fs::write(dir.path().join("resolv.conf"), name_servers + "options timeout:1\n").expect("a file");
        FunnelLan { ca: Ca::start(&lan, dir.path(), address_of(host_of(1))).await, lan, services: Vec::new(), dir }
    }

    /// Starts the replicas with [`POLICY`], and enables Funnel.
    pub async fn start(config: &str) -> FunnelLan {
        let mut net = Self::new(config).await;
        net.lan.start().await;
        net.enable();
        net
    }

    /// Sets [`POLICY`] and enables Funnel.
    pub fn enable(&self) {
        self.set_policy(1, POLICY);
        self.lan.cli(1, "funnel enable");
    }

    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// Returns the PEM file of the CA that issues the nodes' certificates.
    pub fn roots(&self) -> PathBuf {
        self.ca.roots()
    }

    /// Returns the PEM file of the certificates that nodes trust.
    pub fn trusted_by_nodes(&self) -> PathBuf {
        self.ca.trusted()
    }

    pub fn ca_log(&self) -> String {
        self.ca.log()
    }

    pub fn set_policy(&self, replica: u64, policy: &str) {
        let path = self.dir().join("policy.hujson");
        std::fs::write(&path, policy).expect("a file");
        self.lan.cli(replica, &format!("policy set -f {}", path.display()));
    }

    /// Returns a command that runs a Tailscale program on a host, with the test's CA.
    pub fn with_ca(&self, host: u64) -> Command {
        let mut runner = self.lan.command(host);
        runner.env("TS_DEBUG_ACME_DIRECTORY_URL", Ca::directory_url()).env("SSL_CERT_FILE", self.ca.trusted());
        runner
    }

    /// Adds a host with `service.mjs` on port 3000 and a stock client that has not logged in.
    pub async fn add_client(&mut self, host: u64) -> Tailscaled {
        self.lan.add_host(host);
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/funnel/service.mjs");
        let log = self.dir().join(format!("service{host}.log"));
        let service = Process::start(self.lan.command(host).args(["node", script]), &log);
        let client = Tailscaled::start_through(self.with_ca(host)).await;
        eventually("the service listens", TIMEOUT, || service.output().contains("listening")).await;
        self.services.push(service);
        client
    }

    /// Adds a client and logs it in through replica 1.
    pub async fn add_node(&mut self, host: u64, name: &str, tag: &str) -> Tailscaled {
        let client = self.add_client(host).await;
        let key = self.lan.cli(1, &format!("preauthkeys create --tags {tag}"));
        client.join(&self.lan.replica(1).url(), name, &key, &[]);
        client
    }

    /// Adds a node that runs `tailscale funnel --bg 3000`, and waits until every replica serves it.
    pub async fn publish(&mut self, host: u64, name: &str) -> Tailscaled {
        let node = self.add_node(host, name, "tag:web").await;
        node.prints(&["funnel", "--bg", "3000"], "Available on the internet").await;
        self.serves(&[1, 2, 3], name).await;
        node
    }

    /// Returns a command that runs its arguments outside the tailnet, with the replicas as name servers. `curl` trusts
    /// the CA there.
    pub fn outside(&self) -> Command {
        let mut command = self.lan.command(OUTSIDE);
        command.args(["unshare", "--mount", "sh", "-ec", r#"mount --bind "$0" /etc/resolv.conf; exec "$@""#]);
        command.arg(self.dir().join("resolv.conf")).env("CURL_CA_BUNDLE", self.roots()).env("no_proxy", "*");
        command
    }

    /// Returns a `curl` command for a node's page, which connects to one replica or else looks the name up.
    pub fn curl(&self, replica: Option<u64>, name: &str, port: u16, path: &str) -> Command {
        let mut command = self.outside();
        command.args(["curl", "-fsSN", "--connect-timeout", "20", &format!("https://{name}.{DOMAIN}:{port}{path}")]);
        if let Some(replica) = replica {
            command.arg("--resolve").arg(format!("{name}.{DOMAIN}:{port}:{}", address_of(host_of(replica))));
        }
        command
    }

    /// Fetches a node's page through a replica, and returns the body or `curl`'s error.
    pub fn fetch(&self, replica: u64, name: &str) -> Result<String, String> {
        output_of(&mut self.curl(Some(replica), name, 443, "/"))
    }

    /// Waits until each of these replicas serves a node's page.
    pub async fn serves(&self, replicas: &[u64], name: &str) {
        for &replica in replicas {
            let is_served = || self.fetch(replica, name).is_ok_and(|page| page.starts_with("hello"));
            eventually(&format!("replica {replica} serves {name}"), TIMEOUT, is_served).await;
        }
    }

    /// Opens a connection through a replica. The process exits when the connection closes.
    pub async fn stream(&self, replica: u64, name: &str) -> Process {
        let log = self.dir().join(format!("stream{}.log", rand::random::<u32>()));
        let curl = Process::start(&mut self.curl(Some(replica), name, 443, "/stream"), &log);
        eventually("the stream starts or fails", TIMEOUT, || !curl.output().is_empty()).await;
        assert!(curl.output().starts_with("tick"), "{}", curl.output());
        curl
    }

    /// Returns the sorted A records that a replica's name server has for a node.
    pub fn addresses(&self, replica: u64, name: &str) -> Vec<Ipv4Addr> {
        let query = format!("kdig +short @{} {name}.{DOMAIN} A || true", address_of(host_of(replica)));
        let mut addresses: Vec<_> = self.lan.shell(OUTSIDE, &query).lines().flat_map(str::parse).collect();
        addresses.sort_unstable();
        addresses
    }

    /// Returns the value of `quorumscale_funnel_NAME` on a replica, or 0 if it has none.
    pub fn metric(&self, replica: u64, name: &str) -> u64 {
        let text = self.lan.shell(host_of(replica), "curl -fsS --noproxy '*' http://127.0.0.1:9090/metrics");
        let prefix = format!("quorumscale_funnel_{name} ");
        text.lines().find_map(|line| line.strip_prefix(&prefix)?.parse().ok()).unwrap_or(0)
    }

    /// Returns a `tailscale` command that controls a replica's ingress node.
    pub fn ingress_tailscale(&self, replica: u64) -> Command {
        let mut command = Command::new(program("tailscale"));
        command.arg("--socket").arg(self.lan.socket(replica).with_file_name("data/funnel/sock"));
        command
    }
}

/// Runs a command, and returns its standard output if it succeeds and its standard error otherwise.
pub fn output_of(command: &mut Command) -> Result<String, String> {
    let output = command.output().expect("the command runs");
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
}
