//! Three servers under one name, set up as in docs/guides/client-access.md.

use super::lan::{Lan, TIMEOUT, address_of, host_of};
use super::{Process, Tailscaled, eventually, eventually_some};
use std::io::Write;
use std::path::PathBuf;
use std::process::Command;

pub const NAME: &str = "vpn.example.com";
pub const URL: &str = "https://vpn.example.com";
/// The host number of the virtual IP or the load balancer.
const FRONT: u64 = 100;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    VirtualIp,
    DnsName,
    /// A DNS name without a certificate.
    PlainName,
    HaProxy,
}

impl Access {
    pub fn url(self) -> &'static str {
        if self == Self::PlainName { "http://vpn.example.com:8080" } else { URL }
    }
}

pub struct Deployment {
    pub access: Access,
    /// A reusable auth key.
    pub key: String,
    balancer: Option<Process>,
    pub lan: Lan,
}

impl Deployment {
    pub async fn start(access: Access) -> Self {
        let cluster_config = match access {
            Access::VirtualIp => format!("  virtual_ip: {}\n", address_of(FRONT)),
            Access::DnsName | Access::PlainName => String::new(),
            Access::HaProxy => format!("  load_balancer: true\ntrusted_proxies: [{}/32]\n", address_of(FRONT)),
        };
        let tls =
            if access == Access::PlainName { "" } else { "tls_cert_path: ../tls.crt\ntls_key_path: ../tls.key\n" };
        let lan = Lan::new(Some(access.url()), &(cluster_config + tls));
        let mut this = Self { access, key: String::new(), balancer: None, lan };
        this.issue_certificate(2100);
        this.resolve_first(1);
        (1..=3).for_each(|id| this.configure(id));
        if access == Access::HaProxy {
            this.start_balancer();
        }
        this.lan.start().await;
        this.wait_for_url().await;
        this.lan.cli(1, "users create alice");
        this.key = this.lan.cli(1, "preauthkeys create --user 1 --reusable");
        this
    }

    fn configure(&mut self, id: u64) {
        let (address, relay_port) = (address_of(host_of(id)), "    listen_addr: 0.0.0.0:8443\n");
        if self.access != Access::PlainName {
            self.lan.reconfigure(id, ":8080", ":443");
        }
        match self.access {
            Access::HaProxy => {
                self.lan.reconfigure(id, &format!("[{address}]"), "[]");
                self.lan.reconfigure(id, relay_port, &format!("{relay_port}    ipv4: {address}\n"));
            }
            Access::VirtualIp | Access::DnsName => self.lan.reconfigure(id, relay_port, ""),
            Access::PlainName => {}
        }
        let mut runner = self.command(host_of(id));
        runner.arg("WATCHDOG_USEC=10000000").arg(format!("NOTIFY_SOCKET={}", self.notify_socket(id).display()));
        self.lan.replica(id).runner = Some(runner);
    }

    /// Runs HAProxy with the manual's configuration.
    fn start_balancer(&mut self) {
        let (_, section) = include_str!("../../docs/guides/proxies.md").split_once("### HAProxy").unwrap();
        let lines = section.lines().filter_map(|line| line.strip_prefix("    "));
        let config = (1..=3).fold(lines.collect::<Vec<_>>().join("\n"), |config, id| {
            config.replace(&format!("192.0.2.{id}:"), &format!("{}:", address_of(host_of(id))))
        });
        let file = self.write("haproxy.cfg", &format!("global\n  maxconn 200\n{config}\n"));
        self.lan.add_host(FRONT);
        let log = self.lan.dir().join("haproxy.log");
        self.balancer = Some(Process::start(self.lan.command(FRONT).args(["haproxy", "-db", "-f"]).arg(file), &log));
    }

    async fn wait_for_url(&self) {
        let curl = ["curl", "-ksf", "--noproxy", "*", "-m", "1", &format!("{}/readyz", self.access.url())];
        let responds = || self.command(host_of(1)).args(curl).output().is_ok_and(|output| output.status.success());
        eventually("server_url responds", TIMEOUT, responds).await;
    }

