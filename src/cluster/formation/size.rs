//! Tracks the number of replicas that the StatefulSet should have.

pub use quorumscale_cluster_types::stateful_set::MAX_REPLICAS;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// How long an announced number takes precedence. The kubelet takes a minute or two to update a mounted file.
const ANNOUNCEMENT_LIFETIME: Duration = Duration::from_secs(300);

/// An error from [`parse_size`].
#[derive(Debug, thiserror::Error)]
#[error("the number of replicas must be between 1 and {MAX_REPLICAS}")]
pub struct InvalidSize;

/// Parses a number of replicas.
pub fn parse_size(text: &str) -> Result<u64, InvalidSize> {
    text.trim().parse().ok().filter(|size| (1..=MAX_REPLICAS).contains(size)).ok_or(InvalidSize)
}

/// Why the file cannot be used. The content is not quoted, because the path may name a secret by mistake.
#[derive(Debug, thiserror::Error)]
pub enum SizeError {
    #[error("cannot read cluster.stateful_set.replicas_path {0}: {1}")]
    Unreadable(PathBuf, std::io::Error),
    #[error("cluster.stateful_set.replicas_path {0} is invalid: {1}")]
    Invalid(PathBuf, InvalidSize),
}

/// The number in the file, unless `cluster resize` has recently announced another one.
pub struct Size {
    path: PathBuf,
    values: Mutex<Values>,
}

struct Values {
    file: u64,
    /// The announced number, and when it expires.
    announced: Option<(u64, Instant)>,
}

impl Size {
    pub fn open(path: &Path) -> Result<Self, SizeError> {
        Ok(Self { path: path.to_owned(), values: Mutex::new(Values { file: read(path)?, announced: None }) })
    }

    pub fn get(&self) -> u64 {
        let values = self.values();
        values.announced.filter(|(_, until)| Instant::now() < *until).map_or(values.file, |(size, _)| size)
    }

    /// Reads the file again. Keeps the previous number if that fails.
    pub fn reload(&self) -> Result<(), SizeError> {
        let file = read(&self.path)?;
        self.values().file = file;
        Ok(())
    }

    /// Overrides the file for a while. `None` withdraws an announcement.
    pub fn announce(&self, size: Option<u64>) {
        self.values().announced = size.map(|size| (size, Instant::now() + ANNOUNCEMENT_LIFETIME));
    }

    fn values(&self) -> MutexGuard<'_, Values> {
        self.values.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn read(path: &Path) -> Result<u64, SizeError> {
    let text = quorumscale_util::text_file::read(path).map_err(|e| SizeError::Unreadable(path.to_owned(), e))?;
    parse_size(&text).map_err(|e| SizeError::Invalid(path.to_owned(), e))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn announcement_expires_and_invalid_file_keeps_size() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("replicas");
        std::fs::write(&path, "5\n").unwrap();
        let size = Size::open(&path).unwrap();
        size.announce(Some(3));
        assert_eq!(size.get(), 3);
        size.values().announced = Some((3, Instant::now()));
        for invalid in ["", "0", "10", "three"] {
            std::fs::write(&path, invalid).unwrap();
            assert!(matches!(size.reload(), Err(SizeError::Invalid(..))), "{invalid:?}");
            assert_eq!(size.get(), 5);
        }
    }
}
