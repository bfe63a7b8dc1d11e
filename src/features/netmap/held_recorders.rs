//! Sends a client the current recorders once that closes none of its SSH sessions, or once a recording has failed
//! (`render/recorders.rs`).
//!
//! The client may reconnect to any replica in the meantime. Its replica therefore sends the held lists to the others
//! after each check, which also reaches those that have restarted.

use super::priority::Priority;
use super::render::{RecorderLists, Recorders, SentState};
use super::stream_calls::StreamCall;
use super::{Hub, Inner, c2n, lock};
use quorumscale_cluster::{C2nError, C2nRequest};
use quorumscale_state::NodeId;
use quorumscale_tailcfg::MachineKey;
use quorumscale_util::boxed;
use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

const CHECK_INTERVAL: Duration = Duration::from_secs(60);
const TIME_LIMIT: Duration = Duration::from_secs(10);
/// How long a replica remembers a hold that is not confirmed. It outlasts a client's move from a frozen replica.
const HOLD_LIFETIME: Duration = Duration::from_secs(10 * 60);

/// The recorders that clients were allowed to keep, on any replica.
#[derive(Default)]
pub(super) struct RecorderHolds(Mutex<HashMap<NodeId, (RecorderLists, Instant)>>);

impl RecorderHolds {
    pub fn get(&self, node: NodeId) -> Option<RecorderLists> {
        lock(&self.0).get(&node).filter(|(_, since)| since.elapsed() < HOLD_LIFETIME).map(|(lists, _)| lists.clone())
    }

    pub fn set(&self, node: NodeId, lists: Option<RecorderLists>) {
        match lists {
            Some(lists) => _ = lock(&self.0).insert(node, (lists, Instant::now())),
            None => _ = lock(&self.0).remove(&node),
        }
    }

    pub fn trim(&self) {
        lock(&self.0).retain(|_, (_, since)| since.elapsed() < HOLD_LIFETIME);
    }
}

/// Exists while a stream's client keeps its earlier recorders.
pub(super) struct StreamHold {
    ssh_policy: Arc<str>,
    _watch: AbortOnDropHandle<()>,
}

impl Inner {
    /// Starts, updates or removes a stream's hold after a message was rendered.
    pub fn follow_recorders(self: &Arc<Self>, hold: &mut Option<Box<StreamHold>>, sent: &SentState) {
        let node = sent.own.node.id;
        if sent.recorders != Recorders::Held {
            if hold.take().is_some() {
                self.forget_recorders(node);
            }
            return;
        }
        if hold.as_ref().is_some_and(|hold| Arc::ptr_eq(&hold.ssh_policy, &sent.ssh)) {
            return;
        }
        self.recorder_holds.set(node, Some(RecorderLists::of(&sent.ssh)));
        match hold {
            Some(hold) => hold.ssh_policy = sent.ssh.clone(),
            None => {
                let _watch = AbortOnDropHandle::new(boxed::spawn(Arc::clone(self).release_recorders_when_idle(node)));
                *hold = Some(Box::new(StreamHold { ssh_policy: sent.ssh.clone(), _watch }));
            }
        }
    }

    /// Removes a client's hold on all replicas.
    pub fn forget_recorders(self: &Arc<Self>, node: NodeId) {
        self.recorder_holds.set(node, None);
        boxed::spawn(Arc::clone(self).share_hold(node));
    }

    /// Confirms this replica's record of a client's hold, and sends it to the others.
    async fn share_hold(self: Arc<Self>, node: NodeId) {
        let lists = self.recorder_holds.get(node);
        self.recorder_holds.set(node, lists.clone());
        let call = StreamCall::HoldRecorders { node, lists };
        let replicas: Vec<_> = self.cluster.view().replicas().map(|replica| replica.id).collect();
        let others = replicas.into_iter().filter(|replica| *replica != self.cluster.id());
        let calls: Vec<_> = others.map(|replica| self.cluster.call(replica, &call)).collect();
        futures::future::join_all(calls).await;
    }

    /// Waits until a client has no SSH session, and releases its recorders.
    async fn release_recorders_when_idle(self: Arc<Self>, node: NodeId) {
        loop {
            match c2n::ask(&self, node, C2nRequest::Metrics, TIME_LIMIT).await {
                Ok(metrics) if has_sessions(&metrics) => Arc::clone(&self).share_hold(node).await,
                // After a disconnect, the client's next stream takes over the hold.
                Err(C2nError::TimedOut(_) | C2nError::Busy | C2nError::Disconnected | C2nError::NotConnected) => {}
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
