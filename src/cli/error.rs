//! The CLI's error type.

use super::client::{ErrorResponse, RequestError};
use quorumscale_util::request_id::TraceId;

/// The hint shown when a failed write may still have been applied.
const MAY_BE_DONE: &str = "it may still be done: look before you repeat it; \"cluster status\" says whether the \
                           cluster can write";

/// Why a command failed. The text is printed after `Error: `.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    /// A preformatted message.
    #[error("{0}")]
    Said(String),
    /// A server refused the request.
    #[error("unexpected response status: {0}")]
    Api(ErrorResponse),
    /// Like [`Error::Api`], without the prefix that Headscale's commands print.
    #[error(transparent)]
    Rejected(ErrorResponse),
    /// A server refused a request to Tailscale's API.
    #[error("api error ({status}): {response}")]
    Tailscale { status: u16, response: ErrorResponse },
    /// The only server could not be reached, or did not respond.
    #[error("{doing}: {method} \"{url}\": {why}{}", retry_hint("; ", *may_be_done))]
    Unreachable { doing: &'static str, method: &'static str, url: String, why: Box<RequestError>, may_be_done: bool },
    /// None of several servers responded. `failures` has the URL and the error of each.
    #[error("{doing}: no server answered:{}{}", list(failures), retry_hint("\n", *may_be_done))]
    AllUnreachable { doing: &'static str, failures: Vec<(String, RequestError)>, may_be_done: bool },
    /// The error has already been printed, so only the exit code needs to be set.
    #[error("")]
    Shown,
}

impl Error {
    /// Creates an error from a preformatted message.
    pub(super) fn said(text: impl Into<String>) -> Self {
        Self::Said(text.into())
    }

    /// Returns the ID under which the replicas logged a server-side failure. If several servers
    /// failed, returns the last ID.
    pub(super) fn request_id(&self) -> Option<TraceId> {
        match self {
            Self::Api(response) | Self::Rejected(response) | Self::Tailscale { response, .. } => response.request_id,
            Self::Unreachable { why, .. } => why.request_id(),
            Self::AllUnreachable { failures, .. } => failures.iter().rev().find_map(|(_, why)| why.request_id()),
            Self::Said(_) | Self::Shown => None,
        }
    }
}

fn list(failures: &[(String, RequestError)]) -> String {
    failures.iter().map(|(url, why)| format!("\n  {url}: {why}")).collect()
}

fn retry_hint(separator: &str, may_be_done: bool) -> String {
    if may_be_done { format!("{separator}{MAY_BE_DONE}") } else { String::new() }
}
