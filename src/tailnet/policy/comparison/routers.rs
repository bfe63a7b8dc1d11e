//! Finds the nodes whose routes may differ, and at which routers, without listing thousands of routes for each node.

use super::super::PolicyView;
use super::super::bit_set::BitSet;
use super::super::budget::{Budget, OverBudget};
use super::super::peer_visibility::RouteTerms;
use super::super::program::DestinationMatch;
use foldhash::HashMap;
use quorumscale_state::{NodeId, State};
use std::collections::BTreeMap;

/// The routers under both policies.
pub(super) struct Routers<'r> {
    views: &'r [PolicyView; 2],
    budget: &'r Budget,
    /// The groups in each list have the same forwarding rules, and differ only in visibility.
    alike: Vec<Vec<Group>>,
}

/// Nodes that have the same terms at some routers, and whose terms there differ between the policies.
pub(super) struct Affected<'s> {
    pub routers: &'s [NodeId],
    /// One of the nodes.
    pub viewer: NodeId,
    /// The union of the nodes' sets.
    pub devices: BitSet,
}

/// Routers that each policy treats identically.
struct Group {
    nodes: Vec<NodeId>,
    /// The classes that see them under each policy.
    seen_by: [BitSet; 2],
}

impl<'r> Routers<'r> {
    pub fn new(views: &'r [PolicyView; 2], budget: &'r Budget) -> Result<Self, OverBudget> {
        let mut groups = BTreeMap::<_, Vec<NodeId>>::new();
        for &router in &views[0].classes.routers {
            let key =
                views.each_ref().map(|view| view.classes.classified(router).map(|it| (it.class, it.device.connector)));
            groups.entry(key).or_default().push(router);
        }
        let mut alike = BTreeMap::<_, Vec<Group>>::new();
        for (key, nodes) in groups {
            let seen_by = views.each_ref().map(|view| view.visible_classes(nodes[0]));
            let forwarded = [forwarded(&views[0], nodes[0], budget)?, forwarded(&views[1], nodes[0], budget)?];
            let connectors = key.map(|it| it.map(|(_, is_connector)| is_connector));
            budget.keep(seen_by.iter().map(BitSet::bytes).sum())?;
            alike.entry((connectors, forwarded)).or_default().push(Group { nodes, seen_by });
        }
        Ok(Self { views, budget, alike: alike.into_values().collect() })
    }

