//! Adds SSH sessions that could not be recorded to the audit log.

use super::{node_name, origin};
use crate::machine::ClientMachine;
use crate::machine::node_lookup::now;
use quorumscale_cluster::Cluster;
use quorumscale_cluster::journal::Journal;
use quorumscale_limits::FailureLimiter;
use quorumscale_policy::CompiledPolicies;
use quorumscale_state::{AdminAction, Command, NodeId, Origin};
use quorumscale_state::{AuditValue, AuditValues};
use quorumscale_tailcfg::{MachineKey, NodeKey, one_line};
use quorumscale_util::boxed;
use std::sync::Arc;
use std::time::Duration;

/// The rate limit for each machine on one replica, which is also the burst size.
pub const REPORTS_PER_MINUTE: u32 = 60;
/// The number of bytes of an account name or a connection ID that an entry keeps.
pub const MAX_NAME: usize = 64;
/// How long a write may take before its entry goes to the journal.
const WRITE_TIMEOUT: Duration = Duration::from_secs(2);
/// The length of the journal at which entries are only logged. The rest is reserved for admins' outage sessions.
const MAX_DEFERRED: usize = 250;

pub struct FailureLog {
    pub cluster: Cluster,
    pub policies: Arc<CompiledPolicies>,
    pub journal: Journal,
    pub reports: FailureLimiter<MachineKey>,
}

/// A session that could not be recorded.
pub struct Failure {
    pub action: &'static str,
    pub source: NodeId,
    /// Selects among the nodes of the reporting machine.
    pub node_key: Option<NodeKey>,
    pub local_user: String,
    pub reason: String,
}

/// The failure was not added to the audit log.
#[derive(Debug, thiserror::Error)]
pub enum ReportError {
    #[error("invalid notification: {0}")]
    Invalid(#[from] serde_json::Error),
    #[error("invalid EventType {0}: must be 1, 2 or 3")]
    UnknownEvent(u8),
    #[error("this machine has no active node whose SSH sessions are recorded")]
    NotRecorded,
    #[error("a node can report {REPORTS_PER_MINUTE} recording failures per minute: try again in {0} seconds")]
    TooFrequent(u64),
}

impl FailureLog {
    pub async fn report(self: Arc<Self>, peer: &ClientMachine, failure: Failure) -> Result<(), ReportError> {
        let (origin, entry, values) = self.entry(peer, failure)?;
        self.reports.try_spend(peer.machine_key).map_err(|wait| {
            quorumscale_util::work::count_refusal("recording failures");
            ReportError::TooFrequent(wait.as_secs() + 1)
        })?;
        // Losing the quorum closes the connection, which must not cancel the task.
        let _ = boxed::spawn(async move { self.store(origin, entry, values).await }).await;
        Ok(())
    }

    /// Authorizes the reporting machine, and returns the audit entry.
    fn entry(&self, peer: &ClientMachine, failure: Failure) -> Result<(Origin, AdminAction, AuditValues), ReportError> {
        let view = self.cluster.view();
        let policy = self.policies.in_force(&view);
        let node = view
            .nodes_of_machine(&peer.machine_key)
            .filter(|node| failure.node_key.is_none_or(|key| key == node.node_key))
            .find(|node| view.authorize(node, now(&view)).is_ok() && policy.records_sessions_to(node.id))
            .ok_or(ReportError::NotRecorded)?;
        let login = one_line(failure.local_user, MAX_NAME);
        let values = AuditValues::of("source", AuditValue::node(&view, failure.source))
            .with("destination", AuditValue::node(&view, node.id))
            .with("actor", node.given_name.as_str())
            .with("login", login.as_str())
            .with("note", failure.reason.as_str());
        let entry = AdminAction {
            action: failure.action.into(),
            subject: format!("{} to {}", node_name(&view, failure.source), node_name(&view, node.id)),
            detail: format!("as {login:?}: {}", failure.reason),
        };
        Ok((origin(peer, node), entry, values))
    }

    async fn store(&self, origin: Origin, entry: AdminAction, values: AuditValues) {
        let AdminAction { action, subject, detail } = &entry;
        tracing::warn!(action, subject, detail, "an SSH session could not be recorded");
        let caller = self.cluster.caller_noting(values);
        let cluster = self.cluster.acting_as(caller.clone());
        let write = cluster.submit(origin.clone().into(), Command::Note(entry.clone()));
        let is_written = matches!(tokio::time::timeout(WRITE_TIMEOUT, write).await, Ok(Ok(_)));
        // Only the default tailnet's journal is replicated, so a hosted tailnet's entry stays in the server log.
        if !is_written && self.cluster.tailnet().is_default() && self.journal.backlog().audit.len() < MAX_DEFERRED {
            self.journal.audit(caller, origin, entry).await;
        }
    }
}
