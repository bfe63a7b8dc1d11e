//! Reclassifies the same nodes under a different policy.
//!
//! Most policy edits leave most classes unchanged. Those classes keep their numbers, so their node entries and address
//! lists are shared with the old classes, and the cost of a diff is proportional to the change.

use super::super::Policy;
use super::super::bit_set::BitSet;
use super::super::services::Services;
use super::{ClassId, Classes, ClassifiedDevice};
use foldhash::HashMap;
use quorumscale_state::NodeId;
use std::sync::Arc;

impl Classes {
    /// Classifies the same users, nodes and services under `policy`.
    pub fn reclassified(&self, policy: &Policy) -> Self {
        let mut new = Self {
            users: self.users.clone(),
            nodes: self.nodes.clone(),
            of_user: self.of_user.clone(),
            routers: self.routers.clone(),
            external_ranges: self.external_ranges.clone(),
            ..Self::new(policy)
        };
        new.services = Services::of(&new.program, self.services.iter().map(|known| known.service.clone()));
        for user in self.users.iter() {
            if let Some(bits) = self.users.bits(user.id, &new.program.selectors) {
                new.user_bits.insert(user.id, bits);
            }
        }
        for (id, class) in self.classes() {
            if let Some(first) = class.nodes.get_min().and_then(|first| self.classified(*first)) {
                new.class_for(&first.device, Some(id));
            }
        }
        let mut unchanged = BitSet::default();
        for (id, members) in new.classify_all(self) {
            let class = Arc::make_mut(new.classes.get_mut(&id).expect("every node's class exists"));
            class.nodes = match self.classes.get(&id) {
                Some(old) if old.nodes.iter().eq(&members) => {
                    unchanged.set(id);
                    old.nodes.clone()
                }
                _ => members.into_iter().collect(),
            };
        }
        new.empty = 0;
        new.reuse_lists(self, &unchanged);
        new
    }

    /// Classifies the nodes of `old` and returns the members of each class in ascending order.
    fn classify_all(&mut self, old: &Self) -> HashMap<ClassId, Vec<NodeId>> {
        let (mut members, mut known) = (HashMap::<_, Vec<_>>::default(), HashMap::default());
        let keeps_groups = self.program.selectors.groups_nodes_like(&old.program.selectors);
        let mut successors = HashMap::default();
        for (id, classified) in old.nodes.iter() {
            let device = &classified.device;
            let class = if self.services.is_host(id) {
                self.class_for(device, None)
            } else if keeps_groups {
                *successors.entry((classified.class, device.user())).or_insert_with(|| self.class_for(device, None))
            } else {
                *known.entry((self.bits_of(device), device.user())).or_insert_with(|| self.class_for(device, None))
            };
            if class != classified.class {
                self.nodes.insert(id, Arc::new(ClassifiedDevice { device: device.clone(), class }));
            }
            members.entry(class).or_default().push(id);
        }
        members
    }

    /// Reuses the address lists that have not changed. `unchanged` holds the classes that have the same nodes as
    /// before.
    fn reuse_lists(&mut self, old: &Self, unchanged: &BitSet) {
        let key = |classes: &Self, source: usize| {
            let spec = &classes.program.sources[source];
            (spec.everywhere, spec.any, spec.ranges.clone(), classes.sources[source].listed_classes.clone())
        };
        let reusable = old.sources.iter().enumerate().filter(|(_, source)| source.listed_classes.is_within(unchanged));
        let lists: HashMap<_, _> = reusable.filter_map(|(n, source)| Some((key(old, n), source.list.get()?))).collect();
        for source in 0..self.sources.len() {
            if let Some(list) = lists.get(&key(self, source)) {
                Arc::make_mut(&mut self.sources[source]).list = Arc::clone(list).into();
            }
        }
    }
}
