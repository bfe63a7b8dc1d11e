//! Reads the audit log in either order, from a given point. Each entry that is returned must be decoded, so a reader that
//! skips many should use the narrowest of these methods.

use super::{AuditList, stored_record};
use crate::table::compressed::Stored;
use crate::{AuditRecord, State, Time};
use std::borrow::Borrow;
use std::ops::RangeBounds;
use std::sync::Arc;

type Key = (u64, u64);

impl State {
    /// Returns the ID of the audit entry and of the deletion of the command at a log index. A tailnet that came from a
    /// cluster with a longer log continues after its own IDs.
    pub fn audit_id(&self, index: u64) -> u64 {
        let counters = self.tables.counters.get(&()).filter(|_| self.has_current_rules());
        index + counters.map_or(0, |counters| counters.serial_offset)
    }

    /// Returns the audit log entries, newest first.
    pub fn audit(&self) -> impl Iterator<Item = AuditRecord> + '_ {
        self.audit_of_actions(|_| true)
    }

    /// Returns the entries with certain actions, newest first.
    pub fn audit_of_actions<'a>(
        &'a self,
        is_wanted: impl Fn(&str) -> bool + Copy + 'a,
    ) -> impl Iterator<Item = AuditRecord> + 'a {
        let lists = AuditList::ALL.map(|list| {
            let entries = self.audit_rows((list as u64, 0)..=(list as u64, u64::MAX)).rev();
            entries.filter(move |stored| stored.read(|json| stored_record::action(json).is_none_or(is_wanted)))
        });
        merge(lists, |id| u64::MAX - id)
    }

    /// Returns the entries whose ID is below `id` and whose time is before `time`, newest first.
    pub fn audit_before(&self, id: Option<u64>, time: Option<Time>) -> impl Iterator<Item = AuditRecord> + '_ {
        let is_later =
            |record: &AuditRecord| id.is_some_and(|id| record.id >= id) || time.is_some_and(|time| record.time >= time);
        let lists = AuditList::ALL.map(|list| self.audit_rows((list as u64, 0)..self.first_key(list, &is_later)).rev());
        merge(lists, |id| u64::MAX - id)
    }

    /// Returns the entries whose ID is greater than `id`, oldest first.
    pub fn audit_after(&self, id: u64) -> impl Iterator<Item = AuditRecord> + '_ {
        merge(AuditList::ALL.map(|list| self.audit_rows(self.keys_from(list, &|record| record.id > id))), |id| id)
    }

    pub(crate) fn audit_count_after(&self, id: u64) -> usize {
        let count = |list| self.audit_rows(self.keys_from(list, &|record| record.id > id)).count();
        AuditList::ALL.into_iter().map(count).sum()
    }

    /// Returns the entries at or after `time`, oldest first. The iterator owns its view, so that an export can pause without
    /// searching for its position again.
    pub fn audit_since(self: Arc<Self>, time: Time) -> impl Iterator<Item = AuditRecord> + Send + 'static {
        let lists = AuditList::ALL.map(|list| {
            let (view, (mut next, last)) = (self.clone(), self.keys_from(list, &|it| it.time >= time).into_inner());
            std::iter::from_fn(move || {
                let (&(list, number), stored) = view.tables.audit.range(next..=last).next()?;
                next = (list, number + 1);
                Some(stored.clone())
            })
        });
        merge(lists, |id| id)
    }

    fn audit_rows<R: RangeBounds<Key>>(&self, keys: R) -> impl DoubleEndedIterator<Item = &Stored<Key, AuditRecord>> {
        self.tables.audit.range(keys).map(|(_, stored)| stored)
    }

    fn keys_from(&self, list: AuditList, is_included: &dyn Fn(&AuditRecord) -> bool) -> std::ops::RangeInclusive<Key> {
        self.first_key(list, is_included)..=(list as u64, u64::MAX)
    }

    /// Returns the key from which `is_included` holds for all entries of a list. IDs and times never decrease within a
    /// list, which allows a binary search. Evictions leave gaps in the numbers.
    fn first_key(&self, list: AuditList, is_included: &dyn Fn(&AuditRecord) -> bool) -> Key {
        let list = list as u64;
        let from = |number: u64| self.tables.audit.range((list, number)..=(list, u64::MAX));
        let (mut low, mut high) = (0, from(0).next_back().map_or(0, |((_, last), _)| last + 1));
        // Most searches end among the newest entries, so the first steps are short.
        let mut step = 1_u64;
        while low < high {
            let middle = (low + (high - low) / 2).max(high.saturating_sub(step));
            step = step.saturating_mul(4);
            match from(middle).next() {
                Some(((_, number), stored)) if !is_included(&stored.decode()) => low = number + 1,
                _ => high = middle,
            }
        }
        (list, low)
    }
}

/// Decodes lists that are sorted by `rank` of their entries' IDs, and merges them.
fn merge(
    lists: [impl Iterator<Item: Borrow<Stored<Key, AuditRecord>>>; AuditList::ALL.len()],
    rank: fn(u64) -> u64,
) -> impl Iterator<Item = AuditRecord> {
    let mut lists = lists.map(|list| list.map(|stored| stored.borrow().decode()).peekable());
    std::iter::from_fn(move || {
        let heads = lists.iter_mut().filter_map(|list| Some((rank(list.peek()?.id), list)));
        heads.min_by_key(|(rank, _)| *rank)?.1.next()
    })
}
