//! Restores and purges deleted resources.

use crate::error::{OperationError, unexpected};
use crate::{Options, WriteContext, edit_feature};
use quorumscale_state::trash::TrashEdit;
use quorumscale_state::{Done, FeatureEdit};

/// Restores or purges items, and returns the kind and name of each.
pub async fn edit(options: &Options, ctx: WriteContext, edit: TrashEdit) -> Result<Vec<String>, OperationError> {
    let action = if matches!(edit, TrashEdit::Restore(_)) { "restoring" } else { "purging" };
    match edit_feature(options, ctx.0, action, FeatureEdit::Trash(edit)).await? {
        Done::Changes(items) => Ok(items),
        other => Err(unexpected(action, &other)),
    }
}
