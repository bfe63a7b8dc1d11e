//! Devices in classes that the policy cannot tell apart, kept up as they change.
//!
//! Who sees whom, and which rules a device gets, hangs on its class only. A device
//! that joins a class which is there adds its addresses to the lists of the sources
//! that the class is one of, and nothing is compiled.

mod budgeted;
mod reclassify;
mod stamped;

use super::Policy;
use super::attrs::Attributes;
use super::bit_set::BitSet;
use super::program::{ClassTraits, Program};
use super::ranges::{Range, TAILNET};
use super::source::{self, SourceList, SourceSet};
use super::tailnet::{Device, Person, Tailnet};
use super::user_index::UserIndex;
use super::wire_filter::ClassFilter;
use imbl::{OrdMap, OrdSet, Vector};
use quorumscale_state::{NodeId, UserId};
use quorumscale_util::id_map::IdMap;
use stamped::Stamped;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

/// Empty classes that are kept beside as many as are in use: someone may come back.
pub(super) const SPARE_CLASSES: usize = 256;

/// The number of a class: the same in all [`Classes`] of one [`Program`].
pub(super) type ClassId = usize;

/// Stamps of classes are never used again.
static NEXT_STAMP: AtomicU64 = AtomicU64::new(1);

/// All devices, by class. Cloning is cheap.
#[derive(Clone, Debug)]
pub(super) struct Classes {
    pub program: Arc<Program>,
    pub people: UserIndex,
    /// What holds for the devices of each user.
    user_bits: IdMap<UserId, BitSet>,
    nodes: IdMap<NodeId, Arc<ClassifiedDevice>>,
    of_user: OrdSet<(UserId, NodeId)>,
    /// Devices with approved routes, exit routes included.
    pub routers: OrdSet<NodeId>,
    classes: IdMap<ClassId, Arc<Class>>,
    /// By class: another one when its rules may read differently; 0 if there is no such class. One new device changes the
    /// rules of many classes, and to copy all stamps costs less than to copy those classes.
    stamps: Arc<Vec<u64>>,
    sources: Vector<Arc<SourceSet>>,
    /// What `*` means as a source beside [`TAILNET`], and how many devices make it so.
    beyond: OrdMap<Range, u32>,
    /// The classes of one user's devices, where rules tell them from those of others.
    own_classes: OrdMap<UserId, Vec<ClassId>>,
    empty: usize,
}

/// A device in its class.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ClassifiedDevice {
    pub device: Device,
    pub class: ClassId,
}

/// Devices that the policy cannot tell apart.
#[derive(Clone, Debug)]
pub(super) struct Class {
    pub shape: Arc<ClassTraits>,
    pub nodes: OrdSet<NodeId>,
    /// Made when first asked for.
    filter: Stamped<Arc<ClassFilter>>,
    ssh: Stamped<Arc<str>>,
    pub attributes: OnceLock<Arc<Attributes>>,
}

impl ClassTraits {
    /// Whether its devices are among these sources.
    pub fn is_from(&self, source: usize) -> bool {
        self.from.has(source)
    }
}

/// What has to be made anew.
#[derive(Default)]
struct StaleClasses {
    sources: BTreeMap<usize, BTreeSet<u64>>,
    classes: BitSet,
    beyond: bool,
    changed: bool,
}

impl Classes {
    /// No devices.
    fn new(policy: &Policy) -> Self {
        Self::without_devices(Program::new(policy))
    }

    fn without_devices(program: Program) -> Self {
        let sources = program.sources.iter().map(|_| Arc::default()).collect();
        Self {
            program: Arc::new(program),
            people: UserIndex::default(),
            user_bits: IdMap::default(),
            nodes: IdMap::default(),
            of_user: OrdSet::new(),
            routers: OrdSet::new(),
            classes: IdMap::default(),
            stamps: Arc::default(),
            sources,
            beyond: OrdMap::new(),
            own_classes: OrdMap::new(),
            empty: 0,
        }
    }

    /// The users and devices of a tailnet.
    pub fn of(policy: &Policy, tailnet: Tailnet) -> Self {
        let mut classes = Self::new(policy);
        let people = tailnet.people.into_iter().map(|person| (person.id, Some(person)));
        let devices = tailnet.devices.into_iter().map(|device| (device.id, Some(device)));
        classes.update(people, devices);
        classes
    }

