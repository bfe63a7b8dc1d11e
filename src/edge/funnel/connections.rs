//! Tracks the forwarded connections, to limit them and to close them when their name is no longer published.

use crate::meters::{self, Outcome};
use quorumscale_apps::OnSignIn;
use quorumscale_config::FunnelLimits;
use quorumscale_limits::SourceNetwork;
use quorumscale_state::{NodeId, UserId};
use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio_util::sync::CancellationToken;

/// A client's network, or `None` if a trusted proxy hides it.
type Source = Option<SourceNetwork>;
/// Identifies a connection. Older connections have lower IDs.
type Id = u64;

/// The part of a limit that anonymous connections to applications can claim from others. A visitor needs one to sign in.
const ANONYMOUS_SHARE: usize = 8;

/// The open connections. Clones refer to the same set.
#[derive(Clone)]
pub struct Connections {
    limits: FunnelLimits,
    /// The limit for all applications together.
    max_for_apps: usize,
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
    pub fn new(limits: FunnelLimits, max_for_apps: usize) -> Self {
        Self { limits, max_for_apps, open: Arc::default() }
    }

    /// Admits a connection, or returns the limit that it would exceed. At a limit that sources share, it displaces
    /// another connection, so that a few addresses can't lock everyone else out.
    pub fn admit(&self, source: Source, route: &Route) -> Result<Permit, Outcome> {
        let mut open = self.lock();
        if source.is_some() && open.count(Scope::Source(source)) >= self.limits.per_address {
            return Err(Outcome::AddressLimit);
        }
        let max_for_apps = if matches!(route.owner, Owner::App(_)) { self.max_for_apps } else { usize::MAX };
        let limits = [
            (Scope::Owner(route.owner), Scope::Anonymous(route.owner), self.limits.per_node, Outcome::NodeLimit),
            (Scope::Apps, Scope::AllAnonymous, max_for_apps, Outcome::TotalLimit),
            (Scope::All, Scope::AllAnonymous, self.limits.total, Outcome::TotalLimit),
        ];
        let full = limits.into_iter().find(|(scope, _, limit, _)| open.count(*scope) >= *limit);
        if let Some((scope, anonymous, limit, outcome)) = full {
            // An IPv6 site has more prefixes than there are connections, so anonymous ones always make room.
            let victim = match open.pools.get(&anonymous).filter(|pool| pool.count > limit / ANONYMOUS_SHARE) {
                Some(pool) => pool.busiest().map(|(_, id)| id),
                None => open.pools.get(&scope).and_then(|pool| pool.victim(Holder::Source(source))),
            };
            open.close(victim.ok_or(outcome)?);
            meters::closed_evicted().increment(1);
        }
        let closed = CancellationToken::new();
        let id = open.insert(Connection { source, user: None, route: route.clone(), closed: closed.clone() });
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
    /// Returns a function that makes this a user's connection, so that anonymous ones are displaced before it.
    pub fn on_sign_in(&self) -> OnSignIn {
        let (connections, id) = (self.connections.clone(), self.id);
        Box::new(move |user| connections.lock().sign_in(id, user))
    }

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
    user: Option<UserId>,
    route: Route,
    closed: CancellationToken,
}

/// A set of connections that are counted together.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Scope {
    All,
    Source(Source),
    Owner(Owner),
    Apps,
    /// The connections to applications on which no user has been admitted.
    AllAnonymous,
    Anonymous(Owner),
}

/// The party whose share of a limit a connection uses.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Holder {
    Source(Source),
    User(UserId),
}

impl Connection {
    fn scopes(&self) -> Vec<Scope> {
        let owner = self.route.owner;
        let mut scopes = vec![Scope::All, Scope::Source(self.source), Scope::Owner(owner)];
        match (owner, self.user) {
            (Owner::Node(_), _) => {}
            (Owner::App(_), Some(_)) => scopes.push(Scope::Apps),
            (Owner::App(_), None) => scopes.extend([Scope::Apps, Scope::AllAnonymous, Scope::Anonymous(owner)]),
        }
        scopes
    }
}

