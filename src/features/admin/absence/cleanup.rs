//! Moves nodes that stay away to the trash.

use super::Selection;
use crate::Options;
use crate::error::OperationError;
use quorumscale_cluster::WriteError;
use quorumscale_config::{duration, key};
use quorumscale_state::absence::{self, AbsenceEdit};
use quorumscale_state::{Command, Node, Origin, State as View, trash};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Duration;

/// The number of nodes that one round starts to count for, deletes, or that a preview lists.
const BATCH: usize = 1000;

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
pub struct CleanupQuery {
    /// Comma-separated tags and users to try instead of `node.cleanup.owners`.
    pub owners: String,
    /// A duration to try instead of `node.cleanup.after`, such as `30d`.
    #[schemars(with = "crate::formats::Duration")]
    pub after: String,
}

#[derive(Deserialize, JsonSchema, Serialize)]
pub struct CleanupPreview {
    pub owners: Vec<String>,
    pub total: usize,
    /// The first 1,000 nodes, in the order of their deletion.
    pub nodes: Vec<AbsentNode>,
}

#[derive(Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct AbsentNode {
    pub id: String,
    pub name: String,
    pub last_seen: Option<String>,
    /// The earliest time of its deletion, unless it connects before then.
    pub delete_at: String,
}

fn candidates<'v>(view: &'v View, owners: &'v Selection) -> impl Iterator<Item = &'v Arc<Node>> {
    view.nodes().filter(|node| owners.includes(node) && absence::may_delete(view, node))
}

pub fn preview(options: &Options, view: &View, query: &CleanupQuery) -> Result<CleanupPreview, OperationError> {
    let after = match query.after.as_str() {
        "" => options.setting(key::NODE_CLEANUP_AFTER),
        text => duration::any(text).map_err(|error| match error {
            duration::DurationError::Range => {
                OperationError::conflict(format!("{text} is too long: use a duration such as 30d"))
            }
            _ => OperationError::bad_request(format!("{text:?} is not a duration such as 30d")),
        })?,
    };
    let (owners, selection) = if query.owners.is_empty() {
        let owners = options.setting(key::NODE_CLEANUP_OWNERS);
        (owners.clone(), Selection::of_configured_owners(view, &owners))
    } else {
        let owners: Vec<_> = query.owners.split(',').map(|name| name.trim().into()).collect();
        (owners.clone(), Selection::of_owners(view, &owners).checked(options, view)?)
    };
    let remaining = |node: &Node| after.saturating_sub(absence::observed(view, node.id).unwrap_or_default());
    let mut all: Vec<_> = candidates(view, &selection).collect();
    all.sort_by_cached_key(|node| (remaining(node), node.last_seen));
    let nodes = all.iter().take(BATCH).map(|node| AbsentNode {
        id: node.id.to_string(),
        name: node.given_name.clone(),
        last_seen: node.last_seen.map(|time| time.to_string()),
        delete_at: (options.cluster.now() + remaining(node)).to_string(),
    });
    Ok(CleanupPreview { owners, total: all.len(), nodes: nodes.collect() })
}

/// Stores the time that the leader of a cluster has observed, and deletes the nodes that are due.
pub async fn round(options: &Options, cluster_id: &str, observed: Duration) -> Result<(), WriteError> {
    let view = options.cluster.view();
    let (owners, after) =
        (options.settings.get(&view, key::NODE_CLEANUP_OWNERS), options.settings.get(&view, key::NODE_CLEANUP_AFTER));
    if owners.is_empty() || after.is_zero() {
        return Ok(());
    }
    let submit = |edit| options.cluster.submit(Origin::new("the cluster", "timer").into(), Command::Absence(edit));
    let nodes: Vec<_> =
        candidates(&view, &Selection::of_configured_owners(&view, &owners)).map(|node| node.id).collect();
    let absent = nodes.iter().copied().filter(|id| absence::observed(&view, *id).is_none()).take(BATCH).collect();
    submit(AbsenceEdit::Observe { cluster: cluster_id.into(), seconds: observed.as_secs(), absent }).await?;
    let latest = options.cluster.view();
    let due: Vec<_> = nodes
        .into_iter()
        .filter(|id| trash::has_room(&latest) && absence::observed(&latest, *id) >= Some(after))
        .take(BATCH)
        .collect();
    for node in due {
        submit(AbsenceEdit::Delete { node, after, settings_version: view.settings_version() }).await?;
    }
    Ok(())
}
