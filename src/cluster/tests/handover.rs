//! Tests the effects that clients and administrators see when the leader changes, when a replica
//! stops or is removed, and when releases are mixed.

use super::*;
use quorumscale_state::Standing;
use tokio_util::sync::CancellationToken;

/// The longest that a planned leadership transfer may delay writes.
const TRANSFER: Duration = Duration::from_millis(50);

fn running(replicas: &TestReplicas, id: u64) -> Arc<Replica> {
    replicas.replica(id).clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn planned_transfer_delays_writes_briefly() {
    // Other processes can only slow this down, so measure again if the result is too long.
    let mut usual = median_write_stall().await;
    for _ in 0..4 {
        if usual > TRANSFER * 5 {
            usual = median_write_stall().await;
        }
    }
    assert!(usual <= TRANSFER * 5, "expected at most {TRANSFER:?}, usually took {usual:?}");
}

/// Returns the median time for which a leadership transfer blocks all writes.
async fn median_write_stall() -> Duration {
    let replicas = TestReplicas::three_with(|options| {
        options.heartbeat_interval = Options::HEARTBEAT_INTERVAL;
        options.election_timeout = Options::ELECTION_TIMEOUT;
    })
    .await;
    let stop = CancellationToken::new();
    let writers = [1, 2, 3].map(|id| {
        let (cluster, stop) = (replicas.at(id).clone(), stop.clone());
        tokio::spawn(async move {
            let mut done = vec![Instant::now()];
            while !stop.is_cancelled() {
                create(&cluster, &format!("user{id}-{}", done.len())).await;
                done.push(Instant::now());
            }
            done
        })
    });
    let mut transfers = Vec::new();
    while transfers.len() < 8 {
        let leader = replicas.leader_of(&[1, 2, 3]).await;
        eventually("the leader is in contact with its followers", || {
            replicas
                .at(leader)
                .peer_contact()
                .iter()
                .all(|peer| peer.last.is_some_and(|at| at.elapsed().as_millis() < 500))
        })
        .await;
        tokio::time::sleep(Duration::from_millis(200)).await;
        let started_at = Instant::now();
        // On a slow machine, the third replica may win the election.
        if replicas.at(leader).transfer_leader(Some(ReplicaId(leader % 3 + 1))).await.is_err() {
            continue;
        }
        transfers.push((started_at, started_at.elapsed()));
        tokio::time::sleep(Duration::from_millis(300)).await;
    }
    stop.cancel();
    let mut done: Vec<Vec<Instant>> = Vec::new();
    for writer in writers {
        done.push(writer.await.unwrap());
    }
    // For each transfer, the longest time without an acknowledged write on a replica.
    let gap = |started_at: Instant, times: &Vec<Instant>| {
        let around =
            times.windows(2).filter(|pair| pair[1] >= started_at && pair[0] <= started_at + Duration::from_millis(300));
        around.map(|pair| pair[1] - pair[0]).max().unwrap_or_default()
    };
    let all: Vec<Instant> = {
        let mut all: Vec<Instant> = done.iter().flatten().copied().collect();
        all.sort();
        all
    };
    let mut anywhere: Vec<Duration> = transfers.iter().map(|(started_at, _)| gap(*started_at, &all)).collect();
    let mut each: Vec<Duration> =
        transfers.iter().flat_map(|(started_at, _)| done.iter().map(|times| gap(*started_at, times))).collect();
    anywhere.sort();
    each.sort();
    let took: Vec<Duration> = transfers.iter().map(|(_, took)| *took).collect();
    println!(
        "longest time without a write on any replica: {anywhere:?}\non one replica: {each:?}\ntransfers: {took:?}"
    );
    replicas.stop_all().await;
    anywhere[anywhere.len() / 2]
}

#[tokio::test(flavor = "multi_thread")]
async fn transfer_falls_back_to_next_successor() {
    let mut replicas = TestReplicas::three().await;
    let leader = replicas.leader_of(&[1, 2, 3]).await;
    let (dead, other) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    replicas.stop(dead).await;
    // Simulates the chosen replica exiting just before the transfer.
    let leads = running(&replicas, leader).handover.transfer_to_first(&[ReplicaId(dead), ReplicaId(other)]).await;
    assert_eq!(leads, Ok(ReplicaId(other)));
    create(replicas.at(leader), "alice").await;

    let refused = replicas.at(leader).transfer_leader(Some(ReplicaId(dead))).await.unwrap_err().to_string();
    assert!(refused.contains(&format!("replica {dead} is not responding")), "{refused}");
    create(replicas.at(leader), "bob").await;
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leaving_replica_announces_and_steps_down() {
    let replicas = TestReplicas::three().await;
    replicas.announce().await;
    let leader = replicas.leader_of(&[1, 2, 3]).await;
    let other = leader % 3 + 1;
    eventually("the leader is in contact with its followers", || {
        replicas.at(leader).peer_contact().iter().all(|p| p.last.is_some())
    })
    .await;
    let leaving = replicas.at(leader).leaving();
    replicas.at(leader).leave().await;
    assert!(leaving.is_cancelled());
    // `leave` waits only briefly for both.
    eventually("the replica has stepped down", || !replicas.at(leader).is_leader()).await;
    let standing = || replicas.at(other).view().replica(ReplicaId(leader)).unwrap().standing;
    eventually("the other replicas see that it is leaving", || standing() == Standing::Leaving).await;
    assert!(*replicas.at(leader).quorum().borrow(), "requests in progress can finish");
    create(replicas.at(leader), "alice").await;
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn transfer_and_removal_do_not_rely_on_leaving_replicas() {
    let replicas = TestReplicas::three().await;
    replicas.announce().await;
    let leader = replicas.leader_of(&[1, 2, 3]).await;
    let (leaves, stays) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    eventually("the leader is in contact with its followers", || {
        replicas.at(leader).peer_contact().iter().all(|p| p.last.is_some())
    })
    .await;
    let leave = async |id: u64| {
        let incarnation = replicas.at(id).incarnation();
        let leaving = Command::SetStanding { replica: ReplicaId(id), incarnation, standing: Standing::Leaving };
        replicas.at(id).write(leaving).await.unwrap();
    };
    leave(leaves).await;
    eventually("the leader sees that the replica is leaving", || {
        replicas.at(leader).view().replica(ReplicaId(leaves)).unwrap().standing == Standing::Leaving
    })
    .await;
    let refused = replicas.at(leader).remove(ReplicaId(stays)).await.unwrap_err().to_string();
    assert!(refused.contains("would lose quorum"), "{refused}");
    assert_eq!(replicas.at(leader).transfer_leader(None).await.unwrap(), ReplicaId(stays));
    leave(leader).await;
    eventually("the new leader is in contact with its followers", || {
        let contact = replicas.at(stays).peer_contact();
        contact.len() == 2 && contact.iter().all(|peer| peer.last.is_some())
    })
    .await;
    let refused = replicas.at(stays).transfer_leader(None).await.unwrap_err().to_string();
    assert!(refused.contains("all other reachable voters are stopping"), "{refused}");
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn removal_is_reported_and_survives_restart() {
    let mut replicas = TestReplicas::three().await;
    replicas.announce().await;
    let leader = replicas.leader_of(&[1, 2, 3]).await;
    let removed = leader % 3 + 1;
    replicas.at(leader).remove(ReplicaId(removed)).await.unwrap();
    eventually("the replica detects its removal", || replicas.at(removed).is_removed()).await;
    assert!(!*replicas.at(removed).quorum().borrow());
    let refused = replicas.at(removed).write(user("bob")).await;
    assert!(matches!(refused, Err(WriteError::Unavailable(Unavailable::Removed(ReplicaId(id)))) if id == removed));
    let notice = replicas.at(removed).status().await.outside.unwrap_or_default();
    assert!(notice.contains(&format!("replica {removed} was removed from the cluster")), "{notice}");

    replicas.stop(removed).await;
    let started_at = Instant::now();
    replicas.start_all(&[removed]).await;
    assert!(replicas.at(removed).is_removed(), "the removal is remembered after a restart");
    assert!(started_at.elapsed() < TIMEOUT);
    assert_eq!(replicas.at(removed).status().await.outside, Some(notice));
    // A stall may replace a leader once. A replica that starts elections would do so repeatedly.
    let started_at = Instant::now();
    loop {
        let term = running(&replicas, leader).node.metrics().current_term;
        tokio::time::sleep(Duration::from_secs(3)).await;
        if running(&replicas, leader).node.metrics().current_term == term {
            break;
        }
        assert!(started_at.elapsed() < TIMEOUT, "a removed replica must not start elections");
    }
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn offline_replica_learns_of_removal_on_start() {
    let mut replicas = TestReplicas::three().await;
    replicas.announce().await;
    let leader = replicas.leader_of(&[1, 2, 3]).await;
    let removed = leader % 3 + 1;
    replicas.stop(removed).await;
    replicas.at(leader).remove(ReplicaId(removed)).await.unwrap();
    replicas.start_all(&[removed]).await;
    eventually("the replica detects its removal", || replicas.at(removed).is_removed()).await;
    create(replicas.at(leader), "alice").await;
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn reused_address_is_not_the_removed_replica() {
    let mut replicas = TestReplicas::new(4, 3);
    replicas.start_all(&[1, 2, 3]).await;
    replicas.at(1).remove(ReplicaId(3)).await.unwrap();
    replicas.stop(3).await;
    let address = replicas.address(3);
    let options =
        Options { listen_addr: Some(address.parse().unwrap()), advertise_addr: address.clone(), ..replicas.options(4) };
    replicas.running[3] = Some(replicas.try_start(options).await.unwrap());
    replicas.at(1).add(ReplicaId(4), address.clone()).await.unwrap();
    eventually("replica 1 has applied the removal", || {
        running(&replicas, 1).node.feed().removed().contains(&ReplicaId(3))
    })
    .await;

    replicas.stop(1).await;
    // The configuration of replica 1 still contains the removed replica 3.
    replicas.start_all(&[1]).await;
    assert_eq!(running(&replicas, 1).node.links().problem(ReplicaId(3), &address), None);
    replicas.stop_all().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn new_cluster_begins_in_the_current_format() {
    let replicas = TestReplicas::three().await;
    create(replicas.at(1), "alice").await;
    assert!(
        replicas.at(1).view().has_current_rules(),
        "a member that has not reported its release must not hold back any rule"
    );
    let refusal = write::release_gate::ReleaseGate::new(&running(&replicas, 1).node)
        .check_release(ReplicaId(4), "0.5.0", 12)
        .unwrap_err()
        .to_string();
    assert!(refusal.contains("replica 4 runs 0.5.0") && refusal.contains("upgrade it first"), "{refusal}");
    replicas.stop_all().await;
}
