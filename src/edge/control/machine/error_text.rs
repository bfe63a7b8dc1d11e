//! Keeps error responses to one bounded line. They can quote the request, and clients log them.

use axum::body::{Body, to_bytes};
use axum::response::Response;
use http::header;
use quorumscale_tailcfg::one_line;

/// The maximum length of an error in bytes.
pub(super) const MAX_ERROR: usize = 1024;

/// Middleware that escapes and shortens the body of an error response.
pub(super) async fn bound(response: Response) -> Response {
    if response.status().is_success() {
        return response;
    }
    let (mut head, body) = response.into_parts();
    // Error bodies are already in memory.
    let body = to_bytes(body, usize::MAX).await.unwrap_or_default();
    let text = String::from_utf8_lossy(&body);
    let (line, end) = text.strip_suffix('\n').map_or((&*text, ""), |line| (line, "\n"));
    head.headers.remove(header::CONTENT_LENGTH);
    Response::from_parts(head, Body::from(one_line(line, MAX_ERROR) + end))
}
