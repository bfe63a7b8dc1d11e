//! The current metrics of this process, for `/debug/vars` and the graphs.

use crate::metrics::Handle;
use crate::process::Process;
use serde_json::{Value, json};
use std::time::Duration;

/// Returns the current process, runtime and server metrics. The result must not reveal more than the public `/metrics`
/// endpoint does.
pub fn stats(metrics: &Handle) -> Value {
    json!({
        "process": Process::now(),
        "runtime": runtime(),
        "metrics": metrics.values(),
    })
}

/// Returns the metrics of the tokio runtime.
fn runtime() -> Value {
    let runtime = tokio::runtime::Handle::current().metrics();
    let workers = runtime.num_workers();
    let busy: Duration = (0..workers).map(|worker| runtime.worker_total_busy_duration(worker)).sum();
    json!({
        "workers": workers,
        "busy_seconds": busy.as_secs_f64(),
        "tasks": runtime.num_alive_tasks(),
        "tasks_waiting": runtime.global_queue_depth(),
    })
}
