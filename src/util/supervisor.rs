//! Supervision of the background tasks that a replica needs.
//!
//! When a task panics, tokio drops it and the rest of the process keeps running, so the replica would report ready
//! without doing the task's work. A supervised task instead logs the reason and exits the process with status 1, so
//! that systemd or the container runtime restarts it. Clients fail over to another replica in the meantime.

use crate::boxed;
use crate::process::end_process;
use crate::work::inherit_boxed;
use futures::FutureExt;
use futures::future::BoxFuture;
use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};
use tokio_util::sync::CancellationToken;

const REMEDY: &str = "systemd will restart it; if this happens again, report a bug and include the preceding log lines";

/// Spawns a task that must keep running until `stop` is canceled.
pub fn spawn_until(stop: &CancellationToken, task: impl Future<Output = ()> + Send + 'static) {
    boxed::spawn(in_lane(Some(stop.clone()), task));
}

/// Spawns a task that runs forever, and drops it when `stop` is canceled.
pub fn spawn_cancellable(stop: &CancellationToken, task: impl Future<Output = ()> + Send + 'static) {
    boxed::spawn(stop.clone().run_until_cancelled_owned(in_lane(Some(stop.clone()), task)));
}

/// Runs a task that is allowed to finish. Exits the process if it panics.
pub fn supervised<'a>(task: impl Future<Output = ()> + Send + 'a) -> BoxFuture<'a, ()> {
    supervise(task_name(&task), None, task.boxed())
}

/// Prepares a task for spawning in the current tailnet's lane. Unless `stop` is `None`, it must not finish early.
pub fn in_lane(
    stop: Option<CancellationToken>,
    task: impl Future<Output = ()> + Send + 'static,
) -> BoxFuture<'static, ()> {
    let name = task_name(&task);
    inherit_boxed(name, supervise(name, stop, task.boxed())).boxed()
}

/// Runs a task that must keep running until `stop` is canceled. Exits the process if it panics or returns early.
pub fn supervised_until<'a>(stop: CancellationToken, task: impl Future<Output = ()> + Send + 'a) -> BoxFuture<'a, ()> {
    supervise(task_name(&task), Some(stop), task.boxed())
}

fn supervise<'a>(name: &'static str, stop: Option<CancellationToken>, task: BoxFuture<'a, ()>) -> BoxFuture<'a, ()> {
    Box::pin(async move {
        if let Err(panic) = AssertUnwindSafe(task).catch_unwind().await {
            end_process(&format!("the background task {name} panicked: {}", panic_message(&*panic)), REMEDY);
        }
        if stop.is_some_and(|stop| !stop.is_cancelled()) {
            end_process(&format!("the background task {name} exited unexpectedly"), REMEDY);
        }
    })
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
