//! Changes custom posture attributes.

use crate::error::OperationError;
use crate::{Options, formats};
use quorumscale_cluster::WriteContext;
use quorumscale_policy::{PUBLIC_ADDRESS, reported_attributes};
use quorumscale_state::{
    Command, NodeId, PostureEdit, PostureName, PostureSetting, PostureUpdate, PostureValue, State as View, Time,
};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::Arc;

pub const ACTION: &str = "changing posture attributes";

/// The maximum length of a comment in characters, which matches Tailscale's limit.
const MAX_COMMENT: usize = 200;

/// Checks changes against the policy, and applies all of them or none.
pub async fn change(
    options: &Options,
    ctx: WriteContext,
    nodes: BTreeMap<NodeId, PostureUpdate>,
    comment: String,
) -> Result<(), OperationError> {
    if comment.chars().count() > MAX_COMMENT || comment.contains(char::is_control) {
        let reason = format!("the comment must be a single line of at most {MAX_COMMENT} characters");
        return Err(OperationError::bad_request(ACTION).because(reason));
    }
    let decide = |view: &Arc<View>| -> Result<Command, OperationError> {
        let policy = options.policies.in_force(view);
        for (id, update) in &nodes {
            if view.node(*id).is_none() {
                return Err(OperationError::not_found(ACTION).because(format!("node not found: no node has ID {id}")));
            }
            policy.check_attribute_update(update).map_err(|error| OperationError::conflict(ACTION).because(error))?;
        }
        let (nodes, comment, policy_version) = (nodes.clone(), comment.clone(), view.policy_version());
        Ok(Command::EditPostureAttributes { edit: PostureEdit { nodes, comment, by_node: None, policy_version } })
    };
    options.cluster.write_optimistic(&ctx, decide).await?.map_err(|error| OperationError::write(ACTION, error))?;
    Ok(())
}

/// Deletes an attribute. A missing one is an error, so that a misspelled name does not look like a revocation.
pub async fn delete_existing(
    options: &Options,
    ctx: WriteContext,
    id: NodeId,
    name: PostureName,
) -> Result<(), OperationError> {
    let view = options.cluster.linearizable().await?;
    let is_retry = ctx.idempotency_key.as_ref().is_some_and(|key| view.remembered_outcome(key).is_some());
    if view.node(id).is_some() && view.posture_attribute(id, name.as_str()).is_none() && !is_retry {
        let reason = format!("node {id} has no attribute {name}: see \"quorumscale nodes attributes list -i {id}\"");
        return Err(OperationError::not_found(ACTION).because(reason));
    }
    change(options, ctx, [(id, [(name, None)].into())].into(), String::new()).await
}

/// A node's posture attributes, sorted by name.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct NodeAttributes {
    pub attributes: Vec<NodeAttribute>,
}

/// A posture attribute.
#[derive(Clone, Debug, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct NodeAttribute {
    pub comment: String,
    /// When the attribute is deleted, or `null` if it does not expire.
    pub expiry: Option<String>,
    /// Whether postures ignore the attribute, because the node set it and the policy no longer allows that.
    pub ignored: bool,
    pub name: String,
    /// Whether the value comes from the node itself, as all `node:` attributes do.
    pub set_by_node: bool,
    /// When a custom attribute last changed.
    pub updated_at: Option<String>,
    /// A string, an integer or a Boolean.
    pub value: Value,
}

impl NodeAttributes {
    /// Returns the attributes of a node, or 404 if it does not exist.
    pub fn of(options: &Options, view: &View, id: NodeId) -> Result<Self, OperationError> {
        let node = view.node(id).ok_or_else(|| OperationError::not_found("node not found"))?;
        let policy = options.policies.in_force(view);
        let custom = view.posture_attributes(id).map(|(name, attribute)| NodeAttribute {
            comment: attribute.comment.clone(),
            expiry: attribute.expiry.map(|time| time.to_string()),
            ignored: !policy.trusts_attribute(name, attribute),
            name: name.to_string(),
            set_by_node: attribute.set_by_node,
            updated_at: Some(attribute.updated.to_string()),
            value: attribute.value.clone().into(),
        });
        let address = view.public_address(id).filter(|_| policy.tests_public_address());
        let address = address.map(|address| (PUBLIC_ADDRESS.to_owned(), address.to_string().into()));
        let reported = address.into_iter().chain(reported_attributes(node)).map(|(name, value)| NodeAttribute {
            comment: String::new(),
            expiry: None,
            ignored: false,
            set_by_node: name != PUBLIC_ADDRESS,
            name,
            updated_at: None,
            value,
        });
        Ok(Self { attributes: custom.chain(reported).collect() })
    }
}

/// Parses the name of a custom attribute.
pub fn name(text: &str) -> Result<PostureName, OperationError> {
    text.parse::<PostureName>().map_err(|error| OperationError::bad_request(ACTION).because(error))
}

/// Combines a value with its expiry. Tailscale's Go client sends Go's zero time for an attribute that does not expire.
pub fn setting(value: PostureValue, expiry: Option<jiff::Timestamp>) -> PostureSetting {
    let expiry = expiry.filter(|time| formats::ZERO_TIME.parse::<jiff::Timestamp>().ok() != Some(*time));
    PostureSetting { value, expiry: expiry.map(Time::from_jiff) }
}
