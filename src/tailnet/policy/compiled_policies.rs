//! Caches the compiled form of the active policy.

use super::regional::RegionalRouters;
use super::sharing::{Guest, Guests};
use super::tailnet::{Device, PolicyService, PolicyUser, Tailnet, is_subject};
use super::{Policy, PolicyView};
use arc_swap::{ArcSwap, ArcSwapOption};
use quorumscale_state::{NodeId, State, policy_names};
use quorumscale_util::work::SlowLock;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The product of the policy's size in bytes and the number of records to evaluate, above which an update may take too
/// long for an async worker.
const SLOW: usize = 2_000_000;

/// The compiled active policy of one tailnet, updated incrementally as users, nodes and services change.
#[derive(Default)]
pub struct CompiledPolicies {
    cached: ArcSwapOption<CompiledPolicy>,
    compile_lock: SlowLock,
    guests: ArcSwap<Guests>,
    regional_routers: ArcSwap<RegionalRouters>,
}

/// A policy compiled against one state.
struct CompiledPolicy {
    /// The newest state for which `view` is known to be correct.
    state: State,
    view: Arc<PolicyView>,
    /// The previous policy, for readers that hold a slightly older state.
    before: Option<Arc<CompiledPolicy>>,
}

impl CompiledPolicies {
    /// Returns the active policy of `state`, applied to its users and nodes. If this release cannot parse the stored
    /// text, it logs an error and keeps the last valid policy. Without one, it hides all nodes from each other, because
    /// the text may be a restrictive policy written by a newer release.
    pub fn in_force(&self, state: &State) -> Arc<PolicyView> {
        let is_same = |cached: &State| cached.index() == state.index() && cached.tailnet_id() == state.tailnet_id();
        if let Some(cached) = self.cached.load().as_ref().filter(|cached| is_same(&cached.state)) {
            return cached.view.clone();
        }
        // Many streams call this concurrently. One compiles the view, and the others reuse it.
        let _guard = self.compile_lock.lock();
        let cached = self.cached.load_full().filter(|cached| cached.state.tailnet_id() == state.tailnet_id());
        let changed = match cached.as_ref().filter(|cached| identity(&cached.state) == identity(state)) {
            Some(cached) => {
                cached.state.differing_nodes(state).count()
                    + cached.state.differing_users(state).count()
                    + cached.state.nodes_with_differing_attributes(state).len()
                    + cached.state.differing_services(state).len()
            }
            // Parsing takes about as long as evaluating a few records.
            None => state.node_count() + state.users().count() + 16,
        };
        let size = state.policy().map_or(0, |policy| policy.text.len()).max(1000);
        let update = || self.update(state, cached);
        if changed * size > SLOW { self.compile_lock.run_slow(update) } else { update() }
    }

    /// Waits until [`Self::in_force`] would not have to wait for another caller's long compilation.
    pub async fn ready(&self) {
        self.compile_lock.ready().await;
    }

    /// Frees the previous policy if it was replaced before `time`. A large one takes tens of megabytes.
    pub fn forget_replaced(&self, time: quorumscale_state::Time) {
        let cached = self.cached.load();
        let is_due = |it: &&Arc<CompiledPolicy>| {
            it.before.is_some() && it.state.policy().is_none_or(|policy| policy.updated < time)
        };
        if let Some(it) = cached.as_ref().filter(is_due) {
            let alone = CompiledPolicy { state: it.state.clone(), view: it.view.clone(), before: None };
            self.cached.compare_and_swap(&*cached, Some(Arc::new(alone)));
        }
    }

    fn update(&self, state: &State, cached: Option<Arc<CompiledPolicy>>) -> Arc<PolicyView> {
        let has_policy = |cached: &Arc<CompiledPolicy>| identity(&cached.state) == identity(state);
        if let Some(cached) = cached.as_ref().filter(|cached| has_policy(cached)) {
            let view = cached.at(state);
            self.store_view(state, &view, Some(cached), cached.before.clone());
            return view;
        }
        if let Some(before) =
            cached.as_ref().and_then(|cached| cached.before.as_ref()).filter(|before| has_policy(before))
        {
            return before.at(state);
        }
        let policy = read(state, cached.as_ref().map(|cached| &cached.view.policy));
        let view = Arc::new(match cached.as_ref().filter(|cached| cached.view.policy.reads_same_attributes(&policy)) {
            Some(cached) => cached.with_policy(state, policy),
            None => PolicyView::new(policy.clone(), Tailnet::of(state, &policy)),
        });
        let before = cached.as_deref().map(|cached| {
            Arc::new(CompiledPolicy { state: cached.state.clone(), view: cached.view.clone(), before: None })
        });
        self.store_view(state, &view, cached.as_ref(), before);
        view
    }

