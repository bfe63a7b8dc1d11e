//! The OpenAPI 3.1 document, generated from the operations' paths, handler signatures, and request and response types.
//!
//! | Path | Contents |
//! |---|---|
//! | `/api/v1/openapi.json`, `/api/v1/openapi.yaml` | the document |
//! | `/api/v1/docs` | the document as an HTML page |
//! | `/swagger`, `/swagger/v1/openapiv2.json` | redirects from the paths that Headscale 0.29 used |
//!
//! These paths require no authentication.

mod describe;
mod document;
mod page;

pub use describe::{Describe, Draft};

use crate::ROOT;
use crate::rest::operation::Operation;
use axum::Router;
use axum::http::header::CONTENT_TYPE;
use axum::response::Redirect;
use axum::routing::get;
use serde_json::Value;
use std::sync::LazyLock;

/// Returns the OpenAPI document for the operations.
pub fn document(operations: &[Operation]) -> Value {
    document::write(operations)
}

/// Returns the routes that serve the document in each format.
pub fn router() -> Router {
    static DOCUMENT: LazyLock<Value> = LazyLock::new(|| document(&crate::operations()));
    static JSON: LazyLock<String> = LazyLock::new(|| DOCUMENT.to_string());
    static YAML: LazyLock<String> = LazyLock::new(|| serde_saphyr::to_string(&*DOCUMENT).unwrap_or_default());
    let at = |path: &str| format!("{ROOT}/{path}");
    Router::new()
        .route(&at("openapi.json"), get(async || ([(CONTENT_TYPE, "application/json")], JSON.as_str())))
        .route(&at("openapi.yaml"), get(async || ([(CONTENT_TYPE, "application/yaml")], YAML.as_str())))
        .route(&at("docs"), get(async || page::page(&DOCUMENT)))
        .route("/swagger", get(async || Redirect::permanent("/api/v1/docs")))
        .route("/swagger/v1/openapiv2.json", get(async || Redirect::permanent("/api/v1/openapi.json")))
}
