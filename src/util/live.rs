//! Values that can change while the server runs.

use std::fmt;
use std::sync::Arc;
use tokio::sync::watch;

/// A value that follows a setting. Call [`Live::get`] for each use instead of keeping the result.
pub struct Live<T>(Arc<dyn Fn() -> T + Send + Sync>);

impl<T> Live<T> {
    /// Creates a value that is derived from the latest content of `source`.
    pub fn derived<S: Send + Sync + 'static>(
        source: &watch::Receiver<S>,
        derive: impl Fn(&S) -> T + Send + Sync + 'static,
    ) -> Self {
        let source = source.clone();
        Self::new(move || derive(&source.borrow()))
    }

    /// Creates a value that `current` computes on each use.
    pub fn new(current: impl Fn() -> T + Send + Sync + 'static) -> Self {
        Self(Arc::new(current))
    }

    /// Returns the current value.
    pub fn get(&self) -> T {
        (self.0)()
    }
}

impl<T> Clone for Live<T> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<T: Clone + Send + Sync + 'static> From<T> for Live<T> {
    fn from(fixed: T) -> Self {
        Self::new(move || fixed.clone())
    }
}

impl From<&str> for Live<String> {
    fn from(fixed: &str) -> Self {
        fixed.to_owned().into()
    }
}

impl<T: Clone + Default + Send + Sync + 'static> Default for Live<T> {
    fn default() -> Self {
        T::default().into()
    }
}

impl<T: fmt::Debug> fmt::Debug for Live<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.get().fmt(f)
    }
}

impl<T: fmt::Display> fmt::Display for Live<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.get().fmt(f)
    }
}
