//! Tests replicas in different regions. Time is simulated, so these tests can assert on durations.

use super::scenario::{SECOND, Scenario, exact, scenario};
use crate::nemesis::Fault;
use crate::net::{Distance, MS, Presence};
use futures::future::join_all;
use quorumscale_cluster::testing::user;
use quorumscale_state::ReplicaId;
use std::time::{Duration, Instant};

scenario! { fn no_election_in_ten_minutes_at_300_ms() {
    let mut regions = Scenario::start(3, lossy(300));
    let term = regions.term();
    for minute in 0..10 {
        regions.write(regions.follower(), format!("user{minute}"));
        regions.wait(60);
    }
    assert_eq!(regions.term(), term);
    assert_eq!(regions.status().failures_tolerated, 1);
}}

scenario! { fn distance_can_change_without_an_election() {
    let mut regions = Scenario::start(3, exact(0));
    let term = regions.term();
    for millis in [300, 0, 110, 160] {
        regions.set_all(lossy(millis));
        regions.wait(15);
    }
    assert_eq!(regions.term(), term);
}}

scenario! { fn failover_takes_a_second_on_a_lan() {
    let times = Scenario::start(3, exact(0)).failovers();
    assert!(times.iter().all(|time| *time < 1000), "{times:?}");
}}

scenario! { fn failover_is_within_2500_ms_at_160_ms() {
    let mut regions = Scenario::start_with(3, exact(160), |options| options.snapshot_every = 50_000);
    // The new leader must not need more round trips for a long log.
    regions.run(regions.leader(), |cluster| async move {
        let writes = (0..600).map(|n| cluster.write(user(&format!("filler{n}"))));
        assert!(join_all(writes).await.iter().all(Result::is_ok));
    });
    let times = regions.failovers();
    assert!(times.iter().all(|time| *time < 2300), "{times:?}");
}}

scenario! { fn quorum_survives_failover_at_300_ms() {
    let times = Scenario::start(3, lossy(300)).failovers();
    assert!(times.iter().all(|time| *time < 5000), "{times:?}");
}}

scenario! { fn follower_requests_take_at_most_two_round_trips() {
    for (voters, read_trips) in [(3, 1.0), (5, 2.0)] {
        let mut regions = Scenario::start(voters, exact(160));
        let (reads, writes, is_fresh) = regions.run(regions.follower(), |cluster| async move {
            let cluster = &cluster;
            let is_fresh = cluster.is_fresh(Duration::from_secs(1));
            let reads = join_all((0..20).map(|n| overlapping(n, async move { cluster.linearizable().await.is_ok() })));
            let write = |n| overlapping(n, async move { cluster.write(user(&format!("user{n}"))).await.is_ok() });
            (reads.await, join_all((0..20).map(write)).await, is_fresh)
        });
        assert!(reads.iter().all(|trips| *trips < read_trips + 0.2), "{reads:?}");
        assert!(writes.iter().all(|trips| *trips < 2.2), "{writes:?}");
        assert!(is_fresh, "checking a credential needs no round trip");
    }
}}

scenario! { fn one_of_a_close_pair_leads() {
    let mut regions = Scenario::start(3, lossy(160));
    let far = regions.leader();
    regions.world.net.set_distance(far % 3 + 1, (far + 1) % 3 + 1, exact(2));
    let term = regions.term();
    regions.wait(20);
    assert_ne!(regions.leader(), far);
    regions.wait(130);
    assert_eq!(regions.term(), term + 1);
}}

scenario! { fn preferred_leader_leads_while_healthy() {
    let mut regions = Scenario::start(3, exact(160));
    let far = regions.follower();
    regions.world.net.set_distance(far % 3 + 1, (far + 1) % 3 + 1, exact(2));
    regions.prefer(far);
    regions.wait(12);
    assert_eq!(regions.leader(), far);
    let term = regions.term();
    regions.wait(70);
    assert_eq!(regions.term(), term);

    regions.world.inject(Fault::Freeze(far));
    regions.wait(10);
    assert_ne!(regions.leader(), far);
    regions.world.inject(Fault::Thaw(far));
    regions.wait(20);
    assert_eq!(regions.leader(), far);

    regions.prefer(9);
    let warnings = regions.status().warnings;
    assert!(warnings.iter().any(|warning| warning.contains("replica 9 is not a voter")), "{warnings:?}");
}}

scenario! { fn frequent_elections_are_reported_but_not_transfers() {
    let mut regions = Scenario::start(3, lossy(300));
    for _ in 0..4 {
        let to = ReplicaId(regions.follower());
        regions.run(regions.leader(), |cluster| async move { cluster.transfer_leader(Some(to)).await.unwrap() });
        regions.wait(3);
    }
    assert_eq!(regions.status().unstable, None);
    for _ in 0..3 {
        let leader = regions.leader();
        regions.world.inject(Fault::Freeze(leader));
        regions.wait(5);
        regions.world.inject(Fault::Thaw(leader));
        regions.wait(5);
    }
    assert!(regions.status().unstable.unwrap().contains("3 leader elections"));
    regions.wait(290);
    assert_eq!(regions.status().unstable, None);
}}

