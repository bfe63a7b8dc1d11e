//! Automatic membership for the pods of a StatefulSet, which share one configuration and may lose their volumes.
//!
//! A pod has a fixed *ordinal* and address. Its replica ID belongs to its volume: the ID is stored only in the same
//! database as the vote and the log, and a pod with an empty volume has no ID and runs no Raft instance. The pod
//! *claims* a new ID from the leader (`join`). The leader then removes the pod's previous replica, adds the new one as
//! a learner, and promotes it when it has caught up (`reconcile`).
//!
//! # Why this is safe
//!
//! 1. **No replica forgets a vote or an entry.** A claim is a replicated command that succeeds at most once for each
//!    ID, and a pod uses an ID only if its own claim succeeded. Each ID therefore has at most one volume. To Raft, a
//!    lost volume is a replica that stays down. Certificates name the ID, so the pod's new replica never receives
//!    calls that are meant for the old one. A pod that crashes before it has stored anything claims another ID.
//! 2. **Only a quorum changes the membership.** Every step is an ordinary Raft membership change, derived from the
//!    replicated state, so a new leader continues where the previous one stopped. If a majority of the volumes is
//!    lost, no claim succeeds, and the empty pods wait for an administrator.
//! 3. **No empty cluster replaces one that has data.** Only pod 0 creates a cluster, and only if every other pod
//!    responds that it is empty. A pod that doesn't respond may have data. If all volumes are empty, the pods cannot
//!    distinguish a first start from a total loss, so pod 0 also needs permission: a deadline that has not passed, or
//!    [`allow_bootstrap`].
//! 4. **A restart removes no member.** The leader removes a member only if its pod has claimed a newer ID, or if its
//!    ordinal is beyond the number of replicas. It never removes a member for not responding, and removes a voter only
//!    if a majority of the remaining voters respond.
//! 5. **A pod gives up only data that the cluster no longer counts on**: its replica was removed or replaced, its
//!    cluster was replaced by a recovered one, or the store has neither a vote nor a log entry.
//!
//! # Operation
//!
//! A replica ID belongs to a volume, not to a pod. Pods 0, 1 and 2 start as replicas 1, 2 and 3. Each time a pod joins
//! with an empty volume, its ID increases by 10, so pod 2 becomes replica 13 and then replica 23. The pod keeps its
//! name, its peer address and its relay region. If you set `cluster.preferred_leader`, update it after that pod has
//! rejoined.
//!
//! - **Growing.** Each new pod joins like a pod that lost its volume. If the pod still has a volume from an earlier
//!   time, it first moves that data to `previous-replica` in `data_dir`. You can delete that directory.
//! - **Shrinking.** Before Kubernetes stops any pod, a hook runs `cluster resize`. The leader hands over its role if
//!   necessary, and removes the departing replicas one at a time. If a removal would lose the quorum, the hook fails
//!   and Helm stops the upgrade. Pods that have already left then rejoin.
//!
//! If the hook doesn't run, as with `--no-hooks` or `helm template`, Kubernetes stops the pods first. The leader
//! removes their replicas once the kubelet has updated the file with the number. Until then, the remaining pods must
//! all be running and must be a majority, as in a change from five replicas to three. Without the hook, a change from
//! three replicas to one loses the quorum until you change the number back.

mod client;
mod join;
mod member;
mod reconcile;
mod resize;
mod service;
mod size;
mod survey;
#[cfg(test)]
mod tests;
mod volume;

pub(crate) use join::join;
pub(crate) use member::Member;
pub use quorumscale_cluster_types::stateful_set::{InvalidPeerAddress, PeerAddress, StatefulSet, is_host_port};
pub use resize::{ResizeError, resize};
pub(crate) use service::PodService;
pub use size::{InvalidSize, MAX_REPLICAS, parse_size};
pub use volume::{allow_bootstrap, request_recovery, stored_id};

use crate::{Cluster, Options, RunningReplica, StartError};
use std::sync::Arc;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

impl Cluster {
    /// Starts a replica like [`Cluster::start`]. While a pod waits to join its cluster, `waiting` holds the reason, and
    /// the future can be dropped because no store is open.
    pub async fn start_pod(options: Options, waiting: &watch::Sender<Option<String>>) -> Result<Self, StartError> {
        let replica = crate::replica::start::start_reporting(options, waiting).await?;
        Ok(Self { replica: Arc::new(RunningReplica::new(replica)), scope: None, caller: None, is_prepaid: false })
    }

    /// Returns true if this replica is a pod that is not a voter yet. It becomes one after it has caught up.
    pub fn is_joining(&self) -> bool {
        let node = &self.replica.node;
        node.options().stateful_set.is_some() && !node.members().get(&node.id()).is_some_and(|(_, voter)| *voter)
    }

    /// Returns a token that is canceled when this pod has to restart, for example to rejoin after it was removed.
    pub fn restart_requested(&self) -> CancellationToken {
        self.replica.restart.clone()
    }
}
