//! The parts of SCIM 2.0 (RFC 7643 and 7644) that don't depend on storage. Resources are JSON objects, and their
//! attribute names are case-insensitive.

#![forbid(unsafe_code)]

mod filter;
mod patch;
pub mod schema;

pub use filter::Filter;
pub use patch::patch;
use serde_json::{Map, Value, json};

/// An error response.
#[derive(Debug)]
pub struct Error {
    pub status: u16,
    pub scim_type: Option<&'static str>,
    pub detail: String,
}

impl Error {
    pub fn new(status: u16, detail: impl Into<String>) -> Self {
        Self { status, scim_type: (status == 409).then_some("uniqueness"), detail: detail.into() }
    }

    pub fn invalid(scim_type: &'static str, detail: impl Into<String>) -> Self {
        Self { status: 400, scim_type: Some(scim_type), detail: detail.into() }
    }

    pub fn to_json(&self) -> Value {
        let schemas = ["urn:ietf:params:scim:api:messages:2.0:Error"];
        let mut body = json!({"schemas": schemas, "status": self.status.to_string(), "detail": self.detail});
        if let Some(scim_type) = self.scim_type {
            body["scimType"] = scim_type.into();
        }
        body
    }
}

pub fn list_response(resources: Vec<Value>, start: usize, total: usize) -> Value {
    json!({
        "schemas": ["urn:ietf:params:scim:api:messages:2.0:ListResponse"],
        "totalResults": total, "startIndex": start, "itemsPerPage": resources.len(), "Resources": resources,
    })
}

/// Returns an attribute, or `null`.
pub fn get<'v>(object: &'v Value, name: &str) -> &'v Value {
    let mut fields = object.as_object().into_iter().flatten();
    fields.find(|(key, _)| key.eq_ignore_ascii_case(name)).map_or(&Value::Null, |(_, value)| value)
}

/// Returns the values of an attribute, whether or not it is multi-valued.
pub fn values(attribute: &Value) -> &[Value] {
    match attribute {
        Value::Array(items) => items,
        Value::Null => &[],
        single => std::slice::from_ref(single),
    }
}

/// Reads a boolean. Entra ID sends them as strings.
pub fn boolean(value: &Value) -> Option<bool> {
    value.as_bool().or_else(|| value.as_str()?.to_ascii_lowercase().parse().ok())
}

/// Applies `attributes` and `excludedAttributes`. A sub-attribute selects its whole parent.
pub fn project(resource: &mut Value, included: &[String], excluded: &[String]) {
    let is_included = |name: &str| included.iter().any(|path| filter::segments(path)[0].eq_ignore_ascii_case(name));
    let is_excluded =
        |name: &str| excluded.iter().any(|path| filter::segments(path).concat().eq_ignore_ascii_case(name));
    if let Some(map) = resource.as_object_mut() {
        map.retain(|name, _| {
            ["id", "schemas"].contains(&name.as_str())
                || ((included.is_empty() || is_included(name)) && !is_excluded(name))
        });
    }
}

/// Returns the spelling that an object uses for a name.
fn key(map: &Map<String, Value>, name: &str) -> String {
    map.keys().find(|key| key.eq_ignore_ascii_case(name)).map_or(name, String::as_str).into()
}
