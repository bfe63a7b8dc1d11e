//! `/debug/gc`: returns free memory to the operating system.
//!
//! The equivalent page in Go programs runs the garbage collector.

use crate::allocator;
use crate::process::Process;
use quorumscale_util::boxed;

/// Releases free memory to the operating system and reports the result.
pub async fn page() -> String {
    let resident = || Process::now().resident_bytes.unwrap_or(0) as f64 / f64::from(1 << 20);
    let before = resident();
    // Releasing memory can block for a while if the heap is large.
    let _ = boxed::spawn_blocking(allocator::give_back).await;
    format!(
        "Resident memory: {before:.1} MiB before, {:.1} MiB now.\n\nThis server has no garbage collector. The \
         allocator returned its free memory to the operating system.\n",
        resident()
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorumscale_util::work;
    use std::time::Duration;

    /// Resident memory belongs to the whole process, so a test runs again in one that has no other tests and in which
    /// the allocator's timer doesn't return the memory first. Returns false in that process.
    fn passed_in_own_process() -> bool {
        const PURGE_DELAY: &str = "MIMALLOC_PURGE_DELAY";
        if std::env::var_os(PURGE_DELAY).is_some() {
            return false;
        }
        let test = std::thread::current().name().unwrap().to_owned();
        let mut child = std::process::Command::new(std::env::current_exe().unwrap());
        let output = child.args(["--exact", &test]).env(PURGE_DELAY, "600000").output().unwrap();
        let report = String::from_utf8_lossy(&output.stdout);
        assert!(report.contains("ok. 1 passed"), "{report}");
        true
    }

    /// Uses small allocations, because the allocator retains them for some time after they are freed.
    fn free_100_megabytes() -> Option<Vec<u8>> {
        let mut pieces: Vec<Vec<u8>> = std::hint::black_box((0..100_000).map(|_| vec![1; 1000]).collect());
        pieces.pop()
    }

    #[tokio::test]
    async fn free_memory_is_returned_to_the_os() {
        if passed_in_own_process() {
            return;
        }
        let _last = free_100_megabytes();
        let text = page().await;
        let sizes: Vec<f64> = text.split_ascii_whitespace().filter_map(|word| word.parse().ok()).collect();
        let [before, now] = sizes[..] else { panic!("{text}") };
        assert!(now < before - 50.0, "{text}");
    }

    #[tokio::test]
    async fn long_blocking_task_returns_its_memory() {
        if passed_in_own_process() {
            return;
        }
        tokio::spawn(allocator::give_back_after_long_work());
        let resident = || Process::now().resident_bytes.unwrap();
        let compute = move || {
            let end = work::cpu_time() + Duration::from_millis(150);
            while work::cpu_time() < end {}
            (free_100_megabytes(), resident())
        };
        let (_last, peak) = boxed::spawn_blocking(compute).await.unwrap();
        let returned = async {
            while resident() + (50 << 20) > peak {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(30), returned).await.expect("the memory should be returned");
    }

    #[tokio::test]
    async fn long_work_returns_its_memory() {
        if passed_in_own_process() {
            return;
        }
        tokio::spawn(allocator::give_back_after_long_work());
        let resident = || Process::now().resident_bytes.unwrap();
        for account in [None, Some(work::Account::hosted(1))] {
            let compute = || {
                work::at_low_priority(|| {
                    let end = work::cpu_time() + Duration::from_millis(150);
                    while work::cpu_time() < end {}
                    (free_100_megabytes(), resident())
                })
            };
            let (_last, peak) = account.map_or_else(compute, |account| account.charging(compute));
            let returned = async {
                while resident() + (50 << 20) > peak {
                    tokio::time::sleep(Duration::from_millis(10)).await;
                }
            };
            tokio::time::timeout(Duration::from_secs(30), returned).await.expect("the memory should be returned");
        }
    }
}
