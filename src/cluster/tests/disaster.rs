//! Tests backups and disaster recovery on real disks.

use crate::backup::{BackupSchedule, BackupWriter, EncryptionKey, Restore, RestoreTarget};
use crate::recover::{RecoverError, Recovery, Survivors};
use crate::tests::{TestReplicas, create, eventually, settings};
use crate::*;
use quorumscale_util::sensitive::Sensitive;
use std::io::Write;
use std::path::PathBuf;
use std::time::Duration;

async fn save(cluster: &Cluster, path: PathBuf) -> backup::Contents {
    let view = cluster.linearizable().await.unwrap();
    let mut parts = cluster.backup(view).unwrap();
    let mut writer = BackupWriter::begin(&path, encryption_key()).unwrap();
    while let Some(part) = parts.recv().await {
        writer.write_all(&part.unwrap()).unwrap();
    }
    writer.finish().unwrap()
}

fn encryption_key() -> EncryptionKey {
    EncryptionKey::Key(Sensitive::new([7; 32]))
}

/// Returns the hashes of the records that a restored cluster must have unchanged.
fn hashes(contents: &backup::Contents) -> Vec<(String, String)> {
    let own = ["clock", "server_keys", "replicas", "incarnations", "outcomes", "sessions"];
    let changed_by_restore =
        ["counters", "requests", "audit", "audit_details", "clock_history", "restoration", "copy_status", "generation"];
    let kinds =
        contents.kinds.iter().filter(|kind| !own.iter().chain(&changed_by_restore).any(|name| *name == kind.name));
    kinds.map(|kind| (kind.name.clone(), kind.hash.clone())).collect()
}

fn survivor(replicas: &TestReplicas, id: u64) -> Survivors {
    Survivors {
        id: ReplicaId(id),
        data_dir: replicas.data_dir(id),
        address: replicas.address(id),
        secret_path: replicas.secret_path(),
        previous_secret_path: None,
    }
}

