//! A node's health warnings in `nodes get`.

use crate::cli::client::Client;
use quorumscale_api::route::V1;
use quorumscale_api::types::{HealthWarning, NodeHealth};
use std::time::Duration;

/// Twice the time that the server waits for the node.
const TIME_LIMIT: Duration = Duration::from_secs(3);

/// Returns a node's health, or `None` if the server is too slow or fails. The rest of `nodes get` doesn't depend on it.
pub(super) async fn fetch(client: &Client, id: u64) -> Option<NodeHealth> {
    let route = V1::getNodeHealth.at([&id]);
    tokio::time::timeout(TIME_LIMIT, client.call("getting the node's health", route)).await.ok()?.ok()
}

/// Describes each warning on one line. The server has already removed control characters from the node's text.
pub(super) fn lines(health: &NodeHealth) -> Vec<String> {
    let warnings = warnings(health).map(|warning| format!("Health warning: {warning}"));
    warnings.chain(note(health).map(|note| format!("Health: {note}"))).collect()
}

/// Returns the title and text of each warning.
pub(super) fn warnings(health: &NodeHealth) -> impl Iterator<Item = String> {
    health.warnings.iter().map(|HealthWarning { code, title, text, .. }| {
        format!("{}: {text}", if title.is_empty() { code } else { title })
    })
}

/// Returns a note if the list of warnings is empty or incomplete.
pub(super) fn note(health: &NodeHealth) -> Option<String> {
    if health.warnings.is_empty() {
        return Some("no warnings".into());
    }
    (health.omitted > 0).then(|| format!("{} more warnings are not shown", health.omitted))
}
