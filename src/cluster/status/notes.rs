//! Collects the problems that this replica's components report for `cluster status`.

use super::concern::{Concern, Placement};
use crate::Cluster;
use quorumscale_state::NodeId;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

type Texts = BTreeMap<Concern, String>;

/// The notes of one tailnet.
#[derive(Default)]
pub struct Notes {
    texts: Mutex<Texts>,
    outdated_nodes: arc_swap::ArcSwap<BTreeSet<NodeId>>,
    is_out_of_rotation: AtomicBool,
    has_named_clients: AtomicBool,
}

impl Notes {
    /// Sets the note for a concern, or removes it with `None`. Returns true if that is a change.
    pub fn set(&self, concern: Concern, note: Option<String>) -> bool {
        let before = match &note {
            Some(note) => self.texts().insert(concern, note.clone()),
            None => self.texts().remove(&concern),
        };
        before != note
    }

    pub fn get(&self, concern: Concern) -> Option<String> {
        self.texts().get(&concern).cloned()
    }

    pub fn all(&self) -> impl Iterator<Item = (Concern, String)> + use<> {
        self.texts().clone().into_iter()
    }

    pub fn placed(&self, placement: Placement) -> impl Iterator<Item = (Concern, String)> + use<> {
        self.all().filter(move |(concern, _)| concern.placement() == placement)
    }

    fn texts(&self) -> MutexGuard<'_, Texts> {
        self.texts.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Cluster {
    fn notes(&self) -> &Notes {
        self.scope.as_ref().map_or(&self.replica.notes, |scope| &scope.notes)
    }

    /// Reports a problem and its remedy in `cluster status` and the metrics, or clears it with `None`.
    pub fn report(&self, concern: Concern, text: Option<String>) {
        self.notes().set(concern, text);
    }

    /// Returns this replica's current report of a concern.
    pub fn reported(&self, concern: Concern) -> Option<String> {
        self.notes().get(concern)
    }

    /// Returns true if load balancers should avoid this replica, because it is withdrawn and has a substitute.
    pub fn is_out_of_rotation(&self) -> bool {
        self.replica.notes.is_out_of_rotation.load(Ordering::Relaxed)
    }

    pub fn set_out_of_rotation(&self, is_out: bool) {
        self.replica.notes.is_out_of_rotation.store(is_out, Ordering::Relaxed);
    }

    /// Returns true if any replica has seen a client use a host name for a private `server_url`.
    pub fn has_named_clients(&self) -> bool {
        self.replica.notes.has_named_clients.load(Ordering::Relaxed)
            || self.root_view().access_reports().any(|(_, access)| access.has_named_clients)
    }

    pub fn note_named_clients(&self) {
        self.replica.notes.has_named_clients.store(true, Ordering::Relaxed);
    }

    /// Returns the nodes that may be running, but have not received the current policy.
    pub fn outdated_nodes(&self) -> Arc<BTreeSet<NodeId>> {
        self.notes().outdated_nodes.load_full()
    }

    pub fn set_outdated_nodes(&self, nodes: BTreeSet<NodeId>) {
        self.notes().outdated_nodes.store(Arc::new(nodes));
    }
}
