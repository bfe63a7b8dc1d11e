//! Limits the proxy's own responses that visitors have not read. They are not open requests, and HTTP/2 would otherwise
//! let an unauthenticated client queue one for each stream of each connection.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use tokio_util::sync::CancellationToken;

/// The unsent responses that a connection can have even if the replica is at its limit.
pub const GUARANTEED: usize = 8;

/// The unsent responses of one connection.
pub struct Backlog {
    own: AtomicUsize,
    /// The count for all connections, and its limit.
    all: Arc<AtomicUsize>,
    limit: usize,
    close: CancellationToken,
}

/// Counts a response until it is dropped.
pub struct Unsent(Arc<Backlog>);

impl Backlog {
    pub fn new(all: Arc<AtomicUsize>, limit: usize, close: CancellationToken) -> Arc<Self> {
        Arc::new(Self { own: AtomicUsize::new(0), all, limit, close })
    }

    /// Counts a response, and closes the connection if it has too many.
    pub fn add(self: &Arc<Self>) -> Unsent {
        let (own, all) = (self.own.fetch_add(1, Ordering::Relaxed), self.all.fetch_add(1, Ordering::Relaxed));
        if own >= GUARANTEED && all >= self.limit {
            self.close.cancel();
        }
        Unsent(self.clone())
    }
}

impl Drop for Unsent {
    fn drop(&mut self) {
        self.0.own.fetch_sub(1, Ordering::Relaxed);
        self.0.all.fetch_sub(1, Ordering::Relaxed);
    }
}
