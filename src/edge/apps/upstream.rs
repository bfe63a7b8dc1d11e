//! Keeps each application's targets in step with the state.

use crate::backend::{Backend, Dial, Endpoint};
use crate::{health, lock, meters};
use arc_swap::ArcSwap;
use http::HeaderValue;
use quorumscale_cluster::Cluster;
use quorumscale_state::State;
use quorumscale_state::apps::{self, App, Target};
use std::sync::{Arc, Mutex};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

type ById = foldhash::HashMap<u64, Arc<Upstream>>;

pub struct Upstreams {
    cluster: Cluster,
    dial: Dial,
    pool_slots: Arc<Semaphore>,
    stop: CancellationToken,
    current: ArcSwap<ById>,
    /// The log index that `current` reflects. The lock also serializes updates.
    index: Mutex<Option<u64>>,
}

/// An application with its targets.
pub struct Upstream {
    pub app: Arc<App>,
    pub domain: HeaderValue,
    /// The `Host` header that the targets receive.
    pub host: HeaderValue,
    /// One for each target, in order of preference.
    pub backends: Vec<Arc<Backend>>,
}

/// The targets that a request has tried, with one bit for each.
#[derive(Clone, Copy, Default)]
pub struct Tried(u64);

impl Upstreams {
    pub fn new(cluster: Cluster, dial: Dial, max_pooled: usize, stop: CancellationToken) -> Self {
        let pool_slots = Arc::new(Semaphore::new(max_pooled));
        Self { cluster, dial, pool_slots, stop, current: ArcSwap::default(), index: Mutex::default() }
    }

    /// Returns the targets for this version of an application or a later one, or `None` if it has been deleted.
    pub fn get(&self, app: &App) -> Option<Arc<Upstream>> {
        let find = || self.current.load().get(&app.id).cloned();
        find().filter(|upstream| upstream.app.version == app.version).or_else(|| {
            self.update();
            find()
        })
    }

    /// Follows the state, starts the health checks that are due, and closes unused connections.
    pub fn maintain(&self) {
        self.update();
        let (current, mut targets) = (self.current.load_full(), Vec::new());
        for upstream in current.values() {
            for backend in &upstream.backends {
                backend.close_unused();
                targets.push((upstream, backend));
            }
        }
        health::start_due_checks(&targets);
        meters::set_failing_targets(targets.iter().filter(|(_, backend)| backend.health.is_failing()).count());
    }

    /// Resolves all targets again, and closes the connections of those that have changed.
    pub fn update(&self) {
        let mut index = lock(&self.index);
        let state = self.cluster.view();
        if index.replace(state.index()) == Some(state.index()) {
            return;
        }
        let old = self.current.load_full();
        let mut new = ById::default();
        for app in apps::all(&state) {
            let previous = old.get(&app.id).map(|upstream| upstream.backends.as_slice());
            new.insert(app.id, Arc::new(self.build(&state, app, previous.unwrap_or_default())));
        }
        let new = Arc::new(new);
        self.current.store(new.clone());
        for (id, upstream) in old.iter() {
            let kept = new.get(id).map(|upstream| upstream.backends.as_slice()).unwrap_or_default();
            for backend in upstream.backends.iter().filter(|backend| !kept.iter().any(|it| Arc::ptr_eq(it, backend))) {
                backend.retired.cancel();
            }
        }
    }

    fn build(&self, state: &State, app: &Arc<App>, previous: &[Arc<Backend>]) -> Upstream {
        let spec = &app.spec;
        let backend = |target: &Target| {
            let endpoint =
                Endpoint { addresses: target.resolve(state), tls: spec.tls.clone(), domain: spec.domain.to_string() };
            let unchanged = previous.iter().find(|backend| backend.endpoint == endpoint).cloned();
            unchanged.unwrap_or_else(|| {
                Arc::new(Backend::new(endpoint, self.dial.clone(), self.pool_slots.clone(), self.stop.child_token()))
            })
        };
        let header = |text: &str| HeaderValue::from_str(text).unwrap_or(HeaderValue::from_static("invalid"));
        Upstream {
            app: app.clone(),
            domain: header(spec.domain.as_str()),
            host: header(spec.host_header.as_deref().unwrap_or(spec.domain.as_str())),
            backends: spec.targets.iter().map(backend).collect(),
        }
    }
}

impl Upstream {
    /// Returns the next target to try. Failing targets come last, because one may have recovered.
    pub fn choose(&self, tried: &mut Tried) -> Option<&Arc<Backend>> {
        let (position, backend) = self.untried(*tried).min_by_key(|(_, backend)| backend.health.is_failing())?;
        tried.0 |= 1 << position;
        Some(backend)
    }

    pub fn has_standby(&self, tried: Tried) -> bool {
        self.untried(tried).any(|(_, backend)| !backend.health.is_failing())
    }

    fn untried(&self, tried: Tried) -> impl Iterator<Item = (usize, &Arc<Backend>)> {
        self.backends.iter().enumerate().filter(move |(position, _)| tried.0 & (1u64 << *position) == 0)
    }
}
