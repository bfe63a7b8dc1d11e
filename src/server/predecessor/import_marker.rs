//! Records an import next to Headscale's data, where the record survives the loss of `data_dir`.

use super::StartError;
use quorumscale_config::{Config, HeadscaleDatabase, Predecessor};
use quorumscale_state::Time;
use rustix::fs::Access;
use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

/// The marker's name is that of the SQLite database, or with PostgreSQL of the Noise key, followed by this.
const SUFFIX: &str = ".imported";
const DIGEST_LABEL: &str = "Digest: ";

/// A file that prevents a second automatic import.
#[derive(Clone)]
pub struct ImportMarker(pub(super) PathBuf);

impl ImportMarker {
    /// Returns `None` if the server never imports automatically.
    pub fn of(predecessor: &Predecessor) -> Option<Self> {
        let source = match &predecessor.config.database {
            HeadscaleDatabase::Sqlite(path) => path,
            HeadscaleDatabase::Postgres(_) => &predecessor.config.noise_private_key_path,
        };
        let mut path = source.clone().filter(|_| predecessor.is_replaced_in_place)?.into_os_string();
        path.push(SUFFIX);
        Some(Self(path.into()))
    }

    /// Returns an error if the database was imported before. The caller has found the server empty.
    pub fn check_absent(&self, config: &Config) -> Result<(), StartError> {
        if !self.0.exists() {
            return Ok(());
        }
        let reason = format!(
            "Headscale's database was already imported, and lacks all changes since then, such as deleted nodes and a \
             stricter policy. If the data is on another disk, mount it. If other replicas are running, run \
             \"quorumscale cluster invite\" on one of them. If you have a backup, run \"quorumscale backup restore FILE\". \
             To import the old database again, delete {}",
            self.0.display()
        );
        Err(StartError::new(format!("data_dir {} has no data", config.data_dir.display()), reason))
    }

    /// Returns an error if the marker cannot be written. A first import then looks the same as the loss of `data_dir`.
    pub fn check_writable(&self) -> Result<(), String> {
        rustix::fs::access(self.directory(), Access::WRITE_OK).map_err(|_| {
            format!(
                "{} is read-only, so an earlier import would have left no record. If this server has lost its data, mount \
                 that data or run \"quorumscale backup restore FILE\". If this is the first import, make the directory \
                 writable",
                self.directory().display()
            )
        })
    }

    /// Returns the digest of the database that was imported, if it is known.
    pub fn digest(&self) -> Option<String> {
        std::fs::read_to_string(&self.0).ok()?.lines().find_map(|line| line.strip_prefix(DIGEST_LABEL)).map(Into::into)
    }

    /// Creates the file unless it exists.
    pub fn write(&self, imported: Time, digest: Option<&str>) {
        if self.0.exists() {
            return;
        }
        let written = || -> io::Result<()> {
            let mut file = File::create(&self.0)?;
            writeln!(file, "Quorumscale imported Headscale's data at {imported}. This file prevents a second import.")?;
            digest.iter().try_for_each(|digest| writeln!(file, "{DIGEST_LABEL}{digest}"))?;
            file.sync_all()?;
            File::open(self.directory())?.sync_all()
        };
        if let Err(error) = written() {
            tracing::warn!("cannot record the import in {}: {error}; set import_on_start to false", self.0.display());
        }
    }

    fn directory(&self) -> &Path {
        self.0.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn read_only_directory_is_never_imported_automatically() {
        let dir = tempfile::tempdir().unwrap();
        // Not even root can write to a directory that doesn't exist.
        let [writable, read_only] = ["db.imported", "missing/db.imported"].map(|it| ImportMarker(dir.path().join(it)));
        assert_eq!(writable.check_writable(), Ok(()));
        assert!(read_only.check_writable().unwrap_err().contains("missing is read-only"));
    }
}
