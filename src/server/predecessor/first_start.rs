//! Undoes a first start whose import has failed. Its empty cluster would block a restore, and would keep the address
//! ranges and the Noise key of the failed attempt.

use quorumscale_cluster::{NEW_CLUSTER, discard_data, has_data};
use std::path::{Path, PathBuf};

/// A data directory that had no store when the server started.
pub struct FirstStart {
    data_dir: PathBuf,
    /// Whether the directory had the permission for one new cluster, which the start uses up.
    allowed_new_cluster: bool,
}

impl FirstStart {
    /// Returns `None` if there is data. Call this before the cluster starts.
    pub fn of(data_dir: &Path) -> Option<Self> {
        let allowed_new_cluster = data_dir.join(NEW_CLUSTER).exists();
        (!has_data(data_dir)).then(|| Self { data_dir: data_dir.to_owned(), allowed_new_cluster })
    }

    /// Deletes the store. The cluster must have stopped without serving anyone.
    pub(super) fn undo(self) {
        let mut undone = discard_data(&self.data_dir);
        if self.allowed_new_cluster {
            undone = undone.and_then(|()| std::fs::write(self.data_dir.join(NEW_CLUSTER), ""));
        }
        if let Err(error) = undone {
            tracing::warn!("cannot remove the empty store from {}: {error}", self.data_dir.display());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn undo_returns_the_directory_to_its_earlier_state() {
        let dir = tempfile::tempdir().unwrap();
        let marker = dir.path().join(NEW_CLUSTER);
        fs::write(&marker, "").unwrap();
        let first = FirstStart::of(dir.path()).unwrap();
        fs::remove_file(&marker).unwrap();
        for name in ["store", "snapshots"] {
            fs::create_dir(dir.path().join(name)).unwrap();
            fs::write(dir.path().join(name).join("file"), "").unwrap();
        }
        assert!(FirstStart::of(dir.path()).is_none(), "a later start must never delete the data");
        first.undo();
        let left: Vec<_> = fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().path()).collect();
        assert_eq!(left, [marker]);
    }
}
