//! The audit log in Tailscale's format, and its stream. Network flow logs and AWS role assumption are not offered.

mod entries;
mod entry_filter;
mod stream;
mod stream_request;

use crate::rest::operation::Operation;
use crate::route::operation;
use quorumscale_admin::auth::Permission;

/// Returns the operations on the audit log and its stream.
pub fn operations() -> Vec<Operation> {
    const LOG: &str = "/tailnet/{tailnet}/logging/configuration";
    const STREAM: &str = "/tailnet/{tailnet}/logging/configuration/stream";
    const STATUS: &str = "/tailnet/{tailnet}/logging/configuration/stream/status";
    vec![
        Operation::get(LOG, "listConfigurationAuditLogs", "Lists audit log entries in a time range", entries::list)
            .description("Returns all matching entries that the audit log still has, oldest first.")
            .needs(Permission::ReadAuditLog),
        operation!(V2::getLogStreamingConfiguration, get, STREAM, "Shows the log stream's configuration", stream::show),
        operation!(V2::setLogStreamingConfiguration, put, STREAM, "Creates or replaces the log stream", stream::set)
            .audits(&["logstream.create", "logstream.update"])
            .description(
                "A new stream starts with the entry for its own creation. A replaced stream keeps its position, so \
                 pending entries go to the new destination. Every request must include the secret.",
            ),
        operation!(V2::disableLogStreaming, delete, STREAM, "Deletes the log stream", stream::delete)
            .audits(&["logstream.delete"])
            .description("Pending entries are not sent."),
        operation!(V2::getLogStreamingStatus, get, STATUS, "Shows the log stream's status", stream::status),
    ]
}
