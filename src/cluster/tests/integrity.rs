//! Tests diverged replicas, faulty disks and memory, and other host problems.

use super::*;
use crate::feed::InjectedFault;
use crate::repair::pretend_recent_repair;
use quorumscale_state::Time;
use std::sync::atomic::Ordering::Relaxed;

impl TestReplicas {
    /// Sets the clock of a replica.
    pub fn set_clock(&self, id: u64, time: Time) {
        self.replica(id).clocks.offset.store(time.0 - Time::now().0, Relaxed);
    }

    /// Makes this replica apply the next matching command wrongly.
    pub fn inject_fault(&self, id: u64, fault: InjectedFault) {
        *self.replica(id).node.feed().injected_fault.lock().unwrap() = Some(fault);
    }

    /// Waits until these replicas have applied the creation of a user.
    pub async fn have(&self, ids: &[u64], name: &str) {
        eventually("all replicas have applied the write", || {
            ids.iter().all(|id| self.at(*id).view().user_by_name(name).is_some())
        })
        .await;
    }

    async fn fatal_error_of(&self, id: u64) -> String {
        eventually(&format!("replica {id} stops"), || self.replica(id).health.fatal_error().is_some()).await;
        self.replica(id).health.fatal_error().unwrap().to_owned()
    }

    fn others(&self, id: u64) -> Vec<u64> {
        (1..=self.voters).filter(|other| *other != id).collect()
    }
}

