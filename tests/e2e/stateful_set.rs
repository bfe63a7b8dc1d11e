//! Server processes that share one configuration, as the pods of a StatefulSet do. The commands for recovery are taken
//! from docs/guides/kubernetes.md.

use crate::support::{Loopback, Process, Replica, eventually};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::process::{Command, Output};
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(90);
const GUIDE: &str = include_str!("../../docs/guides/kubernetes.md");
const BACKUP_KEY: &str = "/run/secrets/cluster/backup-key";

struct Pods {
    running: BTreeMap<u64, Process>,
    dir: tempfile::TempDir,
    /// The addresses of all pods, with a placeholder for the ordinal.
    host: String,
    _loopback: Loopback,
}

impl Pods {
    /// Starts three pods, and creates a cluster with the user alice.
    async fn start_three() -> Self {
        let loopback = Loopback::new();
        let [a, b, c, _] = loopback.address(1).octets();
        let (dir, host) = (tempfile::tempdir().unwrap(), format!("{a}.{b}.{c}.1{{ordinal}}"));
        let mut pods = Self { running: BTreeMap::new(), dir, host, _loopback: loopback };
        let config = format!(
            "server_url: http://{a}.{b}.{c}.10:8080\n\
             cluster:\n  secret_path: secret\n  load_balancer: true\n  stateful_set:\n    \
             peer_address: \"{}:7946\"\n    replicas_path: replicas\n",
            pods.host
        );
        fs::write(pods.path("config.yaml"), config).unwrap();
        fs::write(pods.path("secret"), "5e".repeat(32)).unwrap();
        fs::write(pods.path("backup.key"), "b4".repeat(32)).unwrap();
        fs::write(pods.path("replicas"), "3").unwrap();
        (0..3).for_each(|ordinal| pods.start(ordinal));
        pods.wait_for_status(0, "all pods are empty").await;
        pods.run_documented("cluster bootstrap");
        pods.wait_for_voters(&[1, 2, 3]).await;
        pods.ok(0, "users create alice");
        pods
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn command(&self, ordinal: u64, line: &str) -> Command {
        let host = self.host.replace("{ordinal}", &ordinal.to_string());
        let mut command = Replica::command(self.dir.path());
        command.args(line.split(' ')).args(["-c", "config.yaml"]).envs([
            ("QUORUMSCALE_CLUSTER_STATEFUL_SET_POD_NAME", format!("quorumscale-{ordinal}")),
            ("QUORUMSCALE_DATA_DIR", format!("volume-{ordinal}")),
            ("QUORUMSCALE_UNIX_SOCKET", format!("{ordinal}.sock")),
            ("QUORUMSCALE_LISTEN_ADDR", format!("{host}:8080")),
            ("QUORUMSCALE_DERP_SERVER_HOSTNAME", host.clone()),
            ("QUORUMSCALE_DERP_SERVER_LISTEN_ADDR", format!("{host}:8443")),
            ("QUORUMSCALE_DERP_SERVER_STUN_LISTEN_ADDR", format!("{host}:3478")),
            ("QUORUMSCALE_METRICS_LISTEN_ADDR", format!("{host}:9090")),
        ]);
        command
    }

    fn start(&mut self, ordinal: u64) {
        let process = Process::start(&mut self.command(ordinal, "serve"), &self.path(&format!("{ordinal}.log")));
        self.running.insert(ordinal, process);
    }

    /// Kills pods and starts them again with empty volumes.
    fn lose_volumes(&mut self, ordinals: &[u64]) {
        for ordinal in ordinals {
            self.running.remove(ordinal);
            fs::remove_dir_all(self.path(&format!("volume-{ordinal}"))).unwrap();
        }
        ordinals.iter().for_each(|ordinal| self.start(*ordinal));
    }

    /// Restarts the pods that have exited, as a kubelet does.
    fn restart_exited(&mut self) {
        let exited = self.running.iter_mut().filter_map(|(ordinal, pod)| Some((*ordinal, pod.exit_status()?)));
        for (ordinal, status) in exited.collect::<Vec<_>>() {
            assert!(status.success(), "pod {ordinal} failed");
            self.start(ordinal);
        }
    }

    fn ok(&self, ordinal: u64, line: &str) -> String {
        succeeded(line, &self.command(ordinal, line).output().unwrap())
    }

    /// Runs the guide's `kubectl exec` line for this command.
    fn run_documented(&self, name: &str) {
        let line = GUIDE.lines().find(|line| line.starts_with("kubectl exec") && line.contains(name)).unwrap();
        let (kubectl, rest) = line.split_once(" -- quorumscale ").unwrap();
        let (arguments, input) = rest.split_once(" < ").map_or((rest, None), |(rest, file)| (rest, Some(file)));
        let ordinal = kubectl.rsplit_once('-').unwrap().1.parse().unwrap();
        let mut command = self.command(ordinal, &arguments.replace(BACKUP_KEY, "backup.key"));
        match input {
            Some(file) => command.stdin(fs::File::open(self.path(file)).unwrap()),
            None => command.arg("--force"),
        };
        succeeded(line, &command.output().unwrap());
    }

    async fn wait_for(&mut self, ordinal: u64, line: &str, description: &str, check: impl Fn(&str) -> bool) {
        let condition = || {
            self.restart_exited();
            let output = self.command(ordinal, line).output().unwrap();
            check(&String::from_utf8_lossy(&[output.stdout, output.stderr].concat()))
        };
        eventually(description, TIMEOUT, condition).await;
    }

    async fn wait_for_status(&mut self, ordinal: u64, text: &str) {
        self.wait_for(ordinal, "cluster status", text, |output| output.contains(text)).await;
    }

    /// Waits until each of these replicas reports that they are the only members, and all are healthy voters.
    async fn wait_for_voters(&mut self, ids: &[u64]) {
        let agrees = |output: &str| {
            let Ok(status) = serde_json::from_str::<Value>(output) else { return false };
            let members = status["members"].as_array().into_iter().flatten();
            let voter = |m: &Value| m["id"].as_u64().filter(|_| m["healthy"] == true && m["role"] != "learner");
            status["has_quorum"] == true && members.map(voter).eq(ids.iter().copied().map(Some))
        };
        for id in ids {
            self.wait_for((id - 1) % 10, "cluster status -o json", &format!("the voters {ids:?}"), agrees).await;
        }
    }
}

impl Drop for Pods {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.running.iter().for_each(|(ordinal, pod)| eprintln!("--- pod {ordinal}\n{}", pod.output()));
        }
    }
}

