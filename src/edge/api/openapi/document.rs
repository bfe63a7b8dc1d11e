//! Assembles the OpenAPI document.

use super::Version;
use super::describe::{Draft, in_url};
use crate::rest::bounds::IN_PATH;
use crate::rest::operation::Operation;
use crate::rest::problem::ProblemResponse;
use crate::rest::schema;
use axum::http::StatusCode;
use quorumscale_admin::formats;
use quorumscale_state::Role;
use schemars::generate::SchemaSettings;
use schemars::transform::RecursiveTransform;
use schemars::{Schema, SchemaGenerator};
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;

/// Builds the OpenAPI 3.1 document of a version.
pub fn write(version: &Version) -> Value {
    let has_numeric_ids = version.has_numeric_ids;
    let mut schemas = SchemaSettings::draft2020_12()
        .for_serialize()
        .with(|settings| settings.definitions_path = "/components/schemas".into())
        .with_transform(RecursiveTransform(move |schema: &mut Schema| normalize_schema(schema, has_numeric_ids)))
        .into_generator();
    let problem = schemas.subschema_for::<ProblemResponse>().to_value();
    let mut bodies = Map::new();
    let mut paths = Map::new();
    for operation in (version.operations)().iter() {
        let described = describe(version, operation, &problem, &mut schemas, &mut bodies);
        let path = paths.entry(format!("{}{}", version.root, operation.path)).or_insert_with(|| json!({}));
        path[operation.method.as_str().to_lowercase()] = described;
    }
    let mut components = schemas.take_definitions(true);
    components.extend(bodies);
    json!({
        "openapi": "3.1.0",
        "info": {"title": version.title, "version": env!("CARGO_PKG_VERSION"), "description": version.description},
        "security": [{"bearer": []}],
        "paths": paths,
        "components": {
            "schemas": components,
            "securitySchemes": {
                "bearer": {
                    "type": "http",
                    "scheme": "bearer",
                    "description": "An API key. Create one with \"quorumscale apikeys create\".",
                },
            },
        },
    })
}

fn describe(
    version: &Version,
    operation: &Operation,
    problem: &Value,
    schemas: &mut SchemaGenerator,
    bodies: &mut Map<String, Value>,
) -> Value {
    let mut draft = Draft {
        schemas,
        parameters: path_parameters(operation.path),
        body: None,
        body_is_required: false,
        response: ("", Value::Null),
        status: 200,
        // Any operation can fail on authentication, rate limiting or a lost quorum.
        errors: BTreeSet::from([401, 429, 503]),
    };
    draft.errors.extend(version.common_errors);
    if operation.permissions.iter().all(|permission| permission.least_role() > Role::Auditor) {
        draft.errors.insert(403);
    }
    (operation.describe)(&mut draft);
    draft.errors.extend(operation.errors);
    draft.parameters.iter_mut().map(|parameter| &mut parameter["schema"]).for_each(crate::rest::bounds::declare);
    let (media, schema) = draft.response;
    let mut content = json!({media: {"schema": schema}});
    // A client can request HuJSON as strict JSON.
    if media == "application/hujson" {
        content["application/json"] = json!({"schema": schema});
    }
    let mut responses = Map::new();
    responses.insert(draft.status.to_string(), json!({"description": "Success", "content": content}));
    for status in draft.errors {
        let title = StatusCode::from_u16(status).ok().and_then(|status| status.canonical_reason()).unwrap_or("Error");
        let content = json!({"application/problem+json": {"schema": problem}});
        responses.insert(status.to_string(), json!({"description": title, "content": content}));
    }
    // The HTTP server refuses these before they reach the API, so they have no body.
    for status in [StatusCode::URI_TOO_LONG, StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE] {
        responses.insert(status.as_str().into(), json!({"description": status.canonical_reason()}));
    }
    let mut described = json!({
        "operationId": operation.id,
        "summary": operation.summary,
        "tags": [tag(operation.path)],
        "parameters": draft.parameters,
        "responses": responses,
    });
    if !operation.description.is_empty() {
        described["description"] = operation.description.into();
    }
    if !operation.audit.actions().is_empty() {
        described["x-audit-actions"] = operation.audit.actions().into();
    }
    if let Some(body) = draft.body {
        let mut name = operation.id.to_owned();
        name[..1].make_ascii_uppercase();
        name += "RequestBody";
        let schema = json!({"$ref": format!("#/components/schemas/{name}")});
        bodies.insert(name, body);
        described["requestBody"] =
            json!({"required": draft.body_is_required, "content": {"application/json": {"schema": schema}}});
    }
    described
}

