//! Contains the bugs that replicated data triggers. They hit every replica, so exiting would stop the whole cluster.
//!
//! A log entry that panics waits for an operator (`stall`), and a task that panics is restarted.

mod stall;

pub(crate) use stall::{FailedEntry, Stall};
pub use stall::{SkipError, skip_entry, watch};

use crate::{Cluster, Concern};
use futures::FutureExt;
use futures::future::BoxFuture;
use quorumscale_util::supervisor::{panic_message, spawn_cancellable};
use std::any::Any;
use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

const RESTART_DELAY: Duration = Duration::from_secs(5);
/// How long the status shows a crash that doesn't recur. Clients retry more often than this.
const SHOWN: Duration = Duration::from_secs(120);
const MAX_SHOWN: usize = 5;

/// The parts that have crashed on this replica, each with the time of its last crash.
#[derive(Default)]
pub(crate) struct Recent(Mutex<BTreeMap<String, Instant>>);

/// Logs a panic, and shows it in the status.
pub fn report(cluster: &Cluster, part: &str, panic: &(dyn Any + Send)) {
    let part = cluster.view().tailnet().map_or(part.into(), |tailnet| format!("{part} in tailnet {}", tailnet.name));
    tracing::error!("{part} crashed, and will be retried: {}", panic_message(panic));
    let feed = cluster.replica.node.feed();
    feed.crashes.0.lock().unwrap_or_else(PoisonError::into_inner).insert(part, Instant::now());
    feed.stall.wake.notify_one();
}

/// Updates the status, and returns true if it shows any crash.
fn show_recent(cluster: &Cluster) -> bool {
    let mut recent = cluster.replica.node.feed().crashes.0.lock().unwrap_or_else(PoisonError::into_inner);
    recent.retain(|_, time| time.elapsed() < SHOWN);
    let parts = Vec::from_iter(recent.keys().take(MAX_SHOWN).cloned()).join(", ");
    let note =
        format!("a bug has crashed {parts}: undo the last change to that, and report the bug with this replica's log");
    cluster.report(Concern::Crashed, (!recent.is_empty()).then_some(note));
    !recent.is_empty()
}

/// Runs a task that reads the state, and starts it again whenever it panics.
pub fn restarting<F>(
    cluster: &Cluster,
    name: &'static str,
    mut start: impl FnMut(Cluster) -> F + Send + 'static,
) -> BoxFuture<'static, ()>
where
    F: Future<Output = ()> + Send + 'static,
{
    restart(cluster.clone(), name, Box::new(move |cluster| start(cluster).boxed()))
}

/// Spawns [`restarting`] until `stop` is canceled.
pub fn spawn_restarting<F>(
    stop: &CancellationToken,
    cluster: &Cluster,
    name: &'static str,
    start: impl FnMut(Cluster) -> F + Send + 'static,
) where
    F: Future<Output = ()> + Send + 'static,
{
    spawn_cancellable(stop, restarting(cluster, name, start));
}

type Start = Box<dyn FnMut(Cluster) -> BoxFuture<'static, ()> + Send>;

fn restart(cluster: Cluster, name: &'static str, mut start: Start) -> BoxFuture<'static, ()> {
    // A task may subscribe to changes when it is created, which must not wait for its first poll.
    let mut task = start(cluster.clone());
    Box::pin(async move {
        while let Err(panic) = AssertUnwindSafe(task).catch_unwind().await {
            report(&cluster, name, &*panic);
            tokio::time::sleep(RESTART_DELAY).await;
            task = start(cluster.clone());
        }
    })
}

/// Panics if `has` finds the text that a test has chosen for this place, with `INJECTED_PANICS=PLACE:TEXT,...`. Packages
/// are built without this.
#[inline]
pub fn inject(place: &str, has: impl Fn(&str) -> bool) {
    static FAULTS: std::sync::LazyLock<Option<String>> =
        std::sync::LazyLock::new(|| std::env::var("INJECTED_PANICS").ok());
    if cfg!(feature = "testing")
        && let Some(faults) = &*FAULTS
    {
        let mut texts = faults.split(',').filter_map(|fault| fault.strip_prefix(place)?.strip_prefix(':'));
        assert!(!texts.any(has), "injected fault");
    }
}
