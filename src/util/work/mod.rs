//! Keeps slow work off the async workers, and charges it to the tailnet that caused it.
//!
//! | Module | Contents |
//! |---|---|
//! | `account` | what a tailnet has used |
//! | `debt` | makes a task yield after a small amount of work |
//! | `lane` | runs each hosted tailnet's tasks apart from the workers that serve everyone |
//! | `priority` | makes a thread give way to all others |
//! | `slow` | runs a computation that the caller cannot await |
//! | [`steps`] | measures how long a task keeps its thread |

mod account;
mod debt;
mod lane;
mod priority;
mod slow;
pub mod steps;

pub use account::{Account, Usage, count_refusal};
pub use debt::Debt;
pub use lane::inherit;
pub(crate) use lane::inherit_boxed;
pub(crate) use slow::report_if_long;
pub use slow::{SlowLock, at_low_priority, blocking, long_work_ended, report_long_work};

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Returns the CPU time of this thread. Unlike the elapsed time, it doesn't depend on the machine's load.
pub fn cpu_time() -> Duration {
    rustix::time::clock_gettime(rustix::time::ClockId::ThreadCPUTime).try_into().unwrap_or_default()
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests;
