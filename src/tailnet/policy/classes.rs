//! Groups nodes into classes that the policy treats identically, and updates the classes incrementally.
//!
//! A node's peers and rules depend only on its class. When a node joins an existing class, its addresses are added to
//! the source lists that include the class, and nothing is recompiled.

mod budgeted;
mod external;
mod reclassify;
mod stamped;

use super::Policy;
use super::attrs::Attributes;
use super::bit_set::BitSet;
use super::program::{ClassTraits, KnownClasses, Program};
use super::ranges::{Range, TAILNET};
use super::services::Services;
use super::source::{self, SourceList, SourceSet};
use super::ssh_forwarding::Precautions;
use super::tailnet::{Device, PolicyService, PolicyUser, Tailnet};
use super::user_index::UserIndex;
use super::wire_filter::ClassFilter;
use external::ExternalRanges;
use imbl::{OrdMap, OrdSet, Vector};
use quorumscale_state::{NodeId, ServiceName, UserId};
use quorumscale_util::id_map::IdMap;
use stamped::Stamped;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

/// The number of empty classes to tolerate beyond the number in use. Empty classes are kept because nodes may rejoin
/// them.
pub(super) const SPARE_CLASSES: usize = 256;

/// A class's number, which is the same in all versions of [`Classes`] under one policy.
pub(super) type ClassId = usize;

/// The next class stamp. Stamps are never reused.
static NEXT_STAMP: AtomicU64 = AtomicU64::new(1);

/// All nodes, grouped by class. Cloning is cheap.
#[derive(Clone, Debug)]
pub(super) struct Classes {
    pub program: Arc<Program>,
    /// Shared by all versions. A query that reuses the program numbers its classes separately.
    known: Arc<Mutex<KnownClasses>>,
    pub users: UserIndex,
    pub services: Services,
    /// The selectors that match each user's nodes.
    user_bits: IdMap<UserId, BitSet>,
    nodes: IdMap<NodeId, Arc<ClassifiedDevice>>,
    of_user: OrdSet<(UserId, NodeId)>,
    /// The nodes with approved subnet or exit routes.
    pub routers: OrdSet<NodeId>,
    classes: IdMap<ClassId, Arc<Class>>,
    /// A stamp for each class that changes whenever its rules may have changed, or 0 if the class does not exist. A new
    /// node affects the rules of many classes, and copying all stamps is cheaper than copying those classes.
    stamps: Arc<Vec<u64>>,
    sources: Vector<Arc<SourceSet>>,
    external_ranges: ExternalRanges,
    /// Each user's classes, for users whose nodes have per-user rules.
    own_classes: OrdMap<UserId, Vec<ClassId>>,
    empty: usize,
}

/// A node and its class.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ClassifiedDevice {
    pub device: Device,
    pub class: ClassId,
}

/// A set of nodes that the policy treats identically.
#[derive(Clone, Debug)]
pub(super) struct Class {
    pub traits: Arc<ClassTraits>,
    pub nodes: OrdSet<NodeId>,
    /// Computed on first use.
    filter: Stamped<Arc<ClassFilter>>,
    /// For safe and for vulnerable clients.
    ssh: [Stamped<Arc<str>>; Precautions::VARIANTS],
    pub attributes: OnceLock<Arc<Attributes>>,
}

impl ClassTraits {
    /// Returns whether the given source set includes this class.
    pub fn is_from(&self, source: usize) -> bool {
        self.from.has(source)
    }
}

/// The cached data that an update has invalidated.
#[derive(Default)]
struct StaleClasses {
    sources: BTreeMap<usize, BTreeSet<u64>>,
    classes: BitSet,
    external_ranges: bool,
    changed: bool,
    /// Whether nothing has been rendered yet, so that there is no need to list what is stale.
    has_no_caches: bool,
}

impl Classes {
    /// Compiles the policy, without any nodes.
    fn new(policy: &Policy) -> Self {
        Self::without_devices(Arc::new(Program::new(policy)))
    }