    /// Groups the viewers whose routes change in the same way, so that a router's routes are listed once for each group.
    pub fn affected(&self, viewers: &[(NodeId, BitSet)], state: &State) -> Result<Vec<Affected<'_>>, OverBudget> {
        let (mut all, mut positions) = (Vec::new(), HashMap::default());
        let ([old, new], budget) = (self.views, self.budget);
        for &(viewer, ref devices) in viewers {
            if !self.routes_may_differ(viewer)? {
                continue;
            }
            // A standby router also receives the routes that it has itself, and an ingress those of its targets.
            let is_special = old.classes.routers.contains(&viewer) || state.ingress_replica(viewer).is_some();
            for (number, Group { nodes, .. }) in self.alike.iter().flatten().enumerate() {
                let Some(&router) = nodes.iter().find(|router| **router != viewer) else { continue };
                let both = [terms(old, viewer, router, budget)?, terms(new, viewer, router, budget)?];
                if both[0] == both[1] {
                    continue;
                }
                let steps: usize = both.iter().flatten().map(RouteTerms::steps).sum();
                let position = *positions.entry((number, both, is_special.then_some(viewer))).or_insert(all.len());
                if position == all.len() {
                    budget.keep(300 + 24 * steps)?;
                    all.push(Affected { routers: nodes, viewer, devices: BitSet::default() });
                }
                let known = all[position].devices.bytes();
                all[position].devices.add(devices);
                budget.keep(all[position].devices.bytes() - known)?;
                budget.spend(devices.bytes() / 8)?;
            }
        }
        Ok(all)
    }

    /// Returns false if a node has the same terms at every router.
    fn routes_may_differ(&self, viewer: NodeId) -> Result<bool, OverBudget> {
        let ([old, new], classes) = (self.views, self.views.each_ref().map(|view| view.class_of(viewer)));
        for groups in &self.alike {
            self.budget.spend(2 * groups.len())?;
            let mut peer = None;
            for Group { nodes, seen_by } in groups {
                let Some(router) = nodes.iter().find(|router| **router != viewer) else { continue };
                match [0, 1].map(|side| classes[side].is_some_and(|class| seen_by[side].has(class))) {
                    [false, false] => {}
                    [true, true] => peer = Some(*router),
                    _ => return Ok(true),
                }
            }
            if let Some(peer) = peer
                && terms(old, viewer, peer, self.budget)? != terms(new, viewer, peer, self.budget)?
            {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Returns the destinations that can include a router's routes, as the positions of each rule and of its target.
fn forwarded(view: &PolicyView, router: NodeId, budget: &Budget) -> Result<Vec<(usize, usize)>, OverBudget> {
    let Some(traits) = view.classes.traits_of(router) else { return Ok(Vec::new()) };
    let mut found = Vec::new();
    for &rule in &traits.rules {
        let targets = &view.classes.program.rules[rule].targets;
        budget.spend(2 * targets.len())?;
        let routed = targets.iter().enumerate().filter(|(_, target)| target.to != DestinationMatch::Devices);
        found.extend(routed.filter(|(_, target)| target.is_at(&traits.bits)).map(|(position, _)| (rule, position)));
    }
    budget.keep(size_of_val(found.as_slice())).map(|()| found)
}

/// Returns the terms on which a node may use a router's routes, or `None` if the router is not its peer.
pub(super) fn terms<'v>(
    view: &'v PolicyView,
    viewer: NodeId,
    router: NodeId,
    budget: &Budget,
) -> Result<Option<RouteTerms<'v>>, OverBudget> {
    budget.spend(10)?;
    let (Some(class), Some(peer)) = (view.class_of(viewer), view.classes.classified(router)) else { return Ok(None) };
    if viewer == router || !view.reach_each_other(viewer, router) {
        return Ok(None);
    }
    let rules = |class| view.classes.class(class).traits.rules.len();
    let terms = view.route_terms(class, peer);
    budget.spend(2 * (rules(class) + rules(peer.class) + terms.steps())).map(|()| Some(terms))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Policy;
    use crate::reference::seeded::Seeded;
    use crate::tailnet::Tailnet;
    use std::sync::Arc;

    #[test]
    fn groups_of_routers_match_a_scan_of_all_routers() {
        for seed in 0..30 {
            let random = &mut Seeded(seed);
            let state = random.state();
            let views = [(); 2].map(|()| {
                let policy = Policy::parse(&random.policy().to_string()).expect("a valid policy");
                let tailnet = Tailnet::of(&state, &policy);
                PolicyView::new(Arc::new(policy), tailnet)
            });
            let ([old, new], budget) = (&views, &Budget::of(&state));
            let routers = Routers::new(&views, budget).unwrap();
            let viewers: Vec<_> =
                old.classes.nodes().enumerate().map(|(n, (id, _))| (id, BitSet::from_iter([n]))).collect();
            let affected = routers.affected(&viewers, &state).unwrap();
            for (position, &(viewer, _)) in viewers.iter().enumerate() {
                let both = |viewer, router| [old, new].map(|view| terms(view, viewer, router, budget));
                for &router in old.classes.routers.iter().filter(|router| **router != viewer) {
                    let found = affected.iter().find(|it| it.devices.has(position) && it.routers.contains(&router));
                    let expected = Some(both(viewer, router)).filter(|[before, after]| before != after);
                    assert_eq!(found.map(|it| both(it.viewer, router)), expected, "seed {seed}");
                }
            }
        }
    }
}
