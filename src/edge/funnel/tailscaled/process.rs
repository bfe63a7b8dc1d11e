//! Runs `tailscaled` as a child process that never outlives the replica.

use super::DaemonError;
use super::confine::confine;
use quorumscale_config::FunnelConfig;
use quorumscale_local_api::SOCKET;
use std::collections::VecDeque;
use std::io::{self, BufRead, BufReader, Read};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::{oneshot, watch};

/// Searched after `PATH`, which often lacks the `sbin` directories.
const DIRECTORIES: [&str; 4] = ["/usr/sbin", "/usr/local/bin", "/usr/local/sbin", "/usr/bin"];
/// The only variables that are passed on, for a control server with a private CA. Others may contain secrets.
const INHERITED: [&str; 2] = ["SSL_CERT_FILE", "SSL_CERT_DIR"];
/// Turns off features that would inspect or change the host and its network.
const DISABLED: [&str; 4] =
    ["TS_DISABLE_PORTMAPPER", "TS_DISABLE_SSH_SERVER", "TS_DISABLE_TAILDROP", "TS_DEBUG_DISABLE_PORTLIST"];
/// Limits on the output that is logged after an unexpected exit.
const KEPT_LINES: usize = 3;
const MAX_LINE: u64 = 1024;

/// A running `tailscaled`. Dropping it kills the process, which is safe because it replaces its state file atomically.
pub struct Process {
    child: Arc<Mutex<Child>>,
    /// Closed when the process has exited.
    exit: watch::Receiver<Exit>,
}

#[derive(Default)]
struct Exit {
    status: ExitStatus,
    output: String,
}

impl Process {
    pub async fn start(config: &FunnelConfig, directory: &Path) -> Result<Self, DaemonError> {
        let program = config.tailscaled_path.clone().or_else(find_program).ok_or(DaemonError::NotInstalled)?;
        if !program.is_file() {
            return Err(DaemonError::WrongPath(program));
        }
        prepare(directory).await.map_err(|source| DaemonError::Directory { path: directory.into(), source })?;
        let command = command(&program, directory, config.wireguard_port);
        Self::spawn(command).await.map_err(|source| DaemonError::Spawn { program, source })
    }

    async fn spawn(command: Command) -> io::Result<Self> {
        let (started, process) = oneshot::channel();
        // The kernel sends the parent death signal when the spawning thread exits, so that can't be a pooled thread.
        std::thread::Builder::new().name("tailscaled".into()).spawn(|| run(command, started))?;
        process.await.map_err(io::Error::other)?
    }

    /// Waits for the process to exit unexpectedly, and logs its last output.
    pub async fn exited(&mut self) -> DaemonError {
        self.wait().await;
        let exit = self.exit.borrow();
        tracing::warn!(output = exit.output, "tailscaled exited ({})", exit.status);
        // After a signal, the last line is unrelated. Its timestamp would make each repeated failure a new report.
        let line = exit.output.lines().next_back().filter(|_| exit.status.code().is_some());
        let reason = line.map(|line| line.trim_start_matches(|c| matches!(c, '0'..='9' | '/' | ':' | ' ')));
        DaemonError::Exited(reason.map_or(exit.status.to_string(), |reason| format!("{}, {reason:?}", exit.status)))
    }

    /// Kills the process and waits for it to exit.
    pub async fn stop(mut self) {
        let _ = lock(&self.child).kill();
        self.wait().await;
    }

    async fn wait(&mut self) {
        while self.exit.changed().await.is_ok() {}
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = lock(&self.child).kill();
    }
}

fn find_program() -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let directories = std::env::split_paths(&path).chain(DIRECTORIES.map(PathBuf::from));
    directories.map(|directory| directory.join("tailscaled")).find(|path| path.is_absolute() && path.is_file())
}

/// Creates a private directory. `tailscaled` lets every user who can reach its socket dial through it.
async fn prepare(directory: &Path) -> io::Result<()> {
    tokio::fs::create_dir_all(directory).await?;
    tokio::fs::set_permissions(directory, std::fs::Permissions::from_mode(0o700)).await
}

fn command(program: &Path, directory: &Path, port: u16) -> Command {
    let mut command = Command::new(program);
    command.args(["--tun=userspace-networking", "--no-logs-no-support", &format!("--port={port}")]);
    command.arg("--statedir").arg(directory).arg("--socket").arg(directory.join(SOCKET));
    command.env_clear().env("HOME", directory).env("TS_LOGS_DIR", directory).envs(DISABLED.map(|name| (name, "true")));
    command.envs(INHERITED.into_iter().filter_map(|name| Some((name, std::env::var_os(name)?))));
    // A separate process group keeps the terminal's signals away while the replica shuts down.
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped()).process_group(0);
    confine(&mut command);
    command
}

/// Spawns the process, logs its output and reaps it.
fn run(mut command: Command, started: oneshot::Sender<io::Result<Process>>) {
    let mut child = match command.spawn() {
        Ok(child) => child,
        Err(error) => return drop(started.send(Err(error))),
    };
    let stderr = child.stderr.take();
    let (child, exit) = (Arc::new(Mutex::new(child)), watch::Sender::default());
    let _ = started.send(Ok(Process { child: child.clone(), exit: exit.subscribe() }));
    let output = stderr.map(log_output).unwrap_or_default();
    let mut child = lock(&child);
    // If the process only closed its output, waiting for it would hold the lock forever.
    let status = child.kill().and_then(|()| child.wait());
    exit.send_replace(Exit { status: status.unwrap_or_default(), output });
}

/// Logs each line at the debug level, and returns the last few.
fn log_output(output: impl Read) -> String {
    let (mut output, mut bytes, mut last) = (BufReader::new(output), Vec::new(), VecDeque::new());
    while output.by_ref().take(MAX_LINE).read_until(b'\n', &mut bytes).is_ok_and(|count| count > 0) {
        let line = String::from_utf8_lossy(bytes.trim_ascii_end()).into_owned();
        tracing::debug!(line, "tailscaled");
        if last.len() == KEPT_LINES {
            last.pop_front();
        }
        last.push_back(line);
        bytes.clear();
    }
    Vec::from(last).join("\n")
}

fn lock(child: &Mutex<Child>) -> MutexGuard<'_, Child> {
    child.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn shell(script: &str) -> Process {
        let mut command = Command::new("sh");
        confine(command.args(["-c", script]).stderr(Stdio::piped()));
        Process::spawn(command).await.unwrap()
    }

    #[tokio::test]
    async fn reports_status_and_last_output() {
        let mut process = shell("seq 10 >&2; echo 2026/01/02 03:04:05 no port >&2; exit 3").await;
        assert!(process.exited().await.to_string().ends_with(r#"(exit status: 3, "no port")"#));
        assert_eq!(process.exit.borrow().output, "9\n10\n2026/01/02 03:04:05 no port");
    }

    #[tokio::test]
    async fn drop_kills_the_process() {
        let mut exit = shell("exec sleep 600").await.exit.clone();
        exit.changed().await.unwrap();
        assert!(exit.borrow().status.to_string().contains("SIGKILL"));
    }

    #[tokio::test]
    async fn existing_directory_becomes_private() {
        let directory = tempfile::Builder::new().permissions(PermissionsExt::from_mode(0o755)).tempdir().unwrap();
        prepare(directory.path()).await.unwrap();
        assert_eq!(directory.path().metadata().unwrap().permissions().mode() & 0o777, 0o700);
    }
}
