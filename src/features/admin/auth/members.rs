//! Restricts members to their own resources.

use crate::error::OperationError;
use quorumscale_state::lookup::UserReference;
use quorumscale_state::{State, UserId};

/// Rejects a request that names a user other than the member. Names are not unique, so the name is not looked up.
pub fn require_self(view: &State, member: UserId, named: &str) -> Result<UserId, OperationError> {
    if named.is_empty() || view.user(member).is_some_and(|user| UserReference::parse(named).matches(user)) {
        return Ok(member);
    }
    Err(OperationError::forbidden("members cannot act for another user: omit the user, or ask an admin"))
}

/// Returns the error for a member's attempt to create a tagged node. The member would not own such a node.
pub fn tags_refused() -> OperationError {
    OperationError::forbidden("members cannot add tagged nodes: remove the tags, or ask an admin")
}
