//! Compares two policy views to find the viewers that a change affects.

use super::bit_set::BitSet;
use super::classes::ClassId;
use super::services::ServicesDiff;
use super::view::PolicyView;
use foldhash::HashMap;
use quorumscale_state::NodeId;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, PoisonError};

/// The differences between two views. The cost is proportional to the differences and the number of classes.
pub struct ViewDiff {
    old: Arc<PolicyView>,
    new: Arc<PolicyView>,
    /// Whether both views have the same rules, and therefore the same class numbering.
    same_program: bool,
    /// The changed nodes, grouped by their old and new class.
    groups: Vec<Group>,
    /// The indexes into `groups`, by old class and by new class.
    by_class: [Vec<Vec<usize>>; 2],
    moved: HashMap<NodeId, ClassMove>,
    /// Empty if the rules differ, because all nodes are then affected anyway.
    services: ServicesDiff,
    /// The plans, by the viewer's classes and by whether it is one of the hosts in `services`.
    plans: Mutex<HashMap<(ClassMove, bool), Arc<ClassDiff>>>,
}

/// A node's old and new class. `None` if the node is absent from that view.
type ClassMove = (Option<ClassId>, Option<ClassId>);

/// Nodes that share both their old and their new class.
struct Group {
    classes: ClassMove,
    nodes: Vec<NodeId>,
    /// The nodes with a change that must be sent to their viewers.
    changed: Vec<NodeId>,
}

/// With at most this many groups, a plan scans all of them. Otherwise it scans only those of the visible classes.
const FEW_GROUPS: usize = 8;

/// The updates for the viewers in one class.
#[derive(Debug, Default)]
pub struct ClassDiff {
    /// The changed nodes that remain visible.
    pub seen: Vec<NodeId>,
    /// The nodes that became visible or invisible.
    pub flipped: Vec<NodeId>,
    /// Whether the viewers' packet filter, SSH rules, attributes or usable services may have changed.
    pub rules: bool,
    /// Whether a new policy probably affects these viewers. This only determines who is served first.
    pub is_urgent: bool,
}

impl ViewDiff {
    /// Compares `old` with `new`. `changed` lists nodes that changed in ways unrelated to the policy.
    pub fn new(old: Arc<PolicyView>, new: Arc<PolicyView>, changed: impl Iterator<Item = NodeId>) -> Self {
        let same_program = old.classes.has_same_program(&new.classes);
        // All other nodes have the same class number in both views, even if the rules differ.
        let mut moved: HashMap<NodeId, ClassMove> =
            old.classes.moved(&new.classes).map(|(id, before, after)| (id, (before, after))).collect();
        let changed: BTreeSet<NodeId> = changed.collect();
        for &id in &changed {
            moved.entry(id).or_insert_with(|| (old.class_of(id), new.class_of(id)));
        }
        let mut groups: BTreeMap<ClassMove, Vec<NodeId>> = BTreeMap::new();
        for (id, classes) in &moved {
            groups.entry(*classes).or_default().push(*id);
        }
        let group = |(classes, nodes): (ClassMove, Vec<NodeId>)| Group {
            classes,
            changed: nodes.iter().copied().filter(|node| changed.contains(node)).collect(),
            nodes,
        };
        let groups: Vec<Group> = groups.into_iter().map(group).collect();
        let by_class = [index(&groups, |classes| classes.0), index(&groups, |classes| classes.1)];
        let services =
            if same_program { old.classes.services.diff(&new.classes.services) } else { ServicesDiff::default() };
        Self { old, new, same_program, groups, by_class, moved, services, plans: Mutex::default() }
    }

    /// Returns whether the two views have different rules.
    pub fn is_other_policy(&self) -> bool {
        !self.same_program
    }

    /// Returns all nodes that may need an update, if there are fewer than `limit`. They are grouped by class, so nodes
    /// with the same plan are adjacent.
    pub fn audience(&self, limit: usize) -> Option<Vec<NodeId>> {
        if !self.same_program {
            return None;
        }
        let mut classes: BitSet = self.old.classes.with_changed_rules(&self.new.classes).collect();
        for group in &self.groups {
            let (before, after) = self.seen_by(group.classes);
            if group.changed.is_empty() {
                // Viewers that still see these nodes have nothing to update.
                classes.add_difference(&before, &after);
            } else {
                classes.add(&before);
                classes.add(&after);
            }
        }
        for [before, after] in &self.services.users {
            classes.add_difference(&self.new.classes.classes_in(before), &self.new.classes.classes_in(after));
        }
        let existing: BitSet = classes.iter().filter(|class| self.new.classes.has_class(*class)).collect();
        let count: usize = existing.iter().map(|class| self.new.classes.class(class).nodes.len()).sum();
        if count + self.moved.len() + self.services.hosts.len() >= limit {
            return None;
        }
        let hosts = self.services.hosts.iter().filter(|id| !self.moved.contains_key(*id));
        let is_missing = |id: &NodeId| !self.new.class_of(*id).is_some_and(|class| existing.has(class));
        let others = self.moved.keys().chain(hosts).copied().filter(is_missing);
        Some(self.new.classes.nodes_of(&existing).chain(others).collect())
    }

