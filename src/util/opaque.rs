//! Hides a large type's structure from the compiler, to save build time.
//!
//! To prove that a future is `Send`, the compiler visits every type that the future can reach. The state and the
//! replica reach thousands, and the visit is repeated for each handler and task. Each crate would also compile its own
//! code to drop them.
#![allow(unsafe_code)]

use std::fmt;
use std::mem::ManuallyDrop;
use std::ops::{Deref, DerefMut};

/// A value whose thread safety is checked, and whose destructor is compiled, only where it is created.
pub struct Opaque<T> {
    value: ManuallyDrop<T>,
    /// This field also makes the type invariant in `T`.
    drop: unsafe fn(&mut ManuallyDrop<T>),
}

// SAFETY: every value comes from `new`, which requires `T: Send`.
unsafe impl<T> Send for Opaque<T> {}
// SAFETY: every value comes from `new`, which requires `T: Sync`.
unsafe impl<T> Sync for Opaque<T> {}

impl<T: Send + Sync> Opaque<T> {
    pub fn new(value: T) -> Self {
        Self { value: ManuallyDrop::new(value), drop: ManuallyDrop::drop }
    }
}

impl<T> Drop for Opaque<T> {
    fn drop(&mut self) {
        // SAFETY: the value is dropped only here, and is not used afterward.
        unsafe { (self.drop)(&mut self.value) }
    }
}

impl<T> Deref for Opaque<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.value
    }
}

impl<T> DerefMut for Opaque<T> {
    fn deref_mut(&mut self) -> &mut T {
        &mut self.value
    }
}

impl<T: Clone> Clone for Opaque<T> {
    fn clone(&self) -> Self {
        Self { value: self.value.clone(), drop: self.drop }
    }
}

impl<T: Default + Send + Sync> Default for Opaque<T> {
    fn default() -> Self {
        Self::new(T::default())
    }
}

impl<T: fmt::Debug> fmt::Debug for Opaque<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        T::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;

    #[test]
    fn each_copy_is_dropped_once() {
        let counted = Arc::new(());
        let original = Opaque::new(counted.clone());
        let copy = original.clone();
        assert_eq!(Arc::strong_count(&counted), 3);
        std::thread::spawn(move || drop((original, copy))).join().unwrap();
        assert_eq!(Arc::strong_count(&counted), 1);
    }
}
