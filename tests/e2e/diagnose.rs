//! `diagnose` against stock clients in network namespaces. Each verdict is compared with a real connection attempt.

mod causes;
mod paths;
mod traffic;
mod upgrade;

use crate::support::lan::{Lan, TIMEOUT, address_of, host_of};
use crate::support::{Process, Tailscaled};
use serde_json::Value;
use std::time::{Duration, Instant};

const PAGE: &str = "it works";
/// The number of spaces after [`PAGE`], which makes a download stand out from the pings.
const PADDING: u64 = 100_000;

/// Three replicas, the users alice and bob, and the clients that a test adds.
struct Tailnet {
    processes: Vec<Process>,
    lan: Lan,
    dir: tempfile::TempDir,
}

/// A stock client on a host of its own.
struct Client {
    name: &'static str,
    daemon: Tailscaled,
    address: String,
}

impl Tailnet {
    async fn start() -> Tailnet {
        let mut lan = Lan::new(None, "");
        lan.start().await;
        for user in ["alice", "bob"] {
            lan.cli(1, &format!("users create {user}"));
        }
        Tailnet { processes: Vec::new(), lan, dir: tempfile::tempdir().expect("a directory") }
    }

    /// Adds a host without IPv6, which would bypass the tests' firewalls, and runs a script on it.
    fn add_host(&mut self, host: u64, script: &str) {
        self.lan.add_host(host);
        self.lan.shell(host, &format!("echo 1 >/proc/sys/net/ipv6/conf/eth0/disable_ipv6\n{script}"));
    }

    /// Serves [`PAGE`] on port 80 of a host.
    fn serve(&mut self, host: u64) {
        let script = format!(
            "require('http').createServer((_, response) => response.end('{PAGE}' + ' '.repeat({PADDING}))).listen(80, '0.0.0.0')"
        );
        let log = self.dir.path().join(format!("web{host}.log"));
        self.processes.push(Process::start(self.lan.command(host).args(["node", "-e", &script]), &log));
    }

    /// Starts a client, and logs it in through a replica. `owner` holds the flags for its auth key.
    async fn join(&self, host: u64, replica: u64, name: &'static str, owner: &str) -> Client {
        self.log_in(Tailscaled::start_through(self.lan.command(host)).await, replica, name, owner, &[])
    }

    fn log_in(&self, daemon: Tailscaled, replica: u64, name: &'static str, owner: &str, flags: &[&str]) -> Client {
        let url = format!("http://{}:8080", address_of(host_of(replica)));
        daemon.join(&url, name, &self.cli(&format!("preauthkeys create {owner}")), flags);
        let address = String::from_utf8_lossy(&daemon.tailscale(&["ip", "-4"]).stdout).trim().into();
        Client { name, daemon, address }
    }

    #[track_caller]
    fn cli(&self, line: &str) -> String {
        self.lan.cli(1, line)
    }

    fn set_policy(&self, policy: &Value) {
        let path = self.dir.path().join("policy.json");
        std::fs::write(&path, policy.to_string()).expect("the policy is writable");
        self.cli(&format!("policy set -f {}", path.display()));
    }

    /// Repeats a command until its JSON meets a condition, because a change takes a moment to reach the clients.
    async fn until(&self, replica: u64, line: &str, condition: impl Fn(&Value) -> bool) -> Value {
        let deadline = Instant::now() + 2 * TIMEOUT;
        loop {
            let output = self.lan.run(replica, &format!("{line} -o json"));
            let result = serde_json::from_slice(&output.stdout).unwrap_or_default();
            if condition(&result) {
                return result;
            }
            assert!(Instant::now() < deadline, "{line}: {result:#}\n{}", String::from_utf8_lossy(&output.stderr));
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    }

    /// Waits until the diagnosis of port 80 has this cause, and a connection to `address` fails.
    async fn blocks(&self, from: &Client, to: &str, address: &str, cause: &str) -> Value {
        let is_blocked = |result: &Value| result["verdict"] == "blocked" && result["cause"]["code"] == cause;
        let line = format!("diagnose {} {to}:80", from.name);
        self.until(1, &line, |result| is_blocked(result) && !from.connects(address)).await
    }

    /// Waits until the diagnosis of port 80 finds no cause, and a connection to `address` succeeds.
    async fn reaches(&self, from: &Client, to: &str, address: &str) -> Value {
        let line = format!("diagnose {} {to}:80", from.name);
        self.until(1, &line, |result| result["verdict"] == "reachable" && from.connects(address)).await
    }
}

impl Client {
    fn connects(&self, address: &str) -> bool {
        self.daemon.fetch(address).contains(PAGE)
    }

    #[track_caller]
    fn run(&self, line: &str) {
        let output = self.daemon.tailscale(&line.split_whitespace().collect::<Vec<_>>());
        assert!(output.status.success(), "tailscale {line}: {output:?}");
    }
}

/// Returns the finding with this code, or null.
fn finding<'d>(diagnosis: &'d Value, code: &str) -> &'d Value {
    diagnosis["findings"].as_array().into_iter().flatten().find(|found| found["code"] == code).unwrap_or(&Value::Null)
}
