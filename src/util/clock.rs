//! The process's source of cluster time, for code that has no handle to the cluster.

use std::sync::{PoisonError, RwLock};

/// Returns milliseconds since the Unix epoch.
type Source = Box<dyn Fn() -> i64 + Send + Sync>;

static SOURCE: RwLock<Option<Source>> = RwLock::new(None);

/// Sets the source. The server calls this when its replica has started.
pub fn install(source: impl Fn() -> i64 + Send + Sync + 'static) {
    *SOURCE.write().unwrap_or_else(PoisonError::into_inner) = Some(Box::new(source));
}

/// Returns cluster time in milliseconds since the Unix epoch, or `None` if this process is not a server.
pub fn read() -> Option<i64> {
    SOURCE.read().unwrap_or_else(PoisonError::into_inner).as_ref().map(|source| source())
}
