//! One server process and its files.

use super::cluster::Settings;
use super::disk::Disk;
use super::failing_disk::FailingDisk;
use super::process::Process;
use serde_json::Value;
use std::io::Write;
use std::net::Ipv4Addr;
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

/// The server under test.
use crate::support::BINARY;

/// The path at which Debian installs libfaketime.
const FAKETIME: &str = "/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1";

/// The same as the CLI's default.
const SOCKET_TIMEOUT: Duration = Duration::from_secs(5);

pub struct Replica {
    pub id: u64,
    /// The address for clients.
    pub address: Ipv4Addr,
    /// The address for other replicas.
    pub peer: Ipv4Addr,
    pub dir: PathBuf,
    /// A wrapper command that runs the server, such as `nsenter`.
    pub runner: Option<Command>,
    /// The server binary, if it is not the one under test.
    pub release: Option<PathBuf>,
    /// Whether [`Self::set_clock`] affects the server's clock.
    pub fake_clock: bool,
    /// The injector for write and sync errors, if enabled.
    pub failing_disk: Option<FailingDisk>,
    socket_name: &'static str,
    pub(super) environment: Vec<(String, String)>,
    process: Option<Process>,
    disk: Option<Disk>,
}

impl Replica {
    pub fn new(id: u64, address: Ipv4Addr, peer: Ipv4Addr, dir: PathBuf) -> Replica {
        Replica {
            id,
            address,
            peer,
            dir,
            runner: None,
            release: None,
            fake_clock: false,
            failing_disk: None,
            socket_name: "server.sock",
            environment: Vec::new(),
            process: None,
            disk: None,
        }
    }

    /// Returns true if libfaketime is installed.
    pub fn supports_fake_clock() -> bool {
        Path::new(FAKETIME).exists()
    }

    /// Mounts a small disk on the data directory. Call this before the first start.
    pub fn mount_disk(&mut self) -> Result<(), String> {
        self.disk = Some(Disk::mount(&self.dir.join("data"))?);
        Ok(())
    }

    pub fn disk(&self) -> &Disk {
        self.disk
            .as_ref()
            .unwrap_or_else(|| panic!("replica {} has no dedicated disk: enable `Settings::disks`", self.id))
    }

    /// Sets the clock offset in seconds. Requires `fake_clock`.
    pub fn set_clock(&self, offset: i64) {
        let (new, file) = (self.dir.join("clock.new"), self.dir.join("clock"));
        let written = std::fs::write(&new, format!("{offset:+}")).and_then(|()| std::fs::rename(new, file));
        written.expect("the clock can be set");
    }

    /// Writes the configuration file, the equivalent of `cluster/nodeN.yaml`. `peers` lists the initial members and
    /// their peer addresses.
    pub fn configure(&mut self, peers: &[(u64, Ipv4Addr)], secret: &str, settings: &Settings) {
        std::fs::create_dir_all(&self.dir).expect("a directory for the replica");
        std::fs::write(self.dir.join("secret"), secret).expect("the secret is writable");
        std::fs::write(self.dir.join("policy.hujson"), &settings.policy).expect("the policy is writable");
        self.set_clock(0);
        if settings.headscale_example {
            self.socket_name = "headscale.sock";
        }
        self.environment.clone_from(&settings.environment);
        let Replica { id, address, peer, .. } = self;
        let Settings { config, cluster_config, insecure_relay, .. } = settings;
        let config = config.replace("ADDRESS", &address.to_string());
        let port = settings.advertised_port();
        let peers: String = peers
            .iter()
            .map(|(id, address)| format!("    - {{ id: {id}, address: \"{address}:{port}\" }}\n"))
            .collect();
        let cluster = format!(
            "cluster:\n\
             \x20 id: {id}\n\
             \x20 listen_addr: {peer}:7946\n\
             \x20 advertise_addr: {peer}:{port}\n\
             \x20 secret_path: secret\n\
             \x20 client_addresses: [{address}]\n\
             {cluster_config}\
             \x20 peers:\n{peers}"
        );
        let server = format!(
            "server_url: http://{address}:8080\n\
             listen_addr: {address}:8080\n\
             metrics_listen_addr: {address}:9090\n\
             data_dir: data\n\
             unix_socket: server.sock\n\
             derp:\n\
             \x20 server:\n\
             \x20   enabled: true\n\
             \x20   listen_addr: {address}:8443\n\
             \x20   stun_listen_addr: {address}:3478\n\
             \x20   ipv4: {address}\n\
             \x20   insecure_for_tests: {insecure_relay}\n"
        );
        let server = if settings.headscale_example { self.headscale_example() } else { server };
        std::fs::write(self.config(), format!("{server}{cluster}{config}")).expect("the configuration is writable");
    }

