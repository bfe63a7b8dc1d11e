//! Audits operations on the cluster itself.
//!
//! # Order
//!
//! Operations on replicas, the cluster secret and backups are recorded before they start, and don't start if the entry
//! cannot be written. Two operations are exceptions because they must work with a full disk or without a quorum:
//! `cluster transfer-leader` is recorded afterward, and a backup with `--stale` is recorded in the server log instead.
//! The audit log omits clients' status reports, automatic route approvals and automatic expiries. Anyone with root
//! access to a replica can tamper with the audit log.

use crate::Options;
use crate::error::OperationError;
use quorumscale_cluster::WriteContext;
use quorumscale_cluster::{Unavailable, WriteError};
use quorumscale_state::{AdminAction, AuditValues, NodeId};
use std::sync::Arc;

/// Audits an operation that has no command of its own, such as a membership change. One entry is written before the
/// operation starts, and another with its outcome. The operation does not start unless the first entry is written, so
/// the audit log names the caller even if this replica crashes.
pub struct AdminActions<'a> {
    options: &'a Options,
    ctx: WriteContext,
    action: &'static str,
    subject: String,
    details: String,
}

impl<'a> AdminActions<'a> {
    /// Records the start of an operation. `details` holds additional context, such as an address.
    pub async fn begin(
        options: &'a Options,
        ctx: WriteContext,
        action: &'static str,
        subject: String,
        details: &str,
    ) -> Result<Self, OperationError> {
        let recorder = Self { options, ctx, action, subject, details: details.to_owned() };
        let (options, entry) = recorder.stage("begun", details);
        Self::record_or_fail(&options, &recorder.ctx, None, entry).await?;
        Ok(recorder)
    }

    /// Sets the details that subsequent entries record.
    pub fn details(self, details: String) -> Self {
        Self { details, ..self }
    }

    /// Records the outcome of the operation and returns the result unchanged.
    pub async fn end<T, E: std::fmt::Display>(self, result: Result<T, E>) -> Result<T, E> {
        let (options, entry) = match &result {
            Ok(_) => self.stage("done", &self.details),
            Err(error) => self.stage("failed", &error.to_string()),
        };
        Self::record(&options, &self.ctx, None, entry).await;
        result
    }

    /// Records an operation that has already happened, or that must work even if the audit log cannot be written. Falls
    /// back to the server log.
    pub async fn record(options: &Options, ctx: &WriteContext, node: Option<NodeId>, admin_action: AdminAction) {
        if let Err(error) = write(options, ctx, node, admin_action.clone()).await {
            log(ctx, &admin_action, &error);
        }
    }

    /// Records an operation that may proceed only if it is audited.
    pub async fn record_or_fail(
        options: &Options,
        ctx: &WriteContext,
        node: Option<NodeId>,
        admin_action: AdminAction,
    ) -> Result<(), OperationError> {
        let written = write(options, ctx, node, admin_action).await;
        written.map_err(|error| OperationError::write("writing to the audit log", error))
    }

    fn stage(&self, stage: &str, note: &str) -> (Arc<Options>, AdminAction) {
        let detail = if note.is_empty() { stage.to_owned() } else { format!("{stage}: {note}") };
        (
            self.options.noting(AuditValues::of("stage", stage).with("note", note)),
            admin_action(self.action, self.subject.as_str(), detail),
        )
    }
}

async fn write(
    options: &Options,
    ctx: &WriteContext,
    node: Option<NodeId>,
    admin_action: AdminAction,
) -> Result<(), WriteError> {
    // Fail fast without a quorum.
    if !*options.cluster.quorum().borrow() {
        return Err(Unavailable::NoQuorum.into());
    }
    // Drop the idempotency key, which would otherwise be shared by several different writes.
    let request_ctx = WriteContext { idempotency_key: None, ..ctx.clone() };
    quorumscale_operations::audit::note(&options.cluster, request_ctx, node, admin_action).await
}

fn log(ctx: &WriteContext, admin_action: &AdminAction, error: &WriteError) {
    let by = ctx.author();
    tracing::warn!(by, ?admin_action, %error, "could not write an audit log entry");
}

/// Builds the audit entry for an operation on the cluster itself.
pub fn admin_action(action: &str, subject: impl Into<String>, detail: impl Into<String>) -> AdminAction {
    AdminAction { action: action.into(), subject: subject.into(), detail: detail.into() }
}
