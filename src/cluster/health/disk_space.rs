//! Detects a full disk or a missing data directory.
//!
//! When free space falls below a reserve, this replica transfers leadership while it still has room for replicated
//! entries. If it has to stay the leader, it spends the reserve on existing nodes, and the last part on revocations.
//!
//! If the directory is deleted or unmounted, RocksDB keeps using its open files, and the next start would find no data.

use crate::fatal::FatalExit;
use crate::raft::node::RaftNode;
use crate::store::REPLACE;
use metrics::gauge;
use quorumscale_state::{ReplicaId, Urgency};
use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// The free space on disk of the data directory.
pub struct DiskSpace {
    /// The number of bytes that must stay free. Zero disables the check.
    reserve: u64,
    free: AtomicU64,
    low: AtomicBool,
    /// The data directory is missing, and no other replica has the data.
    gone: AtomicBool,
    /// The free space set by a test, or `u64::MAX` if there is none.
    #[cfg(test)]
    pub injected: AtomicU64,
}

impl DiskSpace {
    pub fn new(reserve: u64) -> Self {
        Self {
            reserve,
            free: AtomicU64::new(u64::MAX),
            low: AtomicBool::new(false),
            gone: AtomicBool::new(false),
            #[cfg(test)]
            injected: AtomicU64::new(u64::MAX),
        }
    }

    /// Returns whether less than the reserve is free, or writes would be lost because the data
    /// directory is missing.
    pub fn is_low(&self) -> bool {
        self.low.load(Ordering::Relaxed) || self.gone.load(Ordering::Relaxed)
    }

    /// Describes the problem for administrators.
    pub fn problem(&self) -> Option<String> {
        if self.gone.load(Ordering::Relaxed) {
            return Some(
                "its data directory is missing, and the only copy of the data is in memory: before stopping it, run \
                 \"backup save FILE --stale\", then restore that backup"
                    .into(),
            );
        }
        self.is_low().then(|| {
            let remaining = match [Urgency::Upkeep, Urgency::Revocation].map(|urgency| self.admits(urgency)) {
                [true, _] => "There is still room for existing nodes to connect, and for revocations and backups",
                [_, true] => "There is only room for revocations and backups, and none for nodes to reconnect",
                _ => "There is no room for any write, and backups need --stale",
            };
            format!(
                "its disk has {} left, less than cluster.disk_reserve ({}): free up disk space. {remaining}",
                size(self.free.load(Ordering::Relaxed)),
                size(self.reserve)
            )
        })
    }

    /// Returns true if there is room for a command.
    pub fn admits(&self, urgency: Urgency) -> bool {
        let floor = match urgency {
            Urgency::Deferrable => return !self.is_low(),
            Urgency::Upkeep => self.reserve / 4,
            Urgency::Revocation => self.reserve / 16,
        };
        !self.gone.load(Ordering::Relaxed) && self.free.load(Ordering::Relaxed) >= floor
    }

    /// Returns why replica `id` rejects a command, if it does.
    pub fn refusal(&self, id: ReplicaId, urgency: impl FnOnce() -> Urgency) -> Option<String> {
        let problem = self.problem().filter(|_| !self.admits(urgency()))?;
        Some(format!("writes are disabled: replica {id} is the leader, and {problem}"))
    }

    /// Checks how much space is free.
    pub fn check(&self, node: &RaftNode, fatal: &FatalExit) {
        #[cfg(test)]
        if self.injected.load(Ordering::Relaxed) != u64::MAX {
            return self.update(self.injected.load(Ordering::Relaxed));
        }
        if self.reserve == 0 {
            return;
        }
        let store = node.options().data_dir.join("store");
        match free(&store) {
            Ok(free) => self.update(free),
            Err(error) if error.kind() == io::ErrorKind::NotFound => self.lose_data(node, fatal, &store),
            Err(error) => tracing::warn!("cannot determine the free space in {}: {error}", store.display()),
        }
    }

    /// Exits the process, as after a failed write. A sole voter keeps running and rejects writes instead, because
    /// exiting would lose the data in its memory.
    fn lose_data(&self, node: &RaftNode, fatal: &FatalExit, store: &Path) {
        if !node.metrics().membership_config.membership().voter_ids().eq([node.id().0]) {
            let remedy = format!("check that its disk is mounted; if the data is lost, {REPLACE}");
            return fatal.exit("the data directory is missing", &store.display().to_string(), &remedy);
        }
        if !self.gone.swap(true, Ordering::Relaxed) {
            gauge!("quorumscale_disk_low").set(1.0);
            tracing::error!("{} is missing: {}", store.display(), self.problem().unwrap_or_default());
        }
    }

    /// Records the free space. Once low, it stays low until it exceeds the reserve by 10%, so that the status doesn't
    /// flap as files are created and deleted.
    fn update(&self, free: u64) {
        self.free.store(free, Ordering::Relaxed);
        gauge!("quorumscale_disk_free_bytes").set(free as f64);
        let was = self.low.load(Ordering::Relaxed);
        let enough = if was { self.reserve + self.reserve / 10 } else { self.reserve };
        let low = free < enough;
        self.low.store(low, Ordering::Relaxed);
        gauge!("quorumscale_disk_low").set(if low { 1.0 } else { 0.0 });
        match (was, low) {
            (false, true) => tracing::error!(
                "only {} of disk space is free, less than cluster.disk_reserve ({}): this replica rejects new users, \
                 nodes and keys, and gives up leadership until more space is available",
                size(free),
                size(self.reserve)
            ),
            (true, false) => {
                tracing::info!("{} of disk space is free: this replica accepts all writes again", size(free))
            }
            _ => {}
        }
    }
}

/// Returns the number of bytes available to this process under `path`.
pub fn free(path: &Path) -> io::Result<u64> {
    let of = rustix::fs::statvfs(path)?;
    Ok(of.f_bavail.saturating_mul(of.f_frsize))
}

/// Formats a byte count in human-readable form.
pub fn size(bytes: u64) -> String {
    match bytes {
        0..1024 => format!("{bytes} bytes"),
        1024..1_048_576 => format!("{} KiB", bytes >> 10),
        1_048_576..10_737_418_240 => format!("{} MiB", bytes >> 20),
        _ => format!("{} GiB", bytes >> 30),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn low_space_clears_with_hysteresis() {
        let space = DiskSpace::new(100 << 20);
        space.update(100 << 20);
        assert!(space.refusal(ReplicaId(1), || Urgency::Deferrable).is_none());
        space.update((100 << 20) - 1);
        let refusal = space.refusal(ReplicaId(1), || Urgency::Deferrable).unwrap();
        assert!(refusal.contains("99 MiB left") && refusal.contains("cluster.disk_reserve (100 MiB)"), "{refusal}");
        space.update(105 << 20);
        assert!(space.is_low(), "a small increase does not clear the condition");
        space.update(110 << 20);
        assert!(!space.is_low());
    }

    #[test]
    fn revocations_are_refused_last() {
        let space = DiskSpace::new(64 << 20);
        let admitted = |mib: u64| {
            space.update(mib << 20);
            [Urgency::Deferrable, Urgency::Upkeep, Urgency::Revocation].map(|urgency| space.admits(urgency))
        };
        assert_eq!([64, 40, 15, 3].map(admitted), [[true; 3], [false, true, true], [false, false, true], [false; 3]]);
    }

    #[test]
    fn real_directory_has_free_space() {
        assert!(free(tempfile::tempdir().unwrap().path()).unwrap() > 0);
    }
}
