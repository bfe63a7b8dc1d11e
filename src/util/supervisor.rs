//! Supervision of the background tasks that a replica needs.
//!
//! When a task panics, tokio drops it and the rest of the process keeps running, so the replica would report ready
//! without doing the task's work. A supervised task instead logs the reason and exits the process with status 1, so
//! that systemd or the container runtime restarts it. Clients fail over to another replica in the meantime.

use crate::process::end_process;
use crate::work::inherit;
use futures::FutureExt;
use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};
use tokio_util::sync::CancellationToken;

const REMEDY: &str = "systemd will restart it; if this happens again, report a bug and include the preceding log lines";

/// Spawns a task that must keep running until `stop` is canceled.
pub fn spawn_until(stop: &CancellationToken, task: impl Future<Output = ()> + Send + 'static) {
    tokio::spawn(inherit(supervised_until(stop.clone(), task)));
}

/// Spawns a task that runs forever, and drops it when `stop` is canceled.
pub fn spawn_cancellable(stop: &CancellationToken, task: impl Future<Output = ()> + Send + 'static) {
    tokio::spawn(stop.clone().run_until_cancelled_owned(inherit(supervised_until(stop.clone(), task))));
}

/// Runs a task that is allowed to finish. Exits the process if it panics.
pub async fn supervised(task: impl Future<Output = ()>) {
    let name = task_name(&task);
    if let Err(panic) = AssertUnwindSafe(task).catch_unwind().await {
        end_process(&format!("the background task {name} panicked: {}", panic_message(&*panic)), REMEDY);
    }
}

/// Runs a task that must keep running until `stop` is canceled. Exits the process if it panics or returns early.
pub async fn supervised_until(stop: CancellationToken, task: impl Future<Output = ()>) {
    let name = task_name(&task);
    supervised(task).await;
    if !stop.is_cancelled() {
        end_process(&format!("the background task {name} exited unexpectedly"), REMEDY);
    }
}

/// Runs the body of a thread. Exits the process if it panics.
pub fn supervised_thread(work: impl FnOnce()) {
    let Err(panic) = catch_unwind(AssertUnwindSafe(work)) else { return };
    let thread = std::thread::current();
    let name = thread.name().unwrap_or("<unnamed>");
    end_process(&format!("the thread {name} panicked: {}", panic_message(&*panic)), REMEDY);
}

/// Returns the path of the async function that created this future.
fn task_name<T>(_: &T) -> &'static str {
    std::any::type_name::<T>()
        .trim_start_matches("quorumscale::")
        .trim_start_matches("quorumscale_")
        .trim_end_matches("::{{closure}}")
}

pub fn panic_message(panic: &(dyn Any + Send)) -> &str {
    let text = panic.downcast_ref::<&str>().copied();
    text.or_else(|| panic.downcast_ref::<String>().map(String::as_str)).unwrap_or("no message")
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Command;

    /// The environment variable that selects the case for [`in_another_process`].
    const CASE: &str = "QUORUMSCALE_TEST_SUPERVISED";

    async fn panics() {
        tokio::task::yield_now().await;
        panic!("entry {} is missing", 7);
    }

    async fn ends() {}

    #[test]
    #[ignore = "exits the process; unexpected_task_exit_stops_process runs it as a child"]
    fn in_another_process() {
        tracing_subscriber::fmt().with_writer(std::io::stderr).init();
        let runtime = tokio::runtime::Runtime::new().unwrap();
        let stop = CancellationToken::new();
        match std::env::var(CASE).unwrap_or_default().as_str() {
            "panics" => drop(runtime.block_on(runtime.spawn(supervised(panics())))),
            "ends" => drop(runtime.block_on(runtime.spawn(supervised_until(stop, ends())))),
            "thread" => {
                let work = || supervised_thread(|| panic!("out of space"));
                drop(std::thread::Builder::new().name("store-sync".into()).spawn(work).unwrap().join());
            }
            "clean" => {
                stop.cancel();
                runtime.block_on(supervised(ends()));
                runtime.block_on(supervised_until(stop, ends()));
                supervised_thread(|| {});
            }
            other => unreachable!("{other:?}"),
        }
    }

    #[test]
    fn unexpected_task_exit_stops_process() {
        let run = |case: &str| {
            let program = std::env::current_exe().unwrap();
            let test = ["supervisor::tests::in_another_process", "--exact", "--ignored", "--nocapture"];
            let output = Command::new(program).args(test).env(CASE, case).env("NO_COLOR", "1").output().unwrap();
            (output.status.code(), String::from_utf8_lossy(&output.stderr).into_owned())
        };
        for (case, reason) in [
            (
                "panics",
                "the background task util::supervisor::tests::panics panicked: entry 7 is missing; this replica is \
                 exiting",
            ),
            ("ends", "the background task util::supervisor::tests::ends exited unexpectedly; this replica is exiting"),
            ("thread", "the thread store-sync panicked: out of space; this replica is exiting"),
        ] {
            let (status, log) = run(case);
            assert_eq!(status, Some(1), "{case}: {log}");
            assert!(log.contains(reason), "{case}: {log}");
        }
        assert_eq!(run("clean").0, Some(0));
    }
}
