//! Snapshots: files with all records of one state. They are written and sent as a stream, so that
//! any size needs constant memory.
//!
//! A file has a magic number and one zstd stream of frames. Each frame is a length (4 bytes,
//! little-endian) followed by that many bytes. The first frame is a header, and the records follow
//! in the order of their keys. A frame of length 0 ends them. After it come the number of records
//! (8 bytes, little-endian) and the BLAKE2s-256 hash of everything before the hash.

use super::migrate;
use super::state_machine::AppliedPosition;
use crate::wire;
use prost::Message;
use quorumscale_state::State;
use std::fs::{self, File};
use std::io::{self, BufReader, BufWriter, Read, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use tokio::sync::Notify;

const MAGIC: &[u8; 8] = b"QScale\x00\x01";
/// The version of the file format and of the header.
const FORMAT: u32 = 1;
/// The maximum frame length, which matches the largest log entry.
const FRAME_LIMIT: u32 = 64 << 20;
/// The maximum size of a file from a peer, which bounds the disk space that a faulty peer can use.
const FILE_LIMIT: u64 = 16 << 30;
/// The number of files kept: the latest, and the previous one, which may still be in transit to a peer.
const KEPT: usize = 2;
/// The zstd level. Speed is more important than size, because a replica waits for the snapshot.
const COMPRESSION: i32 = 1;
const SUFFIX: &str = ".snapshot";

/// The directory of snapshots.
#[derive(Clone)]
pub struct Snapshots {
    dir: Arc<Path>,
    current: Arc<Mutex<Option<SnapshotFile>>>,
    check_requests: Arc<Notify>,
}

/// A complete snapshot. It remains readable after its file is deleted.
#[derive(Clone, Debug)]
pub struct SnapshotFile {
    file: Arc<File>,
    path: Arc<Path>,
    size: u64,
    applied: Arc<AppliedPosition>,
}

impl Snapshots {
    /// Opens the directory, and deletes temporary files. No snapshot is current until [`Snapshots::find_current`].
    pub fn open(dir: &Path) -> io::Result<Self> {
        fs::create_dir_all(dir)?;
        for entry in fs::read_dir(dir)? {
            let path = entry?.path();
            if path.extension().is_some_and(|e| e == "tmp") {
                fs::remove_file(path)?;
            }
        }
        Ok(Self { dir: dir.into(), current: Arc::default(), check_requests: Arc::default() })
    }

    /// Makes the latest usable snapshot the current one. `applied` is the position of the state on disk.
    pub fn find_current(&self, applied: &AppliedPosition) -> io::Result<()> {
        for path in self.files()?.into_iter().rev() {
            match SnapshotFile::open(&path).and_then(|file| self.check_before_start(&file, applied).map(|()| file)) {
                Ok(file) => {
                    self.set_current(file);
                    break;
                }
                Err(error) => tracing::warn!("ignoring snapshot {}: {error}", path.display()),
            }
        }
        Ok(())
    }

    /// Verifies the parts that a start needs. That is usually only the log ID, which the file name repeats. The scrubber
    /// reads the rest once Raft runs, and a peer verifies the whole file before it installs it.
    fn check_before_start(&self, file: &SnapshotFile, applied: &AppliedPosition) -> io::Result<()> {
        let has_right_name = file.path() == self.path_for(file.applied()).as_path();
        // Raft installs a snapshot that is ahead of the state.
        let is_ahead = file.applied().last > applied.last;
        let has_current_format = matches!(migrate::is_old(file), Ok(false));
        if has_right_name && !is_ahead && has_current_format { Ok(()) } else { file.check() }
    }

    /// Returns the latest complete snapshot.
    pub fn current(&self) -> Option<SnapshotFile> {
        self.current.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns true if no snapshot has replaced `file`. Compares handles, because a rebuild reuses the path.
    pub(crate) fn is_current(&self, file: &SnapshotFile) -> bool {
        self.current().is_some_and(|current| Arc::ptr_eq(&current.file, &file.file))
    }

    pub fn set_current(&self, file: SnapshotFile) {
        *self.current.lock().unwrap_or_else(PoisonError::into_inner) = Some(file);
    }

    /// Asks the scrubber to verify the current snapshot.
    pub(crate) fn request_check(&self) {
        self.check_requests.notify_one();
    }

    /// Waits for a call of [`Snapshots::request_check`]. Calls since the previous wait count as one.
    pub(crate) async fn check_requested(&self) {
        self.check_requests.notified().await;
    }

    /// Returns the snapshot with this file name.
    pub fn named(&self, name: &str) -> io::Result<SnapshotFile> {
        SnapshotFile::open(&self.dir.join(name))
    }

    /// Writes a new snapshot, syncs it to disk, and makes it the current one.
    pub fn write(&self, state: &State, applied: &AppliedPosition) -> io::Result<SnapshotFile> {
        let temporary = self.temporary();
        let mut file = BufWriter::new(File::create_new(&temporary)?);
        file.write_all(MAGIC)?;
        let mut writer = Writer::new(zstd::Encoder::new(file, COMPRESSION)?);
        let header = wire::SnapshotHeader { format: FORMAT, applied: Some(applied.into()) };
        writer.frame(&header.encode_to_vec())?;
        let mut rows = 0u64;
        for row in state.rows() {
            let value = row.value.unwrap_or_default();
            writer.frame(&wire::SnapshotRow { key: row.key, value }.encode_to_vec())?;
            rows += 1;
        }
        let file = writer.end(rows)?.finish()?.into_inner().map_err(io::IntoInnerError::into_error)?;
        file.sync_all()?;
        let file = self.keep(&temporary, applied)?;
        self.set_current(file.clone());
        Ok(file)
    }

    /// Returns a file in this directory for a snapshot that may be elsewhere.
    pub fn adopt(&self, file: SnapshotFile) -> io::Result<SnapshotFile> {
        if file.path().parent() == Some(&*self.dir) {
            return self.keep(file.path(), file.applied());
        }
        let temporary = self.temporary();
        fs::copy(file.path(), &temporary)?;
        File::open(&temporary)?.sync_all()?;
        self.keep(&temporary, file.applied())
    }

    /// Starts to receive a file of `size` bytes.
    pub fn receive(&self, size: u64) -> io::Result<IncomingSnapshot> {
        if size > FILE_LIMIT {
            return Err(io::Error::other(format!("a snapshot of {size} bytes exceeds the limit of {FILE_LIMIT}")));
        }
        let path = self.temporary();
        let file = File::create_new(&path)?;
        Ok(IncomingSnapshot { file, path, left: size, complete: false })
    }

    /// Renames a complete file, syncs the directory, and deletes old files.
    fn keep(&self, from: &Path, applied: &AppliedPosition) -> io::Result<SnapshotFile> {
        let path = self.path_for(applied);
        fs::rename(from, &path)?;
        File::open(&*self.dir)?.sync_all()?;
        let files = self.files()?;
        for old in files.iter().rev().skip(KEPT).filter(|old| **old != path) {
            fs::remove_file(old)?;
        }
        SnapshotFile::open(&path)
    }

    fn path_for(&self, applied: &AppliedPosition) -> PathBuf {
        let id = applied.last.map(|id| (id.index, id.leader_id.term, id.leader_id.node_id)).unwrap_or_default();
        self.dir.join(format!("{:020}-{}-{}{SUFFIX}", id.0, id.1, id.2))
    }

    /// Returns the complete files, sorted by log index.
    fn files(&self) -> io::Result<Vec<PathBuf>> {
        let mut files = Vec::new();
        for entry in fs::read_dir(&*self.dir)? {
            let path = entry?.path();
            if path.to_str().is_some_and(|p| p.ends_with(SUFFIX)) {
                files.push(path);
            }
        }
        files.sort();
        Ok(files)
    }

    fn temporary(&self) -> PathBuf {
        self.dir.join(format!("{:016x}.tmp", rand::random::<u64>()))
    }
}

impl SnapshotFile {
    /// Opens a file and reads its header.
    pub fn open(path: &Path) -> io::Result<Self> {
        let file = File::open(path)?;
        let size = file.metadata()?.len();
        let (header, _) = Frames::open(&file)?;
        Ok(Self { file: Arc::new(file), path: path.into(), size, applied: Arc::new(header) })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    pub fn size(&self) -> u64 {
        self.size
    }

    pub fn applied(&self) -> &AppliedPosition {
        &self.applied
    }

    /// Reads and verifies the whole file.
    pub fn check(&self) -> io::Result<()> {
        let mut rows = Rows::open(self)?;
        rows.by_ref().for_each(drop);
        rows.finish().map(drop)
    }

    /// Returns up to `length` bytes of the file from `offset`, or none at its end.
    pub fn read_at(&self, offset: u64, length: usize) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; length];
        let read = self.file.read_at(&mut bytes, offset)?;
        bytes.truncate(read);
        Ok(bytes)
    }
}

/// A snapshot that is being received. If it is dropped before it is complete, its file is deleted.
pub struct IncomingSnapshot {
    file: File,
    path: PathBuf,
    left: u64,
    complete: bool,
}

impl IncomingSnapshot {
    /// Writes the next bytes.
    pub fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        let length = bytes.len() as u64;
        self.left =
            self.left.checked_sub(length).ok_or_else(|| io::Error::other("received more bytes than announced"))?;
        self.file.write_all(bytes)
    }

    /// Checks the whole file, and syncs it to disk.
    pub fn finish(mut self) -> io::Result<SnapshotFile> {
        if self.left > 0 {
            return Err(io::Error::other(format!("{} bytes are missing", self.left)));
        }
        self.file.sync_all()?;
        let file = SnapshotFile::open(&self.path)?;
        file.check()?;
        self.complete = true;
        Ok(file)
    }
}

