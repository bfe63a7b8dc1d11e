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

    #[tokio::test]
    async fn free_memory_is_returned_to_the_os() {
        // Resident memory belongs to the whole process, so the test runs again in one that has no other tests and in
        // which the allocator's timer doesn't return the memory first.
        const PURGE_DELAY: &str = "MIMALLOC_PURGE_DELAY";
        if std::env::var_os(PURGE_DELAY).is_none() {
            let test = std::thread::current().name().unwrap().to_owned();
            let mut child = std::process::Command::new(std::env::current_exe().unwrap());
            let output = child.args(["--exact", &test]).env(PURGE_DELAY, "600000").output().unwrap();
            let report = String::from_utf8_lossy(&output.stdout);
            assert!(report.contains("ok. 1 passed"), "{report}");
            return;
        }
        // Use small allocations, because the allocator retains them for some time after they are freed.
        let mut pieces: Vec<Vec<u8>> = (0..100_000).map(|_| vec![1; 1000]).collect();
        let _last = pieces.pop();
        drop(pieces);
        let text = page().await;
        let sizes: Vec<f64> = text.split_ascii_whitespace().filter_map(|word| word.parse().ok()).collect();
        let [before, now] = sizes[..] else { panic!("{text}") };
        assert!(now < before - 50.0, "{text}");
    }
}
