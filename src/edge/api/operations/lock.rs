//! Gives or withdraws an admin's consent to enabling tailnet lock.

use super::write;
use crate::Options;
use crate::rest::problem::ApiError;
use crate::rest::request::WriteContext;
use quorumscale_state::{Command, LockEdit, NodeId};

/// Allows `node`, or else any node, to enable the lock.
pub(crate) async fn allow_init(
    options: &Options,
    ctx: WriteContext,
    node: Option<NodeId>,
    by: String,
) -> Result<(), ApiError> {
    const ACTION: &str = "allowing initialization";
    let command = Command::EditLock { edit: LockEdit::AllowInit { node, by } };
    options.cluster.submit(ctx.0, command).await.map_err(|error| match node {
        Some(id) => ApiError::write_node(ACTION, id, error),
        None => ApiError::write(ACTION, error),
    })?;
    Ok(())
}

pub(crate) async fn revoke_init(options: &Options, ctx: WriteContext) -> Result<(), ApiError> {
    write(options, ctx, "withdrawing consent", Command::EditLock { edit: LockEdit::RevokeInit }).await.map(drop)
}
