//! Builds the parts of maps that all viewers with access to the same services share
//! (docs/contributing/protocol.md, "Services").

use super::host_choices::SharedChoices;
use super::shared_list::SharedList;
use super::to_json;
use foldhash::HashMap;
use quorumscale_dns::ExtraRecord;
use quorumscale_state::{NodeId, Service, ServiceName, ServiceRouting, State};
use quorumscale_tailcfg::ServiceDetails;
use std::net::IpAddr;
use std::sync::Arc;

/// Unused catalogs are evicted once the cache has doubled in size since the last eviction, and grown by this many.
const SPARE: usize = 64;

/// A service and its routing. It is replaced whenever either changes, so streams detect changes by comparing pointers.
#[derive(Debug)]
pub struct CatalogEntry {
    pub service: Arc<Service>,
    pub routing: Option<Arc<ServiceRouting>>,
    /// The hosts that clients can be assigned to, in ascending order.
    pub targets: Vec<NodeId>,
}

/// The services that a group of viewers may use.
#[derive(Debug)]
pub struct Catalog {
    /// Keeps the cache key's address from being reused.
    _names: Arc<[ServiceName]>,
    /// Whether the viewers have IPv4 addresses.
    pub has_ipv4: bool,
    /// Sorted by name.
    pub entries: Vec<Arc<CatalogEntry>>,
    /// Each target of each service, with the service's position in `entries`. Sorted by target.
    by_target: Vec<(NodeId, usize)>,
    /// The `services/` attributes of a viewer's own node.
    pub attributes: Option<Arc<SharedList>>,
    /// The services' `ExtraRecords`.
    pub records: Option<Arc<SharedList>>,
    pub choices: SharedChoices,
}

impl Catalog {
    /// Creates a catalog. It shares the lists of `previous` if no service was edited.
    fn new(
        state: &State,
        names: Arc<[ServiceName]>,
        has_ipv4: bool,
        entries: Vec<Arc<CatalogEntry>>,
        previous: Option<&Self>,
    ) -> Self {
        let mut by_target = Vec::new();
        for (at, entry) in entries.iter().enumerate() {
            by_target.extend(entry.targets.iter().map(|target| (*target, at)));
        }
        by_target.sort_unstable();
        let choices = SharedChoices::new(&entries);
        let mut catalog =
            Self { _names: names, has_ipv4, entries, by_target, attributes: None, records: None, choices };
        (catalog.attributes, catalog.records) = match previous.filter(|previous| previous.has_same_services(&catalog)) {
            Some(previous) => (previous.attributes.clone(), previous.records.clone()),
            None => (catalog.render_attributes(), catalog.render_records(state)),
        };
        catalog
    }

    /// Returns a service's addresses, without those that the viewers cannot use.
    pub fn addresses(&self, service: &Service) -> impl Iterator<Item = IpAddr> + use<> {
        let has_ipv4 = self.has_ipv4;
        service.addresses().filter(move |address| has_ipv4 || address.is_ipv6())
    }

    /// Returns the targets of all services in ascending order, with duplicates.
    pub fn targets(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.by_target.iter().map(|(target, _)| *target)
    }

