//! The tokio runtime that a replica owns.

use std::time::Duration;
use tokio::runtime::{Handle, Runtime};

/// How long to wait for the runtime's tasks to finish.
const RUNTIME_TIMEOUT: Duration = Duration::from_secs(2);

/// A runtime that is safe to drop anywhere, including in an async context.
pub struct OwnRuntime {
    runtime: Option<Runtime>,
    handle: Handle,
}

impl OwnRuntime {
    pub fn new(runtime: Runtime) -> Self {
        Self { handle: runtime.handle().clone(), runtime: Some(runtime) }
    }

    pub fn handle(&self) -> Handle {
        self.handle.clone()
    }

    /// Stops all tasks, and waits for them for `RUNTIME_TIMEOUT`. Must not be called from an async
    /// context.
    pub fn stop(mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_timeout(RUNTIME_TIMEOUT);
        }
    }
}

impl Drop for OwnRuntime {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}