/// Stops all three replicas, and deletes their data and the secret. Returns the target for the
/// restore of replica 1.
async fn lose_everything(replicas: &mut TestReplicas) -> RestoreTarget {
    for cluster in replicas.running.iter_mut().filter_map(Option::take) {
        cluster.shutdown().await;
    }
    for id in [1, 2, 3] {
        std::fs::remove_dir_all(replicas.data_dir(id)).unwrap();
    }
    std::fs::remove_file(replicas.secret_path()).unwrap();
    RestoreTarget {
        id: ReplicaId(1),
        data_dir: replicas.data_dir(1),
        address: replicas.address(1),
        secret_path: replicas.secret_path(),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_with_new_secret_keeps_server_keys() {
    let mut replicas = TestReplicas::three().await;
    for n in 0..80 {
        create(replicas.at(n % 3 + 1), &format!("user{n}")).await;
    }
    let file = replicas.dir.path().join("backup");
    let saved = save(replicas.at(2), file.clone()).await;
    create(replicas.at(1), "too-late").await;
    let noise = replicas.at(1).noise_key().unwrap();
    let old = replicas.at(1).status().await.cluster_id;

    let target = lose_everything(&mut replicas).await;
    let new = Restore::read(&file, &encryption_key(), target).unwrap().run().await.unwrap();
    assert_ne!(new, old);
    replicas.start_all(&[1]).await;
    assert_eq!(replicas.at(1).noise_key().unwrap(), noise);
    let view = replicas.at(1).linearizable().await.unwrap();
    assert!(view.users().count() == 80 && view.user_by_name("too-late").is_none());
    let again = save(replicas.at(1), replicas.dir.path().join("again")).await;
    assert_eq!(hashes(&again), hashes(&saved));
    assert!(!replicas.at(1).is_production());

    replicas.start_all(&[2, 3]).await;
    let place = replicas.replica(2).bootstrap.determine_role().await.unwrap();
    assert_eq!(
        place,
        replica::bootstrap::StartRole::Waiting,
        "the replica is in its own cluster.peers but is not a member"
    );
    for id in [2, 3] {
        replicas.at(1).add(ReplicaId(id), replicas.address(id)).await.unwrap();
        replicas.at(1).promote(ReplicaId(id)).await.unwrap();
    }
    create(replicas.at(3), "afterwards").await;
    assert_eq!(replicas.at(2).linearizable().await.unwrap().users().count(), 81);
    assert_eq!(replicas.at(3).noise_key().unwrap(), noise);
    assert!(!replicas.at(2).is_production(), "a replica that joins a copy is held back too");
    let confirm = quorumscale_state::restoration::RestorationEdit::Confirm;
    replicas.at(3).write(quorumscale_state::Command::Restoration(confirm)).await.unwrap();
    tokio::time::timeout(crate::testing::TIMEOUT, replicas.at(2).until_production()).await.unwrap();
    assert!(replicas.at(2).verify().await.unwrap().equal);
    let leader = replicas.leader_of(&[1, 2, 3]).await;
    replicas.stop(leader).await;
    let left = leader % 3 + 1;
    create(replicas.at(left), "later").await;
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_drops_old_replicas_files() {
    use quorumscale_state::{Command, FileSetting};
    let mut replicas = TestReplicas::three().await;
    for id in [1, 2] {
        let value = FileSetting { summary: id.to_string(), replaced_by: None, optional: false };
        let values = [("policy.mode".to_owned(), value)].into();
        replicas.at(1).write(Command::ReplicaUp(quorumscale_state::testing::replica(id, 1))).await.unwrap();
        replicas.at(1).write(Command::ReportFileSettings { replica: ReplicaId(id), values }).await.unwrap();
    }
    assert_eq!(replicas.at(1).view().settings_warnings().len(), 1);
    let file = replicas.dir.path().join("backup");
    save(replicas.at(1), file.clone()).await;

    let target = lose_everything(&mut replicas).await;
    Restore::read(&file, &encryption_key(), target).unwrap().run().await.unwrap();
    replicas.start_all(&[1]).await;
    assert_eq!(replicas.at(1).linearizable().await.unwrap().settings_warnings(), [""; 0]);
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn recovery_does_not_confirm_a_rehearsal() {
    use quorumscale_state::restoration::CopyStatus::{Confirmed, Rehearsal};
    let mut replicas = TestReplicas::three().await;
    let file = replicas.dir.path().join("backup");
    save(replicas.at(1), file.clone()).await;
    let target = lose_everything(&mut replicas).await;
    Restore::read(&file, &encryption_key(), target).unwrap().with_status(Rehearsal).run().await.unwrap();
    replicas.start_all(&[1]).await;
    assert_eq!(replicas.at(1).copy_status(), Rehearsal);
    replicas.stop(1).await;
    let recovery = Recovery::plan_recovery(survivor(&replicas, 1)).await.unwrap();
    assert_eq!(recovery.with_status(Confirmed).status(), Rehearsal);
}

/// Waits for a scheduled backup on a replica other than `excluded`, and returns it.
async fn backup_of_another(replicas: &TestReplicas, via: u64, excluded: u64) -> LastBackup {
    let find_backup =
        |status: &ClusterStatus| status.backup.as_ref()?.last.clone().filter(|last| last.replica != excluded);
    let status = replicas.status_when(via, |status| find_backup(status).is_some()).await;
    find_backup(&status).unwrap_or_else(|| panic!("no backup: {status:#?}"))
}

#[tokio::test(flavor = "multi_thread")]
async fn scheduled_backups_survive_replica_loss() {
    let mut replicas = TestReplicas::new(3, 3);
    let key_path = replicas.dir.path().join("backup.key");
    std::fs::write(&key_path, "07".repeat(32) + "\n").unwrap();
    let start = async |id: u64| {
        let schedule = BackupSchedule {
            interval: Duration::from_secs(20),
            directory: Some(replicas.dir.path().join(format!("backups{id}"))),
            s3: None,
            keep: 2,
            key: crate::backup::KeySource::File(key_path.clone()),
        };
        replicas.try_start(Options { backup: Some(schedule), ..replicas.options(id) }).await.unwrap()
    };
    let started = futures::future::join_all([1, 2, 3].map(start)).await;
    replicas.running = started.into_iter().map(Some).collect();
    create(replicas.at(1), "alice").await;
    let noise = replicas.at(1).noise_key().unwrap();
    let leader = replicas.leader_of(&[1, 2, 3]).await;

    let first = backup_of_another(&replicas, leader, leader).await;
    assert!(
        std::path::Path::new(&first.path).starts_with(replicas.dir.path().join(format!("backups{}", first.replica)))
    );
    create(replicas.at(leader), "bob").await;
    replicas.stop(first.replica).await;
    let second = backup_of_another(&replicas, leader, first.replica).await;
    let files =
        |id: u64| std::fs::read_dir(replicas.dir.path().join(format!("backups{id}"))).map_or(0, Iterator::count);
    assert_eq!(files(6 - first.replica - second.replica), 0, "only one replica saves backups at a time");

    let target = lose_everything(&mut replicas).await;
    let key = EncryptionKey::from_file(&key_path).unwrap();
    Restore::read(std::path::Path::new(&second.path), &key, target).unwrap().run().await.unwrap();
    replicas.start_all(&[1]).await;
    let view = replicas.at(1).linearizable().await.unwrap();
    assert!(view.user_by_name("alice").is_some() && view.user_by_name("bob").is_some());
    assert_eq!(replicas.at(1).noise_key().unwrap(), noise);
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn recovery_keeps_acknowledged_writes() {
    let mut replicas = TestReplicas::new(5, 3);
    replicas.start_all(&[1, 2, 3]).await;
    for n in 0..120 {
        create(replicas.at(n % 3 + 1), &format!("user{n}")).await;
    }
    let noise = replicas.at(1).noise_key().unwrap();
    let error = Recovery::plan_recovery(survivor(&replicas, 1)).await.err().unwrap();
    assert!(matches!(error, RecoverError::InUse { .. }), "{error}");
    let everything = |replicas: &TestReplicas| replicas.at(1).view().users().count() == 120;
    eventually("replica 1 has all users", || everything(&replicas)).await;

    replicas.stop(1).await;
    let plan = Recovery::plan_recovery(survivor(&replicas, 1)).await.unwrap();
    let refused = plan.run().await.err().unwrap().to_string();
    assert!(refused.contains("there is a quorum: replicas 2 (") && refused.contains("starting replica 1"), "{refused}");
    replicas.stop(2).await;
    let one = Recovery::plan_recovery(survivor(&replicas, 1)).await.unwrap().plan().refusal().unwrap();
    assert!(one.contains("replica 3 (") && one.contains("is responding"), "replicas 1 and 3 form a quorum: {one}");
    replicas.stop(3).await;

    let recovering = Recovery::plan_recovery(survivor(&replicas, 1)).await.unwrap();
    assert_eq!(recovering.plan().refusal(), None, "{:?}", recovering.plan());
    let (cluster, copy) = recovering.run().await.unwrap();
    assert!(copy.join("store").exists());
    replicas.start_all(&[1]).await;
    let status = replicas.at(1).status().await;
    assert!(status.warnings.iter().any(|warning| warning.contains("cluster confirm")), "{:?}", status.warnings);
    assert_eq!((status.cluster_id, status.members.len()), (cluster, 1));
    assert_eq!(replicas.at(1).linearizable().await.unwrap().users().count(), 120);
    assert_eq!(replicas.at(1).noise_key().unwrap(), noise);

    let error = replicas.at(1).add(ReplicaId(2), replicas.address(2)).await.unwrap_err().to_string();
    let second = Recovery::plan_recovery(survivor(&replicas, 3)).await.err().unwrap().to_string();
    assert!(second.contains("replica 1 recovered cluster") && second.contains("may have newer data"), "{second}");
    assert!(error.contains("ID 2 belonged to a replica that was removed"), "{error}");
    replicas.start_all(&[4, 5]).await;
    for id in [4, 5] {
        replicas.at(1).add(ReplicaId(id), replicas.address(id)).await.unwrap();
        replicas.at(1).promote(ReplicaId(id)).await.unwrap();
    }
    create(replicas.at(5), "afterwards").await;
    assert_eq!(replicas.at(4).linearizable().await.unwrap().users().count(), 121);
    assert!(replicas.at(4).verify().await.unwrap().equal);
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn secret_rotates_under_write_load() {
    let mut replicas = TestReplicas::three().await;
    create(replicas.at(1), "alice").await;
    let refused = replicas.at(1).rotate_secret().await.unwrap_err().to_string();
    assert!(refused.contains("replica 1 has only one secret"), "{refused}");
    let (old, new) = (replicas.secret_path(), replicas.dir.path().join("new-secret"));
    std::fs::write(&new, "5".repeat(64)).unwrap();

    let both = |replicas: &TestReplicas, id| Options {
        secret_path: new.clone(),
        previous_secret_path: Some(old.clone()),
        ..replicas.options(id)
    };
    let restart = async |replicas: &mut TestReplicas, id: u64, options: Options| {
        replicas.stop(id).await;
        let cluster = replicas.try_start(options).await.unwrap();
        replicas.running[usize::try_from(id).unwrap() - 1] = Some(cluster);
        create(replicas.at(id % 3 + 1), &format!("user{id}-{}", replicas.at(id).incarnation())).await;
    };
    for id in [1, 2] {
        let options = both(&replicas, id);
        restart(&mut replicas, id, options).await;
    }
    let refused = replicas.at(1).rotate_secret().await.unwrap_err().to_string();
    assert!(refused.contains("replica 3 accepts"), "{refused}");
    let options = both(&replicas, 3);
    restart(&mut replicas, 3, options).await;

    let before = replicas.at(1).status().await;
    let rotation = replicas.at(2).rotate_secret().await.unwrap();
    assert_eq!(rotation.pending, [0; 0]);
    let after = replicas.status_when(1, |status| status.members.iter().all(|m| m.secret == rotation.secret)).await;
    assert!(before.members.iter().all(|m| m.secret != rotation.secret), "{before:?}");
    assert!(after.members.iter().all(|m| m.secret == rotation.secret), "{after:?}");
    assert!(after.warnings.iter().any(|w| w.contains("remove cluster.previous_secret_path")), "{after:?}");
    for id in [1, 2, 3] {
        let options = Options { secret_path: new.clone(), ..replicas.options(id) };
        restart(&mut replicas, id, options).await;
    }
    create(replicas.at(3), "bob").await;
    replicas.stop(2).await;
    let error = replicas.try_start(replicas.options(2)).await.err().unwrap().to_string();
    assert!(error.contains("cannot decrypt the cluster's keys"), "the old secret is rejected: {error}");
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn autopilot_removes_replaced_dead_replica() {
    let mut replicas = TestReplicas::new(4, 3);
    let options = |replicas: &TestReplicas, id| Options {
        autopilot: Autopilot {
            cleanup_dead_servers: true,
            dead_server_last_contact_threshold: Duration::from_secs(2),
            ..Autopilot::default()
        },
        ..replicas.options(id)
    };
    let started = [1, 2, 3, 4].map(|id| replicas.try_start(options(&replicas, id)));
    let started = futures::future::join_all(started).await;
    replicas.running = started.into_iter().map(|cluster| Some(cluster.unwrap())).collect();
    create(replicas.at(1), "alice").await;
    let leader = replicas.leader_of(&[1, 2, 3]).await;
    let dead = leader % 3 + 1;
    replicas.stop(dead).await;
    tokio::time::sleep(Duration::from_secs(6)).await;
    let members = |status: ClusterStatus| status.members.iter().map(|member| member.id).collect::<Vec<_>>();
    assert!(members(replicas.at(leader).status().await).contains(&dead), "two voters would tolerate no failure");

    replicas.at(leader).add(ReplicaId(4), replicas.address(4)).await.unwrap();
    replicas.at(leader).promote(ReplicaId(4)).await.unwrap();
    let started_at = std::time::Instant::now();
    while members(replicas.at(leader).status().await).contains(&dead) {
        assert!(started_at.elapsed() < Duration::from_secs(60), "the dead replica is removed");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    assert_eq!(members(replicas.at(leader).status().await).len(), 3);
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn autopilot_follows_its_settings() {
    let cluster = Cluster::in_memory(settings());
    let rules = Autopilot { dead_server_last_contact_threshold: Duration::from_secs(1), ..Autopilot::default() };
    cluster.add_silent(ReplicaId(2));
    eventually("the learner is a member", || cluster.peer_addresses().len() == 2).await;
    assert!(cluster.is_majority(&[ReplicaId(1)]) && !cluster.is_majority(&[ReplicaId(2)]), "only voters count");
    cluster.set_autopilot(Autopilot { cleanup_dead_servers: true, ..rules });
    eventually("the dead learner is removed", || cluster.peer_addresses().len() == 1).await;

    cluster.set_autopilot(rules);
    // The removal must be committed before the next change of members.
    create(&cluster, "alice").await;
    cluster.add_silent(ReplicaId(3));
    tokio::time::sleep(Duration::from_secs(4)).await;
    assert_eq!(cluster.peer_addresses().len(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_voter_cannot_be_removed() {
    let mut replicas = TestReplicas::new(1, 1);
    replicas.start_all(&[1]).await;
    let error = replicas.at(1).remove(ReplicaId(1)).await.unwrap_err().to_string();
    assert!(error.contains("only voter"), "{error}");
    create(replicas.at(1), "alice").await;
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn wiped_first_replica_does_not_bootstrap() {
    let mut replicas = TestReplicas::new(1, 1);
    let options = |replicas: &TestReplicas| Options { initial_state: InitialState::Existing, ..replicas.options(1) };
    let new_cluster = replicas.data_dir(1).join(NEW_CLUSTER);
    std::fs::create_dir_all(replicas.data_dir(1)).unwrap();
    std::fs::write(&new_cluster, "").unwrap();
    replicas.running = vec![Some(replicas.try_start(options(&replicas)).await.unwrap())];
    create(replicas.at(1), "alice").await;
    assert!(!new_cluster.exists(), "the marker allows only one bootstrap");
    replicas.stop(1).await;
    replicas.running = vec![Some(replicas.try_start(options(&replicas)).await.unwrap())];
    assert_eq!(replicas.at(1).linearizable().await.unwrap().users().count(), 1);
    replicas.stop(1).await;

    std::fs::remove_dir_all(replicas.data_dir(1)).unwrap();
    let error = replicas.try_start(options(&replicas)).await.err().expect("startup should fail").to_string();
    assert!(error.contains("replica 1 has lost its data") && error.contains("backup restore"), "{error}");
}
