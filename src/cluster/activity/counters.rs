//! Counts this replica's writes and relay traffic.

use crate::wire;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// The totals since this replica started.
#[derive(Default)]
pub struct ActivityCounters {
    writes: AtomicU64,
    write_us: AtomicU64,
    relay_bytes: OnceLock<Arc<AtomicU64>>,
}

impl ActivityCounters {
    pub fn count_write(&self, duration: Duration) {
        self.write_us.fetch_add(u64::try_from(duration.as_micros()).unwrap_or(0), Relaxed);
        self.writes.fetch_add(1, Relaxed);
    }

    pub fn set_relay_counter(&self, counter: Arc<AtomicU64>) {
        let _ = self.relay_bytes.set(counter);
    }

    pub fn report(&self) -> wire::ActivityTotals {
        wire::ActivityTotals {
            writes: self.writes.load(Relaxed),
            write_us: self.write_us.load(Relaxed),
            relay_bytes: self.relay_bytes.get().map_or(0, |counter| counter.load(Relaxed)),
        }
    }
}
