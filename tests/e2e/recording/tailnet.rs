//! Stock clients in network namespaces: a laptop, an SSH server and recorders.

use crate::support::{Cluster, Process, Tailscaled, eventually, eventually_some};
use serde_json::{Value, json};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

pub const TIMEOUT: Duration = Duration::from_secs(90);
pub use crate::support::BINARY;
pub const TAGS: &str = r#"{"tagOwners": {"tag:server": [], "tag:recorder": []}}"#;

/// Returns a policy that records alice's sessions on `tag:server`.
pub fn policy(action: &str, is_enforced: bool) -> String {
    json!({
        "tagOwners": {"tag:server": [], "tag:recorder": []},
        "grants": [{"src": ["alice@"], "dst": ["tag:server"], "ip": ["tcp:22"]}],
        "ssh": [{
            "action": action, "src": ["alice@"], "dst": ["tag:server"], "users": ["root"],
            "recorder": ["tag:recorder"], "enforceRecorder": is_enforced,
        }],
    })
    .to_string()
}

pub struct Tailnet {
    pub laptop: Tailscaled,
    pub web: Tailscaled,
    pub cluster: Cluster,
}

/// A tagged node, and the command that starts its recorder.
pub struct RecorderNode {
    pub daemon: Tailscaled,
    pub command: Command,
    pub dir: PathBuf,
    address: String,
}

impl Tailnet {
    pub async fn start(policy: &str) -> Self {
        Self::on(Cluster::start_in_namespaces().await, policy).await
    }

    pub async fn on(cluster: Cluster, policy: &str) -> Self {
        cluster.create_user(1, "alice");
        cluster.set_policy(1, policy);
        cluster.network().attach_host(12);
        let (laptop, web) =
            (client(&cluster, 11, None).await, Tailscaled::start_ssh_server(cluster.network(), 12).await);
        laptop.join(&cluster.url(1), "laptop", &cluster.cli(1, "preauthkeys create --user alice"), &[]);
        web.join(&cluster.url(1), "web", &cluster.cli(1, "preauthkeys create --tags tag:server"), &["--ssh"]);
        reaches(&laptop, "100.64.0.2").await;
        Self { laptop, web, cluster }
    }

    /// Adds a node with the recorder's tag. Without a TUN device, it uses userspace networking.
    pub async fn add_recorder(&self, host: u64, device: Option<&str>) -> RecorderNode {
        let (daemon, name) = (client(&self.cluster, host, device).await, format!("recorder{host}"));
        daemon.join(&self.cluster.url(1), &name, &self.cluster.cli(1, "preauthkeys create --tags tag:recorder"), &[]);
        let address = String::from_utf8_lossy(&daemon.tailscale(&["ip", "-4"]).stdout).trim().to_owned();
        reaches(&self.web, &address).await;
        let (mut command, dir) = (self.cluster.network().command(host), self.cluster.dir().join(name));
        command
            .args([BINARY, "recorder", "--min-free-mib=1", "--dir"])
            .arg(&dir)
            .arg("--socket")
            .arg(daemon.client().1);
        command.args(device.is_none().then_some("--listen=127.0.0.1:80"));
        RecorderNode { daemon, command, dir, address }
    }

    /// Waits until the SSH server's rules contain `text`.
    pub async fn has_rule(&self, text: &str) {
        self.web.prints(&["debug", "netmap"], text).await;
    }

    /// Waits until the SSH server has this recorder in its rules, and can reach its node.
    pub async fn uses(&self, recorder: &RecorderNode) {
        self.has_rule(&format!("\"{}:80\"", recorder.address)).await;
        reaches(&self.web, &recorder.address).await;
    }

    /// Starts OpenSSH on the laptop.
    pub fn start_ssh(&self, flags: &[&str], command: &str) -> Process {
        let (tailscale, socket) = self.laptop.client();
        let mut ssh = self.cluster.network().command(11);
        ssh.args([
            "ssh",
            "-F",
            "none",
            "-oBatchMode=yes",
            "-oStrictHostKeyChecking=no",
            "-oUserKnownHostsFile=/dev/null",
        ]);
        ssh.arg(format!("-oProxyCommand={} --socket={} nc %h %p", tailscale.display(), socket.display()));
        ssh.args(flags).args(["root@100.64.0.2", command]).stdin(Stdio::null());
        Process::start(&mut ssh, &self.cluster.dir().join(format!("ssh-{}", rand::random::<u32>())))
    }

