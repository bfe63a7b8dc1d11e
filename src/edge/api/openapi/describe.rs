//! Derives an operation's OpenAPI description from its handler's signature.

use crate::Options;
use crate::auth::headers::CurrentSession;
use crate::rest::body::{Body, OptionalBody};
use crate::rest::json::Json;
use crate::rest::query::{LegacyParams, Query};
use crate::rest::request::{AllowStale, MAX_IDEMPOTENCY_KEY, ReadState};
use crate::rest::schema;
use axum::extract::{Extension, Path, Request, State};
use axum::response::Response;
use quorumscale_admin::auth::Principal;
use quorumscale_admin::error::OperationError;
use quorumscale_cluster::WriteContext;
use schemars::{JsonSchema, SchemaGenerator};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::Arc;

/// An extractor or response type that contributes to an operation's description.
pub trait Describe {
    /// Adds this type's parameters, schemas and errors to the draft.
    fn describe(draft: &mut Draft);
}

/// An operation's description while it is being built.
pub struct Draft<'g> {
    pub schemas: &'g mut SchemaGenerator,
    pub parameters: Vec<Value>,
    pub body: Option<Value>,
    pub body_is_required: bool,
    /// The media type and schema of a successful response.
    pub response: (&'static str, Value),
    /// The status of a successful response.
    pub status: u16,
    /// The error statuses that the operation can return.
    pub errors: BTreeSet<u16>,
}

impl Describe for State<Arc<Options>> {
    fn describe(_: &mut Draft) {}
}

/// Adds no parameter, because the session cookie is documented under sign-in.
impl Describe for Option<Extension<CurrentSession>> {
    fn describe(draft: &mut Draft) {
        draft.errors.insert(404);
    }
}

impl Describe for Principal {
    fn describe(_: &mut Draft) {}
}

impl<T> Describe for LegacyParams<T> {
    fn describe(_: &mut Draft) {}
}

/// Adds nothing, because [`ReadState`] documents the parameter.
impl Describe for AllowStale {
    fn describe(_: &mut Draft) {}
}

/// Adds nothing, because the handler reads the request itself.
impl Describe for Request {
    fn describe(_: &mut Draft) {}
}

/// Adds only errors. The parameter names come from the path template.
impl<T> Describe for Path<T> {
    fn describe(draft: &mut Draft) {
        draft.errors.extend([400, 404]);
    }
}

impl Describe for WriteContext {
    fn describe(draft: &mut Draft) {
        draft.errors.extend([400, 404, 409]);
        draft.parameters.push(json!({
            "name": "Idempotency-Key",
            "in": "header",
            "description": "Makes the request safe to retry. A retry with the same key within 24 hours, on any \
                            replica, changes nothing and returns the original response.",
            "schema": {"type": "string", "pattern": format!("^[!-~]{{1,{MAX_IDEMPOTENCY_KEY}}}$")},
        }));
    }
}

impl Describe for ReadState {
    fn describe(draft: &mut Draft) {
        draft.errors.extend([400, 404, 422]);
        draft.parameters.push(json!({
            "name": "stale",
            "in": "query",
            "description": "If true, reads from this replica's local state, which may be out of date. Otherwise, the \
                            response reflects every write that any replica has acknowledged.",
            "schema": {"type": "boolean", "default": false},
        }));
    }
}

impl<T: JsonSchema> Describe for Query<T> {
    fn describe(draft: &mut Draft) {
        draft.errors.extend([400, 404, 422]);
        draft.parameters.extend(schema::parameters::<T>().into_iter().map(|(name, schema)| {
            json!({
                "name": name,
                "in": "query",
                "description": schema["description"],
                "required": rejects_empty(&schema),
                "schema": in_url(&schema),
            })
        }));
    }
}

impl<T: JsonSchema, const LIMIT: usize> Describe for Body<T, LIMIT> {
    fn describe(draft: &mut Draft) {
        OptionalBody::<T>::describe(draft);
        draft.body_is_required = true;
    }
}

impl<T: JsonSchema> Describe for OptionalBody<T> {
    fn describe(draft: &mut Draft) {
        draft.errors.extend([400, 409, 413, 422]);
        draft.body = Some(in_body(&schema::of::<T>()));
    }
}

impl<T: JsonSchema> Describe for Json<T> {
    fn describe(draft: &mut Draft) {
        draft.response = ("application/json", draft.schemas.subschema_for::<T>().to_value());
    }
}

/// A stream of bytes.
impl Describe for Response {
    fn describe(draft: &mut Draft) {
        draft.response = ("application/octet-stream", json!({}));
    }
}

impl<T: Describe> Describe for Result<T, OperationError> {
    fn describe(draft: &mut Draft) {
        T::describe(draft);
    }
}

/// Returns the schema of a path or query parameter, which is never null or a JSON number.
pub fn in_url(schema: &Value) -> Value {
    let mut parameter = without(schema, &["default", "description", "minimum", "maximum"]);
    parameter["type"] = schema::type_of(schema).into();
    parameter
}

/// Adds the rules of [`Body`] to the schema of an object: it rejects unknown properties, and treats null as absent.
fn in_body(schema: &Value) -> Value {
    let mut object = without(schema, &["description"]);
    let mut required: Vec<&str> = schema::required(schema).collect();
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        let mut property = without(field, &["default"]);
        if rejects_empty(field) && !required.contains(&name.as_str()) {
            required.push(name);
        }
        let mut types = field["type"].as_array().cloned().unwrap_or_else(|| vec![field["type"].clone()]);
        if !required.contains(&name.as_str()) && !types.contains(&"null".into()) {
            types.push("null".into());
            property["type"] = types.into();
        }
        if schema::type_of(&field["items"]) == "object" {
            property["items"] = in_body(&field["items"]);
        }
        object["properties"][name] = property;
    }
    object["additionalProperties"] = false.into();
    if !required.is_empty() {
        object["required"] = required.into();
    }
    object
}

/// Returns true if a field's default value is invalid. Such a field is documented as required, but its handler
/// reports its absence, with the error that Headscale returns.
fn rejects_empty(schema: &Value) -> bool {
    ["minLength", "minItems", "const"].iter().any(|keyword| schema.get(keyword).is_some())
}

fn without(schema: &Value, keywords: &[&str]) -> Value {
    let kept = schema.as_object().into_iter().flatten().filter(|(keyword, _)| !keywords.contains(&keyword.as_str()));
    kept.map(|(keyword, value)| (keyword.clone(), value.clone())).collect()
}
