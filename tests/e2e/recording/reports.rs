//! The endpoint to which clients report recording failures.

use super::tailnet::{TIMEOUT, policy};
use crate::support::{Cluster, Machine, Session, eventually, server_key};
use serde_json::{Value, json};

/// A registered machine with an open connection.
pub struct Reporter {
    machine: Machine,
    session: Session,
}

impl Reporter {
    pub async fn join(cluster: &Cluster, name: &str, tag: &str) -> Self {
        let (machine, server) = (Machine::new(name), server_key(&cluster.url(1)).await);
        let key = cluster.cli(1, &format!("preauthkeys create --tags {tag}"));
        assert!(machine.register(cluster.address(1), &server, &key).await.expect("a response").accepted());
        Self { session: Session::open(cluster.address(1), &server, &machine).await.expect("a connection"), machine }
    }

    /// Sends a valid report with one field replaced. Returns the status, or 0 if the connection is closed.
    pub async fn report(&mut self, field: &str, value: impl Into<Value>) -> u16 {
        let mut body = json!({
            "EventType": 1, "ConnectionID": "ssh-conn-1", "NodeKey": self.machine.node_key, "SrcNode": 2,
            "LocalUser": "root", "RecordingAttempts": [{"Recorder": "100.64.0.2:80", "FailureMessage": "timeout"}],
        });
        body[field] = value.into();
        self.session.post("/machine/ssh/notify", body.to_string().as_bytes()).await.map_or(0, |(status, _)| status)
    }
}

fn failures(cluster: &Cluster) -> Value {
    cluster.json(1, &["recordings", "status"])["failures"].take()
}

#[tokio::test(flavor = "multi_thread")]
async fn reports_are_authorized_and_bounded() {
    let cluster = Cluster::start(1).await;
    cluster.set_policy(1, &policy("accept", true));
    let mut web = Reporter::join(&cluster, "web", "tag:server").await;
    let mut db = Reporter::join(&cluster, "db", "tag:server").await;
    let mut unrecorded = Reporter::join(&cluster, "recorder", "tag:recorder").await;
    assert_eq!(unrecorded.report("EventType", 1).await, 403);
    assert_eq!(db.report("NodeKey", web.machine.node_key.as_str()).await, 403);
    assert_eq!(web.report("EventType", 4).await, 400);
    assert_eq!(web.report("SrcNode", "laptop").await, 400);
    assert_eq!(web.report("LocalUser", "a".repeat(20_000)).await, 413);
    assert_eq!(failures(&cluster), json!([]));

    assert_eq!(web.report("ConnectionID", "\n".repeat(5_000)).await, 201);
    let detail = failures(&cluster)[0]["detail"].as_str().expect("a detail").to_owned();
    assert!(detail.starts_with("as \"root\": recorder 100.64.0.2: timeout"), "{detail}");
    assert!(detail.len() < 200 && !detail.contains('\n'), "{detail}");
    let status = cluster.cli(1, "recordings status");
    assert!(
        status.contains("no recorder online") && status.contains("refused: node 2 (db) to node 1 (web)"),
        "{status}"
    );

    let mut accepted = 0;
    while web.report("EventType", 3).await != 429 {
        accepted += 1;
        assert!(accepted < 600, "reports are not rate-limited");
    }
    let rejection = web.session.get("/machine/ssh/unrecorded/2?local_user=root").await;
    assert_eq!(rejection, Ok((200, r#"{"reject":true}"#.into())));
    assert_eq!(db.report("EventType", 2).await, 201);
    cluster.cli(1, "nodes expire --identifier 2 --force");
    assert_eq!(db.report("EventType", 2).await, 403);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: tests/e2e/run-slow"]
async fn report_does_not_wait_for_a_quorum() {
    let mut cluster = Cluster::start(3).await;
    cluster.set_policy(1, &policy("accept", true));
    let mut web = Reporter::join(&cluster, "web", "tag:server").await;
    cluster.kill(2);
    cluster.kill(3);
    // The replica closes its connections as soon as it detects the outage.
    assert!(matches!(web.report("EventType", 2).await, 0 | 201));
    eventually("the entry is deferred", TIMEOUT, || cluster.log(1).contains("audit entry deferred")).await;
    cluster.start_replica(2);
    cluster.start_replica(3);
    cluster.healthy().await;
    eventually("the entry is replicated", TIMEOUT, || failures(&cluster)[0]["action"] == "recording.terminate").await;
}
