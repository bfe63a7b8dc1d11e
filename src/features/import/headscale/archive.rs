//! Recognizes an archive of Headscale's directory, without unpacking it.

use std::fs::File;
use std::io::{self, BufReader, ErrorKind, Read, Seek, SeekFrom};
use std::path::Path;
use std::time::Instant;

const TAR_BLOCK: usize = 512;
/// Limits the search in a tar file to 32 MiB, which leaves time for other archives.
const MAX_BLOCKS: usize = 1 << 16;
/// The size of the part of a ZIP file that is searched for its index, which is at the end.
const ZIP_INDEX: u64 = 1 << 20;
/// The size of an entry in that index, without its path.
const ZIP_HEADER: usize = 46;
/// The extensions of archives that cannot be read here.
const OPAQUE: [&str; 7] = ["xz", "txz", "bz2", "tbz2", "7z", "gpg", "age"];

/// A file of which only the beginning can be read after a deadline. A decoder may read any amount without a result.
struct TimedFile {
    file: File,
    deadline: Instant,
    has_begun: bool,
}

impl Read for TimedFile {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if std::mem::replace(&mut self.has_begun, true) && Instant::now() >= self.deadline {
            return Err(ErrorKind::TimedOut.into());
        }
        self.file.read(buffer)
    }
}

/// Returns true if the file is an archive that contains the database `name`. If its contents cannot be read by the
/// deadline, the archive's own name decides.
pub fn has_database(path: &Path, name: &str, deadline: Instant) -> bool {
    if !path.metadata().is_ok_and(|file| file.is_file() && file.len() > 0) {
        return false;
    }
    let own_name = path.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
    let open = || File::open(path).ok().map(|file| TimedFile { file, deadline, has_begun: false });
    let is_listed = match own_name.rsplit_once('.').map_or("", |(_, extension)| extension) {
        "tar" => open().and_then(|file| tar_lists(BufReader::new(file), name, deadline)),
        "gz" | "tgz" => open().and_then(|file| tar_lists(flate2::read::MultiGzDecoder::new(file), name, deadline)),
        "zst" | "tzst" => open().and_then(|file| tar_lists(zstd::Decoder::new(file).ok()?, name, deadline)),
        "zip" => open().filter(|_| Instant::now() < deadline).and_then(|timed| zip_lists(timed.file, name)),
        extension if OPAQUE.contains(&extension) => None,
        _ => Some(false),
    };
    is_listed.unwrap_or_else(|| own_name.contains("headscale") || own_name.contains("backup"))
}

/// Returns whether a tar file has a file of this name that is not empty, or `None` if that is unknown.
fn tar_lists(mut archive: impl Read, name: &str, deadline: Instant) -> Option<bool> {
    let mut block = [0_u8; TAR_BLOCK];
    for number in 0..MAX_BLOCKS {
        if let Err(error) = archive.read_exact(&mut block) {
            return (error.kind() == ErrorKind::UnexpectedEof).then_some(false);
        }
        let (path, size, is_header) = (&block[..100], &block[124..136], block[257..].starts_with(b"ustar"));
        if number == 0 && !is_header {
            return Some(false);
        }
        let path = path.split(|byte| *byte == 0).next()?;
        if is_header && is_named(path, name) && size.iter().any(|digit| (b'1'..=b'7').contains(digit)) {
            return Some(true);
        }
        if Instant::now() >= deadline {
            break;
        }
    }
    None
}

fn zip_lists(mut file: File, name: &str) -> Option<bool> {
    let (start, mut index) = (file.metadata().ok()?.len().saturating_sub(ZIP_INDEX), Vec::new());
    file.seek(SeekFrom::Start(start)).ok()?;
    file.take(ZIP_INDEX).read_to_end(&mut index).ok()?;
    Some((0..index.len()).filter_map(|at| zip_entry(&index[at..])).any(|path| is_named(path, name)))
}

/// Returns the path of a file that is not empty, if `bytes` start with its entry in a ZIP file's index.
fn zip_entry(bytes: &[u8]) -> Option<&[u8]> {
    let header = bytes.get(..ZIP_HEADER)?;
    if !header.starts_with(b"PK\x01\x02") || header[24..28].iter().all(|byte| *byte == 0) {
        return None;
    }
    bytes.get(ZIP_HEADER..ZIP_HEADER + usize::from(u16::from_le_bytes([header[28], header[29]])))
}

fn is_named(path: &[u8], name: &str) -> bool {
    path.rsplit(|byte| matches!(*byte, b'/' | b'\\')).next() == Some(name.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    /// Returns a tar file in which `name` follows another file.
    fn tar_with(name: &str) -> Vec<u8> {
        let dir = tempfile::tempdir().unwrap();
        for file in ["config.yaml", name] {
            std::fs::write(dir.path().join(file), "content").unwrap();
        }
        let mut tar = std::process::Command::new("tar");
        tar.args(["cf", "-", "config.yaml", name]).current_dir(dir.path()).output().unwrap().stdout
    }

    fn is_found(own_name: &str, content: &[u8], seconds: u64) -> bool {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join(own_name);
        std::fs::write(&path, zstd::encode_all(content, 1).unwrap()).unwrap();
        has_database(&path, "db.sqlite", Instant::now() + Duration::from_secs(seconds))
    }

    #[test]
    fn zstd_archive_is_judged_by_its_contents() {
        assert!(is_found("monday.tar.zst", &tar_with("db.sqlite"), 60));
        assert!(!is_found("backup.tzst", &tar_with("db.sqlite3"), 60));
    }

    #[test]
    fn only_the_beginning_is_read_after_the_deadline() {
        assert!(!is_found("monday.tar.zst", &tar_with("db.sqlite"), 0));
        assert!(is_found("backup.tar.zst", &tar_with("db.sqlite"), 0));
        assert!(!is_found("headscale.log.zst", "line\n".repeat(1000).as_bytes(), 0));
    }
}
