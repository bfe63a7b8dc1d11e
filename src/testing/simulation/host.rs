//! Intercepts the operating system's clock, randomness and wait functions for simulated replicas.
//!
//! All code in a replica, including its dependencies, calls libc for these. This test binary defines the three
//! functions itself. They return simulated values on the simulation's thread and call libc on all others. Production
//! code therefore needs no clock abstraction, and no dependency can bypass the simulation.
#![allow(unsafe_code)]

use std::cell::{Cell, RefCell};
use std::ffi::{CStr, c_char, c_int, c_long, c_uint, c_void};
use std::sync::atomic::{AtomicPtr, Ordering};
use std::task::{Poll, Waker};

thread_local! {
    static SIMULATED: Cell<bool> = const { Cell::new(false) };
    /// The clocks of the currently running machine, in nanoseconds.
    static MONOTONIC: Cell<u64> = const { Cell::new(0) };
    static REALTIME: Cell<u64> = const { Cell::new(0) };
    static RANDOM: Cell<u64> = const { Cell::new(0) };
    /// The idle runtime's timeout in milliseconds. A negative value means no timeout.
    static IDLE: Cell<Option<c_int>> = const { Cell::new(None) };
    static WAITS_FOR_IDLE: RefCell<Option<Waker>> = const { RefCell::new(None) };
    static STOPPED: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Makes this thread use simulated time and random bytes from now on.
pub fn simulate(seed: u64) {
    RANDOM.set(seed);
    SIMULATED.set(true);
    quorumscale_cluster::testing::simulate_on_this_thread(stop_replica);
}

/// Returns whether this thread runs a simulation.
fn is_simulated() -> bool {
    SIMULATED.get()
}

/// Sets the clocks of the machine that runs next.
pub fn set_clocks(monotonic: u64, realtime: u64) {
    MONOTONIC.set(monotonic);
    REALTIME.set(realtime);
}

/// Waits until the current runtime is idle. Returns the milliseconds until its next timer, or `None` if it has none.
pub async fn idle() -> Option<u32> {
    IDLE.set(None);
    let wait = std::future::poll_fn(|context| match IDLE.get() {
        Some(timeout) => Poll::Ready(timeout),
        None => {
            WAITS_FOR_IDLE.set(Some(context.waker().clone()));
            Poll::Pending
        }
    });
    u32::try_from(wait.await).ok()
}

/// Simulates a process exit: records the reason and stops the running replica.
fn stop_replica(reason: &str) -> ! {
    note_stop(reason);
    panic!("the replica exited: {reason}");
}

/// Records why a replica exited unexpectedly. Only the first reason is kept.
pub fn note_stop(reason: &str) {
    STOPPED.with_borrow_mut(|stopped| {
        stopped.get_or_insert_with(|| reason.to_owned());
    });
}

/// Returns why a replica exited unexpectedly, if one has.
pub fn stopped() -> Option<String> {
    STOPPED.with_borrow(Clone::clone)
}

/// The C type `struct timespec`.
#[repr(C)]
struct Timespec {
    seconds: i64,
    nanoseconds: c_long,
}

unsafe extern "C" {
    fn dlsym(handle: *mut c_void, symbol: *const c_char) -> *mut c_void;
}

/// Returns libc's own function with this name.
fn next(cache: &AtomicPtr<c_void>, name: &CStr) -> *mut c_void {
    const RTLD_NEXT: *mut c_void = -1isize as *mut c_void;
    let known = cache.load(Ordering::Relaxed);
    if !known.is_null() {
        return known;
    }
    // SAFETY: the name is NUL-terminated.
    let found = unsafe { dlsym(RTLD_NEXT, name.as_ptr()) };
    assert!(!found.is_null(), "libc does not export {name:?}");
    cache.store(found, Ordering::Relaxed);
    found
}

#[unsafe(no_mangle)]
unsafe extern "C" fn clock_gettime(clock: c_int, time: *mut Timespec) -> c_int {
    static NEXT: AtomicPtr<c_void> = AtomicPtr::new(std::ptr::null_mut());
    let nanoseconds = match clock {
        // CLOCK_REALTIME and CLOCK_REALTIME_COARSE
        0 | 5 if is_simulated() => REALTIME.get(),
        // CLOCK_MONOTONIC, raw, coarse, and CLOCK_BOOTTIME
        1 | 4 | 6 | 7 if is_simulated() => MONOTONIC.get(),
        _ => {
            // SAFETY: libc's function has this type.
            let real: unsafe extern "C" fn(c_int, *mut Timespec) -> c_int =
                unsafe { std::mem::transmute(next(&NEXT, c"clock_gettime")) };
            // SAFETY: the caller's arguments are passed through unchanged.
            return unsafe { real(clock, time) };
        }
    };
    let (seconds, rest) = (nanoseconds / 1_000_000_000, nanoseconds % 1_000_000_000);
    let seconds = i64::try_from(seconds).expect("the seconds fit in an i64");
    // SAFETY: the caller passes a valid pointer, as libc's function requires.
    unsafe {
        time.write(Timespec { seconds, nanoseconds: c_long::try_from(rest).expect("the nanoseconds fit in a c_long") })
    };
    0
}

#[unsafe(no_mangle)]
unsafe extern "C" fn getrandom(buffer: *mut c_void, length: usize, flags: c_uint) -> isize {
    static NEXT: AtomicPtr<c_void> = AtomicPtr::new(std::ptr::null_mut());
    if !is_simulated() {
        // SAFETY: libc's function has this type.
        let real: unsafe extern "C" fn(*mut c_void, usize, c_uint) -> isize =
            unsafe { std::mem::transmute(next(&NEXT, c"getrandom")) };
        // SAFETY: the caller's arguments are passed through unchanged.
        return unsafe { real(buffer, length, flags) };
    }
    for at in 0..length {
        // SAFETY: the caller's buffer has this length.
        unsafe { buffer.cast::<u8>().add(at).write(random().to_le_bytes()[7]) };
    }
    isize::try_from(length).expect("the length fits in an isize")
}

/// Returns the next value from a SplitMix64 generator (Steele, Lea, Flood 2014).
fn random() -> u64 {
    let state = RANDOM.get().wrapping_add(0x9e37_79b9_7f4a_7c15);
    RANDOM.set(state);
    let mixed = (state ^ (state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    mixed ^ (mixed >> 31)
}

#[unsafe(no_mangle)]
unsafe extern "C" fn epoll_wait(epoll: c_int, events: *mut c_void, capacity: c_int, timeout: c_int) -> c_int {
    static NEXT: AtomicPtr<c_void> = AtomicPtr::new(std::ptr::null_mut());
    if !is_simulated() {
        // SAFETY: libc's function has this type.
        let real: unsafe extern "C" fn(c_int, *mut c_void, c_int, c_int) -> c_int =
            unsafe { std::mem::transmute(next(&NEXT, c"epoll_wait")) };
        // SAFETY: the caller's arguments are passed through unchanged.
        return unsafe { real(epoll, events, capacity, timeout) };
    }
    // A zero timeout means that the runtime is only polling and still has work to do.
    if timeout != 0 {
        IDLE.set(Some(timeout));
        if let Some(waker) = WAITS_FOR_IDLE.take() {
            waker.wake();
        }
    }
    0
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::{Duration, Instant, SystemTime};

    #[test]
    fn intercepts_time_randomness_and_waits() {
        let run = || {
            let thread = std::thread::spawn(|| {
                simulate(7);
                set_clocks(5_000_000_000, 9_000_000_000);
                assert_eq!(SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap(), Duration::from_secs(9));
                let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
                let started_at = Instant::now();
                let task = runtime.spawn(async {
                    tokio::time::sleep(Duration::from_secs(3600)).await;
                    Instant::now()
                });
                let mut now = 5_000_000_000;
                while let Some(millis) = runtime.block_on(idle()) {
                    now += u64::from(millis) * 1_000_000;
                    set_clocks(now, now);
                }
                assert_eq!(runtime.block_on(task).unwrap() - started_at, Duration::from_secs(3600));
                rand::random::<u64>()
            });
            thread.join().unwrap()
        };
        assert_eq!(run(), run());
    }
}
