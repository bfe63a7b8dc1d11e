//! Keeps packets within their tailnet, and each hosted tailnet within its quota.

use super::Relay;
use quorumscale_cluster::Cluster;
use quorumscale_limits::Pacer;
#[allow(clippy::disallowed_types, reason = "the relay serves all tailnets")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_state::{NodeId, TailnetId};
use quorumscale_tailcfg::NodeKey;
use std::time::Duration;

/// For how long a tailnet can save up its quota.
const BURST: Duration = Duration::from_millis(250);

pub(super) struct Boundaries {
    cluster: Cluster,
    are_linked: Box<dyn Fn(NodeId, NodeId) -> bool + Send + Sync>,
    traffic: Pacer<TailnetId>,
}

/// Makes a relay separate the cluster's tailnets. `are_linked` returns true for two nodes that a share connects.
pub fn separate_tailnets(
    relay: &Relay,
    cluster: Cluster,
    are_linked: impl Fn(NodeId, NodeId) -> bool + Send + Sync + 'static,
) {
    _ = relay.inner.boundaries.set(Boundaries {
        cluster,
        are_linked: Box::new(are_linked),
        traffic: Pacer::new(BURST),
    });
}

impl super::relay::Inner {
    /// Returns a key's tailnet. Unknown keys, which only an open relay admits, count as the default tailnet's.
    pub(super) fn tailnet_of(&self, key: &NodeKey) -> TailnetId {
        let view = self.boundaries.get().map(|boundaries| boundaries.cluster.view());
        let found = view.as_ref().filter(|view| view.has_hosted()).and_then(|view| view.locate_node(key));
        found.map_or(TailnetId::DEFAULT, |(state, _)| state.tailnet_id())
    }

    /// Returns true if a packet may pass between two clients that were admitted to different tailnets.
    pub(super) fn may_cross(&self, from: &NodeKey, to: &NodeKey) -> bool {
        let Some(boundaries) = self.boundaries.get() else { return true };
        let view = boundaries.cluster.view();
        let Some(((sender, from), (receiver, to))) = view.locate_node(from).zip(view.locate_node(to)) else {
            return false;
        };
        // An open relay may have admitted a client before this replica knew its node.
        sender.tailnet_id() == receiver.tailnet_id() || (boundaries.are_linked)(to.id, from.id)
    }

    /// Charges a packet to its sender's tailnet. Returns false if it has to be dropped.
    pub(super) fn is_within_quota(&self, tailnet: TailnetId, bytes: u64) -> bool {
        let Some(boundaries) = self.boundaries.get().filter(|_| !tailnet.is_default()) else { return true };
        let view = boundaries.cluster.view();
        let Some(quotas) = view.hosted(tailnet).and_then(|state| Some(state.tailnet()?.quotas)) else { return false };
        let rate = f64::from(quotas.relay_mbit_per_second) * 1e6 / 8.0;
        let is_admitted = boundaries.traffic.reserve(tailnet, bytes as f64, rate, Duration::ZERO).is_ok();
        match boundaries.cluster.account_of(tailnet) {
            account if is_admitted => account.count(|usage| usage.relay_bytes += bytes),
            account => account.count_refusal("relayed packets"),
        }
        is_admitted
    }
}
