//! Raises the process's limits, and exits it when a replica cannot continue.

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use std::fmt::Display;
use std::sync::Mutex;
use std::time::Duration;

/// Raises the open file limit as far as the system allows, and returns it. `None` means that there is no limit.
pub fn raise_open_file_limit() -> Option<u64> {
    /// A hard limit below the kernel's default is too low for a server. `ulimit -n` lowers it along with the soft one.
    const KERNEL_DEFAULT: u64 = 4096;
    const PRIVILEGED_LIMIT: u64 = 65_536;
    let set = |files| setrlimit(Resource::Nofile, Rlimit { current: files, maximum: files }).is_ok();
    let hard = getrlimit(Resource::Nofile).maximum;
    if !(hard.is_some_and(|files| files < KERNEL_DEFAULT) && set(Some(PRIVILEGED_LIMIT))) {
        set(hard);
    }
    getrlimit(Resource::Nofile).current
}

/// Logs a failure and its remedy, and exits with status 1. Use this for failures that cannot be retried: after a failed
/// write or sync, the contents of the disk are unknown, and a replica that continued could acknowledge lost writes.
pub fn die(failure: &str, error: impl Display, remedy: &str) -> ! {
    end_process(&format!("{failure}: {error}"), &format!("{remedy}, then start it again"))
}

/// Logs the reason and the next step, and exits with status 1.
pub fn end_process(reason: &str, next: &str) -> ! {
    // If another thread fails at the same time, it blocks here until the process exits, so only one reason is logged.
    static FIRST: Mutex<()> = Mutex::new(());
    let _first = FIRST.lock();
    tracing::error!("{reason}; this replica is exiting; {next}");
    exit_now(1)
}

/// Like [`end_process`], but also exits if the log is blocked.
pub fn end_stuck_process(reason: String, next: &'static str) -> ! {
    let _ = std::thread::Builder::new().spawn(move || end_process(&reason, next));
    std::thread::sleep(Duration::from_secs(1));
    exit_now(1)
}

/// Exits with `status` if the process is still running after `time_limit`, which bounds the duration of a shutdown. As
/// with a crash, all acknowledged writes are already on disk.
pub fn end_process_after(time_limit: Duration, status: i32) {
    std::thread::spawn(move || {
        std::thread::sleep(time_limit);
        tracing::warn!("shutdown did not finish within {time_limit:?}; exiting now");
        exit_now(status)
    });
}

/// Exits without running destructors. RocksDB's destructors would crash, because its threads are still running.
#[allow(unsafe_code)]
fn exit_now(status: i32) -> ! {
    unsafe extern "C" {
        safe fn _exit(status: i32) -> !;
    }
    _exit(status)
}
