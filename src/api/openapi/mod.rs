//! The API's description, OpenAPI 3.1, made from the operations themselves: their paths,
//! their functions' signatures, and the schemas derived from their request and response types.
//!
//! | Path | What |
//! |---|---|
//! | `/api/v1/openapi.json`, `/api/v1/openapi.yaml` | the description |
//! | `/api/v1/docs` | the same as a page |
//! | `/swagger`, `/swagger/v1/openapiv2.json` | where Headscale 0.29 had them; they lead to the others |
//!
//! Nobody needs a key for these.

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

/// The description of these operations.
pub fn document(operations: &[Operation]) -> Value {
    document::write(operations)
}

/// Serves it, in all forms.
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
