//! Parses query parameters.

use super::request::{Params, RFC_3339, invalid_param};
use super::schema;
use crate::rest::problem::ApiError;
use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use quorumscale_admin::error::OperationError;
use schemars::JsonSchema;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

/// Extracts the query parameters that `T` declares and ignores others, as Headscale does.
///
/// An empty string or ID is the same as an absent one. If a parameter is repeated, the last value applies.
pub struct Query<T>(pub T);

/// Filters a list by owner.
#[derive(Default, Deserialize, JsonSchema)]
#[serde(default)]
pub struct UserParam {
    /// Returns only resources that belong to the user with this ID, name or email address.
    pub user: String,
}

/// Extracts parameters that older clients send, and omits them from the OpenAPI document.
pub struct LegacyParams<T>(pub T);

impl<T: FromRequestParts<S>, S: Send + Sync> FromRequestParts<S> for LegacyParams<T> {
    type Rejection = T::Rejection;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, T::Rejection> {
        T::from_request_parts(parts, state).await.map(Self)
    }
}

impl<T: DeserializeOwned + JsonSchema, S: Send + Sync> FromRequestParts<S> for Query<T> {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _state: &S) -> Result<Self, ApiError> {
        Ok(Self(super::body::typed(declared(parts, schema::parameters::<T>())?)?))
    }
}

fn declared(parts: &Parts, parameters: Vec<(String, Value)>) -> Result<Value, OperationError> {
    let params = Params::of(parts)?;
    let mut known = Map::new();
    for (name, schema) in parameters {
        let value = match (params.text(&name), schema["examples"][0].as_str()) {
            (None, _) => continue,
            _ if schema::type_of(&schema) == "boolean" => params.flag(&name)?.into(),
            (Some(""), _) if schema["format"] == "date-time" => {
                return Err(invalid_param(&name, RFC_3339, ""));
            }
            (Some(""), Some(example)) => {
                return Err(invalid_param(&name, &format!("a string such as {example}"), ""));
            }
            (Some(text), _) => text.into(),
        };
        known.insert(name, super::body::clamped_time(&schema, &value).unwrap_or(value));
    }
    Ok(known.into())
}

/// The maximum length of the `q` parameter, which is that of a user name.
pub const MAX_SEARCH: usize = 254;

/// Validates the `q` parameter and returns it in lowercase.
pub fn search_text(text: &str) -> Result<String, OperationError> {
    if text.chars().count() > MAX_SEARCH {
        return Err(invalid_param("q", &format!("at most {MAX_SEARCH} characters"), text));
    }
    Ok(text.trim().to_lowercase())
}

/// Parses the `limit` parameter. The largest page amounts to a few hundred kilobytes.
pub fn page_size(text: &str) -> Result<usize, OperationError> {
    match text.parse() {
        Ok(limit @ 1..=1000) => Ok(limit),
        _ if text.is_empty() => Ok(100),
        _ => Err(invalid_param("limit", "a number from 1 to 1000", text)),
    }
}
