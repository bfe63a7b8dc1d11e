//! Gives or withdraws an admin's consent to enabling tailnet lock.

use crate::error::OperationError;
use crate::{Options, write};
use quorumscale_cluster::WriteContext;
use quorumscale_state::{Command, LockEdit, Node, NodeId, State as View};

/// Allows `node`, or else any node, to enable the lock.
pub async fn allow_init(options: &Options, ctx: WriteContext, node: Option<NodeId>) -> Result<(), OperationError> {
    const ACTION: &str = "allowing initialization";
    let command = Command::EditLock { edit: LockEdit::AllowInit { node, by: ctx.author() } };
    options.cluster.submit(ctx, command).await.map_err(|error| match node {
        Some(id) => OperationError::write_node(ACTION, id, error),
        None => OperationError::write(ACTION, error),
    })?;
    Ok(())
}

pub async fn revoke_init(options: &Options, ctx: WriteContext) -> Result<(), OperationError> {
    write(options, ctx, "withdrawing consent", Command::EditLock { edit: LockEdit::RevokeInit }).await.map(drop)
}

/// Returns the reason that a node is locked out.
pub fn lock_error(view: &View, node: &Node) -> Option<String> {
    view.is_locked_out(node.id).then(|| match view.node_signature(node.id) {
        Some(signature) => format!("the node key was signed by {}, which is no longer trusted", signature.signer()),
        None => "the node key is not signed".into(),
    })
}
