//! Follows applied changes and adds each one to the mailboxes of the streams it affects.

use super::Inner;
use super::arrivals::Arrivals;
use super::funnel_audience::FunnelAudience;
use super::mailbox::{Mailbox, PendingChanges, RECORD, StreamEnd, union};
use super::meters::METERS;
use super::priority::Priority;
use super::propagation_timer::PropagationTimer;
use super::registry::StreamId;
use super::render::profile;
use super::service_audience::ServiceAudience;
use super::tailnet_lock;
use quorumscale_cluster::{FeedEvent, Subscription};
use quorumscale_policy::{CompiledPolicies, PolicyView, ViewDiff};
use quorumscale_state::{Batch, Change, NodeChange, NodeId, ServiceChange, ServiceName, SessionId, State, UserId};
use quorumscale_util::boxed::SpawnBoxed;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The number of mailboxes to fill before yielding to other tasks.
const MAILBOXES_PER_YIELD: usize = 256;

/// A backlog of more change sets than this is distributed as a single one. Every stream then has to check all its peers,
/// but the subscription would soon overflow, which costs every client a full map.
const MAX_BACKLOG: usize = 128;

/// The latest state whose changes have been distributed, with its policy.
#[derive(Clone)]
pub(super) struct Distributed {
    pub view: Arc<State>,
    pub policy: Arc<PolicyView>,
}

impl Distributed {
    pub fn of(policies: &CompiledPolicies, view: Arc<State>) -> Self {
        Self { policy: policies.in_force(&view), view }
    }
}

/// Distributes changes until the cluster stops.
pub(super) async fn follow(inner: Arc<Inner>, batches: Subscription, has_missed_changes: bool) {
    let arrivals = Arrivals::default();
    tokio::select! {
        biased;
        () = follow_log(inner.clone(), &arrivals, batches, has_missed_changes) => {}
        () = arrivals.run(&inner) => {}
    }
}

async fn follow_log(inner: Arc<Inner>, arrivals: &Arrivals, mut batches: Subscription, has_missed_changes: bool) {
    let mut last = match has_missed_changes {
        true => resend_everything(&inner).await,
        false => Distributed::of(&inner.policies, inner.cluster.view()),
    };
    loop {
        match batches.recv().await {
            Some(FeedEvent::Batch(first)) => match collect(&inner, first, &mut batches).await {
                Some(collected) => {
                    for changes in collected {
                        last = distribute(&inner, arrivals, changes, last).await;
                    }
                }
                None => last = resend_everything(&inner).await,
            },
            Some(FeedEvent::Resync) => last = resend_everything(&inner).await,
            None => return inner.end_all(StreamEnd::Stopping),
        }
    }
}

/// Collects a batch, those that are waiting and, during a reconnect storm, those that follow until the next round.
/// Returns `None` if any were lost.
async fn collect(inner: &Inner, first: Arc<Batch>, batches: &mut Subscription) -> Option<Vec<ChangeSet>> {
    let mut collected = vec![ChangeSet::new(first)];
    take_waiting(batches, &mut collected)?;
    // Don't delay other changes. They may be urgent, and applying the policy to a state gets more expensive as the
    // state gets older.
    while collected.iter().all(|changes| can_be_merged(&changes.batch)) && inner.updates.collect().await {
        take_waiting(batches, &mut collected)?;
        if !inner.updates.is_pausing() {
            break;
        }
    }
    if collected.len() > MAX_BACKLOG {
        collected = collected.into_iter().reduce(ChangeSet::skip_to).into_iter().collect();
    }
    Some(collected)
}

/// Adds the batches that are waiting. Returns `None` if any were lost.
fn take_waiting(batches: &mut Subscription, collected: &mut Vec<ChangeSet>) -> Option<()> {
    // If the channel is closed, the next `recv` reports it.
    while let Some(event) = batches.try_recv() {
        let FeedEvent::Batch(next) = event else { return None };
        match collected.last_mut() {
            Some(last) if can_be_merged(&last.batch) && can_be_merged(&next) => last.add(next),
            _ => collected.push(ChangeSet::new(next)),
        }
    }
    Some(())
}

