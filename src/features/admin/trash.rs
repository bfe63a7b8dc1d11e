//! Restores and purges deleted resources.

use crate::error::{OperationError, unexpected};
use crate::impact::listing;
use crate::{Options, edit_feature};
use quorumscale_cluster::WriteContext;
use quorumscale_state::trash::TrashEdit;
use quorumscale_state::{Command, Denied, Done, State, Time};
use std::collections::BTreeMap;

/// Restores or purges items, and returns the kind and name of each.
pub async fn edit(options: &Options, ctx: WriteContext, edit: TrashEdit) -> Result<Vec<String>, OperationError> {
    let action = if matches!(edit, TrashEdit::Restore(_)) { "restoring" } else { "purging" };
    match edit_feature(options, ctx, action, Command::Trash(edit)).await? {
        Done::Changes(items) => Ok(items),
        other => Err(unexpected(action, &other)),
    }
}

/// Describes the restored nodes that have no access or will lose it, with the next step. `items` is the result of [`edit`].
pub fn warnings(view: &State, items: &[String], now: Time) -> Vec<String> {
    let mut by_reason = BTreeMap::<_, Vec<_>>::new();
    for node in items.iter().filter_map(|item| view.node_by_name(item.strip_prefix("node ")?)) {
        let reason = match view.authorize(node, now) {
            Ok(_) if node.notice_expiry.is_some() => {
                "These nodes expire early unless you adopt them (see \"quorumscale users orphans\")"
            }
            Ok(_) => continue,
            Err(Denied::UserDisabled) => "These nodes have no access until their user is enabled",
            Err(Denied::AwaitingApproval) => "These nodes have no access until they are approved",
            Err(Denied::Expired) => "These nodes have expired, and must log in again",
            Err(Denied::LockedOut) => "These nodes have no access until they are signed for tailnet lock",
        };
        by_reason.entry(reason).or_default().push(&node.given_name);
    }
    by_reason.into_iter().filter_map(|(reason, names)| listing(reason, names)).collect()
}
