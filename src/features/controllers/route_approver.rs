//! Approves routes automatically according to the policy (`autoApprovers`). The leader does this
//! for the whole cluster.
//!
//! The leader checks a node when its advertised routes or its owner change, and checks all nodes after a policy change
//! or an election. If an administrator revokes an approval, it stays revoked until the node is next checked. A rejected
//! route is never approved automatically, and neither is one that overlaps it.

use ipnet::IpNet;
use quorumscale_cluster::{Cluster, FeedEvent, Unavailable, WriteContext, WriteError};
use quorumscale_policy::CompiledPolicies;
use quorumscale_state::{Batch, Change, Command, Node, NodeId, State};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// The delay before retrying after the cluster failed to accept a write.
const RETRY: Duration = Duration::from_secs(1);

/// Approves routes whenever this replica is the leader, until `stop` is canceled.
pub async fn run(cluster: Cluster, policies: Arc<CompiledPolicies>, stop: CancellationToken) {
    let mut leadership = cluster.leadership();
    let mut batches = cluster.changes();
    let mut before = cluster.view();
    let (mut pending, mut due) = (BTreeSet::from_iter(announcing(&before)), Instant::now());
    loop {
        if !cluster.is_leader() {
            pending.clear();
        } else if due <= Instant::now()
            && let Err(error) = approve_routes_of(&cluster, &policies, &mut pending).await
        {
            tracing::debug!(%error, "failed to auto-approve routes; retrying");
            due = Instant::now() + RETRY;
        }
        let nodes = tokio::select! {
            batch = batches.recv() => match batch {
                Some(FeedEvent::Batch(batch)) => {
                    let nodes = touched(&before, &batch);
                    before = batch.view.clone();
                    nodes
                }
                Some(FeedEvent::Resync) => {
                    before = cluster.view();
                    announcing(&before)
                }
                None => return,
            },
            changed = leadership.changed() => match changed {
                Ok(()) => announcing(&cluster.view()),
                Err(_) => return,
            },
            () = tokio::time::sleep_until(due), if !pending.is_empty() => continue,
            () = stop.cancelled() => return,
        };
        pending.extend(nodes);
    }
}

/// Returns all nodes that announce routes.
fn announcing(view: &State) -> Vec<NodeId> {
    view.nodes().filter(|node| !node.hostinfo.routable_ips.is_empty()).map(|node| node.id).collect()
}

/// Returns the nodes whose auto-approved routes may have changed.
fn touched(before: &State, batch: &Batch) -> Vec<NodeId> {
    if batch.changes.contains(&Change::PolicyChanged) {
        return announcing(&batch.view);
    }
    let differs = |id: &NodeId| match (before.node(*id), batch.view.node(*id)) {
        (Some(old), Some(new)) => old.owner != new.owner || old.hostinfo.routable_ips != new.hostinfo.routable_ips,
        (None, new) => new.is_some(),
        (Some(_), None) => false,
    };
    let changed = batch.changes.iter().filter_map(|change| match change {
        Change::NodeAdded(node) => Some(*node),
        Change::NodeChanged { node, what } if what.record => Some(*node),
        _ => None,
    });
    // Approval also depends on the user's groups and role.
    let has_other_access =
        |id| before.user(id).map(|user| &user.access) != batch.view.user(id).map(|user| &user.access);
    let of_users = batch.changes.iter().filter_map(|change| match change {
        Change::UserChanged(id) if has_other_access(*id) => Some(batch.view.nodes_of_user(*id).map(|node| node.id)),
        _ => None,
    });
    changed.filter(differs).chain(of_users.flatten()).collect()
}

/// Checks the pending nodes, and removes each one once it needs no further write.
async fn approve_routes_of(
    cluster: &Cluster,
    policies: &CompiledPolicies,
    pending: &mut BTreeSet<NodeId>,
) -> Result<(), Unavailable> {
    let command = |view: &State, id: NodeId| {
        let node = view.node(id)?;
        let (routes, owner) = (missing(policies, view, node), node.owner.clone());
        let policy_version = view.policy_version();
        (!routes.is_empty()).then_some(Command::ApproveRoutes { id, owner, routes, policy_version })
    };
    while let Some(id) = pending.pop_first() {
        // Most nodes announce no routes, so skip the linearizable read for them.
        if command(&cluster.view(), id).is_none() {
            continue;
        }
        let decide = |view: &Arc<State>| command(view, id).ok_or(NotApproved::NothingMissing);
        let error = match cluster.write_optimistic(&WriteContext::default(), decide).await {
            Ok(Ok(_)) | Err(NotApproved::NothingMissing) => continue,
            Ok(Err(WriteError::Refused(error))) => error,
            Ok(Err(WriteError::Unavailable(error))) | Err(NotApproved::Unavailable(error)) => {
                pending.insert(id);
                return Err(error);
            }
        };
        tracing::warn!(node = %id, %error, "failed to auto-approve routes");
    }
    Ok(())
}

