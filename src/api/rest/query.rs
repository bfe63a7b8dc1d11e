//! Reads the parameters of a query.

use super::problem::ApiError;
use super::request::{Params, wrong};
use super::schema::{ObjectSchema, Property, PropertyType};
use axum::extract::FromRequestParts;
use axum::http::StatusCode;
use axum::http::request::Parts;
use serde::Deserialize;
use serde_json::{Map, Value};

/// The parameters that an operation knows; others are passed over, as Headscale does.
/// Texts and ids may be empty, which is the same as absent; of a repeated one the last counts.
pub struct Query<T>(pub T);

/// Lists of what users own can be of one user alone.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct UserParam {
    pub user: String,
}

impl ObjectSchema for UserParam {
    const PROPERTIES: &'static [Property] = &[("user", PropertyType::Text, "Only what belongs to this user.")];
}

/// What older programs send, and the API's description leaves out.
pub struct LegacyParams<T>(pub T);

impl<T: FromRequestParts<S>, S: Send + Sync> FromRequestParts<S> for LegacyParams<T> {
    type Rejection = T::Rejection;

    async fn from_request_parts(parts: &mut Parts, state: &S) -> Result<Self, T::Rejection> {
        T::from_request_parts(parts, state).await.map(Self)
    }
}

impl<T: ObjectSchema, S: Send + Sync> FromRequestParts<S> for Query<T> {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _state: &S) -> Result<Self, ApiError> {
        let params = Params::of(parts)?;
        let mut known = Map::new();
        for (name, kind, _) in T::PROPERTIES {
            let value = match (kind, params.text(name)) {
                (_, None) => continue,
                (PropertyType::Flag, _) => Value::Bool(params.flag(name)?),
                (PropertyType::Time, Some("")) => {
                    return Err(wrong(name, "a time as in RFC 3339 (2027-01-02T03:04:05Z)", ""));
                }
                (PropertyType::Formed(form), Some("")) => {
                    return Err(wrong(name, &format!("a text such as {}", form.example), ""));
                }
                (_, Some(text)) => text.into(),
            };
            known.insert((*name).into(), value);
        }
        let invalid = |error| ApiError::new(StatusCode::UNPROCESSABLE_ENTITY, "validation failed").because(error);
        serde_json::from_value(Value::Object(known)).map(Self).map_err(invalid)
    }
}
