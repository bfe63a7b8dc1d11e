//! A cache for one value, which the versions of a class share.

use std::sync::{Mutex, MutexGuard, PoisonError};

/// The value that was last asked for, with the stamp of the rules that it was made of.
#[derive(Debug)]
pub struct Stamped<T>(Mutex<Option<(u64, T)>>);

impl<T: Clone> Stamped<T> {
    /// Returns the value for `stamp`. Others who ask while it is made wait for it.
    pub fn get_or_make(&self, stamp: u64, make: impl FnOnce() -> T) -> T {
        let mut kept = self.lock();
        kept.take_if(|(known, _)| *known != stamp);
        kept.get_or_insert_with(|| (stamp, make())).1.clone()
    }

    /// Frees an outdated value, which may be the last user of a long list of addresses.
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
