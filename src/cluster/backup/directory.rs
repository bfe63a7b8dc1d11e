//! The directory of scheduled backups: finds the newest one, and deletes old ones.

use super::file::inspect;
use super::names::{BackupNames, outdated};
use super::{BackupError, Contents, EncryptionKey, space};
use quorumscale_state::Time;
use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The longest time that saving a backup can take.
const MAX_SAVE: Duration = Duration::from_secs(24 * 3600);

/// A backup that was read completely and is valid.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SavedBackup {
    /// The file, or the `s3://` URL of the object.
    pub path: PathBuf,
    pub time: Time,
    /// The log index of the last command in the backup.
    pub index: u64,
    /// The size of the file in bytes.
    pub size: u64,
}

impl SavedBackup {
    pub fn new(path: PathBuf, contents: &Contents) -> Result<Self, BackupError> {
        match contents.time.parse() {
            Ok(time) => Ok(Self { path, time: Time::from_jiff(time), index: contents.index, size: contents.size }),
            Err(_) => Err(BackupError::Damaged { path, reason: format!("its time is {:?}", contents.time) }),
        }
    }
}

/// The scheduled backups of one cluster in a directory. The directory may contain other files, and
/// several replicas may share it.
pub struct BackupDirectory {
    path: PathBuf,
    names: BackupNames,
    /// The result of reading each file, by name; `None` if the file is not usable.
    read: BTreeMap<String, Option<SavedBackup>>,
    /// The key that the cached results were read with.
    key: Option<EncryptionKey>,
}

impl BackupDirectory {
    pub fn new(path: PathBuf, names: BackupNames) -> Self {
        Self { path, names, read: BTreeMap::new(), key: None }
    }

    /// Records a backup that was just written and read back, so that [`Self::newest`] doesn't read it again.
    pub fn add_verified(&mut self, name: String, saved: SavedBackup, key: &EncryptionKey) {
        if self.key.as_ref() == Some(key) {
            self.read.insert(name, Some(saved));
        }
    }

    /// Returns the newest backup that is valid and can be decrypted with `key`. Each file is read
    /// only once, so repeated calls are cheap.
    pub fn newest(&mut self, key: &EncryptionKey) -> io::Result<Option<SavedBackup>> {
        let names = self.names()?;
        self.read.retain(|name, _| names.contains(name));
        if self.key.as_ref() != Some(key) {
            self.read.clear();
            self.key = Some(key.clone());
        }
        for name in names.into_iter().rev() {
            let found = match self.read.get(&name) {
                Some(found) => found.clone(),
                None => {
                    let read = read(&self.path.join(&name), key);
                    let read = read.inspect_err(|error| tracing::warn!("ignoring a backup: {error}"));
                    // A file that cannot be read now may be readable the next time.
                    let is_final = !matches!(read, Err(BackupError::Io { .. }));
                    let found = read.ok();
                    if is_final {
                        self.read.insert(name, found.clone());
                    }
                    found
                }
            };
            if found.is_some() {
                return Ok(found);
            }
        }
        Ok(None)
    }

    /// Deletes temporary files of backups that were interrupted, for example by a power failure.
    pub fn remove_unfinished(&self) -> io::Result<()> {
        for entry in fs::read_dir(&self.path)? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            let is_temporary = name.strip_prefix('.').is_some_and(|name| name.starts_with(self.names.prefix()));
            let age = entry.metadata().and_then(|found| found.modified()).ok().and_then(|at| at.elapsed().ok());
            if is_temporary && name.ends_with(".tmp") && age.is_some_and(|age| age > MAX_SAVE) {
                fs::remove_file(entry.path())?;
            }
        }
        Ok(())
    }

    /// Deletes all backups except the newest `keep`, and those that exceed `allowance` bytes. The newest one stays.
    pub fn rotate(&self, keep: usize, interval: Duration, allowance: u64) -> io::Result<()> {
        let (names, sizes) = (self.names()?, BTreeMap::from_iter(space::sizes(&self.path)?));
        let fitting = space::fitting(names.iter().rev().map(|name| sizes.get(name).copied().unwrap_or(0)), allowance);
        let kept = names.len() - outdated(&names, keep, interval).len();
        let reason = match fitting < kept {
            true => "the disk of data_dir has too little free space".into(),
            false => format!("cluster.backup.keep is {keep}"),
        };
        for name in &names[..names.len() - kept.min(fitting)] {
            match fs::remove_file(self.path.join(name)) {
                // Another replica that shares the directory may have deleted the file.
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                _ => tracing::info!("deleted the backup {name}: {reason}"),
            }
        }
        Ok(())
    }

    /// Returns the backups' file names, oldest first. A missing directory counts as empty.
    fn names(&self) -> io::Result<Vec<String>> {
        let entries = match fs::read_dir(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries?,
        };
        let names = entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
        Ok(self.names.select(names.collect::<io::Result<_>>()?))
    }
}

