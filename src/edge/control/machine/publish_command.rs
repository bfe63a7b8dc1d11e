//! Runs `dns.challenge_command`, which publishes responses to ACME challenges on other name servers.

use quorumscale_util::boxed;
use quorumscale_util::outbound::gate::{self, HeldBack};
use rustix::process::{Pid, Signal, kill_process_group};
use std::io;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

/// The program's timeout. Some DNS providers take a minute to respond.
const TIMEOUT: Duration = Duration::from_secs(120);
/// How often the program's status is checked.
const POLL: Duration = Duration::from_millis(50);

/// The program failed, so the records may not have been published. The client displays the message.
#[derive(Debug, thiserror::Error)]
pub(super) enum PublishError {
    #[error("failed to run dns.challenge_command: {0}")]
    Start(io::Error),
    #[error("dns.challenge_command failed ({0}): see the server log for details")]
    Failed(ExitStatus),
    #[error("dns.challenge_command timed out after {limit} s", limit = TIMEOUT.as_secs())]
    Timeout,
    #[error("dns.challenge_command is {0}")]
    HeldBack(#[from] HeldBack),
}

/// Runs the program with the name and all values of the TXT records as arguments. Its standard error goes to the log.
pub(super) async fn publish(program: &Path, name: &str, values: Vec<String>) -> Result<(), PublishError> {
    gate::check()?;
    let mut command = Command::new(program);
    command.arg(name).args(values).stdin(Stdio::null()).stdout(Stdio::null());
    let run = boxed::spawn_blocking(move || run(command, TIMEOUT)).await;
    run.unwrap_or_else(|error| Err(PublishError::Start(io::Error::other(error))))
}

fn run(mut command: Command, limit: Duration) -> Result<(), PublishError> {
    let deadline = Instant::now() + limit;
    // A timeout also kills the processes that a script started. They would pile up otherwise.
    let mut child = command.process_group(0).spawn().map_err(PublishError::Start)?;
    loop {
        match child.try_wait().map_err(PublishError::Start)? {
            Some(status) if status.success() => return Ok(()),
            Some(status) => return Err(PublishError::Failed(status)),
            None if Instant::now() < deadline => std::thread::sleep(POLL),
            None => {
                // These fail if the program has just exited.
                let _ = kill_process_group(Pid::from_child(&child), Signal::KILL);
                let _ = child.wait();
                return Err(PublishError::Timeout);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shell(script: &str) -> Command {
        let mut command = Command::new("sh");
        command.arg("-c").arg(script);
        command
    }

    #[test]
    fn run_reports_program_outcome() {
        let limit = Duration::from_secs(60);
        assert!(run(shell("exit 0"), limit).is_ok());
        let failed = run(shell("exit 3"), limit).unwrap_err().to_string();
        assert!(failed.contains("exit status: 3"), "{failed}");
        assert!(matches!(run(Command::new("/nowhere/program"), limit), Err(PublishError::Start(_))));
        assert!(matches!(run(shell("exec sleep 60"), Duration::from_millis(10)), Err(PublishError::Timeout)));
    }

    #[tokio::test]
    async fn program_receives_name_and_values() {
        use std::os::unix::fs::PermissionsExt;
        let dir = tempfile::tempdir().unwrap();
        let program = dir.path().join("publish");
        std::fs::write(&program, "#!/bin/sh\nprintf '%s\\n' \"$@\" > \"$0.args\"\n").unwrap();
        std::fs::set_permissions(&program, std::fs::Permissions::from_mode(0o755)).unwrap();
        publish(&program, "_acme-challenge.web", vec!["-a".into(), "b c".into()]).await.unwrap();
        let arguments = std::fs::read_to_string(dir.path().join("publish.args")).unwrap();
        assert_eq!(arguments, "_acme-challenge.web\n-a\nb c\n");
    }
}