/// Returns true if a batch contains only client-reported data and online status. Those don't affect peer visibility, so
/// the batch can be merged with others. Batches that do affect it can't be, because each stream has to be compared
/// against the policy before and after each of them.
fn can_be_merged(batch: &Arc<Batch>) -> bool {
    batch.changes.iter().all(|change| match change {
        Change::NodeChanged { what, .. } => !what.record && !what.key,
        Change::ServicesHashChanged(_) => true,
        _ => false,
    })
}

/// Sends every client a full map. Used when batches were lost and the changes are unknown.
async fn resend_everything(inner: &Arc<Inner>) -> Distributed {
    METERS.changes_lost.increment(1);
    let view = inner.cluster.view();
    let add = |_, mailbox: &Arc<Mailbox>| mailbox.add(0, |changes| changes.everything = true);
    add_to_each(inner, existing_streams(inner, &view), Priority::Urgent, add).await;
    for session in inner.registry.missing_in(|| inner.cluster.view()) {
        inner.runtime.spawn_boxed(inner.clone().reopen(session));
    }
    Distributed::of(&inner.policies, view)
}

/// Adds consecutive batches to the mailboxes.
async fn distribute(
    inner: &Arc<Inner>,
    arrivals: &Arrivals,
    mut changes: ChangeSet,
    before: Distributed,
) -> Distributed {
    let (batch, timer) = (changes.batch.clone(), PropagationTimer::start());
    let after = Distributed::of(&inner.policies, batch.view.clone());
    quorumscale_cluster::crashes::inject("task", |name| batch.view.user_by_name(name).is_some());
    changes.nodes.iter().filter(|(_, (what, _))| what.disco_key).for_each(|(node, _)| inner.watch_displaced(*node));
    let priority = if changes.skips_states { Priority::Urgent } else { Priority::of(&batch.changes, &before, &after) };
    arrivals.defer(&mut changes.nodes, &after, inner.registry.count());
    if let Some(fan_out) = FanOut::new(&mut changes, before, &after) {
        let (diff, nodes) = (&fan_out.diff, batch.view.node_count());
        let add = |viewer: NodeId, mailbox: &Arc<Mailbox>| {
            mailbox.add_from_log(batch.index, &timer, nodes, |pending, full_map_index| {
                fan_out.add_to(pending, full_map_index, viewer);
            });
        };
        match fan_out.audience(inner.registry.count()) {
            None if diff.is_other_policy() => {
                // Every stream has to check for changes. Most will find none, so the urgent ones go first.
                let streams = existing_streams(inner, &batch.view).into_iter();
                let (urgent, rest) = streams.partition(|(stream, _)| diff.plan(stream.node).is_urgent);
                add_to_each(inner, urgent, priority, add).await;
                add_to_each(inner, rest, priority, add).await;
            }
            None => add_to_each(inner, existing_streams(inner, &batch.view), priority, add).await,
            Some(viewers) => add_to_each(inner, inner.registry.streams_of(viewers), priority, add).await,
        }
    }
    // Do this after the other streams have the change in their mailboxes.
    for node in changes.removed {
        for stream in inner.registry.of(node) {
            inner.end(stream, StreamEnd::NodeGone);
        }
    }
    let is_own = |session: &SessionId| {
        session.replica == inner.cluster.id() && session.incarnation == inner.cluster.incarnation()
    };
    for session in changes.closed.into_iter().filter(is_own) {
        inner.runtime.spawn_boxed(inner.clone().reopen(session));
    }
    after
}

/// Returns the streams whose nodes exist, sorted by node so that consecutive lookups mostly hit the CPU cache.
fn existing_streams(inner: &Inner, view: &State) -> Vec<(StreamId, Arc<Mailbox>)> {
    let mut streams = inner.registry.all();
    streams.sort_unstable_by_key(|(stream, _)| stream.node);
    streams.retain(|(stream, _)| view.node(stream.node).is_some());
    streams
}

async fn add_to_each(
    inner: &Inner,
    streams: Vec<(StreamId, Arc<Mailbox>)>,
    priority: Priority,
    add: impl Fn(NodeId, &Arc<Mailbox>),
) {
    for (n, (stream, mailbox)) in streams.into_iter().enumerate() {
        if n % MAILBOXES_PER_YIELD == MAILBOXES_PER_YIELD - 1 {
            tokio::task::yield_now().await;
        }
        add(stream.node, &mailbox);
    }
    inner.updates.request_round(priority);
}

