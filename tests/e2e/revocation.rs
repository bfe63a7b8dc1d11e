//! Revocations take effect on every replica and for stock clients, and are permanent.

use crate::support::{Cluster, Fleet, Settings, Tailscaled, Up, eventually, request};
use serde_json::{Value, json};
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

const TIMEOUT: Duration = Duration::from_secs(60);

/// Signs in to the console with a key, and returns the cookie.
async fn sign_in(cluster: &Cluster, at: u64, key: &str) -> String {
    let url = format!("{}/api/v1/console/signin", cluster.url(at));
    let reply = request("POST", &url, &[], json!({"key": key}).to_string().as_bytes()).await.expect("a response");
    assert_eq!(reply.status, 200, "{reply:?}");
    reply.header("set-cookie").split(';').next().expect("a cookie").into()
}

async fn status(cluster: &Cluster, at: u64, cookie: &str) -> u16 {
    let url = format!("{}/api/v1/node", cluster.url(at));
    request("GET", &url, &[("cookie", cookie)], b"").await.expect("a response").status
}

/// Opens an event stream, and reads its first event.
async fn events(cluster: &Cluster, at: u64, cookie: &str) -> TcpStream {
    let host = cluster.url(at).replace("http://", "");
    let mut stream = TcpStream::connect(&host).await.expect("a connection");
    let head = format!("GET /api/v1/events HTTP/1.1\r\nHost: {host}\r\nCookie: {cookie}\r\nConnection: close\r\n\r\n");
    stream.write_all(head.as_bytes()).await.expect("the request is sent");
    let mut received = Vec::new();
    while !received.ends_with(b"}\n\n") {
        received.push(stream.read_u8().await.expect("an event"));
    }
    stream
}

fn client_status(client: &Tailscaled) -> Value {
    serde_json::from_slice(&client.tailscale(&["status", "--json"]).stdout).unwrap_or_default()
}

