//! A [`Lan`] for applications: three replicas, and a host outside the tailnet with a CA and a name server.
//!
//! Every name resolves to replica 1. Visitors choose a replica with `curl --resolve`.

use super::funnel::ca::Ca;
use super::funnel::{OUTSIDE, output_of};
use super::lan::{Lan, TIMEOUT, address_of, host_of};
use super::{Process, Tailscaled, eventually, program};
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The port of `target.mjs`.
pub const PORT: u16 = 3000;

pub struct AppsLan {
    pub lan: Lan,
    ca: Ca,
    _name_server: Process,
}

/// Returns the domain of the application with this name.
pub fn domain(app: &str) -> String {
    format!("{app}.example.com")
}

impl AppsLan {
    /// Configures the replicas without starting them. `config` adds top-level sections.
    pub async fn new(server_url: Option<&str>, config: &str) -> AppsLan {
        let tailscaled = program("tailscaled");
        let own = format!("acme_url: {}\nfunnel:\n  tailscaled_path: {}\n", Ca::directory_url(), tailscaled.display());
        let mut lan = Lan::new(server_url, &(own + config));
        lan.add_host(OUTSIDE);
        let (dir, outside) = (lan.dir().to_owned(), address_of(OUTSIDE));

        let mut command = lan.command(OUTSIDE);
        command.args(["pebble-challtestsrv", "-http01=", "-https01=", "-tlsalpn01=", "-defaultIPv6="]);
        command.arg(format!("-dns01={outside}:53")).arg(format!("-defaultIPv4={}", address_of(host_of(1))));
        let name_server = Process::start(&mut command, &dir.join("dns.log"));
        std::fs::write(dir.join("resolv.conf"), format!("nameserver {outside}\n")).expect("a file");

        let ca = Ca::start(&lan, &dir, outside).await;
        for id in 1..=3 {
            let runner = resolving(&lan, host_of(id));
            let replica = lan.replica(id);
            replica.runner = Some(runner);
            replica.environment.push(("SSL_CERT_FILE".into(), ca.trusted().display().to_string()));
        }
        AppsLan { lan, ca, _name_server: name_server }
    }

    /// Starts the replicas with the default policy, and creates the user `ann`.
    pub async fn start() -> AppsLan {
        let mut net = Self::new(None, "").await;
        net.lan.start().await;
        net.lan.cli(1, "users create ann");
        net
    }

    /// Returns the PEM file of the CA that issues the applications' certificates.
    pub fn roots(&self) -> PathBuf {
        self.ca.roots()
    }

    /// Adds a stock client on a new host, and logs it in with a tag and these flags.
    pub async fn add_node(&mut self, host: u64, name: &str, flags: &[&str]) -> Tailscaled {
        let client = self.lan.add_client(host).await;
        let key = self.lan.cli(1, "preauthkeys create --tags tag:web");
        client.join(&self.lan.replica(1).url(), name, &key, flags);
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
        command.env("NODE_EXTRA_CA_CERTS", self.roots()).args(["node", script.as_str()]).args(arguments);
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

    /// Returns a command that runs its arguments outside the tailnet. `curl` trusts the CA there.
    pub fn outside(&self) -> Command {
        let mut command = resolving(&self.lan, OUTSIDE);
        command.env("CURL_CA_BUNDLE", self.roots()).env("no_proxy", "*");
        command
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
        let server = format!("http://{}:8080", address_of(host_of(1)));
        let mut accept = self.outside();
        accept.args(["curl", "-fsS", "--data", body.as_str(), "-H", "Content-Type: application/json", "-H"]);
        accept.arg(format!("Origin: {server}")).arg("--cookie-jar").arg(self.cookies());
        output_of(accept.arg(format!("{server}/api/v1/console/account/accept"))).expect("the invitation is accepted");

        let mut open = self.anonymous_curl(1, app, "/");
        open.args(["--location", "-H", "Accept: text/html", "--cookie"]).arg(self.cookies());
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
        let (mut command, domain) = (self.outside(), domain(app));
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

/// Returns a command that runs its arguments on a host, with the test's name server.
fn resolving(lan: &Lan, host: u64) -> Command {
    let mut command = lan.command(host);
    command.args(["unshare", "--mount", "sh", "-ec", r#"mount --bind "$0" /etc/resolv.conf; exec "$@""#]);
    command.arg(lan.dir().join("resolv.conf"));
    command
}