scenario! { fn configured_election_timeout_wins() {
    let mut regions = Scenario::start_with(3, exact(160), |options| {
        options.election_timeout = Duration::from_millis(2000)..Duration::from_millis(2100);
        options.fixed_election_timeout = true;
    });
    let (term, killed) = (regions.term(), regions.world.now);
    regions.world.end(regions.leader(), Presence::Off);
    while regions.term() == term {
        regions.world.step(killed + 10 * SECOND).unwrap();
    }
    // Expect the lease plus the election delay, minus the time since the last heartbeat, plus one round trip for the
    // pre-vote.
    let elapsed = (regions.world.now - killed) / MS;
    assert!((4000..4500).contains(&elapsed), "{elapsed} ms");
}}

scenario! { fn leader_that_cannot_receive_is_replaced() {
    for millis in [0, 160] {
        let mut regions = Scenario::start(3, exact(millis));
        let (deaf, follower) = (regions.leader(), regions.follower());
        regions.world.inject(Fault::Cut(1, (1..=3).map(|from| (from, deaf)).collect()));
        regions.write(follower, "alice".into());
        assert_ne!(regions.replica(follower).progress().leader, Some(ReplicaId(deaf)));
    }
}}

scenario! { fn only_a_quorum_confirms_a_read() {
    let mut regions = Scenario::start(5, exact(160));
    let (leader, witness) = (regions.leader(), regions.follower());
    let term = regions.replica(leader).progress().term;
    let confirms = |regions: &mut Scenario| {
        let replica = regions.replica(leader);
        regions.run(leader, |_| replica.confirm_leadership(term, Some(ReplicaId(witness))))
    };
    assert!(confirms(&mut regions));

    let majority = (1..=5).filter(|id| ![leader, witness].contains(id));
    let cuts = majority.flat_map(|id| [(leader, id), (id, leader), (witness, id), (id, witness)]);
    regions.world.inject(Fault::Cut(1, cuts.collect()));
    assert!(!confirms(&mut regions), "two of five are not a quorum");
    regions.wait(3);
    regions.world.inject(Fault::Heal(1));
    assert!(!confirms(&mut regions), "the majority has elected another leader");
}}

scenario! { fn replica_joins_from_a_snapshot_at_300_ms() {
    let mut regions = Scenario::start(3, lossy(300));
    let term = regions.term();
    regions.run(regions.follower(), |cluster| async move {
        let writes = (0..100).map(|n| cluster.write(user(&format!("user{n}"))));
        assert!(join_all(writes).await.iter().all(Result::is_ok));
    });
    regions.world.start(4);
    regions.wait(2);
    regions.run(regions.follower(), |cluster| async move {
        cluster.add(ReplicaId(4), super::address(4)).await.unwrap();
        cluster.promote(ReplicaId(4)).await.unwrap();
    });
    regions.wait(5);
    assert_eq!(regions.cluster(4).view().users().count(), 100);
    assert!(regions.replica(4).progress().snapshot > 0);
    assert_eq!(regions.term(), term);
}}

fn lossy(millis: u64) -> Distance {
    Distance { lossy: true, ..exact(millis) }
}

/// Starts the `n`th of several overlapping requests, and returns its duration in round trips of 160 ms.
async fn overlapping(n: u64, request: impl Future<Output = bool>) -> f64 {
    tokio::time::sleep(Duration::from_millis(37 * n)).await;
    let started = Instant::now();
    assert!(request.await);
    started.elapsed().as_secs_f64() / 0.160
}

impl Scenario {
    /// Kills the leader or cuts its power several times. Returns the milliseconds until a survivor's write succeeded.
    fn failovers(&mut self) -> Vec<u64> {
        let failover = |round: usize| {
            let (leader, survivor, killed) = (self.leader(), self.follower(), self.world.now);
            let mut quorum = self.cluster(survivor).quorum();
            quorum.mark_unchanged();
            self.world.end(leader, [Presence::NoProcess, Presence::Off][round % 2]);
            self.write(survivor, format!("user{round}"));
            let millis = (self.world.now - killed) / MS;
            self.world.start(leader);
            self.settle();
            assert!(!quorum.has_changed().unwrap(), "the survivor kept its quorum");
            millis
        };
        let times: Vec<u64> = (0..10).map(failover).collect();
        println!("milliseconds until the next write: {times:?}");
        times
    }
}
