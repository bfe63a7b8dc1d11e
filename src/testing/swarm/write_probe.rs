//! Detects when the servers accept writes again.
//!
//! The probe uses a dedicated thread and dedicated connections. The nodes' own connections queue behind the handshakes
//! of all reconnecting nodes, which can last for seconds after the servers have recovered. The probe therefore doesn't
//! pose as a stock client, whose connections a cluster would retire.

use super::Swarm;
use super::connection::{Connection, Server};
use super::node::Node;
use futures::future::{join_all, select_all};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::oneshot;

/// The timeout for one attempt, and the delay after a failed one.
const ATTEMPT_TIMEOUT: Duration = Duration::from_millis(500);
const PAUSE: Duration = Duration::from_millis(20);
const AGENT: &str = "quorumscale-write-probe";

/// A connected probe. Dropping it stops its thread.
pub(super) struct WriteProbe {
    /// Starts the probe. The value sent is the channel that receives the result.
    start: oneshot::Sender<oneshot::Sender<Instant>>,
}

impl WriteProbe {
    /// Connects to all reachable servers as `node`, which must have an endpoint that it hasn't reported yet.
    pub async fn connect(swarm: Arc<Swarm>, node: Arc<Node>) -> Self {
        let (start, started) = oneshot::channel();
        let (connecting, connected) = oneshot::channel();
        std::thread::spawn(move || match tokio::runtime::Builder::new_current_thread().enable_all().build() {
            Ok(runtime) => runtime.block_on(run(&swarm, &node, connecting, started)),
            Err(error) => swarm.record_error(format!("cannot start the write probe: {error}")),
        });
        // An error means that the thread has exited, in which case `first_write` returns `None`.
        let _ = connected.await;
        Self { start }
    }

    /// Attempts writes on all servers, and returns the time at which the first one was accepted.
    pub async fn first_write(self) -> Option<Instant> {
        let (result, written) = oneshot::channel();
        self.start.send(result).ok()?;
        written.await.ok()
    }
}

async fn run(
    swarm: &Swarm,
    node: &Node,
    connecting: oneshot::Sender<()>,
    started: oneshot::Receiver<oneshot::Sender<Instant>>,
) {
    let connect = async |server| (server, node.open_another(swarm, server).await.ok());
    let clients = join_all(swarm.plan.servers.iter().map(connect)).await;
    // A channel error means that the probe was dropped.
    let _ = connecting.send(());
    let Ok(mut result) = started.await else { return };
    let attempts = clients.into_iter().map(|(server, open)| Box::pin(write(swarm, server, open, node)));
    tokio::select! {
        _ = select_all(attempts) => result.send(Instant::now()).unwrap_or_default(),
        () = result.closed() => {}
    }
}

/// Retries an endpoint change on one server until it is accepted.
async fn write(swarm: &Swarm, server: &Server, mut connection: Option<Connection>, node: &Node) {
    loop {
        let sent = connection.as_ref().map(|open| open.post(AGENT, "/machine/map", node.update().to_string().into()));
        if let Some(Ok(sent)) = sent {
            if let Ok(Ok(_)) = tokio::time::timeout(ATTEMPT_TIMEOUT, sent.bytes()).await {
                return;
            }
        } else {
            connection = node.open_another(swarm, server).await.ok();
        }
        tokio::time::sleep(PAUSE).await;
    }
}
