//! Undoes a first start that has failed. Its cluster would block a restore, and would keep the settings, the Noise key and
//! the imported data of the failed attempt.

use quorumscale_cluster::{Cluster, NEW_CLUSTER, discard_data, has_data};
use quorumscale_settings::INITIAL_SETTINGS;
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use tokio_util::sync::CancellationToken;

/// A data directory that had no store when the server started.
pub struct FirstStart {
    data_dir: PathBuf,
    /// The files that a start uses up, with their contents.
    consumed: Vec<(PathBuf, Vec<u8>)>,
    /// The file that an import creates.
    import_marker: Option<PathBuf>,
}

/// A first start whose cluster is running, but has not served anyone yet.
pub struct Attempt {
    pub first_start: FirstStart,
    pub cluster: Cluster,
    pub stop: CancellationToken,
}

impl FirstStart {
    /// Returns `None` if there is data. Call this before the cluster starts.
    pub fn of(data_dir: &Path, import_marker: Option<PathBuf>) -> Option<Self> {
        let read = |name: &str| Some((data_dir.join(name), fs::read(data_dir.join(name)).ok()?));
        (!has_data(data_dir)).then(|| Self {
            data_dir: data_dir.to_owned(),
            consumed: [NEW_CLUSTER, INITIAL_SETTINGS].into_iter().filter_map(read).collect(),
            import_marker: import_marker.filter(|path| !path.exists()),
        })
    }

    /// Deletes the closed store, and puts the files back as they were.
    fn undo(&self) -> io::Result<()> {
        discard_data(&self.data_dir)?;
        for (path, content) in &self.consumed {
            // The initial settings can contain a DNS provider's token.
            File::options().write(true).create(true).truncate(true).mode(0o600).open(path)?.write_all(content)?;
        }
        self.import_marker.iter().filter(|path| path.exists()).try_for_each(fs::remove_file)
    }
}

impl Attempt {
    /// Stops the cluster, and deletes it unless it has other members, which rely on this replica's votes and log.
    pub async fn undo(self) {
        let is_alone = self.cluster.is_only_member();
        self.stop.cancel();
        self.cluster.shutdown().await;
        if is_alone && let Err(error) = self.first_start.undo() {
            tracing::warn!("cannot undo the first start in {}: {error}", self.first_start.data_dir.display());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn undo_returns_the_directory_to_its_earlier_state() {
        let dir = tempfile::tempdir().unwrap();
        let [settings, permission, marker] =
            [INITIAL_SETTINGS, NEW_CLUSTER, "db.imported"].map(|it| dir.path().join(it));
        fs::write(&permission, "").unwrap();
        fs::write(&settings, "{}").unwrap();
        let first = FirstStart::of(dir.path(), Some(marker.clone())).unwrap();
        fs::remove_file(&permission).unwrap();
        fs::remove_file(&settings).unwrap();
        fs::write(&marker, "").unwrap();
        for name in ["store", "snapshots"] {
            fs::create_dir(dir.path().join(name)).unwrap();
            fs::write(dir.path().join(name).join("file"), "").unwrap();
        }
        assert!(FirstStart::of(dir.path(), None).is_none(), "a later start must never delete the data");
        first.undo().unwrap();
        assert_eq!(fs::read_to_string(&settings).unwrap(), "{}");
        let mut left: Vec<_> = fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().path()).collect();
        left.sort();
        assert_eq!(left, [settings, permission]);
    }
}