#[derive(Default)]
struct Open {
    last_id: Id,
    by_id: HashMap<Id, Connection>,
    by_route: HashMap<Route, BTreeSet<Id>>,
    pools: HashMap<Scope, Pool>,
}

impl Open {
    fn count(&self, scope: Scope) -> usize {
        self.pools.get(&scope).map_or(0, |pool| pool.count)
    }

    fn insert(&mut self, connection: Connection) -> Id {
        self.last_id += 1;
        let id = self.last_id;
        self.edit_pools(&connection, |ids| ids.insert(id));
        self.by_route.entry(connection.route.clone()).or_default().insert(id);
        self.by_id.insert(id, connection);
        meters::add_open(1);
        id
    }

    fn sign_in(&mut self, id: Id, user: UserId) {
        let Some(mut connection) = self.by_id.remove(&id) else { return };
        self.edit_pools(&connection, |ids| ids.remove(&id));
        connection.user = Some(user);
        self.edit_pools(&connection, |ids| ids.insert(id));
        self.by_id.insert(id, connection);
    }

    fn close(&mut self, id: Id) {
        let Some(connection) = self.by_id.remove(&id) else { return };
        self.edit_pools(&connection, |ids| ids.remove(&id));
        if self.by_route.get_mut(&connection.route).is_some_and(|ids| ids.remove(&id) && ids.is_empty()) {
            self.by_route.remove(&connection.route);
        }
        meters::add_open(-1);
        connection.closed.cancel();
    }

    fn edit_pools(&mut self, connection: &Connection, change: impl Fn(&mut BTreeSet<Id>) -> bool) {
        let holder = connection.user.map_or(Holder::Source(connection.source), Holder::User);
        for scope in connection.scopes() {
            let pool = self.pools.entry(scope).or_default();
            pool.edit(holder, &change);
            if pool.count == 0 {
                self.pools.remove(&scope);
            }
        }
    }
}

/// The connections that share one limit.
#[derive(Default)]
struct Pool {
    count: usize,
    by_holder: HashMap<Holder, BTreeSet<Id>>,
    /// The number of each holder's connections, and the oldest one.
    ranking: BTreeSet<(usize, Reverse<Id>)>,
}

impl Pool {
    /// Returns the number of the busiest holder's connections, and the oldest one. Ties go against the older connection.
    fn busiest(&self) -> Option<(usize, Id)> {
        self.ranking.last().map(|&(count, Reverse(id))| (count, id))
    }

    /// Returns the busiest holder's oldest connection, unless `newcomer` would end up with more than that holder.
    fn victim(&self, newcomer: Holder) -> Option<Id> {
        let own = self.by_holder.get(&newcomer).map_or(0, BTreeSet::len);
        self.busiest().filter(|(count, _)| *count > own + 1).map(|(_, id)| id)
    }

