//! Sums samples into a fixed number of intervals, which start at the same times on every replica.

use super::{ActivityPoint, ActivityRange};
use quorumscale_cluster::history_sync::ActivityInterval;
use quorumscale_state::Time;
use std::collections::BTreeMap;

/// The history of one [`ActivityRange`].
pub struct Series {
    step_ms: i64,
    length: u16,
    /// The intervals that have samples, by start time.
    intervals: BTreeMap<i64, ActivityInterval>,
}

impl Series {
    pub fn new(range: ActivityRange) -> Self {
        let (step_seconds, length) = match range {
            ActivityRange::Hour => (30, 120),
            ActivityRange::Day => (600, 144),
            ActivityRange::Week => (3600, 168),
        };
        Self { step_ms: step_seconds * 1000, length, intervals: BTreeMap::new() }
    }

    pub fn step_seconds(&self) -> u64 {
        self.step_ms.unsigned_abs() / 1000
    }

    pub fn intervals(&self) -> impl Iterator<Item = &ActivityInterval> {
        self.intervals.values()
    }

    pub fn add(&mut self, now: Time, sample: &ActivityInterval) {
        let (start_ms, step_ms) = (self.start_of(now), self.step_ms);
        let empty = || ActivityInterval { start_ms, step_ms, ..ActivityInterval::default() };
        let interval = self.intervals.entry(start_ms).or_insert_with(empty);
        interval.measured_ms += sample.measured_ms;
        interval.online_sum += sample.online_sum;
        interval.online_samples += sample.online_samples;
        interval.writes += sample.writes;
        interval.write_us += sample.write_us;
        interval.relay_bytes += sample.relay_bytes;
        interval.missing.extend(&sample.missing);
        interval.missing.sort_unstable();
        interval.missing.dedup();
        self.trim(now);
    }

    /// Adopts the intervals that this series lacks, or that the peer observed for longer with a quorum.
    pub fn merge(&mut self, intervals: &[ActivityInterval], now: Time) {
        for theirs in intervals.iter().filter(|theirs| theirs.step_ms == self.step_ms) {
            // Replicas poll at different moments, so one more sample does not mean that this one missed any.
            let is_worse = |ours: &ActivityInterval| {
                ours.measured_ms == 0 && theirs.measured_ms > 0 || ours.online_samples + 1 < theirs.online_samples
            };
            if self.intervals.get(&theirs.start_ms).is_none_or(is_worse) {
                self.intervals.insert(theirs.start_ms, theirs.clone());
            }
        }
        self.trim(now);
    }

    /// Returns a point for every interval of the range, including those without samples.
    pub fn points(&self, now: Time) -> Vec<ActivityPoint> {
        let starts = (0..self.length).rev().map(|age| self.start_of(now) - i64::from(age) * self.step_ms);
        let empty = ActivityInterval::default();
        starts.map(|start| point(Time(start), self.intervals.get(&start).unwrap_or(&empty))).collect()
    }

    fn start_of(&self, time: Time) -> i64 {
        time.0 - time.0.rem_euclid(self.step_ms)
    }

    /// Drops the oldest intervals, and any that are in the future because a clock was wrong.
    fn trim(&mut self, now: Time) {
        self.intervals.retain(|start, _| *start <= now.0);
        while self.intervals.len() > usize::from(self.length) {
            self.intervals.pop_first();
        }
    }
}

fn point(start: Time, interval: &ActivityInterval) -> ActivityPoint {
    let ratio = |sum: u64, count: u64| (count > 0).then(|| sum as f64 / count as f64);
    ActivityPoint {
        time: start.to_string(),
        nodes_online: (interval.online_sum + interval.online_samples / 2).checked_div(interval.online_samples),
        writes: (interval.measured_ms > 0).then_some(interval.writes),
        write_latency_ms: ratio(interval.write_us, interval.writes).map(|us| us.round() / 1000.0),
        relay_bytes_per_second: ratio(interval.relay_bytes, interval.measured_ms).map(|rate| (rate * 1000.0).round()),
        missing: interval.missing.clone(),
    }
}
