//! Finds out when the servers accept a change again.
//!
//! The probe has a thread and connections of its own. Those of the nodes wait behind the handshakes of all nodes that
//! reconnect, for seconds after the servers could answer.

use super::Swarm;
use super::connection::{Connection, Server};
use super::node::Node;
use futures::future::{join_all, select_all};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::oneshot;

/// The timeout of one attempt, and the pause after one that failed.
const ATTEMPT: Duration = Duration::from_millis(500);
const PAUSE: Duration = Duration::from_millis(20);

/// A probe that is connected. Dropping it ends its thread.
pub(super) struct WriteProbe {
    /// Starts the attempts, and takes their result.
    start: oneshot::Sender<oneshot::Sender<Instant>>,
}

impl WriteProbe {
    /// Connects to all servers that can be reached.
    pub async fn connect(swarm: Arc<Swarm>) -> Self {
        let (start, started) = oneshot::channel();
        let (connecting, connected) = oneshot::channel();
        std::thread::spawn(move || match tokio::runtime::Builder::new_current_thread().enable_all().build() {
            Ok(runtime) => runtime.block_on(run(&swarm, connecting, started)),
            Err(error) => swarm.record_error(format!("the time to the next write cannot be measured: {error}")),
        });
        // An error means that the thread has ended, so `first_write` has no result.
        let _ = connected.await;
        Self { start }
    }

    /// Tries changes at all servers, and returns when the first one was accepted.
    pub async fn first_write(self) -> Option<Instant> {
        let (result, written) = oneshot::channel();
        self.start.send(result).ok()?;
        written.await.ok()
    }
}

async fn run(swarm: &Swarm, connecting: oneshot::Sender<()>, started: oneshot::Receiver<oneshot::Sender<Instant>>) {
    let clients = join_all(swarm.plan.servers.iter().map(async |server| {
        let node = swarm.any_node();
        (server, node.open_another(swarm, server).await.ok(), node)
    }));
    let clients = clients.await;
    // Errors of the channels mean that nobody waits any more.
    let _ = connecting.send(());
    let Ok(mut result) = started.await else { return };
    let attempts = clients.into_iter().map(|(server, open, node)| Box::pin(write(swarm, server, open, node)));
    tokio::select! {
        _ = select_all(attempts) => result.send(Instant::now()).unwrap_or_default(),
        () = result.closed() => {}
    }
}

/// Changes the node's endpoint at one server until that is accepted.
async fn write(swarm: &Swarm, server: &Server, mut connection: Option<Connection>, node: Arc<Node>) {
    loop {
        if let Some(sender) = connection.as_ref().and_then(Connection::sender) {
            node.choose_endpoint();
            if let Ok(Ok(())) = tokio::time::timeout(ATTEMPT, node.report_on(sender)).await {
                return;
            }
        } else {
            connection = node.open_another(swarm, server).await.ok();
        }
        tokio::time::sleep(PAUSE).await;
    }
}
