//! The programs through which the unit acts on the machine.

use super::trees::PROGRAM;
use crate::{Error, Installer, Platform};
use semver::Version;
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use std::{io, thread};

const SERVICE: &str = "quorumscale.service";
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Bounds a health check, because a broken release can also hang.
const CHECK_TIMEOUT: Duration = Duration::from_secs(20);

/// The machine, which tests replace.
pub trait Host {
    fn installed_version(&mut self) -> Result<Version, Error>;
    /// Unpacks a verified package into an empty directory.
    fn unpack(&mut self, package: &Path, platform: Platform, directory: &Path) -> Result<(), Error>;
    /// Makes dpkg install a package whose files are already in place, without a restart.
    fn register(&mut self, package: &Path) -> Result<(), Error>;
    /// Restarts the server. A failure shows in its health.
    fn restart(&mut self);
    /// Returns the number of times that the server was restarted after a failure.
    fn automatic_restarts(&mut self) -> Option<u64>;
    fn is_healthy(&mut self) -> bool;
    /// Returns a monotonic time.
    fn uptime(&self) -> Duration;
    fn pause(&mut self);
}

pub struct Systemd {
    program: PathBuf,
    staging_dir: PathBuf,
    started_at: Instant,
}

impl Systemd {
    pub fn new(installer: &Installer) -> Self {
        Self { program: installer.root.join(PROGRAM), staging_dir: installer.staging_dir(), started_at: Instant::now() }
    }

    /// Runs the check as the server's user, because the server controls its socket and the responses.
    fn check_health(&self) -> io::Result<bool> {
        let owner = self.staging_dir.metadata()?;
        let mut command = Command::new(&self.program);
        command.args(["cluster", "wait", "--for", "caught-up", "--timeout", "2s"]);
        command.uid(owner.uid()).gid(owner.gid()).env_clear().current_dir("/");
        let mut check = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
        let started_at = Instant::now();
        while started_at.elapsed() < CHECK_TIMEOUT && matches!(check.try_wait(), Ok(None)) {
            thread::sleep(POLL_INTERVAL / 20);
        }
        check.kill()?;
        Ok(check.wait()?.success())
    }
}

impl Host for Systemd {
    fn installed_version(&mut self) -> Result<Version, Error> {
        let output = run(Command::new(&self.program).arg("version"))?;
        let version = output.split_whitespace().nth(2).unwrap_or_default().trim_end_matches("-dirty");
        Version::parse(version).map_err(|error| Error::Program {
            name: self.program.display().to_string(),
            reason: format!("its version {version:?} is invalid: {error}"),
        })
    }

    fn unpack(&mut self, package: &Path, platform: Platform, directory: &Path) -> Result<(), Error> {
        let unpacked = match platform {
            Platform::Debian => run(Command::new("dpkg-deb").arg("--extract").arg(package).arg(directory)),
            Platform::Archive => {
                let options = ["--no-same-owner", "--strip-components=1", "-xzf"];
                run(Command::new("tar").arg("-C").arg(directory).args(options).arg(package))
            }
        };
        unpacked.map(drop)
    }

    fn register(&mut self, package: &Path) -> Result<(), Error> {
        let options = ["--force-confdef", "--force-confold", "--install"];
        run(Command::new("dpkg").args(options).arg(package).env("QUORUMSCALE_NO_RESTART", "1")).map(drop)
    }

    fn restart(&mut self) {
        for arguments in [&["daemon-reload"][..], &["restart", SERVICE][..]] {
            if let Err(error) = run(Command::new("systemctl").args(arguments)) {
                eprintln!("{error}");
            }
        }
    }

    fn automatic_restarts(&mut self) -> Option<u64> {
        let output = run(Command::new("systemctl").args(["show", "--value", "--property=NRestarts", SERVICE]));
        output.ok()?.trim().parse().ok()
    }

    fn is_healthy(&mut self) -> bool {
        self.check_health().unwrap_or(false)
    }

    fn uptime(&self) -> Duration {
        self.started_at.elapsed()
    }

    fn pause(&mut self) {
        thread::sleep(POLL_INTERVAL);
    }
}

/// Returns a program's output if it succeeds.
fn run(command: &mut Command) -> Result<String, Error> {
    let name = command.get_program().to_string_lossy().into_owned();
    let reason = match command.stdin(Stdio::null()).output() {
        Ok(output) if output.status.success() => return Ok(String::from_utf8_lossy(&output.stdout).into_owned()),
        Ok(output) => format!("{} ({})", String::from_utf8_lossy(&output.stderr).trim(), output.status),
        Err(error) => error.to_string(),
    };
    Err(Error::Program { name, reason })
}
