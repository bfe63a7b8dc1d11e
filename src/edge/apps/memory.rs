//! Fits the limit on open requests and on connections to the replica's memory, so that blocked transfers can't get it killed.

use quorumscale_config::FunnelLimits;
use std::path::Path;

/// About twice the buffers of a request that is blocked in both directions, which leaves room for as many connections,
/// and for the rest of the replica.
const BYTES_PER_REQUEST: u64 = 2 << 20;

/// Lowers the total to what the memory of the host and of this process's control groups allows.
pub fn fit_to_memory(limits: FunnelLimits) -> FunnelLimits {
    let requests = max_requests(host_memory(), |path| std::fs::read_to_string(path).ok());
    FunnelLimits { total: limits.total.min(requests.unwrap_or(usize::MAX)), ..limits }
}

/// Returns the host's memory in bytes. The packaged systemd unit hides `/proc/meminfo`.
#[cfg(target_os = "linux")]
fn host_memory() -> Option<u64> {
    let info = rustix::system::sysinfo();
    u64::try_from(u128::from(info.totalram) * u128::from(info.mem_unit)).ok()
}

#[cfg(not(target_os = "linux"))]
fn host_memory() -> Option<u64> {
    None
}

fn max_requests(host: Option<u64>, read: impl Fn(&Path) -> Option<String>) -> Option<usize> {
    let groups = read(Path::new("/proc/self/cgroup")).unwrap_or_default();
    let group = groups.lines().find_map(|line| line.strip_prefix("0::/")).unwrap_or_default();
    let root = Path::new("/sys/fs/cgroup");
    let files = Path::new(group).ancestors().map(|group| root.join(group).join("memory.max"));
    // A container with cgroup v1 has its own group at the root.
    let files = files.chain([root.join("memory/memory.limit_in_bytes")]);
    let bytes = files.filter_map(|file| read(&file)?.trim().parse::<u64>().ok()).chain(host).min()?;
    usize::try_from(bytes / BYTES_PER_REQUEST).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn smallest_memory_limit_applies() {
        let files = [
            ("/proc/self/cgroup", "0::/system.slice/quorumscale.service\n"),
            ("/sys/fs/cgroup/system.slice/quorumscale.service/memory.max", "max\n"),
            ("/sys/fs/cgroup/system.slice/memory.max", "1073741824\n"),
            ("/sys/fs/cgroup/memory.max", "536870912\n"),
            ("/sys/fs/cgroup/memory/memory.limit_in_bytes", "268435456\n"),
        ];
        for (count, expected) in [(0, 2048), (2, 2048), (3, 512), (4, 256), (5, 128)] {
            let read = |path: &Path| {
                files[..count].iter().find(|file| Path::new(file.0) == path).map(|file| file.1.to_owned())
            };
            assert_eq!(max_requests(Some(4 << 30), read), Some(expected), "{count} files");
        }
    }
}
