//! Reads the operating system's information about this process.

use rustix::process::{Resource, getrlimit};
use rustix::time::{ClockId, clock_gettime};
use serde::Serialize;
use std::time::Duration;

/// The unit of times in `/proc` (`USER_HZ`), which does not depend on the kernel's configuration.
const TICKS_PER_SECOND: u64 = 100;

/// A snapshot of process statistics. A field is `None` if `/proc` is unavailable or no limit is set.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct Process {
    pub resident_bytes: Option<u64>,
    /// The resident memory that isn't file-backed: the heap and stacks.
    pub anonymous_bytes: Option<u64>,
    pub processor_seconds: f64,
    pub threads: Option<u64>,
    pub open_files: Option<usize>,
    pub max_open_files: Option<u64>,
    pub uptime_seconds: Option<f64>,
}

impl Process {
    pub fn now() -> Self {
        let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
        let number = |name: &str| {
            let value = status.lines().find_map(|line| line.strip_prefix(name))?;
            value.split_ascii_whitespace().next()?.parse::<u64>().ok()
        };
        Self {
            resident_bytes: number("VmRSS:").map(|kilobytes| kilobytes * 1024),
            anonymous_bytes: number("RssAnon:").map(|kilobytes| kilobytes * 1024),
            processor_seconds: seconds(ClockId::ProcessCPUTime),
            threads: number("Threads:"),
            open_files: open_files(),
            max_open_files: getrlimit(Resource::Nofile).current,
            uptime_seconds: started().map(|started| seconds(ClockId::Boottime) - started),
        }
    }
}

/// Returns the number of open files. Since Linux 6.2, this is the reported size of `/proc/self/fd`. Older kernels
/// require counting the entries, which takes milliseconds for thousands of files.
fn open_files() -> Option<usize> {
    let size = std::fs::metadata("/proc/self/fd").ok()?.len();
    if size > 0 {
        return usize::try_from(size).ok();
    }
    std::fs::read_dir("/proc/self/fd").ok().map(Iterator::count)
}

fn seconds(clock: ClockId) -> f64 {
    let time = clock_gettime(clock);
    Duration::new(time.tv_sec.unsigned_abs(), u32::try_from(time.tv_nsec).unwrap_or(0)).as_secs_f64()
}

/// Returns the start time of this process, in seconds since boot.
fn started() -> Option<f64> {
    let stat = std::fs::read_to_string("/proc/self/stat").ok()?;
    // The second field is the process's name, which may contain spaces. The start time is the 22nd
    // field.
    let (_, after_name) = stat.rsplit_once(')')?;
    let ticks: u64 = after_name.split_ascii_whitespace().nth(19)?.parse().ok()?;
    Some(ticks as f64 / TICKS_PER_SECOND as f64)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Instant;

    #[test]
    fn cpu_time_and_uptime_increase() {
        let (before, started) = (Process::now(), Instant::now());
        // This takes longer on a busy machine.
        let worked = || Process::now().processor_seconds > before.processor_seconds + 0.01;
        while started.elapsed() < Duration::from_millis(50)
            || (!worked() && started.elapsed() < Duration::from_secs(60))
        {
            std::hint::spin_loop();
        }
        let after = Process::now();
        assert!(after.processor_seconds > before.processor_seconds + 0.01, "{before:?} {after:?}");
        let (before, after) = (before.uptime_seconds.unwrap(), after.uptime_seconds.unwrap());
        assert!(before >= 0.0 && after >= before + 0.05 && after < 24.0 * 3600.0, "{before} {after}");
    }

    #[test]
    fn reports_memory_threads_and_files() {
        let now = Process::now();
        assert!(now.resident_bytes.unwrap() > 1 << 20, "{now:?}");
        assert!(now.threads.unwrap() >= 2, "the test should run on its own thread: {now:?}");
        assert!((3..now.max_open_files.unwrap() as usize).contains(&now.open_files.unwrap()), "{now:?}");
    }
}
