//! Limits concurrent connections. A new connection never evicts an older one, which would close a user's session.

use crate::Limits;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

pub(crate) struct Slots {
    limits: Limits,
    used: Mutex<Used>,
}

#[derive(Default)]
struct Used {
    total: usize,
    by_node: HashMap<String, usize>,
}

/// Counts as one connection until it is dropped.
pub(crate) struct Slot {
    slots: Arc<Slots>,
    node: Option<String>,
}

/// A limit has been reached.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Full {
    #[error("the recorder already has {0} sessions: raise --max-sessions, or add a recorder")]
    Recorder(usize),
    #[error("the node already has {0} sessions: raise --max-sessions-per-node")]
    Node(usize),
}

impl Slots {
    pub fn new(limits: Limits) -> Arc<Self> {
        Arc::new(Self { limits, used: Mutex::default() })
    }

    /// Reserves a slot for a connection whose node is not known yet.
    pub fn reserve(self: &Arc<Self>) -> Result<Slot, Full> {
        let mut used = self.used();
        if used.total >= self.limits.sessions {
            return Err(Full::Recorder(used.total));
        }
        used.total += 1;
        Ok(Slot { slots: self.clone(), node: None })
    }

    fn used(&self) -> MutexGuard<'_, Used> {
        self.used.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Slot {
    /// Counts the connection against a node's limit.
    pub fn assign(&mut self, node: &str) -> Result<(), Full> {
        let mut used = self.slots.used();
        let count = used.by_node.entry(node.into()).or_default();
        if *count >= self.slots.limits.sessions_per_node {
            return Err(Full::Node(*count));
        }
        *count += 1;
        self.node = Some(node.into());
        Ok(())
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let mut used = self.slots.used();
        used.total -= 1;
        if let Some((node, count @ 2..)) = self.node.as_ref().and_then(|node| used.by_node.remove_entry(node)) {
            used.by_node.insert(node, count - 1);
        }
    }
}
