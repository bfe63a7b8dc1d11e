//! Makes a thread give way to all others.

/// Leaves this thread the CPU time that nothing else needs. This cannot be undone, and new threads inherit it.
#[allow(unsafe_code, reason = "rustix cannot set the scheduling policy")]
pub(super) fn lower_priority() {
    // Other systems would lower the priority of the whole process.
    #[cfg(target_os = "linux")]
    {
        use crate::optional_calls::OptionalCall;
        if OptionalCall::Setpriority.is_safe() {
            let _ = rustix::process::setpriority_process(None, 19);
        }
        // Even at that priority, the thread would finish its time slice before one that has just woken up.
        if OptionalCall::SchedSetscheduler.is_safe() {
            // SAFETY: the parameters are plain integers, and zero is the only priority that this policy accepts.
            unsafe { libc::sched_setscheduler(0, libc::SCHED_IDLE, &std::mem::zeroed()) };
        }
    }
}

#[cfg(target_os = "linux")]
pub(super) use linux::yielding;

#[cfg(not(target_os = "linux"))]
pub(super) fn yielding(work: impl FnOnce()) {
    work();
}

#[cfg(target_os = "linux")]
#[allow(unsafe_code, reason = "rustix has no timers for threads")]
mod linux {
    use std::cell::Cell;
    use std::mem::zeroed;
    use std::ptr::null_mut;
    use std::time::{Duration, Instant};

    const INTERVAL: libc::timespec = libc::timespec { tv_sec: 0, tv_nsec: 250_000 };
    /// Nothing else in the server uses this signal, and debuggers pass it on.
    const SIGNAL: libc::c_int = libc::SIGURG;

    /// Runs a computation, and regularly offers its core to other threads.
    ///
    /// Once Linux has chosen a thread with the lowest priority, it runs until the next tick, and a relayed packet waits
    /// for milliseconds. A signal also interrupts library code, which never yields.
    pub fn yielding(work: impl FnOnce()) {
        let _timer = Timer::start();
        work();
    }

    /// Yielding forfeits the rest of a time slice, which would starve the thread on a saturated machine.
    extern "C" fn give_way(_: libc::c_int) {
        const SATURATED: Duration = Duration::from_millis(20);
        const SIGNALS_TO_SKIP: u32 = 200;
        thread_local!(static SKIP: Cell<u32> = const { Cell::new(0) });
        if SKIP.replace(SKIP.get().saturating_sub(1)) == 0 {
            let started = Instant::now();
            std::thread::yield_now();
            if started.elapsed() > SATURATED {
                SKIP.set(SIGNALS_TO_SKIP);
            }
        }
    }

    struct Timer(libc::timer_t);

    impl Timer {
        fn start() -> Option<Self> {
            // SAFETY: all zeros are valid for both structures, and the pointers outlive the calls. The handler takes no
            // lock, and its system calls cannot fail, so `errno` is unchanged.
            unsafe {
                let (mut action, mut event): (libc::sigaction, libc::sigevent) = (zeroed(), zeroed());
                (action.sa_sigaction, action.sa_flags) = (give_way as *const () as usize, libc::SA_RESTART);
                libc::sigaction(SIGNAL, &action, null_mut());
                (event.sigev_notify, event.sigev_signo) = (libc::SIGEV_THREAD_ID, SIGNAL);
                event.sigev_notify_thread_id = libc::syscall(libc::SYS_gettid) as libc::c_int;
                let mut id = null_mut();
                (libc::timer_create(libc::CLOCK_MONOTONIC, &mut event, &mut id) == 0).then(|| {
                    libc::timer_settime(
                        id,
                        0,
                        &libc::itimerspec { it_interval: INTERVAL, it_value: INTERVAL },
                        null_mut(),
                    );
                    Self(id)
                })
            }
        }
    }

    impl Drop for Timer {
        fn drop(&mut self) {
            // SAFETY: this is the only owner of the timer.
            unsafe { libc::timer_delete(self.0) };
        }
    }

    #[test]
    fn interrupts_only_during_the_work() {
        // SAFETY: an empty list needs no pointer.
        let is_interrupted = |millis| unsafe { libc::poll(null_mut(), 0, millis) } < 0;
        yielding(|| assert!(is_interrupted(10_000) && is_interrupted(10_000)));
        assert!(!is_interrupted(10));
    }
}