    fn without_devices(program: Arc<Program>) -> Self {
        let sources = program.sources.iter().map(|_| Arc::default()).collect();
        Self {
            program,
            known: Arc::default(),
            users: UserIndex::default(),
            services: Services::default(),
            user_bits: IdMap::default(),
            nodes: IdMap::default(),
            of_user: OrdSet::new(),
            routers: OrdSet::new(),
            classes: IdMap::default(),
            stamps: Arc::default(),
            sources,
            external_ranges: ExternalRanges::default(),
            own_classes: OrdMap::new(),
            empty: 0,
        }
    }

    /// Classifies the nodes of a tailnet.
    pub fn of(policy: &Policy, tailnet: Tailnet) -> Self {
        let mut classes = Self::new(policy);
        classes.services = Services::of(&classes.program, tailnet.services.into_iter());
        let users = tailnet.users.into_iter().map(|user| (user.id, Some(user)));
        let devices = tailnet.devices.into_iter().map(|device| (device.id, Some(device)));
        classes.update(users, devices, std::iter::empty());
        classes
    }

    /// Applies changes to users, nodes and services. Returns false if none of the changes affect the policy.
    pub fn update(
        &mut self,
        users: impl Iterator<Item = (UserId, Option<PolicyUser>)>,
        devices: impl Iterator<Item = (NodeId, Option<Device>)>,
        services: impl Iterator<Item = (ServiceName, Option<PolicyService>)>,
    ) -> bool {
        let mut stale = StaleClasses::default();
        let mut affected = BTreeSet::new();
        for (id, policy_user) in users {
            affected.extend(self.users.set(id, policy_user));
        }
        stale.changed |= !affected.is_empty();
        if stale.changed && self.program.uses_email_addresses() {
            stale.classes = self.classes().map(|(id, _)| id).collect();
        }
        // Services and users come first, so that a new node is classified only once.
        let mut hosts = BTreeSet::new();
        for (name, service) in services {
            if self.services.get(&name).map(|known| &known.service) != service.as_ref() {
                hosts.extend(self.services.set(&self.program, name, service));
                stale.changed = true;
            }
        }
        for user in affected {
            self.update_user(user, &mut stale);
        }
        for (id, device) in devices {
            // Most node changes are irrelevant to the policy.
            if self.nodes.get(&id).map(|known| &known.device) == device.as_ref() {
                continue;
            }
            self.classify(id, device, &mut stale);
        }
        for id in hosts {
            let device = self.classified(id).map(|known| known.device.clone());
            self.classify(id, device, &mut stale);
        }
        self.refresh_caches(&stale);
        stale.changed
    }

    /// Returns whether so many classes are empty that the classification should be rebuilt.
    pub fn is_sparse(&self) -> bool {
        self.empty > SPARE_CLASSES + (self.classes.len() - self.empty)
    }

    pub fn device_count(&self) -> usize {
        self.nodes.len()
    }

    pub fn classified(&self, node: NodeId) -> Option<&Arc<ClassifiedDevice>> {
        self.nodes.get(&node)
    }

    pub fn class(&self, class: ClassId) -> &Arc<Class> {
        self.classes.get(&class).expect("classes are never removed")
    }

    /// Returns a number that is the same in two versions only if the class has the same rules in both.
    pub fn stamp(&self, class: ClassId) -> u64 {
        self.stamps.get(class).copied().unwrap_or_default()
    }

    /// Returns the packet filter of a class.
    pub fn filter(&self, class: ClassId) -> Arc<ClassFilter> {
        self.class(class).filter.get_or_compute(self.stamp(class), || Arc::new(ClassFilter::new(self, class)))
    }

    /// Returns the cached SSH policy of a class. Only valid if all its nodes have the same SSH policy.
    pub fn ssh(&self, class: ClassId, variant: usize, make: impl FnOnce() -> Arc<str>) -> Arc<str> {
        self.class(class).ssh[variant].get_or_compute(self.stamp(class), make)
    }

    /// Returns whether the class exists, even if it is now empty.
    pub fn has_class(&self, class: ClassId) -> bool {
        self.classes.contains_key(&class)
    }

