//! The request log.

use super::ClientIp;
use axum::body::HttpBody;
use axum::extract::Request;
use axum::middleware::Next;
use axum::response::Response;
use std::time::Instant;

/// Middleware that logs each request's method, path and client, and the response's status, size and time to headers.
/// Query strings and keys are not logged.
pub async fn requests(request: Request, next: Next) -> Response {
    // Replicas probe each other every two seconds. Anyone can send the header, so it only hides these public paths.
    let is_probe = request.headers().get("user-agent").is_some_and(|agent| agent == "quorumscale-probe");
    if is_probe && matches!(request.uri().path(), "/key" | "/ts2021" | "/derp" | "/derp/probe") {
        return next.run(request).await;
    }
    let started = Instant::now();
    let method = request.method().clone();
    let path = redacted(request.uri().path());
    let version = request.version();
    let client = request.extensions().get::<ClientIp>().map(|client| client.0.to_string()).unwrap_or_default();
    let response = next.run(request).await;
    // The size of a streaming body is not known yet.
    let bytes = response.body().size_hint().exact();
    tracing::info!(
        %method,
        path,
        proto = ?version,
        remote = client,
        status = response.status().as_u16(),
        bytes,
        elapsed = ?started.elapsed(),
        "http request"
    );
    response
}

/// Returns `path` with the secret part of every key and auth ID masked.
fn redacted(path: &str) -> String {
    let segments: Vec<String> = path.split('/').map(redacted_segment).collect();
    segments.join("/")
}

fn redacted_segment(segment: &str) -> String {
    match segment.split_once("hskey-").and_then(|(_, rest)| rest.split_once('-')) {
        Some((kind, _)) => format!("hskey-{kind}-***"),
        None => segment.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::redacted;

    #[test]
    fn keys_in_paths_are_redacted() {
        assert_eq!(redacted("/register/hskey-authreq-0123456789abcdef01234567"), "/register/hskey-authreq-***");
        assert_eq!(redacted("/api/v1/apikey/hskey-api-0123-4567"), "/api/v1/apikey/hskey-api-***");
        assert_eq!(redacted("/api/v1/node/7/tags"), "/api/v1/node/7/tags");
    }
}
