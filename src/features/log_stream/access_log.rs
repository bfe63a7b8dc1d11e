//! Records who opened which application. The entries stay in this replica's memory, because visits must not cause writes.

use quorumscale_state::{Time, UserId, login_source};
use std::collections::{HashMap, VecDeque};
use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Takes a few megabytes.
const CAPACITY: usize = 10_000;
/// The time during which further requests belong to the same visit.
const VISIT: Duration = Duration::from_secs(5 * 60);
/// The addresses that are recorded for a user and application during that time, so that one user can't evict the others.
const MAX_ADDRESSES: usize = 16;
/// The length at which the visitor's texts are cut off, in bytes.
const MAX_PATH: usize = 256;
const MAX_METHOD: usize = 32;

/// The first request of a user's visit to an application.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AccessEntry {
    pub time: Time,
    pub app_id: u64,
    pub app: String,
    pub user_id: UserId,
    pub user: String,
    pub address: IpAddr,
    pub method: String,
    /// Without the query.
    pub path: String,
    pub allowed: bool,
}

/// This replica's most recent visits. Clones refer to the same log.
#[derive(Clone, Default)]
pub struct AccessLog(Arc<Mutex<Entries>>);

#[derive(Default)]
struct Entries {
    list: VecDeque<Arc<AccessEntry>>,
    /// The number of entries before the first one in the list.
    evicted: u64,
    /// The source and time of the current visits, by application, user and result.
    visits: HashMap<(u64, UserId, bool), Vec<(IpAddr, Time)>>,
}

impl AccessLog {
    /// Adds a request, unless it belongs to a recorded visit.
    pub fn record(&self, mut entry: AccessEntry) {
        let (source, now) = (login_source(entry.address), entry.time);
        let is_current = |(_, start): &(IpAddr, Time)| (*start - VISIT..*start + VISIT).contains(&now);
        let mut entries = self.lock();
        if entries.visits.len() >= 2 * CAPACITY {
            // An extra entry for each visit is cheaper than tracking their ends.
            entries.visits.clear();
        }
        let visits = entries.visits.entry((entry.app_id, entry.user_id, entry.allowed)).or_default();
        visits.retain(is_current);
        if visits.len() >= MAX_ADDRESSES || visits.iter().any(|(other, _)| *other == source) {
            return;
        }
        visits.push((source, now));
        for (text, limit) in [(&mut entry.path, MAX_PATH), (&mut entry.method, MAX_METHOD)] {
            *text = text[..text.floor_char_boundary(limit)].to_owned();
        }
        if entries.list.len() == CAPACITY {
            entries.list.pop_front();
            entries.evicted += 1;
        }
        entries.list.push_back(Arc::new(entry));
    }

    /// Returns an application's latest visits, newest first.
    pub fn recent(&self, app_id: u64, limit: usize) -> Vec<Arc<AccessEntry>> {
        self.lock().list.iter().rev().filter(|entry| entry.app_id == app_id).take(limit).cloned().collect()
    }

    /// Returns the position of the next entry.
    pub(crate) fn end(&self) -> u64 {
        let entries = self.lock();
        entries.evicted + entries.list.len() as u64
    }

    /// Returns the entries from a position on, and the number of those that have been evicted.
    pub(crate) fn read(&self, position: u64, limit: usize) -> (Vec<Arc<AccessEntry>>, u64) {
        let entries = self.lock();
        let skipped = position.saturating_sub(entries.evicted) as usize;
        (entries.list.iter().skip(skipped).take(limit).cloned().collect(), entries.evicted.saturating_sub(position))
    }

    fn lock(&self) -> MutexGuard<'_, Entries> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
pub mod tests {
    use super::*;

    pub fn visit(user: u64, address: &str, time: Time) -> AccessEntry {
        AccessEntry {
            time,
            app_id: 1,
            app: "wiki".into(),
            user_id: UserId(user),
            user: "ann".into(),
            address: address.parse().unwrap(),
            method: "GET".into(),
            path: "/page".into(),
            allowed: true,
        }
    }

    #[test]
    fn records_each_visit_once() {
        let (log, start) = (AccessLog::default(), Time(1_700_000_000_000));
        let first = visit(1, "2001:db8::1", start);
        let distinct = [
            first.clone(),
            AccessEntry { allowed: false, ..first.clone() },
            visit(2, "2001:db8::1", start),
            visit(1, "192.0.2.1", start),
            visit(1, "2001:db8::1", start + VISIT),
        ];
        for entry in &distinct {
            log.record(entry.clone());
            log.record(visit(1, "2001:db8::2", start + VISIT / 2));
        }
        assert!(log.recent(1, 10).iter().rev().map(|entry| &**entry).eq(&distinct));
        assert!(log.recent(2, 10).is_empty());
    }

    #[test]
    fn entries_and_their_sizes_are_bounded() {
        let (log, now) = (AccessLog::default(), Time(1_700_000_000_000));
        for host in 0..100 {
            log.record(AccessEntry { path: "é".repeat(5000), ..visit(0, &format!("192.0.2.{host}"), now) });
        }
        assert_eq!((log.end(), log.recent(1, 1)[0].path.len()), (MAX_ADDRESSES as u64, MAX_PATH));
        (1..=CAPACITY as u64).for_each(|user| log.record(visit(user, "192.0.2.1", now)));
        let (entries, evicted) = log.read(6, usize::MAX);
        assert_eq!((entries.len(), entries[0].user_id, evicted), (CAPACITY, UserId(1), 10));
    }
}
