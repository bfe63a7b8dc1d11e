//! The CLI's error type.

use super::client::error::{ErrorResponse, RequestError};
use http::StatusCode;
use quorumscale_util::request_id::TraceId;

/// The hint shown when a failed write may still have been applied.
const MAY_BE_APPLIED: &str = "The change may still be applied, so check before you retry. Run \"cluster status\" to \
                              see whether the cluster accepts writes.";

/// The hint shown when a read that supports `--stale` fails.
const STALE_HINT: &str = "If the cluster has no quorum, run this command on a replica with --stale to use its local \
                          data, which may be out of date.";

/// Why a command failed. The text is printed after `Error: `.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    /// A preformatted message.
    #[error("{0}")]
    Message(String),
    /// A server refused the request.
    #[error(transparent)]
    Api(ErrorResponse),
    /// A read failed, but might succeed with `--stale`.
    #[error("{0}\n{hint}", hint = STALE_HINT)]
    NeedsQuorum(Box<Error>),
    /// A server refused a request to Tailscale's API.
    #[error("api error ({status}): {response}")]
    Tailscale { status: u16, response: ErrorResponse },
    /// The only server could not be reached, or did not respond.
    #[error("{action}: {cause}{}", retry_hint(*may_be_applied))]
    Unreachable { action: &'static str, cause: Box<RequestError>, may_be_applied: bool },
    /// None of several servers responded. `failures` has the URL and the error of each.
    #[error("{action}: no server responded:{}{}", list(failures), retry_hint(*may_be_applied))]
    AllUnreachable { action: &'static str, failures: Vec<(String, RequestError)>, may_be_applied: bool },
    /// The error has already been printed, so only the exit code needs to be set.
    #[error("")]
    Shown,
    /// `apply --check` has printed a plan with changes.
    #[error("")]
    Drift,
}

impl Error {
    /// Creates an error from a preformatted message.
    pub(super) fn message(text: impl Into<String>) -> Self {
        Self::Message(text.into())
    }

    /// Returns the ID under which the replicas logged a server-side failure. If several servers
    /// failed, returns the last ID.
    pub(super) fn request_id(&self) -> Option<TraceId> {
        match self {
            Self::Api(response) | Self::Tailscale { response, .. } => response.request_id,
            Self::Unreachable { cause, .. } => cause.request_id(),
            Self::AllUnreachable { failures, .. } => failures.iter().rev().find_map(|(_, cause)| cause.request_id()),
            Self::NeedsQuorum(error) => error.request_id(),
            Self::Message(_) | Self::Shown | Self::Drift => None,
        }
    }

    /// Returns true if the server has no such resource.
    pub(super) fn is_not_found(&self) -> bool {
        matches!(self, Self::Api(response) if response.status == StatusCode::NOT_FOUND)
    }

    /// Adds a hint about `--stale` if a lost quorum can explain this error and the flag is not set yet.
    pub(super) fn suggest_stale(self, is_stale: bool) -> Self {
        let may_be_lost_quorum = match &self {
            Self::Api(response) => response.status == StatusCode::SERVICE_UNAVAILABLE,
            Self::Unreachable { cause, .. } => cause.may_be_lost_quorum(),
            Self::AllUnreachable { failures, .. } => failures.iter().any(|(_, cause)| cause.may_be_lost_quorum()),
            _ => false,
        };
        if may_be_lost_quorum && !is_stale { Self::NeedsQuorum(Box::new(self)) } else { self }
    }
}

fn list(failures: &[(String, RequestError)]) -> String {
    failures.iter().map(|(url, cause)| format!("\n  {url}: {cause}")).collect()
}

fn retry_hint(may_be_applied: bool) -> String {
    if may_be_applied { format!("\n{MAY_BE_APPLIED}") } else { String::new() }
}
