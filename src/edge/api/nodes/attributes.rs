//! Posture attributes of nodes.

use crate::nodes::node_id;
use crate::operations::attributes::{self, ACTION};
use crate::rest::body::Body;
use crate::rest::formats;
use crate::rest::operation::Operation;
use crate::rest::problem::ApiError;
use crate::rest::request::{ReadState, WriteContext};
use crate::{Options, types};
use axum::Json;
use axum::extract::{Path, State};
use quorumscale_policy::{PUBLIC_ADDRESS, reported_attributes};
use quorumscale_state::{NodeId, PostureName, PostureSetting, PostureValue, State as View, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::sync::Arc;

/// Returns the operations on posture attributes.
pub fn operations() -> Vec<Operation> {
    const ONE: &str = "/node/{nodeId}/attributes/{attributeKey}";
    vec![
        Operation::get("/node/{nodeId}/attributes", "listNodeAttributes", "Lists a node's posture attributes", list),
        Operation::put(ONE, "setNodeAttribute", "Sets a custom posture attribute", set)
            .audits(&["node.attributes"])
            .description("Replaces the attribute's value, expiry and comment."),
        Operation::delete(ONE, "deleteNodeAttribute", "Deletes a custom posture attribute", delete)
            .audits(&["node.attributes"]),
    ]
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

/// A custom attribute's new value.
#[derive(Deserialize, JsonSchema)]
pub struct SetAttribute {
    /// A string, an integer or a Boolean.
    #[schemars(with = "formats::AttributeValue")]
    pub value: PostureValue,
    /// When the attribute is deleted. Without an expiry, it is kept indefinitely.
    #[serde(default)]
    #[schemars(with = "formats::Time")]
    pub expiry: Option<jiff::Timestamp>,
    /// The reason for the change, which is also added to the audit log.
    #[serde(default)]
    #[schemars(with = "formats::AttributeComment")]
    pub comment: String,
}

impl NodeAttributes {
    /// Returns the attributes of a node, or 404 if it does not exist.
    pub(crate) fn of(options: &Options, view: &View, id: NodeId) -> Result<Self, ApiError> {
        let node = view.node(id).ok_or_else(|| ApiError::not_found("node not found"))?;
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

async fn list(
    State(options): State<Arc<Options>>,
    Path(node): Path<String>,
    ReadState(view): ReadState,
) -> Result<Json<NodeAttributes>, ApiError> {
    NodeAttributes::of(&options, &view, node_id(&node)?).map(Json)
}

async fn set(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path((node, key)): Path<(String, String)>,
    Body(SetAttribute { value, expiry, comment }): Body<SetAttribute>,
) -> Result<Json<NodeAttributes>, ApiError> {
    let id = node_id(&node)?;
    let update = [(name(&key)?, Some(setting(value, expiry)))].into();
    attributes::change(&options, ctx, [(id, update)].into(), comment).await?;
    NodeAttributes::of(&options, &options.cluster.view(), id).map(Json)
}

async fn delete(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path((node, key)): Path<(String, String)>,
) -> Result<Json<types::Empty>, ApiError> {
    attributes::delete_existing(&options, ctx, node_id(&node)?, name(&key)?).await?;
    Ok(Json(types::Empty {}))
}

/// Parses the name of a custom attribute.
pub fn name(text: &str) -> Result<PostureName, ApiError> {
    text.parse::<PostureName>().map_err(|error| ApiError::bad_request(ACTION).because(error))
}

/// Combines a value with its expiry. Tailscale's Go client sends Go's zero time for an attribute that does not expire.
pub fn setting(value: PostureValue, expiry: Option<jiff::Timestamp>) -> PostureSetting {
    let expiry = expiry.filter(|time| types::ZERO_TIME.parse::<jiff::Timestamp>().ok() != Some(*time));
    PostureSetting { value, expiry: expiry.map(Time::from_jiff) }
}
