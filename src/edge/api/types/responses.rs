//! The responses that all topics share.

use quorumscale_admin::error::ProblemDetail;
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

/// An empty response: `{}`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, JsonSchema, Serialize, Deserialize)]
pub struct Empty {}
