//! After a power failure, a reverted replica and a lagging one form a majority that lacks an acknowledged revocation.

use crate::support::{Cluster, Settings, eventually};
use jiff::Timestamp;
use std::collections::BTreeSet;
use std::process::Command;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(60);
/// The only replica that has the revocation.
const INTACT: u64 = 1;
const REVERTED: u64 = 2;
const LAGGING: u64 = 3;

/// A backup directory that all replicas share, and its key.
struct Archive(tempfile::TempDir);

impl Archive {
    fn path(&self, name: &str) -> String {
        self.0.path().join(name).display().to_string()
    }

    async fn enable(&self, cluster: &Cluster) {
        let (directory, key) = (self.path("backups"), "5a17".repeat(16));
        std::fs::create_dir(&directory).unwrap();
        std::fs::write(self.path("key"), &key).unwrap();
        let schedule = "cluster.backup.interval 1m cluster.backup.keep 2";
        let settings = format!("cluster.backup.directory {directory} cluster.backup.key {key} {schedule}");
        cluster.cli(INTACT, &format!("settings set {settings}"));
        eventually("every replica has started a chain", TIMEOUT, || self.files("base-").len() >= 3).await;
    }

    fn files(&self, prefix: &str) -> BTreeSet<String> {
        let directories = ["backups", "backups/changes"].map(|name| std::fs::read_dir(self.path(name)));
        let entries = directories.into_iter().flatten().flatten().flatten();
        let names = entries.map(|entry| entry.file_name().to_string_lossy().into_owned());
        names.filter(|name| name.starts_with(prefix)).collect()
    }

    /// Waits until a restore has the deletion of "leaver", or lacks it.
    async fn restores(&self, cluster: &Cluster, until: Option<Timestamp>, has_deletion: bool) {
        let (directory, key, until) = (self.path("backups"), self.path("key"), until.map(|time| time.to_string()));
        let mut arguments = vec!["cluster", "snapshot", "inspect", directory.as_str(), "--key-file", key.as_str()];
        arguments.extend(until.iter().flat_map(|until| ["--until", until.as_str()]));
        eventually(&format!("a restore until {until:?} has the deletion: {has_deletion}"), TIMEOUT, || {
            let output = cluster.run(INTACT, &arguments);
            output.status.success() && String::from_utf8_lossy(&output.stdout).contains("trash") == has_deletion
        })
        .await;
    }
}

/// Deletes the user "leaver", cuts the power, and reverts a disk. Returns the cluster with all replicas stopped.
async fn after_power_failure(archive: Option<&Archive>) -> Cluster {
    let cluster_config = "  snapshot_every: 40\n  keep_log: 10\n".into();
    let mut cluster = Cluster::start_with(3, Settings { cluster_config, ..Settings::default() }).await;
    let leaver = cluster.create_user(INTACT, "leaver");
    if let Some(archive) = archive {
        archive.enable(&cluster).await;
    }
    let (data, image) = (cluster.replica_dir(REVERTED).join("data"), cluster.replica_dir(REVERTED).join("image"));
    cluster.stop(REVERTED).await;
    assert!(Command::new("cp").arg("-a").args([&data, &image]).status().unwrap().success());
    cluster.start_replica(REVERTED);
    cluster.healthy().await;
    cluster.stop(LAGGING).await;
    cluster.healthy().await;
    cluster.cli(INTACT, &format!("users destroy -i {leaver} --force"));
    // This write syncs the record that the deletion is committed.
    cluster.create_user(INTACT, "before");
    if let Some(archive) = archive {
        archive.restores(&cluster, None, true).await;
        // The same goes for the rest of the archived segment.
        cluster.create_user(INTACT, "synced");
    }
    cluster.kill(INTACT);
    cluster.kill(REVERTED);
    std::fs::remove_dir_all(&data).unwrap();
    std::fs::rename(image, data).unwrap();
    cluster
}

/// Returns a cluster whose majority has accepted writes before the intact replica returned.
async fn diverged(extra_writes: usize) -> Cluster {
    let mut cluster = after_power_failure(None).await;
    continue_without_intact(&mut cluster, extra_writes).await;
    return_intact(&mut cluster).await;
    cluster
}

async fn continue_without_intact(cluster: &mut Cluster, extra_writes: usize) {
    cluster.start_replica(REVERTED);
    cluster.start_replica(LAGGING);
    cluster.healthy().await;
    cluster.create_user(REVERTED, "after");
    for number in 0..extra_writes {
        cluster.create_user(REVERTED, &format!("user{number}"));
    }
}

async fn return_intact(cluster: &mut Cluster) {
    cluster.start_replica(INTACT);
    for text in [
        "NO WRITES",
        "1 possible revocation (user.delete",
        "discard those of replicas 2, 3, stop this replica, run \"cluster recover\"",
        "replica 2: its log has diverged from that of replica 1",
        "replica 3: its log has diverged from that of replica 1",
        "discard those of replica 1, run \"cluster remove 1\"",
    ] {
        cluster.status_contains(REVERTED, text, true).await;
    }
    cluster.refuses(LAGGING, "users create refused", "the replicas have diverged");
    cluster.status_contains(INTACT, "OUTSIDE: replica 1 is not serving clients, because the replicas have", true).await;
    assert!(!cluster.passes_health_check(INTACT));
}

