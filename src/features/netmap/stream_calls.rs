//! Passes a client's requests on to the replica that has its stream.
//!
//! Each request may have its own connection, which a load balancer sends to any replica. Most requests only need the
//! replicated state. These are the ones that concern the stream itself.

use super::c2n::MAX_RESPONSE;
use super::render::RecorderLists;
use super::{Hub, Inner};
use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use quorumscale_cluster::calls::Call;
use quorumscale_state::NodeId;
use quorumscale_state::tka::AumHash;
use quorumscale_tailcfg::MachineKey;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::sync::Arc;

#[derive(Serialize, Deserialize)]
pub(super) enum StreamCall {
    C2nResponse { name: String, machine: MachineKey, base64: String },
    LockHead { node: NodeId, head: Option<AumHash> },
    HoldRecorders { node: NodeId, lists: Option<RecorderLists> },
    ReleaseRecorders { node: NodeId },
    PingResponse { name: String, machine: MachineKey },
}

impl Call for StreamCall {
    const NAME: &str = "stream";
    /// Whether the replica had a use for the call.
    type Response = bool;
}

pub(super) fn serve(inner: &Arc<Inner>) {
    let weak = Arc::downgrade(inner);
    inner.cluster.serve_call(move |call| {
        let inner = weak.upgrade()?;
        Some(match call {
            StreamCall::C2nResponse { name, machine, base64 } => {
                inner.c2n.respond(&name, &machine, BASE64_STANDARD.decode(base64).ok()?.into())
            }
            StreamCall::LockHead { node, head } => inner.record_lock_head(node, head),
            StreamCall::HoldRecorders { node, lists } => {
                inner.recorder_holds.set(node, lists);
                true
            }
            StreamCall::ReleaseRecorders { node } => inner.release_recorders(node),
            StreamCall::PingResponse { name, machine } => inner.pings.answered(&name, &machine),
        })
    });
}

impl Inner {
    /// Sends a call to the other replicas on which the nodes have sessions. Returns true if one had a use for it.
    pub async fn call_streams(self: Arc<Self>, nodes: Vec<NodeId>, call: StreamCall) -> bool {
        let view = self.cluster.view();
        let mut replicas: BTreeSet<_> =
            nodes.into_iter().flat_map(|node| view.sessions_of(node)).map(|it| it.replica).collect();
        drop(view);
        replicas.remove(&self.cluster.id());
        let calls: FuturesUnordered<_> =
            replicas.into_iter().map(|replica| self.cluster.call(replica, &call)).collect();
        calls.any(|response| std::future::ready(response == Ok(true))).await
    }
}

impl Hub {
    /// Like [`Hub::answered`], for a ping that any replica has sent.
    pub async fn route_ping_response(&self, name: String, machine: MachineKey) -> bool {
        self.answered(&name, &machine) || {
            let nodes = self.inner.cluster.view().nodes_of_machine(&machine).map(|node| node.id).collect();
            Arc::clone(&self.inner).call_streams(nodes, StreamCall::PingResponse { name, machine }).await
        }
    }

    /// Like [`Hub::c2n_response`], for a request that any replica has sent.
    pub async fn route_c2n_response(&self, name: String, machine: MachineKey, mut response: Bytes) -> bool {
        if self.c2n_response(&name, &machine, response.clone()) {
            return true;
        }
        let nodes: Vec<_> = self.inner.cluster.view().nodes_of_machine(&machine).map(|node| node.id).collect();
        if nodes.is_empty() {
            return false;
        }
        // One more byte lets the other replica report that the response is too large.
        response.truncate(MAX_RESPONSE + 1);
        let call = StreamCall::C2nResponse { name, machine, base64: BASE64_STANDARD.encode(response) };
        Arc::clone(&self.inner).call_streams(nodes, call).await
    }
}
