//! Detects several running clients with one node key, as after a VM was cloned.
//!
//! Each client process has its own disco key. When a node reports a new one, its older stream belongs either to a
//! process that is gone or to a clone, and a ping shows which. A clone keeps its stream: it would otherwise reconnect
//! and displace the other client in turn.

use super::Inner;
use super::mailbox::StreamEnd;
use super::registry::StreamId;
use quorumscale_state::{Command, NodeId, SessionId};
use quorumscale_util::boxed::SpawnBoxed;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// A client that starts can report its disco key this long before it opens its stream.
const STREAM_DELAY: Duration = Duration::from_secs(20);
const PING_TIMEOUT: Duration = Duration::from_secs(5);
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

impl Inner {
    /// Starts watching the node's streams that were opened with a disco key other than its current one.
    pub fn watch_displaced(self: &Arc<Self>, node: NodeId) {
        let Some(current) = self.cluster.view().node(node).and_then(|node| node.disco_key) else { return };
        for stream in self.registry.claim_displaced(node, current) {
            self.runtime.spawn_boxed(self.clone().watch(stream));
        }
    }

    async fn watch(self: Arc<Self>, stream: StreamId) {
        let (started, mut is_clone) = (Instant::now(), false);
        while let Some(target) = self.registry.ping_target(stream) {
            let (view, session) = (self.cluster.view(), target.session);
            let Some(disco_key) = view.node(stream.node).map(|node| node.disco_key) else { return };
            // Sessions outlive their streams, but only the local ones can be checked for that.
            let is_rival = |other: SessionId| {
                other != session && (other.replica != session.replica || self.registry.has_session(other))
            };
            if !view.sessions_of(stream.node).any(is_rival) {
                if !is_clone && started.elapsed() < STREAM_DELAY {
                    drop(view);
                    tokio::time::sleep(CHECK_INTERVAL).await;
                    continue;
                }
                return match is_clone {
                    // The remaining client reconnects, and reports its own keys and endpoints again.
                    true => self.end(stream, StreamEnd::Replaced),
                    // The client has rotated its disco key.
                    false => self.registry.release_displaced(stream, disco_key),
                };
            }
            is_clone = is_clone || self.ping(target, PING_TIMEOUT).await.is_some_and(|ping| ping.took.is_some());
            if !is_clone {
                return self.end(stream, StreamEnd::Replaced);
            }
            if !view.is_duplicate(session) {
                match self.cluster.submit(Default::default(), Command::FlagDuplicate { session }).await {
                    Ok(_) => tracing::warn!(node = %stream.node, "several running clients share this node's key"),
                    Err(error) => tracing::debug!(%error, "cannot flag a cloned node yet"),
                }
            }
            drop(view);
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    }
}