/// Waits until a write is rejected with a reason that contains `part`, and returns the reason.
async fn refused(cluster: &Cluster, part: &str) -> String {
    let started_at = Instant::now();
    for n in 0.. {
        match cluster.write(user(&format!("refused{n}"))).await {
            Err(WriteError::Unavailable(Unavailable::Refused(reason))) if reason.contains(part) => return reason,
            _ => assert!(started_at.elapsed() < TIMEOUT, "writes are still accepted"),
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    unreachable!()
}

#[tokio::test(flavor = "multi_thread")]
async fn diverged_replica_stays_down_after_a_recent_repair() {
    let mut replicas = TestReplicas::three().await;
    create(replicas.at(1), "alice").await;
    replicas.have(&[1, 2, 3], "alice").await;
    let leader = replicas.leader_of(&[1, 2, 3]).await;
    let wrong = replicas.others(leader)[0];
    let right = replicas.others(leader)[1];
    replicas.inject_fault(wrong, InjectedFault::Apply("bobby".into()));
    create(replicas.at(right), "bob").await;
    let fatal_error = replicas.fatal_error_of(wrong).await;
    assert!(fatal_error.contains("users differed from the majority's"), "{fatal_error}");
    let named = |id: u64| replicas.replica(id).integrity.wrong().contains_key(&ReplicaId(wrong));
    eventually("the other replicas report the divergence", || named(leader) && named(right)).await;
    let status = replicas.at(right).status().await;
    let problems = &status.members[usize::try_from(wrong).unwrap() - 1].problems;
    assert!(problems.iter().any(|p| p.kind == ProblemKind::Differs && p.text.contains("users")), "{status:?}");
    create(replicas.at(right), "carol").await;

    replicas.stop(wrong).await;
    pretend_recent_repair(&replicas.data_dir(wrong));
    for _ in 0..2 {
        let error = replicas.try_start(replicas.options(wrong)).await.err().unwrap().to_string();
        assert!(error.contains("can no longer be used") && error.contains("users"), "{error}");
        assert!(error.contains("cluster remove"), "{error}");
    }
    create(replicas.at(leader), "dave").await;
    let status = replicas.at(right).status().await;
    assert!(
        status.warnings.iter().any(|w| w.contains("users differ from the other replicas")),
        "the replica should still be reported: {status:?}"
    );
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn diverged_replica_is_repaired_at_its_next_start() {
    let mut replicas = TestReplicas::three().await;
    replicas.announce().await;
    create(replicas.at(1), "alice").await;
    replicas.have(&[1, 2, 3], "alice").await;
    let checkpoint = replicas.data_dir(3).join("store/checkpoint.json");
    eventually("the replica can be repaired", || checkpoint.exists()).await;
    replicas.inject_fault(3, InjectedFault::Apply("bobby".into()));
    create(replicas.at(1), "bob").await;
    replicas.fatal_error_of(3).await;
    replicas.stop(3).await;

    replicas.start_all(&[3]).await;
    let successor = replicas.at(3).id();
    assert_ne!(successor, ReplicaId(3));
    let voters = [ReplicaId(1), ReplicaId(2), successor];
    eventually("the successor votes", || replicas.replica(1).node.voters().into_iter().eq(voters)).await;
    replicas.have(&[3], "bob").await;
    assert!(replicas.at(3).view().user_by_name("bobby").is_none());
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn diverged_leader_stops() {
    let replicas = TestReplicas::three().await;
    let leader = replicas.leader_of(&[1, 2, 3]).await;
    replicas.inject_fault(leader, InjectedFault::Apply("bobby".into()));
    create(replicas.at(leader), "bob").await;
    let fatal_error = replicas.fatal_error_of(leader).await;
    assert!(fatal_error.contains("users"), "{fatal_error}");
    assert!(replicas.others(leader).iter().all(|id| replicas.replica(*id).health.fatal_error().is_none()));
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn no_majority_halts_writes_but_not_reads() {
    let mut replicas = TestReplicas::three().await;
    create(replicas.at(1), "alice").await;
    replicas.have(&[1, 2, 3], "alice").await;
    replicas.inject_fault(2, InjectedFault::Apply("bobby".into()));
    replicas.inject_fault(3, InjectedFault::Apply("bobbi".into()));
    create(replicas.at(1), "bob").await;
    for id in [1, 2, 3] {
        let reason = refused(replicas.at(id), "no version has a majority").await;
        assert!(
            reason.contains("replica 2 in") && reason.contains("users") && reason.contains("cluster remove"),
            "{reason}"
        );
        assert!(replicas.at(id).linearizable().await.unwrap().user_by_name("alice").is_some(), "reads still work");
    }
    let status = replicas.at(1).status().await;
    assert!(status.writes_refused.is_some() && !status.revocations_accepted && status.has_quorum, "{status:?}");

    for id in [1, 2, 3] {
        assert!(replicas.replica(id).health.fatal_error().is_none(), "no replica exits without a majority");
        replicas.stop(id).await;
    }
    replicas.start_all(&[1, 2, 3]).await;
    let leader = replicas.leader_of(&[1, 2, 3]).await;
    refused(replicas.at(leader), "no version has a majority").await;

    replicas.at(1).remove(ReplicaId(2)).await.unwrap();
    replicas.at(1).remove(ReplicaId(3)).await.unwrap();
    create(replicas.at(1), "carol").await;
    assert!(replicas.at(1).status().await.writes_refused.is_none());
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn memory_corruption_leaves_disk_intact() {
    let mut replicas = TestReplicas::three().await;
    create(replicas.at(1), "alice").await;
    replicas.have(&[1, 2, 3], "alice").await;
    let hash = replicas.at(1).view().hash();
    replicas.replica(2).scrubber.scrub().await;
    assert!(replicas.replica(2).health.fatal_error().is_none(), "the data is still intact");
    replicas.inject_fault(2, InjectedFault::Memory);
    replicas.at(1).write(Command::Tick).await.unwrap();
    eventually("the fault is applied", || {
        replicas.at(2).view().user_by_name("alice").is_none_or(|u| u.name != "alice")
    })
    .await;
    replicas.replica(2).scrubber.scrub().await;
    let fatal_error = replicas.fatal_error_of(2).await;
    assert!(fatal_error.contains("memory") && fatal_error.contains("kind users"), "{fatal_error}");
    replicas.stop(2).await;
    replicas.start_all(&[2]).await;
    let view = replicas.at(2).linearizable().await.unwrap();
    assert_eq!(view.user_by_name("alice").unwrap().name, "alice");
    let equal = || replicas.at(2).view().hash() == replicas.at(1).view().hash();
    eventually("the replica matches the others", equal).await;
    assert_ne!(replicas.at(1).view().hash(), hash, "the tick moved the clock");
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn disk_corruption_fails_scrub_and_restarts() {
    let mut replicas = TestReplicas::three().await;
    create(replicas.at(1), "alice").await;
    replicas.have(&[2], "alice").await;
    replicas.replica(2).scrubber.record_checker().corrupt_a_user();
    replicas.replica(2).scrubber.scrub().await;
    let fatal_error = replicas.fatal_error_of(2).await;
    assert!(fatal_error.contains("records of kind users on disk differ from those that were written"), "{fatal_error}");
    replicas.stop(2).await;
    pretend_recent_repair(&replicas.data_dir(2));
    for _ in 0..2 {
        let error = replicas.try_start(replicas.options(2)).await.err().unwrap().to_string();
        assert!(error.contains("records of kind users") && error.contains("cluster remove"), "{error}");
    }
    create(replicas.at(1), "bob").await;
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn corrupt_applied_position_is_fatal() {
    let mut replicas = TestReplicas::three().await;
    create(replicas.at(1), "alice").await;
    replicas.have(&[1, 2, 3], "alice").await;
    let leader = replicas.leader_of(&[1, 2, 3]).await;
    let damaged = replicas.others(leader)[0];
    replicas.replica(damaged).scrubber.scrub().await;
    assert!(replicas.replica(damaged).health.fatal_error().is_none(), "the data is still intact");
    let mut record = replicas.replica(damaged).scrubber.record_checker().stored_applied();
    record[1] ^= 1;
    replicas.replica(damaged).scrubber.record_checker().damage_applied(record);
    create(replicas.at(leader), "carol").await;
    replicas.have(&[damaged], "carol").await;
    replicas.replica(damaged).scrubber.scrub().await;
    let fatal_error = replicas.fatal_error_of(damaged).await;
    assert!(fatal_error.contains("the applied index record is damaged"), "{fatal_error}");
    replicas.stop(damaged).await;
    pretend_recent_repair(&replicas.data_dir(damaged));
    for _ in 0..2 {
        let error = replicas.try_start(replicas.options(damaged)).await.err().unwrap().to_string();
        assert!(error.contains("the applied index record is damaged"), "{error}");
        assert!(error.contains("cluster remove"), "{error}");
    }
    create(replicas.at(leader), "bob").await;
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn scrub_detects_stale_applied_position() {
    let replicas = TestReplicas::three().await;
    create(replicas.at(1), "alice").await;
    replicas.have(&[1, 2, 3], "alice").await;
    let earlier = replicas.replica(2).scrubber.record_checker().stored_applied();
    create(replicas.at(1), "bob").await;
    replicas.have(&[2], "bob").await;
    replicas.replica(2).scrubber.scrub().await;
    assert!(replicas.replica(2).health.fatal_error().is_none(), "the data is still intact");
    // Simulates a write that the disk confirmed but did not store: the record is intact, but old.
    replicas.replica(2).scrubber.record_checker().damage_applied(earlier);
    replicas.replica(2).scrubber.scrub().await;
    let fatal_error = replicas.fatal_error_of(2).await;
    assert!(fatal_error.contains("the applied index record is at log entry"), "{fatal_error}");
    replicas.stop_all().await;
}

fn corrupt_snapshot(file: &crate::store::SnapshotFile) {
    let mut bytes = std::fs::read(file.path()).unwrap();
    let at = bytes.len() - 40;
    bytes[at] ^= 1;
    // Changes the existing file, so that the open file descriptor reads the changed byte, too.
    let open = std::fs::OpenOptions::new().write(true).open(file.path()).unwrap();
    std::os::unix::fs::FileExt::write_all_at(&open, &bytes[at..=at], at as u64).unwrap();
    assert!(file.check().is_err());
}

#[tokio::test(flavor = "multi_thread")]
async fn scrub_rebuilds_corrupt_snapshot() {
    let replicas = TestReplicas::three().await;
    create(replicas.at(1), "alice").await;
    replicas.have(&[2], "alice").await;
    let replica = replicas.replica(2);
    replica.node.raft().trigger().snapshot().await.unwrap();
    eventually("there is a snapshot", || replica.snapshots.files().current().is_some()).await;
    for _ in 0..2 {
        let file = replica.snapshots.files().current().unwrap();
        replica.scrubber.check_snapshot().await;
        assert_eq!(replica.snapshots.files().current().unwrap().path(), file.path(), "a valid snapshot is kept");
        corrupt_snapshot(&file);
        replica.scrubber.check_snapshot().await;
        // Nothing was written since, so the new snapshot is a different file for the same log
        // entry.
        eventually("the snapshot is rebuilt", || replica.snapshots.files().current().unwrap().check().is_ok()).await;
        let on_disk = crate::store::SnapshotFile::open(replica.snapshots.files().current().unwrap().path());
        assert!(on_disk.unwrap().check().is_ok(), "the file on disk is valid too");
    }
    assert!(replica.health.fatal_error().is_none());
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn failed_transfer_rebuilds_corrupt_snapshot() {
    let mut replicas = TestReplicas::three_with(|options| options.scrub_interval = Duration::ZERO).await;
    replicas.stop(3).await;
    let leader = replicas.leader_of(&[1, 2]).await;
    for n in 0..150 {
        create(replicas.at(leader), &format!("user{n}")).await;
    }
    replicas.have(&[1, 2], "user149").await;
    // Either replica may be the leader when the third one returns.
    let mut corrupted = Vec::new();
    for id in [1, 2] {
        let (replica, every) = (replicas.replica(id), replicas.options(id).snapshot_every);
        eventually("the log is purged, and no snapshot is due", || {
            let metrics = replica.node.metrics();
            let [purged, snapshot, applied] =
                [metrics.purged, metrics.snapshot, metrics.last_applied].map(|at| at.map_or(0, |at| at.index));
            purged > every && applied < snapshot + every
        })
        .await;
        let file = replica.snapshots.files().current().unwrap();
        corrupt_snapshot(&file);
        corrupted.push((id, file));
    }
    replicas.start_all(&[3]).await;
    replicas.have(&[3], "user149").await;
    assert!(corrupted.iter().any(|(id, file)| !replicas.replica(*id).snapshots.files().is_current(file)));
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn catching_up_is_not_divergence() {
    let mut replicas = TestReplicas::three().await;
    let leader = replicas.leader_of(&[1, 2, 3]).await;
    let away = replicas.others(leader)[0];
    replicas.stop(away).await;
    // Enough entries for the beginning of the log to be purged.
    for n in 0..150 {
        create(replicas.at(leader), &format!("user{n}")).await;
    }
    replicas.start_all(&[away]).await;
    for n in 150..200 {
        create(replicas.at(away), &format!("user{n}")).await;
    }
    let compared = || {
        let index = *replicas.at(leader).replica.node.feed().applied().borrow();
        [1, 2, 3].iter().all(|id| replicas.at(*id).replica.node.feed().state_hash_at(index).is_some())
    };
    eventually("all replicas have applied the same index", compared).await;
    tokio::time::sleep(replicas.options(1).compare_every * 3).await;
    for id in [1, 2, 3] {
        let integrity = &replicas.replica(id).integrity;
        assert!(
            replicas.replica(id).health.fatal_error().is_none()
                && integrity.wrong().is_empty()
                && integrity.halted().is_none()
        );
    }
    replicas.stop_all().await;
}

fn has_problem(status: &ClusterStatus, id: u64) -> bool {
    status.members.iter().any(|member| member.id == id && !member.problems.is_empty())
}

#[tokio::test(flavor = "multi_thread")]
async fn low_disk_leader_steps_down_and_recovers() {
    let replicas = TestReplicas::three().await;
    create(replicas.at(1), "alice").await;
    let leader = replicas.leader_of(&[1, 2, 3]).await;
    let inject = |id: u64, free: u64| replicas.replica(id).health.space().injected.store(free, Relaxed);
    [1, 2, 3].iter().for_each(|id| inject(*id, 1 << 30));
    inject(leader, 5 << 20);
    let others = replicas.others(leader);
    let next = replicas.leader_of(&others).await;
    create(replicas.at(leader), "bob").await;
    let status = replicas.status_when(next, |status| has_problem(status, leader)).await;
    let problems = &status.members[usize::try_from(leader).unwrap() - 1].problems;
    assert!(problems.iter().any(|p| p.kind == ProblemKind::DiskLow && p.text.contains("5 MiB")), "{status:?}");
    assert!(status.writes_refused.is_none());

    [1, 2, 3].iter().for_each(|id| inject(*id, 5 << 20));
    let reason = refused(replicas.at(leader), "cluster.disk_reserve").await;
    assert!(reason.contains("5 MiB left") && reason.contains("free up disk space"), "{reason}");
    assert!(replicas.at(leader).linearizable().await.unwrap().user_by_name("bob").is_some(), "reads still work");
    assert!(replicas.at(leader).status().await.writes_refused.is_some());

    for (free, expected) in [(5 << 20, false), (10 << 20, true)] {
        [1, 2, 3].iter().for_each(|id| inject(*id, free));
        let matches = |it: &ClusterStatus| it.writes_refused.is_some() && it.revocations_accepted == expected;
        let status = replicas.status_when(leader, matches).await;
        assert!(matches(&status), "{status:?}");
        let written = replicas.at(leader).write(Command::Tick).await;
        assert_eq!(written.is_ok(), expected, "a tick is as urgent as a revocation: {written:?}");
    }

    [1, 2, 3].iter().for_each(|id| inject(*id, 1 << 30));
    create(replicas.at(leader), "carol").await;
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_data_dir_is_fatal_unless_only_voter() {
    let mut replicas = TestReplicas::three().await;
    // The directory is moved and not deleted, so that the databases can be closed.
    let elsewhere = replicas.dir.path().join("elsewhere");
    std::fs::rename(replicas.data_dir(3), &elsewhere).unwrap();
    let fatal_error = replicas.fatal_error_of(3).await;
    assert!(fatal_error.contains("the data directory is missing") && fatal_error.contains("node3"), "{fatal_error}");
    std::fs::rename(&elsewhere, replicas.data_dir(3)).unwrap();
    for id in [1, 2, 3] {
        replicas.stop(id).await;
    }

    let mut replicas = TestReplicas::new(1, 1);
    replicas.start_all(&[1]).await;
    create(replicas.at(1), "alice").await;
    let elsewhere = replicas.dir.path().join("elsewhere");
    std::fs::rename(replicas.data_dir(1), &elsewhere).unwrap();
    eventually("the missing directory is detected", || replicas.replica(1).health.space().is_low()).await;
    let reason = refused(replicas.at(1), "data directory is missing").await;
    assert!(reason.contains("backup save"), "{reason}");
    assert!(replicas.at(1).linearizable().await.unwrap().user_by_name("alice").is_some(), "the data is still readable");
    assert_eq!(replicas.replica(1).health.fatal_error(), None);
    std::fs::rename(&elsewhere, replicas.data_dir(1)).unwrap();
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn slow_disk_leader_steps_down() {
    let replicas = TestReplicas::three().await;
    create(replicas.at(1), "alice").await;
    let leader = replicas.leader_of(&[1, 2, 3]).await;
    let slow = replicas.replica(leader).health.syncs().clone();
    slow.inject(Duration::from_millis(700));
    let next = replicas.leader_of(&replicas.others(leader)).await;
    let status = replicas.status_when(next, |status| has_problem(status, leader)).await;
    let problems = &status.members[usize::try_from(leader).unwrap() - 1].problems;
    assert!(problems.iter().any(|p| p.kind == ProblemKind::DiskSlow && p.text.contains("700 ms")), "{status:?}");
    create(replicas.at(leader), "bob").await;
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leader_clock_jump_is_bounded() {
    const HOUR: i64 = 3_600_000;
    let replicas = TestReplicas::three().await;
    create(replicas.at(1), "alice").await;
    let leader = replicas.leader_of(&[1, 2, 3]).await;
    let has_clocks = || replicas.others(leader).iter().all(|id| replicas.replica(leader).clocks.knows(ReplicaId(*id)));
    eventually("the leader has its peers' clock readings", has_clocks).await;
    for (n, jump) in [HOUR, -HOUR].into_iter().enumerate() {
        replicas.replica(leader).clocks.offset.store(jump, Relaxed);
        let before = replicas.at(leader).view().clock();
        create(replicas.at(leader), &format!("user{n}")).await;
        let clock = replicas.at(leader).view().clock();
        let offset = (clock.0 - Time::now().0).abs();
        assert!(offset < 30_000, "expected at most 5 s, but the clock is off by {offset} ms after a jump of {jump} ms");
        assert!(clock >= before, "the clock never moves backward");
        let status = replicas.status_when(replicas.others(leader)[0], |status| has_problem(status, leader)).await;
        let problems = &status.members[usize::try_from(leader).unwrap() - 1].problems;
        assert!(problems.iter().any(|p| p.kind == ProblemKind::ClockOff), "{status:?}");
    }
    replicas.replica(leader).clocks.offset.store(0, Relaxed);
    let is_healthy = |status: &ClusterStatus| status.members.iter().all(|member| member.problems.is_empty());
    assert!(is_healthy(&replicas.status_when(leader, is_healthy).await));
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn foreign_data_error_names_both_clusters() {
    let mut replicas = TestReplicas::new(4, 3);
    replicas.start_all(&[1, 2, 3]).await;
    create(replicas.at(1), "alice").await;
    replicas.stop(3).await;
    // Another cluster with the same secret, whose only replica also has ID 3 but a different address.
    let mut other = replicas.options(3);
    other.data_dir = replicas.dir.path().join("other");
    other.peers = vec![(ReplicaId(3), replicas.address(4))];
    (other.listen_addr, other.advertise_addr) = (Some(replicas.address(4).parse().unwrap()), replicas.address(4));
    let foreign = replicas.try_start(other.clone()).await.unwrap();
    let theirs = foreign.status().await.cluster_id;
    foreign.shutdown().await;
    let ours = replicas.at(1).status().await.cluster_id;
    assert_ne!(ours, theirs);
    let misplaced = Options { data_dir: other.data_dir, ..replicas.options(3) };
    let error = replicas.try_start(misplaced).await.err().unwrap().to_string();
    assert!(error.contains(&ours) && error.contains(&theirs) && error.contains("other"), "{error}");
    assert!(error.contains("keep both data directories"), "{error}");
    create(replicas.at(1), "bob").await;
    assert_eq!(replicas.at(2).linearizable().await.unwrap().users().count(), 2, "no data was replicated");
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn clone_of_running_replica_exits() {
    let mut replicas = TestReplicas::new(4, 3);
    replicas.start_all(&[1, 2, 3]).await;
    replicas.stop(3).await;
    let copy = replicas.dir.path().join("copy");
    let copied = std::process::Command::new("cp").arg("-r").args([&replicas.data_dir(3), &copy]).status();
    assert!(copied.unwrap().success());
    replicas.start_all(&[3]).await;

    // The fourth address represents another host.
    let elsewhere = Options {
        data_dir: copy,
        listen_addr: Some(replicas.address(4).parse().unwrap()),
        advertise_addr: replicas.address(4),
        ..replicas.options(3)
    };
    replicas.running[3] = Some(replicas.try_start(elsewhere).await.unwrap());
    let fatal_error = replicas.fatal_error_of(4).await;
    assert!(fatal_error.contains(&format!("replica 3 is already running at {}", replicas.address(3))), "{fatal_error}");
    assert_eq!(replicas.replica(1).node.address(ReplicaId(3)), Some(replicas.address(3)));
    create(replicas.at(3), "alice").await;
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn wiped_added_member_is_not_refilled() {
    let mut replicas = TestReplicas::new(4, 3);
    replicas.start_all(&[1, 2, 3, 4]).await;
    replicas.at(1).add(ReplicaId(4), replicas.address(4)).await.unwrap();
    let up = record(4, replicas.at(4).incarnation(), "test", quorumscale_state::COMMAND_FORMAT);
    replicas.at(4).write(up).await.unwrap();
    replicas.stop(4).await;
    std::fs::remove_dir_all(replicas.data_dir(4)).unwrap();
    replicas.start_all(&[4]).await;
    let fatal_error = replicas.fatal_error_of(4).await;
    assert!(fatal_error.contains("lost its data") && fatal_error.contains("cluster remove 4"), "{fatal_error}");
    assert_eq!(*replicas.at(4).replica.node.feed().applied().borrow(), 0, "no data was replicated");
    replicas.stop_all().await;
}
