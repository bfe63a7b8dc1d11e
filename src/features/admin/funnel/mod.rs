//! Enables and disables Funnel.

mod attribute;
pub mod domains;
pub mod forwarding;
mod setup;

pub use setup::Setup;

use crate::error::OperationError;
use crate::{Options, write};
use quorumscale_cluster::WriteContext;
use quorumscale_state::{Command, FunnelEdit};

/// Sets up Funnel's requirements and enables it. Returns notes for the admin.
pub async fn enable(options: &Options, ctx: WriteContext, setup: &Setup) -> Result<Vec<String>, OperationError> {
    let notes = setup.apply(options, &ctx).await?;
    let by = ctx.author();
    write(options, ctx, "enabling Funnel", Command::EditFunnel { edit: FunnelEdit::Enable { by } }).await?;
    Ok(notes)
}

pub async fn disable(options: &Options, ctx: WriteContext) -> Result<(), OperationError> {
    write(options, ctx, "disabling Funnel", Command::EditFunnel { edit: FunnelEdit::Disable }).await.map(drop)
}

/// Top-level domains for private networks, in which public CAs don't issue certificates.
const PRIVATE_DOMAINS: [&str; 7] = ["arpa", "corp", "home", "internal", "lan", "local", "localhost"];

pub fn is_public(domain: &str) -> bool {
    domain.rsplit_once('.').is_some_and(|(_, top_level)| !PRIVATE_DOMAINS.contains(&top_level))
}
