//! Measures the CPU time of each step that makes other work wait: a task's poll, or the application of a log entry.

use super::cpu_time;
use futures::FutureExt;
use std::cell::Cell;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// Shorter steps are not recorded, because reading the CPU time takes a system call.
const SHORT: Duration = Duration::from_millis(1);
/// Longer steps are logged.
const TOO_LONG: Duration = Duration::from_millis(250);

#[derive(Clone, Copy)]
pub enum Kind {
    Task,
    Apply,
}

thread_local! {
    /// A recent reading of the CPU time.
    static READING: Cell<Option<(Instant, Duration)>> = const { Cell::new(None) };
    static SKIPPED: Cell<u64> = const { Cell::new(0) };
}

/// A running step.
pub struct Step {
    started: Instant,
    cpu: Duration,
    skipped: u64,
}

impl Step {
    pub fn start() -> Self {
        let started = Instant::now();
        let reading =
            READING.get().filter(|(time, _)| started - *time < SHORT).unwrap_or_else(|| (started, cpu_time()));
        READING.set(Some(reading));
        Self { started, cpu: reading.1, skipped: SKIPPED.get() }
    }

    /// Records the step, and returns its duration.
    pub fn finish(self, kind: Kind, name: &str) -> Duration {
        static LONGEST_MICROS: [AtomicU64; 2] = [const { AtomicU64::new(0) }; 2];
        let elapsed = self.started.elapsed();
        if elapsed < SHORT || SKIPPED.get() != self.skipped {
            return elapsed;
        }
        let (time, label) = (elapsed.min(cpu_time() - self.cpu), ["task", "apply"][kind as usize]);
        if time >= SHORT {
            let micros = time.as_micros() as u64;
            let longest = LONGEST_MICROS[kind as usize].fetch_max(micros, Ordering::Relaxed).max(micros);
            metrics::histogram!("quorumscale_slow_step_seconds", "kind" => label).record(time);
            metrics::gauge!("quorumscale_longest_step_seconds", "kind" => label).set(Duration::from_micros(longest));
        }
        if time > TOO_LONG {
            tracing::warn!(kind = label, name, "one step delayed other work for {} ms", time.as_millis());
        }
        time
    }
}

/// Measures each poll of a task.
pub fn measured<F: Future + Unpin>(name: &str, mut task: F) -> impl Future<Output = F::Output> {
    std::future::poll_fn(move |context| {
        let step = Step::start();
        let result = task.poll_unpin(context);
        step.finish(Kind::Task, name);
        result
    })
}

/// Leaves out the current step, because nothing is waiting for its thread.
pub(super) fn skip() {
    SKIPPED.set(SKIPPED.get() + 1);
}
