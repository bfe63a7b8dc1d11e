//! Limits the number of map streams per machine.

use quorumscale_tailcfg::MachineKey;
use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::{Arc, Mutex, PoisonError};

/// The maximum number of concurrent streams per machine. A client has one per active profile, and briefly two while it
/// replaces a stream.
pub(super) const MAX_STREAMS: u32 = 16;

/// Counts streams by machine.
#[derive(Clone, Default)]
pub(super) struct StreamLimiter {
    open: Arc<Mutex<HashMap<MachineKey, u32>>>,
}

/// Counts a stream as open until dropped.
pub(super) struct StreamPermit {
    streams: StreamLimiter,
    machine: MachineKey,
}

impl StreamLimiter {
    /// Returns a permit, or `None` if the machine already has [`MAX_STREAMS`] streams.
    pub fn enter(&self, machine: MachineKey) -> Option<StreamPermit> {
        let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        let count = open.entry(machine).or_default();
        if *count >= MAX_STREAMS {
            return None;
        }
        *count += 1;
        Some(StreamPermit { streams: self.clone(), machine })
    }
}

impl Drop for StreamPermit {
    fn drop(&mut self) {
        let mut open = self.streams.open.lock().unwrap_or_else(PoisonError::into_inner);
        if let Entry::Occupied(mut entry) = open.entry(self.machine) {
            *entry.get_mut() -= 1;
            if *entry.get() == 0 {
                entry.remove();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dropped_permit_frees_slot() {
        let streams = StreamLimiter::default();
        let (one, other) = (MachineKey([1; 32]), MachineKey([2; 32]));
        let mut permits: Vec<_> = (0..MAX_STREAMS).map(|_| streams.enter(one).unwrap()).collect();
        assert!(streams.enter(one).is_none());
        assert!(streams.enter(other).is_some());
        permits.pop();
        assert!(streams.enter(one).is_some());
        permits.clear();
        assert!(streams.open.lock().unwrap().is_empty());
    }
}
