//! Enables and disables Funnel.

mod attribute;
mod setup;

pub use setup::Setup;

use super::{revoke, write};
use crate::Options;
use crate::rest::problem::ApiError;
use crate::rest::request::{RequestAuthor, WriteContext};
use quorumscale_state::{Command, FunnelEdit};

/// Sets up Funnel's requirements and enables it. Returns notes for the admin.
pub(crate) async fn enable(
    options: &Options,
    author: RequestAuthor,
    ctx: WriteContext,
    setup: &Setup,
) -> Result<Vec<String>, ApiError> {
    let notes = setup.apply(options, &ctx, author).await?;
    let by = ctx.0.origin.as_ref().map(|origin| origin.by.clone()).unwrap_or_default();
    write(options, ctx, "enabling Funnel", Command::EditFunnel { edit: FunnelEdit::Enable { by } }).await?;
    Ok(notes)
}

pub(crate) async fn disable(options: &Options, ctx: WriteContext) -> Result<(), ApiError> {
    revoke(options, ctx, "disabling Funnel", Command::EditFunnel { edit: FunnelEdit::Disable }).await.map(drop)
}
