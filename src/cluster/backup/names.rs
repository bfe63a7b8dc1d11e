//! The names of scheduled backups: `quorumscale-CLUSTER-TIME.snapshot`.

use quorumscale_state::{CLOCK_TOLERANCE, Time};
use quorumscale_util::live::Live;
use std::time::Duration;

/// The prefix of every name.
pub const PREFIX: &str = "quorumscale-";
const SUFFIX: &str = ".snapshot";
/// The number of cluster ID digits in a name. They distinguish clusters that share a directory or bucket.
pub const CLUSTER_DIGITS: usize = 8;
/// The format of the time, which sorts chronologically.
const TIME: &str = "%Y%m%dT%H%M%SZ";

/// The names of one cluster's backups.
#[derive(Clone)]
pub struct BackupNames {
    prefix: String,
    now: Option<Live<Time>>,
}

impl BackupNames {
    pub fn new(cluster_id: &str) -> Self {
        let digits: String = cluster_id.chars().take(CLUSTER_DIGITS).collect();
        Self { prefix: format!("{PREFIX}{digits}-"), now: None }
    }

    /// Ignores backups that were saved while the clock was ahead. They would otherwise count as the newest, which stops
    /// the schedule and makes rotation delete more recent ones.
    pub fn until(self, now: Live<Time>) -> Self {
        Self { now: Some(now), ..self }
    }

    pub fn prefix(&self) -> &str {
        &self.prefix
    }

    /// Returns the name for a backup that is saved at this time.
    pub fn at(&self, time: Time) -> String {
        format!("{}{}{SUFFIX}", self.prefix, timestamp(time))
    }

    /// Returns the names that are this cluster's backups, oldest first.
    pub fn select(&self, mut names: Vec<String>) -> Vec<String> {
        names.retain(|name| name.starts_with(&self.prefix) && parse(name).is_some());
        if let Some(now) = &self.now {
            let last = self.at(now.get() + CLOCK_TOLERANCE);
            names.retain(|name| *name <= last);
        }
        names.sort_unstable();
        names
    }
}

/// Returns the names that are older than the newest `keep` backups. `sorted` starts with the oldest one.
///
/// Backups within one `interval` count once. Otherwise, a few requested backups, or an hour of retried uploads, would
/// displace a week of scheduled ones.
pub fn outdated(sorted: &[String], keep: usize, interval: Duration) -> &[String] {
    // Names have a resolution of one second.
    let spacing = (interval / 10 * 9).saturating_sub(Duration::from_secs(1));
    let (mut count, mut last_counted) = (0, None);
    for (position, name) in sorted.iter().enumerate().rev() {
        if count == keep {
            return &sorted[..=position];
        }
        let Some(time) = parse(name).and_then(|(_, time)| parse_timestamp(time)) else { continue };
        if last_counted.is_none_or(|last| time + spacing <= last) {
            (count, last_counted) = (count + 1, Some(time));
        }
    }
    &[]
}

/// Formats a time as it appears in a name.
pub fn timestamp(time: Time) -> String {
    time.to_jiff().strftime(TIME).to_string()
}

/// Parses the result of [`timestamp`].
pub fn parse_timestamp(text: &str) -> Option<Time> {
    Some(Time::from_jiff(jiff::tz::Offset::UTC.to_timestamp(jiff::civil::DateTime::strptime(TIME, text).ok()?).ok()?))
}

/// Returns the cluster and the time in the name of a scheduled backup.
pub fn parse(name: &str) -> Option<(&str, &str)> {
    let (cluster, time) = name.strip_prefix(PREFIX)?.strip_suffix(SUFFIX)?.rsplit_once('-')?;
    let is_cluster = cluster.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
    let is_time = time.len() == "20260101T000000Z".len() && jiff::civil::DateTime::strptime(TIME, time).is_ok();
    (is_cluster && is_time).then_some((cluster, time))
}
