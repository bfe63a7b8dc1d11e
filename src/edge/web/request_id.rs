//! Gives each request an ID and a tracing span.

use axum::extract::Request;
use axum::http::{HeaderName, HeaderValue};
use axum::middleware::Next;
use axum::response::Response;
use futures::FutureExt;
use quorumscale_util::request_id::TraceId;
use tracing::Instrument;

const HEADER: HeaderName = HeaderName::from_static("x-request-id");

/// Middleware that runs the rest of the request in [`traced`].
pub async fn assign(request: Request, next: Next) -> Response {
    traced(next.run(request)).await
}

/// Runs `handler` under a new request ID, which appears in its log lines and in the `X-Request-Id` response header.
///
/// An ID that the client sends is not used, because it would let anyone plant another request's ID in the log.
pub fn traced(handler: impl Future<Output = Response>) -> impl Future<Output = Response> {
    let id = TraceId::random();
    // At this level the span stays enabled when `log.level` is `warn` or `error`.
    let span = tracing::error_span!("request", request_id = %id);
    id.scope(handler).instrument(span).map(move |mut response| {
        let value = HeaderValue::try_from(id.to_string()).expect("hexadecimal digits are valid in a header");
        response.headers_mut().insert(HEADER, value);
        response
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::http::StatusCode;

    async fn failed_request() -> (String, String) {
        let response = traced(async { crate::error_page(StatusCode::SERVICE_UNAVAILABLE, "") }).await;
        let id = response.headers()[HEADER].to_str().unwrap().to_owned();
        let page = axum::body::to_bytes(response.into_body(), usize::MAX).await.unwrap();
        (id, String::from_utf8(page.into()).unwrap())
    }

    #[tokio::test]
    async fn error_page_shows_the_request_id() {
        let (id, page) = failed_request().await;
        assert_eq!(id.len(), 16);
        assert!(page.contains(&format!("Request ID: {id}")), "{page}");
        assert_ne!(failed_request().await.0, id);
    }
}
