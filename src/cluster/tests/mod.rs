//! Tests with several replicas in one process, with real sockets, TLS and disks.

mod disaster;
mod fuzz;
pub(crate) mod golden;
mod handover;
mod integrity;
mod refused_start;
mod request_ids;

use super::*;
pub use crate::testing::{TIMEOUT, TestReplicas, create, eventually, record, settings, user};
use quorumscale_state::Refused;
use quorumscale_state::testing::replica;
use std::time::{Duration, Instant};

impl TestReplicas {
    pub(crate) fn replica(&self, id: u64) -> &Arc<Replica> {
        &self.at(id).replica
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn single_replica_survives_restart() {
    let mut replicas = TestReplicas::new(1, 1);
    replicas.start_all(&[1]).await;
    assert!(*replicas.at(1).quorum().borrow(), "a single replica has a quorum after startup");
    create(replicas.at(1), "alice").await;
    let (noise, derived) = (replicas.at(1).noise_key().unwrap(), replicas.at(1).derive("cookie", b"1"));
    let hash = replicas.at(1).linearizable().await.unwrap().hash();
    replicas.stop(1).await;
    replicas.start_all(&[1]).await;
    let view = replicas.at(1).linearizable().await.unwrap();
    assert!(view.user_by_name("alice").is_some());
    assert_eq!(view.hash(), hash);
    assert_eq!(replicas.at(1).noise_key().unwrap(), noise);
    assert_eq!(replicas.at(1).derive("cookie", b"1"), derived);
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn idle_single_replica_keeps_quorum() {
    let mut replicas = TestReplicas::new(1, 1);
    replicas.start_all(&[1]).await;
    let cluster = replicas.at(1);
    let mut quorum = cluster.quorum();
    let lost = tokio::time::timeout(peer_monitor::TIMEOUT + Duration::from_secs(2), quorum.wait_for(|quorum| !quorum));
    assert!(lost.await.is_err(), "a single replica never loses its quorum");
    let status = cluster.status().await;
    assert!(status.has_quorum && status.members[0].role == "leader", "{status:?}");
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_are_visible_to_linearizable_reads() {
    let replicas = TestReplicas::three().await;
    for id in [1, 2, 3] {
        let name = format!("user{id}");
        create(replicas.at(id), &name).await;
        assert!(replicas.at(id).view().user_by_name(&name).is_some(), "replica {id} sees its own write");
        for other in [1, 2, 3] {
            let view = replicas.at(other).linearizable().await.unwrap();
            assert!(view.user_by_name(&name).is_some(), "replica {other} sees the write of replica {id}");
        }
    }
    assert!(matches!(replicas.at(2).write(user("user1")).await, Err(WriteError::Refused(Refused::UserExists))));
    let noise = replicas.at(1).noise_key().unwrap();
    assert!(
        [2, 3].iter().all(|id| replicas.at(*id).noise_key().unwrap() == noise),
        "all replicas have the same Noise key"
    );
    assert_eq!(replicas.at(1).derive("a", b"b"), replicas.at(3).derive("a", b"b"));

    let status = replicas.status_when(2, |status| status.members.iter().all(|m| m.healthy)).await;
    assert_eq!((status.members.len(), status.failures_tolerated, status.has_quorum), (3, 1, true), "{status:?}");
    assert_eq!(status.members.iter().filter(|m| m.role == "leader").count(), 1);
    assert!(status.members.iter().all(|m| m.healthy) && status.warnings.is_empty(), "{status:?}");
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_writes_apply_exactly_once() {
    let replicas = TestReplicas::three().await;
    let writes = (0..300).map(|n| {
        let cluster = replicas.at(n % 3 + 1).clone();
        tokio::spawn(async move { create(&cluster, &format!("user{n}")).await })
    });
    for write in futures::future::join_all(writes).await {
        write.unwrap();
    }
    let views = futures::future::join_all([1, 2, 3].map(|id| replicas.at(id).linearizable())).await;
    for view in views {
        assert_eq!(view.unwrap().users().count(), 300);
    }
    let hash = |id| replicas.at(id).view().hash();
    eventually("all replicas have the same state", || hash(1) == hash(2) && hash(2) == hash(3)).await;
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn failover_keeps_acknowledged_writes() {
    let mut replicas = TestReplicas::three().await;
    let leader = replicas.leader_of(&[1, 2, 3]).await;
    let others: Vec<u64> = [1, 2, 3].into_iter().filter(|id| *id != leader).collect();
    let writer = {
        let cluster = replicas.at(others[0]).clone();
        tokio::spawn(async move {
            for n in 0..100 {
                create(&cluster, &format!("user{n}")).await;
            }
        })
    };
    replicas.stop(leader).await;
    writer.await.unwrap();
    replicas.leader_of(&others).await;
    for id in &others {
        let view = replicas.at(*id).linearizable().await.unwrap();
        assert_eq!(view.users().count(), 100);
    }
    let is_noticed = |status: &ClusterStatus| status.warnings.iter().any(|w| w.contains("is not running"));
    let status = replicas.status_when(others[1], is_noticed).await;
    assert_eq!((status.failures_tolerated, status.has_quorum), (0, true), "{status:?}");
    assert!(is_noticed(&status), "{status:?}");

    replicas.start_all(&[leader]).await;
    assert_eq!(replicas.at(leader).linearizable().await.unwrap().users().count(), 100);
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn quorum_loss_fails_fast_and_keeps_views() {
    let mut replicas = TestReplicas::three().await;
    create(replicas.at(1), "alice").await;
    replicas.stop(2).await;
    replicas.stop(3).await;
    let mut quorum = replicas.at(1).quorum();
    tokio::time::timeout(TIMEOUT, quorum.wait_for(|q| !*q)).await.unwrap().unwrap();
    let started_at = Instant::now();
    let refused = replicas.at(1).write(user("bob")).await;
    assert!(matches!(refused, Err(WriteError::Unavailable(Unavailable::NoQuorum))), "{refused:?}");
    assert!(matches!(replicas.at(1).linearizable().await, Err(Unavailable::NoQuorum)));
    assert!(started_at.elapsed() < Duration::from_secs(30), "expected at most 6 s, took {:?}", started_at.elapsed());
    assert!(replicas.at(1).view().user_by_name("alice").is_some());
    let status = replicas.at(1).status().await;
    assert_eq!((status.leader, status.has_quorum, status.failures_tolerated), (None, false, 0));

    replicas.start_all(&[2]).await;
    create(replicas.at(1), "bob").await;
    assert!(replicas.at(2).linearizable().await.unwrap().user_by_name("bob").is_some());
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn state_survives_full_cluster_restart() {
    let mut replicas = TestReplicas::three().await;
    for n in 0..120 {
        create(replicas.at(n % 3 + 1), &format!("user{n}")).await;
    }
    let noise = replicas.at(1).noise_key().unwrap();
    for id in [1, 2, 3] {
        replicas.stop(id).await;
    }
    replicas.start_all(&[1, 2, 3]).await;
    for id in [1, 2, 3] {
        assert_eq!(replicas.at(id).linearizable().await.unwrap().users().count(), 120, "on replica {id}");
        assert_eq!(replicas.at(id).noise_key().unwrap(), noise);
    }
    create(replicas.at(2), "afterwards").await;
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn new_replica_catches_up_by_snapshot() {
    let mut replicas = TestReplicas::new(4, 3);
    replicas.start_all(&[1, 2, 3]).await;
    for n in 0..150 {
        create(replicas.at(1), &format!("user{n}")).await;
    }
    let leader = replicas.leader_of(&[1, 2, 3]).await;
    let purged = |replicas: &TestReplicas| replicas.replica(leader).node.metrics().purged.map_or(0, |id| id.index);
    eventually("the log is purged", || purged(&replicas) > 0).await;

    let error = replicas.at(1).add(ReplicaId(4), replicas.address(4)).await.unwrap_err().to_string();
    assert!(error.contains("replica 4 is not running") && error.contains("start it first"), "{error}");
    replicas.start_all(&[4]).await;
    assert!(!*replicas.at(4).quorum().borrow());
    replicas.at(1).add(ReplicaId(4), replicas.address(4)).await.unwrap();
    eventually("the learner has caught up", || replicas.at(4).view().users().count() == 150).await;
    let status = replicas.at(4).status().await;
    assert_eq!(status.members.iter().find(|m| m.id == 4).unwrap().role, "learner", "{status:?}");

    replicas.at(2).promote(ReplicaId(4)).await.unwrap();
    replicas.at(4).remove(ReplicaId(leader)).await.unwrap();
    let rest: Vec<u64> = [1, 2, 3, 4].into_iter().filter(|id| *id != leader).collect();
    let new_leader = replicas.leader_of(&rest).await;
    assert_ne!(new_leader, leader);
    replicas.stop(leader).await;
    let old = rest.iter().copied().find(|id| *id != 4 && *id != new_leader).unwrap();
    replicas.stop(old).await;
    create(replicas.at(4), "afterwards").await;
    assert_eq!(replicas.at(4).linearizable().await.unwrap().users().count(), 151);

    // Each change can be repeated.
    replicas.at(4).add(ReplicaId(4), replicas.address(4)).await.unwrap();
    replicas.at(4).promote(ReplicaId(4)).await.unwrap();
    replicas.at(4).remove(ReplicaId(leader)).await.unwrap();
    assert_eq!(replicas.at(4).status().await.removed, [leader]);
    assert!(replicas.at(4).remove(ReplicaId(9)).await.is_err());

    let error = replicas.at(4).add(ReplicaId(leader), replicas.address(leader)).await.unwrap_err().to_string();
    assert!(error.contains("was removed"), "{error}");
    let gone = if new_leader == 4 { rest.iter().copied().find(|id| *id != 4 && *id != old) } else { Some(new_leader) };
    let error = replicas.at(4).remove(ReplicaId(gone.unwrap())).await.unwrap_err().to_string();
    assert!(error.contains("with 1 responding and 2 required"), "{error}");
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn removed_replica_loses_quorum() {
    let replicas = TestReplicas::three().await;
    let leader = replicas.leader_of(&[1, 2, 3]).await;
    let removed = leader % 3 + 1;
    replicas.at(leader).remove(ReplicaId(removed)).await.unwrap();
    let mut quorum = replicas.at(removed).quorum();
    tokio::time::timeout(TIMEOUT, quorum.wait_for(|q| !*q)).await.unwrap().unwrap();
    create(replicas.at(leader), "alice").await;
    assert_eq!(replicas.at(leader).status().await.members.len(), 2);
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn unjoined_replica_reports_why_it_waits() {
    let mut replicas = TestReplicas::new(3, 3);
    replicas.start_all(&[1]).await;
    let outside = replicas.at(1).status().await.outside.unwrap_or_default();
    let missing = format!("start 2 ({}), 3 ({})", replicas.address(2), replicas.address(3));
    assert!(outside.contains("is waiting for other replicas") && outside.ends_with(&missing), "{outside}");
    replicas.stop_all().await;

    // Simulates a restore on the first replica: the second one's configuration still lists both as initial voters.
    let mut replicas = TestReplicas::new(2, 1);
    replicas.start_all(&[1]).await;
    replicas.voters = 2;
    replicas.start_all(&[2]).await;
    let outside = replicas.at(2).status().await.outside.unwrap_or_default();
    assert!(outside.ends_with(&format!("run \"cluster add 2 {}\" on a member", replicas.address(2))), "{outside}");
    replicas.at(1).add(ReplicaId(2), replicas.address(2)).await.unwrap();
    let status = replicas.status_when(2, |status| status.outside.is_none()).await;
    assert_eq!(status.outside, None);
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn duplicate_request_applies_once() {
    let replicas = TestReplicas::three().await;
    let leader = replicas.leader_of(&[1, 2, 3]).await;
    let running = replicas.replica(leader);
    let proposal = quorumscale_state::Proposal {
        format: quorumscale_state::COMMAND_FORMAT,
        request: quorumscale_state::RequestId { incarnation: 77, sequence: 1, acknowledged: 0 },
        deadline: quorumscale_state::Time(0),
        time: quorumscale_state::Time(0),
        idempotency_key: None,
        origin: None,
        envelope: user("alice").into(),
    };
    let mut outcomes = Vec::new();
    for _ in 0..2 {
        match running.writer.propose_here(proposal.clone(), TIMEOUT).await.unwrap() {
            write::attempt::WriteAttempt::Applied { outcome, .. } => outcomes.push(outcome),
            _ => panic!("expected a response from the leader"),
        }
    }
    assert!(outcomes[0].is_ok());
    assert_eq!(outcomes[0], outcomes[1]);
    assert_eq!(replicas.at(leader).view().users().count(), 1);
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn moved_member_is_reached_at_new_address() {
    let mut replicas = TestReplicas::new(4, 3);
    replicas.start_all(&[1, 2, 3]).await;
    replicas.stop(3).await;
    // The port of the fourth address is free.
    replicas.addresses.swap(2, 3);
    let mut options = replicas.options(3);
    options.peers.clear();
    replicas.running[2] = Some(replicas.try_start(options).await.unwrap());
    let known = |id: u64| replicas.replica(id).node.address(ReplicaId(3)).unwrap();
    eventually("the other replicas have the new address", || {
        known(1) == replicas.address(3) && known(2) == replicas.address(3)
    })
    .await;
    create(replicas.at(3), "alice").await;
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn transfers_leadership_to_chosen_replica() {
    let replicas = TestReplicas::three().await;
    let leader = replicas.leader_of(&[1, 2, 3]).await;
    let to = leader % 3 + 1;
    let via = to % 3 + 1;
    eventually("the leader is in contact with the target", || {
        replicas.at(leader).peer_contact().iter().any(|c| c.id.0 == to && c.last.is_some())
    })
    .await;
    assert_eq!(replicas.at(via).transfer_leader(Some(ReplicaId(to))).await.unwrap(), ReplicaId(to));
    eventually("the target is the leader", || replicas.at(to).is_leader()).await;
    create(replicas.at(via), "alice").await;
    let error = replicas.at(via).transfer_leader(Some(ReplicaId(9))).await.unwrap_err().to_string();
    assert!(error.contains("replica 9 is not a voter"), "{error}");
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn detects_refused_port_of_dead_replica() {
    let mut replicas = TestReplicas::three().await;
    let leader = replicas.leader_of(&[1, 2, 3]).await;
    let dead = leader % 3 + 1;
    // The leader may change, so poll the replicas until one reports the refused port.
    let others = [leader, dead % 3 + 1];
    let contact =
        |replicas: &TestReplicas| others.iter().flat_map(|id| replicas.at(*id).peer_contact()).find(|c| c.id.0 == dead);
    eventually("the follower responds", || contact(&replicas).is_some_and(|c| c.last.is_some() && !c.refused)).await;
    replicas.stop(dead).await;
    eventually("the follower's port refuses connections", || contact(&replicas).is_some_and(|c| c.refused)).await;
    replicas.start_all(&[dead]).await;
    eventually("the follower is reachable again", || contact(&replicas).is_some_and(|c| !c.refused)).await;
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn reports_replica_with_wrong_secret() {
    let mut replicas = TestReplicas::three().await;
    replicas.stop(3).await;
    std::fs::remove_dir_all(replicas.data_dir(3)).unwrap();
    let secret_path = replicas.dir.path().join("another-secret");
    let foreign = replicas.try_start(Options { secret_path, ..replicas.options(3) }).await.unwrap();
    let warning = format!(
        "replica 3 at {} rejected our certificate: its secret differs from {}",
        replicas.address(3),
        replicas.secret_path().display()
    );
    let status = replicas.status_when(1, |status| status.warnings.contains(&warning)).await;
    assert!(status.warnings.contains(&warning), "{status:?}");
    assert!(!status.members.iter().find(|m| m.id == 3).unwrap().healthy);
    assert_eq!(foreign.view().users().count(), 0);
    create(replicas.at(2), "alice").await;
    assert!(foreign.view().user_by_name("alice").is_none());
    foreign.shutdown().await;
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn wiped_replica_cannot_reuse_its_id() {
    let mut replicas = TestReplicas::three().await;
    let up = replica(3, replicas.at(3).incarnation());
    replicas.at(3).write(Command::ReplicaUp(up)).await.unwrap();
    replicas.stop(3).await;
    std::fs::remove_dir_all(replicas.data_dir(3)).unwrap();
    eventually("the other replicas have its record", || replicas.at(1).view().replica(ReplicaId(3)).is_some()).await;
    eventually("the other replicas have its record", || replicas.at(2).view().replica(ReplicaId(3)).is_some()).await;
    let error = replicas.try_start(replicas.options(3)).await.err().unwrap().to_string();
    assert!(error.contains("cluster remove 3") && error.contains("lost its data"), "{error}");
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn wiped_majority_does_not_bootstrap() {
    let mut replicas = TestReplicas::three().await;
    for id in [1, 2] {
        replicas.at(id).write(Command::ReplicaUp(replica(id, replicas.at(id).incarnation()))).await.unwrap();
    }
    create(replicas.at(3), "alice").await;
    for id in [1, 2, 3] {
        replicas.stop(id).await;
    }
    for id in [1, 2] {
        std::fs::remove_dir_all(replicas.data_dir(id)).unwrap();
    }
    replicas.start_all(&[1, 2]).await;
    for id in [1, 2] {
        assert!(replicas.at(id).status().await.members.is_empty(), "replica {id} waits for the third");
        replicas.stop(id).await;
    }
    replicas.start_all(&[3]).await;
    assert!(replicas.at(3).view().user_by_name("alice").is_some());
    let error = replicas.try_start(replicas.options(1)).await.err().unwrap().to_string();
    assert!(error.contains("lost its data") && error.contains("cluster recover"), "{error}");
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_secret_fails_start() {
    let mut replicas = TestReplicas::new(1, 1);
    replicas.start_all(&[1]).await;
    replicas.stop(1).await;
    std::fs::remove_file(replicas.secret_path()).unwrap();
    let error = replicas.try_start(replicas.options(1)).await.err().unwrap().to_string();
    assert!(error.contains("cannot decrypt the cluster's keys") && error.contains("secret"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn replica_without_peer_port_cannot_add() {
    let mut replicas = TestReplicas::new(2, 1);
    let alone = Options { listen_addr: None, ..replicas.options(1) };
    replicas.running[0] = Some(replicas.try_start(alone).await.unwrap());
    replicas.start_all(&[2]).await;
    let error = replicas.at(1).add(ReplicaId(2), replicas.address(2)).await.unwrap_err().to_string();
    assert!(
        error.contains("replica 1 does not accept peer connections") && error.contains("cluster.listen_addr"),
        "{error}"
    );
    assert_eq!(replicas.at(1).status().await.members.len(), 1);
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn detects_address_of_another_replica() {
    let mut replicas = TestReplicas::new(3, 2);
    replicas.start_all(&[1, 2]).await;
    // The same address in a different notation.
    let error = replicas.at(1).add(ReplicaId(3), replicas.address(2).replacen("127.", "0x7f.", 1)).await.unwrap_err();
    assert!(error.to_string().contains("is not replica 3: correct the address"), "{error}");
    replicas.stop_all().await;
}

#[tokio::test]
async fn in_memory_write_reaches_view_and_feed() {
    let cluster = Cluster::in_memory(settings());
    let mut batches = cluster.changes();
    let before = cluster.view();
    cluster.write(user("alice")).await.unwrap();
    assert!(cluster.view().user_by_name("alice").is_some());
    assert!(before.user_by_name("alice").is_none());
    let Some(FeedEvent::Batch(batch)) = batches.recv().await else { panic!("expected a batch") };
    assert!(batch.view.user_by_name("alice").is_some() && !batch.changes.is_empty());
    assert!(cluster.noise_key().is_some() && *cluster.quorum().borrow() && cluster.is_leader());
}

#[tokio::test(flavor = "multi_thread")]
async fn verify_finds_changed_byte_under_load() {
    let replicas = TestReplicas::three().await;
    create(replicas.at(1), "alice").await;
    let idle = replicas.at(2).verify().await.unwrap();
    assert!(idle.equal && idle.replicas.len() == 3, "{idle:?}");

    let writers: Vec<_> = [1, 2, 3]
        .map(|id| {
            let cluster = replicas.at(id).clone();
            tokio::spawn(async move {
                for n in 0..u32::MAX {
                    let _ = cluster.write(user(&format!("user{id}-{n}"))).await;
                }
            })
        })
        .into();
    for id in [1, 2, 3] {
        let busy = replicas.at(id).verify().await.unwrap();
        assert!(busy.equal && busy.index > idle.index, "{busy:?}");
    }
    writers.iter().for_each(|writer| writer.abort());
    futures::future::join_all(writers).await;

    replicas.inject_fault(3, feed::InjectedFault::Apply("bobby".into()));
    create(replicas.at(1), "bob").await;
    let found = replicas.at(1).verify().await.unwrap();
    assert!(!found.equal && found.majority, "{found:?}");
    let differs = |id: usize| found.replicas[id - 1].differs.join(" ");
    assert_eq!((differs(1), differs(2), differs(3)), (String::new(), String::new(), differs(3)), "{found:?}");
    assert!(found.replicas[2].differs.contains(&"users".to_owned()), "{found:?}");
    replicas.stop_all().await;
}
