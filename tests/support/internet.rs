//! A [`Lan`] that stands in for the internet: three replicas under one HTTPS name, PowerDNS for `example.com`, and a CA.

use super::deployment::{NAME, URL};
use super::funnel::ca::Ca;
use super::funnel::{OUTSIDE, output_of};
use super::lan::{Lan, address_of, host_of};
use super::powerdns::{PowerDns, TOKEN};
use super::{Tailscaled, program};
use serde_json::{Value, json};
use std::path::PathBuf;
use std::process::Command;

/// Runs its arguments with the resolver and the trusted certificates in the directory `$0`.
const ON_THE_INTERNET: &str = r#"mount --bind "$0/resolv.conf" /etc/resolv.conf
unset http_proxy https_proxy all_proxy HTTP_PROXY HTTPS_PROXY ALL_PROXY
export SSL_CERT_FILE="$0/bundle.pem" CURL_CA_BUNDLE="$0/bundle.pem" GIT_SSL_CAINFO="$0/bundle.pem"
exec "$@""#;

/// The cluster has `group:staff`, and no node may reach another.
const POLICY: &str = r#"{"groups": {"group:staff": ["alice@"]}, "tagOwners": {"tag:server": []}, "grants": []}"#;

pub struct Internet {
    dns: PowerDns,
    ca: Ca,
    pub lan: Lan,
}

impl Internet {
    /// Starts the replicas, which have the name server's API token if `has_provider` is true.
    pub async fn start(has_provider: bool) -> Internet {
        let tailscaled = program("tailscaled");
        let config = format!(
            "tls_cert_path: ../tls.crt\ntls_key_path: ../tls.key\nfunnel:\n  tailscaled_path: {}\n# more\n",
            tailscaled.display()
        );
        let mut lan = Lan::new(Some(URL), &config);
        lan.add_host(OUTSIDE);
        let dns = PowerDns::start_through(lan.command(OUTSIDE), (address_of(OUTSIDE), 53).into()).await;
        let ca = Ca::start(&lan, lan.dir(), address_of(OUTSIDE)).await;
        let mut this = Internet { dns, ca, lan };
        this.set_up_names();
        (1..=3).for_each(|id| this.configure(id, has_provider));
        this.lan.start().await;
        this.lan.cli(1, "users create alice");
        this.lan.cli(1, &format!("policy set -f {}", this.write("policy.hujson", POLICY).display()));
        this
    }

    fn set_up_names(&self) {
        let own = rcgen::generate_simple_self_signed([NAME.to_owned()]).expect("a certificate");
        let trusted = std::fs::read_to_string(self.ca.trusted()).expect("the CA's certificates");
        self.write("tls.crt", &own.cert.pem());
        self.write("tls.key", &own.signing_key.serialize_pem());
        self.write("bundle.pem", &(own.cert.pem() + &trusted));
        self.write("resolv.conf", &format!("nameserver {}\n", address_of(OUTSIDE)));
        self.set_records("ns.example.com", "A", &[address_of(OUTSIDE).to_string()]);
        self.set_records("example.com", "NS", &["ns.example.com.".into()]);
        self.set_records(NAME, "A", &Self::replica_addresses());
    }

    fn configure(&mut self, id: u64, has_provider: bool) {
        let mut more = format!("acme_url: {}\n", Ca::directory_url());
        if has_provider {
            let provider = json!({"name": "powerdns", "server_url": self.dns.url(), "api_token": TOKEN});
            more += &format!("dns:\n  challenge:\n    provider: {provider}\n");
        }
        self.lan.reconfigure(id, "# more\n", &more);
        self.lan.reconfigure(id, ":8080", ":443");
        self.lan.reconfigure(id, "    listen_addr: 0.0.0.0:8443\n", "");
        let runner = self.command(host_of(id));
        self.lan.replica(id).runner = Some(runner);
    }

    pub fn replica_addresses() -> Vec<String> {
        Vec::from_iter((1..=3).map(|id| address_of(host_of(id)).to_string()))
    }

    pub fn write(&self, name: &str, text: &str) -> PathBuf {
        let path = self.lan.dir().join(name);
        std::fs::write(&path, text).expect("a file");
        path
    }

    /// Returns a command that runs its arguments on a host that resolves the names and trusts their certificates.
    pub fn command(&self, host: u64) -> Command {
        let mut command = self.lan.command(host);
        command.args(["unshare", "--mount", "sh", "-ec", ON_THE_INTERNET]).arg(self.lan.dir());
        command
    }

    /// Runs `curl` outside the tailnet, and returns the body or its error.
    pub fn curl(&self, arguments: &[&str]) -> Result<String, String> {
        output_of(self.command(OUTSIDE).args(["curl", "-fsS", "--max-time", "20"]).args(arguments))
    }

    /// Replaces a name's records, as an admin would.
    pub fn set_records(&self, name: &str, kind: &str, values: &[String]) {
        let records = Vec::from_iter(values.iter().map(|value| json!({"content": value, "disabled": false})));
        let set =
            json!({"name": format!("{name}."), "type": kind, "ttl": 1, "changetype": "REPLACE", "records": records});
        let url = format!("{}/api/v1/servers/localhost/zones/example.com.", self.dns.url());
        let (key, body) = (format!("X-API-Key: {TOKEN}"), json!({"rrsets": [set]}).to_string());
        let sent = self.curl(&["--retry", "5", "--retry-connrefused", "-X", "PATCH", "-H", &key, "-d", &body, &url]);
        sent.expect("PowerDNS accepts the records");
    }

    /// Returns the sorted values of a name's records.
    pub fn records(&self, name: &str, kind: &str) -> Vec<String> {
        let found = self.lan.shell(OUTSIDE, &format!("kdig +short @{} {name} {kind}", address_of(OUTSIDE)));
        let mut values = Vec::from_iter(found.lines().filter(|line| !line.is_empty()).map(String::from));
        values.sort();
        values
    }

    /// Adds a host with a stock client that is tagged as a server.
    pub async fn add_node(&mut self, host: u64, name: &str) -> Tailscaled {
        self.lan.add_host(host);
        let client = Tailscaled::start_through(self.command(host)).await;
        client.join(URL, name, &self.lan.cli(1, "preauthkeys create --tags tag:server"), &[]);
        client
    }

    /// Returns the JSON output of a command.
    pub fn json(&self, replica: u64, line: &str) -> Value {
        serde_json::from_str(&self.lan.cli(replica, &format!("{line} -o json"))).expect("valid JSON")
    }
}
