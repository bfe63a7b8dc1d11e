//! A [`Lan`] for applications: three replicas, and a host outside the tailnet with a CA and PowerDNS for `example.com`.

use super::deployment::{NAME, URL};
use super::funnel::ca::Ca;
use super::funnel::{OUTSIDE, output_of};
use super::lan::{Lan, TIMEOUT, address_of, host_of};
use super::powerdns::{PowerDns, TOKEN};
use super::{Process, Tailscaled, eventually, program};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::process::Command;

/// Runs its arguments with the resolver and the trusted certificates in the directory `$0`.
const ON_THE_INTERNET: &str = r#"mount --bind "$0/resolv.conf" /etc/resolv.conf
unset http_proxy https_proxy all_proxy HTTP_PROXY HTTPS_PROXY ALL_PROXY
export SSL_CERT_FILE="$0/bundle.pem" CURL_CA_BUNDLE="$0/bundle.pem" GIT_SSL_CAINFO="$0/bundle.pem"
exec "$@""#;

/// The cluster has `group:staff`, and no node may reach another.
const POLICY: &str = r#"{"groups": {"group:staff": ["alice@"]}, "tagOwners": {"tag:web": []}, "grants": []}"#;

/// The port of `target.mjs`.
pub const PORT: u16 = 3000;

pub struct AppsLan {
    dns: PowerDns,
    ca: Ca,
    pub lan: Lan,
    /// The URL at which clients log in.
    url: String,
}

/// Returns the domain of the application with this name.
pub fn domain(app: &str) -> String {
    format!("{app}.example.com")
}

pub fn replica_addresses() -> Vec<String> {
    Vec::from_iter((1..=3).map(|id| address_of(host_of(id)).to_string()))
}

impl AppsLan {
    /// Configures the replicas without starting them. `config` adds top-level sections.
    async fn new(server_url: Option<&str>, config: &str) -> AppsLan {
        let tailscaled = program("tailscaled");
        let own = format!("acme_url: {}\nfunnel:\n  tailscaled_path: {}\n", Ca::directory_url(), tailscaled.display());
        let mut lan = Lan::new(server_url, &(own + config));
        lan.add_host(OUTSIDE);
        let outside = address_of(OUTSIDE);
        let dns = PowerDns::start_through(lan.command(OUTSIDE), (outside, 53).into()).await;
        let ca = Ca::start(&lan, lan.dir(), outside).await;
        let trusted = std::fs::read_to_string(ca.trusted()).expect("the CA's certificates");
        let url = server_url.map_or_else(|| lan.replica(1).url(), String::from);
        let mut net = AppsLan { dns, ca, lan, url };

        let server = rcgen::generate_simple_self_signed([NAME.to_owned()]).expect("a certificate");
        net.write("tls.crt", &server.cert.pem());
        net.write("tls.key", &server.signing_key.serialize_pem());
        net.write("bundle.pem", &(server.cert.pem() + &trusted));
        net.write("resolv.conf", &format!("nameserver {outside}\n"));
        net.set_records("ns.example.com", "A", &[outside.to_string()]);
        net.set_records("example.com", "NS", &["ns.example.com.".into()]);
        for id in 1..=3 {
            let runner = net.command(host_of(id));
            net.lan.replica(id).runner = Some(runner);
        }
        net
    }

    /// Starts replicas that use plain HTTP and the default policy, and creates the user `ann`. Every name resolves to
    /// replica 1, so visitors choose a replica with `curl --resolve`.
    pub async fn start() -> AppsLan {
        let mut net = Self::new(None, "").await;
        net.set_records("*.example.com", "A", &replica_addresses()[..1]);
        net.lan.start().await;
        net.lan.cli(1, "users create ann");
        net
    }

