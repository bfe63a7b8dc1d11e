//! Measures how soon writes succeed after a leader change. The targets are asserted at five times their value because
//! test machines are busy. The measured times are printed.

use crate::support::{Cluster, request};
use serde_json::json;
use std::time::{Duration, Instant};

/// The median and worst-case targets after the leader is killed.
const KILL_TARGET: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(2));
/// The target after a planned leadership transfer.
const TRANSFER_TARGET: Duration = Duration::from_millis(50);
const SLACK: u32 = 5;
const ROUNDS: usize = 7;

async fn create(url: &str, bearer: &str, name: &str) -> bool {
    let headers = [("authorization", bearer), ("content-type", "application/json"), ("idempotency-key", name)];
    let body = json!({ "name": name }).to_string();
    request("POST", &format!("{url}/api/v1/user"), &headers, body.as_bytes()).await.is_ok_and(|r| r.status == 200)
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_resume_after_leader_kill() {
    let mut cluster = Cluster::start(3).await;
    let bearer = format!("Bearer {}", cluster.ok(1, &["apikeys", "create"]));
    let mut times = Vec::new();
    for round in 0..ROUNDS {
        let leader = cluster.leader(1).await;
        let survivor = cluster.url(leader % 3 + 1);
        let started = Instant::now();
        cluster.kill(leader);
        while !create(&survivor, &bearer, &format!("user{round}")).await {
            assert!(started.elapsed() < KILL_TARGET.1 * SLACK, "no write succeeded within {:?}", started.elapsed());
        }
        times.push(started.elapsed());
        cluster.start_replica(leader);
        cluster.healthy().await;
    }
    times.sort();
    println!("next write after a SIGKILL of the leader: {times:.2?}");
    assert!(times[ROUNDS / 2] < KILL_TARGET.0 * SLACK, "the median failover is too slow: {times:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_resume_after_leader_transfer() {
    let cluster = Cluster::start(3).await;
    let key = cluster.ok(1, &["apikeys", "create"]);
    let bearer = format!("Bearer {key}");
    let mut gaps = Vec::new();
    for round in 0..ROUNDS {
        let leader = cluster.leader(1).await;
        let to = leader % 3 + 1;
        // Write continuously through the replica that is not involved in the transfer.
        let url = cluster.url(to % 3 + 1);
        let writer = tokio::spawn({
            let bearer = bearer.clone();
            async move {
                let (mut done, started) = (vec![Instant::now()], Instant::now());
                for number in 0.. {
                    if started.elapsed() > Duration::from_secs(2) {
                        break;
                    }
                    if create(&url, &bearer, &format!("w{round}-{number}")).await {
                        done.push(Instant::now());
                    }
                }
                // If writes never resume, the last gap has no write at its end.
                done.push(Instant::now());
                let mut gaps: Vec<_> = done.windows(2).map(|pair| pair[1] - pair[0]).collect();
                gaps.sort();
                // On a busy machine, writes that the transfer doesn't affect are slow too.
                match gaps[..] {
                    [.., third_longest, _, longest] => longest - third_longest.min(gaps[gaps.len() * 3 / 4]),
                    _ => Duration::MAX,
                }
            }
        });
        tokio::time::sleep(Duration::from_millis(300)).await;
        let transfer = json!({ "id": to.to_string() }).to_string();
        let headers = [("authorization", bearer.as_str()), ("content-type", "application/json")];
        let path = format!("{}/api/v1/cluster/leader", cluster.url(leader));
        let requested = Instant::now();
        loop {
            let reply = request("POST", &path, &headers, transfer.as_bytes()).await.expect("a response");
            if reply.status == 200 {
                assert_eq!(reply.json()["leader"], to, "{reply:?}");
                break;
            }
            // The target did not take over in time, so retry.
            assert!(requested.elapsed() < Duration::from_secs(30), "{reply:?}");
        }
        gaps.push(writer.await.expect("the writer does not panic"));
    }
    gaps.sort();
    println!("extra write gap during a leadership transfer: {gaps:.0?}");
    assert!(gaps[ROUNDS / 2] < TRANSFER_TARGET * SLACK, "the median gap is too long: {gaps:?}");
}