    fn edit(&mut self, holder: Holder, change: impl FnOnce(&mut BTreeSet<Id>) -> bool) {
        let rank = |ids: &BTreeSet<Id>| Some((ids.len(), Reverse(*ids.first()?)));
        let mut ids = self.by_holder.remove(&holder).unwrap_or_default();
        if let Some(rank) = rank(&ids) {
            self.ranking.remove(&rank);
        }
        self.count -= ids.len();
        change(&mut ids);
        if let Some(rank) = rank(&ids) {
            self.count += ids.len();
            self.ranking.insert(rank);
            self.by_holder.insert(holder, ids);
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
        let connections = Connections::new(LIMITS, usize::MAX);
        let admit = |source, node| admit(&connections, source, node);
        let mut permits = vec![admit("2001:db8::1", 1).unwrap(), admit("2001:db8::2", 1).unwrap()];
        assert_eq!(admit("2001:db8::3", 2).err(), Some(Outcome::AddressLimit));
        permits.push(admit("192.0.2.1", 1).unwrap());
        assert_eq!(admit("192.0.2.1", 1).err(), Some(Outcome::NodeLimit));
        permits.push(admit("192.0.2.2", 2).unwrap());
        assert_eq!(admit("192.0.2.2", 3).err(), Some(Outcome::TotalLimit));

        drop(permits);
        let Open { by_id, by_route, pools, .. } = &*connections.lock();
        assert_eq!([by_id.len(), by_route.len(), pools.len()], [0; 3]);
    }

    #[test]
    fn new_source_displaces_the_busiest() {
        for (node, limit) in [(1, Outcome::NodeLimit), (2, Outcome::TotalLimit)] {
            let connections = Connections::new(LIMITS, usize::MAX);
            let clients = [("192.0.2.1", 1), ("192.0.2.2", 1), ("192.0.2.2", 1), ("192.0.2.3", 2), ("192.0.2.4", node)];
            let permits = clients.map(|(source, node)| admit(&connections, source, node).unwrap());
            assert_eq!(admit(&connections, "192.0.2.5", node).err(), Some(limit));
            assert_eq!(permits.map(|permit| permit.closed.is_cancelled()), [false, true, false, false, false]);
        }
    }

    /// Opens a connection to an application from one of many prefixes of an IPv6 site.
    fn visit(connections: &Connections, prefix: u64, app: u64) -> Result<Permit, Outcome> {
        let source = SourceNetwork::of(format!("2001:db8:0:{prefix:x}::1").parse().unwrap());
        connections.admit(Some(source), &Route { owner: Owner::App(app), ..route(app, 443) })
    }

    fn count_open(permits: &[Permit]) -> usize {
        permits.iter().filter(|permit| !permit.closed.is_cancelled()).count()
    }

    #[test]
    fn anonymous_connections_neither_displace_users_nor_lock_them_out() {
        for [per_node, max_for_apps, total] in [[16, 99, 99], [99, 16, 99], [99, 99, 16]] {
            let connections = Connections::new(FunnelLimits { total, per_node, per_address: 8 }, max_for_apps);
            let office: Vec<_> = (0..8).map(|_| visit(&connections, 0, 1).unwrap()).collect();
            office.iter().for_each(|permit| permit.on_sign_in()(UserId(1)));
            let mut flood: Vec<_> = (1..100).map(|prefix| visit(&connections, prefix, 1).unwrap()).collect();
            let newcomer = [visit(&connections, 0xffff, 1).unwrap()];
            flood.extend((100..107).map(|prefix| visit(&connections, prefix, 1).unwrap()));
            assert_eq!([count_open(&office), count_open(&newcomer), count_open(&flood)], [8, 1, 7]);
        }
    }

    #[test]
    fn user_with_many_addresses_makes_room_for_a_newcomer() {
        let connections = Connections::new(LIMITS, usize::MAX);
        let busy: Vec<_> = (0..3).map(|prefix| visit(&connections, prefix, 1).unwrap()).collect();
        busy.iter().for_each(|permit| permit.on_sign_in()(UserId(1)));
        let _newcomer = visit(&connections, 3, 1).unwrap();
        assert_eq!(count_open(&busy), 2);
    }

    #[test]
    fn applications_share_a_limit_that_funnel_does_not_have() {
        let connections = Connections::new(LIMITS, 2);
        let visitors: Vec<_> = (0..3).map(|app| visit(&connections, app, app).unwrap()).collect();
        let funnel = ["192.0.2.1", "192.0.2.2"].map(|source| admit(&connections, source, 1).unwrap());
        assert_eq!([count_open(&visitors), count_open(&funnel)], [2, 2]);
    }

    #[test]
    fn closes_only_withdrawn_routes() {
        let connections = Connections::new(LIMITS, usize::MAX);
        let admit = |port| connections.admit(None, &route(1, port)).unwrap();
        let (kept, closed) = (admit(443), admit(8443));
        connections.close_unless(|route| route.port == 443);
        let permitted_again = admit(8443);
        assert_eq!([kept, closed, permitted_again].map(|permit| permit.closed.is_cancelled()), [false, true, false]);
    }
}
