//! Ends the process of a replica that cannot continue.

use std::fmt::Display;
use std::sync::Mutex;
use std::time::Duration;

/// Logs what happened and what to do, and ends the process with status 1. This is for failures that
/// cannot be retried: after a failed write or sync it is unknown what is on disk, and a replica
/// that continued could acknowledge writes that it does not have.
pub fn die(what: &str, error: impl Display, remedy: &str) -> ! {
    end_process(&format!("{what}: {error}"), &format!("{remedy}, then start it again"))
}

/// Logs the reason and the next step, and ends the process with status 1.
pub fn end_process(reason: &str, next: &str) -> ! {
    // If another thread fails at the same time, it blocks here until the process ends. So only the
    // first reason is logged.
    static FIRST: Mutex<()> = Mutex::new(());
    let _first = FIRST.lock();
    tracing::error!("{reason}; this replica stops now; {next}");
    exit_now(1)
}

/// Ends the process with status 0 after this time, if it still runs: limits how long a stop takes.
/// Everything that was acknowledged is on disk, as after a crash.
pub fn end_process_after(time_limit: Duration) {
    std::thread::spawn(move || {
        std::thread::sleep(time_limit);
        tracing::warn!("stopping takes longer than {time_limit:?}: ending without waiting for the rest");
        exit_now(0)
    });
}

/// Ends the process without running destructors. RocksDB's destructors would run while its threads
/// still work, and crash.
#[allow(unsafe_code)]
fn exit_now(status: i32) -> ! {
    unsafe extern "C" {
        safe fn _exit(status: i32) -> !;
    }
    _exit(status)
}
