//! Runs Tailscale nodes in one process that embeds Tailscale's Go library (`tests/clients/tsclient`).

use super::programs::program;
use super::wait::{eventually, eventually_some};
use serde_json::{Value, json};
use std::fs::File;
use std::io::{BufRead, BufReader, Write};
use std::net::IpAddr;
use std::path::PathBuf;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tempfile::TempDir;

/// Joining takes a few seconds, but much longer on a busy machine.
const JOIN_TIMEOUT: Duration = Duration::from_secs(90);
/// Exceeds `tsclient`'s own command timeout of 30 s.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(40);
const PING_TIMEOUT: Duration = Duration::from_secs(5);
const PING_RETRIES: usize = 5;

/// A process with any number of nodes.
pub struct Fleet {
    child: Child,
    input: Mutex<ChildStdin>,
    messages: Arc<Mutex<Vec<Value>>>,
    next: AtomicU64,
    dir: TempDir,
}

/// Options for joining a node to the tailnet.
#[derive(Clone, Debug)]
pub struct Up {
    control: String,
    auth_key: String,
    tags: Vec<String>,
    ephemeral: bool,
}

impl Up {
    pub fn at(control: String) -> Up {
        Up { control, auth_key: String::new(), tags: Vec::new(), ephemeral: false }
    }

    pub fn key(self, auth_key: &str) -> Up {
        Up { auth_key: auth_key.into(), ..self }
    }

    pub fn tags(self, tags: &[&str]) -> Up {
        Up { tags: tags.iter().map(|tag| tag.to_string()).collect(), ..self }
    }

    pub fn ephemeral(self) -> Up {
        Up { ephemeral: true, ..self }
    }
}

impl Fleet {
    /// Starts the process. `environment` applies to all of its nodes.
    pub fn start(environment: &[(&str, &str)]) -> Fleet {
        let dir = tempfile::Builder::new().prefix("quorumscale-fleet-").tempdir().expect("a directory");
        let log = File::create(dir.path().join("log")).expect("a log");
        let mut child = Command::new(program("tsclient"))
            .envs(environment.iter().copied())
            .env("TS_NO_LOGS_NO_SUPPORT", "true")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(log)
            .spawn()
            .expect("tsclient starts");
        let messages = Arc::new(Mutex::new(Vec::new()));
        let (sink, output) = (messages.clone(), child.stdout.take().expect("stdout is piped"));
        std::thread::spawn(move || {
            for line in BufReader::new(output).lines().map_while(Result::ok) {
                let value = serde_json::from_str(&line).unwrap_or_else(|_| json!({ "error": line }));
                sink.lock().expect("the lock is not poisoned").push(value);
            }
        });
        let input = Mutex::new(child.stdin.take().expect("stdin is piped"));
        Fleet { child, input, messages, next: AtomicU64::new(1), dir }
    }

    /// Starts a node. A name that was used before keeps its state directory.
    pub async fn up(&self, name: &str, up: Up) -> Tsnet<'_> {
        let node = Tsnet { fleet: self, name: name.into(), since: self.message_count() };
        let command = json!({
            "node": name, "cmd": "up", "control": up.control, "dir": self.node_dir(name),
            "auth_key": up.auth_key, "tags": up.tags, "ephemeral": up.ephemeral,
        });
        self.call(command).await.unwrap_or_else(|e| panic!("failed to start node {name}: {e}"));
        node
    }

    /// Returns a handle to a node that is already started.
    pub fn node(&self, name: &str) -> Tsnet<'_> {
        Tsnet { fleet: self, name: name.into(), since: 0 }
    }

    async fn call(&self, mut command: Value) -> Result<Value, String> {
        let id = self.next.fetch_add(1, Ordering::Relaxed);
        command["id"] = json!(id);
        let line = format!("{command}\n");
        self.input.lock().expect("the lock is not poisoned").write_all(line.as_bytes()).map_err(|e| e.to_string())?;
        let response = eventually_some(&format!("a response to {command}"), RESPONSE_TIMEOUT, || {
            self.find(0, |message| message["id"] == id)
        })
        .await;
        match response.get("error") {
            Some(error) => Err(error.as_str().unwrap_or_default().into()),
            None => Ok(response["ok"].clone()),
        }
    }

    fn message_count(&self) -> usize {
        self.messages.lock().expect("the lock is not poisoned").len()
    }

    /// Returns the newest matching output line, ignoring the first `since` lines.
    fn find(&self, since: usize, predicate: impl Fn(&Value) -> bool) -> Option<Value> {
        let messages = self.messages.lock().expect("the lock is not poisoned");
        messages.iter().skip(since).rev().find(|value| predicate(value)).cloned()
    }

    /// Returns the log of all nodes.
    pub fn log(&self) -> String {
        String::from_utf8_lossy(&std::fs::read(self.dir.path().join("log")).unwrap_or_default()).into_owned()
    }

    fn node_dir(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }
}

