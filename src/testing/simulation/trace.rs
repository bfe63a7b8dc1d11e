//! Records and hashes the events of a run in order. Two runs with the same seed produce the same hash.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, PoisonError};

/// The number of recent events shown after a failure.
const SHOWN: usize = 60;

/// The trace of a run. Clones refer to the same trace.
#[derive(Clone)]
pub struct Trace(Arc<Mutex<Inner>>);

struct Inner {
    hash: blake2s_simd::State,
    events: u64,
    last: VecDeque<String>,
    print: bool,
}

impl Trace {
    /// Creates a trace. With `print`, each event is printed when it happens.
    pub fn new(print: bool) -> Self {
        Self(Arc::new(Mutex::new(Inner { hash: blake2s_simd::State::new(), events: 0, last: VecDeque::new(), print })))
    }

    /// Adds an event. The time is in nanoseconds.
    pub fn event(&self, now: u64, describe: impl FnOnce() -> String) {
        let mut inner = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let line = format!("{:>10}.{:06} {}", now / 1_000_000, now % 1_000_000, describe());
        inner.hash.update(line.as_bytes());
        inner.events += 1;
        if inner.print {
            println!("{line}");
        }
        if inner.last.len() == SHOWN {
            inner.last.pop_front();
        }
        inner.last.push_back(line);
    }

    /// Returns the hash and the count of all events so far.
    pub fn hash(&self) -> (String, u64) {
        let inner = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        (hex::encode(&inner.hash.finalize().as_bytes()[..8]), inner.events)
    }

    /// Returns the most recent events.
    pub fn last(&self) -> Vec<String> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).last.iter().cloned().collect()
    }
}
