//! Runs policy evaluation on blocking threads, a few requests at a time.
//!
//! A [`Budget`] limits one request, and these queues limit how many requests run concurrently, which bounds the total
//! memory.

use crate::Options;
use crate::error::OperationError;
use quorumscale_limits::workers;
use quorumscale_policy::{Budget, Cancellation};
use quorumscale_state::State as View;
use quorumscale_util::work::{at_low_priority, count_refusal};
use std::sync::Arc;

/// Workers for checks, tests, comparisons, explanations and diffs, which require only read access.
pub static READS: Workers = Workers { queue: workers::Workers::new("policy requests", 2, 32), reserve: None };
/// Workers that validate policy writes. They are separate from `READS` so that reads cannot delay a policy change.
pub static WRITES: Workers =
    Workers { queue: workers::Workers::new("policy requests", 1, 32), reserve: Some("policy validation") };
/// The worker that lists policy versions, which an admin needs in order to restore one.
pub static HISTORY: Workers =
    Workers { queue: workers::Workers::new("policy requests", 1, 32), reserve: Some("policy history") };
/// The worker that selects sections of the policy, so that opening a page doesn't wait for a long comparison.
pub static EXCERPTS: Workers = Workers { queue: workers::Workers::new("policy requests", 1, 32), reserve: None };
/// The worker for searches of the audit log, which may decode every entry.
pub static SEARCHES: Workers =
    Workers { queue: workers::Workers::new("audit log searches", 1, 32), reserve: Some("audit log search") };

pub struct Workers {
    queue: workers::Workers,
    reserve: Option<&'static str>,
}

impl Workers {
    /// Runs `work` when a thread is free. The work is canceled if the future is dropped, for example when the client
    /// disconnects.
    pub async fn run<T: Send + 'static>(
        &'static self,
        options: &Options,
        view: Arc<View>,
        work: impl FnOnce(&View, &Budget) -> T + Send + 'static,
    ) -> Result<T, OperationError> {
        check_quota(options, self.reserve)?;
        let paced = options.cluster.account().filter(|_| self.reserve.is_none() && !options.cluster.is_operator());
        if let Some(pause) = paced.map(|account| account.pause_before_expensive()).filter(|pause| !pause.is_zero()) {
            tokio::time::sleep(pause).await;
        }
        let guard = CancelOnDrop(Cancellation::default());
        let cancellation = guard.0.clone();
        Ok(self.queue.run(move || at_low_priority(|| work(&view, &Budget::new(&view, cancellation)))).await?)
    }
}

/// Refuses expensive work in a hosted tailnet that has used up its time. Work that can take access away has a `reserve`.
pub fn check_quota(options: &Options, reserve: Option<&'static str>) -> Result<(), OperationError> {
    let (cluster, view) = (&options.cluster, options.cluster.view());
    let Some((account, tailnet)) = cluster.account().zip(view.tailnet()) else { return Ok(()) };
    let quota = tailnet.quotas.policy_seconds_per_minute;
    let Err(wait) = account.check_expensive(quota) else { return Ok(()) };
    let reserve = || reserve.map_or(Err(wait), |name| cluster.use_reserve(name));
    if cluster.is_operator() {
        return Ok(());
    }
    reserve().map_err(|wait| {
        count_refusal("policy time");
        OperationError::too_many_requests(
            &format!("this tailnet is limited to {quota} seconds of policy checks per minute"),
            wait,
        )
    })
}

struct CancelOnDrop(Cancellation);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.cancel();
    }
}