    /// Starts replicas that share one HTTPS name and [`POLICY`], and creates the user `alice`. They have the name
    /// server's API token if `has_provider` is true.
    pub async fn start_with_name(has_provider: bool) -> AppsLan {
        const TLS: &str = "tls_cert_path: ../tls.crt\ntls_key_path: ../tls.key\n";
        let mut net = Self::new(Some(URL), TLS).await;
        net.set_records(NAME, "A", &replica_addresses());
        let provider = json!({"name": "powerdns", "server_url": net.dns.url(), "api_token": TOKEN});
        for id in 1..=3 {
            net.lan.reconfigure(id, ":8080", ":443");
            net.lan.reconfigure(id, "    listen_addr: 0.0.0.0:8443\n", "");
            if has_provider {
                net.lan.reconfigure(id, TLS, &format!("{TLS}dns:\n  challenge:\n    provider: {provider}\n"));
            }
        }
        net.lan.start().await;
        net.lan.cli(1, "users create alice");
        net.lan.cli(1, &format!("policy set -f {}", net.write("policy.hujson", POLICY).display()));
        net
    }

    /// Adds a stock client on a new host, and logs it in with a tag and these flags.
    pub async fn add_node(&mut self, host: u64, name: &str, flags: &[&str]) -> Tailscaled {
        self.lan.add_host(host);
        let client = Tailscaled::start_through(self.command(host)).await;
        client.join(&self.url, name, &self.lan.cli(1, "preauthkeys create --tags tag:web"), flags);
        client
    }

    /// Starts `target.mjs` on a host. Its page is a JSON object with this `name`, the request's `headers` and the number
    /// of bytes `received`.
    pub async fn start_target(&self, host: u64, name: &str) -> Process {
        let target = self.start_script(host, "target.mjs", &[name, &PORT.to_string()]);
        eventually("the target listens", TIMEOUT, || target.output().contains("listening")).await;
        target
    }

    /// Starts one of the scripts in `tests/support/apps` on a host. It trusts the CA.
    pub fn start_script(&self, host: u64, script: &str, arguments: &[&str]) -> Process {
        let script = format!("{}/tests/support/apps/{script}", env!("CARGO_MANIFEST_DIR"));
        let mut command = self.lan.command(host);
        command.env("NODE_EXTRA_CA_CERTS", self.ca.roots()).args(["node", script.as_str()]).args(arguments);
        Process::start(&mut command, &self.new_log())
    }

    /// Publishes an application for Ann, and returns her token once every replica serves it.
    pub async fn publish(&self, app: &str, targets: &str) -> String {
        self.lan.cli(1, &format!("apps create {app} --domain {} --target {targets} --allow ann@", domain(app)));
        let token = self.lan.cli(1, &format!("apps tokens create {app} --user ann"));
        for replica in 1..=3 {
            let is_served = || output_of(&mut self.curl(replica, app, &token, "/")).is_ok();
            eventually(&format!("replica {replica} serves {app}"), TIMEOUT, is_served).await;
        }
        token
    }

    /// Returns a command that runs its arguments on a host that resolves the names and trusts their certificates.
    pub fn command(&self, host: u64) -> Command {
        let mut command = self.lan.command(host);
        command.args(["unshare", "--mount", "sh", "-ec", ON_THE_INTERNET]).arg(self.dir());
        command
    }

    /// Runs `curl` outside the tailnet, and returns the body or its error.
    pub fn fetch(&self, arguments: &[&str]) -> Result<String, String> {
        output_of(self.command(OUTSIDE).args(["curl", "-fsS", "--max-time", "20"]).args(arguments))
    }

    /// Returns a `curl` command that requests a path through one replica.
    pub fn curl(&self, replica: u64, app: &str, token: &str, path: &str) -> Command {
        let mut command = self.anonymous_curl(replica, app, path);
        command.args(["--oauth2-bearer", token]);
        command
    }

    /// Gives Ann a password, and signs her in to an application through replica 1 as a browser would.
    pub fn sign_in(&self, app: &str) {
        let link = self.lan.cli(1, "users invite ann");
        let (_, key) = link.split_once("#invite=").expect("an invitation link");
        let body = json!({"key": key, "password": "plinth gazebo walrus utopia"}).to_string();
        // Passwords and sessions use the cluster's own certificate.
        let server = format!("https://{}:8080", address_of(host_of(1)));
        let mut accept = self.command(OUTSIDE);
        accept.args(["curl", "-fsSk", "--data", body.as_str(), "-H", "Content-Type: application/json", "-H"]);
        accept.arg(format!("Origin: {server}")).arg("--cookie-jar").arg(self.cookies());
        output_of(accept.arg(format!("{server}/api/v1/console/account/accept"))).expect("the invitation is accepted");

        let mut open = self.anonymous_curl(1, app, "/");
        open.args(["--location", "--insecure", "-H", "Accept: text/html", "--cookie"]).arg(self.cookies());
        output_of(open.arg("--cookie-jar").arg(self.cookies())).expect("the sign-in succeeds");
    }

