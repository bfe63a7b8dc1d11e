//! Samples the call stack 100 times per second of CPU time.

use super::{ProfileError, file};
use pprof::{ProfilerGuard, ProfilerGuardBuilder};
use rustix::fs::{Access, access};
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::task::spawn_blocking;

const PER_SECOND: i32 = 100;

/// Libraries in which no samples are taken, because a signal handler cannot safely unwind the stack
/// there.
const BLOCKLIST: [&str; 4] = ["libc", "libgcc", "pthread", "vdso"];

/// Allows one profile at a time, because there is only one profiling timer for the whole process.
static PROFILER_LOCK: Semaphore = Semaphore::const_new(1);

/// A running profiler. Dropping this value stops the profiler.
struct Sampling {
    guard: ProfilerGuard<'static>,
    // Declared after the guard so that the guard is dropped first.
    _permit: SemaphorePermit<'static>,
}

/// Profiles for the given duration and returns a pprof file. Dropping the future stops the profiler.
pub async fn profile(time: Duration) -> Result<Vec<u8>, ProfileError> {
    let permit = PROFILER_LOCK.try_acquire().map_err(|_| ProfileError::Busy)?;
    let sampling = spawn_blocking(|| Sampling::begin(permit)).await.map_err(failed)??;
    tokio::time::sleep(time).await;
    // Symbolization is slow, because it searches the debug information of the whole binary.
    spawn_blocking(move || sampling.file()).await.map_err(failed)?
}

impl Sampling {
    fn begin(permit: SemaphorePermit<'static>) -> Result<Self, ProfileError> {
        // The profiler spills rare stacks to a temporary file in this directory, and fails silently if it can't.
        let dir = std::env::temp_dir();
        access(&dir, Access::WRITE_OK).map_err(|error| ProfileError::Directory(dir, error))?;
        let builder = ProfilerGuardBuilder::default().frequency(PER_SECOND).blocklist(&BLOCKLIST);
        Ok(Self { guard: builder.build().map_err(failed)?, _permit: permit })
    }

    fn file(self) -> Result<Vec<u8>, ProfileError> {
        let report = self.guard.report().build().map_err(failed)?;
        let time = file::Time { started: report.timing.start_time, duration: report.timing.duration };
        file::write(&report.data, time, PER_SECOND).map_err(failed)
    }
}

fn failed(error: impl std::fmt::Display) -> ProfileError {
    ProfileError::Failed(error.to_string())
}