/// Changed nodes, each with the log index of its latest change.
pub(super) type ChangedNodes = BTreeMap<NodeId, (NodeChange, u64)>;

/// The changes in one or more batches, grouped by their effect on streams.
pub(super) struct ChangeSet {
    /// The last batch.
    batch: Arc<Batch>,
    nodes: ChangedNodes,
    users: Vec<UserId>,
    services: Vec<(ServiceName, ServiceChange)>,
    replicas: bool,
    dns: bool,
    tailnet_lock: bool,
    /// The key expiry determines when clients are warned.
    lifetimes: bool,
    everything: bool,
    funnel: bool,
    /// Whether visibility may have changed between the batches. A stream may have rendered any of those states.
    skips_states: bool,
    removed: Vec<NodeId>,
    /// The sessions that the cluster closed, on any replica.
    closed: Vec<SessionId>,
}

impl ChangeSet {
    pub fn new(batch: Arc<Batch>) -> Self {
        let (nodes, users, services, removed, closed) = Default::default();
        let mut changes = Self {
            batch: batch.clone(),
            nodes,
            users,
            services,
            replicas: false,
            dns: false,
            tailnet_lock: false,
            lifetimes: false,
            everything: false,
            funnel: false,
            skips_states: false,
            removed,
            closed,
        };
        changes.add(batch);
        changes
    }

    /// Returns earlier changes to nodes as of a state that includes them.
    pub fn of_nodes(view: Arc<State>, nodes: ChangedNodes) -> Self {
        Self { nodes, ..Self::new(Arc::new(Batch { index: view.index(), view, changes: Vec::new() })) }
    }

    fn add(&mut self, batch: Arc<Batch>) {
        METERS.changes.increment(batch.changes.len() as u64);
        for change in &batch.changes {
            match change {
                Change::NodeAdded(node) => self.add_node(*node, RECORD, batch.index),
                Change::NodeChanged { node, what } => self.add_node(*node, *what, batch.index),
                Change::NodeRemoved(node) => {
                    self.add_node(*node, RECORD, batch.index);
                    self.removed.push(*node);
                }
                Change::UserChanged(user) => self.users.push(*user),
                // Already covered by the visibility diff.
                Change::PolicyChanged | Change::PostureChanged(_) => {}
                // Names and addresses of all nodes depend on the settings.
                Change::SettingsChanged => self.everything = true,
                Change::LifetimesChanged => self.lifetimes = true,
                Change::ReplicasChanged(_) => self.replicas = true,
                Change::DnsChanged => self.dns = true,
                Change::LockChanged => self.tailnet_lock = true,
                Change::SessionClosed(session) => self.closed.push(*session),
                Change::ServiceChanged { service, what } => self.services.push((service.clone(), *what)),
                Change::FunnelChanged => self.funnel = true,
                // Peers don't receive the hash.
                Change::ServicesHashChanged(_) => {}
                // Settings that affect clients are passed to the hub separately.
                Change::StoredSettingsChanged | Change::LoginDecided(_) => {}
            }
        }
        self.batch = batch;
    }

    /// Adds the next changes, even if they cannot be merged without losing track of visibility.
    fn skip_to(mut self, next: Self) -> Self {
        let Self {
            batch,
            nodes,
            users,
            services,
            replicas,
            dns,
            tailnet_lock,
            lifetimes,
            everything,
            funnel,
            removed,
            closed,
            ..
        } = next;
        nodes.into_iter().for_each(|(node, (change, index))| self.add_node(node, change, index));
        self.users.extend(users);
        self.services.extend(services);
        self.removed.extend(removed);
        self.closed.extend(closed);
        Self {
            batch,
            replicas: self.replicas || replicas,
            dns: self.dns || dns,
            tailnet_lock: self.tailnet_lock || tailnet_lock,
            lifetimes: self.lifetimes || lifetimes,
            everything: self.everything || everything,
            funnel: self.funnel || funnel,
            skips_states: true,
            ..self
        }
    }

    fn add_node(&mut self, node: NodeId, change: NodeChange, index: u64) {
        let (known, last) = self.nodes.entry(node).or_default();
        (*known, *last) = (union(*known, change), index);
    }

