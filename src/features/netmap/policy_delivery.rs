//! Tracks whether each client has received the current policy.
//!
//! Clients don't confirm maps. An HTTP/2 ping follows each message with a new policy, and its response proves that the
//! client's process has read that far.

use super::Inner;
use super::client_activity::{ClientActivity, RequestedPing};
use quorumscale_cluster::calls::Call;
use quorumscale_state::NodeId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The progress of policy changes through one stream.
#[derive(Debug, Default)]
pub(super) struct Delivery {
    pub is_queued: bool,
    pub is_being_sent: bool,
    receipt: Option<RequestedPing>,
}

impl Delivery {
    /// Records that the stream is rendering the queued changes.
    pub fn take(&mut self) {
        self.is_being_sent |= std::mem::take(&mut self.is_queued);
    }

    /// Records that the connection has consumed a message.
    pub fn sent(&mut self, connection: &ClientActivity) {
        if std::mem::take(&mut self.is_being_sent) {
            self.receipt = Some(connection.request_ping());
        }
    }

    fn is_complete(&self) -> bool {
        !self.is_queued && !self.is_being_sent && self.receipt.as_ref().is_none_or(RequestedPing::is_answered)
    }
}

/// Asks a replica which of its clients have not received a version of the policy.
#[derive(Serialize, Deserialize)]
pub struct ListOutdated {
    pub version: u64,
}

impl Call for ListOutdated {
    const NAME: &str = "outdated-nodes";
    type Response = BTreeSet<NodeId>;
}

pub(super) fn serve(inner: &Arc<Inner>) {
    let weak = Arc::downgrade(inner);
    inner.cluster.serve_call(move |ListOutdated { version }| {
        let inner = weak.upgrade()?;
        let is_behind = inner.cluster.view().policy_version() < version;
        let streams = inner.registry.all().into_iter();
        let outdated = streams.filter(|(_, mailbox)| is_behind || !mailbox.delivery(|it| it.is_complete()));
        Some(outdated.map(|(stream, _)| stream.node).collect())
    });
}
