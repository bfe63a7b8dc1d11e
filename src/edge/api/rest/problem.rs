//! API errors, and the mapping from rejected commands to HTTP statuses.

use super::error_text::{scrub, scrub_value};
use crate::types::{Problem, ProblemDetail};
use axum::extract::Request;
use axum::http::{HeaderValue, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use quorumscale_cluster::{MembershipError, Unavailable, WriteError};
use quorumscale_state::{NodeId, Refused, ServiceConflict, tagged_devices};
use quorumscale_util::request_id::TraceId;
use schemars::JsonSchema;
use serde::Serialize;
use std::fmt::Display;

/// How long a client should wait after a 503, which is roughly the duration of an election.
const RETRY_AFTER_SECONDS: u64 = 2;

/// The maximum number of causes in one error. The rest are counted.
const MAX_CAUSES: usize = 25;
/// The maximum size of a rejected value that an error returns, in bytes of JSON.
const MAX_VALUE: usize = 256;

/// An error that converts to an HTTP response. Its texts are short and free of secrets.
#[derive(Debug)]
pub struct ApiError {
    status: StatusCode,
    /// The action that failed, or the complete message if there are no causes.
    detail: String,
    causes: Vec<ProblemDetail>,
    /// The number of causes beyond the limit.
    omitted: usize,
    /// The value of the `Retry-After` header, in seconds.
    retry_after: Option<u64>,
}

impl ApiError {
    /// Creates an error without a cause.
    pub fn new(status: StatusCode, detail: impl Into<String>) -> Self {
        let retry_after = (status == StatusCode::SERVICE_UNAVAILABLE).then_some(RETRY_AFTER_SECONDS);
        Self { status, detail: scrub(&detail.into()), causes: Vec::new(), omitted: 0, retry_after }
    }

    /// Creates a 400 error.
    pub fn bad_request(detail: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, detail)
    }

    /// Creates a 403 error.
    pub fn forbidden(detail: impl Into<String>) -> Self {
        Self::new(StatusCode::FORBIDDEN, detail)
    }

    /// Creates a 404 error.
    pub fn not_found(detail: impl Into<String>) -> Self {
        Self::new(StatusCode::NOT_FOUND, detail)
    }

    /// Creates a 409 error, for a well-formed request that conflicts with the current state.
    pub fn conflict(detail: impl Into<String>) -> Self {
        Self::new(StatusCode::CONFLICT, detail)
    }

    /// Creates a 422 error. The caller adds the invalid fields as causes.
    pub fn invalid() -> Self {
        Self::new(StatusCode::UNPROCESSABLE_ENTITY, "validation failed")
    }

    /// Creates a 429 error for a request that can be retried after `wait`.
    pub fn too_many_requests(limit: &str, wait: std::time::Duration) -> Self {
        let seconds = wait.as_secs() + 1;
        let error = Self::new(StatusCode::TOO_MANY_REQUESTS, format!("{limit}: try again in {seconds} seconds"));
        Self { retry_after: Some(seconds), ..error }
    }

    /// Adds a cause, which appears in `errors` as it does in Headscale.
    pub fn because(self, cause: impl Display) -> Self {
        self.at("", cause.to_string(), serde_json::Value::Null)
    }

    /// Adds a cause that refers to a specific field of the request.
    pub fn at(mut self, location: impl Into<String>, message: impl Into<String>, value: serde_json::Value) -> Self {
        if self.causes.len() >= MAX_CAUSES {
            self.omitted += 1;
            if let Some(last) = self.causes.last_mut() {
                *last = ProblemDetail { message: format!("and {} more", self.omitted + 1), ..ProblemDetail::default() };
            }
            return self;
        }
        let location = location.into();
        let value =
            if value.to_string().len() <= MAX_VALUE { scrub_value(&location, value) } else { serde_json::Value::Null };
        self.causes.push(ProblemDetail { message: scrub(&message.into()), location: scrub(&location), value });
        self
    }

    /// Converts a rejected command to an error about `action`, with a status based on Headscale's mapping.
    pub fn refused(action: &str, refused: &Refused) -> Self {
        match refused {
            // Headscale reports these without the action.
            Refused::UserExists | Refused::NoTags => Self::new(status_of(refused), refused.to_string()),
            // Strip the principal that was appended to the stored key, because the caller did not send it.
            Refused::IdempotencyKeyReused(stored) => {
                let key = stored.split(' ').next().unwrap_or_default();
                Self::conflict(action).because(Refused::IdempotencyKeyReused(key.into()))
            }
            _ => Self::new(status_of(refused), action).because(refused),
        }
    }

    /// Converts a failed write to an error about `action`.
    pub fn write(action: &str, error: WriteError) -> Self {
        match error {
            WriteError::Refused(refused) => Self::refused(action, &refused),
            WriteError::Unavailable(unavailable) => unavailable.into(),
        }
    }

    /// Works like [`ApiError::write`], but includes the ID of a missing node.
    pub fn write_node(action: &str, id: NodeId, error: WriteError) -> Self {
        match error {
            WriteError::Refused(Refused::NodeNotFound) => {
                Self::not_found(action).because(format!("node not found: no node has ID {id}"))
            }
            other => Self::write(action, other),
        }
    }

    /// Returns the HTTP status.
    pub fn status(&self) -> StatusCode {
        self.status
    }

    /// Returns the response body.
    fn problem(&self) -> Problem {
        let message = self.to_string();
        Problem {
            title: self.status.canonical_reason().unwrap_or("Error").into(),
            status: self.status.as_u16(),
            detail: self.detail.clone(),
            errors: self.causes.clone(),
            code: grpc_code(self.status),
            message,
        }
    }
}

