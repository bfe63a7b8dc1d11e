//! The host that a class of clients uses for each service.
//!
//! Clients are hashed to a few hundred slots, so a large tailnet has far fewer combinations of hosts than clients. Each
//! combination is computed and compared once.

use super::service_catalog::{Catalog, CatalogEntry};
use crate::lock;
use foldhash::HashMap;
use quorumscale_state::{MAX_SERVICE_HOSTS, NodeId, ServiceClient};
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, Weak};

/// A position in [`CatalogEntry::targets`].
#[derive(Clone, Copy, Debug)]
struct Choice(u8);

const _: () = assert!(MAX_SERVICE_HOSTS <= Choice::NONE.0 as usize);

impl Choice {
    const NONE: Self = Self(u8::MAX);

    /// Chooses the peer that receives a service's traffic. A host that serves itself needs none.
    fn new(entry: &CatalogEntry, viewer: NodeId, client: ServiceClient) -> Self {
        let host = entry.routing.as_ref().and_then(|routing| routing.host_for(client));
        let at = host.filter(|host| *host != viewer).and_then(|host| entry.targets.binary_search(&host).ok());
        at.and_then(|at| u8::try_from(at).ok()).map_or(Self::NONE, Self)
    }

    fn host(self, entry: &CatalogEntry) -> Option<NodeId> {
        entry.targets.get(usize::from(self.0)).copied()
    }
}

/// The clients that make the same choices.
#[derive(Debug, PartialEq, Eq, Hash)]
enum Class {
    Host(NodeId),
    Clients((u64, usize)),
}

/// The choices that are in use for one catalog.
#[derive(Debug)]
pub struct SharedChoices {
    cohort_starts: Vec<u64>,
    by_class: Mutex<HashMap<Class, Weak<HostChoices>>>,
}

impl SharedChoices {
    pub fn new(entries: &[Arc<CatalogEntry>]) -> Self {
        let routings = entries.iter().filter_map(|entry| entry.routing.as_ref());
        let starts: BTreeSet<_> = routings.flat_map(|routing| routing.cohort_starts()).collect();
        Self { cohort_starts: starts.into_iter().collect(), by_class: Mutex::default() }
    }
}

/// The peers whose addresses differ between two [`HostChoices`].
pub type MovedHosts = Arc<BTreeSet<NodeId>>;

/// The chosen host of each service in a catalog.
#[derive(Debug)]
pub struct HostChoices {
    /// Unique within this process.
    pub id: u64,
    pub catalog: Arc<Catalog>,
    choices: Box<[Choice]>,
    /// The most recent comparison, with the ID of the earlier choices.
    compared: Mutex<Option<(u64, MovedHosts)>>,
}

impl HostChoices {
    /// Returns a viewer's choices, which other viewers may share.
    pub fn of(catalog: Arc<Catalog>, viewer: NodeId, client: ServiceClient) -> Arc<Self> {
        static NEXT_ID: AtomicU64 = AtomicU64::new(0);
        let class = match catalog.positions_of(viewer).next() {
            Some(_) => Class::Host(viewer),
            None => Class::Clients(client.class(&catalog.choices.cohort_starts)),
        };
        let mut by_class = lock(&catalog.choices.by_class);
        let known = by_class.entry(class).or_default();
        known.upgrade().unwrap_or_else(|| {
            let new = Arc::new(Self {
                id: NEXT_ID.fetch_add(1, Ordering::Relaxed),
                choices: catalog.entries.iter().map(|entry| Choice::new(entry, viewer, client)).collect(),
                catalog: catalog.clone(),
                compared: Mutex::default(),
            });
            *known = Arc::downgrade(&new);
            new
        })
    }

    /// Returns the services that are reached through a peer.
    pub fn through(&self, peer: NodeId) -> impl Iterator<Item = &CatalogEntry> {
        let candidates = self.catalog.positions_of(peer).map(|at| (&*self.catalog.entries[at], self.choices[at]));
        candidates.filter(move |(entry, choice)| choice.host(entry) == Some(peer)).map(|(entry, _)| entry)
    }

    /// Returns all chosen hosts.
    pub fn hosts(&self) -> MovedHosts {
        Arc::new(self.entries().filter_map(|(entry, choice)| choice.host(entry)).collect())
    }

    /// Returns the peers that gain or lose addresses for a client that had the choices in `old`.
    pub fn moved_since(&self, old: &Self) -> MovedHosts {
        match &mut *lock(&self.compared) {
            Some((id, moved)) if *id == old.id => moved.clone(),
            compared => compared.insert((old.id, Arc::new(self.compare(old)))).1.clone(),
        }
    }

    fn entries(&self) -> impl Iterator<Item = (&Arc<CatalogEntry>, Choice)> {
        self.catalog.entries.iter().zip(self.choices.iter().copied())
    }

    fn compare(&self, old: &Self) -> BTreeSet<NodeId> {
        let mut hosts = BTreeSet::new();
        // Both catalogs are sorted by name.
        let mut known = old.entries().peekable();
        for (entry, choice) in self.entries() {
            let is_same = |other| Arc::ptr_eq(other, entry) && old.catalog.has_ipv4 == self.catalog.has_ipv4;
            if known.next_if(|(other, before)| is_same(*other) && before.0 == choice.0).is_some() {
                continue;
            }
            let name = &entry.service.name;
            while let Some((gone, choice)) = known.next_if(|(other, _)| other.service.name < *name) {
                hosts.extend(choice.host(gone));
            }
            let before = known.next_if(|(other, _)| other.service.name == *name);
            let (from, to) = (before.and_then(|(other, choice)| choice.host(other)), choice.host(entry));
            let has_other_addresses =
                |other: &CatalogEntry| old.catalog.addresses(&other.service).ne(self.catalog.addresses(&entry.service));
            if from != to || before.is_some_and(|(other, _)| has_other_addresses(other)) {
                hosts.extend(from.into_iter().chain(to));
            }
        }
        hosts.extend(known.filter_map(|(gone, choice)| choice.host(gone)));
        hosts
    }
}
