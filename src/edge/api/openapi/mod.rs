//! The OpenAPI 3.1 documents, generated from the operations' paths, handler signatures, and request and response types.
//!
//! | Path | Contents |
//! |---|---|
//! | `/api/VERSION/openapi.json`, `/api/VERSION/openapi.yaml` | the document of `v1` or `v2` |
//! | `/api/VERSION/docs` | the document as an HTML page |
//! | `/swagger`, `/swagger/v1/openapiv2.json` | redirects from the paths that Headscale 0.29 used |
//!
//! These paths require no authentication.

mod describe;
mod document;
mod page;

pub use describe::{Describe, Draft};

use crate::rest::operation::Permitted;
use axum::Router;
use axum::http::header::CONTENT_TYPE;
use axum::response::Redirect;
use axum::routing::get;
use bytes::Bytes;
use serde_json::Value;
use std::sync::{Arc, OnceLock};

/// A version of the API.
pub struct Version {
    /// The base path of the operations.
    pub root: &'static str,
    pub title: &'static str,
    pub description: &'static str,
    pub operations: fn() -> Permitted,
    /// Whether every `id` is a 64-bit number.
    pub has_numeric_ids: bool,
    /// The error statuses that any operation can return, besides those of all versions.
    pub common_errors: &'static [u16],
    /// The cache of [`Version::document`].
    pub document: &'static OnceLock<Value>,
}

impl Version {
    /// Returns the OpenAPI document.
    pub fn document(&self) -> &'static Value {
        self.document.get_or_init(|| self.build_document())
    }

    /// Like [`Self::document`], but without caching it.
    pub(crate) fn build_document(&self) -> Value {
        document::write(self)
    }
}

/// Returns the routes that serve the documents in each format.
pub fn router() -> Router {
    let redirects = Router::new()
        .route("/swagger", get(async || Redirect::permanent("/api/v1/docs")))
        .route("/swagger/v1/openapiv2.json", get(async || Redirect::permanent("/api/v1/openapi.json")));
    crate::VERSIONS.into_iter().map(routes).fold(redirects, Router::merge)
}

fn routes(version: &'static Version) -> Router {
    let at = |path: &str| format!("{}/{path}", version.root);
    let encoded = |media: &'static str, encode: fn(&Value) -> String| {
        let text = Arc::new(OnceLock::new());
        get(move || {
            let body = text.get_or_init(|| Bytes::from(encode(version.document()))).clone();
            std::future::ready(([(CONTENT_TYPE, media)], body))
        })
    };
    Router::new()
        .route(&at("openapi.json"), encoded("application/json", Value::to_string))
        .route(
            &at("openapi.yaml"),
            encoded("application/yaml", |document| serde_saphyr::to_string(document).unwrap_or_default()),
        )
        .route(&at("docs"), get(async move || page::page(version)))
}