    /// Returns whether both use the same class numbering.
    pub fn has_same_program(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.known, &other.known)
    }

    /// Returns the nodes that differ, with their classes in `self` and in `other`. The cost is proportional to the
    /// number of differences.
    pub fn moved<'c>(
        &'c self,
        other: &'c Self,
    ) -> impl Iterator<Item = (NodeId, Option<ClassId>, Option<ClassId>)> + 'c {
        let class = |classified: Option<&Arc<ClassifiedDevice>>| classified.map(|classified| classified.class);
        self.nodes.diff(&other.nodes).into_iter().map(move |(id, old, new)| (id, class(old), class(new)))
    }

    /// Returns the classes of `other` whose rules may differ from those in `self`.
    pub fn with_changed_rules<'c>(&'c self, other: &'c Self) -> impl Iterator<Item = ClassId> + 'c {
        let stamps = if Arc::ptr_eq(&self.stamps, &other.stamps) { &[] } else { other.stamps.as_slice() };
        let changed = stamps.iter().enumerate().filter(|(class, stamp)| **stamp != 0 && **stamp != self.stamp(*class));
        changed.map(|(class, _)| class)
    }

    /// Returns all classes, including empty ones.
    pub fn classes(&self) -> impl Iterator<Item = (ClassId, &Arc<Class>)> {
        self.classes.iter()
    }

    pub fn nodes(&self) -> impl Iterator<Item = (NodeId, ClassId)> {
        self.nodes.iter().map(|(id, classified)| (id, classified.class))
    }

    /// Returns the ranges outside [`TAILNET`] that `*` includes as a source.
    pub fn external_ranges(&self) -> std::slice::Iter<'_, Range> {
        self.external_ranges.sorted(|id| &self.classified(id).expect("only classified nodes have ranges").device).iter()
    }

    pub fn source(&self, source: usize) -> &Arc<SourceSet> {
        &self.sources[source]
    }

    /// Returns a user's nodes.
    pub fn devices_of(&self, user: UserId) -> impl Iterator<Item = &Device> {
        let all = self.of_user.range((user, NodeId(0))..=(user, NodeId(u64::MAX)));
        all.filter_map(|(_, id)| self.nodes.get(id)).map(|classified| &classified.device)
    }

    /// Returns whether either class may reach the other.
    pub fn see_each_other(&self, a: ClassId, b: ClassId) -> bool {
        let (a, b) = (&self.class(a).traits, &self.class(b).traits);
        let own = || a.own.is_some() && a.own == b.own && !(a.self_rules.is_empty() && b.self_rules.is_empty());
        a.from.intersects(&b.to) || b.from.intersects(&a.to) || own()
    }

    /// Returns the classes that are visible to this class. Visibility is symmetric.
    pub fn seen_by(&self, class: ClassId) -> BitSet {
        let traits = &self.class(class).traits;
        let mut all = BitSet::default();
        traits.from.iter().for_each(|source| all.add(&self.sources[source].to));
        traits.to.iter().for_each(|source| all.add(&self.sources[source].from));
        if let Some(own) = traits.own.filter(|_| !traits.self_rules.is_empty()) {
            self.own_classes.get(&own).into_iter().flatten().for_each(|class| all.set(*class));
        }
        all
    }

    /// Returns the classes whose nodes are in at least one of these source sets.
    pub fn classes_in(&self, sources: &BitSet) -> BitSet {
        let mut all = BitSet::default();
        sources.iter().for_each(|source| all.add(&self.sources[source].from));
        all
    }

    /// Returns the positions in `acls` and `grants` of the rules that a node may enforce, for itself or for a service.
    pub fn rules_at(&self, node: NodeId) -> BitSet {
        let own = self.traits_of(node).into_iter().flat_map(|traits| traits.rules.iter().chain(&traits.self_rules));
        let hosted = self.services.hosted_by(node).flat_map(|hosted| hosted.targets(&self.program));
        let numbers = own.copied().chain(hosted.map(|(number, ..)| number));
        numbers.filter_map(|number| self.program.origins.get(number).copied()).collect()
    }

    /// Returns the address list of a source set.
    pub fn list(&self, source: usize) -> &Arc<SourceList> {
        let state = &self.sources[source];
        state.list.get_or_init(|| {
            let mut list = self.fixed_list(source);
            let mut nodes: Vec<NodeId> = self.nodes_of(&state.listed_classes).collect();
            nodes.sort_unstable();
            for block in nodes.chunk_by(|a, b| source::block(*a) == source::block(*b)) {
                let addresses = block
                    .iter()
                    .filter_map(|id| self.classified(*id))
                    .flat_map(|classified| classified.device.ranges());
                list.set_block(source::block(block[0]), addresses);
            }
            Arc::new(list)
        })
    }

    /// Returns the nodes of the given classes, grouped by class.
    pub fn nodes_of<'c>(&'c self, classes: &'c BitSet) -> impl Iterator<Item = NodeId> + 'c {
        classes.iter().flat_map(|class| self.class(class).nodes.iter().copied())
    }

    fn fixed_list(&self, source: usize) -> SourceList {
        let spec = &self.program.sources[source];
        if !spec.any {
            return SourceList::merged(spec.everywhere, &spec.ranges);
        }
        let external_ranges = self.external_ranges().copied();
        SourceList::new(spec.everywhere, spec.ranges.iter().copied().chain(TAILNET).chain(external_ranges).collect())
    }

    fn addresses<'c>(&'c self, classes: &'c BitSet, block: u64) -> impl Iterator<Item = Range> + 'c {
        let nodes =
            self.nodes.iter_from(source::first_id(block)).take_while(move |(id, _)| source::block(*id) == block);
        nodes
            .filter(|(_, classified)| classes.has(classified.class))
            .flat_map(|(_, classified)| classified.device.ranges())
    }

    /// Recomputes a user's selectors, and reclassifies the user's nodes if they changed.
    fn update_user(&mut self, user: UserId, stale: &mut StaleClasses) {
        let bits = self.users.bits(user, &self.program.selectors);
        if self.user_bits.get(&user) == bits.as_ref() {
            return;
        }
        match bits {
            Some(bits) => self.user_bits.insert(user, bits),
            None => self.user_bits.remove(&user),
        }
        let devices: Vec<Device> = self.devices_of(user).cloned().collect();
        devices.into_iter().for_each(|device| self.classify(device.id, Some(device), stale));
    }

    fn classify(&mut self, id: NodeId, device: Option<Device>, stale: &mut StaleClasses) {
        let old = self.nodes.get(&id).cloned();
        let new = device.map(|device| Arc::new(ClassifiedDevice { class: self.class_for(&device, None), device }));
        match (&old, &new) {
            (None, None) => return,
            (Some(old), Some(new)) if old.class == new.class && old.device == new.device => return,
            _ => stale.changed = true,
        }
        match &new {
            Some(new) => self.nodes.insert(id, new.clone()),
            None => self.nodes.remove(&id),
        }
        if new.as_ref().is_some_and(|new| new.device.exit || !new.device.routes.is_empty()) {
            self.routers.insert(id);
        } else {
            self.routers.remove(&id);
        }
        let [before, after] = [&old, &new].map(|it| it.as_ref().map(|it| &it.device));
        stale.external_ranges |= self.external_ranges.update(id, before, after);
        let same_identity = old.as_deref().zip(new.as_deref());
        let same_identity =
            same_identity.filter(|(a, b)| a.device.ips == b.device.ips && a.device.owner == b.device.owner);
        // SSH rules omit expired recorders.
        let same_identity = same_identity.filter(|(a, b)| a.device.expired == b.device.expired);
        if same_identity.is_some_and(|(a, b)| a.class == b.class) {
            return;
        }
        // A node whose class changes only with the services that it hosts stays in the same source lists.
        let keeps_lists = same_identity.is_some_and(|(a, b)| {
            a.device == b.device && self.class(a.class).traits.bits == self.class(b.class).traits.bits
        });
        for (classified, is_new) in [(&old, false), (&new, true)] {
            let Some(classified) = classified else { continue };
            let class = Arc::make_mut(self.classes.get_mut(&classified.class).expect("every node's class exists"));
            if is_new {
                self.empty -= usize::from(class.nodes.is_empty());
                class.nodes.insert(id);
                self.of_user.extend(classified.device.user().map(|user| (user, id)));
            } else {
                class.nodes.remove(&id);
                self.empty += usize::from(class.nodes.is_empty());
                classified.device.user().and_then(|user| self.of_user.remove(&(user, id)));
            }
            if keeps_lists || stale.has_no_caches {
                continue;
            }
            for source in class.traits.listed_in.iter() {
                stale.sources.entry(source).or_default().insert(source::block(id));
            }
            let own = class.traits.own.and_then(|user| self.own_classes.get(&user));
            own.into_iter().flatten().for_each(|class| stale.classes.set(*class));
        }
    }

    /// Returns the selectors that match a node.
    pub fn bits_of(&self, device: &Device) -> BitSet {
        let mut bits = device.user().and_then(|user| self.user_bits.get(&user)).cloned().unwrap_or_default();
        self.program.selectors.of_device(device, &mut bits);
        bits
    }

    /// Returns a node's class, creating it if necessary. A new class gets the `preferred` number if that is free.
    fn class_for(&mut self, device: &Device, preferred: Option<ClassId>) -> ClassId {
        let (bits, hosting) = (self.bits_of(device), self.services.hosting(device.id));
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        let (id, traits) = self.program.class(&mut known, bits, device.user(), hosting, preferred);
        drop(known);
        if !self.classes.contains_key(&id) {
            self.register_class(id, &traits);
            self.empty += 1;
            let class = Class {
                traits,
                nodes: OrdSet::new(),
                filter: Stamped::default(),
                ssh: Default::default(),
                attributes: OnceLock::new(),
            };
            self.classes.insert(id, Arc::new(class));
            let stamps = Arc::make_mut(&mut self.stamps);
            stamps.resize(stamps.len().max(id + 1), 0);
            stamps[id] = new_stamp();
        }
        id
    }

    /// Adds a new class to the source sets that it is related to.
    fn register_class(&mut self, id: ClassId, traits: &ClassTraits) {
        for (sources, set) in [
            (&traits.from, (|source| &mut source.from) as fn(&mut SourceSet) -> &mut Arc<BitSet>),
            (&traits.listed_in, |source| &mut source.listed_classes),
            (&traits.to, |source| &mut source.to),
            (&traits.filtered, |source| &mut source.used_by),
            (&traits.ssh, |source| &mut source.used_by),
        ] {
            for source in sources.iter() {
                Arc::make_mut(set(Arc::make_mut(&mut self.sources[source]))).set(id);
            }
        }
        if let Some(own) = traits.own {
            let mut classes = self.own_classes.get(&own).cloned().unwrap_or_default();
            classes.push(id);
            self.own_classes.insert(own, classes);
        }
    }

    /// Updates the cached source lists and invalidates the filters and SSH rules derived from them.
    fn refresh_caches(&mut self, stale: &StaleClasses) {
        let mut classes = stale.classes.clone();
        if stale.external_ranges {
            for (number, _) in self.program.sources.iter().enumerate().filter(|(_, spec)| spec.any) {
                let source = Arc::make_mut(&mut self.sources[number]);
                source.list = OnceLock::new();
                classes.add(&source.used_by);
            }
        }
        for (&number, blocks) in &stale.sources {
            let state = self.sources[number].clone();
            classes.add(&state.used_by);
            let list = state.list.get().map(|list| {
                let mut list = SourceList::clone(list);
                blocks.iter().for_each(|block| list.set_block(*block, self.addresses(&state.listed_classes, *block)));
                Arc::new(list)
            });
            let source = Arc::make_mut(&mut self.sources[number]);
            source.list = list.map(OnceLock::from).unwrap_or_default();
            source.principals = Default::default();
        }
        let stamp = new_stamp();
        for number in classes.iter() {
            let Some(class) = self.classes.get(&number) else { continue };
            Arc::make_mut(&mut self.stamps)[number] = stamp;
            class.filter.clear();
            class.ssh.iter().for_each(Stamped::clear);
        }
    }
}

fn new_stamp() -> u64 {
    NEXT_STAMP.fetch_add(1, Ordering::Relaxed)
}
