//! Releases the memory that only startup needed.
//!
//! Startup touches most of the executable, but a running replica uses a small part of it. The rest stays in the page
//! cache, where the kernel can reclaim it first, and is mapped again if it is needed.

use std::ops::Range;
use std::time::Duration;

/// How long after the listeners open startup is considered complete. By then, a healthy cluster has a leader.
const DELAY: Duration = Duration::from_secs(10);

/// Waits for startup to complete, and then releases its memory.
pub async fn release() {
    tokio::time::sleep(DELAY).await;
    crate::allocator::give_back();
    unmap_executable();
}

#[allow(unsafe_code)]
fn unmap_executable() {
    let (Ok(maps), Ok(path)) = (std::fs::read_to_string("/proc/self/smaps"), std::env::current_exe()) else { return };
    for range in unmodified_mappings(&maps, &path.to_string_lossy()) {
        // SAFETY: the range is read-only and matches the file, so the next access maps the same bytes again.
        unsafe { libc::madvise(std::ptr::without_provenance_mut(range.start), range.len(), libc::MADV_DONTNEED) };
    }
}

/// Returns the read-only mappings of a file, except those that the loader or a debugger has written to.
fn unmodified_mappings(smaps: &str, path: &str) -> Vec<Range<usize>> {
    let lines: Vec<&str> = smaps.lines().collect();
    let unmodified = |mapping: &[&str]| {
        let (range, flags) = mapping.first()?.strip_suffix(path)?.split_once(' ')?;
        let is_zero = |name| mapping.iter().any(|line| line.split_whitespace().eq([name, "0", "kB"]));
        let (start, end) = range.split_once('-')?;
        let range = usize::from_str_radix(start, 16).ok()?..usize::from_str_radix(end, 16).ok()?;
        (flags.starts_with("r-") && is_zero("Anonymous:") && is_zero("Swap:")).then_some(range)
    };
    lines.split(|line| line.starts_with("VmFlags:")).filter_map(unmodified).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selects_only_unmodified_read_only_mappings() {
        let mappings = [
            ("1000-2000 r--p", "/opt/my vpn/server", 0, 0),
            ("2000-a000 r-xp", "/opt/my vpn/server", 0, 0),
            ("a000-b000 r--p", "/opt/my vpn/server", 4, 0),
            ("b000-c000 r--p", "/opt/my vpn/server", 0, 4),
            ("c000-d000 rw-p", "/opt/my vpn/server", 0, 0),
            ("d000-e000 r-xp", "/usr/lib/libc.so.6", 0, 0),
            ("e000-f000 r-xp", "", 0, 0),
        ];
        let smaps = mappings.map(|(head, path, anonymous, swap)| {
            format!("{head} 00000000 fe:00 7   {path}\nAnonymous:   {anonymous} kB\nSwap:   {swap} kB\nVmFlags: rd\n")
        });
        assert_eq!(unmodified_mappings(&smaps.concat(), "/opt/my vpn/server"), [0x1000..0x2000, 0x2000..0xa000]);
    }

    #[test]
    fn finds_this_programs_code() {
        unmap_executable();
        let smaps = std::fs::read_to_string("/proc/self/smaps").unwrap();
        let mappings = unmodified_mappings(&smaps, std::env::current_exe().unwrap().to_str().unwrap());
        assert!(mappings.iter().any(|range| range.contains(&(unmap_executable as *const ()).addr())), "{smaps}");
    }
}
