//! A server's responses, and the errors of requests.

use bytes::Bytes;
use http::{HeaderMap, StatusCode};
use quorumscale_api::types::{Problem, ProblemDetail};
use quorumscale_util::request_id::TraceId;
use rustls_pki_types::InvalidDnsNameError;
use serde::Deserialize;
use std::io;
use std::path::PathBuf;

/// A server's response.
pub(super) struct Response {
    pub status: StatusCode,
    pub headers: HeaderMap,
    pub body: Bytes,
}

/// Why a server returned no usable response.
#[derive(Debug, thiserror::Error)]
pub(in crate::cli) enum RequestError {
    #[error(
        "permission denied on the {program} socket {path:?}: run this command as root or as a member of the group \
         that owns the socket"
    )]
    SocketDenied { program: String, path: String },
    #[error(
        "cannot connect to the socket {path:?}: {error}. Check that \"{program} serve\" is running with the same \
         unix_socket"
    )]
    SocketUnreachable { program: String, path: String, error: io::Error },
    #[error(
        "no server is set up on this machine. Run \"sudo {0} setup\" to create one, or reach an existing one with -c FILE or --server URL"
    )]
    NotSetUp(String),
    #[error("cannot connect to {authority}: {error}")]
    Connect { authority: String, error: io::Error },
    /// Existing scripts for Headscale may still use this port.
    #[error(
        "cannot connect to {authority}: {error}. Port 50443 is Headscale's gRPC port; use the server's URL instead, \
         such as https://{}",
        authority.trim_end_matches(":50443")
    )]
    GrpcPort { authority: String, error: io::Error },
    #[error("invalid server name {host:?}: {error}")]
    InvalidServerName { host: String, error: InvalidDnsNameError },
    #[error("cannot read SSL_CERT_FILE {}: {error}", path.display())]
    Roots { path: PathBuf, error: io::Error },
    #[error("TLS handshake with {authority} failed: {error}")]
    Tls { authority: String, error: io::Error },
    #[error(transparent)]
    InvalidRequest(http::Error),
    #[error("{}", with_cause(.0))]
    Http(hyper::Error),
    #[error("cannot read the response: {0}")]
    Body(Box<dyn std::error::Error + Send + Sync>),
    #[error("cannot read the response: {}", with_cause(.0))]
    StreamedBody(hyper::Error),
    #[error("the server did not respond in time (see cli.timeout)")]
    Timeout,
    /// The server or its gateway responded that it cannot serve the request now.
    #[error(transparent)]
    Unavailable(ErrorResponse),
}

/// An error response from the API.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub(in crate::cli) struct ErrorResponse {
    message: String,
    pub(in crate::cli) status: StatusCode,
    /// Only set for server-side failures (5xx), whose cause is in the replicas' logs.
    pub(in crate::cli) request_id: Option<TraceId>,
}

impl RequestError {
    /// Returns true if a lost quorum can cause this failure.
    pub(in crate::cli) fn may_be_lost_quorum(&self) -> bool {
        match self {
            Self::Unavailable(response) => response.status == StatusCode::SERVICE_UNAVAILABLE,
            Self::Timeout => true,
            _ => false,
        }
    }

    /// Returns the ID under which the replicas logged this failure.
    pub(in crate::cli) fn request_id(&self) -> Option<TraceId> {
        match self {
            Self::Unavailable(response) => response.request_id,
            _ => None,
        }
    }
}

impl ErrorResponse {
    pub(super) fn new(response: &Response) -> Self {
        let request_id = response.status.is_server_error().then(|| request_id(response)).flatten();
        Self { message: message(response), status: response.status, request_id }
    }
}

fn message(response: &Response) -> String {
    let problem: Problem = serde_json::from_slice(&response.body).unwrap_or_default();
    let texts = [&problem.detail, &problem.title, &problem.message];
    let mut text = match texts.into_iter().find(|text| !text.is_empty()) {
        Some(text) => text.clone(),
        None => {
            let reason = response.status.canonical_reason().unwrap_or("unknown status");
            format!("{} {reason}", response.status.as_u16())
        }
    };
    for ProblemDetail { message, .. } in &problem.errors {
        // Both Headscale and this server can repeat a message within an error response.
        if !message.is_empty() && text != *message && !text.ends_with(&format!(": {message}")) {
            text = format!("{text}: {message}");
        }
    }
    text
}

/// Returns the ID that a replica assigned. A proxy may set `X-Request-Id` to an ID of its own, which
/// is not in the replicas' logs, so the body takes precedence and other formats are ignored.
fn request_id(response: &Response) -> Option<TraceId> {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Body {
        request_id: String,
    }
    let parse =
        |text: &str| TraceId::from_wire(u64::from_str_radix(text, 16).ok()?).filter(|id| id.to_string() == text);
    let in_body = serde_json::from_slice(&response.body).ok().and_then(|body: Body| parse(&body.request_id));
    in_body.or_else(|| parse(response.headers.get("x-request-id")?.to_str().ok()?))
}

fn with_cause(error: &hyper::Error) -> String {
    let cause = std::error::Error::source(error).map(|cause| format!(": {cause}")).unwrap_or_default();
    format!("{error}{cause}")
}