/// Returns the users of this test that a replica has.
fn users(cluster: &Cluster, id: u64) -> Vec<&'static str> {
    let list = cluster.cli(id, "users list -o json");
    let names = ["leaver", "before", "after", "refused"].into_iter();
    names.filter(|name| list.contains(&format!("\"{name}\""))).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn recovery_keeps_the_revocation() {
    // The majority purges its log, so Raft would send a snapshot.
    let mut cluster = diverged(60).await;
    cluster.stop(INTACT).await;
    cluster.cli(INTACT, "cluster recover --force --production");
    cluster.start_replica(INTACT);
    for id in [REVERTED, LAGGING] {
        assert!(cluster.wait_for_failure(id).await.contains("replaced by a recovered one"));
    }
    cluster.healthy().await;
    cluster.create_user(INTACT, "later");
    assert_eq!(users(&cluster, INTACT), ["before"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_copy_of_a_write_is_not_repaired_away() {
    let mut cluster = diverged(0).await;
    crate::corruption::until_repairable(&cluster, INTACT).await;
    cluster.stop(INTACT).await;
    let data = cluster.replica_dir(INTACT).join("data");
    // The database no longer opens, so only the checkpoint shows which entries it has.
    std::fs::write(data.join("store/CURRENT"), "MANIFEST-999999\n").unwrap();
    cluster.start_replica(INTACT);
    let log = cluster.wait_for_failure(INTACT).await;
    assert!(log.contains("it may hold the only copy of acknowledged changes"), "{log}");
    assert!(data.join("store").exists() && !data.join("corrupt").exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_stay_stopped_until_the_minority_is_removed() {
    let mut cluster = diverged(0).await;
    (1..=3).for_each(|id| cluster.kill(id));
    cluster.start_replica(REVERTED);
    cluster.start_replica(LAGGING);
    cluster.status_contains(REVERTED, "NO WRITES", true).await;
    cluster.refuses(REVERTED, "users create refused", "the replicas have diverged");

    cluster.remove(REVERTED, INTACT);
    cluster.create_user(LAGGING, "later");
    cluster.status_contains(REVERTED, "diverged", false).await;
    cluster.healthy().await;
    assert_eq!(users(&cluster, LAGGING), ["leaver", "after"]);
    assert!(cluster.cli(REVERTED, "audit list --action replica.remove").contains("replica 1"));
    let resolutions = cluster.replica_dir(REVERTED).join("data/backups/resolutions");
    eventually("the archive records the choice", TIMEOUT, || resolutions.exists()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn backups_pause_and_then_leave_out_the_removed_side() {
    let archive = Archive(tempfile::tempdir().unwrap());
    let mut cluster = after_power_failure(Some(&archive)).await;
    let failed_at = Some(Timestamp::now());
    continue_without_intact(&mut cluster, 0).await;
    return_intact(&mut cluster).await;

    // A backup may have been running. After that, the test waits until the next one is overdue.
    tokio::time::sleep(Duration::from_secs(3)).await;
    let full_copies = || (archive.files("quorumscale-"), archive.files("base-"));
    let (before, segments) = (full_copies(), archive.files("segment-"));
    tokio::time::sleep(Duration::from_secs(65)).await;
    assert_eq!(full_copies(), before);
    assert!(archive.files("segment-").is_superset(&segments));
    archive.restores(&cluster, failed_at, true).await;

    cluster.remove(REVERTED, INTACT);
    archive.restores(&cluster, failed_at, false).await;
    archive.restores(&cluster, None, false).await;
    eventually("backups resume", TIMEOUT, || full_copies().0 != before.0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_leaves_out_the_side_that_a_recovery_discarded() {
    let archive = Archive(tempfile::tempdir().unwrap());
    let mut cluster = after_power_failure(Some(&archive)).await;
    continue_without_intact(&mut cluster, 20).await;
    archive.restores(&cluster, None, false).await;
    let before_choice = Some(Timestamp::now());
    return_intact(&mut cluster).await;

    cluster.stop(INTACT).await;
    cluster.cli(INTACT, "cluster recover --force --production");
    cluster.start_replica(INTACT);
    for id in [REVERTED, LAGGING] {
        cluster.wait_for_failure(id).await;
    }
    archive.restores(&cluster, before_choice, true).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_lost_if_the_intact_replica_starts_first() {
    let mut cluster = after_power_failure(None).await;
    cluster.start_replica(INTACT);
    eventually("the intact replica responds", TIMEOUT, || !cluster.status_text(INTACT).is_empty()).await;
    cluster.start_replica(REVERTED);
    cluster.start_replica(LAGGING);
    cluster.healthy().await;
    cluster.create_user(LAGGING, "after");
    assert_eq!(users(&cluster, REVERTED), ["before", "after"]);
}