impl Drop for IncomingSnapshot {
    fn drop(&mut self) {
        if !self.complete
            && let Err(error) = fs::remove_file(&self.path)
        {
            tracing::warn!("cannot delete {}: {error}", self.path.display());
        }
    }
}

/// Writes frames and hashes them.
struct Writer<W> {
    out: W,
    hash: blake2s_simd::State,
}

impl<W: Write> Writer<W> {
    fn new(out: W) -> Self {
        Self { out, hash: blake2s_simd::State::new() }
    }

    fn put(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.hash.update(bytes);
        self.out.write_all(bytes)
    }

    fn frame(&mut self, bytes: &[u8]) -> io::Result<()> {
        let length = u32::try_from(bytes.len()).ok().filter(|l| *l <= FRAME_LIMIT);
        let length =
            length.ok_or_else(|| io::Error::other(format!("a record of {} bytes is too long", bytes.len())))?;
        self.put(&length.to_le_bytes())?;
        self.put(bytes)
    }

    fn end(mut self, rows: u64) -> io::Result<W> {
        self.put(&0u32.to_le_bytes())?;
        self.put(&rows.to_le_bytes())?;
        let hash = self.hash.finalize();
        self.out.write_all(hash.as_bytes())?;
        Ok(self.out)
    }
}