    /// Like [`Self::page`], with the cookie from [`Self::sign_in`]. It follows no redirect, so it cannot sign in again.
    #[track_caller]
    pub fn page_with_cookie(&self, replica: u64, app: &str) -> Result<Value, String> {
        let page = output_of(self.anonymous_curl(replica, app, "/").arg("--cookie").arg(self.cookies()))?;
        Ok(serde_json::from_str(&page).expect("JSON"))
    }

    fn cookies(&self) -> PathBuf {
        self.dir().join("cookies")
    }

    fn anonymous_curl(&self, replica: u64, app: &str, path: &str) -> Command {
        let (mut command, domain) = (self.command(OUTSIDE), domain(app));
        command.args(["curl", "-fsSN", "--max-time", "120", "--resolve"]);
        command.arg(format!("{domain}:443:{}", address_of(host_of(replica)))).arg(format!("https://{domain}{path}"));
        command
    }

    /// Requests the page of `target.mjs` once, with more arguments for `curl`.
    #[track_caller]
    pub fn page(&self, replica: u64, app: &str, token: &str, arguments: &[&str]) -> Value {
        let page = output_of(self.curl(replica, app, token, "/").args(arguments)).expect("the request succeeds");
        serde_json::from_str(&page).expect("JSON")
    }

    /// Opens a stream of server-sent events. The process exits when the connection closes.
    pub async fn events(&self, replica: u64, app: &str, token: &str) -> Process {
        ticking(Process::start(&mut self.curl(replica, app, token, "/events"), &self.new_log())).await
    }

    /// Like [`Self::events`], for a WebSocket that echoes the client's ticks.
    pub async fn websocket(&self, replica: u64, app: &str, token: &str) -> Process {
        let (address, domain) = (address_of(host_of(replica)).to_string(), domain(app));
        ticking(self.start_script(OUTSIDE, "websocket.mjs", &[&address, &domain, token])).await
    }

    /// Replaces a name's records, as an admin would.
    pub fn set_records(&self, name: &str, kind: &str, values: &[String]) {
        let records = Vec::from_iter(values.iter().map(|value| json!({"content": value, "disabled": false})));
        let set =
            json!({"name": format!("{name}."), "type": kind, "ttl": 1, "changetype": "REPLACE", "records": records});
        let url = format!("{}/api/v1/servers/localhost/zones/example.com.", self.dns.url());
        let (key, body) = (format!("X-API-Key: {TOKEN}"), json!({"rrsets": [set]}).to_string());
        let sent = self.fetch(&["--retry", "5", "--retry-connrefused", "-X", "PATCH", "-H", &key, "-d", &body, &url]);
        sent.expect("PowerDNS accepts the records");
    }

    /// Returns the sorted values of a name's records.
    pub fn records(&self, name: &str, kind: &str) -> Vec<String> {
        let found = self.lan.shell(OUTSIDE, &format!("kdig +short @{} {name} {kind}", address_of(OUTSIDE)));
        let mut values = Vec::from_iter(found.lines().filter(|line| !line.is_empty()).map(String::from));
        values.sort();
        values
    }

    /// Returns the JSON output of a command.
    #[track_caller]
    pub fn json(&self, replica: u64, line: &str) -> Value {
        serde_json::from_str(&self.lan.cli(replica, &format!("{line} -o json"))).expect("valid JSON")
    }

    pub fn write(&self, name: &str, text: &str) -> PathBuf {
        let path = self.dir().join(name);
        std::fs::write(&path, text).expect("a file");
        path
    }

    pub fn dir(&self) -> &Path {
        self.lan.dir()
    }

    fn new_log(&self) -> PathBuf {
        self.dir().join(format!("process{}.log", rand::random::<u32>()))
    }
}

/// Waits until a client has received its first tick.
async fn ticking(client: Process) -> Process {
    eventually("the stream starts or fails", TIMEOUT, || !client.output().is_empty()).await;
    assert!(client.output().starts_with("data: tick"), "{}", client.output());
    client
}
