//! Reads the CPU time and memory usage of processes from `/proc`.

use super::report::Usage;
use std::collections::{BTreeMap, HashSet};
use std::fs;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

/// Linux reports CPU time in hundredths of a second on every architecture.
const TICKS: f64 = 100.0;

/// The resources that each process has used so far, by PID.
#[derive(Clone, Debug, Default)]
pub(super) struct ProcessUsage(BTreeMap<u32, Sample>);

#[derive(Clone, Copy, Debug)]
struct Sample {
    cpu_s: f64,
    rss_mib: f64,
    heap_mib: f64,
}

impl ProcessUsage {
    /// Reads the resource usage of the given processes, skipping any that do not exist.
    pub fn by(pids: &[u32]) -> Self {
        Self(pids.iter().filter_map(|pid| Some((*pid, sample(*pid)?))).collect())
    }

    /// Returns the total usage of all processes, or `None` if none of them exist.
    pub fn usage(&self) -> Option<Usage> {
        let sum = |part: fn(&Sample) -> f64| self.0.values().map(part).sum();
        (!self.0.is_empty()).then(|| Usage { cpu_s: sum(|sample| sample.cpu_s), rss_mib: sum(|sample| sample.rss_mib) })
    }

    /// Returns the processes' resident memory without their code, of which a varying amount is mapped.
    pub fn heap_mib(&self) -> Option<f64> {
        self.0.values().map(|sample| sample.heap_mib).reduce(|a, b| a + b)
    }

    /// Returns the seconds of CPU time that the processes in `self` have used since `before`.
    pub fn cpu_since(&self, before: &Self) -> Option<f64> {
        let since =
            |(pid, sample): (&u32, &Sample)| sample.cpu_s - before.0.get(pid).map_or(0.0, |before| before.cpu_s);
        (!self.0.is_empty()).then(|| self.0.iter().map(since).sum())
    }
}

/// Reads one process's CPU time in seconds and resident memory in MiB.
fn sample(pid: u32) -> Option<Sample> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // The process name is in parentheses, and may contain any characters, including spaces and
    // parentheses.
    let fields: Vec<&str> = stat.rsplit_once(')')?.1.split_whitespace().collect();
    let ticks = |at: usize| fields.get(at)?.parse::<f64>().ok();
    let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let mib = |name: &str| {
        let kib = status.lines().find_map(|line| line.strip_prefix(name))?.split_whitespace().next()?;
        Some(kib.parse::<f64>().ok()? / 1024.0)
    };
    let rss_mib = mib("VmRSS:")?;
    Some(Sample { cpu_s: (ticks(11)? + ticks(12)?) / TICKS, rss_mib, heap_mib: mib("RssAnon:").unwrap_or(rss_mib) })
}

impl super::Server {
    /// Returns the local processes that listen on these servers' addresses. Only finds processes whose open files this
    /// user can read.
    pub fn processes(servers: &[Self]) -> Vec<u32> {
        let sockets: HashSet<String> = ["tcp", "tcp6"]
            .iter()
            .filter_map(|table| fs::read_to_string(format!("/proc/net/{table}")).ok())
            .flat_map(|table| table.lines().skip(1).filter_map(|line| listener(line, servers)).collect::<Vec<_>>())
            .collect();
        let mut pids: Vec<u32> = fs::read_dir("/proc")
            .into_iter()
            .flatten()
            .filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok())
            .filter(|pid| *pid != std::process::id() && holds(*pid, &sockets))
            .collect();
        pids.sort_unstable();
        pids
    }
}

/// Returns the `/proc/PID/fd` link target of a listening socket, if it is bound to one of the servers' addresses.
fn listener(line: &str, servers: &[super::Server]) -> Option<String> {
    let fields: Vec<&str> = line.split_whitespace().collect();
    let address = address(fields.get(1)?)?;
    let is_bound = |server: &super::Server| {
        let wanted = server.address();
        wanted.port() == address.port() && (wanted.ip() == address.ip() || address.ip().is_unspecified())
    };
    let listens = *fields.get(3)? == "0A" && servers.iter().any(is_bound);
    listens.then(|| fields.get(9).map(|inode| format!("socket:[{inode}]"))).flatten()
}

/// Parses an address in the kernel's notation: `0100007F:1F90` is 127.0.0.1:8080. The address
/// consists of 32-bit words in the machine's byte order.
fn address(text: &str) -> Option<SocketAddr> {
    let (ip, port) = text.split_once(':')?;
    let words = hex::decode(ip).ok()?;
    let bytes: Vec<u8> = words.as_chunks().0.iter().flat_map(|word| u32::from_be_bytes(*word).to_ne_bytes()).collect();
    let ip: IpAddr = match bytes.len() {
        4 => Ipv4Addr::from(<[u8; 4]>::try_from(bytes).ok()?).into(),
        _ => Ipv6Addr::from(<[u8; 16]>::try_from(bytes).ok()?).to_canonical(),
    };
    Some((ip, u16::from_str_radix(port, 16).ok()?).into())
}

fn holds(pid: u32, sockets: &HashSet<String>) -> bool {
    let files = fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten();
    let mut links = files.filter_map(|file| fs::read_link(file.ok()?.path()).ok());
    links.any(|link| link.to_str().is_some_and(|link| sockets.contains(link)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn current_process_has_nonzero_usage() {
        let used = ProcessUsage::by(&[std::process::id(), u32::MAX]);
        assert!(used.usage().unwrap().rss_mib > 1.0, "{used:?}");
        assert_eq!(ProcessUsage::by(&[u32::MAX]).usage(), None);
    }

    #[test]
    fn cpu_time_counts_only_live_processes() {
        let used = |list: &[(u32, f64)]| {
            ProcessUsage(
                list.iter().map(|(pid, cpu_s)| (*pid, Sample { cpu_s: *cpu_s, rss_mib: 1.0, heap_mib: 1.0 })).collect(),
            )
        };
        let before = used(&[(1, 5.0), (2, 7.0)]);
        assert_eq!(used(&[(2, 8.0), (3, 0.5)]).cpu_since(&before), Some(1.5));
        assert_eq!(used(&[]).cpu_since(&before), None);
    }

    #[cfg(target_endian = "little")]
    #[test]
    fn parses_kernel_address_notation() {
        assert_eq!(address("0100007F:1F90"), Some("127.0.0.1:8080".parse().unwrap()));
        let mapped = "0000000000000000FFFF00000100007F:0050";
        assert_eq!(address(mapped), Some("127.0.0.1:80".parse().unwrap()));
        assert_eq!(address("nonsense"), None);
    }
}
