//! Keeps the backups in `data_dir` readable when the cluster secret that encrypted them is rotated.
//!
//! Each former secret is stored next to them, encrypted with the secret that replaced it.

use super::EncryptionKey;
use super::envelope::{DecryptingReader, EncryptingWriter};
use crate::keys::secret::Secrets;
use quorumscale_util::sensitive::Sensitive;
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;

const EXTENSION: &str = "secret";

/// Stores the previous secret in `directory`, if that exists. The previous secret must be the one in use: after a
/// canceled rotation, it is the newer one, which the older one must not reveal.
pub(crate) fn keep(directory: &Path, secrets: &Secrets) -> io::Result<()> {
    let Some(previous) = secrets.previous().filter(|_| directory.is_dir()) else { return Ok(()) };
    let current = secrets.current();
    let key = EncryptionKey::from_hex(&current.reveal()).ok_or(io::ErrorKind::InvalidData)?;
    let path = directory.join(format!("{}-{}.{EXTENSION}", previous.fingerprint(), current.fingerprint()));
    let file = File::options().write(true).create(true).truncate(true).mode(0o600).open(path)?;
    let mut writer = EncryptingWriter::new(file, &key)?;
    writer.write_all(previous.reveal().as_bytes())?;
    writer.finish()?.sync_all()?;
    File::open(directory)?.sync_all()
}

/// Returns `key`, followed by the cluster secrets in `directory` that it has replaced, newest first.
pub fn with_former_secrets(directory: &Path, key: &EncryptionKey) -> Vec<EncryptionKey> {
    let paths = fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path());
    let paths: Vec<_> = paths.filter(|path| path.extension().is_some_and(|it| it == EXTENSION)).collect();
    let mut keys = vec![key.clone()];
    let mut next = 0;
    while let Some(key) = keys.get(next).cloned() {
        for former in paths.iter().filter_map(|path| open(path, &key)) {
            if !keys.contains(&former) {
                keys.push(former);
            }
        }
        next += 1;
    }
    keys
}

fn open(path: &Path, key: &EncryptionKey) -> Option<EncryptionKey> {
    let mut text = Sensitive::new(String::new());
    DecryptingReader::new(File::open(path).ok()?, path, key).ok()?.read_to_string(&mut text).ok()?;
    EncryptionKey::from_hex(&text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secret_reveals_only_those_that_it_replaced() {
        let dir = tempfile::tempdir().unwrap();
        let paths = ["1", "2", "3"].map(|digit| {
            let path = dir.path().join(digit);
            fs::write(&path, digit.repeat(64)).unwrap();
            path
        });
        for (old, new) in [(0, 1), (1, 2)] {
            keep(dir.path(), &Secrets::load(&paths[new], Some(paths[old].as_path())).unwrap()).unwrap();
        }
        let [first, second, third] = paths.map(|path| EncryptionKey::from_file(&path).unwrap());
        assert_eq!(with_former_secrets(dir.path(), &first).len(), 1);
        assert_eq!(with_former_secrets(dir.path(), &third), [third, second, first]);
    }
}
