//! Finds members at their addresses in `cluster.peers` when they don't respond at those in the membership.
//!
//! A replica that has moved announces its address to the leader. If most replicas have moved, they first have to find
//! each other to elect one. Every call checks the replica and cluster IDs, so an outdated list does no harm.

use super::{ProbeResults, Prober};
use crate::raft::node::RaftNode;
use futures::future::join_all;

pub async fn find_moved(node: &RaftNode, prober: &Prober, responses: &ProbeResults) {
    let silent = node.options().peers.iter().filter(|(id, _)| responses.get(id).is_some_and(Result::is_err));
    let searches = silent.map(|(id, configured)| async move {
        let Some(known) = node.address(*id).filter(|known| known != configured) else { return };
        let has_moved = prober.probe_member(*id, configured).await.is_ok_and(|status| status.initialized);
        if has_moved {
            tracing::info!("replica {id} does not respond at {known}: using {configured} from cluster.peers");
        }
        node.links().redirect(*id, &known, has_moved.then_some(configured));
    });
    join_all(searches).await;
}
