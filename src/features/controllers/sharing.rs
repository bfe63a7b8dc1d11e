//! Keeps each tailnet's guests current: the nodes of other tailnets that its nodes see.
//!
//! Every replica derives them from its own state, so ending a share needs no further write. Only the addresses of new
//! guests have to be agreed on, and the leader assigns those.

use quorumscale_cluster::tailnets::Tailnets;
use quorumscale_cluster::{Cluster, Concern};
use quorumscale_policy::Policy;
use quorumscale_policy::sharing::{self, Guests, Links, MAX_LINKS, Side};
use quorumscale_state::sharing::ShareEdit;
#[allow(clippy::disallowed_types, reason = "connects tailnets")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_state::{Command, KindHash, NodeId, PolicyText, State, TailnetId};
use quorumscale_util::boxed;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;
use tokio::task::JoinSet;

/// The minimum time between two evaluations.
const PAUSE: Duration = Duration::from_millis(100);
/// The delay before addresses are assigned again after a failed write.
const RETRY: Duration = Duration::from_secs(1);

/// The current guests of all tailnets. Cloning is cheap.
#[derive(Clone, Default)]
pub struct Sharing(Arc<RwLock<BTreeMap<TailnetId, Arc<Guests>>>>);

impl Sharing {
    pub fn guests(&self, tailnet: TailnetId) -> Arc<Guests> {
        self.0.read().unwrap_or_else(PoisonError::into_inner).get(&tailnet).cloned().unwrap_or_default()
    }

    /// Returns true if two nodes of different tailnets are in each other's maps.
    pub fn are_linked(&self, one: NodeId, other: NodeId) -> bool {
        let all = self.0.read().unwrap_or_else(PoisonError::into_inner);
        all.get(&TailnetId::of_node(one)).is_some_and(|guests| guests.find(one, other).is_some())
    }

    /// Runs until the future is dropped. `notify` is called for each tailnet whose guests have changed.
    pub async fn run(self, tailnets: Tailnets, notify: impl Fn(TailnetId)) {
        let root = tailnets.root();
        let (mut applied, mut leadership, mut hosted) = (root.applied(), root.leadership(), tailnets.changes());
        let (mut evaluation, mut writes, mut writing) = (Evaluation::default(), JoinSet::new(), BTreeSet::new());
        loop {
            applied.mark_unchanged();
            let view = root.view();
            if !view.has_hosted() && evaluation.sides.is_empty() {
                drop(view);
                // A cluster with one tailnet pays nothing for its writes.
                _ = hosted.recv().await;
                continue;
            }
            hosted = hosted.resubscribe();
            let cluster = root.clone();
            let task = boxed::spawn_blocking(move || (evaluation.update(&cluster, &view), evaluation));
            let (changed, updated) = match task.await.map_err(tokio::task::JoinError::try_into_panic) {
                Ok(result) => result,
                Err(Err(_)) => return,
                Err(Ok(panic)) => {
                    quorumscale_cluster::crashes::report(root, "sharing", &*panic);
                    // Shares could no longer be revoked, so they end until the next change.
                    let ids: Vec<_> = self.0.read().unwrap_or_else(PoisonError::into_inner).keys().copied().collect();
                    (ids.into_iter().map(|id| (id, Guests::default())).collect(), Evaluation::default())
                }
            };
            evaluation = updated;
            for (id, guests) in changed {
                self.store(id, guests);
                notify(id);
            }
            root.report(Concern::Sharing, evaluation.warning(&root.view()).filter(|_| root.is_leader()));
            for (id, edit) in evaluation.edits.iter().filter(|_| root.is_leader()) {
                if writing.insert(*id) {
                    writes.spawn(assign(tailnets.clone(), *id, edit.clone()));
                }
            }
            tokio::time::sleep(PAUSE).await;
            tokio::select! {
                Ok(()) = applied.changed() => {}
                Ok(()) = leadership.changed() => {}
                Some(Ok(id)) = writes.join_next() => { writing.remove(&id); }
                else => return std::future::pending().await,
            }
            while let Some(Ok(id)) = writes.try_join_next() {
                writing.remove(&id);
            }
        }
    }

    fn store(&self, id: TailnetId, guests: Guests) {
        let mut all = self.0.write().unwrap_or_else(PoisonError::into_inner);
        _ = if guests == Guests::default() { all.remove(&id) } else { all.insert(id, Arc::new(guests)) };
    }
}

async fn assign(tailnets: Tailnets, id: TailnetId, edit: ShareEdit) -> TailnetId {
    let cluster = tailnets.open(id);
    if let Err(error) = cluster.submit(Default::default(), Command::Share(edit)).await {
        tracing::debug!(tailnet = %id, %error, "cannot assign addresses to shared nodes yet");
        tokio::time::sleep(RETRY).await;
    }
    id
}

fn charged<T>(cluster: &Cluster, id: TailnetId, work: impl FnOnce() -> T) -> T {
    if id.is_default() { work() } else { cluster.account_of(id).charging(work) }
}

