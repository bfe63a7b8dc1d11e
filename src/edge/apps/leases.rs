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
    /// The number of open requests in each scope, and its limit.
    quotas: Vec<(Arc<AtomicUsize>, usize)>,
}

/// Counts a request until both of its bodies or its WebSocket are dropped.
pub struct OpenRequest(pub Arc<Lease>);

impl Leases {
    pub fn new(limits: FunnelLimits) -> Self {
        Self { limits, registry: Mutex::default() }
    }

    pub fn create(&self, client: &Client, app: &Arc<App>, visitor: Option<Arc<dyn Visitor>>) -> Arc<Lease> {
        let mut scopes = vec![Scope::All, Scope::App(app.id)];
        match &visitor {
            Some(visitor) => scopes.push(Scope::User(visitor.user())),
            None => {
                scopes.extend([Scope::AllAnonymous, Scope::Anonymous(app.id)]);
                scopes.extend(client.source.map(Scope::Source));
            }
        }
        let mut registry = lock(&self.registry);
        let quota = |scope: Scope| (Arc::clone(registry.counts.entry(scope).or_default()), self.limit(scope));
        let quotas = scopes.into_iter().map(quota).collect();
        let (app, close) = (app.clone(), client.close.clone());
        let lease = Arc::new(Lease { app, visitor, close, open: AtomicUsize::new(0), quotas });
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

    /// Closes every connection that has an open request under an invalid lease.
    pub fn close_unless(&self, is_valid: impl Fn(&Lease) -> bool) {
        // The check may have to compile the policy, so it runs without the lock.
        let leases: Vec<Arc<Lease>> = {
            let mut registry = lock(&self.registry);
            registry.leases.retain(|lease| lease.strong_count() > 0);
            registry.counts.retain(|_, count| Arc::strong_count(count) > 1);
            registry.leases.iter().filter_map(Weak::upgrade).collect()
        };
        for lease in leases {
            if lease.open.load(Ordering::Relaxed) > 0 && !lease.close.is_cancelled() && !is_valid(&lease) {
                meters::revoked().increment(1);
                lease.close.cancel();
            }
        }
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

    /// Counts a new request, or returns `None` if it would exceed a limit.
    pub fn open_request(self: &Arc<Self>) -> Option<Arc<OpenRequest>> {
        self.open.fetch_add(1, Ordering::Relaxed);
        let mut fits = true;
        for (count, limit) in &self.quotas {
            fits &= count.fetch_add(1, Ordering::Relaxed) < *limit;
        }
        let request = OpenRequest(self.clone());
        fits.then(|| Arc::new(request))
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
        self.0.open.fetch_sub(1, Ordering::Relaxed);
        for (count, _) in &self.0.quotas {
            count.fetch_sub(1, Ordering::Relaxed);
        }
    }
}