impl Drop for Fleet {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let messages = self.messages.lock().map(|messages| messages.clone()).unwrap_or_default();
            eprintln!("--- clients");
            for value in messages.iter().rev().take(30).rev() {
                eprintln!("{value}");
            }
        }
        self.child.kill().ok();
        self.child.wait().ok();
    }
}

/// A node of a [`Fleet`].
pub struct Tsnet<'a> {
    fleet: &'a Fleet,
    name: String,
    /// The number of lines that the fleet had printed when this node started.
    since: usize,
}

impl Tsnet<'_> {
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Waits until the node is running, and returns its addresses, IPv4 first.
    pub async fn running(&self) -> Vec<IpAddr> {
        let value = self.event("running", JOIN_TIMEOUT).await;
        let addresses = value.as_array().expect("a list of addresses");
        addresses.iter().map(|a| a.as_str().and_then(|a| a.parse().ok()).expect("an address")).collect()
    }

    /// Returns true if the node is running before the timeout.
    pub async fn is_running_within(&self, timeout: Duration) -> bool {
        let deadline = tokio::time::Instant::now() + timeout;
        while self.last_event("running").is_none() {
            if tokio::time::Instant::now() >= deadline {
                return false;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        true
    }

    /// Waits for the login URL and returns it.
    pub async fn auth_url(&self) -> String {
        self.event("auth_url", JOIN_TIMEOUT).await.as_str().expect("a string").into()
    }

    /// Waits for a login to fail, and returns the server's error message.
    pub async fn login_error(&self) -> String {
        self.event("login_error", JOIN_TIMEOUT).await.as_str().expect("a string").into()
    }

    /// Waits until the node reports a state, such as `NeedsLogin`.
    pub async fn state(&self, state: &str) {
        eventually(&format!("{} is {state}", self.name), JOIN_TIMEOUT, || {
            self.last_event("state").is_some_and(|s| s == state)
        })
        .await;
    }

    async fn event(&self, kind: &str, timeout: Duration) -> Value {
        eventually_some(&format!("{} emits the event {kind:?}", self.name), timeout, || self.last_event(kind)).await
    }

    fn last_event(&self, kind: &str) -> Option<Value> {
        let found = self.fleet.find(self.since, |message| message["node"] == *self.name && message["event"] == kind)?;
        Some(found["value"].clone())
    }

    async fn call(&self, command: &str, mut rest: Value) -> Result<Value, String> {
        rest["node"] = json!(self.name);
        rest["cmd"] = json!(command);
        self.fleet.call(rest).await
    }

    /// Fetches a page through the tunnel.
    pub async fn get(&self, url: &str) -> Result<String, String> {
        Ok(self.call("get", json!({ "url": url })).await?.as_str().unwrap_or_default().into())
    }

    /// Fetches a peer's page by address and checks that it contains the peer's name. Retries while the tunnel is being
    /// established.
    pub async fn reaches(&self, address: IpAddr, name: &str) {
        let url = match address {
            IpAddr::V4(address) => format!("http://{address}/"),
            IpAddr::V6(address) => format!("http://[{address}]/"),
        };
        // Until the peer is in the map, an attempt fails at once without a default route, and takes 30 seconds with one.
        let started = tokio::time::Instant::now();
        loop {
            let error = match self.get(&url).await {
                Ok(body) => return assert_eq!(body, format!("hello from {name}"), "{url} should be served by {name}"),
                Err(error) => error,
            };
            let waited = started.elapsed();
            let failure = format!("{} cannot reach {name} at {url} after {waited:.1?}: {error}", self.name);
            assert!(waited < JOIN_TIMEOUT, "{failure}");
            eprintln!("{failure}");
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    }

    /// Returns the node's `state`, `self` and `peers`. See `tsclient`.
    pub async fn status(&self) -> Value {
        self.call("status", json!({})).await.unwrap_or_else(|e| panic!("{}: status: {e}", self.name))
    }

    /// Sends a `disco`, `TSMP` or `ICMP` ping, and returns the result.
    pub async fn ping(&self, address: IpAddr, kind: &str) -> Result<Value, String> {
        let send = || self.call("ping", json!({ "ip": address.to_string(), "type": kind }));
        // Like `tailscale ping`, this tolerates packet loss. Nodes may choose a path over another test's network
        // interface, and need a few seconds to notice when it is removed.
        for _ in 0..PING_RETRIES {
            if let Ok(result) = tokio::time::timeout(PING_TIMEOUT, send()).await {
                return result;
            }
        }
        send().await
    }

    /// Selects the relay at this address as the node's home, and returns the region code.
    pub async fn home(&self, address: &str) -> String {
        let code = self.call("home", json!({ "address": address })).await;
        code.unwrap_or_else(|e| panic!("{}: failed to select the relay at {address}: {e}", self.name))
            .as_str()
            .unwrap_or_default()
            .into()
    }

    pub async fn logout(&self) {
        self.call("logout", json!({})).await.unwrap_or_else(|e| panic!("{}: logout: {e}", self.name));
    }

    /// Stops the node without logging out.
    pub async fn close(self) {
        self.call("close", json!({})).await.unwrap_or_else(|e| panic!("{}: close: {e}", self.name));
    }
}
