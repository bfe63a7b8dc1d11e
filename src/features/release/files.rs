//! Reads files that another user controls, and replaces files so that a power failure leaves the old or the new one.

use crate::Error;
use rustix::fs::{Mode, OFlags};
use std::fs::{self, File, Permissions};
use std::io::{self, Read, Write};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

/// Opens a regular file without following a symbolic link or waiting for a pipe. The file's directory can belong to
/// another user, but the directories above it must not.
pub fn open_untrusted(path: &Path) -> Result<File, Error> {
    let open = || -> io::Result<File> {
        let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::NOCTTY | OFlags::CLOEXEC;
        let file = File::from(rustix::fs::open(path, flags, Mode::empty())?);
        if file.metadata()?.is_file() { Ok(file) } else { Err(io::Error::other("not a regular file")) }
    };
    open().map_err(Error::at(path))
}

/// Reads at most `limit` bytes of a file that [`open_untrusted`] accepts.
pub fn read_untrusted(path: &Path, limit: u64) -> Result<Vec<u8>, Error> {
    let mut contents = Vec::new();
    open_untrusted(path)?.take(limit).read_to_end(&mut contents).map_err(Error::at(path))?;
    Ok(contents)
}

/// Fails if another user than this process's can change a file or directory that exists.
pub fn require_protected(path: &Path) -> Result<(), Error> {
    match path.metadata() {
        Ok(it) if it.uid() != rustix::process::geteuid().as_raw() || it.mode() & 0o022 != 0 => {
            Err(Error::UnprotectedKey(path.into()))
        }
        _ => Ok(()),
    }
}

/// Reads a file of root's, if it exists.
pub fn read_json<T: serde::de::DeserializeOwned>(path: &Path) -> Result<Option<T>, Error> {
    match fs::read(path) {
        Ok(json) => serde_json::from_slice(&json).map(Some).map_err(|error| Error::at(path)(error.into())),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(Error::at(path)(error)),
    }
}

/// Replaces a file with one that everyone who can enter its directory can read.
pub fn write_json(path: &Path, value: &impl serde::Serialize) -> Result<(), Error> {
    replace(path, |temporary| {
        let mut file = File::create_new(temporary)?;
        file.set_permissions(Permissions::from_mode(0o644))?;
        file.write_all(&serde_json::to_vec(value)?)?;
        file.sync_all()
    })
}

/// Lets `create` write and sync a temporary file, and renames it to `path`.
pub fn replace(path: &Path, create: impl FnOnce(&Path) -> io::Result<()>) -> Result<(), Error> {
    let mut temporary = path.as_os_str().to_owned();
    temporary.push(".new");
    let temporary = PathBuf::from(temporary);
    remove(&temporary)?;
    let replaced = create(&temporary).and_then(|()| fs::rename(&temporary, path));
    // Renaming also leaves the temporary name if both are links to the same file.
    remove(&temporary)?;
    replaced.map_err(Error::at(path))?;
    let parent = path.parent().unwrap_or(path);
    File::open(parent).and_then(|directory| directory.sync_all()).map_err(Error::at(parent))
}

/// Removes a file, a link or a directory tree, if it exists. Never follows a symbolic link.
pub fn remove(path: &Path) -> Result<(), Error> {
    let removed = match fs::remove_file(path) {
        Err(error) if error.kind() == io::ErrorKind::IsADirectory => fs::remove_dir_all(path),
        other => other,
    };
    match removed {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(Error::at(path)(error)),
        _ => Ok(()),
    }
}