    /// Returns Headscale's example configuration with the changes from docs/guides/migrating.md, adapted to this
    /// replica's directory and address.
    fn headscale_example(&self) -> String {
        let example = include_str!("../fixtures/headscale-config.yaml").to_owned();
        let (address, dir) = (self.address.to_string(), self.dir.display().to_string());
        let changes = [
            ("127.0.0.1", address.as_str()),
            ("0.0.0.0:3478", &format!("{address}:3478")),
            ("/var/lib/headscale/", &format!("{dir}/data/")),
            ("/var/run/headscale/", &format!("{dir}/")),
            // Enable the built-in relay, which the example disables. Tailscale's relays are removed below.
            ("  server:\n", "  server:\n    listen_addr: ADDRESS:8443\n"),
            ("    enabled: false\n", "    enabled: true\n"),
            ("    private_key_path: ", "    # private_key_path: "),
            ("    ipv4: ", "    # ipv4: "),
            ("    ipv6: ", "    # ipv6: "),
            // Let tests change the policy.
            ("  mode: file\n", "  mode: database\n"),
            ("    - https://controlplane.tailscale.com/derpmap/default\n", ""),
        ];
        changes.into_iter().fold(example, |text, (from, to)| {
            assert!(text.contains(from), "{from:?} not found in Headscale's example");
            text.replace(from, &to.replace("ADDRESS", &address))
        })
    }

    pub fn config(&self) -> PathBuf {
        self.dir.join("config.yaml")
    }

    /// Returns the JSON of a successful GET through the Unix socket, which takes far less CPU time than the CLI.
    pub fn get(&self, path: &str) -> Option<Value> {
        let mut socket = UnixStream::connect(self.dir.join(self.socket_name)).ok()?;
        socket.set_read_timeout(Some(SOCKET_TIMEOUT)).ok()?;
        // In HTTP/1.0, the body is not chunked and ends with the connection.
        socket.write_all(format!("GET {path} HTTP/1.0\r\nHost: localhost\r\n\r\n").as_bytes()).ok()?;
        let response = std::io::read_to_string(socket).ok()?;
        let (head, body) = response.split_once("\r\n\r\n")?;
        serde_json::from_str(body).ok().filter(|_| head.split(' ').nth(1) == Some("200"))
    }

    pub fn url(&self) -> String {
        format!("http://{}:8080", self.address)
    }

    pub fn start(&mut self) {
        assert!(self.process.is_none(), "replica {} is already running", self.id);
        let mut command = Self::command_of(self.release.as_deref().unwrap_or(BINARY.as_ref()), &self.dir);
        command.envs(self.environment.iter().map(|(name, value)| (name, value)));
        if let Some(runner) = &self.runner {
            let inner = std::mem::replace(&mut command, Command::new(runner.get_program()));
            command.args(runner.get_args()).arg(inner.get_program());
            command.current_dir(&self.dir);
            for (name, value) in inner.get_envs() {
                match value {
                    Some(value) => command.env(name, value),
                    None => command.env_remove(name),
                };
            }
        }
        command.arg("serve").arg("-c").arg(self.config());
        if self.fake_clock {
            command.env("LD_PRELOAD", FAKETIME).env("FAKETIME_TIMESTAMP_FILE", self.dir.join("clock"));
            command.env("FAKETIME_NO_CACHE", "1").env("FAKETIME_DONT_FAKE_MONOTONIC", "1");
        }
        if let Some(disk) = &self.failing_disk {
            disk.prepare(&mut command);
        }
        self.process = Some(Process::start(&mut command, &self.log_file()));
    }

    /// Returns a command for the binary, without environment variables that would override the configuration file.
    pub fn command(dir: &Path) -> Command {
        Self::command_of(BINARY.as_ref(), dir)
    }

    fn command_of(binary: &Path, dir: &Path) -> Command {
        let mut command = Command::new(binary);
        command.current_dir(dir);
        without_settings(&mut command);
        command
    }

    pub fn process(&mut self) -> &mut Process {
        self.process.as_mut().unwrap_or_else(|| panic!("replica {} is not running", self.id))
    }

    pub fn process_id(&self) -> u32 {
        self.process.as_ref().map(Process::id).unwrap_or_else(|| panic!("replica {} is not running", self.id))
    }

    pub fn is_running(&self) -> bool {
        self.process.is_some()
    }

    /// Kills the process with SIGKILL. Unlike a power failure, this does not lose unsynced writes.
    pub fn kill(&mut self) {
        self.process().kill();
        self.process = None;
    }

    /// Marks the replica as stopped and returns its process. The caller stops it and polls [`Process::exit_status`].
    pub fn take(&mut self) -> Process {
        self.process.take().unwrap_or_else(|| panic!("replica {} is not running", self.id))
    }

    pub fn log(&self) -> String {
        String::from_utf8_lossy(&std::fs::read(self.log_file()).unwrap_or_default()).into_owned()
    }

    fn log_file(&self) -> PathBuf {
        self.dir.join("log")
    }
}

/// Removes all of the server's settings from a command's environment.
pub fn without_settings(command: &mut Command) {
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("HEADSCALE_") || text.starts_with("QUORUMSCALE_") {
            command.env_remove(&name);
        }
    }
}

impl Drop for Replica {
    fn drop(&mut self) {
        // A process that is blocked on a frozen disk cannot exit.
        if let Some(disk) = &self.disk {
            disk.thaw();
        }
    }
}
