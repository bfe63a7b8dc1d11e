//! Runs a cleanup on each of the runtimes' worker threads, which tokio has no API for.

use crate::boxed;
use std::cell::Cell;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

static CLEANUP: OnceLock<fn()> = OnceLock::new();
static REQUESTS: AtomicU64 = AtomicU64::new(0);

/// Sets the process's cleanup. Only the first call has an effect.
pub fn set_cleanup(cleanup: fn()) {
    let _ = CLEANUP.set(cleanup);
}

/// The hook for a runtime's `on_thread_park`. Runs the cleanup if it was requested since this thread last ran it.
pub fn before_park() {
    thread_local!(static SEEN: Cell<u64> = const { Cell::new(0) });
    let requests = REQUESTS.load(Ordering::Relaxed);
    if SEEN.replace(requests) != requests {
        CLEANUP.get().into_iter().for_each(|cleanup| cleanup());
    }
}

/// Asks every worker to run the cleanup, and waits until most of them have.
pub async fn request_cleanup() {
    REQUESTS.fetch_add(1, Ordering::Relaxed);
    // A worker that sleeps has to be woken first. Each task occupies one worker long enough for the next to be needed.
    for _ in 0..tokio::runtime::Handle::current().metrics().num_workers() {
        boxed::spawn(async { std::thread::sleep(Duration::from_micros(200)) });
    }
    tokio::time::sleep(Duration::from_secs(1)).await;
}
