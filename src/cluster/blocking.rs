//! Runs blocking work off the async runtime.

use quorumscale_util::boxed;
use std::io;

/// Runs file operations on a blocking thread.
pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    // A simulation runs on a single thread.
    #[cfg(any(test, feature = "testing"))]
    if crate::testing::hooks::is_simulated() {
        return work();
    }
    boxed::spawn_blocking(work).await.map_err(io::Error::other)?
}
