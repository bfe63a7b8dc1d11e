//! Tracks the open requests, to limit them and to close them when their access ends.

use crate::service::Client;
use crate::{Visitor, lock, meters};
use quorumscale_config::FunnelLimits;
use quorumscale_limits::SourceNetwork;
use quorumscale_state::apps::{self, App};
use quorumscale_state::{State, Time, UserId};
use std::collections::HashMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, Weak};
use tokio_util::sync::CancellationToken;

pub struct Leases {
    limits: FunnelLimits,
    registry: Mutex<Registry>,
}

#[derive(Default)]
struct Registry {
    leases: Vec<Weak<Lease>>,
    counts: HashMap<Scope, Arc<AtomicUsize>>,
}

/// A set of requests that share a limit. Applications are identified by their ID.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Scope {
    All,
    App(u64),
    User(UserId),
    AllAnonymous,
    Anonymous(u64),
    Source(SourceNetwork),
}

/// The reason that a connection's requests are forwarded. Consecutive requests share it, so they don't lock the registry.
pub struct Lease {
    app: Arc<App>,
    /// `None` on public paths.
    visitor: Option<Arc<dyn Visitor>>,
    /// Closes the visitor's connection.
    pub close: CancellationToken,
    open: AtomicUsize,
    /// The quota of the user or the address. If a proxy hides the address, it only counts this lease's requests.
    own: Quota,
    /// The quotas that other visitors use too.
    shared: Vec<Quota>,
}

/// The number of open requests in a scope, and its limit.
struct Quota {
    open: Arc<AtomicUsize>,
    limit: usize,
}

/// Counts a request until both of its bodies have been sent or dropped, or its WebSocket is closed.
pub struct OpenRequest(pub Arc<Lease>);

impl Leases {
    pub fn new(limits: FunnelLimits) -> Self {
        Self { limits, registry: Mutex::default() }
    }

    pub fn create(&self, client: &Client, app: &Arc<App>, visitor: Option<Arc<dyn Visitor>>) -> Arc<Lease> {
        let mut scopes = vec![Scope::All, Scope::App(app.id)];
        let own = match &visitor {
            Some(visitor) => Some(Scope::User(visitor.user())),
            None => {
                scopes.extend([Scope::AllAnonymous, Scope::Anonymous(app.id)]);
                client.source.map(Scope::Source)
            }
        };
        let mut registry = lock(&self.registry);
        let mut quota = |scope: Scope| Quota {
            open: Arc::clone(registry.counts.entry(scope).or_default()),
            limit: self.limit(scope),
        };
        let own = own.map_or_else(|| Quota { open: Arc::default(), limit: usize::MAX }, &mut quota);
        let shared = scopes.into_iter().map(quota).collect();
        let (app, close) = (app.clone(), client.close.clone());
        let lease = Arc::new(Lease { app, visitor, close, open: AtomicUsize::new(0), own, shared });
        registry.leases.push(Arc::downgrade(&lease));
        lease
    }

    /// Returns the limit of a scope. Anonymous requests leave half of the capacity to users.
    fn limit(&self, scope: Scope) -> usize {
        let FunnelLimits { total, per_node, per_address } = self.limits;
        match scope {
            Scope::All => total,
            Scope::App(_) => per_node,
            Scope::User(_) => 2 * per_address,
            Scope::AllAnonymous => total.div_ceil(2),
            Scope::Anonymous(_) => per_node.div_ceil(2),
            Scope::Source(_) => per_address,
        }
    }

    /// Counts a new request, or returns `None` if it would exceed a limit.
    pub fn open_request(&self, lease: &Arc<Lease>) -> Option<Arc<OpenRequest>> {
        lease.counters().for_each(|counter| _ = counter.fetch_add(1, Ordering::Relaxed));
        let request = OpenRequest(lease.clone());
        let fits = !lease.own.is_exceeded() && (!lease.shared.iter().any(Quota::is_exceeded) || self.make_room(lease));
        fits.then(|| Arc::new(request))
    }

