//! Runs the unit on a directory tree, with a simulated server whose behavior is the text of its binary.

use super::trees::PROGRAM;
use super::*;
use crate::testing::Publisher;
use crate::{CHECKSUMS, SIGNATURE, STAGED_PACKAGE, Version};
use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::PathBuf;
use tempfile::TempDir;

const OLD: &str = "0.6.0 works";
const ADDED: &str = "usr/share/quorumscale/added";

struct Machine {
    root: PathBuf,
    running: String,
    restarts: u64,
    crashes: u64,
    seconds: u64,
    registered: Vec<String>,
    is_dpkg_locked: bool,
    /// The binary that exits at startup regardless of its text.
    broken: String,
    /// The number of calls after which the power fails.
    power: Option<u32>,
    /// The binary that root installs while the unit is next waiting.
    installed_by_root: Option<&'static str>,
}

impl Machine {
    fn program(&self) -> String {
        fs::read_to_string(self.root.join(PROGRAM)).unwrap()
    }

    fn is_crashing(&self) -> bool {
        self.running.ends_with("crashes") || self.running == self.broken
    }

    fn use_power(&mut self) {
        self.power = match self.power {
            Some(0) => resume_unwind(Box::new(())),
            left => left.map(|calls| calls - 1),
        };
    }
}

impl Host for Machine {
    fn installed_version(&mut self) -> Result<Version, Error> {
        self.use_power();
        Ok(Version::parse(self.program().split(' ').next().unwrap()).unwrap())
    }

    fn unpack(&mut self, package: &Path, _: Platform, directory: &Path) -> Result<(), Error> {
        // The server swaps the package after it was verified.
        fs::write(Installer::under(&self.root).staging_dir().join(STAGED_PACKAGE), "9.0.0 swapped").unwrap();
        write(&directory.join(PROGRAM), &fs::read_to_string(package).unwrap());
        self.use_power();
        write(&directory.join(ADDED), "");
        write(&directory.join("etc/quorumscale/config.yaml"), "example");
        Ok(())
    }

    fn register(&mut self, package: &Path) -> Result<(), Error> {
        self.use_power();
        if self.is_dpkg_locked {
            return Err(Error::Program { name: "dpkg".into(), reason: "it is locked".into() });
        }
        self.registered.push(fs::read_to_string(package).unwrap());
        Ok(())
    }

    fn restart(&mut self) {
        self.use_power();
        (self.running, self.restarts, self.crashes) = (self.program(), self.restarts + 1, 0);
    }

    fn automatic_restarts(&mut self) -> Option<u64> {
        self.use_power();
        Some(self.crashes)
    }

    fn is_healthy(&mut self) -> bool {
        self.running.ends_with("works") && !self.is_crashing()
    }

    fn uptime(&self) -> Duration {
        Duration::from_secs(self.seconds)
    }

    fn pause(&mut self) {
        self.seconds += 5;
        self.crashes += u64::from(self.is_crashing());
        if let Some(program) = self.installed_by_root.take() {
            write(&self.root.join(PROGRAM), program);
            self.running = program.into();
        }
    }
}

fn write(path: &Path, text: &str) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    files::remove(path).unwrap();
    fs::write(path, text).unwrap();
}

struct World {
    dir: TempDir,
    installer: Installer,
    machine: Machine,
}

impl World {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        Publisher::new(1).pin(dir.path());
        write(&dir.path().join(PROGRAM), OLD);
        write(&dir.path().join("var/lib/dpkg/info/quorumscale.list"), "");
        let machine = Machine {
            root: dir.path().into(),
            running: OLD.into(),
            restarts: 0,
            crashes: 0,
            seconds: 0,
            registered: Vec::new(),
            is_dpkg_locked: false,
            broken: String::new(),
            power: None,
            installed_by_root: None,
        };
        Self { installer: Installer::under(dir.path()), dir, machine }
    }

    fn staged(&self, name: &str) -> PathBuf {
        self.installer.staging_dir().join(name)
    }

    fn stage_by(&self, publisher: &Publisher, program: &str) {
        let version = program.split(' ').next().unwrap();
        let name = Platform::Debian.file_name(version);
        publisher.publish(&self.installer.staging_dir(), version, &[(name.as_str(), program.as_bytes())]);
        fs::rename(self.staged(&name), self.staged(STAGED_PACKAGE)).unwrap();
    }

    fn install(&mut self, upgrade: u64, program: &str) -> Status {
        self.stage_by(&Publisher::new(1), program);
        self.request(upgrade, Action::Install)
    }

    fn request(&mut self, upgrade: u64, action: Action) -> Status {
        self.installer.request(Request { upgrade, action }).unwrap();
        self.run();
        self.installer.status().unwrap().unwrap()
    }

    /// Runs the unit until it exits, or for longer than all of its timeouts.
    fn run(&mut self) {
        let mut unit = Unit::open(&self.installer, &mut self.machine).unwrap();
        unit.resume().unwrap();
        for _ in 0..100 {
            if !unit.step().unwrap() {
                return;
            }
            unit.host.pause();
        }
    }

    fn has(&self, path: &str) -> bool {
        self.dir.path().join(path).exists()
    }

    #[track_caller]
    fn assert_at_rest(&self, program: &str) {
        assert_eq!((self.machine.program().as_str(), self.machine.running.as_str()), (program, program));
        assert_eq!(self.has(ADDED), program != OLD);
        assert!(!self.has("usr/lib/quorumscale/previous") && !self.has("usr/bin/quorumscale.new"));
        assert!(!self.has("etc/quorumscale/config.yaml"));
    }

    #[track_caller]
    fn assert_refuses(&mut self, reason: &str) {
        let status = self.request(1, Action::Install);
        assert_eq!(status.phase, Phase::Refused);
        assert!(status.reason.as_ref().unwrap().contains(reason), "{status:?}");
        assert_eq!((self.machine.program().as_str(), self.machine.restarts), (OLD, 0));
        assert!(!self.has("var/lib/quorumscale-installer/work"));
    }
}

