//! The favicon, which is the console's logo: a Q with two thirds of its ring, a quorum, highlighted.

use axum::http::header;
use axum::response::IntoResponse;

const SVG: &str = include_str!("../console/assets/logo.svg");

/// Serves `GET /favicon.ico`.
pub async fn icon() -> impl IntoResponse {
    ([(header::CONTENT_TYPE, "image/svg+xml"), (header::CACHE_CONTROL, "public, max-age=86400")], SVG)
}
