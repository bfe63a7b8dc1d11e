//! Turns the errors of operations into HTTP responses.

use crate::rest::json::Json;
use crate::types::Problem;
use axum::extract::Request;
use axum::http::{HeaderValue, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use quorumscale_admin::error::{ErrorKind, OperationError, Reason};
use quorumscale_util::request_id::TraceId;
use schemars::JsonSchema;
use serde::Serialize;

/// Middleware that adapts error responses to specific clients.
///
/// - Clients that accept only `application/json` get that content type. Clients generated for Headscale 0.29 and
///   earlier cannot read any other.
/// - Headplane gets 400 for rejected tags, because it displays the reason only for that status (see its
///   `machine-actions.ts`).
pub(crate) async fn adapt_for_client(request: Request, next: Next) -> Response {
    let agent = request.headers().get(header::USER_AGENT);
    let needs_400 = agent.is_some_and(|agent| agent.as_bytes().starts_with(b"Headplane/"))
        && request.uri().path().ends_with("/tags");
    let accepted = request.headers().get_all(header::ACCEPT).iter().filter_map(|value| value.to_str().ok());
    let kinds: Vec<&str> = accepted.flat_map(|value| value.split(',')).map(media_type).collect();
    let only_json = kinds.contains(&JSON) && !kinds.iter().any(|kind| [PROBLEM, "application/*", "*/*"].contains(kind));
    let mut response = next.run(request).await;
    if needs_400 && response.status() == StatusCode::CONFLICT {
        *response.status_mut() = StatusCode::BAD_REQUEST;
    }
    let kind = response.headers_mut().get_mut(header::CONTENT_TYPE);
    if let Some(kind) = kind.filter(|kind| only_json && *kind == PROBLEM) {
        *kind = HeaderValue::from_static(JSON);
    }
    response
}

const JSON: &str = "application/json";

const PROBLEM: &str = "application/problem+json";

/// Strips the parameters from a media type.
fn media_type(text: &str) -> &str {
    text.split(';').next().unwrap_or_default().trim()
}

/// An RFC 9457 error (`application/problem+json`). Clients of Headscale 0.29 and earlier read `code` and `message`.
// This is a wrapper because adding a field to `Problem` would break code that constructs it.
#[derive(JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "Problem")]
pub struct ProblemResponse {
    #[serde(flatten)]
    problem: Problem,
    /// The ID of the request, as in the `X-Request-Id` response header. Search the replicas' logs for it.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "String")]
    request_id: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(with = "Reason")]
    reason: Option<Box<Reason>>,
}

/// An error as a response. Handlers return the inner type.
#[derive(Debug)]
pub struct ApiError(pub OperationError);

impl<E: Into<OperationError>> From<E> for ApiError {
    fn from(error: E) -> Self {
        Self(error.into())
    }
}

pub fn status(kind: ErrorKind) -> StatusCode {
    match kind {
        ErrorKind::InvalidInput => StatusCode::BAD_REQUEST,
        ErrorKind::InvalidFields => StatusCode::UNPROCESSABLE_ENTITY,
        ErrorKind::TooLarge => StatusCode::PAYLOAD_TOO_LARGE,
        ErrorKind::Unauthenticated => StatusCode::UNAUTHORIZED,
        ErrorKind::Forbidden => StatusCode::FORBIDDEN,
        ErrorKind::NotFound => StatusCode::NOT_FOUND,
        ErrorKind::NotApplicable => StatusCode::METHOD_NOT_ALLOWED,
        ErrorKind::NotImplemented => StatusCode::NOT_IMPLEMENTED,
        ErrorKind::Conflict => StatusCode::CONFLICT,
        ErrorKind::PreconditionFailed => StatusCode::PRECONDITION_FAILED,
        ErrorKind::RateLimited => StatusCode::TOO_MANY_REQUESTS,
        ErrorKind::Unavailable => StatusCode::SERVICE_UNAVAILABLE,
        ErrorKind::NodeFailed => StatusCode::FAILED_DEPENDENCY,
        ErrorKind::UpstreamFailed => StatusCode::BAD_GATEWAY,
        ErrorKind::UpstreamTimedOut => StatusCode::GATEWAY_TIMEOUT,
        ErrorKind::Internal => StatusCode::INTERNAL_SERVER_ERROR,
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let (status, message) = (status(self.0.kind()), self.0.to_string());
        let OperationError { detail, causes, retry_after, reason, .. } = self.0;
        let title = status.canonical_reason().unwrap_or("Error").into();
        let problem =
            Problem { title, status: status.as_u16(), detail, errors: causes, code: grpc_code(status), message };
        let body = ProblemResponse { problem, reason, request_id: TraceId::current().map(|id| id.to_string()) };
        let mut response = (status, Json(body)).into_response();
        let headers = response.headers_mut();
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(PROBLEM));
        if let Some(seconds) = retry_after {
            headers.insert(header::RETRY_AFTER, HeaderValue::from(seconds));
        }
        if status == StatusCode::UNAUTHORIZED {
            headers.insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer realm=\"quorumscale\""));
        }
        response
    }
}

/// Returns the gRPC code (`google.rpc.Code`) that Headscale 0.29 sends for a status.
fn grpc_code(status: StatusCode) -> u16 {
    match status.as_u16() {
        401 => 16,
        403 => 7,
        404 => 5,
        409 => 6,
        413 | 429 => 8,
        400..=499 => 3,
        501 => 12,
        503 => 14,
        _ => 13,
    }
}
