//! Reads and writes secret files. They are readable only by their owner and are written atomically.

use quorumscale_tailcfg::PrivateKey;
use quorumscale_util::text_file;
use std::fs;
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

/// An error from reading or writing a secret file.
#[derive(Debug, thiserror::Error)]
pub enum FileError {
    #[error("cannot read {path:?}: {source}")]
    Read { path: PathBuf, source: io::Error },
    #[error("cannot write {path:?}: {source}")]
    Write { path: PathBuf, source: io::Error },
    #[error("{path:?} is not a valid private key file: {source}; restore it, or delete it to generate a new key")]
    Key { path: PathBuf, source: quorumscale_tailcfg::KeyParseError },
}

/// Loads the relay's key from `derp.server.private_key_path`, creating the file (mode 0600) and its directories (mode
/// 0700) if needed. If no path is set, a new key is generated on every start, which is safe because clients don't store
/// it. The file contains `privkey:` followed by 64 hex digits.
pub fn load_or_make_key(path: Option<&Path>) -> Result<PrivateKey, FileError> {
    let Some(path) = path else { return Ok(PrivateKey::generate()) };
    match read(path)? {
        Some(text) => text.parse().map_err(|source| FileError::Key { path: path.into(), source }),
        None => {
            let key = PrivateKey::generate();
            write(path, &format!("{}\n", key.reveal()))?;
            Ok(key)
        }
    }
}

/// Reads a file. Returns `None` if it does not exist.
pub(super) fn read(path: &Path) -> Result<Option<String>, FileError> {
    match text_file::read(path) {
        Ok(text) => Ok(Some(text)),
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(source) => Err(FileError::Read { path: path.into(), source }),
    }
}

/// Atomically writes a file with mode 0600, creating its directory if needed.
pub(super) fn write(path: &Path, text: &str) -> Result<(), FileError> {
    write_renamed(path, text).map_err(|source| FileError::Write { path: path.into(), source })
}

fn write_renamed(path: &Path, text: &str) -> io::Result<()> {
    let dir = path.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
    fs::DirBuilder::new().recursive(true).mode(0o700).create(dir)?;
    let mut temporary = path.as_os_str().to_owned();
    temporary.push(format!(".{}.tmp", std::process::id()));
    let written = (|| {
        // A temporary file left by a crash may have a different mode.
        let _ = fs::remove_file(&temporary);
        let mut file = fs::OpenOptions::new().write(true).create_new(true).mode(0o600).open(&temporary)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        fs::rename(&temporary, path)?;
        fs::File::open(dir)?.sync_all()
    })();
    if written.is_err() {
        let _ = fs::remove_file(&temporary);
    }
    written
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn key_file_is_created_once_and_private() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("a/derp.key");
        let created = load_or_make_key(Some(&path)).unwrap();
        assert_eq!(load_or_make_key(Some(&path)).unwrap(), created);
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        assert_eq!(fs::read_dir(path.parent().unwrap()).unwrap().count(), 1);
    }

    #[test]
    fn corrupt_key_error_omits_contents() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("derp.key");
        fs::write(&path, "privkey:12").unwrap();
        let error = load_or_make_key(Some(&path)).unwrap_err().to_string();
        assert!(error.contains("derp.key") && !error.contains("privkey:12"), "{error}");
    }
}
