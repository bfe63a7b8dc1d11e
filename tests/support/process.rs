//! A child process that logs to a file and is killed on drop.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

pub struct Process {
    child: Child,
    log: PathBuf,
}

impl Process {
    /// Spawns the command with stdout and stderr appended to `log`.
    pub fn start(command: &mut Command, log: &Path) -> Process {
        let file = File::options().create(true).append(true).open(log).expect("the log can be written");
        let errors = file.try_clone().expect("the log's file handle can be cloned");
        command.stdin(Stdio::null()).stdout(file).stderr(errors);
        let child = command.spawn().unwrap_or_else(|e| panic!("failed to start {command:?}: {e}"));
        Process { child, log: log.into() }
    }

    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Returns the exit status, or `None` if the process is still running.
    pub fn exit_status(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().expect("the child's status is readable")
    }

    /// Sends SIGKILL and waits for the process to exit.
    pub fn kill(&mut self) {
        self.child.kill().ok();
        self.child.wait().ok();
    }

    /// Sends a signal by name, such as `TERM`.
    pub fn signal(&self, name: &str) {
        signal(self.id(), name);
    }

    /// Returns the output so far.
    pub fn output(&self) -> String {
        String::from_utf8_lossy(&std::fs::read(&self.log).unwrap_or_default()).into_owned()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}

fn signal(pid: u32, name: &str) {
    // Use the shell builtin, since not every machine has a `kill` binary.
    let status = Command::new("sh").args(["-c", &format!("kill -{name} {pid}")]).status();
    assert!(status.is_ok_and(|s| s.success()), "failed to send SIG{name} to process {pid}");
    // The other threads run on until the one that takes the signal is scheduled, which can be late on a busy machine.
    let deadline = Instant::now() + Duration::from_secs(30);
    while name == "STOP" && is_running(pid) {
        assert!(Instant::now() < deadline, "process {pid} should stop");
        std::thread::sleep(Duration::from_millis(1));
    }
}

/// Returns false once a thread has stopped, because the kernel then stops all others, or if the process has exited.
fn is_running(pid: u32) -> bool {
    let threads = std::fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
    let state = |thread: std::fs::DirEntry| {
        std::fs::read_to_string(thread.path().join("stat")).ok()?.rsplit_once(") ")?.1.chars().next()
    };
    let states: String = threads.filter_map(state).collect();
    !states.contains(['T', 't']) && states.contains(['R', 'S', 'D'])
}
