//! The privileged unit, which installs a staged release, watches the server, and goes back if it fails.
//!
//! The unit records each phase before it changes the system, and every phase can be repeated. The previous release's
//! files exist for as long as the unit has work to do. systemd watches for them, and runs the unit with the previous
//! binary, so it also continues after a power failure if the new binary cannot start.

mod host;
#[cfg(test)]
mod tests;
mod trees;
mod watch;

use crate::{Action, Error, Installer, MAX_MANIFEST_SIZE, Phase, Platform, Request, Status, files};
pub use host::Host;
use host::Systemd;
use serde::{Deserialize, Serialize};
use std::path::Path;
use std::time::Duration;
use trees::Trees;
use watch::{Health, Watch};

/// The time that a restarted replica has to catch up. After a power failure, the other servers may boot much later.
const HEALTHY_TIMEOUT: Duration = Duration::from_secs(300);
/// How long the unit waits for a healthy replica before it starts, and for dpkg's lock.
const RETRY_TIMEOUT: Duration = Duration::from_secs(60);
/// The new release may be the cause of the interruptions, for example by using up the memory.
const MAX_INTERRUPTIONS: u32 = 3;
const REPLACED: &str = "root installed another release in the meantime";

/// Handles the pending request, and returns when no upgrade is in progress on this machine.
pub fn run_unit() -> Result<(), Error> {
    if !rustix::process::geteuid().is_root() {
        return Err(Error::NotRoot);
    }
    let installer = Installer::under(Path::new("/"));
    run_unit_on(&installer, &mut Systemd::new(&installer))
}

/// Like [`run_unit`], for any directory tree and service manager.
pub fn run_unit_on(installer: &Installer, host: &mut dyn Host) -> Result<(), Error> {
    Unit::open(installer, host)?.run()
}

#[derive(Serialize, Deserialize)]
struct Record {
    #[serde(flatten)]
    status: Status,
    /// Whether the new release has served, and so may have converted the data.
    #[serde(default)]
    was_healthy: bool,
    #[serde(default)]
    interruptions: u32,
}

impl Record {
    fn new(upgrade: u64, phase: Phase) -> Self {
        let status = Status { upgrade, phase, version: String::new(), previous_version: String::new(), reason: None };
        Self { status, was_healthy: false, interruptions: 0 }
    }
}

struct Unit<'a> {
    installer: &'a Installer,
    host: &'a mut dyn Host,
    trees: Trees,
    record: Record,
    /// False until the first request, while `record` is only a placeholder.
    has_record: bool,
    watch: Watch,
}

impl<'a> Unit<'a> {
    fn open(installer: &'a Installer, host: &'a mut dyn Host) -> Result<Self, Error> {
        let saved: Option<Record> = files::read_json(&installer.status_path())?;
        let (has_record, watch) = (saved.is_some(), Watch::start(host));
        let record = saved.unwrap_or_else(|| Record::new(0, Phase::Refused));
        Ok(Self { installer, host, trees: Trees::new(installer), record, has_record, watch })
    }

    fn run(&mut self) -> Result<(), Error> {
        self.resume()?;
        while self.step()? {
            self.host.pause();
        }
        Ok(())
    }

    /// Repeats the phase that was interrupted, if any.
    fn resume(&mut self) -> Result<(), Error> {
        match self.phase() {
            Phase::Installing | Phase::RollingBack if !self.trees.is_either_installed() => self.give_way(),
            Phase::Installing if self.record.interruptions >= MAX_INTERRUPTIONS => {
                self.roll_back(Some("the installation was interrupted repeatedly: check the system's log".into()))
            }
            Phase::Installing => {
                self.record.interruptions += 1;
                self.activate()
            }
            Phase::RollingBack => self.roll_back(None),
            _ => Ok(()),
        }
    }

    /// Handles a request and checks the server. Returns false when nothing is left to watch.
    fn step(&mut self) -> Result<bool, Error> {
        if self.is_on_trial() && !self.trees.is_new_installed() {
            self.give_way()?;
        }
        if let Some(request) = self.take_request()? {
            self.handle(request)?;
        }
        if self.is_on_trial() {
            self.check()?;
        }
        if !self.is_on_trial() {
            self.clean_up()?;
        }
        Ok(self.is_on_trial())
    }

    /// Also removes an invalid request, because systemd would keep starting the unit for it.
    fn take_request(&self) -> Result<Option<Request>, Error> {
        let path = self.installer.request_path();
        if path.symlink_metadata().is_err() {
            return Ok(None);
        }
        let json = files::read_untrusted(&path, MAX_MANIFEST_SIZE).unwrap_or_default();
        files::remove(&path)?;
        let request = serde_json::from_slice(&json).ok();
        if request.is_none() {
            eprintln!("ignored {}, which is not a valid request", path.display());
        }
        Ok(request)
    }

    fn handle(&mut self, Request { upgrade, action }: Request) -> Result<(), Error> {
        let is_known = self.has_record && upgrade == self.record.status.upgrade;
        match (action, self.phase()) {
            (Action::RollBack, Phase::Installing | Phase::Installed) if is_known => self.roll_back(None),
            (Action::RollBack, Phase::Refused) if is_known => self.enter(Phase::RolledBack, None),
            (Action::Finish, Phase::Installed) if is_known => self.enter(Phase::Finished, None),
            _ if is_known => Ok(()),
            // The request is repeated once this release has proved itself or was rolled back.
            (_, Phase::Installing) => Ok(()),
            (_, earlier) => {
                if earlier == Phase::Installed {
                    self.enter(Phase::Finished, None)?;
                }
                self.clean_up()?;
                self.record = Record::new(upgrade, Phase::Refused);
                match action {
                    Action::Install => match self.prepare() {
                        Ok(()) => self.activate(),
                        Err(error) => self.enter(Phase::Refused, Some(error.to_string())),
                    },
                    Action::RollBack => self.enter(Phase::RolledBack, None),
                    Action::Finish => self.enter(Phase::Finished, None),
                }
            }
        }
    }

