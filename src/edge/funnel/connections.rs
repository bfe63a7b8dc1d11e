//! Tracks the forwarded connections, to limit them and to close them when their name is no longer published.

use crate::meters::{self, Outcome};
use quorumscale_config::FunnelLimits;
use quorumscale_limits::SourceNetwork;
use quorumscale_state::NodeId;
use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio_util::sync::CancellationToken;

/// A client's network, or `None` if a trusted proxy hides it.
type Source = Option<SourceNetwork>;
/// Identifies a connection. Older connections have lower IDs.
type Id = u64;

/// The open connections. Clones refer to the same set.
#[derive(Clone)]
pub struct Connections {
    limits: FunnelLimits,
    open: Arc<Mutex<Open>>,
}

/// The node or application that serves a connection. The limit per node applies to each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Owner {
    Node(NodeId),
    App(u64),
}

/// A public name and port, and their owner when a connection was opened.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Route {
    pub owner: Owner,
    pub name: String,
    pub port: u16,
}

/// Counts a connection toward the limits until it is dropped or closed.
pub struct Permit {
    connections: Connections,
    id: Id,
    closed: CancellationToken,
}

impl Connections {
    pub fn new(limits: FunnelLimits) -> Self {
        Self { limits, open: Arc::default() }
    }

    /// Admits a connection, or returns the limit that it would exceed. At the node's limit and the total limit, it
    /// displaces a connection from a busier source, so that a few addresses can't lock everyone else out.
    pub fn admit(&self, source: Source, route: &Route) -> Result<Permit, Outcome> {
        let mut open = self.lock();
        if source.is_some() && open.all.count_of(source) >= self.limits.per_address {
            return Err(Outcome::AddressLimit);
        }
        let victim = match open.by_owner.get(&route.owner) {
            Some(pool) if pool.count >= self.limits.per_node => Some(pool.victim(source).ok_or(Outcome::NodeLimit)?),
            _ if open.all.count >= self.limits.total => Some(open.all.victim(source).ok_or(Outcome::TotalLimit)?),
            _ => None,
        };
        if let Some(victim) = victim {
            meters::closed_evicted().increment(1);
            open.close(victim);
        }
        let closed = CancellationToken::new();
        let id = open.insert(Connection { source, route: route.clone(), closed: closed.clone() });
        Ok(Permit { connections: self.clone(), id, closed })
    }

    /// Closes the connections of every route that is no longer valid.
    pub fn close_unless(&self, is_valid: impl Fn(&Route) -> bool) {
        // The check may have to compile the policy, so it runs without the lock.
        let routes: Vec<Route> = self.lock().by_route.keys().cloned().collect();
        for route in routes.iter().filter(|route| !is_valid(route)) {
            let mut open = self.lock();
            let ids = open.by_route.remove(route).unwrap_or_default();
            meters::closed_withdrawn().increment(ids.len() as u64);
            ids.into_iter().for_each(|id| open.close(id));
        }
    }

    fn lock(&self) -> MutexGuard<'_, Open> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Permit {
    /// Runs a connection until it finishes, is evicted or its route is withdrawn.
    pub async fn run(self, connection: impl Future<Output = ()>) {
        self.closed.run_until_cancelled(connection).await;
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.connections.lock().close(self.id);
    }
}

struct Connection {
    source: Source,
    route: Route,
    closed: CancellationToken,
}

#[derive(Default)]
struct Open {
    last_id: Id,
    by_id: HashMap<Id, Connection>,
    by_route: HashMap<Route, BTreeSet<Id>>,
    by_owner: HashMap<Owner, Pool>,
    all: Pool,
}

impl Open {
    fn insert(&mut self, connection: Connection) -> Id {
        self.last_id += 1;
        let id = self.last_id;
        self.all.edit(connection.source, |ids| ids.insert(id));
        self.by_owner.entry(connection.route.owner).or_default().edit(connection.source, |ids| ids.insert(id));
        self.by_route.entry(connection.route.clone()).or_default().insert(id);
        self.by_id.insert(id, connection);
        meters::add_open(1);
        id
    }

