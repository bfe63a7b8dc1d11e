//! Reads a user's items before and after a prompt.

use crate::cli::context::Context;
use crate::cli::error::Error;
use crate::cli::table::sanitize;
use quorumscale_api::people::lifecycle::{UserAsset, UserAssets};
use quorumscale_api::route::V1;

/// Fails if the user has received a node since `shown` was read, because the command would delete that node too.
pub(super) async fn reject_new_nodes(
    context: &Context<'_>,
    user: &str,
    id: &str,
    shown: &UserAssets,
) -> Result<(), Error> {
    let current = list_assets(context, id).await?;
    let is_new = |asset: &&UserAsset| asset.id.starts_with("node:") && shown.assets.iter().all(|it| it.id != asset.id);
    let names: Vec<_> = current.assets.iter().filter(is_new).map(|asset| sanitize(&asset.name)).collect();
    if names.is_empty() {
        return Ok(());
    }
    Err(Error::message(format!(
        "nothing was changed, because user {user} now also owns {}: run the command again to review the list",
        names.join(", ")
    )))
}

pub(super) async fn list_assets(context: &Context<'_>, id: &str) -> Result<UserAssets, Error> {
    context.client()?.call("listing the user's items", V1::listUserAssets.at([&id])).await
}
