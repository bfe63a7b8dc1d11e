//! Writes a backup to a temporary file, verifies it by reading it back, and only then renames it.

use super::archive::{self, ArchiveError, Manifest, Totals};
use super::envelope::{DecryptingReader, EncryptingWriter, EncryptionKey, MAGIC};
use super::{BackupError, Contents};
use crate::tailnets::export_file::MARKER;
use std::fs::{self, File, OpenOptions};
use std::io::{self, BufWriter, Read, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

/// A backup that is being written. If it is dropped before [`BackupWriter::finish`], no file
/// remains.
pub struct BackupWriter {
    path: PathBuf,
    temporary: PathBuf,
    encryption_key: EncryptionKey,
    encrypting_writer: Option<EncryptingWriter<BufWriter<File>>>,
}

impl BackupWriter {
    /// Starts a backup at `path`. An existing file is replaced only if it is a backup.
    pub fn begin(path: &Path, encryption_key: EncryptionKey) -> Result<Self, BackupError> {
        refuse_to_replace(path, &encryption_key)?;
        let io = |source| BackupError::Io { path: path.to_owned(), source };
        let name = path.file_name().ok_or_else(|| io(io::Error::other("the path has no file name")))?;
        let mut hidden = std::ffi::OsString::from(".");
        hidden.push(name);
        hidden.push(format!(".{:08x}.tmp", rand::random::<u32>()));
        let temporary = path.with_file_name(hidden);
        let file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&temporary);
        let file = BufWriter::new(file.map_err(|source| BackupError::Io { path: temporary.clone(), source })?);
        let mut writer = Self { path: path.to_owned(), temporary, encryption_key, encrypting_writer: None };
        writer.encrypting_writer = Some(EncryptingWriter::new(file, &writer.encryption_key).map_err(io)?);
        Ok(writer)
    }

    /// Verifies the file and moves it into place, syncing the file before the rename and the directory after it.
    pub fn finish(mut self) -> Result<Contents, BackupError> {
        let io = |path: &Path| {
            let path = path.to_owned();
            move |source| BackupError::Io { path, source }
        };
        if let Some(encrypting_writer) = self.encrypting_writer.take() {
            let file = encrypting_writer.finish().map_err(io(&self.temporary))?;
            let file = file.into_inner().map_err(|e| io(&self.temporary)(e.into_error()))?;
            file.sync_all().map_err(io(&self.temporary))?;
        }
        let contents = inspect(&self.temporary, &self.encryption_key)?;
        fs::rename(&self.temporary, &self.path).map_err(io(&self.path))?;
        let directory = self.path.parent().filter(|parent| !parent.as_os_str().is_empty());
        let directory = directory.unwrap_or(Path::new("."));
        File::open(directory).and_then(|directory| directory.sync_all()).map_err(io(directory))?;
        Ok(contents)
    }
}

/// Writes the archive.
impl Write for BackupWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.encrypting_writer.as_mut().ok_or_else(finished)?.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.encrypting_writer.as_mut().ok_or_else(finished)?.flush()
    }
}

fn finished() -> io::Error {
    io::Error::other("the backup is already finished")
}

impl Drop for BackupWriter {
    fn drop(&mut self) {
        // This fails harmlessly if the file was already renamed, and `drop` can't return an error anyway.
        let _ = fs::remove_file(&self.temporary);
    }
}

/// Returns an error if `path` is a file that is not a backup, so that a wrong path does not destroy
/// it.
fn refuse_to_replace(path: &Path, encryption_key: &EncryptionKey) -> Result<(), BackupError> {
    let mut magic = [0; MAGIC.len()];
    match File::open(path).and_then(|mut file| file.read_exact(&mut magic)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Ok(()) if magic == *MAGIC && !is_export(path, encryption_key) => Ok(()),
        _ => Err(BackupError::InTheWay(path.to_owned())),
    }
}

/// Returns true if the key decrypts a tailnet's export, which has the same header as a backup.
fn is_export(path: &Path, encryption_key: &EncryptionKey) -> bool {
    let mut start = [0; MARKER.len()];
    let reader = File::open(path).ok().and_then(|file| DecryptingReader::new(file, path, encryption_key).ok());
    reader.is_some_and(|mut reader| reader.read_exact(&mut start).is_ok()) && start == MARKER
}

/// Reads and checks a whole backup, and returns its summary.
pub fn inspect(path: &Path, encryption_key: &EncryptionKey) -> Result<Contents, BackupError> {
    Ok(read(path, encryption_key, |_, _| {})?.contents)
}

/// The description of a backup that was read completely and is valid.
pub struct Decoded {
    pub manifest: Manifest,
    pub contents: Contents,
}

/// Reads and checks a whole file, and calls `each` with every record.
pub fn read(
    path: &Path,
    encryption_key: &EncryptionKey,
    each: impl FnMut(&[u8], &[u8]),
) -> Result<Decoded, BackupError> {
    let file = File::open(path).map_err(|source| BackupError::Io { path: path.to_owned(), source })?;
    decode(file, path, encryption_key, each)
}

/// Reads and checks a whole backup, and calls `each` with every record. `path` is only used in
/// errors.
pub fn decode(
    input: impl Read,
    path: &Path,
    encryption_key: &EncryptionKey,
    each: impl FnMut(&[u8], &[u8]),
) -> Result<Decoded, BackupError> {
    let damaged = |reason: String| BackupError::Damaged { path: path.to_owned(), reason };
    // The reader's remaining limit doubles as a byte counter.
    let mut input = input.take(u64::MAX);
    let (mut content, mut start) = (DecryptingReader::new(&mut input, path, encryption_key)?, Vec::new());
    content.by_ref().take(MARKER.len() as u64).read_to_end(&mut start).map_err(|error| damaged(error.to_string()))?;
    if start == MARKER {
        let source = io::Error::other("this is the export of one tailnet: use \"quorumscale tailnets import\"");
        return Err(BackupError::Io { path: path.to_owned(), source });
    }
    let (manifest, totals) = match archive::read(start.as_slice().chain(content), each) {
        Ok(read) => read,
        Err(ArchiveError::TooNew(found)) => {
            return Err(BackupError::TooNew { path: path.to_owned(), found, known: Manifest::FORMAT });
        }
        Err(error @ ArchiveError::NewerRelease(_)) => {
            return Err(BackupError::Unreadable { path: path.to_owned(), reason: error.to_string() });
        }
        Err(ArchiveError::Damaged(reason)) => return Err(damaged(reason)),
        // The decoder passes the decryption error's message through.
        Err(ArchiveError::Io(error)) => return Err(damaged(error.to_string())),
    };
    Ok(Decoded { contents: contents(&manifest, totals, u64::MAX - input.limit()), manifest })
}

pub fn contents(manifest: &Manifest, totals: Totals, size: u64) -> Contents {
    Contents {
        release: manifest.release.clone(),
        cluster_id: manifest.cluster_id.clone(),
        replica: manifest.replica,
        index: manifest.index,
        term: manifest.term,
        time: manifest.time.clone(),
        records: totals.records,
        hash: totals.hash,
        kinds: totals.kinds,
        size,
    }
}