    /// Takes over what became of some users and devices. `false`: the policy says
    /// the same of all.
    pub fn update(
        &mut self,
        people: impl Iterator<Item = (UserId, Option<Person>)>,
        devices: impl Iterator<Item = (NodeId, Option<Device>)>,
    ) -> bool {
        let mut dirty = StaleClasses::default();
        let mut affected = BTreeSet::new();
        for (id, person) in people {
            affected.extend(self.people.set(id, person));
        }
        dirty.changed |= !affected.is_empty();
        if dirty.changed && self.program.names_people() {
            dirty.classes = self.classes().map(|(id, _)| id).collect();
        }
        // Users come first, so that a new device is classified only once.
        for user in affected {
            self.name(user, &mut dirty);
        }
        for (id, device) in devices {
            // Most changes of nodes are of no interest to the policy.
            if self.nodes.get(&id).map(|known| &known.device) == device.as_ref() {
                continue;
            }
            self.place(id, device, &mut dirty);
        }
        self.settle(&dirty);
        dirty.changed
    }

    /// Whether so many classes are empty that it is better to start again.
    pub fn is_sparse(&self) -> bool {
        self.empty > SPARE_CLASSES + (self.classes.len() - self.empty)
    }

    pub fn device_count(&self) -> usize {
        self.nodes.len()
    }

    pub fn placed(&self, node: NodeId) -> Option<&Arc<ClassifiedDevice>> {
        self.nodes.get(&node)
    }

    pub fn class(&self, class: ClassId) -> &Arc<Class> {
        self.classes.get(&class).expect("classes are never removed")
    }

    /// Returns a number that is the same in two versions only if the class has the same rules in both.
    pub fn stamp(&self, class: ClassId) -> u64 {
        self.stamps.get(class).copied().unwrap_or_default()
    }

    /// The packet filter of a class.
    pub fn filter(&self, class: ClassId) -> Arc<ClassFilter> {
        self.class(class).filter.get_or_make(self.stamp(class), || Arc::new(ClassFilter::new(self, class)))
    }

    /// The SSH policy of a class whose devices all have the same one.
    pub fn ssh(&self, class: ClassId, make: impl FnOnce() -> Arc<str>) -> Arc<str> {
        self.class(class).ssh.get_or_make(self.stamp(class), make)
    }

    /// Whether there ever was a device of this class.
    pub fn has_class(&self, class: ClassId) -> bool {
        self.classes.contains_key(&class)
    }

