//! Samples the resources of each replica, and detects leaks.
//!
//! Caches and bounded logs fill up during the first third of the samples. After that, faults and compactions cause
//! peaks, but only a leak raises the minimum. The minimum of the last third is therefore compared with that of the second.

use crate::support::Cluster;
use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

const MIB: u64 = 1 << 20;
/// Two for each third, so that a single peak is never a minimum.
const MIN_SAMPLES: usize = 6;

#[derive(Clone, Copy)]
struct Resource {
    name: &'static str,
    /// The divisor for printing.
    unit: u64,
    /// The largest growth that is not a leak.
    allowance: u64,
}

const RESOURCES: [Resource; 5] = [
    Resource { name: "memory (MiB)", unit: MIB, allowance: 32 * MIB },
    Resource { name: "file descriptors", unit: 1, allowance: 24 },
    Resource { name: "threads", unit: 1, allowance: 8 },
    Resource { name: "disk (MiB)", unit: MIB, allowance: 48 * MIB },
    // The store lets its write-ahead log reach 128 MiB, which would hide a leak in the other files.
    Resource { name: "write-ahead log (MiB)", unit: MIB, allowance: 144 * MIB },
];

/// The position of the file descriptors. They move between replicas with the clients, so only their sum shows a leak.
const DESCRIPTORS: usize = 1;

#[derive(Clone, Copy)]
struct Sample {
    at: Duration,
    /// In the order of [`RESOURCES`].
    values: [u64; RESOURCES.len()],
}

#[derive(Default)]
pub struct Growth {
    samples: BTreeMap<u64, Vec<Sample>>,
    processes: BTreeMap<u64, u32>,
}

impl Growth {
    /// Samples every replica. Fails if one has restarted since the last call, which would hide its leaks.
    pub fn sample(&mut self, cluster: &mut Cluster, replicas: u64, at: Duration) -> Result<(), String> {
        let mut result = Ok(());
        for id in 1..=replicas {
            let pid = cluster.pid(id);
            let values = measure(pid, &cluster.replica_dir(id).join("data"));
            self.samples.entry(id).or_default().extend(values.map(|values| Sample { at, values }));
            if self.processes.insert(id, pid).is_some_and(|previous| previous != pid) || values.is_none() {
                result = Err(format!("replica {id} exited"));
            }
        }
        result
    }

    /// Returns true if there are enough samples to detect a leak.
    pub fn is_conclusive(&self) -> bool {
        self.samples.values().map(Vec::len).min().is_some_and(|count| count >= MIN_SAMPLES)
    }

    /// Formats the newest sample of each replica.
    pub fn summary(&self) -> String {
        let describe = |(index, resource): (usize, &Resource)| {
            let newest = self.samples.values().filter_map(|samples| samples.last());
            let values: Vec<_> = newest.map(|sample| (sample.values[index] / resource.unit).to_string()).collect();
            format!("{} {}", resource.name, values.join("/"))
        };
        RESOURCES.iter().enumerate().map(describe).collect::<Vec<_>>().join(", ")
    }

    pub fn print(&self) {
        println!("\nminimum in each third of the time without restarts");
        let columns = ["replica", "first", "second", "last", "peak", "per hour"];
        println!("{:<24}{}", "resource", columns.map(|name| format!("{name:>10}")).concat());
        for Trend { resource, replica, minima, peak, per_hour } in self.trends() {
            let [first, second, last] = minima;
            let cells = [first, second, last, peak].map(|value| format!("{:>10}", value / resource.unit)).concat();
            println!("{:<24}{replica:>10}{cells}{:>+10.1}", resource.name, per_hour / resource.unit as f64);
        }
    }

    /// Describes each leak.
    pub fn findings(&self) -> Vec<String> {
        if !self.is_conclusive() {
            return vec![format!(
                "inconclusive run: it needs time for at least {MIN_SAMPLES} faults, so raise SECONDS"
            )];
        }
        let describe = |Trend { resource, replica, minima: [_, second, last], .. }: Trend| {
            let Resource { name, unit, allowance } = resource;
            (last > second + allowance)
                .then(|| format!("leak (replica: {replica}): {name} grew from {} to {}", second / unit, last / unit))
        };
        self.trends().into_iter().filter_map(describe).collect()
    }

