//! Lets the replicas of an old cluster recognize the cluster that was restored or recovered from its data.
//!
//! The two may have different secrets, but they have the same data key. A claim is a MAC of the old cluster's ID.

use crate::Cluster;
use crate::peer_monitor::set_replaced;
use quorumscale_state::SecretHash;

/// The HTTP header that carries claims.
pub const HEADER: &str = "quorumscale-replaces";
/// The number of earlier clusters that are claimed.
const MAX_CLAIMS: usize = 16;

/// Anyone can obtain the claims in a response, even from a rehearsal, so they must be useless in a request.
#[derive(Clone, Copy)]
pub enum Carrier {
    Request,
    Response,
}

/// Returns the claims on the clusters that this one replaces, if there are any.
pub fn claims(cluster: &Cluster, carrier: Carrier) -> Option<String> {
    let view = cluster.view();
    let previous = view.server_keys()?.previous_cluster_ids.iter().rev().take(MAX_CLAIMS);
    let claims: Vec<_> = previous.filter_map(|id| claim(cluster, carrier, id)).collect();
    (!claims.is_empty() && !cluster.is_removed()).then(|| claims.join(" "))
}

/// Takes this replica out of service if one of the claims is on its cluster.
pub fn honor(cluster: &Cluster, carrier: Carrier, claims: &[u8]) {
    let own = cluster.view().server_keys().and_then(|keys| claim(cluster, carrier, &keys.cluster_id));
    let Some(own) = own.as_deref().map(SecretHash::of) else { return };
    let is_claimed = String::from_utf8_lossy(claims).split(' ').take(MAX_CLAIMS).any(|it| SecretHash::of(it) == own);
    // A pod would discard its data, which may be newer than the backup.
    if is_claimed && cluster.replica.node.options().stateful_set.is_none() {
        set_replaced(&cluster.replica.node, &cluster.replica.quorum);
    }
}

fn claim(cluster: &Cluster, carrier: Carrier, cluster_id: &str) -> Option<String> {
    let label = match carrier {
        Carrier::Request => "succession request",
        Carrier::Response => "succession response",
    };
    // Without the keys, nothing can be derived.
    cluster.noise_key().map(|_| hex::encode(cluster.derive(label, cluster_id.as_bytes())))
}
