//! Releases the buffers that a burst of writes has filled, once the replica is quiet again. They are bounded, but only
//! further writes would replace them, and their small allocations keep many pages from being returned.

use super::Store;
use super::disk::Disk;
use super::log_cache::LogCache;
use crate::feed::Feed;
use quorumscale_util::boxed;
use quorumscale_util::timer_coalescing::Metronome;
use std::sync::Arc;
use std::time::Duration;

const PERIOD: Duration = Duration::from_secs(60);
/// A period with fewer log entries than this is quiet.
const QUIET: u64 = 60;
/// The number of log entries that are worth a trim, which writes new table files.
const BURST: u64 = 2000;

pub struct IdleTrim {
    disk: Arc<Disk>,
    recent: Arc<LogCache>,
    feed: Arc<Feed>,
    /// The applied index at the last check, and at the last trim.
    checked: u64,
    trimmed: u64,
}

impl IdleTrim {
    pub fn new(store: &Store, feed: &Arc<Feed>) -> Self {
        let (disk, recent, index) = (store.disk.clone(), store.recent.clone(), *feed.applied().borrow());
        Self { disk, recent, feed: feed.clone(), checked: index, trimmed: index }
    }

    /// Runs until the future is dropped.
    pub async fn run(mut self, metronome: Metronome) {
        loop {
            metronome.tick(PERIOD).await;
            self.check().await;
        }
    }

    async fn check(&mut self) {
        let index = *self.feed.applied().borrow();
        let is_quiet = index.saturating_sub(std::mem::replace(&mut self.checked, index)) < QUIET;
        if is_quiet && index.saturating_sub(self.trimmed) >= BURST {
            self.trimmed = index;
            self.feed.forget_hashes_before(index - QUIET);
            self.recent.clear();
            let disk = self.disk.clone();
            let _ = boxed::spawn_blocking(move || disk.flush_memtables()).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorumscale_state::{ReplicaId, State};

    #[tokio::test]
    async fn trims_only_after_a_burst_has_ended() {
        let dir = tempfile::tempdir().unwrap();
        let (store, _machine, feed) = Store::open(dir.path(), ReplicaId(1)).unwrap();
        let (mut trim, state, mut index) = (IdleTrim::new(&store, &feed), Arc::new(State::default()), 0);
        let mut period_with = async |entries| {
            for _ in 0..entries {
                index += 1;
                feed.reached(index, &state);
                feed.publish(index, state.clone(), Vec::new(), &Default::default());
            }
            trim.check().await;
        };
        let tables = || {
            let files = std::fs::read_dir(dir.path().join(crate::store::DIRECTORY)).unwrap();
            files.filter(|file| file.as_ref().unwrap().path().extension().is_some_and(|it| it == "sst")).count()
        };

        period_with(BURST - QUIET).await;
        period_with(0).await;
        period_with(QUIET).await;
        assert!(feed.state_hash_at(1).is_some() && tables() == 0, "the burst was too small, and then it continued");
        period_with(1).await;
        assert!(feed.state_hash_at(1).is_none() && feed.state_hash_at(BURST).is_some());
        assert!(tables() > 0);
    }
}
