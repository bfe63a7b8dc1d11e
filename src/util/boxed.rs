//! Spawns tasks behind a pointer. tokio compiles several kilobytes of code for each type of task, which adds up to a
//! noticeable part of the build.

use crate::work::report_if_long;
use futures::FutureExt;
use tokio::runtime::Handle;
use tokio::task::JoinHandle;

pub fn spawn<T: Send + 'static>(task: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
    Handle::current().spawn_boxed(task)
}

/// Runs `work` on a blocking thread. If it takes long, the memory that it has freed is returned to the OS afterward.
pub fn spawn_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> JoinHandle<T> {
    tokio::task::spawn_blocking(Box::new(move || report_if_long(work)) as Box<dyn FnOnce() -> T + Send>)
}

pub trait SpawnBoxed {
    fn spawn_boxed<T: Send + 'static>(&self, task: impl Future<Output = T> + Send + 'static) -> JoinHandle<T>;
}

impl SpawnBoxed for Handle {
    fn spawn_boxed<T: Send + 'static>(&self, task: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
        self.spawn(task.boxed())
    }
}
