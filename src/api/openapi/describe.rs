//! What the parts of an operation's signature tell of it.

use crate::Options;
use crate::auth::CurrentSession;
use crate::auth::Principal;
use crate::rest::body::Body;
use crate::rest::problem::ApiError;
use crate::rest::query::{LegacyParams, Query};
use crate::rest::request::{AllowStale, MAX_IDEMPOTENCY_KEY, ReadState, RequestAuthor, WriteContext};
use crate::rest::schema::{MAX_ID_DIGITS, ObjectSchema, Property, PropertyType, TextFormat};
use axum::Json;
use axum::extract::{Extension, Path, Request, State};
use axum::response::Response;
use schemars::{JsonSchema, SchemaGenerator};
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A part of an operation's signature: what it reads of the request, or what it answers.
pub trait Describe {
    /// Adds what it knows.
    fn describe(draft: &mut Draft);
}

/// What is known of an operation so far.
pub struct Draft<'g> {
    pub schemas: &'g mut SchemaGenerator,
    pub parameters: Vec<Value>,
    pub body: Option<Value>,
    pub body_is_required: bool,
    /// The content of a good answer: its media type, and its schema.
    pub answer: (&'static str, Value),
    /// The statuses of errors that it may answer.
    pub errors: BTreeSet<u16>,
}

impl Describe for State<Arc<Options>> {
    fn describe(_: &mut Draft) {}
}

impl Describe for RequestAuthor {
    fn describe(_: &mut Draft) {}
}

/// A console session has its cookie, which the description of sign-in tells of.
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

/// [`ReadState`] has it, too.
impl Describe for AllowStale {
    fn describe(_: &mut Draft) {}
}

/// Of a body that is read by other means, as Tailscale's operations do, which are not described.
impl Describe for Request {
    fn describe(_: &mut Draft) {}
}

/// The path itself has the names.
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
            "description": "The same request with the same key within a day, through any replica, changes nothing \
                            and gets the first one's answer.",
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
            "description": "Answer from what this replica has. Unless this is true, the answer has everything that \
                            was acknowledged before, by any replica.",
            "schema": {"type": "boolean", "default": false},
        }));
    }
}

impl<T: ObjectSchema> Describe for Query<T> {
    fn describe(draft: &mut Draft) {
        draft.errors.extend([400, 404, 422]);
        for (name, kind, description) in T::PROPERTIES {
            let is_required = T::NEEDED.contains(name) || T::REQUIRED.contains(name);
            draft.parameters.push(json!({
                "name": name,
                "in": "query",
                "description": description,
                "required": is_required,
                "schema": if is_required { needed(in_text(*kind, true)) } else { in_text(*kind, false) },
            }));
        }
    }
}

impl<T: ObjectSchema> Describe for Body<T> {
    fn describe(draft: &mut Draft) {
        draft.errors.extend([400, 409, 413, 422]);
        draft.body = Some(object::<T>());
        draft.body_is_required = !T::MAY_BE_ABSENT;
    }
}

impl<T: JsonSchema> Describe for Json<T> {
    fn describe(draft: &mut Draft) {
        draft.answer = ("application/json", draft.schemas.subschema_for::<T>().to_value());
    }
}

/// A stream of bytes.
impl Describe for Response {
    fn describe(draft: &mut Draft) {
        draft.answer = ("application/octet-stream", json!({}));
    }
}

impl<T: Describe> Describe for Result<T, ApiError> {
    fn describe(draft: &mut Draft) {
        T::describe(draft);
    }
}

/// An id in a path or a query.
pub fn id_in_text(is_required: bool) -> Value {
    let fewest = u8::from(is_required);
    json!({"type": "string", "format": "uint64", "pattern": format!("^[0-9]{{{fewest},{MAX_ID_DIGITS}}}$")})
}

/// A text of this form.
pub fn formed(form: &TextFormat) -> Value {
    let mut schema = json!({"type": "string", "examples": [form.example]});
    if !form.pattern.is_empty() {
        schema["pattern"] = form.pattern.into();
    }
    if let Some(longest) = form.longest {
        schema["maxLength"] = longest.into();
    }
    if let Some(format) = form.format {
        schema["format"] = format.into();
    }
    schema
}

/// A value that is written as text anyway.
fn in_text(kind: PropertyType, is_required: bool) -> Value {
    match kind {
        PropertyType::Number => id_in_text(is_required),
        other => value(other, is_required),
    }
}

fn value(kind: PropertyType, is_required: bool) -> Value {
    match kind {
        PropertyType::Text => json!({"type": "string"}),
        PropertyType::Number => {
            let mut schema = id_in_text(is_required);
            schema["type"] = json!(["string", "integer"]);
            schema["minimum"] = 0.into();
            schema["maximum"] = (10_u64.pow(MAX_ID_DIGITS as u32) - 1).into();
            schema
        }
        PropertyType::Map => json!({"type": "object"}),
        PropertyType::Flag => json!({"type": "boolean"}),
        PropertyType::Time => json!({"type": "string", "format": "date-time"}),
        PropertyType::Formed(form) => formed(form),
        PropertyType::AllFormed(form) => json!({"type": "array", "items": formed(form)}),
        PropertyType::Objects(properties) => {
            let nullable = |&(name, kind, about): &Property| {
                (name, json!({"anyOf": [value(kind, false), {"type": "null"}], "description": about}))
            };
            let properties: Value = properties.iter().map(nullable).collect();
            json!({"type": "array", "items": {"type": "object", "properties": properties, "additionalProperties": false}})
        }
    }
}

fn object<T: ObjectSchema>() -> Value {
    let required: Vec<&str> = T::REQUIRED.iter().chain(T::NEEDED).copied().collect();
    let mut properties = Map::new();
    for (name, kind, description) in T::PROPERTIES {
        let mut schema = value(*kind, required.contains(name));
        schema["description"] = (*description).into();
        if T::NEEDED.contains(name) {
            schema = needed(schema);
        } else if !T::REQUIRED.contains(name) {
            schema["type"] = or_null(&schema["type"]);
        }
        properties.insert((*name).into(), schema);
    }
    let mut schema = json!({"type": "object", "properties": properties, "additionalProperties": false});
    if !required.is_empty() {
        schema["required"] = required.into();
    }
    if let (Some(schema), Value::Object(condition)) = (schema.as_object_mut(), T::condition()) {
        schema.extend(condition);
    }
    schema
}

/// An operation that cannot do without a value takes neither an empty one nor `false`.
fn needed(mut schema: Value) -> Value {
    let (keyword, least) = match schema["type"].as_str() {
        Some("array") => ("minItems", 1.into()),
        Some("boolean") => ("const", true.into()),
        _ => ("minLength", 1.into()),
    };
    schema[keyword] = least;
    schema
}

/// The type, or null, which is the same as absent.
fn or_null(kind: &Value) -> Value {
    let mut kinds = match kind {
        Value::Array(kinds) => kinds.clone(),
        one => vec![one.clone()],
    };
    kinds.push("null".into());
    kinds.into()
}
