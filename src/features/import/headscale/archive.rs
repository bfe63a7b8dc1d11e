//! Recognizes an archive of Headscale's directory, without unpacking it.

use std::fs::File;
use std::io::{BufReader, ErrorKind, Read, Seek, SeekFrom};
use std::path::Path;

const TAR_BLOCK: usize = 512;
/// Limits the search in a tar file to 32 MiB, because the server's start waits for it.
const MAX_BLOCKS: usize = 1 << 16;
/// The size of the part of a ZIP file that is searched for its index, which is at the end.
const ZIP_INDEX: u64 = 1 << 20;
/// The size of an entry in that index, without its path.
const ZIP_HEADER: usize = 46;
/// The extensions of archives that cannot be read here.
const OPAQUE: [&str; 7] = ["xz", "txz", "bz2", "tbz2", "7z", "gpg", "age"];

/// Returns true if the file is an archive that contains the database `name`. If its contents cannot be read, the
/// archive's own name decides.
pub fn has_database(path: &Path, name: &str) -> bool {
    if !path.metadata().is_ok_and(|file| file.is_file() && file.len() > 0) {
        return false;
    }
    let own_name = path.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
    let open = || File::open(path).ok();
    let is_listed = match own_name.rsplit_once('.').map_or("", |(_, extension)| extension) {
        "tar" => open().and_then(|file| tar_lists(BufReader::new(file), name)),
        "gz" | "tgz" => open().and_then(|file| tar_lists(flate2::read::MultiGzDecoder::new(file), name)),
        "zst" | "tzst" => open().and_then(|file| tar_lists(zstd::Decoder::new(file).ok()?, name)),
        "zip" => open().and_then(|file| zip_lists(file, name)),
        extension if OPAQUE.contains(&extension) => None,
        _ => Some(false),
    };
    is_listed.unwrap_or_else(|| own_name.contains("headscale") || own_name.contains("backup"))
}

/// Returns whether a tar file has a file of this name that is not empty, or `None` if that is unknown.
fn tar_lists(mut archive: impl Read, name: &str) -> Option<bool> {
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
