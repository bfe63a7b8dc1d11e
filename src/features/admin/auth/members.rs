//! Restricts members to their own resources.

use crate::error::OperationError;
use quorumscale_state::{State, User, UserId};
use std::sync::Arc;

/// Rejects a request that names a user other than the member. Names are not unique, so the name is not looked up.
pub fn require_self(view: &State, member: UserId, named: &str) -> Result<UserId, OperationError> {
    let is_self =
        |user: &Arc<User>| named == user.name || named == member.to_string() || named.eq_ignore_ascii_case(&user.email);
    if named.is_empty() || view.user(member).is_some_and(is_self) {
        return Ok(member);
    }
    Err(OperationError::forbidden("members cannot act for another user: omit the user, or ask an admin"))
}

/// Returns the error for a member's attempt to create a tagged node. The member would not own such a node.
pub fn tags_refused() -> OperationError {
    OperationError::forbidden("members cannot add tagged nodes: remove the tags, or ask an admin")
}