fn succeeded(line: &str, output: &Output) -> String {
    assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn rejoin_and_resize_are_reported() {
    let mut pods = Pods::start_three().await;
    pods.wait_for(0, "cluster events", "the first events", |events| events.contains("Replica 3")).await;
    pods.lose_volumes(&[0]);
    pods.wait_for_voters(&[2, 3, 11]).await;
    assert!(pods.ok(0, "users list").contains("alice"));
    pods.wait_for_status(1, "Pod 0 rejoined as replica 11 at ").await;
    let has_both = |events: &str| events.contains("Replica 1 was removed") && events.contains("Replica 11 ");
    pods.wait_for(1, "cluster events", "the membership events", has_both).await;
    let audit = pods.ok(1, "audit list --action replica");
    assert!(audit.contains("replaces replica 1") && audit.contains("replaced by replica 11"), "{audit}");

    let resize = format!("--peer-address {}:7946 --secret-path secret", pods.host);
    pods.ok(0, &format!("cluster resize 1 {resize}"));
    pods.wait_for_voters(&[11]).await;
    pods.wait_for_status(2, "the number of replicas is 1").await;
    // A waiting pod stops on SIGTERM.
    let mut waiting = pods.running.remove(&2).unwrap();
    waiting.signal("TERM");
    eventually("pod 2 exits", TIMEOUT, || waiting.exit_status().is_some_and(|status| status.success())).await;
    pods.ok(0, "cluster resize 3");
    pods.start(2);
    pods.wait_for_voters(&[11, 12, 13]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn guide_recovers_from_lost_volumes() {
    let mut pods = Pods::start_three().await;
    pods.ok(2, "backup save backup.snapshot --key-file backup.key");
    pods.ok(2, "users create bob");

    pods.lose_volumes(&[0, 1]);
    for ordinal in 0..3 {
        pods.wait_for_status(ordinal, "run \"quorumscale cluster recover\" in pod 2").await;
    }
    pods.run_documented("cluster recover");
    pods.wait_for_voters(&[3, 11, 12]).await;
    assert!(pods.ok(0, "users list").contains("bob"));

    pods.lose_volumes(&[0, 1, 2]);
    pods.wait_for_status(0, "all pods are empty").await;
    pods.run_documented("backup restore");
    pods.wait_for_voters(&[1, 2, 3]).await;
    let users = pods.ok(2, "users list");
    assert!(users.contains("alice") && !users.contains("bob"), "{users}");
}