    /// Whether class numbers mean the same in both.
    pub fn is_like(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.program, &other.program)
    }

    /// Nodes that are not the same, with their classes in this and in the other one.
    /// The work follows the differences.
    pub fn moved<'c>(
        &'c self,
        other: &'c Self,
    ) -> impl Iterator<Item = (NodeId, Option<ClassId>, Option<ClassId>)> + 'c {
        let class = |placed: Option<&Arc<ClassifiedDevice>>| placed.map(|placed| placed.class);
        self.nodes.diff(&other.nodes).into_iter().map(move |(id, old, new)| (id, class(old), class(new)))
    }

    /// Classes of the other one whose rules may read differently than in this one.
    pub fn with_changed_rules<'c>(&'c self, other: &'c Self) -> impl Iterator<Item = ClassId> + 'c {
        let stamps = if Arc::ptr_eq(&self.stamps, &other.stamps) { &[] } else { other.stamps.as_slice() };
        let changed = stamps.iter().enumerate().filter(|(class, stamp)| **stamp != 0 && **stamp != self.stamp(*class));
        changed.map(|(class, _)| class)
    }

    /// All classes, some of them without devices.
    pub fn classes(&self) -> impl Iterator<Item = (ClassId, &Arc<Class>)> {
        self.classes.iter()
    }

    pub fn nodes(&self) -> impl Iterator<Item = (NodeId, ClassId)> {
        self.nodes.iter().map(|(id, placed)| (id, placed.class))
    }

    /// What `*` means as a source beside [`TAILNET`].
    pub fn beyond(&self) -> impl Iterator<Item = &Range> {
        self.beyond.keys()
    }

    pub fn source(&self, source: usize) -> &Arc<SourceSet> {
        &self.sources[source]
    }

    /// The devices of a user.
    pub fn devices_of(&self, user: UserId) -> impl Iterator<Item = &Device> {
        let all = self.of_user.range((user, NodeId(0))..=(user, NodeId(u64::MAX)));
        all.filter_map(|(_, id)| self.nodes.get(id)).map(|placed| &placed.device)
    }

    /// Whether devices of one class may reach those of the other, or the other way round.
    pub fn see_each_other(&self, a: ClassId, b: ClassId) -> bool {
        let (a, b) = (&self.class(a).shape, &self.class(b).shape);
        let own = || a.own.is_some() && a.own == b.own && !(a.own_lines.is_empty() && b.own_lines.is_empty());
        a.from.meets(&b.to) || b.from.meets(&a.to) || own()
    }

    /// All classes with devices that see, and are seen by, those of this one.
    pub fn seen_by(&self, class: ClassId) -> BitSet {
        let shape = &self.class(class).shape;
        let mut all = BitSet::default();
        shape.from.iter().for_each(|source| all.add(&self.sources[source].to));
        shape.to.iter().for_each(|source| all.add(&self.sources[source].from));
        if let Some(own) = shape.own.filter(|_| !shape.own_lines.is_empty()) {
            self.own_classes.get(&own).into_iter().flatten().for_each(|class| all.set(*class));
        }
        all
    }

    /// The addresses of a set of sources.
    pub fn list(&self, source: usize) -> &Arc<SourceList> {
        let state = &self.sources[source];
        state.list.get_or_init(|| {
            let mut list = self.fixed_list(source);
            let mut nodes: Vec<NodeId> = self.nodes_of(&state.fed_by).collect();
            nodes.sort_unstable();
            for block in nodes.chunk_by(|a, b| source::block(*a) == source::block(*b)) {
                let addresses =
                    block.iter().filter_map(|id| self.placed(*id)).flat_map(|placed| placed.device.ranges());
                list.set_block(source::block(block[0]), addresses);
            }
            Arc::new(list)
        })
    }

    /// The devices of some classes, class by class.
    pub fn nodes_of<'c>(&'c self, classes: &'c BitSet) -> impl Iterator<Item = NodeId> + 'c {
        classes.iter().flat_map(|class| self.class(class).nodes.iter().copied())
    }

    fn fixed_list(&self, source: usize) -> SourceList {
        let spec = &self.program.sources[source];
        if !spec.any {
            return SourceList::merged(spec.everywhere, &spec.ranges);
        }
        let beyond = self.beyond.keys().copied();
        SourceList::new(spec.everywhere, spec.ranges.iter().copied().chain(TAILNET).chain(beyond).collect())
    }

    fn addresses<'c>(&'c self, classes: &'c BitSet, block: u64) -> impl Iterator<Item = Range> + 'c {
        let nodes =
            self.nodes.iter_from(source::first_id(block)).take_while(move |(id, _)| source::block(*id) == block);
        nodes.filter(|(_, placed)| classes.has(placed.class)).flat_map(|(_, placed)| placed.device.ranges())
    }

    /// A user is named otherwise: their devices may be others to the policy.
    fn name(&mut self, user: UserId, dirty: &mut StaleClasses) {
        let bits = self.people.bits(user, &self.program.selectors);
        if self.user_bits.get(&user) == bits.as_ref() {
            return;
        }
        match bits {
            Some(bits) => self.user_bits.insert(user, bits),
            None => self.user_bits.remove(&user),
        }
        let devices: Vec<Device> = self.devices_of(user).cloned().collect();
        devices.into_iter().for_each(|device| self.place(device.id, Some(device), dirty));
    }

    fn place(&mut self, id: NodeId, device: Option<Device>, dirty: &mut StaleClasses) {
        let old = self.nodes.get(&id).cloned();
        let new = device.map(|device| Arc::new(ClassifiedDevice { class: self.class_for(&device, None), device }));
        match (&old, &new) {
            (None, None) => return,
            (Some(old), Some(new)) if old.class == new.class && old.device == new.device => return,
            _ => dirty.changed = true,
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
        self.count_beyond(old.as_deref(), new.as_deref(), dirty);
        let same = |a: &ClassifiedDevice, b: &ClassifiedDevice| {
            a.class == b.class && a.device.ips == b.device.ips && a.device.owner == b.device.owner
        };
        if let (Some(old), Some(new)) = (&old, &new)
            && same(old, new)
        {
            return;
        }
        for (placed, is_new) in [(&old, false), (&new, true)] {
            let Some(placed) = placed else { continue };
            let class = Arc::make_mut(self.classes.get_mut(&placed.class).expect("a class with devices is there"));
            if is_new {
                self.empty -= usize::from(class.nodes.is_empty());
                class.nodes.insert(id);
                self.of_user.extend(placed.device.user().map(|user| (user, id)));
            } else {
                class.nodes.remove(&id);
                self.empty += usize::from(class.nodes.is_empty());
                placed.device.user().and_then(|user| self.of_user.remove(&(user, id)));
            }
            for source in class.shape.feeds.iter() {
                dirty.sources.entry(source).or_default().insert(source::block(id));
            }
            let own = class.shape.own.and_then(|user| self.own_classes.get(&user));
            own.into_iter().flatten().for_each(|class| dirty.classes.set(*class));
        }
    }

    /// Keeps what `*` means as a source: all subnets behind routers, and addresses of
    /// devices outside the usual ranges.
    fn count_beyond(
        &mut self,
        old: Option<&ClassifiedDevice>,
        new: Option<&ClassifiedDevice>,
        dirty: &mut StaleClasses,
    ) {
        let of = |placed: Option<&ClassifiedDevice>| placed.map(|placed| beyond(&placed.device)).unwrap_or_default();
        let (old, new) = (of(old), of(new));
        for range in old.difference(&new) {
            let count = self.beyond.get(range).copied().unwrap_or_default();
            if count > 1 {
                self.beyond.insert(*range, count - 1);
            } else {
                self.beyond.remove(range);
                dirty.beyond = true;
            }
        }
        for range in new.difference(&old) {
            let count = self.beyond.get(range).copied().unwrap_or_default();
            self.beyond.insert(*range, count + 1);
            dirty.beyond |= count == 0;
        }
    }

    /// The selectors that hold for a device.
    pub fn bits_of(&self, device: &Device) -> BitSet {
        let mut bits = device.user().and_then(|user| self.user_bits.get(&user)).cloned().unwrap_or_default();
        self.program.selectors.of_device(device, &mut bits);
        bits
    }

    /// A new class gets the `preferred` number if that is free.
    fn class_for(&mut self, device: &Device, preferred: Option<ClassId>) -> ClassId {
        let (id, shape) = self.program.class(self.bits_of(device), device.user(), preferred);
        if !self.classes.contains_key(&id) {
            self.register_class(id, &shape);
            self.empty += 1;
            let class = Class {
                shape,
                nodes: OrdSet::new(),
                filter: Stamped::default(),
                ssh: Stamped::default(),
                attributes: OnceLock::new(),
            };
            self.classes.insert(id, Arc::new(class));
            let stamps = Arc::make_mut(&mut self.stamps);
            stamps.resize(stamps.len().max(id + 1), 0);
            stamps[id] = new_stamp();
        }
        id
    }

    /// Tells the sources of a new class.
    fn register_class(&mut self, id: ClassId, shape: &ClassTraits) {
        for (sources, set) in [
            (&shape.from, (|source| &mut source.from) as fn(&mut SourceSet) -> &mut Arc<BitSet>),
            (&shape.feeds, |source| &mut source.fed_by),
            (&shape.to, |source| &mut source.to),
            (&shape.filtered, |source| &mut source.used_by),
            (&shape.ssh, |source| &mut source.used_by),
        ] {
            for source in sources.iter() {
                Arc::make_mut(set(Arc::make_mut(&mut self.sources[source]))).set(id);
            }
        }
        if let Some(own) = shape.own {
            let mut classes = self.own_classes.get(&own).cloned().unwrap_or_default();
            classes.push(id);
            self.own_classes.insert(own, classes);
        }
    }

    /// Makes lists anew where they were made, and forgets what was made of them.
    fn settle(&mut self, dirty: &StaleClasses) {
        let mut classes = dirty.classes.clone();
        if dirty.beyond {
            for (number, _) in self.program.sources.iter().enumerate().filter(|(_, spec)| spec.any) {
                let source = Arc::make_mut(&mut self.sources[number]);
                source.list = OnceLock::new();
                classes.add(&source.used_by);
            }
        }
        for (&number, blocks) in &dirty.sources {
            let state = self.sources[number].clone();
            classes.add(&state.used_by);
            let list = state.list.get().map(|list| {
                let mut list = SourceList::clone(list);
                blocks.iter().for_each(|block| list.set_block(*block, self.addresses(&state.fed_by, *block)));
                Arc::new(list)
            });
            let source = Arc::make_mut(&mut self.sources[number]);
            source.list = list.map(OnceLock::from).unwrap_or_default();
            source.principals = OnceLock::new();
        }
        let stamp = new_stamp();
        for number in classes.iter() {
            let Some(class) = self.classes.get(&number) else { continue };
            Arc::make_mut(&mut self.stamps)[number] = stamp;
            class.filter.clear();
            class.ssh.clear();
        }
    }
}

fn new_stamp() -> u64 {
    NEXT_STAMP.fetch_add(1, Ordering::Relaxed)
}

fn beyond(device: &Device) -> BTreeSet<Range> {
    let outside = device.ips.iter().filter(|ip| !TAILNET.iter().any(|range| range.contains(**ip)));
    device.routes.iter().map(|route| Range::from(*route)).chain(outside.map(|ip| Range::from(*ip))).collect()
}