fn read(path: &Path, key: &EncryptionKey) -> Result<SavedBackup, BackupError> {
    SavedBackup::new(path.to_owned(), &inspect(path, key)?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::tests::{key, save};

    const START: Time = Time(1_798_000_000_000);
    const HOUR: Duration = Duration::from_secs(3600);

    impl BackupDirectory {
        fn file(&self, time: Time) -> PathBuf {
            self.path.join(self.names.at(time))
        }
    }

    fn later(hours: u64) -> Time {
        START + Duration::from_secs(3600 * hours)
    }

    #[test]
    fn requested_backups_do_not_displace_scheduled_ones() {
        let dir = tempfile::tempdir().unwrap();
        let own = BackupDirectory::new(dir.path().to_owned(), BackupNames::new("0123456789abcdef"));
        let requested = (1..=5).map(|n| later(4) + Duration::from_secs(n));
        for time in (1..=3).map(later).chain(requested) {
            fs::write(own.file(time), "backup").unwrap();
            own.rotate(3, HOUR, u64::MAX).unwrap();
        }
        assert_eq!([1, 2, 3].map(|hours| own.file(later(hours)).exists()), [false, true, true]);
    }

    #[test]
    fn verified_backup_is_read_again_only_with_another_key() {
        let dir = tempfile::tempdir().unwrap();
        let mut own = BackupDirectory::new(dir.path().to_owned(), BackupNames::new("0123456789abcdef"));
        assert_eq!(own.newest(&key(1)).unwrap(), None);
        let saved = SavedBackup { path: own.file(START), time: START, index: 1, size: 10 };
        fs::write(&saved.path, "unreadable").unwrap();
        own.add_verified(own.names.at(START), saved.clone(), &key(1));
        assert_eq!(own.newest(&key(1)).unwrap(), Some(saved));
        assert_eq!(own.newest(&key(2)).unwrap(), None);
    }

    #[tokio::test]
    async fn finds_newest_valid_and_rotates_own_backups() {
        let dir = tempfile::tempdir().unwrap();
        let mut own = BackupDirectory::new(dir.path().join("backups"), BackupNames::new("0123456789abcdef"));
        assert_eq!(own.newest(&key(1)).unwrap(), None, "the directory does not exist yet");
        fs::create_dir(&own.path).unwrap();
        let other = BackupDirectory::new(own.path.clone(), BackupNames::new("fedcba9876543210"));
        let manual = own.path.join("before-the-upgrade.snapshot");
        for path in [own.file(later(1)), own.file(later(2)), own.file(later(3)), other.file(later(0)), manual.clone()] {
            save(&path, key(1), 1).await;
        }
        let newest = own.newest(&key(1)).unwrap().unwrap();
        assert_eq!(newest.path, own.file(later(3)));
        assert!(newest.index > 0 && newest.size > 0 && newest.time > START, "{newest:?}");

        // A newer file that is truncated, and one that is encrypted with another key.
        fs::write(own.file(later(4)), &fs::read(&newest.path).unwrap()[..100]).unwrap();
        save(&own.file(later(5)), key(2), 1).await;
        assert_eq!(own.newest(&key(1)).unwrap().unwrap().path, own.file(later(3)));
        fs::remove_file(own.file(later(3))).unwrap();
        assert_eq!(own.newest(&key(1)).unwrap().unwrap().path, own.file(later(2)));

        own.rotate(2, HOUR, u64::MAX).unwrap();
        let left = |directory: &BackupDirectory| directory.names().unwrap().len();
        assert_eq!((left(&own), left(&other), manual.exists()), (2, 1, true));
        assert!(own.file(later(5)).exists() && own.file(later(4)).exists());
        own.rotate(2, HOUR, 1).unwrap();
        assert!(left(&own) == 1 && own.file(later(5)).exists(), "a small disk keeps only the newest backup");

        let unfinished = |age: Duration| {
            let name = own.file(later(6)).file_name().unwrap().to_string_lossy().into_owned();
            let path = own.path.join(format!(".{name}.{:08x}.tmp", age.as_secs()));
            fs::File::create(&path).unwrap().set_modified(std::time::SystemTime::now() - age).unwrap();
            path
        };
        let (old, new) = (unfinished(2 * MAX_SAVE), unfinished(Duration::ZERO));
        own.remove_unfinished().unwrap();
        assert_eq!((old.exists(), new.exists()), (false, true));
    }
}
