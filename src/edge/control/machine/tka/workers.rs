//! Runs cryptography off the async threads.

use quorumscale_cluster::Unavailable;
use std::sync::Arc;
use tokio::sync::Semaphore;

/// Two threads keep a long job from delaying all others, and bound the memory that Argon2 uses to 32 MiB.
const THREADS: usize = 2;

/// Runs jobs on a few blocking threads, in FIFO order.
pub(super) struct Workers(Arc<Semaphore>);

impl Default for Workers {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(THREADS)))
    }
}

impl Workers {
    /// Waits for a thread and returns the result of `job`.
    pub async fn run<T: Send + 'static>(&self, job: impl FnOnce() -> T + Send + 'static) -> Result<T, Unavailable> {
        let permit = self.0.clone().acquire_owned().await;
        let running = tokio::task::spawn_blocking(move || {
            // The job keeps running if its request is canceled, so it has to own the permit.
            let _permit = permit;
            job()
        });
        running.await.map_err(|_| Unavailable::Stopping)
    }
}