async fn reaches_state(client: &Tailscaled, state: &str, peers: usize) {
    let matches = || {
        let status = client_status(client);
        status["BackendState"] == state && status["Peer"].as_object().map_or(0, |all| all.len()) == peers
    };
    eventually(&format!("the client is in the state {state} with {peers} peers"), TIMEOUT, matches).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sessions_are_revoked_on_all_replicas() {
    let mut cluster = Cluster::start(3).await;
    let key = cluster.cli(1, "apikeys create");
    let cookie = sign_in(&cluster, 2, &key).await;
    let first = cluster.kill_leader().await;
    let survivors = [first, first % 3 + 1];
    let streams = [events(&cluster, survivors[0], &cookie).await, events(&cluster, survivors[1], &cookie).await];

    let started = Instant::now();
    let closing = streams.map(|mut stream| {
        tokio::spawn(async move { stream.read_to_end(&mut Vec::new()).await.map(|_| started.elapsed()) })
    });
    cluster.cli(first, "apikeys expire --id 1");
    for (at, closing) in survivors.into_iter().zip(closing) {
        assert_eq!(status(&cluster, at, &cookie).await, 401);
        let closed =
            tokio::time::timeout(TIMEOUT, closing).await.expect("the stream closes").expect("the task does not panic");
        println!("replica {at} closed the event stream {closed:?} after the command started");
    }
    let dead = 6 - survivors[0] - survivors[1];
    cluster.start_replica(dead);
    cluster.healthy().await;
    assert_eq!(status(&cluster, dead, &cookie).await, 401);
}

#[tokio::test(flavor = "multi_thread")]
async fn disabled_user_needs_login() {
    let mut cluster = Cluster::start(3).await;
    let follower = cluster.leader(1).await % 3 + 1;
    cluster.create_user(1, "alice");
    cluster.cli(1, "apikeys create --owner alice");
    let fleet = Fleet::start(&[]);
    let server_key = cluster.cli(1, "preauthkeys create --tags tag:server");
    let server = fleet.up("server", Up::at(cluster.url(follower)).key(&server_key)).await;
    let address = server.running().await[0];
    let (laptop, key) = (Tailscaled::start().await, cluster.cli(1, "preauthkeys create --user alice --reusable"));
    laptop.join(&cluster.url(follower), "laptop", &key, &[]);
    reaches_state(&laptop, "Running", 1).await;

    assert!(cluster.cli(1, "users disable --name alice").contains("apikeys expire --id 1"));
    reaches_state(&laptop, "NeedsLogin", 0).await;
    assert!(cluster.cli(2, "nodes list").contains("user disabled"));
    for (command, hint) in [("users list", "Disabled users: 1"), ("preauthkeys create --user alice", "users enable")] {
        let output = cluster.run(1, &command.split(' ').collect::<Vec<_>>());
        assert!(String::from_utf8_lossy(&output.stderr).contains(hint), "{output:?}");
    }
    assert!(cluster.cli(3, "users roles").contains("disabled by an admin"));
    let newcomer = fleet.up("newcomer", Up::at(cluster.url(follower)).key(&key)).await;
    assert!(newcomer.login_error().await.contains("users enable"));
    newcomer.close().await;

    let at = cluster.kill_leader().await;
    cluster.cli(at, "users enable --name alice");
    assert!(cluster.cli(at, "users roles").contains("active"));
    reaches_state(&laptop, "Running", 1).await;
    laptop.prints(&["ping", "--tsmp", "-c", "3", &address.to_string()], "pong").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn stock_client_cannot_outlast_its_expiry() {
    let cluster =
        Cluster::start_with(1, Settings { config: "node: {expiry: 1h}\n".into(), ..Settings::default() }).await;
    cluster.create_user(1, "alice");
    let key = cluster.cli(1, "preauthkeys create --user alice --reusable");
    let (laptop, server) = (Tailscaled::start().await, Tailscaled::start().await);
    laptop.join(&cluster.url(1), "laptop", &key, &[]);
    server.join(&cluster.url(1), "server", &key, &[]);
    let expiry = || cluster.nodes(1)[0]["expiry"].as_str().and_then(|time| time.parse::<jiff::Timestamp>().ok());
    let before = expiry();
    laptop.tailscale(&["debug", "set-expire", "--in", "87600h"]);
    assert!(expiry().is_some_and(|end| end.duration_since(jiff::Timestamp::now()).as_secs() <= 3600), "{before:?}");

    cluster.cli(1, "nodes expire -i 1");
    reaches_state(&laptop, "NeedsLogin", 0).await;
    let is_shown_expired = || {
        client_status(&server)["Peer"]
            .as_object()
            .is_some_and(|peers| peers.values().all(|peer| peer["Expired"] == true))
    };
    eventually("the peer lists the laptop as expired", TIMEOUT, is_shown_expired).await;
}

/// `tests/e2e/run-upgrade` builds the previous release and runs this test.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the previous release: make check-all"]
async fn rolling_upgrade_keeps_access_and_revocations() {
    let release = Some(crate::support::previous_release());
    let config = "node: {expiry: 1h}\n".into();
    let mut cluster = Cluster::start_with(3, Settings { release, config, ..Settings::default() }).await;
    cluster.create_user(1, "alice");
    cluster.set_policy(1, r#"{"tagOwners": {"tag:server": []}}"#);
    let auth_key = cluster.cli(1, "preauthkeys create --user alice --reusable");
    let fleet = Fleet::start(&[]);
    let first = fleet.up("first", Up::at(cluster.url(1)).key(&auth_key)).await;
    first.running().await;
    let api_key = cluster.cli(1, "apikeys create --role auditor");
    let mut cookies = vec![sign_in(&cluster, 1, &api_key).await];

    for id in 1..=3 {
        cluster.upgrade(id).await;
        cluster.run(id, &["cluster", "transfer-leader", &id.to_string()]);
        let name = format!("node-{id}");
        let node = fleet.up(&name, Up::at(cluster.url(id)).key(&auth_key)).await;
        first.reaches(node.running().await[0], &name).await;
        cookies.push(sign_in(&cluster, id, &api_key).await);
        cluster.cli(id, &format!("apikeys create --role auditor --owner step-{id}"));
        cluster.cli(id, &format!("dns records add --name www{id} --type A --value 192.0.2.{id}"));
        cluster.cli(id, &format!("nodes rename -i {} renamed-{id}", id + 1));
        cluster.cli(id, &format!("nodes expire -i {}", id + 1));
        cluster.cli(id, &format!("nodes tag -i {} -t tag:server", id + 1));
        for (cookie, at) in cookies.iter().flat_map(|cookie| [1, 2, 3].map(|at| (cookie, at))) {
            assert_eq!(status(&cluster, at, cookie).await, 200);
        }
        cluster.cli(id, "cluster verify");
    }
    cluster.cli(1, "apikeys expire --id 1");
    for cookie in &cookies {
        assert_eq!(status(&cluster, 2, cookie).await, 401);
    }
    assert_eq!(cluster.cli(2, "dns records list").matches("www").count(), 3);
    cluster.cli(2, "users disable --name alice");
    first.state("NeedsLogin").await;
    cluster.cli(3, "cluster verify");
}
