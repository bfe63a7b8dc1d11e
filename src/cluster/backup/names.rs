//! The names of scheduled backups: `quorumscale-CLUSTER-TIME.snapshot`.

use quorumscale_state::Time;

/// The prefix of every name.
pub const PREFIX: &str = "quorumscale-";
const SUFFIX: &str = ".snapshot";
/// The number of cluster ID digits in a name. They distinguish clusters that share a directory or bucket.
const CLUSTER_DIGITS: usize = 8;
/// The format of the time, which sorts chronologically.
const TIME: &str = "%Y%m%dT%H%M%SZ";

/// The names of one cluster's backups.
#[derive(Clone)]
pub struct BackupNames {
    prefix: String,
}

impl BackupNames {
    pub fn new(cluster_id: &str) -> Self {
        let digits: String = cluster_id.chars().take(CLUSTER_DIGITS).collect();
        Self { prefix: format!("{PREFIX}{digits}-") }
    }

    pub fn prefix(&self) -> &str {
        &self.prefix
    }

    /// Returns the name for a backup that is saved at this time.
    pub fn at(&self, time: Time) -> String {
        format!("{}{}{SUFFIX}", self.prefix, time.to_jiff().strftime(TIME))
    }

    /// Returns the names that are this cluster's backups, oldest first.
    pub fn select(&self, mut names: Vec<String>) -> Vec<String> {
        names.retain(|name| name.starts_with(&self.prefix) && parse(name).is_some());
        names.sort_unstable();
        names
    }
}

/// Returns the cluster and the time in the name of a scheduled backup.
pub fn parse(name: &str) -> Option<(&str, &str)> {
    let (cluster, time) = name.strip_prefix(PREFIX)?.strip_suffix(SUFFIX)?.rsplit_once('-')?;
    let is_cluster = cluster.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
    let is_time = time.len() == "20260101T000000Z".len() && jiff::civil::DateTime::strptime(TIME, time).is_ok();
    (is_cluster && is_time).then_some((cluster, time))
}
