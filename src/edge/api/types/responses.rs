//! The responses that all topics share.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// An RFC 9457 error (`application/problem+json`). Clients of Headscale 0.29 and earlier read `code` and `message`.
#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct Problem {
    pub title: String,
    pub status: u16,
    pub detail: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub errors: Vec<ProblemDetail>,
    pub code: u16,
    pub message: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
#[serde(default)]
pub struct ProblemDetail {
    pub message: String,
    /// The location in the request, such as `body.name` or `query.limit`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub location: String,
    /// The invalid value.
    #[serde(skip_serializing_if = "serde_json::Value::is_null")]
    pub value: serde_json::Value,
}

/// An empty response: `{}`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Empty {}
