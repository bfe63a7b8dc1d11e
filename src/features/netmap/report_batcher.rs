//! Batches client reports into commands, so that a reconnect storm takes only a few commands while a lone client sees
//! no delay.

use super::meters::METERS;
use quorumscale_cluster::{Cluster, Unavailable, WriteError};
use quorumscale_state::{ClientReport, Command, Done};
use quorumscale_util::batcher::{BatchLimits, Batcher};
use std::time::Duration;
use tokio::runtime::Handle;

/// Only one command is in flight at a time, so reports are applied in order. Replicating a command costs more than the
/// reports in it, so under load the next command waits for more reports.
const COMMANDS: BatchLimits = BatchLimits {
    in_flight: 1,
    items: 1024,
    delay_per_item: Duration::from_millis(1),
    max_delay: Duration::from_millis(10),
};

/// Queues client reports and writes them in batches.
pub(super) struct ReportBatcher {
    cluster: Cluster,
    handle: Handle,
    batcher: Batcher<WaitingReport, Result<(), WriteError>>,
}

/// A report that is not part of a command yet. The metrics count it as waiting.
struct WaitingReport(Option<ClientReport>);

impl ReportBatcher {
    /// Creates a batcher. Must be called from within a runtime, which then writes the commands.
    pub fn new(cluster: Cluster) -> Self {
        Self { cluster, handle: Handle::current(), batcher: Batcher::new(COMMANDS) }
    }

    /// Submits a report and returns once this replica has applied it. Reports are applied in call order. If the caller
    /// is canceled before the command is written, the report is dropped, so it can't be applied late.
    pub async fn report(&self, report: ClientReport) -> Result<(), WriteError> {
        let bytes = size(&report);
        let cluster = self.cluster.clone();
        let run = move |reports| write(cluster.clone(), reports);
        let result = self.batcher.add(&self.handle, WaitingReport::new(report), bytes, run).await;
        result.unwrap_or_else(|| Err(Unavailable::Stopping.into()))
    }
}

impl WaitingReport {
    fn new(report: ClientReport) -> Self {
        METERS.reports_waiting.increment(1);
        Self(Some(report))
    }
}

impl Drop for WaitingReport {
    fn drop(&mut self) {
        METERS.reports_waiting.decrement(1);
    }
}

async fn write(cluster: Cluster, reports: Vec<WaitingReport>) -> Vec<Result<(), WriteError>> {
    let reports: Vec<ClientReport> = reports.into_iter().filter_map(|mut waiting| waiting.0.take()).collect();
    let count = reports.len();
    METERS.report_batch.record(count as f64);
    match cluster.write(Command::Report(reports)).await {
        Ok(Done::Reports(results)) if results.len() == count => {
            results.into_iter().map(|result| result.map_err(WriteError::from)).collect()
        }
        Ok(done) => {
            // Only a replica running another release could return this, and the effect is unknown.
            tracing::error!(?done, expected = count, "unexpected result for a batch of client reports");
            vec![Err(Unavailable::Timeout(0).into()); count]
        }
        Err(error) => vec![Err(error); count],
    }
}

/// Returns an upper estimate of a report's size in the log, which is at most about 300 KiB.
fn size(report: &ClientReport) -> usize {
    const REST: usize = 512;
    let (ClientReport::Open { update, .. } | ClientReport::Update(update)) = report else { return REST };
    let endpoints = update.endpoints.as_ref().map_or(0, |endpoints| endpoints.len() * 80);
    let hostinfo = update.hostinfo.as_ref().map_or(0, |h| {
        let texts = h.json.len() + h.net_info.as_ref().map_or(0, String::len) + h.hostname.len();
        // Most fields appear twice, and quotes in nested JSON are escaped.
        2 * texts + (h.routable_ips.len() + h.request_tags.len()) * 80
    });
    REST + endpoints + hostinfo
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorumscale_state::{NodeId, NodeUpdate};
    use quorumscale_tailcfg::{CapVer, Hostinfo, NodeKey};

    #[test]
    fn size_estimate_is_an_upper_bound() {
        let json = serde_json::json!({ "Hostname": "a\"b", "App": "\"".repeat(10_000) }).to_string();
        let hostinfo = Hostinfo { json, hostname: "a\"b".into(), ..Hostinfo::default() };
        let update = NodeUpdate {
            node: NodeId(1),
            node_key: NodeKey([7; 32]),
            cap_ver: CapVer(142),
            disco_key: None,
            endpoints: None,
            hostinfo: Some(hostinfo),
        };
        let report = ClientReport::Update(update);
        assert!(serde_json::to_string(&report).unwrap().len() <= size(&report));
    }
}
