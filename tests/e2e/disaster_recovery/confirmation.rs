//! A copy of a cluster does nothing outside until it is confirmed as production.

use super::*;
use crate::webhooks::receiver::{ALLOW_LOOPBACK, Receiver};
use std::path::Path;

/// Saves a backup of a cluster with one replica, and deletes its data. Returns the command that restores it.
fn save_and_lose(cluster: &mut Cluster) -> String {
    let backup = format!("{} --key-file {}", cluster.dir().join("saved.snapshot").display(), cluster.file("key", KEY));
    cluster.cli(1, &format!("backup save {backup}"));
    cluster.kill(1);
    std::fs::remove_dir_all(cluster.replica_dir(1).join("data")).expect("the data can be removed");
    format!("backup restore {backup} --force")
}

/// Replaces a cluster that has one replica with an unconfirmed copy.
pub async fn replace_with_copy(cluster: &mut Cluster) {
    let restore = save_and_lose(cluster);
    cluster.cli(1, &restore);
    cluster.start_replica(1);
    cluster.healthy().await;
}

/// Replaces a cluster that has a webhook and a backup directory with a copy, in which a user is then created. Returns
/// the output of the restore too.
async fn restored_copy(shared: &Path, flags: &str) -> (Cluster, Receiver, String) {
    let mut cluster = Cluster::start_with(1, Settings { config: ALLOW_LOOPBACK.into(), ..Settings::default() }).await;
    let receiver = crate::webhooks::subscribe(&cluster, "--events userCreated").await;
    let directory = shared.display();
    cluster.cli(1, &format!("settings set cluster.backup.key {KEY} cluster.backup.directory {directory}"));
    let restore = save_and_lose(&mut cluster);
    std::fs::remove_dir_all(shared).expect("the old cluster's backups can be removed");

    let output = cluster.cli(1, &format!("{restore} {flags}"));
    cluster.start_replica(1);
    cluster.healthy().await;
    cluster.create_user(1, "alice");
    (cluster, receiver, output)
}

fn last_backup(cluster: &Cluster) -> Option<String> {
    Some(cluster.status(1)?["backup"]["last"]["path"].as_str()?.to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn held_back_work_starts_when_the_copy_is_confirmed() {
    let shared = tempfile::tempdir().expect("a directory");
    let (cluster, receiver, output) = restored_copy(shared.path(), "").await;
    assert!(output.contains("cluster confirm"), "--force should not confirm the copy: {output}");
    let local = eventually_some("the copy saves a backup", TIMEOUT, || last_backup(&cluster)).await;
    assert!(local.contains("data/backups"), "{local}");
    assert!(!shared.path().exists() && receiver.log().requests == 0);
    let status = cluster.cli(1, "cluster status");
    assert!(status.contains("NOT CONFIRMED") && status.contains("holds back"), "{status}");
    assert!(!cluster.cli(1, "webhooks deliveries -i 1").contains("held back"), "waiting is not a failed attempt");

    cluster.cli(1, "cluster confirm --force");
    receiver.event("userCreated").await;
    let is_shared = || last_backup(&cluster).is_some_and(|path| Path::new(&path).starts_with(shared.path()));
    eventually("a backup is saved to the shared directory", TIMEOUT, is_shared).await;
    assert!(!cluster.cli(1, "cluster status").contains("holds back"));
    assert!(cluster.cli(1, "audit list").contains("cluster.confirm"));
    eventually("the status shows the generation", TIMEOUT, || {
        cluster.cli(1, "cluster status").contains("Generation: ")
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rehearsal_reports_its_data_and_is_never_confirmed() {
    let shared = tempfile::tempdir().expect("a directory");
    let (mut cluster, receiver, output) = restored_copy(shared.path(), "--rehearse").await;
    assert!(output.contains("Rehearsal report") && output.contains("Nodes in all tailnets: 0"), "{output}");
    cluster.refuses(1, "cluster confirm --force", "is a rehearsal");

    cluster.stop(1).await;
    cluster.start_replica(1);
    cluster.healthy().await;
    assert!(cluster.cli(1, "cluster status").contains("REHEARSAL"));
    assert!(!shared.path().exists() && receiver.log().requests == 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn rehearsal_runs_next_to_production_but_never_replaces_it() {
    let machines = Machines::new().await;
    let _production = machines.set_up(1, "setup", READY).await;
    machines.ok(1, "users create alice");
    let backup = format!("{} --key-file {}", machines.file("backup", None), machines.file("key", Some(KEY)));
    machines.ok(1, &format!("backup save {backup}"));
    let rehearse = format!("setup --restore {backup} --rehearse");
    let error = machines.fails(1, &format!("{rehearse} --force"));
    assert!(error.contains("rehearse on another machine"), "{error}");

    let rehearsal = machines.set_up(2, &rehearse, "Users in all tailnets: 1").await;
    assert_eq!(machines.status(2)["rehearsal"], true);
    machines.ok(1, "users create bob");

    // The rehearsal's machine becomes a real server.
    drop(rehearsal);
    for part in ["store", "snapshots"] {
        std::fs::remove_dir_all(machines.dir(2).join("data").join(part)).expect("the data can be removed");
    }
    machines.ok(2, &format!("backup restore {backup} --force"));
    let error = machines.fails(2, &format!("{rehearse} --force"));
    assert!(error.contains("rehearse on another machine"), "{error}");
}
