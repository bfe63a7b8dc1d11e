//! Streams the audit log to an HTTP collector or to S3.
//!
//! The leader sends the entries after the stream's replicated position, and advances the position once the destination
//! has accepted them. A new leader therefore repeats at most one batch, and skips nothing.
//!
//! | Module | Contents |
//! |---|---|
//! | [`entry`] | Tailscale's format for audit log entries, which API v2 also returns |
//! | [`export`] | A period of the log in that format |
//! | `batch` | Selects, encodes and compresses the entries of one request |
//! | `collector`, `bucket` | Send a batch to each kind of destination |
//! | [`url`] | Encrypts and redacts a collector's URL |
//! | `sender` | The leader's loop: when to send, and when to retry |
//! | `access_log`, `access_sender` | The visits to applications, which each replica keeps in memory and sends itself |
//! | `monitor` | Metrics, and the warnings in `cluster status` |
//!
//! # Design
//!
//! The state machine counts each eviction of an entry after the position, so the count survives any failure.
//! Tailscale's S3 object names have a resolution of one second, so the leader reserves each name in the state before it
//! uploads. Otherwise, a delayed upload could replace a later one.
//!
//! | Event | Result |
//! |---|---|
//! | The stream is created | It starts with the entry for its own creation. To copy older entries, query the log. |
//! | The destination is unavailable | Entries wait in the audit log. The leader retries indefinitely, after a delay that doubles from 1 to 60 seconds. |
//! | Entries are evicted before they are sent | They are lost, and counted as evicted. The destination receives an entry with the action `logstream.evicted` whose `error` has their number. |
//! | The leader fails | The next leader resumes at the position, and may repeat one batch. |
//! | The quorum is lost | Streaming pauses. |
//! | The destination is replaced | Pending entries go to the new destination. |
//! | A backup is restored | Streaming resumes at the position in the backup, once the cluster is confirmed as production. Later entries may reuse the IDs of entries that were created after the backup. |
//!
//! Entries are sent when the oldest has waited for the upload period, or as soon as 500 are pending. A request has at
//! most 500 entries and about 512 KiB before compression, and times out after 20 seconds (up to 36 seconds for a large
//! upload to S3).

#![forbid(unsafe_code)]

mod access_log;
mod access_sender;
mod batch;
mod bucket;
mod collector;
pub mod entry;
pub mod export;
mod monitor;
mod sender;
#[cfg(test)]
mod tests;
pub mod url;

pub use access_log::{AccessEntry, AccessLog};
pub use bucket::{InvalidBucket, location};

use futures::future::BoxFuture;
use quorumscale_cluster::Cluster;
use quorumscale_util::outbound::Outbound;

/// The purpose for which a stream's secret is sealed with [`Cluster::seal`].
pub const SEALED_FOR: &str = "log stream secret";

/// The ID of the default tailnet in Tailscale's formats.
pub const TAILNET_ID: &str = "1";

/// Streams this replica's access log whenever a stream is configured. Never returns.
pub fn stream_access_log(cluster: Cluster, outbound: Outbound, log: AccessLog) -> BoxFuture<'static, ()> {
    Box::pin(access_sender::AccessSender::new(cluster, outbound, log).run())
}

/// Streams entries whenever this replica is the leader, and updates the stream's metrics. Never returns.
pub fn run(cluster: Cluster, outbound: Outbound) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        tokio::join!(monitor::run(&cluster), sender::Sender::new(cluster.clone(), outbound).run());
    })
}
