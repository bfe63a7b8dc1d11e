//! The reusable auth key that a node joined with, with which a thief could join again.

use crate::cli::context::Context;
use quorumscale_api::types::{Node, PreAuthKey};

fn of(node: &Node) -> Option<&PreAuthKey> {
    node.pre_auth_key.as_ref().filter(|key| {
        let end = key.expiration.as_deref().and_then(|time| time.parse::<jiff::Timestamp>().ok());
        key.reusable && end.is_none_or(|end| jiff::Timestamp::now() < end)
    })
}

/// Explains the effect of a revoked approval on the key.
pub(super) fn explain_revocation(context: &mut Context<'_>, node: &Node) {
    if let Some(PreAuthKey { id, .. }) = of(node) {
        context.eprintln(&format!("Until then, new nodes that join with auth key {id} need approval."));
    }
}
