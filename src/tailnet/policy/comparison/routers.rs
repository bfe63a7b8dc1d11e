//! Finds the nodes whose routes may differ, without listing thousands of routes for each node.

use super::super::PolicyView;
use super::super::bit_set::BitSet;
use super::super::budget::{Budget, OverBudget};
use super::super::peer_visibility::RouteTerms;
use super::super::program::DestinationMatch;
use foldhash::HashMap;
use quorumscale_state::NodeId;
use std::collections::BTreeMap;

/// The routers under both policies.
pub(super) struct Routers<'r> {
    views: &'r [PolicyView; 2],
    budget: &'r Budget,
    /// The groups in each list have the same forwarding rules, and differ only in visibility.
    alike: Vec<Vec<Group>>,
    checked_viewers: HashMap<NodeId, bool>,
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
        Ok(Self { views, budget, alike: alike.into_values().collect(), checked_viewers: HashMap::default() })
    }

    /// Returns false if a node has the same terms at every router.
    pub fn routes_may_differ(&mut self, viewer: NodeId) -> Result<bool, OverBudget> {
        if let Some(known) = self.checked_viewers.get(&viewer) {
            return Ok(*known);
        }
        let differs = self.compare(viewer)?;
        self.checked_viewers.insert(viewer, differs);
        Ok(differs)
    }

    fn compare(&self, viewer: NodeId) -> Result<bool, OverBudget> {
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
            let mut routers = Routers::new(&views, budget).unwrap();
            for (viewer, _) in old.classes.nodes().chain(old.classes.nodes()) {
                let differs = |id: &NodeId| terms(old, viewer, *id, budget) != terms(new, viewer, *id, budget);
                let expected = old.classes.routers.iter().any(differs);
                assert_eq!(routers.routes_may_differ(viewer), Ok(expected), "seed {seed}");
            }
        }
    }
}
