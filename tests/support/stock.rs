//! Stock programs: `tailscaled` with `tailscale`, and Tailscale's Rust client.

use super::network::Network;
use super::process::Process;
use super::programs::program;
use super::wait::{Polling, eventually_some};
use std::path::PathBuf;
use std::process::{Command, Output};
use std::time::Duration;
use tempfile::TempDir;

/// The daemon of a stock client.
pub struct Tailscaled {
    process: Process,
    /// The command that started it.
    launch: Command,
    dir: TempDir,
}

/// How long `tailscale up` waits before it gives up.
const UP_TIMEOUT_FLAG: &str = "--timeout=40s";
const JOIN_TIMEOUT: Duration = Duration::from_secs(90);
/// The `--tun` value that disables the tunnel device.
const NO_DEVICE: &str = "userspace-networking";
/// Runs its arguments with the `/sys` of the current network namespace, where the daemon looks for its tunnel device.
const WITH_OWN_SYSFS: [&str; 6] = ["unshare", "--mount", "sh", "-ec", r#"mount -t sysfs sysfs /sys; exec "$@""#, "sh"];

impl Tailscaled {
    /// Starts the daemon without a tunnel device, which would require root.
    pub async fn start() -> Tailscaled {
        Self::spawn(Command::new(program("tailscaled")), NO_DEVICE).await
    }

    /// Starts the daemon with these environment variables.
    pub async fn start_with(environment: &[(&str, &str)]) -> Tailscaled {
        let mut command = Command::new(program("tailscaled"));
        command.envs(environment.iter().copied());
        Self::spawn(command, NO_DEVICE).await
    }

    /// Starts the daemon in a replica's network namespace, optionally with a tunnel device. Its child processes are
    /// killed when the namespace is removed.
    pub async fn start_in_namespace(network: &Network, replica: u64, device: Option<&str>) -> Tailscaled {
        let mut command = network.command(replica);
        if device.is_some() {
            command.args(WITH_OWN_SYSFS);
        }
        command.arg(program("tailscaled"));
        Self::spawn(command, device.unwrap_or(NO_DEVICE)).await
    }

    /// Like [`Tailscaled::start_in_namespace`], with a release that has an SSH server.
    pub async fn start_ssh_server(network: &Network, host: u64) -> Tailscaled {
        Self::start_ssh_server_through(network.command(host)).await
    }

    /// Like [`Tailscaled::start_through`], with a release that has an SSH server.
    pub async fn start_ssh_server_through(mut runner: Command) -> Tailscaled {
        runner.arg(program("ssh/tailscaled"));
        Self::spawn(runner, NO_DEVICE).await
    }

    /// Starts the daemon through a command that runs its arguments, such as `nsenter`.
    pub async fn start_through(mut runner: Command) -> Tailscaled {
        runner.arg(program("tailscaled"));
        Self::spawn(runner, NO_DEVICE).await
    }

    /// Like [`Tailscaled::start_through`], with a tunnel device.
    pub async fn start_with_device(mut runner: Command) -> Tailscaled {
        runner.args(WITH_OWN_SYSFS).arg(program("tailscaled"));
        Self::spawn(runner, "tailscale0").await
    }

    /// Starts the daemon in a host's namespace with this file mounted as `/etc/resolv.conf`.
    pub async fn start_resolving(network: &Network, host: u64, resolv_conf: &str) -> Tailscaled {
        let mut command = network.command(host);
        command.args([
            "unshare",
            "--mount",
            "sh",
            "-ec",
            r#"mount --bind "$0" /etc/resolv.conf; exec "$@""#,
            resolv_conf,
        ]);
        command.arg(program("tailscaled"));
        Self::spawn(command, NO_DEVICE).await
    }

    /// Starts a second daemon with a copy of this one's state, like a cloned VM.
    pub async fn start_clone(&self) -> Tailscaled {
        const STATE: &str = "tailscaled.state";
        let dir = state_dir();
        std::fs::copy(self.dir.path().join(STATE), dir.path().join(STATE)).expect("the state can be copied");
        let mut command = Command::new(self.launch.get_program());
        command.args(self.launch.get_args().take_while(|argument| !argument.to_string_lossy().starts_with("--tun=")));
        Self::spawn_in(dir, command, NO_DEVICE).await
    }

    async fn spawn(command: Command, device: &str) -> Tailscaled {
        Self::spawn_in(state_dir(), command, device).await
    }

    async fn spawn_in(dir: TempDir, mut command: Command, device: &str) -> Tailscaled {
        command
            .arg(format!("--tun={device}"))
            // A daemon with a device has its own host, and keeps its port across restarts as in Tailscale's packages.
            .arg(if device == NO_DEVICE { "--port=0" } else { "--port=41641" })
            .arg("--no-logs-no-support")
            .arg(format!("--socket={}", dir.path().join("sock").display()))
            .arg(format!("--statedir={}", dir.path().display()));
        let process = Process::start(&mut command, &dir.path().join("log"));
        let daemon = Tailscaled { process, launch: command, dir };
        daemon.wait_for_socket().await;
        daemon
    }

    /// Kills the daemon and restarts it with the same state. It loses the replicas' addresses but keeps its login URL.
    pub async fn restart(&mut self) {
        self.power_off();
        std::fs::remove_file(self.socket()).expect("the old socket can be removed");
        self.process = Process::start(&mut self.launch, &self.dir.path().join("log"));
        self.wait_for_socket().await;
    }

    /// Kills the daemon until [`Self::restart`].
    pub fn power_off(&mut self) {
        self.process.kill();
    }

    /// Returns the daemon's own part of `tailscale status`, or null if it is not running.
    pub fn status(&self) -> serde_json::Value {
        serde_json::from_slice(&self.tailscale(&["status", "--json", "--peers=false"]).stdout).unwrap_or_default()
    }

    /// Returns true while the daemon has a map stream. A cached map does not count.
    pub fn is_connected(&self) -> bool {
        self.status()["Self"]["Online"] == true
    }

    /// Returns the packet filter that the daemon enforces, as JSON. This is much cheaper than running `tailscale`.
    pub fn packet_filter(&self) -> String {
        use std::io::Write;
        let mut socket = std::os::unix::net::UnixStream::connect(self.socket()).expect("the daemon is running");
        let request = b"GET /localapi/v0/debug-packet-filter-rules HTTP/1.0\r\nHost: local-tailscaled.sock\r\n\r\n";
        socket.write_all(request).and_then(|()| std::io::read_to_string(socket)).unwrap_or_default()
    }

    async fn wait_for_socket(&self) {
        let socket = self.socket();
        eventually_some("tailscaled creates its socket", Duration::from_secs(30), || socket.exists().then_some(()))
            .await;
    }

    fn socket(&self) -> PathBuf {
        self.dir.path().join("sock")
    }

    /// Returns the paths of the `tailscale` binary and the daemon's socket.
    pub fn client(&self) -> (PathBuf, PathBuf) {
        (program("tailscale"), self.socket())
    }

    /// Runs a `tailscale` command to completion.
    pub fn tailscale(&self, arguments: &[&str]) -> Output {
        self.command(arguments).output().expect("tailscale runs")
    }

    /// Joins the tailnet with an auth key and extra flags.
    pub fn join(&self, server: &str, name: &str, key: &str, extra: &[&str]) {
        let (name, key) = (format!("--hostname={name}"), format!("--authkey={key}"));
        self.up(server, &[&[name.as_str(), &key], extra].concat()).expect("tailscale up succeeds");
    }

    /// Waits until a `tailscale` command prints `text`.
    pub async fn prints(&self, arguments: &[&str], text: &str) {
        self.wait_for(arguments, text, true).await;
    }

    /// Waits until a `tailscale` command prints output that does not contain `text`.
    pub async fn omits(&self, arguments: &[&str], text: &str) {
        self.wait_for(arguments, text, false).await;
    }

    async fn wait_for(&self, arguments: &[&str], text: &str, expected: bool) {
        let polling = Polling::within(JOIN_TIMEOUT);
        loop {
            let Output { stdout, stderr, .. } = self.tailscale(arguments);
            let printed = String::from_utf8_lossy(&[stdout, stderr].concat()).into_owned();
            if !printed.is_empty() && printed.contains(text) == expected {
                return;
            }
            assert!(polling.pause().await, "{arguments:?}: expected contains({text:?}) to be {expected}:\n{printed}");
        }
    }

    /// Fetches the page on port 80 of an address through the tailnet. Returns an empty string after three seconds.
    pub fn fetch(&self, address: &str) -> String {
        self.fetch_from(address, 80)
    }

    /// Like [`Tailscaled::fetch`], for any port.
    pub fn fetch_from(&self, address: &str, port: u16) -> String {
        use std::io::Write;
        let (input, mut request) = std::io::pipe().expect("a pipe");
        request.write_all(b"GET / HTTP/1.0\r\n\r\n").expect("the request fits in the pipe buffer");
        let nc = self.command(&["nc", address, &port.to_string()]);
        let output = Command::new("timeout").arg("3").arg(nc.get_program()).args(nc.get_args()).stdin(input).output();
        String::from_utf8_lossy(&output.expect("tailscale runs").stdout).into()
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(program("tailscale"));
        command.arg(format!("--socket={}", self.socket().display())).args(arguments);
        command
    }

    /// Runs `tailscale up --reset` with extra flags, and returns its output on both success and failure.
    pub fn up(&self, server: &str, extra: &[&str]) -> Result<String, String> {
        let login = format!("--login-server={server}");
        let dns: &[&str] = if extra.contains(&"--accept-dns") { &[] } else { &["--accept-dns=false"] };
        let output = self.tailscale(&[&["up", "--reset", UP_TIMEOUT_FLAG, &login], dns, extra].concat());
        let text = format!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
        if output.status.success() { Ok(text) } else { Err(text) }
    }

    /// Runs `tailscale up` in the background, for interactive logins.
    pub fn start_up(&self, server: &str, extra: &[&str]) -> Process {
        let login = format!("--login-server={server}");
        let arguments = [&["up", "--reset", &login, "--accept-dns=false"], extra].concat();
        let log = self.dir.path().join("up");
        _ = std::fs::remove_file(&log);
        Process::start(&mut self.command(&arguments), &log)
    }

    pub fn log(&self) -> String {
        self.process.output()
    }

    /// Suspends the daemon with SIGSTOP. Its connections stay open.
    pub fn freeze(&self) {
        self.process.signal("STOP");
    }

    /// Resumes the daemon after [`Tailscaled::freeze`].
    pub fn thaw(&self) {
        self.process.signal("CONT");
    }
}

fn state_dir() -> TempDir {
    tempfile::Builder::new().prefix("quorumscale-tailscaled-").tempdir().expect("a directory")
}

impl Drop for Tailscaled {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let log = self.log();
            let lines: Vec<_> = log.lines().collect();
            eprintln!("--- tailscaled\n{}", lines[lines.len().saturating_sub(30)..].join("\n"));
        }
    }
}

