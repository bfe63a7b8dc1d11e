//! The files through which the server and the privileged unit communicate.
//!
//! Adjacent releases read each other's files during an upgrade, so new fields need a default.

use crate::{CHECKSUMS, Error, Keys, MAX_MANIFEST_SIZE, Manifest, Platform, SIGNATURE, files};
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::{fs, io};

/// The name of the package in the staging directory.
pub const STAGED_PACKAGE: &str = "package";

/// A request to the unit. Repeating one has no effect, and a later one can replace an unread one, so the server repeats
/// it until the [`Status`] shows the result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Request {
    /// Identifies one attempt to upgrade the cluster.
    pub upgrade: u64,
    pub action: Action,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Action {
    /// Installs the staged release, and restarts the server.
    Install,
    /// Installs the previous release again, and restarts the server.
    RollBack,
    /// Deletes the previous release.
    Finish,
}

/// The progress of the latest upgrade on this machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    pub upgrade: u64,
    pub phase: Phase,
    /// The new release. Empty if none was verified.
    pub version: String,
    /// The release that a rollback installs. Empty if nothing was installed.
    pub previous_version: String,
    /// Why the unit refused the release, went back, or finished without a request.
    pub reason: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Phase {
    /// Nothing was changed.
    Refused,
    /// The new release has not been healthy yet.
    Installing,
    /// The new release became healthy. The unit still goes back if it keeps crashing.
    Installed,
    RollingBack,
    RolledBack,
    /// A rollback is no longer possible.
    Finished,
}

/// The locations of the privileged unit's files.
#[derive(Clone, Debug)]
pub struct Installer {
    pub(crate) root: PathBuf,
}

impl Installer {
    /// Returns the installer if this process is the packaged systemd service.
    pub fn of_this_service() -> Option<Self> {
        let directories = std::env::var_os("STATE_DIRECTORY")?;
        std::env::split_paths(&directories)
            .find_map(|directory| directory.ancestors().map(Self::under).find(|it| it.staging_dir() == directory))
    }

    /// Returns the installer of the system whose root directory is `root`.
    pub fn under(root: &Path) -> Self {
        Self { root: root.to_owned() }
    }

    /// Returns the directory for [`CHECKSUMS`], [`SIGNATURE`] and [`STAGED_PACKAGE`]. It belongs to the server, but its
    /// parent doesn't, so the server cannot replace it with a link.
    pub fn staging_dir(&self) -> PathBuf {
        self.root.join("var/lib/quorumscale-upgrade")
    }

    pub fn platform(&self) -> Platform {
        match self.root.join("var/lib/dpkg/info/quorumscale.list").exists() {
            true => Platform::Debian,
            false => Platform::Archive,
        }
    }

    /// Reads the keys that root has pinned. Fails if root has masked the unit, which then may install nothing.
    pub fn keys(&self) -> Result<Keys, Error> {
        let mask = |directory: &str| self.root.join(directory).join("systemd/system/quorumscale-install.path");
        if ["etc", "run"].into_iter().any(|it| fs::read_link(mask(it)).is_ok_and(|to| to == Path::new("/dev/null"))) {
            return Err(Error::Masked);
        }
        let path = self.key_path();
        match fs::read_to_string(&path) {
            Ok(text) => Keys::parse(&text).ok_or(Error::InvalidKey(path)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Err(Error::NoKey(path)),
            Err(error) => Err(Error::at(&path)(error)),
        }
    }

    /// Verifies the signature and the package in the staging directory.
    pub fn verify_staged(&self) -> Result<Manifest, Error> {
        let manifest = self.staged_manifest()?;
        let package = manifest.package(self.platform())?;
        package.check(files::open_untrusted(&self.staging_dir().join(STAGED_PACKAGE))?)?;
        Ok(manifest)
    }

    /// Deletes the staged release.
    pub fn clear_staged(&self) -> Result<(), Error> {
        [SIGNATURE, CHECKSUMS, STAGED_PACKAGE].iter().try_for_each(|name| files::remove(&self.staging_dir().join(name)))
    }

    /// Leaves a request, which makes systemd start the unit.
    pub fn request(&self, request: Request) -> Result<(), Error> {
        files::write_json(&self.request_path(), &request)
    }

    /// Returns `None` if the unit has never received a request.
    pub fn status(&self) -> Result<Option<Status>, Error> {
        files::read_json(&self.status_path())
    }

    /// Returns the reason if dpkg has not recorded the release that the unit installed last.
    pub fn dpkg_failure(&self) -> Result<Option<String>, Error> {
        files::read_json(&self.dpkg_failure_path())
    }

    pub(crate) fn staged_manifest(&self) -> Result<Manifest, Error> {
        let read = |name: &str| files::read_untrusted(&self.staging_dir().join(name), MAX_MANIFEST_SIZE);
        Manifest::verify(&self.keys()?, &read(CHECKSUMS)?, &read(SIGNATURE)?)
    }

    pub(crate) fn key_path(&self) -> PathBuf {
        self.root.join("etc/quorumscale/release.pub")
    }

    pub(crate) fn request_path(&self) -> PathBuf {
        self.staging_dir().join("request.json")
    }

    /// The package and `install.sh` delete this file.
    pub(crate) fn dpkg_failure_path(&self) -> PathBuf {
        self.status_path().with_file_name("dpkg-failure.json")
    }

    /// Returns the path of the status, in a directory that only root can change.
    pub fn status_path(&self) -> PathBuf {
        self.root.join("var/lib/quorumscale-installer/status.json")
    }
}
