//! Server processes that share one file with `cluster.servers`. They also share a host, so their addresses and
//! directories come from the environment.

use crate::support::{Loopback, Process, Replica, eventually, without_settings};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(90);
const NAME: &str = "peers.quorumscale.test";

struct Servers {
    running: BTreeMap<u64, Process>,
    dir: tempfile::TempDir,
    loopback: Loopback,
}

impl Servers {
    fn new() -> Self {
        let servers = Self { running: BTreeMap::new(), dir: tempfile::tempdir().unwrap(), loopback: Loopback::new() };
        fs::write(servers.path("secret"), "5e".repeat(32)).unwrap();
        servers
    }

    /// Starts three servers at once, and creates the user alice.
    async fn three() -> Self {
        let mut servers = Self::new();
        servers.list(3);
        (1..=3).for_each(|server| servers.start(server));
        servers.wait_for_voters(1, &[1, 2, 3]).await;
        servers.ok(1, "users create alice");
        servers
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn configure(&self, entries: &str) {
        let first = self.loopback.address(1);
        let config = format!(
            "server_url: http://{first}:8080\nlisten_addr: {first}:8080\n\
             cluster:\n  secret_path: secret\n  load_balancer: true\n  servers: [{entries}]\n"
        );
        fs::write(self.path("config.yaml"), config).unwrap();
    }

    fn list(&self, count: u64) {
        let entries: Vec<_> = (1..=count).map(|server| self.loopback.address(server).to_string()).collect();
        self.configure(&entries.join(", "));
    }

    /// Gives the DNS name the addresses of these servers.
    fn resolve_to(&self, servers: &[u64]) {
        let line = |server: &u64| format!("{} {NAME}\n", self.loopback.address(*server));
        fs::write(self.path("hosts"), servers.iter().map(line).collect::<String>()).unwrap();
    }

    fn command(&self, server: u64, line: &str) -> Command {
        let mut command = Replica::command(self.dir.path());
        if line == "serve" && self.path("hosts").exists() {
            let program = command.get_program().to_owned();
            command = Command::new("unshare");
            let script = r#"mount --bind hosts /etc/hosts; exec env RESOLV_MULTI=on "$0" "$@""#;
            without_settings(command.args(["--mount", "sh", "-ec", script]).arg(program).current_dir(self.dir.path()));
        }
        let host = self.loopback.address(server);
        command.args(line.split(' ')).args(["-c", "config.yaml"]).envs([
            ("QUORUMSCALE_DATA_DIR", format!("data-{server}")),
            ("QUORUMSCALE_UNIX_SOCKET", format!("{server}.sock")),
            ("QUORUMSCALE_LISTEN_ADDR", format!("{host}:8080")),
            ("QUORUMSCALE_CLUSTER_LISTEN_ADDR", format!("{host}:7946")),
        ]);
        command
    }

    fn start(&mut self, server: u64) {
        let process = Process::start(&mut self.command(server, "serve"), &self.path(&format!("{server}.log")));
        self.running.insert(server, process);
    }

    /// Kills a server and deletes its data.
    fn wipe(&mut self, server: u64) {
        self.running.remove(&server);
        fs::remove_dir_all(self.path(&format!("data-{server}"))).unwrap();
    }

    fn ok(&self, server: u64, line: &str) -> String {
        let output = self.command(server, line).output().unwrap();
        assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    async fn wait_for_status(&self, server: u64, text: &str) {
        eventually(text, TIMEOUT, || {
            let output = self.command(server, "cluster status").output().unwrap();
            String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).contains(text)
        })
        .await;
    }

    /// Waits until a server reports that these replicas are the only members, and that all are healthy voters.
    async fn wait_for_voters(&self, server: u64, ids: &[u64]) {
        eventually(&format!("the voters {ids:?}"), TIMEOUT, || {
            let output = self.command(server, "cluster status -o json").output().unwrap();
            let status: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
            let members = status["members"].as_array().into_iter().flatten();
            let voter = |m: &Value| m["id"].as_u64().filter(|_| m["healthy"] == true && m["role"] != "learner");
            status["has_quorum"] == true && members.map(voter).eq(ids.iter().copied().map(Some))
        })
        .await;
    }
}

impl Drop for Servers {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.running.iter().for_each(|(server, process)| eprintln!("--- server {server}\n{}", process.output()));
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn servers_form_replace_and_grow_without_commands() {
    let mut servers = Servers::three().await;
    servers.wipe(1);
    servers.start(1);
    servers.wait_for_voters(1, &[2, 3, 11]).await;
    assert!(servers.ok(1, "users list").contains("alice"));
    assert!(servers.ok(2, "audit list --action replica").contains("replaced by replica 11"));
    assert!(servers.ok(2, "cluster remove 1").contains("already removed"));

    servers.list(5);
    [4, 5].into_iter().for_each(|server| servers.start(server));
    servers.wait_for_voters(5, &[2, 3, 4, 5, 11]).await;
    assert!(servers.ok(4, "users list").contains("alice"));
}

#[tokio::test(flavor = "multi_thread")]
async fn wiped_majority_waits_until_the_survivor_is_recovered() {
    let mut servers = Servers::three().await;
    servers.ok(3, "users create bob");
    servers.running.remove(&3);
    for server in [1, 2] {
        servers.wipe(server);
    }
    [1, 2].into_iter().for_each(|server| servers.start(server));
    servers.wait_for_status(1, "the others might").await;
    assert!(!servers.path("data-1/store").exists());

    servers.start(3);
    let advice = format!("cluster recover\" on {}:7946", servers.loopback.address(3));
    for server in [1, 3] {
        servers.wait_for_status(server, &advice).await;
    }
    // Nothing restarts the process, so it has to do that itself.
    servers.ok(3, "cluster recover --production --force");
    servers.wait_for_voters(1, &[3, 11, 12]).await;
    assert!(servers.ok(1, "users list").contains("bob"));
}

#[tokio::test(flavor = "multi_thread")]
async fn invited_server_claims_its_reserved_id() {
    let servers = Servers::three().await;
    let invitation = servers.ok(1, "cluster invite");
    let dir = servers.path("invited");
    fs::create_dir(&dir).unwrap();
    let mut join = Replica::command(&dir);
    join.args(invitation.split_whitespace().skip(1)).arg("-c").arg(dir.join("config.yaml"));
    let _invited = Process::start(join.arg("--address").arg(servers.loopback.address(4).to_string()), &dir.join("log"));
    servers.wait_for_voters(1, &[1, 2, 3, 4]).await;
    let written = fs::read_to_string(dir.join("config.yaml")).unwrap();
    assert!(written.contains("servers:") && !written.contains(" id:"), "{written}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn dns_name_forms_a_cluster_and_replaces_a_server_at_a_new_address() {
    let mut servers = Servers::new();
    servers.configure(NAME);
    servers.resolve_to(&[1, 2]);
    (1..=3).for_each(|server| servers.start(server));
    servers.wait_for_status(1, "has 2 of the 3 servers").await;
    servers.wait_for_status(3, "is waiting for its address").await;
    servers.resolve_to(&[3, 2, 1]);
    servers.wait_for_voters(1, &[1, 2, 3]).await;
    servers.ok(1, "users create alice");

    servers.wipe(3);
    servers.wait_for_status(1, "DEGRADED").await;
    servers.resolve_to(&[1, 2, 4]);
    servers.start(4);
    servers.wait_for_voters(4, &[1, 2, 13]).await;
    assert!(servers.ok(4, "users list").contains("alice"));
}

#[tokio::test(flavor = "multi_thread")]
async fn cluster_is_not_healthy_until_every_listed_server_has_joined() {
    let mut servers = Servers::new();
    servers.list(1);
    servers.start(1);
    servers.ok(1, "cluster wait --timeout 90s");
    servers.running.remove(&1);
    servers.list(3);
    servers.start(1);
    servers.wait_for_voters(1, &[1]).await;
    servers.wait_for_status(1, "still forming, because only 1 of 3 servers have joined").await;
    let output = servers.command(1, "cluster status").output().unwrap();
    assert!(!output.status.success() && output.stdout.starts_with(b"FORMING: 1 of 1 replica"), "{output:?}");
    for line in ["cluster wait --timeout 0s", "users create alice"] {
        let output = servers.command(1, line).env("QUORUMSCALE_CLI_TIMEOUT", "60s").output().unwrap();
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && error.contains("only 1 of 3 servers have joined"), "{line}: {error}");
    }
    (2..=3).for_each(|server| servers.start(server));
    let status: Value = serde_json::from_str(&servers.ok(1, "cluster wait --timeout 90s -o json")).unwrap();
    assert_eq!(status["members"].as_array().map(Vec::len), Some(3), "{status}");
    servers.ok(1, "users create alice");

    // A node puts the cluster in service, and it stays so after the node has left.
    let login = format!("hskey-authreq-{:024}", 1);
    servers.ok(1, &format!("debug create-node --user alice --name runner --key {login}"));
    servers.ok(1, &format!("auth register --user alice --auth-id {login}"));
    servers.ok(1, "nodes delete --identifier 1 --force");
    servers.list(5);
    servers.start(4);
    servers.wait_for_voters(4, &[1, 2, 3, 4]).await;
    servers.ok(4, "cluster wait --timeout 90s");
    servers.ok(4, "users create bob");
}
