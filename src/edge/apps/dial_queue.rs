//! Limits the simultaneous dials to one target. Hundreds of them overwhelm `tailscaled`, and then the dials to other
//! targets and the health checks time out too.

use crate::lock;
use quorumscale_state::UserId;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, Weak};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};

pub const MAX_DIALS: usize = 32;
pub const MAX_USER_DIALS: usize = 8;
/// For all anonymous requests together.
pub const MAX_ANONYMOUS_DIALS: usize = 4;

pub struct DialQueue {
    all: Semaphore,
    by_user: Mutex<HashMap<Option<UserId>, Weak<Semaphore>>>,
}

/// Permits one dial until it is dropped.
pub struct Turn<'a> {
    _own: OwnedSemaphorePermit,
    _shared: SemaphorePermit<'a>,
}

impl Default for DialQueue {
    fn default() -> Self {
        Self { all: Semaphore::new(MAX_DIALS), by_user: Mutex::default() }
    }
}

impl DialQueue {
    /// Waits for a turn. A user's burst waits in a queue of its own first, so that others don't wait behind all of it.
    pub async fn wait(&self, user: Option<UserId>) -> Turn<'_> {
        let own = self.queue_of(user).acquire_owned().await.expect("the queue is never closed");
        Turn { _own: own, _shared: self.all.acquire().await.expect("the queue is never closed") }
    }

    fn queue_of(&self, user: Option<UserId>) -> Arc<Semaphore> {
        let mut by_user = lock(&self.by_user);
        if let Some(queue) = by_user.get(&user).and_then(Weak::upgrade) {
            return queue;
        }
        by_user.retain(|_, queue| queue.strong_count() > 0);
        let queue = Arc::new(Semaphore::new(if user.is_some() { MAX_USER_DIALS } else { MAX_ANONYMOUS_DIALS }));
        by_user.insert(user, Arc::downgrade(&queue));
        queue
    }
}
