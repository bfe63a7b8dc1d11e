//! The threads that serve visitors. They are separate from the replica's workers, so a flood can't delay maps or relays.

use std::sync::LazyLock;
use tokio::runtime::{Builder, Handle, Runtime};

/// Returns the visitors' runtime, which starts with the first visitor.
pub fn handle() -> Handle {
    static RUNTIME: LazyLock<Option<Runtime>> = LazyLock::new(|| {
        // `tailscaled` needs at least as much CPU time for the same traffic.
        let threads = std::thread::available_parallelism().map_or(1, |cores| cores.get().div_ceil(2));
        let mut builder = Builder::new_multi_thread();
        builder.worker_threads(threads).thread_name("apps").enable_all();
        // Other systems would lower the priority of the whole process.
        #[cfg(target_os = "linux")]
        lower_priority(&mut builder);
        let runtime = builder.build();
        runtime.inspect_err(|error| tracing::warn!(%error, "cannot start separate threads for applications")).ok()
    });
    RUNTIME.as_ref().map_or_else(Handle::current, |runtime| runtime.handle().clone())
}

/// Gives Raft and the control plane about three times the share of a busy core that these threads get.
#[cfg(target_os = "linux")]
fn lower_priority(builder: &mut Builder) {
    use quorumscale_util::optional_calls::OptionalCall;
    use rustix::process::{getpriority_process, setpriority_process};
    if !OptionalCall::Setpriority.is_safe() {
        return;
    }
    // The value is absolute, because these threads start others, which inherit theirs.
    let Ok(niceness) = getpriority_process(None) else { return };
    builder.on_thread_start(move || _ = setpriority_process(None, niceness + 5));
}
