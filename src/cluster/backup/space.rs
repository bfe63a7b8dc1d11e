//! Limits the space that backups take from the data directory's disk.

use super::names::PREFIX;
use crate::health::disk_space::free;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::Duration;
use std::{fs, io};

/// The scheduled backups and the archive may each use a fifth of the space that would be free without them, so they
/// also give way when other files grow.
const SHARE: u64 = 5;

/// Returns the size in bytes to which the files in `directory` must shrink. There is no limit on another disk than that
/// of `data_dir`, where a lack of space cannot stop writes.
pub fn allowance(directory: &Path, data_dir: &Path) -> io::Result<u64> {
    if !shares_disk(directory, data_dir)? {
        return Ok(u64::MAX);
    }
    let used: u64 = sizes(directory)?.iter().map(|(_, size)| size).sum();
    Ok(free(directory)?.saturating_add(used) / SHARE)
}

/// Returns whether `directory` is on the disk of `data_dir`, or will be when it is created.
pub fn shares_disk(directory: &Path, data_dir: &Path) -> io::Result<bool> {
    let found = fs::metadata(directory).or_else(|error| directory.parent().map_or(Err(error), fs::metadata))?;
    Ok(found.dev() == fs::metadata(data_dir)?.dev())
}

/// Deletes a cluster's backups and archive from a former destination, once none of them is newer than `window`.
pub fn remove_former(directory: &Path, cluster: &str, window: Duration) -> io::Result<()> {
    let prefixes = [PREFIX, "base-", "segment-"].map(|kind| format!("{kind}{cluster}-"));
    let entries = [directory.to_owned(), directory.join("changes")].into_iter().flat_map(fs::read_dir).flatten();
    let is_own = |file: &fs::DirEntry| prefixes.iter().any(|it| file.file_name().to_string_lossy().starts_with(it));
    let files: Vec<_> = entries.flatten().filter(is_own).collect();
    let age = |file: &fs::DirEntry| file.metadata().ok()?.modified().ok()?.elapsed().ok();
    if files.iter().all(|file| age(file).is_some_and(|age| age > window)) {
        files.iter().try_for_each(|file| fs::remove_file(file.path()))?;
    }
    Ok(())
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
    fn former_destination_is_emptied_after_the_window() {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("changes")).unwrap();
        let (hour, names) = (Duration::from_secs(3600), ["quorumscale-a-1", "changes/base-a-1", "quorumscale-b-1"]);
        for name in names {
            let file = fs::File::create(dir.path().join(name)).unwrap();
            file.set_modified(file.metadata().unwrap().modified().unwrap() - 2 * hour).unwrap();
        }
        for (window, left) in [(3 * hour, [true; 3]), (hour, [false, false, true])] {
            remove_former(dir.path(), "a", window).unwrap();
            assert_eq!(names.map(|name| dir.path().join(name).exists()), left);
        }
    }

    #[test]
    fn only_the_disk_of_the_data_is_limited() {
        let dir = tempfile::tempdir().unwrap();
        assert!(allowance(dir.path(), dir.path()).unwrap() < free(dir.path()).unwrap() / 2);
        assert_eq!(allowance(dir.path(), Path::new("/proc")).unwrap(), u64::MAX);
    }
}