    /// Replaces the self-signed certificate with one that expires at the start of a year.
    pub fn issue_certificate(&self, year: i32) {
        let (key, mut params) =
            (quorumscale_util::tls::generate_key().unwrap(), rcgen::CertificateParams::new([NAME.into()]).unwrap());
        params.not_after = rcgen::date_time_ymd(year, 1, 1);
        self.write("tls.crt", &params.self_signed(&key).unwrap().pem());
        self.write("tls.key", &key.serialize_pem());
    }

    /// Lists a replica's address first, if the name has one for each replica.
    pub fn resolve_first(&self, id: u64) {
        let hosts = match self.access {
            Access::DnsName | Access::PlainName => (0..3).map(|offset| host_of((id + offset - 1) % 3 + 1)).collect(),
            Access::VirtualIp | Access::HaProxy => vec![FRONT],
        };
        let text: String = hosts.into_iter().map(|host| format!("{} {NAME}\n", address_of(host))).collect();
        // The length never changes, and a reader must not see an empty file.
        let file = std::fs::File::options().create(true).write(true).truncate(false).open(self.lan.dir().join("hosts"));
        file.and_then(|mut file| file.write_all(text.as_bytes())).expect("the file is writable");
    }

    /// Returns the socket to which a replica sends the keep-alives for systemd's watchdog.
    pub fn notify_socket(&self, id: u64) -> PathBuf {
        self.lan.dir().join(format!("notify{id}"))
    }

    /// Returns a command that runs its arguments on a host that resolves the name and trusts the certificate.
    pub fn command(&self, host: u64) -> Command {
        let script = r#"mount --bind "$0/hosts" /etc/hosts; exec env RESOLV_MULTI=on SSL_CERT_FILE="$0/tls.crt" "$@""#;
        let mut command = self.lan.command(host);
        command.args(["unshare", "--mount", "sh", "-ec", script]).arg(self.lan.dir());
        command
    }

    /// Starts a client on a new host.
    pub async fn client(&mut self, host: u64) -> Tailscaled {
        self.lan.add_host(host);
        Tailscaled::start_through(self.command(host)).await
    }

    /// Starts a client on a new host that tries plain HTTP before TLS, as all clients before 1.106 do.
    pub async fn client_preferring_http(&mut self, host: u64) -> Tailscaled {
        self.lan.add_host(host);
        let mut command = self.command(host);
        command.arg("TS_DISABLE_NOISE_PQ_HTTPS=true");
        Tailscaled::start_through(command).await
    }

    /// Starts a client on a new host, and joins as `host<N>`.
    pub async fn join(&mut self, host: u64) -> Tailscaled {
        let client = self.client(host).await;
        client.join(self.access.url(), &format!("host{host}"), &self.key, &[]);
        client
    }

    pub async fn restart_each(&mut self) {
        for id in 1..=3 {
            self.lan.stop(id).await;
            self.lan.start().await;
            self.wait_for_url().await;
        }
    }

    /// Waits until a node has a session on exactly one replica, and returns that replica.
    pub async fn replica_of(&mut self, node: u64) -> u64 {
        let replica = || {
            let connection = self.lan.replica(1).get(&format!("/api/v1/node/{node}/connection"))?;
            connection["replicas"].as_array().filter(|replicas| replicas.len() == 1)?[0].as_u64()
        };
        eventually_some("the node has one session", TIMEOUT, replica).await
    }

    /// Makes a replica's host silent, without closing any connection.
    pub fn power_off(&mut self, id: u64) {
        self.lan.shell(0, &format!("ip link set port{} down", host_of(id)));
        self.lan.replica(id).kill();
    }

    /// Sets a policy that allows only the echo port and `port`.
    pub async fn open_port(&self, via: u64, port: u16) {
        let policy = format!(r#"{{"grants": [{{"src": ["*"], "dst": ["*"], "ip": ["7", "{port}"]}}]}}"#);
        let command = format!("policy set -f {}", self.write("policy.json", &policy).display());
        eventually("the policy is set", TIMEOUT, || self.lan.run(via, &command).status.success()).await;
    }

    fn write(&self, name: &str, text: &str) -> PathBuf {
        let path = self.lan.dir().join(name);
        std::fs::write(&path, text).expect("the file is writable");
        path
    }
}