#[test]
fn installs_the_verified_copy_once_and_finishes() {
    let mut world = World::new();
    let status = world.install(1, "0.7.0 works");
    assert_eq!((status.phase, &*status.version, &*status.previous_version), (Phase::Installed, "0.7.0", "0.6.0"));
    assert_eq!(world.request(1, Action::Install), status);
    assert!(world.machine.registered.is_empty());

    assert_eq!(world.request(1, Action::Finish).phase, Phase::Finished);
    assert_eq!(world.request(1, Action::RollBack).phase, Phase::Finished);
    world.assert_at_rest("0.7.0 works");
    assert_eq!((world.machine.restarts, world.machine.registered), (1, vec!["0.7.0 works".to_owned()]));
}

#[test]
fn finishes_and_reports_it_if_dpkg_fails() {
    for is_dpkg_locked in [false, true] {
        let mut world = World::new();
        world.machine.is_dpkg_locked = is_dpkg_locked;
        world.install(1, "0.7.0 works");
        let status = world.request(1, Action::Finish);
        assert_eq!((status.phase, status.reason), (Phase::Finished, None));
        world.assert_at_rest("0.7.0 works");
        let failure = world.installer.dpkg_failure().unwrap();
        assert_eq!(failure.as_deref(), is_dpkg_locked.then_some("dpkg failed: it is locked"));
    }
}

#[test]
fn refuses_releases_that_root_has_not_approved() {
    type Change = fn(&World);
    let cases: [(&str, Change); 11] = [
        ("only root may upgrade", |world| {
            let units = world.dir.path().join("etc/systemd/system");
            fs::create_dir_all(&units).unwrap();
            symlink("/dev/null", units.join("quorumscale-install.path")).unwrap();
        }),
        ("not signed with a pinned key", |world| world.stage_by(&Publisher::new(2), "0.7.0 works")),
        ("older than the installed 0.6.0", |world| world.stage_by(&Publisher::new(1), "0.5.9 works")),
        ("older than the installed 0.6.0", |world| world.stage_by(&Publisher::new(1), "0.6.0-rc.1 works")),
        ("the release is not signed", |world| write(&world.staged(SIGNATURE), "")),
        ("the release was modified", |world| write(&world.staged(CHECKSUMS), "")),
        ("does not match its signed checksum", |world| write(&world.staged(STAGED_PACKAGE), "0.7.0 other")),
        ("the release was modified", |world| {
            let signature = fs::read_to_string(world.staged(SIGNATURE)).unwrap();
            write(&world.staged(SIGNATURE), &signature.replace("quorumscale 0.7.0", "quorumscale 0.8.0"));
        }),
        ("use a release of Quorumscale", |world| {
            let checksums = fs::read(world.staged(CHECKSUMS)).unwrap();
            write(&world.staged(SIGNATURE), &Publisher::new(1).sign(&checksums, "other 0.7.0"));
        }),
        ("no release key is pinned", |world| fs::remove_file(world.installer.key_path()).unwrap()),
        ("a user other than root can change", |world| {
            let directory = world.dir.path().join("etc/quorumscale");
            fs::set_permissions(directory, Permissions::from_mode(0o775)).unwrap();
        }),
    ];
    for (reason, change) in cases {
        let mut world = World::new();
        world.stage_by(&Publisher::new(1), "0.7.0 works");
        change(&world);
        world.assert_refuses(reason);
    }
}

#[test]
fn refuses_links_and_pipes_in_the_staging_directory() {
    for name in [CHECKSUMS, SIGNATURE, STAGED_PACKAGE] {
        for is_link in [true, false] {
            let mut world = World::new();
            world.stage_by(&Publisher::new(1), "0.7.0 works");
            let (staged, elsewhere) = (world.staged(name), world.dir.path().join("elsewhere"));
            fs::rename(&staged, &elsewhere).unwrap();
            if is_link {
                symlink(&elsewhere, &staged).unwrap();
            } else {
                rustix::fs::mkfifoat(rustix::fs::CWD, staged.as_path(), rustix::fs::Mode::RUSR).unwrap();
            }
            world.assert_refuses(&staged.display().to_string());
        }
    }
}