    /// Returns the nodes of other tailnets that this tailnet's nodes see.
    pub fn guests(&self) -> Arc<Guests> {
        self.guests.load_full()
    }

    /// Returns one node's guests.
    pub fn guests_of(&self, viewer: NodeId) -> Option<Arc<[Guest]>> {
        self.guests.load().of(viewer).cloned()
    }

    /// Replaces the guests, and returns the previous ones.
    pub fn replace_guests(&self, guests: Arc<Guests>) -> Arc<Guests> {
        self.guests.swap(guests)
    }

    /// Returns the routers that serve their own regions.
    pub fn regional_routers(&self) -> Arc<RegionalRouters> {
        self.regional_routers.load_full()
    }

    /// Replaces the regional routers, and returns true if they changed.
    pub fn set_regional_routers(&self, routers: RegionalRouters) -> bool {
        let has_changed = **self.regional_routers.load() != routers;
        if has_changed {
            self.regional_routers.store(Arc::new(routers));
        }
        has_changed
    }

    /// Caches a view, unless the cache already holds one for a newer state.
    fn store_view(
        &self,
        state: &State,
        view: &Arc<PolicyView>,
        cached: Option<&Arc<CompiledPolicy>>,
        before: Option<Arc<CompiledPolicy>>,
    ) {
        if cached.is_none_or(|cached| cached.state.index() <= state.index()) {
            self.cached.store(Some(Arc::new(CompiledPolicy { state: state.clone(), view: view.clone(), before })));
        }
    }
}

impl CompiledPolicy {
    /// Applies a different policy to `state`, reusing the cached nodes instead of reading every node record.
    fn with_policy(&self, state: &State, policy: Arc<Policy>) -> PolicyView {
        let view = self.at(state).with_policy(policy);
        // Which of these nodes are app connectors depends on the policy.
        let connectors = state.app_connectors().filter(|node| state.is_authorized(node));
        let devices = connectors.map(|node| (node.id, Some(Device::of(state, node, &view.policy))));
        view.updated(std::iter::empty(), devices, std::iter::empty()).unwrap_or(view)
    }

    /// Returns the view for `state`, which may be older or newer than the cached state. The cost is proportional to the
    /// differences between the two.
    fn at(&self, state: &State) -> Arc<PolicyView> {
        let mut users: BTreeSet<_> =
            self.state.differing_users(state).filter_map(|(old, new)| Some(old.or(new)?.id)).collect();
        let mut services = self.state.differing_services(state);
        for name in policy_names::differing(&self.state, state) {
            let user = policy_names::bare(&name);
            users.extend(self.view.classes.users.holders(user).chain(policy_names::bound_user(state, user)));
            services.extend(
                [&self.state, state].into_iter().filter_map(|it| policy_names::bound_service(it, &name)).cloned(),
            );
            services.extend(state.service(&name).map(|service| service.name.clone()));
        }
        let users = users.into_iter().filter_map(|id| {
            let [old, new] = [&self.state, state].map(|state| Some(PolicyUser::of(state, state.user(id)?)));
            (old != new).then_some((id, new))
        });
        let nodes = self.state.differing_nodes(state).filter_map(|(old, new)| Some(old.or(new)?.id));
        let nodes = nodes.chain(self.state.nodes_with_differing_lock_out(state));
        let devices = nodes.chain(self.state.nodes_with_differing_attributes(state)).map(|id| {
            let node = state.node(id).filter(|node| is_subject(state, node));
            (id, node.map(|node| Device::of(state, node, &self.view.policy)))
        });
        let services = services.into_iter().map(|name| {
            let service = state.service(&name).map(|service| PolicyService::of(state, service));
            (name, service)
        });
        match self.view.updated(users, devices, services) {
            None => self.view.clone(),
            Some(view) if view.classes.is_sparse() => {
                let tailnet = Tailnet::of(state, &view.policy);
                Arc::new(PolicyView::new(view.policy, tailnet))
            }
            Some(view) => Arc::new(view),
        }
    }
}

/// An import can replace a tailnet's policy with another of the same version.
fn identity(state: &State) -> Option<(u64, quorumscale_state::Time)> {
    state.policy().map(|policy| (policy.version, policy.updated))
}

fn read(state: &State, last_valid: Option<&Arc<Policy>>) -> Arc<Policy> {
    let version = state.policy_version();
    let text = state.policy().map_or("", |policy| &policy.text);
    match (Policy::parse(text), last_valid) {
        (Ok(policy), _) => Arc::new(policy),
        (Err(error), Some(last_valid)) => {
            tracing::error!(version, %error, "failed to parse the active policy; keeping the last valid one");
            last_valid.clone()
        }
        (Err(error), None) => {
            tracing::error!(version, %error, "failed to parse the active policy; hiding all nodes from each other");
            Arc::new(Policy::closed())
        }
    }
}
