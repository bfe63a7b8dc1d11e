//! Limits the space that backups take from the data directory's disk.

use crate::health::disk_space::free;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::{fs, io};

/// The scheduled backups and the archive may each use a fifth of the space that would be free without them, so they
/// also give way when other files grow.
const SHARE: u64 = 5;

/// Returns the size in bytes to which the files in `directory` must shrink. There is no limit on another disk than that
/// of `data_dir`, where a lack of space cannot stop writes.
pub fn allowance(directory: &Path, data_dir: &Path) -> io::Result<u64> {
    if fs::metadata(directory)?.dev() != fs::metadata(data_dir)?.dev() {
        return Ok(u64::MAX);
    }
    let used: u64 = sizes(directory)?.iter().map(|(_, size)| size).sum();
    Ok(free(directory)?.saturating_add(used) / SHARE)
}

/// Returns the name of each file in `directory`, and the space that it occupies.
pub fn sizes(directory: &Path) -> io::Result<Vec<(String, u64)>> {
    // Another replica that shares the directory may delete a file in the meantime.
    let files = fs::read_dir(directory)?.flatten().filter_map(|entry| {
        let file = entry.metadata().ok().filter(fs::Metadata::is_file)?;
        Some((entry.file_name().to_string_lossy().into_owned(), file.len().next_multiple_of(BLOCK)))
    });
    Ok(files.collect())
}

/// The usual block size of a file system. Most of the archive's files are much smaller.
pub const BLOCK: u64 = 4096;

/// Returns how many of the first `sizes` fit into `allowance`, but at least one.
pub fn fitting(sizes: impl Iterator<Item = u64>, allowance: u64) -> usize {
    let totals = sizes.scan(0, |total, size| {
        *total += size;
        Some(*total)
    });
    totals.take_while(|total| *total <= allowance).count().max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn newest_files_are_kept_within_the_allowance() {
        let kept = |allowance| fitting([30, 20, 10].into_iter(), allowance);
        assert_eq!([0, 49, 50, 60, u64::MAX].map(kept), [1, 1, 2, 3, 3]);
    }

    #[test]
    fn only_the_disk_of_the_data_is_limited() {
        let dir = tempfile::tempdir().unwrap();
        assert!(allowance(dir.path(), dir.path()).unwrap() < free(dir.path()).unwrap() / 2);
        assert_eq!(allowance(dir.path(), Path::new("/proc")).unwrap(), u64::MAX);
    }
}
