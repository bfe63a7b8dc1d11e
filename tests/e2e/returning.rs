//! Measures how soon a restarted replica serves clients. Until the cluster has recorded its restart, it must reject the
//! upgrade instead of keeping clients waiting.

use crate::support::{Cluster, Machine, Session, server_key};
use std::time::{Duration, Instant};

const ROUNDS: usize = 5;
/// The target from process start to a client's first map. Asserted at five times this value.
const RESTART_TARGET: Duration = Duration::from_secs(2);
/// The target from an accepted upgrade to the first map. Asserted at five times this value.
const FIRST_MAP_TARGET: Duration = Duration::from_secs(1);
const SLACK: u32 = 5;
/// The delay between a client's attempts.
const RETRY_DELAY: Duration = Duration::from_millis(10);

#[tokio::test(flavor = "multi_thread")]
async fn restarted_replica_serves_quickly() {
    let mut cluster = Cluster::start(3).await;
    let alice = cluster.create_user(1, "alice");
    let key = cluster.ok(1, &["preauthkeys", "create", "--user", &alice, "--reusable"]);
    let noise = server_key(&cluster.url(1)).await;
    let (mut restarts, mut maps) = (Vec::new(), Vec::new());
    for round in 0..ROUNDS {
        let leader = cluster.leader(1).await;
        let victim = if round % 2 == 0 { leader % 3 + 1 } else { leader };
        let machine = Machine::new(&format!("laptop-{round}"));
        let registered = machine.register(cluster.address(victim), &noise, &key).await.expect("a response");
        assert!(registered.accepted(), "{registered:?}");
        cluster.kill(victim);
        let started = Instant::now();
        cluster.start_replica(victim);
        loop {
            // Retry while the replica is not listening or rejects the upgrade.
            let Ok(mut session) = Session::open(cluster.address(victim), &noise, &machine).await else {
                assert!(
                    started.elapsed() < RESTART_TARGET * SLACK,
                    "replica {victim} did not accept the client in time"
                );
                tokio::time::sleep(RETRY_DELAY).await;
                continue;
            };
            let accepted = Instant::now();
            let mut stream = session.map(&machine).await.expect("a stream after an accepted upgrade");
            stream.next().await.expect("a map");
            maps.push(accepted.elapsed());
            restarts.push(started.elapsed());
            break;
        }
        cluster.healthy().await;
    }
    restarts.sort();
    maps.sort();
    println!("time from replica start to a client's first map: {restarts:.2?}");
    println!("time from the upgrade to the first map: {maps:.3?}");
    assert!(
        maps.iter().all(|time| *time < FIRST_MAP_TARGET * SLACK),
        "a client waited too long for its first map: {maps:?}"
    );
    assert!(
        restarts[ROUNDS / 2] < RESTART_TARGET * SLACK,
        "the median is far above the target of {RESTART_TARGET:?}: {restarts:?}"
    );
}
