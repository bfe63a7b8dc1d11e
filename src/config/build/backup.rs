//! `cluster.backup`: scheduled backups.

use crate::cluster::backup::BackupSchedule;
use crate::config::duration;
use crate::config::reader::Reader;
use std::time::Duration;

/// Each backup is everything that the cluster holds.
const MIN_BACKUP_INTERVAL: Duration = Duration::from_secs(60);

/// `None`: `directory` is not set. What is wrong with the other keys is told even then.
pub(super) fn backup(reader: &mut Reader) -> Option<BackupSchedule> {
    const DIRECTORY: &str = "cluster.backup.directory";
    const KEY: &str = "cluster.backup.key_path";
    const INTERVAL: &str = "cluster.backup.interval";
    const KEEP: &str = "cluster.backup.keep";
    let (directory, key_path) = (reader.path(DIRECTORY), reader.path(KEY));
    let interval = reader.duration(INTERVAL).unwrap_or(Duration::from_secs(24 * 3600));
    if interval < MIN_BACKUP_INTERVAL {
        reader.problem(INTERVAL, &duration::display(interval), "must be at least 1m, such as 24h");
    }
    let keep = reader.parsed(KEEP, "must be a number from 1 on").unwrap_or(7);
    if keep == 0 {
        reader.problem(KEEP, "0", "must be a number from 1 on");
    }
    let Some(directory) = directory else {
        if key_path.is_some() || reader.is_set(INTERVAL) || reader.is_set(KEEP) {
            reader.warn(format!("cluster.backup has no effect: {DIRECTORY} is not set, so no backups are saved"));
        }
        return None;
    };
    let Some(key_path) = key_path else {
        let why = "must be set when cluster.backup.directory is: \"generate secret\" makes a key; keep a copy of it \
                   where neither the replicas nor their backups are";
        reader.problem(KEY, "", why);
        return None;
    };
    if !key_path.exists() {
        reader.warn(format!(
            "{KEY} {:?} is not there, and without it no backup is saved: \"generate secret\" makes one",
            key_path.display().to_string()
        ));
    }
    Some(BackupSchedule { interval, directory, keep, key_path })
}
