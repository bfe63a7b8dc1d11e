//! Streams the audit log to an HTTP collector or to S3.
//!
//! The leader sends the entries after the stream's replicated position, and advances the position once the destination
//! has accepted them. A new leader therefore repeats at most one batch, and skips nothing.
//!
//! | Module | Contents |
//! |---|---|
//! | [`entry`] | Tailscale's format for audit log entries, which API v2 also returns |
//! | `batch` | Selects, encodes and compresses the entries of one request |
//! | `collector`, `bucket` | Send a batch to each kind of destination |
//! | `sender` | The leader's loop: when to send, and when to retry |
//! | `monitor` | Metrics, and the warnings in `cluster status` |

#![forbid(unsafe_code)]

mod batch;
mod bucket;
mod collector;
pub mod entry;
mod monitor;
mod sender;
#[cfg(test)]
mod tests;

pub use bucket::{InvalidBucket, location};

use futures::future::BoxFuture;
use quorumscale_cluster::Cluster;
use quorumscale_util::outbound::Outbound;

/// The purpose for which a stream's secret is sealed with [`Cluster::seal`].
pub const SEALED_FOR: &str = "log stream secret";

/// The ID of the only tailnet in Tailscale's formats.
pub const TAILNET_ID: &str = "1";

/// Streams entries whenever this replica is the leader, and updates the stream's metrics. Never returns.
pub fn run(cluster: Cluster, outbound: Outbound) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        tokio::join!(monitor::run(&cluster), sender::Sender::new(cluster.clone(), outbound).run());
    })
}
