//! Sends a client the current recorders once that closes none of its SSH sessions, or once a recording has failed
//! (`render/recorders.rs`).

use super::priority::Priority;
use super::stream_calls::StreamCall;
use super::{Hub, Inner, c2n};
use quorumscale_cluster::{C2nError, C2nRequest};
use quorumscale_state::NodeId;
use quorumscale_tailcfg::MachineKey;
use quorumscale_util::boxed;
use std::sync::Arc;
use std::time::Duration;

const CHECK_INTERVAL: Duration = Duration::from_secs(60);
const TIME_LIMIT: Duration = Duration::from_secs(10);

impl Inner {
    /// Waits until a client has no SSH session, and releases its recorders.
    pub async fn release_recorders_when_idle(self: Arc<Self>, node: NodeId) {
        loop {
            match c2n::ask(&self, node, C2nRequest::Metrics, TIME_LIMIT).await {
                Ok(metrics) if has_sessions(&metrics) => {}
                Err(C2nError::TimedOut(_) | C2nError::Busy) => {}
                _ => break,
            }
            tokio::time::sleep(CHECK_INTERVAL).await;
        }
        self.release_recorders(node);
    }

    /// Returns false if the node has no stream on this replica.
    pub fn release_recorders(&self, node: NodeId) -> bool {
        let streams = self.registry.streams_of([node]);
        for (_, mailbox) in &streams {
            mailbox.release_recorders();
            mailbox.add(self.cluster.view().node_count(), |changes| changes.rules = true);
        }
        self.updates.request_round(Priority::Routine);
        !streams.is_empty()
    }
}

impl Hub {
    /// Sends the current recorders to a machine whose recording has failed, on whichever replica it is.
    pub fn recording_failed(&self, machine: &MachineKey) {
        for node in self.inner.cluster.view().nodes_of_machine(machine).map(|node| node.id) {
            self.inner.release_recorders(node);
            boxed::spawn(Arc::clone(&self.inner).call_streams(vec![node], StreamCall::ReleaseRecorders { node }));
        }
    }
}

fn has_sessions(metrics: &[u8]) -> bool {
    let text = String::from_utf8_lossy(metrics);
    text.lines().filter_map(|line| line.strip_prefix("ssh_active_sessions ")).any(|count| count != "0")
}