    /// Returns the positions of the services that have this node as a target.
    pub fn positions_of(&self, node: NodeId) -> impl Iterator<Item = usize> + '_ {
        let from = self.by_target.partition_point(|(target, _)| *target < node);
        self.by_target[from..].iter().take_while(move |(target, _)| *target == node).map(|(_, at)| *at)
    }

    fn services(&self) -> impl Iterator<Item = &Arc<Service>> {
        self.entries.iter().map(|entry| &entry.service)
    }

    fn has_same_services(&self, other: &Self) -> bool {
        self.services().map(Arc::as_ptr).eq(other.services().map(Arc::as_ptr))
    }

    fn render_attributes(&self) -> Option<Arc<SharedList>> {
        let attribute = |service: &Arc<Service>| {
            let details = ServiceDetails {
                name: service.name.as_str(),
                display_name: &service.spec.display_name,
                addrs: self.addresses(service).collect(),
                ports: service.spec.ports.required().iter().map(ToString::to_string).collect(),
            };
            format!(r#""services/{}":[{}]"#, service.name.label(), to_json(&details))
        };
        SharedList::new(&self.services().map(attribute).collect::<Vec<_>>())
    }

    fn render_records(&self, state: &State) -> Option<Arc<SharedList>> {
        let mut records = Vec::new();
        for service in self.services() {
            let name = state.service_domain_name(&service.name)?;
            // For their own connections, clients use the last record that has no type. That should be the IPv4 address,
            // because hosts that forward traffic may not support IPv6.
            for address in self.addresses(service).collect::<Vec<_>>().into_iter().rev() {
                let record = ExtraRecord { name: name.clone(), kind: String::new(), value: address.to_string() };
                records.push(to_json(&record).to_string());
            }
        }
        SharedList::new(&records)
    }
}

/// Identifies a catalog by the address of the policy's list of services, and by whether the viewers have IPv4.
type CatalogKey = (usize, bool);

/// The catalogs for the most recently rendered state.
#[derive(Debug, Default)]
pub struct CatalogCache {
    /// The state for which `entries` is valid.
    basis: Option<State>,
    entries: HashMap<ServiceName, Arc<CatalogEntry>>,
    /// Incremented whenever a service changes.
    generation: u64,
    /// Each catalog, with the generation in which it was last validated.
    catalogs: HashMap<CatalogKey, (u64, Arc<Catalog>)>,
    /// The number of catalogs after the last eviction.
    kept: usize,
}

impl CatalogCache {
    /// Returns the catalog of these services. The result is the same `Arc` until one of them changes.
    pub fn get(&mut self, state: &State, names: Arc<[ServiceName]>, has_ipv4: bool) -> Arc<Catalog> {
        self.update(state);
        let key = (names.as_ptr().addr(), has_ipv4);
        let previous = match self.catalogs.get(&key) {
            Some((generation, catalog)) if *generation == self.generation => return catalog.clone(),
            known => known.map(|(_, catalog)| catalog.clone()),
        };
        let entries: Vec<_> = names.iter().filter_map(|name| self.entry(state, name)).collect();
        let catalog = match previous {
            Some(known) if known.entries.iter().map(Arc::as_ptr).eq(entries.iter().map(Arc::as_ptr)) => known,
            previous => Arc::new(Catalog::new(state, names, has_ipv4, entries, previous.as_deref())),
        };
        if self.catalogs.len() > 2 * self.kept + SPARE {
            self.catalogs.retain(|_, (_, catalog)| Arc::strong_count(catalog) > 1);
            self.kept = self.catalogs.len();
        }
        self.catalogs.insert(key, (self.generation, catalog.clone()));
        catalog
    }

    /// Evicts the entries that differ in `state`, which may be older than the previous one.
    fn update(&mut self, state: &State) {
        if self.basis.as_ref().is_some_and(|known| known.index() == state.index()) {
            return;
        }
        let Some(old) = self.basis.replace(state.clone()) else { return };
        if old.base_domain() != state.base_domain() {
            self.catalogs.clear();
        }
        for name in old.differing_services(state).into_iter().chain(old.rerouted_services(state)) {
            self.entries.remove(&name);
            self.generation += 1;
        }
    }

    fn entry(&mut self, state: &State, name: &ServiceName) -> Option<Arc<CatalogEntry>> {
        if let Some(entry) = self.entries.get(name) {
            return Some(entry.clone());
        }
        let entry = Arc::new(CatalogEntry {
            service: state.service(name)?.clone(),
            routing: state.service_routing(name).cloned(),
            targets: state.service_targets(name).collect(),
        });
        self.entries.insert(name.clone(), entry.clone());
        Some(entry)
    }
}
