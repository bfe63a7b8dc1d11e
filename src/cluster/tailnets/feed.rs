//! Delivers each hosted tailnet's changes only to that tailnet's subscribers, so that a write wakes no other's tasks.

use super::quota::{Source, WriteQuotas};
use super::usage::Ledger;
use crate::feed::subscription::Subscribers;
use crate::status::concern::{Concern, Placement};
use crate::status::notes::Notes;
#[allow(clippy::disallowed_types, reason = "implements tailnets")]
use quorumscale_state::tailnets::AcrossTailnets;
use quorumscale_state::{Batch, Change, Row, State, TailnetId};
use quorumscale_util::work::Account;
use std::collections::{BTreeMap, HashMap};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;
use tokio::sync::{Semaphore, broadcast, watch};

/// How many batches a tailnet's subscriber may be behind. The slots are allocated for each tailnet that is in use.
const BATCHES_KEPT: usize = 128;
/// The writes of one tailnet that a replica has in flight, which keeps a burst from filling the leader's batches.
const IN_FLIGHT: usize = 8;
/// The number of hosted tailnets' notes that `cluster status` shows for each replica.
const MAX_NOTES: usize = 10;

/// The changes in hosted tailnets from one batch of log entries.
#[derive(Clone)]
pub enum HostedEvent {
    Changed {
        root: Arc<State>,
        tailnets: Arc<BTreeMap<TailnetId, Vec<Change>>>,
    },
    /// A snapshot has replaced the state.
    Replaced,
}

/// The state that all handles of one hosted tailnet share.
pub(crate) struct Scope {
    pub id: TailnetId,
    pub subscribers: Subscribers,
    pub applied: watch::Sender<u64>,
    pub in_flight: Semaphore,
    pub clients: AtomicU64,
    pub has_failed_write: AtomicBool,
    pub notes: Notes,
    pub account: Arc<Account>,
}

pub(crate) struct HostedFeeds {
    scopes: Mutex<HashMap<TailnetId, Weak<Scope>>>,
    events: broadcast::Sender<HostedEvent>,
    pub quotas: WriteQuotas,
    pub ledger: Arc<Ledger>,
}

impl HostedFeeds {
    pub fn new() -> Self {
        Self {
            scopes: Mutex::default(),
            events: broadcast::Sender::new(1024),
            quotas: WriteQuotas::new(),
            ledger: Arc::default(),
        }
    }

    fn scopes(&self) -> MutexGuard<'_, HashMap<TailnetId, Weak<Scope>>> {
        self.scopes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn scope(&self, id: TailnetId) -> Arc<Scope> {
        let mut scopes = self.scopes();
        scopes.get(&id).and_then(Weak::upgrade).unwrap_or_else(|| {
            let scope = Arc::new(Scope {
                id,
                subscribers: Subscribers::keeping(BATCHES_KEPT),
                applied: watch::Sender::new(0),
                in_flight: Semaphore::new(IN_FLIGHT),
                clients: AtomicU64::new(0),
                has_failed_write: AtomicBool::new(false),
                notes: Notes::default(),
                account: self.ledger.account(id),
            });
            scopes.insert(id, Arc::downgrade(&scope));
            scope
        })
    }

    /// Returns the scopes that are in use, and forgets the others.
    fn live(&self) -> Vec<Arc<Scope>> {
        let mut live = Vec::new();
        self.scopes().retain(|_, scope| scope.upgrade().map(|scope| live.push(scope)).is_some());
        live
    }

    /// Charges an applied entry to its tailnet.
    pub fn charge(
        &self,
        root: &State,
        id: TailnetId,
        source: Source,
        kind: &'static str,
        (entry, rows): (&[u8], &[Row]),
        time: Duration,
    ) {
        let Some(state) = root.hosted(id) else { return };
        self.quotas.charge(state, source, kind, rows, super::quota::delay_by(entry, time));
        self.ledger.account(id).count(|usage| usage.apply_micros += time.as_micros() as u64);
    }

    pub fn subscribe(&self) -> broadcast::Receiver<HostedEvent> {
        self.events.subscribe()
    }

    pub fn publish(&self, root: &Arc<State>, tailnets: BTreeMap<TailnetId, Vec<Change>>) {
        if tailnets.is_empty() {
            return;
        }
        for (id, changes) in &tailnets {
            let Some(scope) = self.scopes().get(id).and_then(Weak::upgrade) else { continue };
            let view = root.hosted(*id).cloned().unwrap_or_default();
            let index = view.index();
            if !changes.is_empty() {
                scope.subscribers.send_batch(Arc::new(Batch { index, view, changes: changes.clone() }));
            }
            scope.applied.send_replace(index);
        }
        let _ = self.events.send(HostedEvent::Changed { root: root.clone(), tailnets: Arc::new(tailnets) });
    }

    pub fn replace(&self, root: &State) {
        for scope in self.live() {
            let view = root.hosted(scope.id).cloned().unwrap_or_default();
            scope.applied.send_replace(view.index());
            scope.subscribers.send_resync();
        }
        let _ = self.events.send(HostedEvent::Replaced);
    }

    /// Returns the number of map streams.
    pub fn clients(&self) -> u64 {
        self.live().iter().map(|scope| scope.clients.load(Ordering::Relaxed)).sum()
    }

    pub fn notes(&self, root: &State) -> Vec<String> {
        let of_scope = |scope: Arc<Scope>| {
            let name = root.hosted(scope.id).map(|state| state.tailnet_name().to_owned()).unwrap_or_default();
            scope.notes.placed(Placement::ReplicaNote).map(move |(_, note)| format!("tailnet {name}: {note}"))
        };
        let mut notes: Vec<_> = self.live().into_iter().flat_map(of_scope).collect();
        notes.sort_unstable();
        let more = notes.drain(MAX_NOTES.min(notes.len())..).count();
        notes.extend((more > 0).then(|| format!("{more} more problems in other tailnets")));
        notes
    }

    /// Returns the concerns of [`Self::notes`].
    pub fn concerns(&self) -> impl Iterator<Item = Concern> {
        self.live().into_iter().flat_map(|scope| scope.notes.placed(Placement::ReplicaNote)).map(|(concern, _)| concern)
    }
}