    /// Returns true if every client may be affected.
    fn affects_all_clients(&self) -> bool {
        !self.users.is_empty()
            || self.replicas
            || self.dns
            || self.tailnet_lock
            || self.lifetimes
            || self.everything
            || self.skips_states
    }
}

/// The effect of a [`ChangeSet`] on each stream.
pub(super) struct FanOut<'a> {
    changes: &'a ChangeSet,
    diff: ViewDiff,
    services: ServiceAudience,
    funnel: Option<FunnelAudience>,
}

impl<'a> FanOut<'a> {
    /// Compares the states before and after the changes. Returns `None` if no client is affected.
    pub fn new(changes: &'a mut ChangeSet, before: Distributed, after: &Distributed) -> Option<Self> {
        // A profile change visits every mailbox, so skip it where possible. A new user's profile is sent with their
        // first node, and profiles don't include roles.
        let has_other_groups = |id: UserId| {
            let versions = before.view.user(id).zip(after.view.user(id)).filter(|_| after.policy.shows_groups());
            versions.is_some_and(|(old, new)| before.policy.groups_of(old).ne(after.policy.groups_of(new)))
        };
        changes.users.retain(|user| {
            changes.skips_states
                || has_other_groups(*user)
                || profile(&before.view, *user).zip(profile(&after.view, *user)).is_some_and(|(old, new)| old != new)
        });
        changes.tailnet_lock &= tailnet_lock::head(&before.view) != tailnet_lock::head(&after.view);
        let services = ServiceAudience::new(&changes.services, &before.view, &after.view, after.policy.clone());
        let check_all = changes.dns || changes.funnel || changes.tailnet_lock;
        let funnel = FunnelAudience::new(&changes.nodes, check_all, !changes.services.is_empty(), &before, after);
        let affects_some =
            !changes.nodes.is_empty() || !services.is_empty() || !Arc::ptr_eq(&before.policy, &after.policy);
        if !affects_some && funnel.is_none() && !changes.affects_all_clients() {
            return None;
        }
        let diff = ViewDiff::new(before.policy, after.policy.clone(), changes.nodes.keys().copied());
        Some(Self { changes, diff, services, funnel })
    }

    /// Returns all nodes that may need an update, if there are fewer than `limit`.
    pub fn audience(&self, limit: usize) -> Option<Vec<NodeId>> {
        if self.changes.affects_all_clients() {
            return None;
        }
        let viewers = self.services.extend(self.diff.audience(limit)?, limit)?;
        match &self.funnel {
            Some(funnel) => funnel.extend(viewers),
            None => Some(viewers),
        }
    }

    /// Returns a changed node that the viewer sees. It is the same for viewers that see the same changes.
    pub fn first_seen_by(&self, viewer: NodeId) -> Option<NodeId> {
        self.diff.plan(viewer).seen.first().copied()
    }

    /// Adds the changes that affect one viewer, whose last full map covered the log up to `full_map_index`.
    pub fn add_to(&self, pending: &mut PendingChanges, full_map_index: u64, viewer: NodeId) {
        let Self { changes, diff, services, funnel } = self;
        let plan = diff.plan(viewer);
        let change = |id: &NodeId| {
            changes.nodes.get(id).filter(|(_, index)| *index > full_map_index).map(|(node_change, _)| *node_change)
        };
        for &id in &plan.seen {
            if let Some(change) = change(&id) {
                pending.add_node(id, change);
            }
        }
        plan.flipped.iter().filter(|id| **id != viewer).for_each(|id| pending.add_node(*id, RECORD));
        if let Some(change) = change(&viewer) {
            pending.add_node(viewer, change);
        }
        pending.users.extend(&changes.users);
        pending.rules |= plan.rules || changes.lifetimes;
        pending.policy |= diff.is_other_policy();
        pending.visibility |= changes.skips_states;
        pending.replicas |= changes.replicas;
        pending.dns |= changes.dns;
        pending.tailnet_lock |= changes.tailnet_lock;
        pending.everything |= changes.everything;
        services.add_to(pending, viewer);
        if let Some(funnel) = funnel {
            funnel.add_to(pending, viewer);
        }
    }
}
