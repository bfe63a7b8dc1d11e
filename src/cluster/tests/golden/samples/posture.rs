//! Commands for custom posture attributes.

use super::BEGIN;
use quorumscale_state::{Command, NodeId, PostureEdit, PostureSetting, PostureValue};
use quorumscale_tailcfg::NodeKey;
use std::time::Duration;

/// Returns edits of the node that `retried_login` registers.
pub(super) fn commands() -> Vec<Command> {
    let (node, node_key, policy_version) = (NodeId(4), NodeKey([92; 32]), 4);
    let set = |value, expiry| Some(PostureSetting { value, expiry });
    let by_admin = vec![
        ("custom:oncall", set(PostureValue::Bool(true), Some(BEGIN + Duration::from_secs(86_400)))),
        ("custom:score", set(PostureValue::Number(-7), None)),
        ("custom:unused", None),
    ];
    let by_node = vec![("custom:build", set(PostureValue::Text("1.2.3".into()), None))];
    let edits = [(by_admin, "INC-7", None), (by_node, "", Some(node_key))].map(|(update, comment, by_node)| {
        let update = update.into_iter().map(|(name, setting)| (name.parse().unwrap(), setting)).collect();
        PostureEdit { nodes: [(node, update)].into(), comment: comment.into(), by_node, policy_version }
    });
    edits.map(|edit| Command::EditPostureAttributes { edit }).into()
}
