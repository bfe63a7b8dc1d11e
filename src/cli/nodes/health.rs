//! A node's health warnings in `nodes get`.

use super::Selector;
use crate::cli::client::Client;
use quorumscale_api::types::{HealthWarning, NodeHealth};
use std::time::Duration;

/// Twice the time that the server waits for the node.
const TIME_LIMIT: Duration = Duration::from_secs(3);

/// Returns a node's health, or `None` if the server is too slow or too old. The rest of `nodes get` doesn't depend on it.
pub(super) async fn fetch(client: &Client, selector: &Selector) -> Option<NodeHealth> {
    let path = selector.path("/health");
    tokio::time::timeout(TIME_LIMIT, client.get("getting the node's health", &path)).await.ok()?.ok()
}

/// Describes each warning on one line. The server has already removed control characters from the node's text.
pub(super) fn lines(health: &NodeHealth) -> Vec<String> {
    if health.warnings.is_empty() {
        return vec!["Health: no warnings".into()];
    }
    let line = |HealthWarning { code, title, text, .. }: &HealthWarning| {
        format!("Health warning: {}: {text}", if title.is_empty() { code } else { title })
    };
    let more = (health.omitted > 0).then(|| format!("Health: {} more warnings are not shown", health.omitted));
    health.warnings.iter().map(line).chain(more).collect()
}