    /// Runs a session that prints `word`.
    pub async fn echo(&self, word: &str) {
        // The client can lose the output of a command that exits immediately.
        exits(self.start_ssh(&[], &format!("echo {word}; sleep 0.3")), true, word).await;
    }

    /// Checks that a session is refused with this message, and that its command does not run.
    pub async fn refuses(&self, message: &str) {
        let marker = self.cluster.dir().join("ran");
        exits(self.start_ssh(&[], &format!("touch {}", marker.display())), false, message).await;
        assert!(!marker.exists(), "the command ran");
    }

    /// Starts a session with a terminal that prints `word`, and continues after [`Self::release`].
    pub async fn hold(&self, word: &str) -> Process {
        let dir = self.cluster.dir().display();
        let step = format!("sleep 0.2; [ ! -e {dir}/noisy ] || echo");
        let wait = format!("while [ -d {dir} ] && [ ! -e {dir}/{word} ]; do {step}; done");
        let ssh = self.start_ssh(&["-tt"], &format!("echo {word}; {wait}; echo after-{word}; sleep 0.3"));
        eventually("the session starts", TIMEOUT, || ssh.output().contains(word)).await;
        ssh
    }

    /// Makes the held sessions print continuously. In a quiet session, the client takes 30 seconds to notice a crash.
    pub fn resume_output(&self) {
        self.cluster.file("noisy", "");
    }

    pub async fn release(&self, ssh: Process, word: &str) {
        self.cluster.file(word, "");
        exits(ssh, true, &format!("after-{word}")).await;
    }

    /// Waits until the newest failure has this action, and a detail that contains `text`.
    pub async fn audits(&self, replica: u64, action: &str, text: &str) {
        eventually(&format!("the audit log has {action} with {text:?}"), TIMEOUT, || {
            let failure = self.cluster.json(replica, &["recordings", "status"])["failures"][0].take();
            failure["action"] == action
                && failure["subject"] == "node 1 (laptop) to node 2 (web)"
                && failure["detail"].as_str().is_some_and(|detail| detail.contains(text))
        })
        .await;
    }
}

impl RecorderNode {
    pub async fn start(&mut self) -> Process {
        listens(Process::start(&mut self.command, &self.dir.with_extension(rand::random::<u32>().to_string()))).await
    }

    /// Waits for a recording in this state whose output contains `word`, and returns its list entry.
    pub async fn stores(&self, state: &str, word: &str) -> Value {
        stored(|command| _ = command.arg("--dir").arg(&self.dir), state, word).await
    }
}

/// Like [`RecorderNode::stores`]. `storage` adds the flags that select a directory or a bucket.
pub async fn stored(storage: impl Fn(&mut Command), state: &str, word: &str) -> Value {
    let run = |arguments: &[&str]| {
        let mut command = Command::new(BINARY);
        storage(command.arg("recordings").args(arguments));
        String::from_utf8_lossy(&command.output().expect("the CLI runs").stdout).into_owned()
    };
    let has_word = |entry: &Value| {
        run(&["get", entry["id"].as_str().expect("an ID")]).lines().skip(1).any(|event| event.contains(word))
    };
    eventually_some(&format!("a {state} recording contains {word:?}"), TIMEOUT, || {
        let entries: Vec<Value> = serde_json::from_str(&run(&["list", "-o", "json"])).ok()?;
        entries.into_iter().find(|entry| entry["state"] == state && has_word(entry))
    })
    .await
}

pub async fn client(cluster: &Cluster, host: u64, device: Option<&str>) -> Tailscaled {
    cluster.network().attach_host(host);
    Tailscaled::start_in_namespace(cluster.network(), host, device).await
}

pub async fn reaches(from: &Tailscaled, address: &str) {
    from.prints(&["ping", "--tsmp", "--c=1", "--timeout=1s", address], "pong").await;
}

pub async fn listens(mut recorder: Process) -> Process {
    eventually("the recorder listens", TIMEOUT, || {
        assert!(recorder.exit_status().is_none(), "{}", recorder.output());
        recorder.output().contains("listening for SSH sessions")
    })
    .await;
    recorder
}

pub async fn exits(mut process: Process, succeeds: bool, text: &str) {
    let status = eventually_some(&format!("the process exits with {text:?}"), TIMEOUT, || process.exit_status()).await;
    let output = process.output();
    assert!(status.success() == succeeds && output.contains(text), "expected {text:?}, got {status}: {output}");
}
