//! Tests that a request's ID appears in the logs of the follower and of the leader.

use super::*;
use quorumscale_util::request_id::TraceId;
use std::io;
use std::sync::Mutex;
use tracing::Level;
use tracing_subscriber::filter::Targets;
use tracing_subscriber::prelude::*;

static LOG: Mutex<Vec<u8>> = Mutex::new(Vec::new());

struct LogWriter;

impl io::Write for LogWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        LOG.lock().unwrap().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Returns true if a line of the log contains both the ID and the text.
fn logged(id: TraceId, text: &str) -> bool {
    let field = format!("request_id={id}");
    String::from_utf8_lossy(&LOG.lock().unwrap()).lines().any(|line| line.contains(&field) && line.contains(text))
}

#[tokio::test(flavor = "multi_thread")]
async fn request_id_reaches_the_leader() {
    // The subscriber has to be global, because each replica runs on its own threads.
    let layer = tracing_subscriber::fmt::layer().with_ansi(false).with_writer(|| LogWriter);
    let filter = Targets::new().with_target("quorumscale_cluster", Level::DEBUG);
    tracing_subscriber::registry().with(layer).with(filter).init();

    let replicas = TestReplicas::three().await;
    let leader = replicas.leader_of(&[1, 2, 3]).await;
    let follower = replicas.at(leader % 3 + 1);

    let write = TraceId::random();
    write.scope(create(follower, "alice")).await;
    assert!(logged(write, "forwarding a write"));
    assert!(logged(write, &format!("handling a forwarded write replica={leader}")));

    let change = TraceId::random();
    change.scope(follower.promote(ReplicaId(leader))).await.unwrap();
    assert!(logged(change, "forwarding a membership change"));
    assert!(logged(change, &format!("handling a forwarded membership change replica={leader}")));
    replicas.stop_all().await;
}