/// The results so far, which are reused for the tailnets that have not changed.
#[derive(Default)]
struct Evaluation {
    sides: BTreeMap<TailnetId, KnownSide>,
    /// By the tailnets of the sources and of the destinations.
    links: BTreeMap<(TailnetId, TailnetId), Links>,
    /// The addresses that tailnets lack or no longer need.
    edits: BTreeMap<TailnetId, ShareEdit>,
}

struct KnownSide {
    revision: (u64, Vec<KindHash>),
    text: Option<Arc<PolicyText>>,
    /// `None` if the policy cannot be parsed, in which case nothing is shared.
    policy: Option<Arc<Policy>>,
}

impl Evaluation {
    /// Returns the guests of the tailnets that may be affected.
    fn update(&mut self, cluster: &Cluster, root: &State) -> Vec<(TailnetId, Guests)> {
        let changed = self.update_sides(cluster, root);
        let mut affected = changed.clone();
        self.links.retain(|(from, to), _| {
            let is_stale = changed.contains(from) || changed.contains(to);
            affected.extend([*from, *to].into_iter().filter(|_| is_stale));
            !is_stale
        });
        let side =
            |id: &TailnetId| Some(Side { state: root.of_tailnet(*id)?, policy: self.sides.get(id)?.policy.as_ref()? });
        for (to, destination) in
            self.sides.keys().filter(|_| !changed.is_empty()).filter_map(|id| Some((*id, side(id)?)))
        {
            let invited = destination.state.shares().flat_map(|share| &share.recipients);
            let mut sources = destination.policy.external_sources();
            sources.extend(invited.map(|(user, _)| TailnetId::of_user(*user)));
            for from in
                sources.into_iter().filter(|from| *from != to && (changed.contains(from) || changed.contains(&to)))
            {
                let cause = if changed.contains(&to) { to } else { from };
                let links = side(&from)
                    .map(|source| charged(cluster, cause, || sharing::links(source, destination)))
                    .unwrap_or_default();
                if !links.links.is_empty() || links.is_truncated {
                    affected.extend([from, to]);
                    self.links.insert((from, to), links);
                }
            }
        }
        affected.into_iter().map(|id| (id, self.guests(root, id))).collect()
    }

    /// Returns the tailnets that have changed, or have begun or ceased to share.
    fn update_sides(&mut self, cluster: &Cluster, root: &State) -> BTreeSet<TailnetId> {
        let mut before = std::mem::take(&mut self.sides);
        let mut changed = BTreeSet::new();
        let ids = root.sharing_tailnets().chain(root.sharing_tailnets().next().map(|_| TailnetId::DEFAULT));
        // The default tailnet may still have to release the addresses of its last guests.
        let ids: BTreeSet<_> = ids.chain(root.guests().next().map(|_| TailnetId::DEFAULT)).collect();
        for state in ids.into_iter().filter_map(|id| root.of_tailnet(id)) {
            let (id, revision, text) = (state.tailnet_id(), state.sharing_revision(), state.policy().cloned());
            let known = before.remove(&id);
            changed.extend(known.as_ref().is_none_or(|known| known.revision != revision).then_some(id));
            let policy = match known.filter(|known| known.text == text) {
                Some(known) => known.policy,
                None => charged(cluster, id, || Policy::parse(text.as_ref().map_or("", |policy| &policy.text)))
                    .ok()
                    .map(Arc::new),
            };
            self.sides.insert(id, KnownSide { revision, text, policy });
        }
        changed.extend(before.into_keys());
        changed
    }

    fn guests(&mut self, root: &State, id: TailnetId) -> Guests {
        self.edits.remove(&id);
        let Some(state) = root.of_tailnet(id) else { return Guests::default() };
        let links =
            || self.links.iter().filter(|((from, to), _)| [*from, *to].contains(&id)).flat_map(|(_, it)| &it.links);
        let ends = links().flat_map(|link| [link.source, link.destination]);
        let wanted: BTreeSet<_> = ends.filter(|node| TailnetId::of_node(*node) != id).collect();
        let added: Vec<_> = wanted.iter().copied().filter(|node| state.guest_addresses(*node).is_none()).collect();
        let removed: Vec<_> = state.guests().filter(|node| !wanted.contains(node)).collect();
        let guests = Guests::new(root, state, links(), &|id| self.sides.get(&id)?.policy.as_deref());
        if !added.is_empty() || !removed.is_empty() {
            self.edits.insert(id, ShareEdit::SetGuests { added, removed });
        }
        guests
    }

    fn warning(&self, root: &State) -> Option<String> {
        let ((from, to), _) = self.links.iter().find(|(_, links)| links.is_truncated)?;
        let [from, to] = [from, to].map(|id| root.of_tailnet(*id).map_or("", State::tailnet_name));
        Some(format!(
            "some nodes of the tailnet {from} cannot reach those that {to} shares with them, because the rules are too \
             large or connect more than {MAX_LINKS} pairs of nodes: share fewer groups and tags"
        ))
    }
}
