//! Measures the figures in docs/concepts/performance.md.
//!
//! # Method
//!
//! Three replicas run on one machine, with a TCP proxy in front of each peer port that delays traffic in both
//! directions. Reads and writes are REST requests with an API key (listing and creating users), and a registration is a
//! Noise handshake and a login with an auth key. Client traffic is not delayed. Each figure is the median of 15
//! requests. Failover is the time from a SIGKILL of the leader until a surviving replica completes a write, measured
//! nine times.

use super::{start, status};
use crate::support::distance::Distance;
use crate::support::{Cluster, Machine, request, server_key};
use serde_json::json;
use std::time::{Duration, Instant};
use tokio::time::sleep;

const REQUESTS: usize = 15;
const FAILOVERS: usize = 9;

/// The REST API of one replica.
struct Api {
    users: String,
    bearer: String,
}

impl Api {
    fn new(cluster: &Cluster, id: u64, key: &str) -> Api {
        Api { users: format!("{}/api/v1/user", cluster.url(id)), bearer: format!("Bearer {key}") }
    }

    async fn write(&self, name: &str) -> bool {
        let headers =
            [("authorization", self.bearer.as_str()), ("content-type", "application/json"), ("idempotency-key", name)];
        let body = json!({ "name": name }).to_string();
        request("POST", &self.users, &headers, body.as_bytes()).await.is_ok_and(|reply| reply.status == 200)
    }

    async fn read(&self) -> bool {
        request("GET", &self.users, &[("authorization", &self.bearer)], b"")
            .await
            .is_ok_and(|reply| reply.status == 200)
    }
}

/// Returns the median duration of an operation in milliseconds.
async fn median(operation: impl AsyncFn(usize) -> bool) -> u128 {
    let mut times = Vec::new();
    for n in 0..REQUESTS {
        sleep(Duration::from_millis(rand::random_range(0..200))).await;
        let started = Instant::now();
        assert!(operation(n).await);
        times.push(started.elapsed().as_millis());
    }
    times.sort_unstable();
    times[REQUESTS / 2]
}

/// Returns the sorted milliseconds from a SIGKILL of the leader until a survivor has completed a write.
async fn failovers(cluster: &mut Cluster, key: &str) -> Vec<u128> {
    let mut times = Vec::new();
    for n in 0..FAILOVERS {
        sleep(Duration::from_millis(rand::random_range(5000..5200))).await;
        let leader = cluster.leader(1).await;
        let survivor = Api::new(cluster, leader % 3 + 1, key);
        let killed = Instant::now();
        cluster.kill(leader);
        while !survivor.write(&format!("failover{n}")).await {
            assert!(killed.elapsed() < super::TIMEOUT, "no write succeeded after the failover");
        }
        times.push(killed.elapsed().as_millis());
        cluster.start_replica(leader);
        cluster.healthy().await;
    }
    times.sort_unstable();
    times
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "benchmark"]
async fn latency_and_failover() {
    println!(
        "| Round trip | Read | Write | Registration | Write at the leader | Failover, median | Failover, longest |"
    );
    for round_trip in [0, 80, 160, 300] {
        let mut cluster = start(Distance::millis(round_trip)).await;
        let key = cluster.cli(1, "apikeys create");
        let user = cluster.create_user(1, "alice");
        let auth_key = cluster.ok(1, &["preauthkeys", "create", "--reusable", "--user", &user]);
        let server_key = server_key(&cluster.url(1)).await;
        let leader = cluster.leader(1).await;
        let follower = leader % 3 + 1;
        let (at_leader, at_follower) = (Api::new(&cluster, leader, &key), Api::new(&cluster, follower, &key));

        let read = median(async |_| at_follower.read().await).await;
        let write = median(async |n| at_follower.write(&format!("follower{n}")).await).await;
        let registration = median(async |n| {
            let machine = Machine::new(&format!("node{n}"));
            machine.register(cluster.address(follower), &server_key, &auth_key).await.is_ok_and(|it| it.accepted())
        })
        .await;
        let local = median(async |n| at_leader.write(&format!("leader{n}")).await).await;
        let times = failovers(&mut cluster, &key).await;
        let (typical, longest) = (times[FAILOVERS / 2], times[FAILOVERS - 1]);
        println!(
            "| {round_trip} ms | {read} ms | {write} ms | {registration} ms | {local} ms | {typical} ms | {longest} ms |"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "benchmark"]
async fn no_election_in_ten_minutes() {
    let cluster = start(Distance::millis(300).with_jitter_and_loss()).await;
    let follower = cluster.leader(1).await % 3 + 1;
    let api = Api::new(&cluster, follower, &cluster.cli(1, "apikeys create"));
    let term = || {
        let members = status(&cluster, follower)["members"].as_array().cloned().unwrap_or_default();
        members.iter().filter_map(|member| member["term"].as_u64()).max().expect("a term")
    };
    let (first_term, started) = (term(), Instant::now());
    sleep(Duration::from_secs(300)).await;
    let mut times = Vec::new();
    while started.elapsed() < Duration::from_secs(600) {
        let sent = Instant::now();
        assert!(api.write(&format!("user{}", times.len())).await);
        times.push(sent.elapsed().as_millis());
    }
    times.sort_unstable();
    let (elections, count) = (term() - first_term, times.len());
    println!("{elections} elections; {count} writes, median {} ms, longest {} ms", times[count / 2], times[count - 1]);
    assert_eq!(elections, 0);
}