    /// Verifies and unpacks the staged release, and saves the files that it will replace.
    fn prepare(&mut self) -> Result<(), Error> {
        let key = self.installer.key_path();
        key.ancestors().take(2).try_for_each(files::require_protected)?;
        let (manifest, platform) = (self.installer.staged_manifest()?, self.installer.platform());
        self.record.status.version = manifest.version.to_string();
        self.trees.take_package(&manifest.package(platform)?)?;
        // Otherwise, the health check would say nothing about the new release.
        self.retry(|host| host.is_healthy().then_some(()).ok_or(Error::Unhealthy))?;
        self.host.unpack(&self.trees.package, platform, &self.trees.new)?;
        self.trees.save_previous()?;
        // This comes last, because the server can prolong the steps above until root has installed a newer release.
        let installed = self.host.installed_version()?;
        manifest.check_not_older(&installed)?;
        self.record.status.previous_version = installed.to_string();
        Ok(())
    }

    fn activate(&mut self) -> Result<(), Error> {
        self.enter(Phase::Installing, None)?;
        match self.trees.install_new() {
            Ok(()) => {
                self.restart();
                Ok(())
            }
            Err(error) => self.roll_back(Some(error.to_string())),
        }
    }

    fn check(&mut self) -> Result<(), Error> {
        let is_installing = self.phase() == Phase::Installing;
        let failure = match self.watch.observe(self.host) {
            Health::Steady if is_installing => {
                self.record.was_healthy = true;
                return self.enter(Phase::Installed, None);
            }
            Health::Crashing => "kept crashing",
            Health::Unknown if is_installing && self.watch.age(self.host) >= HEALTHY_TIMEOUT => {
                "did not become healthy in time"
            }
            Health::Steady | Health::Unknown => return Ok(()),
        };
        let version = &self.record.status.version;
        let reason = format!("release {version} {failure}: see \"journalctl -u quorumscale\"");
        self.roll_back(Some(reason))
    }

    fn roll_back(&mut self, reason: Option<String>) -> Result<(), Error> {
        self.enter(Phase::RollingBack, reason)?;
        self.trees.install_previous()?;
        self.restart();
        // The previous release exits without changing anything if the data has already moved to the new format.
        if self.record.was_healthy && self.settle() == Health::Crashing {
            if !self.trees.is_either_installed() {
                return self.give_way();
            }
            self.trees.install_new()?;
            self.restart();
            let reason =
                "the previous release no longer starts, so the new one was kept: see \"journalctl -u quorumscale\"";
            return self.enter(Phase::Finished, Some(reason.into()));
        }
        self.enter(Phase::RolledBack, None)
    }

    /// Leaves the system to root, so that no request can undo a manual upgrade.
    fn give_way(&mut self) -> Result<(), Error> {
        self.enter(Phase::Finished, Some(REPLACED.into()))
    }

    fn restart(&mut self) {
        self.host.restart();
        self.watch = Watch::start(self.host);
    }

    fn settle(&mut self) -> Health {
        loop {
            match self.watch.observe(self.host) {
                Health::Unknown if self.watch.age(self.host) < RETRY_TIMEOUT => self.host.pause(),
                health => return health,
            }
        }
    }

    /// Deletes both releases' copies. dpkg only learns of a release now, because it could not go back to the previous one.
    fn clean_up(&mut self) -> Result<(), Error> {
        let is_debian = self.installer.platform() == Platform::Debian;
        if self.phase() == Phase::Finished && is_debian && self.trees.is_new_installed() {
            let package = self.trees.package.clone();
            if let Err(error) = self.retry(|host| host.register(&package)) {
                eprintln!("{error}");
                files::write_json(&self.installer.dpkg_failure_path(), &error.to_string())?;
            }
        }
        self.trees.remove()
    }

    fn retry(&mut self, attempt: impl Fn(&mut dyn Host) -> Result<(), Error>) -> Result<(), Error> {
        let started_at = self.host.uptime();
        loop {
            match attempt(&mut *self.host) {
                Err(_) if self.host.uptime() - started_at < RETRY_TIMEOUT => self.host.pause(),
                result => return result,
            }
        }
    }

    /// Saves a phase. Without a new reason, the earlier one is kept.
    fn enter(&mut self, phase: Phase, reason: Option<String>) -> Result<(), Error> {
        let status = &mut self.record.status;
        status.phase = phase;
        status.reason = reason.or(status.reason.take());
        let reason = status.reason.as_ref().map(|reason| format!(": {reason}")).unwrap_or_default();
        eprintln!("upgrade {} to {:?}: {phase:?}{reason}", status.upgrade, status.version);
        self.has_record = true;
        files::write_json(&self.installer.status_path(), &self.record)
    }

    fn phase(&self) -> Phase {
        self.record.status.phase
    }

    fn is_on_trial(&self) -> bool {
        matches!(self.phase(), Phase::Installing | Phase::Installed)
    }
}