/// Reads frames and hashes them.
struct Frames<'a> {
    input: zstd::Decoder<'a, BufReader<Positioned<'a>>>,
    hash: blake2s_simd::State,
}

/// Reads a shared file from its start, independently of its other readers.
struct Positioned<'a> {
    file: &'a File,
    offset: u64,
}

impl Read for Positioned<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.file.read_at(buffer, self.offset)?;
        self.offset += read as u64;
        Ok(read)
    }
}

impl<'a> Frames<'a> {
    /// Reads the magic number and the header.
    fn open(file: &'a File) -> io::Result<(AppliedPosition, Self)> {
        let mut positioned = Positioned { file, offset: 0 };
        let mut magic = [0; MAGIC.len()];
        positioned.read_exact(&mut magic)?;
        if magic != *MAGIC {
            return Err(io::Error::other("it is not a snapshot in a supported format"));
        }
        let mut frames = Self { input: zstd::Decoder::new(positioned)?, hash: blake2s_simd::State::new() };
        let header = frames.next()?.ok_or_else(|| io::Error::other("its header is missing"))?;
        let header = wire::SnapshotHeader::decode(header.as_slice()).map_err(wire::WireError::from)?;
        if header.format > FORMAT {
            return Err(io::Error::other(format!(
                "its format is {}, but this release supports only up to {FORMAT}",
                header.format
            )));
        }
        let applied = header.applied.ok_or(wire::WireError::Missing("snapshot header's log ID"))?;
        Ok((applied.try_into()?, frames))
    }

