//! HTML error pages.

use super::page::Page;
use axum::http::{Method, StatusCode};
use axum::response::{IntoResponse, Response};
use quorumscale_util::request_id::TraceId;

/// Returns an error page for `status`. If `reason` is not empty, it should explain what went wrong and what to do.
pub fn error_page(status: StatusCode, reason: &str) -> Response {
    let page = page(status, reason);
    match TraceId::current() {
        Some(id) => page.note(&format!("Request ID: {id}")).into_response(),
        None => page.into_response(),
    }
}

/// Returns an error page that the caller can extend.
pub fn page(status: StatusCode, reason: &str) -> Page {
    let heading = status.canonical_reason().unwrap_or("Error");
    let summary = match status.as_u16() {
        401 | 403 => "You are not authorized to view this page.",
        410 => "This link is no longer valid.",
        404 => "This page does not exist.",
        400..=499 => "This request could not be processed.",
        503 => "The server is temporarily unavailable.",
        _ => "Something went wrong on the server.",
    };
    let page = Page::new("Error", heading).status(status).text(summary);
    if reason.is_empty() { page } else { page.text(reason) }
}

/// Responds to requests that match no route.
pub async fn not_found(method: Method) -> Response {
    if matches!(method, Method::GET | Method::HEAD) {
        error_page(StatusCode::NOT_FOUND, "")
    } else {
        (StatusCode::NOT_FOUND, "404 page not found\n").into_response()
    }
}
