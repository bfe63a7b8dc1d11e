//! The operations on posture attributes.

use crate::rest::body::Body;
use crate::rest::json::Json;
use crate::rest::operation::Operation;
use crate::rest::request::ReadState;
use crate::rest::schema;
use crate::rest::shared::SetAttribute;
use crate::{Options, types};
use axum::extract::{Path, State};
use quorumscale_admin::attributes::{self, NodeAttributes, change};
use quorumscale_admin::error::OperationError;
use quorumscale_admin::formats::{self, read_id};
use quorumscale_cluster::WriteContext;
use quorumscale_state::{NodeId, PostureSetting, PostureUpdate, PostureValue};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The maximum number of attributes that one request can set or delete. The request is a single log entry.
const MAX_CHANGES: usize = 5000;

/// Returns the operations on posture attributes.
pub fn operations() -> Vec<Operation> {
    const ONE: &str = "/device/{id}/attributes/{attributeKey}";
    vec![
        Operation::get(
            "/device/{id}/attributes",
            "getDevicePostureAttributes",
            "Lists a device's posture attributes",
            list,
        ),
        Operation::get(
            "/tailnet/{tailnet}/posture/integrations",
            "getPostureIntegrations",
            "Lists posture integrations",
            integrations,
        )
        .description("The list is always empty. To use an inventory's data in postures, set custom attributes."),
        Operation::post(ONE, "setCustomDevicePostureAttributes", "Sets a custom posture attribute", set)
            .audits(&["node.attributes"])
            .description("Replaces the attribute's value, expiry and comment."),
        Operation::delete(ONE, "deleteCustomDevicePostureAttributes", "Deletes a custom posture attribute", delete)
            .audits(&["node.attributes"])
            .description("Succeeds even if the device does not have the attribute."),
        Operation::patch(
            "/tailnet/{tailnet}/device-attributes",
            "batchUpdateCustomDevicePostureAttributes",
            "Changes custom posture attributes of several devices",
            update_many,
        )
        .audits(&["node.attributes"])
        .description("Applies all changes or none. `null` deletes an attribute, and unlisted attributes are kept."),
    ]
}

#[derive(Default, JsonSchema, Serialize)]
struct DevicePostureAttributes {
    /// The values that postures test, including the `node:` attributes that the client reports.
    attributes: BTreeMap<String, Value>,
    /// The expiry times of the attributes that have one.
    expiries: BTreeMap<String, String>,
}

impl From<NodeAttributes> for DevicePostureAttributes {
    fn from(all: NodeAttributes) -> Self {
        let mut result = Self::default();
        for attribute in all.attributes.into_iter().filter(|attribute| !attribute.ignored) {
            result.expiries.extend(attribute.expiry.map(|expiry| (attribute.name.clone(), expiry)));
            result.attributes.insert(attribute.name, attribute.value);
        }
        result
    }
}

#[derive(Default, JsonSchema, Serialize)]
struct PostureIntegrations {
    integrations: Vec<types::Empty>,
}

async fn integrations(_: ReadState) -> Json<PostureIntegrations> {
    Json(PostureIntegrations::default())
}

async fn list(
    State(options): State<Arc<Options>>,
    Path(id): Path<String>,
    ReadState(view): ReadState,
) -> Result<Json<DevicePostureAttributes>, OperationError> {
    let id = device_id(&id)?;
    let mut all = DevicePostureAttributes::from(NodeAttributes::of(&options, &view, id)?);
    if let Some(address) = quorumscale_operations::public_address::of(&options.cluster, id).await {
        all.attributes.entry(quorumscale_policy::PUBLIC_ADDRESS.into()).or_insert(address.to_string().into());
    }
    Ok(Json(all))
}

async fn set(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path((id, key)): Path<(String, String)>,
    Body(SetAttribute { value, expiry, comment }): Body<SetAttribute>,
) -> Result<Json<DevicePostureAttributes>, OperationError> {
    let id = device_id(&id)?;
    let update = [(attributes::name(&key)?, Some(attributes::setting(value, expiry)))].into();
    change(&options, ctx, [(id, update)].into(), comment).await?;
    Ok(Json(NodeAttributes::of(&options, &options.cluster.view(), id)?.into()))
}

async fn delete(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Path((id, key)): Path<(String, String)>,
) -> Result<Json<types::Empty>, OperationError> {
    let nodes = [(device_id(&id)?, [(attributes::name(&key)?, None)].into())].into();
    change(&options, ctx, nodes, String::new()).await?;
    Ok(Json(types::Empty {}))
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
struct Batch {
    /// The changes, by device ID and attribute name.
    #[schemars(schema_with = "changes_schema")]
    nodes: BTreeMap<String, BTreeMap<String, Value>>,
    /// The reason for the changes, which is also added to the audit log.
    #[schemars(with = "formats::AttributeComment")]
    comment: String,
}

fn changes_schema(_: &mut SchemaGenerator) -> Schema {
    let value = schema::of::<formats::AttributeValue>();
    json_schema!({
        "type": "object",
        "additionalProperties": {
            "type": "object",
            "propertyNames": schema::of::<formats::AttributeName>(),
            "additionalProperties": {"anyOf": [
                {
                    "type": "object",
                    "properties": {"value": value, "expiry": {"type": ["string", "null"], "format": "date-time"}},
                    "required": ["value"],
                    "additionalProperties": false,
                },
                value,
                {"type": "null"},
            ]},
        },
    })
}

/// The long form of a value in a [`Batch`].
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct BatchEntry {
    value: PostureValue,
    expiry: Option<jiff::Timestamp>,
}

async fn update_many(
    State(options): State<Arc<Options>>,
    ctx: WriteContext,
    Body(batch): Body<Batch>,
) -> Result<Json<types::Empty>, OperationError> {
    let count: usize = batch.nodes.values().map(|changes| changes.len().max(1)).sum();
    if count > MAX_CHANGES {
        let text = format!("the request has {count} changes, but the limit is {MAX_CHANGES}: send several requests");
        return Err(OperationError::bad_request(text));
    }
    let mut nodes = BTreeMap::new();
    for (id, changes) in batch.nodes {
        let mut update = PostureUpdate::new();
        for (key, change) in changes {
            let name = attributes::name(&key)?;
            let invalid = |error| OperationError::invalid().because(format!("{name} of device {id:?}: {error}"));
            let setting = read_change(change).map_err(invalid)?;
            update.insert(name, setting);
        }
        if nodes.insert(device_id(&id)?, update).is_some() {
            return Err(OperationError::bad_request(format!("device {id:?} is listed twice: merge its changes")));
        }
    }
    change(&options, ctx, nodes, batch.comment).await?;
    Ok(Json(types::Empty {}))
}

/// Parses `null`, a plain value, or an object with a value and an expiry.
fn read_change(change: Value) -> Result<Option<PostureSetting>, serde_json::Error> {
    let BatchEntry { value, expiry } = match change {
        Value::Null => return Ok(None),
        Value::Object(_) => serde_json::from_value(change)?,
        _ => BatchEntry { value: serde_json::from_value(change)?, expiry: None },
    };
    Ok(Some(attributes::setting(value, expiry)))
}

fn device_id(text: &str) -> Result<NodeId, OperationError> {
    read_id(text)
        .map_err(|_| OperationError::not_found("device not found").because(format!("no device has the ID {text:?}")))
}
