//! Reads the audit log in chronological order, from a given point.

use super::AuditList;
use crate::{AuditRecord, State, Time};
use std::sync::Arc;

impl State {
    /// Returns the audit log entries whose ID is greater than `id`, oldest first.
    pub fn audit_after(&self, id: u64) -> impl Iterator<Item = &Arc<AuditRecord>> + '_ {
        self.audit_from(AuditList::ALL.map(|list| self.first_key(list, &|record| record.id > id)))
    }

    /// Returns the audit log entries at or after `time`, oldest first.
    pub fn audit_since(&self, time: Time) -> impl Iterator<Item = &Arc<AuditRecord>> + '_ {
        self.audit_from(AuditList::ALL.map(|list| self.first_key(list, &|record| record.time >= time)))
    }

    /// Merges the lists, starting at a key in each.
    fn audit_from(&self, keys: [(u64, u64); AuditList::ALL.len()]) -> impl Iterator<Item = &Arc<AuditRecord>> + '_ {
        let mut lists =
            keys.map(|key| self.tables.audit.range(key..=(key.0, u64::MAX)).map(|(_, record)| record).peekable());
        std::iter::from_fn(move || {
            let heads = lists.iter_mut().filter_map(|list| Some((list.peek()?.id, list)));
            heads.min_by_key(|(id, _)| *id)?.1.next()
        })
    }

    /// Returns the key from which `is_included` holds for all entries of a list. IDs and times never decrease within a
    /// list, which allows a binary search. Evictions leave gaps in the numbers.
    fn first_key(&self, list: AuditList, is_included: &dyn Fn(&AuditRecord) -> bool) -> (u64, u64) {
        let list = list as u64;
        let from = |number: u64| self.tables.audit.range((list, number)..=(list, u64::MAX));
        let (mut low, mut high) = (0, from(0).next_back().map_or(0, |((_, last), _)| last + 1));
        while low < high {
            let middle = low + (high - low) / 2;
            match from(middle).next() {
                Some(((_, number), record)) if !is_included(record) => low = number + 1,
                _ => high = middle,
            }
        }
        (list, low)
    }
}
