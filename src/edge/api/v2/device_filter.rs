//! The query of `GET /tailnet/{tailnet}/devices`, in which each `field=value` pair is an exact filter.

use super::device::Device;
use crate::openapi::{Describe, Draft};
use crate::rest::problem::ApiError;
use crate::rest::request::invalid_param;
use crate::rest::schema;
use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::LazyLock;

/// The fields that can be filtered by, and whether each is a boolean. The others are strings or lists of strings.
static FIELDS: LazyLock<BTreeMap<String, bool>> = LazyLock::new(|| {
    let device = schema::of::<Device>();
    let fields = device["properties"].as_object().into_iter().flatten();
    let types = fields.map(|(name, field)| (name, schema::type_of(field)));
    types.filter(|(_, kind)| *kind != "object").map(|(name, kind)| (name.clone(), kind == "boolean")).collect()
});

/// The values that a device must have, by field.
pub struct DeviceFilter(Vec<(String, Value)>);

impl DeviceFilter {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns true if all filters match. A list matches if it contains the value.
    pub fn matches(&self, device: &Device) -> bool {
        let device = json!(device);
        self.0.iter().all(|(name, wanted)| match &device[name] {
            Value::Array(items) => items.contains(wanted),
            value => value == wanted,
        })
    }
}

impl<S: Send + Sync> FromRequestParts<S> for DeviceFilter {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _state: &S) -> Result<Self, ApiError> {
        let mut filters = Vec::new();
        for (name, text) in form_urlencoded::parse(parts.uri.query().unwrap_or_default().as_bytes()) {
            let value = match FIELDS.get(&*name) {
                Some(true) => Value::Bool(text.parse().map_err(|_| invalid_param(&name, "true or false", &text))?),
                Some(false) => Value::String(text.into_owned()),
                // Another extractor reads it. `guard` has rejected the unknown ones.
                None => continue,
            };
            filters.push((name.into_owned(), value));
        }
        filters.sort_by_cached_key(|(name, value)| (name.clone(), value.to_string()));
        filters.dedup();
        Ok(Self(filters))
    }
}

impl Describe for DeviceFilter {
    fn describe(draft: &mut Draft) {
        draft.parameters.extend(FIELDS.iter().map(|(name, is_boolean)| {
            json!({
                "name": name,
                "in": "query",
                "description": format!("Returns only devices whose `{name}` has all of these values."),
                "schema": {"type": "array", "items": {"type": if *is_boolean { "boolean" } else { "string" }}},
            })
        }));
    }
}