    /// Returns the updates for a viewer. They are computed once per class.
    pub fn plan(&self, viewer: NodeId) -> Arc<ClassDiff> {
        let unmoved = || self.new.class_of(viewer).map_or((None, None), |class| (Some(class), Some(class)));
        let classes = self.moved.get(&viewer).copied().unwrap_or_else(unmoved);
        let is_host = self.services.hosts.contains(&viewer);
        let mut plans = self.plans.lock().unwrap_or_else(PoisonError::into_inner);
        plans.entry((classes, is_host)).or_insert_with(|| Arc::new(self.compute_plan(classes, is_host))).clone()
    }

    /// Returns the classes that are visible to a node in the old and in the new view.
    fn seen_by(&self, (before, after): ClassMove) -> (BitSet, BitSet) {
        (
            before.map(|class| self.old.classes.seen_by(class)).unwrap_or_default(),
            after.map(|class| self.new.classes.seen_by(class)).unwrap_or_default(),
        )
    }

    fn compute_plan(&self, viewer: ClassMove, is_host: bool) -> ClassDiff {
        let mut plan = ClassDiff { rules: is_host || self.rules_changed(viewer), ..ClassDiff::default() };
        let (before, after) = self.seen_by(viewer);
        let sees = |classes: &BitSet, peer: Option<ClassId>| peer.is_some_and(|class| classes.has(class));
        let add = |group: &Group| match (sees(&before, group.classes.0), sees(&after, group.classes.1)) {
            (true, true) => plan.seen.extend(&group.changed),
            (false, false) => {}
            _ => plan.flipped.extend(&group.nodes),
        };
        if self.groups.len() <= FEW_GROUPS {
            self.groups.iter().for_each(add);
        } else {
            let of = |side: usize, class: ClassId| {
                self.by_class[side].get(class).into_iter().flatten().map(|at| &self.groups[*at])
            };
            let new = after.iter().flat_map(|class| of(1, class)).filter(|group| !sees(&before, group.classes.0));
            before.iter().flat_map(|class| of(0, class)).chain(new).for_each(add);
        }
        if !self.same_program || viewer.0 != viewer.1 {
            // Nodes that kept their class can also become visible or invisible.
            let flipped = before.iter().chain(after.iter()).filter(|class| before.has(*class) != after.has(*class));
            let flipped: BitSet = flipped.filter(|class| self.new.classes.has_class(*class)).collect();
            plan.flipped.extend(self.new.classes.nodes_of(&flipped).filter(|node| !self.moved.contains_key(node)));
        }
        if !self.same_program {
            plan.is_urgent = !plan.flipped.is_empty() || !self.has_similar_filter(viewer);
        }
        plan
    }

    /// Returns whether the viewer's packet rules have the same classes as sources, and the same ports, in both
    /// policies.
    fn has_similar_filter(&self, viewer: ClassMove) -> bool {
        let (Some(before), Some(after)) = viewer else { return false };
        let [old, new] = [(&self.old.classes, before), (&self.new.classes, after)].map(|(classes, class)| {
            let traits = &classes.class(class).traits;
            traits.rules.iter().chain(&traits.self_rules).map(move |index| {
                let compiled = &classes.program.rules[*index];
                let from = compiled.source().map(|n| (&classes.source(n).from, &classes.program.sources[n].ranges));
                (
                    from,
                    &compiled.effect,
                    compiled.targets.iter().map(|target| (&target.to, &target.ports)).collect::<Vec<_>>(),
                )
            })
        });
        old.eq(new)
    }

    fn rules_changed(&self, viewer: ClassMove) -> bool {
        match viewer {
            (Some(before), Some(after)) if self.same_program && before == after => {
                let from = &self.new.classes.class(after).traits.from;
                self.old.classes.stamp(before) != self.new.classes.stamp(after)
                    || self.services.users.iter().any(|[old, new]| old.intersects(from) != new.intersects(from))
            }
            _ => true,
        }
    }
}

/// Returns the positions of the groups for each class.
fn index(groups: &[Group], class_of: fn(ClassMove) -> Option<ClassId>) -> Vec<Vec<usize>> {
    let mut index = Vec::new();
    for (at, group) in groups.iter().enumerate().filter(|_| groups.len() > FEW_GROUPS) {
        if let Some(class) = class_of(group.classes) {
            index.resize_with(index.len().max(class + 1), Vec::new);
            index[class].push(at);
        }
    }
    index
}
