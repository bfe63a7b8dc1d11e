//! A single-value cache that is shared between versions of a class.

use std::sync::{Mutex, MutexGuard, PoisonError};

/// The most recently requested value, with the stamp of the rules that it was computed from.
#[derive(Debug)]
pub struct Stamped<T>(Mutex<Option<(u64, T)>>);

impl<T: Clone> Stamped<T> {
    /// Returns the value for `stamp`, computing it if necessary. Concurrent callers wait for the result.
    pub fn get_or_compute(&self, stamp: u64, make: impl FnOnce() -> T) -> T {
        let mut cached = self.lock();
        cached.take_if(|(known, _)| *known != stamp);
        cached.get_or_insert_with(|| (stamp, make())).1.clone()
    }

    /// Drops a stale value, which may hold the last reference to a long address list.
    pub fn clear(&self) {
        *self.lock() = None;
    }

    fn lock(&self) -> MutexGuard<'_, Option<(u64, T)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<T> Default for Stamped<T> {
    fn default() -> Self {
        Self(Mutex::new(None))
    }
}

impl<T: Clone> Clone for Stamped<T> {
    fn clone(&self) -> Self {
        Self(Mutex::new(self.lock().clone()))
    }
}
