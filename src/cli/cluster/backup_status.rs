//! Formats the status of backups and restores.

use crate::cli::relative_time;
use quorumscale_api::types::ClusterAnswer;
use quorumscale_cluster::BackupStatus;
use quorumscale_cluster::archive::ArchiveStatus;
use quorumscale_config::duration::display_prometheus;
use std::time::Duration;

/// Returns the lines about the archive and about stranded clients.
pub(super) fn recovery(answer: &ClusterAnswer, program: &str) -> String {
    let ago = |time: Option<&str>| relative_time::short(time, jiff::Timestamp::now());
    let archive = answer.archive.iter().map(|ArchiveStatus { recoverable_time: time, verified_time, .. }| {
        let verified =
            verified_time.as_ref().map_or("not verified yet".into(), |at| format!("verified {}", ago(Some(at))));
        format!("Recoverable until: {time} ({}), archive {verified}\n", ago(Some(time)))
    });
    let stranded = Some(answer.stranded).filter(|count| *count > 0).map(|count| {
        format!("\nClients that must log in again after the restore: {count} (see \"{program} nodes stranded\")\n")
    });
    archive.chain(stranded).collect()
}

/// Returns the next step toward backups that survive the loss of all replicas.
pub(super) fn advice(backup: &BackupStatus, program: &str) -> String {
    if backup.uses_cluster_secret {
        format!(
            "Backup key: not saved yet. Create one with \"{program} generate secret\", keep it away from the replicas, \
             and set cluster.backup.key\n"
        )
    } else if backup.is_local_only {
        "Backups are only on the replicas. To save them elsewhere, set cluster.backup.s3.url or cluster.backup.directory\n"
            .into()
    } else {
        String::new()
    }
}

pub(super) fn last_backup(backup: &BackupStatus) -> String {
    let Some(last) = &backup.last else {
        return match backup.failures.is_empty() {
            true => "Last backup: none found on the replicas that respond".into(),
            false => "Last backup: unknown while backups fail; earlier ones may still exist".into(),
        };
    };
    // Round longer ages to minutes.
    let unit = if last.age_seconds < 3600 { 1 } else { 60 };
    let age = display_prometheus(Duration::from_secs(last.age_seconds / unit * unit));
    match last.path.starts_with("s3://") {
        true => format!("Last backup: {age} ago, in {}", last.path),
        false => format!("Last backup: {age} ago, on replica {} in {}", last.replica, last.path),
    }
}