/// Returns the OpenAPI tag of a path, using Headscale's names in `/api/v1`.
fn tag(path: &str) -> &'static str {
    match path.trim_start_matches("/tailnet/{tailnet}").split('/').nth(1).unwrap_or_default() {
        "user" | "users" => "Users",
        "device" | "devices" | "device-attributes" => "Devices",
        "keys" => "Keys",
        "services" | "vip-services" => "Services",
        "webhooks" => "Webhooks",
        "dns" if path.starts_with("/tailnet") => "DNS",
        "settings" if path.starts_with("/tailnet") => "Settings",
        "preauthkey" => "PreAuthKeys",
        "apikey" => "ApiKeys",
        "node" | "debug" => "Nodes",
        "auth" => "Auth",
        "policy" | "acl" => "Policy",
        "health" => "Health",
        "audit" | "logging" => "Audit",
        _ => "Cluster",
    }
}

/// Returns the parameters of a path template. A parameter is text unless it is listed, so that a new one is never
/// documented as stricter than it is.
fn path_parameters(path: &str) -> Vec<Value> {
    let names = path.split('/').filter_map(|part| part.strip_prefix('{')?.strip_suffix('}'));
    let has_textual_id = ["/keys/{id}", "/sessions/{id}", "/webhooks/{id}"].iter().any(|part| path.contains(part));
    let schema = |name: &str| match name {
        "newName" if path.starts_with("/node") => schema::of::<formats::NodeName>(),
        "newName" => schema::of::<formats::UserName>(),
        "attributeKey" => schema::of::<formats::AttributeName>(),
        "service" => schema::of::<formats::ServiceNameOrLabel>(),
        "serviceName" => schema::of::<formats::ServiceName>(),
        "authId" => schema::of::<formats::AuthId>(),
        "tailnet" | "organization" => json!({"type": "string", "minLength": 1, "examples": ["-"]}),
        "id" if !has_textual_id => schema::of::<formats::Id>(),
        "nodeId" | "oldId" | "version" => schema::of::<formats::Id>(),
        _ => json!({"type": "string", "minLength": 1}),
    };
    let bounded = |mut schema: Value| {
        if schema["type"] == "string" && schema["maxLength"].as_u64().is_none_or(|limit| limit > IN_PATH) {
            schema["maxLength"] = IN_PATH.into();
        }
        schema
    };
    names
        .map(|name| json!({"name": name, "in": "path", "required": true, "schema": bounded(in_url(&schema(name)))}))
        .collect()
}

/// Infers formats from property names: `createdAt` is a timestamp, and `id` is a 64-bit integer. Also removes defaults,
/// which exist for our CLI and are not part of the API contract.
fn normalize_schema(schema: &mut Schema, has_numeric_ids: bool) {
    schema.remove("default");
    let Some(Value::Object(properties)) = schema.get_mut("properties") else { return };
    for (name, schema) in properties.iter_mut().filter(|(_, schema)| allows_string(schema)) {
        let is_time = name.ends_with("At") || ["time", "expiration", "expiry", "lastSeen"].contains(&name.as_str());
        if is_time {
            schema["format"] = "date-time".into();
        } else if name == "id" && has_numeric_ids {
            schema["format"] = "uint64".into();
        }
    }
}

fn allows_string(schema: &Value) -> bool {
    match &schema["type"] {
        Value::Array(kinds) => kinds.contains(&"string".into()),
        kind => kind == "string",
    }
}