/// A process that runs Tailscale's Rust client (`tests/rust-client`).
pub struct RustClient {
    process: Process,
    _dir: TempDir,
}

impl RustClient {
    /// Starts the client. `extra` may contain an auth key, `--get IP:PORT` and `--serve`.
    pub fn start(server: &str, name: &str, extra: &[&str]) -> RustClient {
        let dir = tempfile::Builder::new().prefix("quorumscale-rust-client-").tempdir().expect("a directory");
        let mut command = Command::new(program("rust-client"));
        command.current_dir(dir.path()).arg(server).arg(name).args(extra);
        command.env("TS_RS_EXPERIMENT", "this_is_unstable_software");
        RustClient { process: Process::start(&mut command, &dir.path().join("log")), _dir: dir }
    }

    /// Waits for an event and returns its value. Panics if the client reports an error instead.
    pub async fn event(&mut self, kind: &str) -> String {
        let found =
            eventually_some(&format!("the Rust client emits the event {kind:?}"), JOIN_TIMEOUT, || self.find(kind))
                .await;
        found.unwrap_or_else(|error| {
            panic!("expected the event {kind:?} from the Rust client: {error}\n{}", self.process.output())
        })
    }

    fn find(&mut self, kind: &str) -> Option<Result<String, String>> {
        let output = self.process.output();
        let events = output.lines().filter_map(|line| serde_json::from_str::<serde_json::Value>(line).ok());
        for event in events {
            let value = event["value"].as_str().unwrap_or_default().to_string();
            if event["event"] == kind {
                return Some(Ok(value));
            }
            if event["event"] == "error" {
                return Some(Err(value));
            }
        }
        self.process.exit_status().map(|status| Err(format!("the process exited: {status}")))
    }
}
