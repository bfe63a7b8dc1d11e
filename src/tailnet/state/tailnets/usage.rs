//! Each hosted tailnet's usage history across all replicas. The default tailnet stores it, so it is not part of
//! an export, and an import doesn't roll it back.

use crate::apply::{Edited, Transaction};
use crate::table::{DailyUsage, HourlyUsage};
#[allow(clippy::disallowed_types, reason = "implements tailnets")]
use crate::tailnets::AcrossTailnets;
use crate::{State, TailnetId, Time};
use quorumscale_util::work::Usage;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// One replica's usage since its last report.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct UsageReport(pub Vec<(TailnetId, Usage)>);

/// A tailnet's usage in one period, and its largest size at the time of a report.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UsageRecord {
    pub usage: Usage,
    pub nodes: u64,
    pub nodes_online: u64,
    pub stored_bytes: u64,
}

/// An hour or a day in UTC.
#[derive(Clone, Copy)]
pub enum Period {
    Hour,
    Day,
}

impl Period {
    pub fn length(self) -> Duration {
        Duration::from_hours(match self {
            Self::Hour => 1,
            Self::Day => 24,
        })
    }

    /// Returns the number of records that are kept. With a limit on their age, a wrong clock would erase them.
    pub fn kept(self) -> usize {
        match self {
            Self::Hour => 48,
            Self::Day => 92,
        }
    }

    /// Returns the start of the period that contains `time`.
    pub fn start(self, time: Time) -> Time {
        Time(time.0 - time.0 % self.length().as_millis() as i64)
    }

    /// Returns a tailnet's records with their starts, oldest first.
    pub fn history(self, root: &State, id: TailnetId) -> impl DoubleEndedIterator<Item = (Time, &UsageRecord)> {
        let table = match self {
            Self::Hour => &root.tables.hourly_usage,
            Self::Day => &root.tables.daily_usage,
        };
        table.range((id.0, 0)..=(id.0, u64::MAX)).map(|((_, start), record)| (Time(*start as i64), &**record))
    }

    fn keep_newest(self, root: &mut Transaction, id: TailnetId, count: usize) {
        for key in self.history(root, id).rev().skip(count).map(|(start, _)| (id.0, start.0 as u64)).collect::<Vec<_>>()
        {
            match self {
                Self::Hour => root.delete::<HourlyUsage>(&key),
                Self::Day => root.delete::<DailyUsage>(&key),
            }
        }
    }
}

impl UsageRecord {
    /// Returns a record with a tailnet's current size.
    pub fn current(root: &State, id: TailnetId, usage: Usage) -> Option<Self> {
        let (state, stored_bytes) = (root.hosted(id)?, root.counted_bytes(id));
        let online = if root.has_current_rules() { state.online_count() } else { state.connected_count() };
        Some(Self { usage, nodes: state.node_count() as u64, nodes_online: online as u64, stored_bytes })
    }

    pub fn add(&mut self, other: &Self) {
        self.usage.add(&other.usage);
        self.nodes = self.nodes.max(other.nodes);
        self.nodes_online = self.nodes_online.max(other.nodes_online);
        self.stored_bytes = self.stored_bytes.max(other.stored_bytes);
    }
}

impl UsageReport {
    pub(crate) fn apply(&self, root: &mut Transaction) -> Edited {
        for ((id, usage), period) in self.0.iter().flat_map(|it| [(it, Period::Hour), (it, Period::Day)]) {
            let Some(mut record) = UsageRecord::current(root, *id, usage.clone()) else { continue };
            let start = period.start(root.now());
            period.history(root, *id).rfind(|(time, _)| *time == start).inspect(|(_, earlier)| record.add(earlier));
            match period {
                Period::Hour => root.put::<HourlyUsage>((id.0, start.0 as u64), record),
                Period::Day => root.put::<DailyUsage>((id.0, start.0 as u64), record),
            }
            period.keep_newest(root, *id, period.kept());
        }
        Edited::UNAUDITED
    }
}

pub(super) fn forget(root: &mut Transaction, id: TailnetId) {
    [Period::Hour, Period::Day].into_iter().for_each(|period| period.keep_newest(root, id, 0));
}
