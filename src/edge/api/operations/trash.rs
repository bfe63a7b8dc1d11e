//! Restores and purges deleted resources.

use super::edit_feature;
use crate::Options;
use crate::rest::problem::{ApiError, unexpected};
use crate::rest::request::WriteContext;
use quorumscale_state::trash::TrashEdit;
use quorumscale_state::{Done, FeatureEdit};

/// Restores or purges items, and returns the kind and name of each.
pub(crate) async fn edit(options: &Options, ctx: WriteContext, edit: TrashEdit) -> Result<Vec<String>, ApiError> {
    let action = if matches!(edit, TrashEdit::Restore(_)) { "restoring" } else { "purging" };
    match edit_feature(options, ctx.0, action, FeatureEdit::Trash(edit)).await? {
        Done::Changes(items) => Ok(items),
        other => Err(unexpected(action, &other)),
    }
}
