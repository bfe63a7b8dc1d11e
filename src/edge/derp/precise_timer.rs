//! A timer for delays below tokio's resolution of one millisecond.

use rustix::time::{ClockId, Itimerspec, TimerfdClockId, TimerfdFlags, TimerfdTimerFlags, Timespec};
use std::io;
use std::os::fd::OwnedFd;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::sync::{Semaphore, SemaphorePermit};

/// Limits the number of timers, because each one uses a file descriptor.
static TIMERS: Semaphore = Semaphore::const_new(64);

/// A one-shot kernel timer.
pub(super) struct PreciseTimer {
    file: AsyncFd<OwnedFd>,
    _permit: SemaphorePermit<'static>,
}

impl PreciseTimer {
    /// Creates a stopped timer. Returns `None` if there are too many timers or open files.
    #[allow(unsafe_code)]
    pub fn new() -> Option<Self> {
        let permit = TIMERS.try_acquire().ok()?;
        let flags = TimerfdFlags::NONBLOCK | TimerfdFlags::CLOEXEC;
        let file = rustix::time::timerfd_create(TimerfdClockId::Monotonic, flags).ok()?;
        // SAFETY: the `AsyncFd` owns the descriptor, which is never replaced or closed before it is dropped.
        let file = unsafe { AsyncFd::register_with_interest(file, Interest::READABLE) }.ok()?;
        Some(Self { file, _permit: permit })
    }

    /// Sets the timer to the next multiple of `period`, so that timers with the same period share a wake-up.
    pub fn start(&self, period: Duration) -> io::Result<()> {
        let now = Duration::try_from(rustix::time::clock_gettime(ClockId::Monotonic)).map_err(io::Error::other)?;
        let due = now + period - Duration::from_nanos((now.as_nanos() % period.as_nanos()) as u64);
        let setting =
            Itimerspec { it_interval: Timespec::default(), it_value: due.try_into().map_err(io::Error::other)? };
        rustix::time::timerfd_settime(self.file.get_ref(), TimerfdTimerFlags::ABSTIME, &setting)?;
        Ok(())
    }

    /// Waits for the timer to fire. After a restart, the previous deadline may still be reported.
    pub fn poll(&self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.file.poll_read_ready(cx).map_ok(|mut fired| fired.clear_ready())
    }
}
