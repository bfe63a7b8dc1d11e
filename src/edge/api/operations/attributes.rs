//! Changes custom posture attributes.

use crate::Options;
use crate::rest::problem::ApiError;
use crate::rest::request::WriteContext;
use quorumscale_state::{Command, NodeId, PostureEdit, PostureName, PostureUpdate, State as View};
use std::collections::BTreeMap;
use std::sync::Arc;

pub const ACTION: &str = "changing posture attributes";

/// The maximum length of a comment in characters, which matches Tailscale's limit.
const MAX_COMMENT: usize = 200;

/// Checks changes against the policy, and applies all of them or none.
pub(crate) async fn change(
    options: &Options,
    ctx: WriteContext,
    nodes: BTreeMap<NodeId, PostureUpdate>,
    comment: String,
) -> Result<(), ApiError> {
    if comment.chars().count() > MAX_COMMENT || comment.contains(char::is_control) {
        let reason = format!("the comment must be a single line of at most {MAX_COMMENT} characters");
        return Err(ApiError::bad_request(ACTION).because(reason));
    }
    let decide = |view: &Arc<View>| -> Result<Command, ApiError> {
        let policy = options.policies.in_force(view);
        for (id, update) in &nodes {
            if view.node(*id).is_none() {
                return Err(ApiError::not_found(ACTION).because(format!("node not found: no node has ID {id}")));
            }
            policy.check_attribute_update(update).map_err(|error| ApiError::conflict(ACTION).because(error))?;
        }
        let (nodes, comment, policy_version) = (nodes.clone(), comment.clone(), view.policy_version());
        Ok(Command::EditPostureAttributes { edit: PostureEdit { nodes, comment, by_node: None, policy_version } })
    };
    options.cluster.write_optimistic(&ctx.0, decide).await?.map_err(|error| ApiError::write(ACTION, error))?;
    Ok(())
}

/// Deletes an attribute. A missing one is an error, so that a misspelled name does not look like a revocation.
pub(crate) async fn delete_existing(
    options: &Options,
    ctx: WriteContext,
    id: NodeId,
    name: PostureName,
) -> Result<(), ApiError> {
    let view = options.cluster.linearizable().await?;
    let is_retry = ctx.0.idempotency_key.as_ref().is_some_and(|key| view.remembered_outcome(key).is_some());
    if view.node(id).is_some() && view.posture_attribute(id, name.as_str()).is_none() && !is_retry {
        let reason = format!("node {id} has no attribute {name}: see \"quorumscale nodes attributes list -i {id}\"");
        return Err(ApiError::not_found(ACTION).because(reason));
    }
    change(options, ctx, [(id, [(name, None)].into())].into(), String::new()).await
}