    /// Adds up the samples that were taken at the same time.
    fn sums(&self) -> Vec<Sample> {
        let mut sums = BTreeMap::<Duration, Sample>::new();
        for Sample { at, values } in self.samples.values().flatten() {
            let sum = sums.entry(*at).or_insert(Sample { at: *at, values: [0; RESOURCES.len()] });
            sum.values.iter_mut().zip(values).for_each(|(sum, value)| *sum += value);
        }
        sums.into_values().collect()
    }

    fn trends(&self) -> Vec<Trend> {
        let mut trends = Vec::new();
        for (index, resource) in RESOURCES.into_iter().enumerate() {
            let series = match index {
                DESCRIPTORS => vec![("all".to_owned(), self.sums())],
                _ => self.samples.iter().map(|(id, samples)| (id.to_string(), samples.clone())).collect(),
            };
            for (replica, samples) in series.into_iter().filter(|(_, samples)| samples.len() >= MIN_SAMPLES) {
                let thirds = [0, 1, 2].map(|n| &samples[n * samples.len() / 3..(n + 1) * samples.len() / 3]);
                let minima = thirds.map(|third| third.iter().map(|sample| sample.values[index]).min().unwrap_or(0));
                let hours = (thirds[2][0].at - thirds[1][0].at).as_secs_f64() / 3600.0;
                trends.push(Trend {
                    resource,
                    replica,
                    minima,
                    peak: samples.iter().map(|sample| sample.values[index]).max().unwrap_or(0),
                    per_hour: (minima[2] as f64 - minima[1] as f64) / hours,
                });
            }
        }
        trends
    }
}

/// The use of one resource by one replica.
struct Trend {
    resource: Resource,
    replica: String,
    minima: [u64; 3],
    peak: u64,
    per_hour: f64,
}

/// Returns `None` if the process has exited.
fn measure(pid: u32, data: &Path) -> Option<[u64; RESOURCES.len()]> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let field = |name: &str| -> Option<u64> {
        status.lines().find_map(|line| line.strip_prefix(name))?.split_whitespace().next()?.parse().ok()
    };
    // Leaked pages are the first to be swapped out. Mapped files are not counted, since the kernel can drop them.
    let memory = (field("RssAnon:")? + field("VmSwap:").unwrap_or(0)) << 10;
    let descriptors = std::fs::read_dir(format!("/proc/{pid}/fd")).ok()?.count() as u64;
    let (disk, wal) = sizes(data);
    Some([memory, descriptors, field("Threads:")?, disk, wal])
}

/// Returns the size of a directory without the write-ahead log, and the size of that log.
fn sizes(dir: &Path) -> (u64, u64) {
    let size = |entry: std::fs::DirEntry| match entry.metadata() {
        Ok(metadata) if metadata.is_dir() => sizes(&entry.path()),
        Ok(metadata) if dir.ends_with("store") && entry.path().extension() == Some("log".as_ref()) => {
            (0, metadata.len())
        }
        Ok(metadata) => (metadata.len(), 0),
        // A compaction has just deleted the file.
        Err(_) => (0, 0),
    };
    let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
    entries.map(size).fold((0, 0), |total, size| (total.0 + size.0, total.1 + size.1))
}

/// Verifies that a leak is detected, and that a warm-up and peaks are not mistaken for one.
pub fn self_test() {
    let findings = |replicas: &[&[u64]]| {
        let sample = |(n, count): (u64, &u64)| Sample { at: Duration::from_secs(n), values: [0, *count, 0, 0, 0] };
        let samples = (1..).zip(replicas).map(|(id, counts)| (id, (0..).zip(*counts).map(sample).collect())).collect();
        Growth { samples, ..Growth::default() }.findings()
    };
    let (rising, falling) = ([50, 70, 90, 110, 130, 150], [150, 130, 110, 90, 70, 50]);
    assert_eq!(findings(&[&rising, &[50; 6]]), ["leak (replica: all): file descriptors grew from 140 to 180"]);
    assert!(findings(&[&rising, &falling]).is_empty(), "clients that move are not a leak");
    assert!(findings(&[&[10, 50, 90, 300, 95, 400]]).is_empty());
    assert!(findings(&[&[50, 50]])[0].starts_with("inconclusive"));
}