#[test]
fn removes_an_invalid_request_without_following_it() {
    let mut world = World::new();
    let request = world.installer.request_path();
    symlink(world.dir.path().join("usr"), &request).unwrap();
    world.run();
    fs::create_dir(&request).unwrap();
    symlink(world.dir.path().join("usr"), request.join("link")).unwrap();
    world.run();
    assert!(!request.exists());
    assert_eq!(world.installer.status().unwrap(), None);
    world.assert_at_rest(OLD);
}

#[test]
fn refuses_while_the_replica_is_unhealthy() {
    let mut world = World::new();
    world.stage_by(&Publisher::new(1), "0.7.0 works");
    world.machine.running = "0.6.0 hangs".into();
    world.assert_refuses("is not healthy");
}

#[test]
fn goes_back_from_a_release_that_fails() {
    for (program, reason) in [("0.7.0 crashes", "kept crashing"), ("0.7.0 hangs", "did not become healthy")] {
        let mut world = World::new();
        let status = world.install(1, program);
        assert_eq!(status.phase, Phase::RolledBack);
        assert!(status.reason.as_ref().unwrap().contains(reason), "{status:?}");
        assert_eq!(world.install(1, program), status, "the same upgrade is not tried again");
        world.assert_at_rest(OLD);
        assert_eq!(world.install(2, "0.7.0 works").phase, Phase::Installed);
    }
}

#[test]
fn goes_back_from_a_release_that_crashes_later() {
    let mut world = World::new();
    world.install(1, "0.7.0 works");
    world.machine.broken = "0.7.0 works".into();
    world.run();
    assert_eq!(world.installer.status().unwrap().unwrap().phase, Phase::RolledBack);
    world.assert_at_rest(OLD);
}

#[test]
fn rolls_back_only_one_release() {
    let mut world = World::new();
    world.install(1, "0.7.0 works");
    world.install(2, "0.8.0 works");
    for upgrade in [2, 1] {
        assert_eq!(world.request(upgrade, Action::RollBack).phase, Phase::RolledBack);
        world.assert_at_rest("0.7.0 works");
    }
}

#[test]
fn keeps_the_new_release_if_the_previous_one_no_longer_starts() {
    let mut world = World::new();
    world.install(1, "0.7.0 works");
    world.machine.broken = OLD.into();
    assert_eq!(world.request(1, Action::RollBack).phase, Phase::Finished);
    world.assert_at_rest("0.7.0 works");
}

#[test]
fn never_undoes_a_manual_upgrade() {
    let mut world = World::new();
    world.install(1, "0.7.0 works");
    write(&world.dir.path().join(PROGRAM), "0.8.0 works");
    world.machine.restart();
    assert_eq!(world.request(1, Action::RollBack).reason.as_deref(), Some(REPLACED));
    world.assert_at_rest("0.8.0 works");
    assert!(world.machine.registered.is_empty());
}

#[test]
fn never_undoes_a_manual_upgrade_during_a_wait() {
    let mut world = World::new();
    (world.machine.running, world.machine.installed_by_root) = ("0.6.0 hangs".into(), Some("0.8.0 works"));
    let status = world.install(1, "0.7.0 works");
    assert!(status.reason.as_ref().unwrap().contains("older than the installed 0.8.0"), "{status:?}");
    assert_eq!(world.machine.program(), "0.8.0 works");

    let mut world = World::new();
    world.install(1, "0.7.0 works");
    (world.machine.broken, world.machine.installed_by_root) = (OLD.into(), Some("0.8.0 crashes"));
    assert_eq!(world.request(1, Action::RollBack).reason.as_deref(), Some(REPLACED));
    assert_eq!(world.machine.program(), "0.8.0 crashes");
}

#[test]
fn survives_a_power_failure_at_any_step() {
    let cases = [
        ("0.7.0 works", Action::Finish, Phase::Finished, "0.7.0 works"),
        ("0.7.0 works", Action::RollBack, Phase::RolledBack, OLD),
        ("0.7.0 crashes", Action::Finish, Phase::RolledBack, OLD),
    ];
    for (program, action, phase, result) in cases {
        // The calls in between only repeat the check of a steady server.
        for calls in (0..14).chain(102..114) {
            let mut world = World::new();
            let upgrade = |world: &mut World| {
                world.install(1, program);
                world.request(1, action).phase
            };
            world.machine.power = Some(calls);
            let _ = catch_unwind(AssertUnwindSafe(|| upgrade(&mut world)));
            (world.machine.power, world.machine.running) = (None, world.machine.program());
            assert_eq!(upgrade(&mut world), phase, "{program} after {calls} calls");
            world.assert_at_rest(result);
        }
    }
}