    /// Closes a connection of the busiest visitor, so that a few of them can't lock everyone else out. Returns false if
    /// none is busier than the newcomer. An anonymous request never displaces a user's.
    fn make_room(&self, newcomer: &Lease) -> bool {
        let full: Vec<&Quota> = newcomer.shared.iter().filter(|quota| quota.is_exceeded()).collect();
        let rivals = self.in_use().into_iter().filter(|lease| full.iter().all(|quota| lease.shares(quota)));
        let (closing, open): (Vec<_>, Vec<_>) = rivals.partition(|lease| lease.close.is_cancelled());
        let freed: usize = closing.iter().map(|lease| lease.open.load(Ordering::Relaxed)).sum();
        if full.iter().all(|quota| quota.count().saturating_sub(freed) <= quota.limit) {
            return true;
        }
        let candidates = open.iter().filter(|lease| lease.is_anonymous() || !newcomer.is_anonymous());
        let busiest = candidates.max_by_key(|lease| lease.own.count());
        let Some(victim) = busiest.filter(|lease| lease.own.count() > newcomer.own.count()) else { return false };
        victim.close.cancel();
        true
    }

    /// Closes every connection that has an open request under an invalid lease.
    pub fn close_unless(&self, is_valid: impl Fn(&Lease) -> bool) {
        // The check may have to compile the policy, so it runs without the lock.
        for lease in self.in_use() {
            if !lease.close.is_cancelled() && !is_valid(&lease) {
                meters::revoked().increment(1);
                lease.close.cancel();
            }
        }
    }

    /// Returns the leases that have an open request, and forgets those that were dropped.
    fn in_use(&self) -> Vec<Arc<Lease>> {
        let mut registry = lock(&self.registry);
        registry.leases.retain(|lease| lease.strong_count() > 0);
        registry.counts.retain(|_, count| Arc::strong_count(count) > 1);
        registry
            .leases
            .iter()
            .filter_map(Weak::upgrade)
            .filter(|lease| lease.open.load(Ordering::Relaxed) > 0)
            .collect()
    }
}

impl Quota {
    fn count(&self) -> usize {
        self.open.load(Ordering::Relaxed)
    }

    fn is_exceeded(&self) -> bool {
        self.count() > self.limit
    }
}

impl Lease {
    pub fn covers(&self, app: &Arc<App>, visitor: Option<&Arc<dyn Visitor>>) -> bool {
        Arc::ptr_eq(&self.app, app)
            && match (&self.visitor, visitor) {
                (Some(ours), Some(theirs)) => Arc::ptr_eq(ours, theirs),
                (ours, theirs) => ours.is_none() && theirs.is_none(),
            }
    }

    pub fn user(&self) -> Option<UserId> {
        self.visitor.as_ref().map(|visitor| visitor.user())
    }

    fn is_anonymous(&self) -> bool {
        self.visitor.is_none()
    }

    fn shares(&self, quota: &Quota) -> bool {
        self.shared.iter().any(|ours| Arc::ptr_eq(&ours.open, &quota.open))
    }

    fn counters(&self) -> impl Iterator<Item = &AtomicUsize> {
        self.shared.iter().map(|quota| &*quota.open).chain([&*self.own.open, &self.open])
    }

    pub fn is_valid(&self, state: &State, now: Time) -> bool {
        apps::get(state, self.app.id).is_some_and(|app| match &self.visitor {
            Some(visitor) => visitor.is_admitted(state, app, now),
            None => self.app.spec.public_paths.iter().all(|path| app.spec.public_paths.contains(path)),
        })
    }
}

impl Drop for OpenRequest {
    fn drop(&mut self) {
        self.0.counters().for_each(|counter| _ = counter.fetch_sub(1, Ordering::Relaxed));
    }
}
