//! Collects each replica's part of a debug bundle. Nothing here involves Raft, so it works without a quorum.

use super::ConnectionPurpose;
use crate::{Cluster, wire};
use futures::future::{BoxFuture, join_all};
use quorumscale_state::ReplicaId;
use quorumscale_util::boxed::SpawnBoxed;
use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::time::Duration;
use tokio::runtime::Handle;
use tokio_util::task::AbortOnDropHandle;
use tonic::Code;

/// How long a replica has to respond. Its report includes a status poll, which itself waits for unreachable replicas.
const TIME_LIMIT: Duration = Duration::from_secs(10);

/// Why a replica's report is missing.
#[derive(Debug, thiserror::Error)]
pub enum ReportError {
    #[error("the replica did not respond: if it is running, run \"quorumscale debug bundle\" on it")]
    Unreachable,
    #[error("the replica is starting or stopping: try again, or check its log")]
    NotReady,
    #[error("the replica's release does not support debug bundles: upgrade it")]
    TooOld,
}

type Source = dyn Fn() -> BoxFuture<'static, String> + Send + Sync;

/// Creates this replica's report.
#[derive(Default)]
pub struct Reporter(OnceLock<(Handle, Box<Source>)>);

impl Reporter {
    /// Returns the report, or `None` if the server is not running. Rendering it must not hold up Raft's threads.
    pub(super) async fn report(&self) -> Option<String> {
        let (runtime, source) = self.0.get()?;
        AbortOnDropHandle::new(runtime.spawn_boxed(source())).await.ok()
    }
}

impl Cluster {
    /// Sets the function that returns this replica's report as JSON. It runs on the current runtime.
    pub fn share_debug_report(&self, source: impl Fn() -> BoxFuture<'static, String> + Send + Sync + 'static) {
        self.replica.node.links().debug_reporter.0.get_or_init(|| (Handle::current(), Box::new(source)));
    }

    /// Requests the reports of this replica and all members concurrently.
    pub fn debug_reports(&self) -> BoxFuture<'_, BTreeMap<ReplicaId, Result<String, ReportError>>> {
        Box::pin(async move {
            let others = self.replica.node.members().into_iter().filter(|(id, _)| *id != self.id());
            let others =
                others.map(|(id, (address, _))| async move { (id, self.request_debug_report(id, address).await) });
            let (own, others) = tokio::join!(self.replica.node.links().debug_reporter.report(), join_all(others));
            others.into_iter().chain([(self.id(), own.ok_or(ReportError::NotReady))]).collect()
        })
    }

    async fn request_debug_report(&self, replica: ReplicaId, address: String) -> Result<String, ReportError> {
        let own = &self.replica.node;
        let links = own.links().clone();
        // Connections to peers belong to the cluster's runtime.
        let call = AbortOnDropHandle::new(own.runtime().spawn_boxed(async move {
            let mut client = links.client(replica, &address, ConnectionPurpose::Calls);
            tokio::time::timeout(TIME_LIMIT, client.debug_report(wire::DebugReportRequest {})).await
        }));
        match call.await {
            Ok(Ok(Ok(response))) => Ok(response.into_inner().json),
            Ok(Ok(Err(status))) if status.code() == Code::Unimplemented => Err(ReportError::TooOld),
            Ok(Ok(Err(status))) if status.code() == Code::Aborted => Err(ReportError::NotReady),
            _ => Err(ReportError::Unreachable),
        }
    }
}