    fn take(&mut self, bytes: &mut [u8]) -> io::Result<()> {
        self.input.read_exact(bytes)?;
        self.hash.update(bytes);
        Ok(())
    }

    /// Returns the next frame, or `None` after the last one.
    fn next(&mut self) -> io::Result<Option<Vec<u8>>> {
        let mut length = [0; 4];
        self.take(&mut length)?;
        let length = u32::from_le_bytes(length);
        if length == 0 {
            return Ok(None);
        }
        if length > FRAME_LIMIT {
            return Err(io::Error::other(format!("a record of {length} bytes is too long")));
        }
        let mut bytes = vec![0; length as usize];
        self.take(&mut bytes)?;
        Ok(Some(bytes))
    }

    /// Verifies the hash and returns the number of records.
    fn end(mut self) -> io::Result<u64> {
        let mut rows = [0; 8];
        self.take(&mut rows)?;
        let expected = self.hash.finalize();
        let mut hash = [0; 32];
        self.input.read_exact(&mut hash)?;
        if expected != hash[..] {
            return Err(io::Error::other("its hash does not match"));
        }
        // Reading further also checks the end of the compressed stream.
        match self.input.read(&mut [0]) {
            Ok(0) => {}
            Ok(_) | Err(_) => return Err(io::Error::other("it has unexpected trailing data")),
        }
        Ok(u64::from_le_bytes(rows))
    }
}

/// An iterator over a snapshot's records. Call [`Rows::finish`] afterward to check that the snapshot was complete.
pub struct Rows<'a> {
    frames: Option<Frames<'a>>,
    applied: AppliedPosition,
    count: u64,
    end: Option<io::Result<u64>>,
}

impl<'a> Rows<'a> {
    pub fn open(file: &'a SnapshotFile) -> io::Result<Self> {
        let (applied, frames) = Frames::open(&file.file)?;
        Ok(Self { frames: Some(frames), applied, count: 0, end: None })
    }

    fn next_row(frames: &mut Frames<'_>) -> io::Result<Option<(Vec<u8>, Vec<u8>)>> {
        let Some(bytes) = frames.next()? else { return Ok(None) };
        let row = wire::SnapshotRow::decode(bytes.as_slice()).map_err(wire::WireError::from)?;
        Ok(Some((row.key, row.value)))
    }

    /// Returns the applied position, if all records were read and are valid.
    pub fn finish(self) -> io::Result<AppliedPosition> {
        let rows = self.end.unwrap_or_else(|| Err(io::Error::other("it was not read completely")))?;
        if rows != self.count {
            return Err(io::Error::other(format!("it has {} records instead of {rows}", self.count)));
        }
        Ok(self.applied)
    }
}

impl Iterator for Rows<'_> {
    type Item = (Vec<u8>, Vec<u8>);
    fn next(&mut self) -> Option<Self::Item> {
        let mut frames = self.frames.take()?;
        match Self::next_row(&mut frames) {
            Ok(Some(row)) => {
                self.count += 1;
                self.frames = Some(frames);
                Some(row)
            }
            Ok(None) => {
                self.end = Some(frames.end());
                None
            }
            Err(error) => {
                self.end = Some(Err(error));
                None
            }
        }
    }
}
