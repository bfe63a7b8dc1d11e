//! Finds the streams that a change affects because of Funnel or an application. The policy's diff does not cover
//! ingress nodes.

use super::distribute::Distributed;
use super::mailbox::{PendingChanges, RECORD};
use quorumscale_state::{NodeChange, NodeId, State, apps};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The updates for ingresses and for the nodes that publish through them.
#[derive(Default)]
pub(super) struct FunnelAudience {
    /// The changed publishers, for the ingresses.
    to_ingresses: PeerUpdates,
    /// The changed ingresses, for the publishers.
    to_publishers: PeerUpdates,
    /// The nodes that started or stopped being public, or whose ports or routes for applications changed.
    flipped: BTreeSet<NodeId>,
    /// Whether the ingresses' ports changed. They are in the attributes of every node that may use Funnel.
    ports_changed: bool,
}

#[derive(Default)]
struct PeerUpdates {
    peers: Vec<(NodeId, NodeChange)>,
    viewers: BTreeSet<NodeId>,
}

impl PeerUpdates {
    fn new(peers: Vec<(NodeId, NodeChange)>, viewers: impl Iterator<Item = NodeId>) -> Self {
        if peers.is_empty() { Self::default() } else { Self { peers, viewers: viewers.collect() } }
    }
}

impl FunnelAudience {
    /// Compares two states, in which `nodes` differ. `check_all` is set if the permission of other nodes may have
    /// changed too. Returns `None` if no stream is affected.
    pub fn new(
        nodes: &BTreeMap<NodeId, (NodeChange, u64)>,
        check_all: bool,
        has_service_changes: bool,
        before: &Distributed,
        after: &Distributed,
    ) -> Option<Self> {
        let (old, new) = (&*before.view, &*after.view);
        if !old.is_ingress_enabled() && !new.is_ingress_enabled() {
            return None;
        }
        let change = |id: NodeId| nodes.get(&id).map(|(change, _)| (id, *change));
        let (mut publishers, mut flipped) = (Vec::new(), BTreeSet::new());
        for id in candidates(nodes.keys().copied(), check_all, before, after) {
            match (publishes(before, id), publishes(after, id)) {
                (true, true) => publishers.extend(change(id)),
                (false, false) => {}
                _ => _ = flipped.insert(id),
            }
        }
        if apps::exist(old) || apps::exist(new) {
            publishers.extend(nodes.keys().filter(|id| serves_app(new, **id)).filter_map(|id| change(*id)));
            let may_move = |(id, (change, _)): (&NodeId, &(NodeChange, u64))| {
                [old, new].into_iter().any(|state| may_move_targets(state, *id, *change))
            };
            if check_all || has_service_changes || nodes.iter().any(may_move) {
                flipped.extend(changed_targets(old, new));
            }
        }
        let targets = std::iter::once_with(|| apps::target_nodes(new)).flatten();
        publishers.extend(flipped.iter().map(|id| (*id, RECORD)));
        let ingresses: BTreeSet<NodeId> = old.ingress_nodes().chain(new.ingress_nodes()).map(|node| node.id).collect();
        let changed_ingresses = ingresses.iter().copied().filter_map(change).collect();
        let audience = Self {
            to_ingresses: PeerUpdates::new(publishers, ingresses.into_iter()),
            to_publishers: PeerUpdates::new(
                changed_ingresses,
                after.policy.published(new).map(|node| node.id).chain(targets),
            ),
            flipped,
            ports_changed: old.funnel_ports() != new.funnel_ports() && after.policy.grants_funnel(),
        };
        let affects_some = audience.ports_changed || audience.viewers().next().is_some();
        affects_some.then_some(audience)
    }

    fn viewers(&self) -> impl Iterator<Item = &NodeId> {
        self.to_ingresses.viewers.iter().chain(&self.to_publishers.viewers).chain(&self.flipped)
    }

    /// Adds the affected nodes to `viewers`, possibly as duplicates. Returns `None` if any node may be affected.
    pub fn extend(&self, mut viewers: Vec<NodeId>) -> Option<Vec<NodeId>> {
        viewers.extend(self.viewers());
        (!self.ports_changed).then_some(viewers)
    }

    /// Adds the changes that affect one viewer.
    pub fn add_to(&self, pending: &mut PendingChanges, viewer: NodeId) {
        pending.rules |= self.ports_changed || self.flipped.contains(&viewer);
        for updates in [&self.to_ingresses, &self.to_publishers] {
            if updates.viewers.contains(&viewer) {
                updates.peers.iter().for_each(|(id, change)| pending.add_node(*id, *change));
            }
        }
    }
}

fn publishes(Distributed { view, policy }: &Distributed, id: NodeId) -> bool {
    view.node(id).is_some_and(|node| policy.publishes(view, node))
}

fn serves_app(state: &State, id: NodeId) -> bool {
    state.node(id).is_some_and(|node| !apps::open_ports(state, node).is_empty())
}

/// Returns true if a change to a node can affect where the ingresses reach any target.
fn may_move_targets(state: &State, id: NodeId, change: NodeChange) -> bool {
    state.node(id).is_some_and(|node| {
        // The host of a service depends on when the ingress came online.
        node.ingress && change.online
            || (change.record || change.key) && (!node.approved_routes.is_empty() || serves_app(state, id))
    })
}

/// Returns the nodes whose open ports differ, or through which an ingress reaches other addresses.
fn changed_targets(old: &State, new: &State) -> BTreeSet<NodeId> {
    let describe = |state: &State, id: NodeId| {
        let node = state.node(id)?;
        let routes: Vec<_> = new.ingress_nodes().map(|ingress| apps::routes_through(state, ingress.id, node)).collect();
        Some((apps::open_ports(state, node), routes))
    };
    let mut nodes = apps::target_nodes(old);
    nodes.extend(apps::target_nodes(new));
    nodes.retain(|id| describe(old, *id) != describe(new, *id));
    nodes
}

/// Returns the nodes with a Funnel that changed, or whose permission may have changed.
fn candidates(
    changed: impl Iterator<Item = NodeId>,
    check_all: bool,
    before: &Distributed,
    after: &Distributed,
) -> BTreeSet<NodeId> {
    let (old, new) = (&*before.view, &*after.view);
    if check_all || before.policy.rules() != after.policy.rules() {
        return old.funnel_nodes().chain(new.funnel_nodes()).map(|node| node.id).collect();
    }
    // A node's class also depends on its user and its posture attributes.
    let moved = (!Arc::ptr_eq(&before.policy, &after.policy)).then(|| before.policy.moved_nodes(&after.policy));
    changed.chain(moved.into_iter().flatten()).filter(|id| old.runs_funnel(*id) || new.runs_funnel(*id)).collect()
}