    fn close(&mut self, id: Id) {
        let Some(Connection { source, route, closed }) = self.by_id.remove(&id) else { return };
        self.all.edit(source, |ids| ids.remove(&id));
        let pool = self.by_owner.entry(route.owner).or_default();
        pool.edit(source, |ids| ids.remove(&id));
        if pool.count == 0 {
            self.by_owner.remove(&route.owner);
        }
        if self.by_route.get_mut(&route).is_some_and(|ids| ids.remove(&id) && ids.is_empty()) {
            self.by_route.remove(&route);
        }
        meters::add_open(-1);
        closed.cancel();
    }
}

/// The connections that share one limit.
#[derive(Default)]
struct Pool {
    count: usize,
    by_source: HashMap<Source, BTreeSet<Id>>,
    by_count: BTreeSet<(usize, Source)>,
}

impl Pool {
    fn count_of(&self, source: Source) -> usize {
        self.by_source.get(&source).map_or(0, BTreeSet::len)
    }

    /// Returns the busiest source's oldest connection, unless `newcomer` would end up with more than that source.
    fn victim(&self, newcomer: Source) -> Option<Id> {
        let (_, busiest) = self.by_count.last().filter(|(count, _)| *count > self.count_of(newcomer) + 1)?;
        self.by_source.get(busiest)?.first().copied()
    }

    fn edit(&mut self, source: Source, change: impl FnOnce(&mut BTreeSet<Id>) -> bool) {
        let mut ids = self.by_source.remove(&source).unwrap_or_default();
        self.by_count.remove(&(ids.len(), source));
        self.count -= ids.len();
        change(&mut ids);
        if !ids.is_empty() {
            self.count += ids.len();
            self.by_count.insert((ids.len(), source));
            self.by_source.insert(source, ids);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMITS: FunnelLimits = FunnelLimits { total: 4, per_node: 3, per_address: 2 };

    fn route(node: u64, port: u16) -> Route {
        Route { owner: Owner::Node(NodeId(node)), name: format!("node{node}.example.com"), port }
    }

    fn admit(connections: &Connections, source: &str, node: u64) -> Result<Permit, Outcome> {
        connections.admit(Some(SourceNetwork::of(source.parse().unwrap())), &route(node, 443))
    }

    #[test]
    fn enforces_and_releases_each_limit() {
        let connections = Connections::new(LIMITS);
        let admit = |source, node| admit(&connections, source, node);
        let mut permits = vec![admit("2001:db8::1", 1).unwrap(), admit("2001:db8::2", 1).unwrap()];
        assert_eq!(admit("2001:db8::3", 2).err(), Some(Outcome::AddressLimit));
        permits.push(admit("192.0.2.1", 1).unwrap());
        assert_eq!(admit("192.0.2.1", 1).err(), Some(Outcome::NodeLimit));
        permits.push(admit("192.0.2.2", 2).unwrap());
        assert_eq!(admit("192.0.2.2", 3).err(), Some(Outcome::TotalLimit));

        drop(permits);
        let Open { by_id, by_route, by_owner, all, .. } = &*connections.lock();
        let sizes = [by_id.len(), by_route.len(), by_owner.len(), all.count, all.by_source.len(), all.by_count.len()];
        assert_eq!(sizes, [0; 6]);
    }

    #[test]
    fn new_source_displaces_the_busiest() {
        for (node, limit) in [(1, Outcome::NodeLimit), (2, Outcome::TotalLimit)] {
            let connections = Connections::new(LIMITS);
            let clients = [("192.0.2.1", 1), ("192.0.2.2", 1), ("192.0.2.2", 1), ("192.0.2.3", 2), ("192.0.2.4", node)];
            let permits = clients.map(|(source, node)| admit(&connections, source, node).unwrap());
            assert_eq!(admit(&connections, "192.0.2.5", node).err(), Some(limit));
            assert_eq!(permits.map(|permit| permit.closed.is_cancelled()), [false, true, false, false, false]);
        }
    }

    #[test]
    fn closes_only_withdrawn_routes() {
        let connections = Connections::new(LIMITS);
        let admit = |port| connections.admit(None, &route(1, port)).unwrap();
        let (kept, closed) = (admit(443), admit(8443));
        connections.close_unless(|route| route.port == 443);
        let permitted_again = admit(8443);
        assert_eq!([kept, closed, permitted_again].map(|permit| permit.closed.is_cancelled()), [false, true, false]);
    }
}