/// The reason that an approval was not written.
enum NotApproved {
    NothingMissing,
    Unavailable(Unavailable),
}

impl From<Unavailable> for NotApproved {
    fn from(error: Unavailable) -> Self {
        Self::Unavailable(error)
    }
}

/// Returns the node's pending routes that the policy auto-approves.
fn missing(policies: &CompiledPolicies, view: &State, node: &Node) -> BTreeSet<IpNet> {
    if node.hostinfo.routable_ips.is_empty() {
        return BTreeSet::new();
    }
    let policy = policies.in_force(view);
    node.pending_routes()
        .filter(|route| policy.approves(node, *route) && !node.overlaps_rejected_route(route))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorumscale_state::{Allocation, Owner, Registration, SecretHash, Settings, Tag};
    use quorumscale_tailcfg::{CapVer, Hostinfo, MachineKey, NodeKey};

    const POLICY: &str = r#"{"tagOwners": {"tag:r": []},
        "autoApprovers": {"routes": {"10.0.0.0/8": ["tag:r"]}, "exitNode": ["tag:r"]}}"#;

    fn cluster() -> Cluster {
        Cluster::in_memory(Settings {
            prefix_v4: None,
            prefix_v6: None,
            allocation: Allocation::Sequential,
            base_domain: String::new(),
            node_expiry: Duration::ZERO,
            ephemeral_timeout: Duration::ZERO,
        })
    }

    async fn register(cluster: &Cluster) {
        let hash = SecretHash::of("k");
        let owner = Owner::Tags(["tag:r".parse::<Tag>().expect("a tag")].into());
        let (prefix, reusable, ephemeral, expiration) = ("k".to_owned(), false, false, None);
        let key = Command::CreatePreAuthKey {
            prefix: prefix.clone(),
            hash,
            owner,
            reusable,
            ephemeral,
            expiration,
            note: Default::default(),
            preapproved: false,
        };
        cluster.write(key).await.expect("a key");
        let hostinfo = Hostinfo {
            routable_ips: ["10.1.0.0/16", "192.168.0.0/16", "0.0.0.0/0"].map(|r| r.parse().expect("a route")).into(),
            ..Hostinfo::default()
        };
        let registration = Registration::new(MachineKey([1; 32]), NodeKey([1; 32]), hostinfo, CapVer(142));
        cluster.write(Command::RegisterWithKey { prefix, hash, registration }).await.expect("a node");
    }

    async fn set_policy(cluster: &Cluster) {
        let set =
            Command::PutPolicy { text: POLICY.into(), author: String::new(), expected_version: None, restores: None };
        cluster.write(set).await.expect("a policy");
    }

    async fn approved(cluster: &Cluster) -> Vec<String> {
        let mut batches = cluster.changes();
        loop {
            let view = cluster.view();
            let routes = view.nodes().next().map(|node| node.approved_routes.clone()).unwrap_or_default();
            if !routes.is_empty() {
                return routes.iter().map(IpNet::to_string).collect();
            }
            let _ = batches.recv().await;
        }
    }

    #[tokio::test]
    async fn approves_on_announcement_and_policy_change() {
        for policy_first in [true, false] {
            let cluster = cluster();
            let stop = CancellationToken::new();
            tokio::spawn(run(cluster.clone(), Arc::default(), stop.clone()));
            if policy_first {
                set_policy(&cluster).await;
                register(&cluster).await;
            } else {
                register(&cluster).await;
                set_policy(&cluster).await;
            }
            assert_eq!(approved(&cluster).await, ["0.0.0.0/0", "10.1.0.0/16", "::/0"]);
            stop.cancel();
        }
    }

    #[tokio::test]
    async fn failed_approval_is_retried() {
        let cluster = cluster();
        set_policy(&cluster).await;
        register(&cluster).await;
        cluster.set_quorum(false);
        tokio::spawn(run(cluster.clone(), Arc::default(), CancellationToken::new()));
        // This read fails after the same delay as the approver's.
        assert!(cluster.linearizable().await.is_err());
        tokio::time::sleep(RETRY / 2).await;
        assert!(cluster.view().nodes().all(|node| node.approved_routes.is_empty()));
        cluster.set_quorum(true);
        let routes = tokio::time::timeout(60 * RETRY, approved(&cluster)).await.expect("a retry");
        assert_eq!(routes, ["0.0.0.0/0", "10.1.0.0/16", "::/0"]);
    }
}