/// Formats the action and its causes on one line.
impl Display for ApiError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.detail)?;
        let mut causes = self.causes.iter().filter(|cause| cause.message != self.detail);
        causes.try_for_each(|cause| write!(f, ": {}", cause.message))
    }
}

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

impl From<Unavailable> for ApiError {
    fn from(error: Unavailable) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, error.to_string())
    }
}

impl From<MembershipError> for ApiError {
    fn from(error: MembershipError) -> Self {
        match error {
            MembershipError::Unavailable(unavailable) => unavailable.into(),
            MembershipError::Refused(reason) => Self::conflict(reason),
        }
    }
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
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let body = ProblemResponse { problem: self.problem(), request_id: TraceId::current().map(|id| id.to_string()) };
        let mut response = (self.status, axum::Json(body)).into_response();
        let headers = response.headers_mut();
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(PROBLEM));
        if let Some(seconds) = self.retry_after {
            headers.insert(header::RETRY_AFTER, HeaderValue::from(seconds));
        }
        if self.status == StatusCode::UNAUTHORIZED {
            headers.insert(header::WWW_AUTHENTICATE, HeaderValue::from_static("Bearer realm=\"quorumscale\""));
        }
        response
    }
}

/// Maps a refusal to a status, following Headscale's `errors.go` and adding the cluster's own errors.
fn status_of(refused: &Refused) -> StatusCode {
    match refused {
        // The name is well-formed but reserved.
        Refused::InvalidUserName { name, .. } if *name == tagged_devices().name => StatusCode::CONFLICT,
        Refused::UserNotFound
        | Refused::AuthKeyNotFound
        | Refused::ApiKeyNotFound
        | Refused::OauthClientNotFound
        | Refused::ConsoleSessionNotFound
        | Refused::NodeNotFound
        | Refused::NodeKeyUnknown
        | Refused::LoginNotFound
        | Refused::SshCheckNotFound
        | Refused::Missing(_)
        | Refused::InvitationNotFound => StatusCode::NOT_FOUND,
        Refused::SignInLinkInvalid | Refused::CredentialRevoked => StatusCode::UNAUTHORIZED,
        Refused::InvalidUserName { .. }
        | Refused::InvalidName(_)
        | Refused::NoTags
        | Refused::AuthKeyInvalid
        | Refused::AuthKeyExpired
        | Refused::AuthKeyRevoked
        | Refused::AuthKeyUsed
        | Refused::ExtendingKey
        | Refused::MachineMismatch => StatusCode::BAD_REQUEST,
        // Headscale returns 400 for the first three.
        Refused::UserNotEmpty
        | Refused::NameTaken(_)
        | Refused::TagsNotPermitted(_)
        | Refused::UserExists
        | Refused::NodeKeyInUse
        | Refused::NodeKeyOfOtherOwner
        | Refused::KeyPrefixTaken
        | Refused::IdempotencyKeyReused(_)
        | Refused::AmbiguousOwnership
        | Refused::LoginDecided
        | Refused::SshCheckDecided
        | Refused::Stale
        | Refused::Bootstrapped
        | Refused::Conflict(_)
        | Refused::Lock(_)
        | Refused::ImportInvalid(_)
        | Refused::ImportNeedsEmpty { .. }
        | Refused::ImportedBefore { .. }
        | Refused::InvitationExpired(_)
        | Refused::InvitationSpent { .. }
        | Refused::TooManyInvitations(_) => StatusCode::CONFLICT,
        Refused::Service(conflict) => service_status(conflict),
        Refused::TooManyLogins(_) | Refused::TooManySshChecks(_) => StatusCode::TOO_MANY_REQUESTS,
        refused if refused.is_temporary() => StatusCode::SERVICE_UNAVAILABLE,
        _ => StatusCode::INTERNAL_SERVER_ERROR,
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

/// Logs an outcome that the command should never produce, and returns a 500 error. This indicates a bug.
pub fn unexpected(action: &str, done: &quorumscale_state::Done) -> ApiError {
    tracing::error!(action, ?done, "command returned an unexpected result");
    ApiError::new(StatusCode::INTERNAL_SERVER_ERROR, action).because("internal error; see the server log for details")
}

/// Returns the status for a rejected change of a service.
fn service_status(conflict: &ServiceConflict) -> StatusCode {
    match conflict {
        ServiceConflict::NotFound(_) => StatusCode::NOT_FOUND,
        ServiceConflict::Invalid(_) | ServiceConflict::SameFamily(..) => StatusCode::BAD_REQUEST,
        _ => StatusCode::CONFLICT,
    }
}
