//! Errors from the tailnet lock endpoints. `tailscale lock` prints their text.

use super::METRICS_LABEL;
use super::init::MAX_NODES;
use crate::machine::lookup_limiter::RetryLater;
use axum::extract::rejection::BytesRejection;
use axum::response::{IntoResponse, Response};
use http::{StatusCode, header};
use quorumscale_cluster::{Unavailable, WriteError};
use quorumscale_state::tka::{Invalid, LockKey, ParseError};
use quorumscale_state::{LockRefusal, Refused};
use std::time::Duration;

/// The machine has reached a rate limit. Contains the number of seconds to wait.
#[derive(Debug, thiserror::Error)]
#[error("too many tailnet lock requests from this machine: try again in {0} seconds")]
pub(super) struct RateLimited(pub u64);

impl RateLimited {
    /// Creates the error and counts it in the metrics.
    pub fn record(wait: Duration) -> Self {
        quorumscale_util::work::count_refusal(METRICS_LABEL);
        Self(wait.as_secs() + 1)
    }
}

#[derive(Debug, thiserror::Error)]
pub(super) enum LockError {
    #[error(transparent)]
    Body(#[from] BytesRejection),
    #[error("invalid tailnet lock request: {0}")]
    Json(#[from] serde_json::Error),
    #[error(transparent)]
    Hash(#[from] ParseError),
    #[error(transparent)]
    Invalid(#[from] Invalid),
    #[error("field KeyID: expected 32 bytes, got {0}")]
    KeyId(usize),
    #[error(
        "this server does not accept a disablement secret for support, because it could then disable the lock: run \
         the command again without --gen-disablement-for-support"
    )]
    SupportDisablement,
    #[error("the tailnet has {0} nodes, but a client can sign at most {MAX_NODES} at once: delete unused nodes first")]
    TooManyNodes(usize),
    #[error(
        "{key} has signed {count} nodes, but a client can re-sign at most {limit} of them at once: sign the others \
         with \"tailscale lock sign\" first, or pass --re-sign=false to lock them all out"
    )]
    TooManySignatures { key: LockKey, count: usize, limit: usize },
    #[error("this node is locked out, so it cannot list signatures: sign it first, or use another signing node")]
    LockedOut,
    #[error("storing the signatures took too long, so tailnet lock was not enabled: run the command again")]
    InitTimeout,
    #[error(
        "this server has no record of this node's tailnet lock. If the server was restored from a backup that \
         predates the lock, restore a newer backup or run \"tailscale lock local-disable\""
    )]
    UnknownLog,
    #[error(transparent)]
    RateLimited(#[from] RateLimited),
    #[error(transparent)]
    TooManyLookups(#[from] RetryLater),
    #[error(transparent)]
    Refused(#[from] Refused),
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
}

impl From<LockRefusal> for LockError {
    fn from(refusal: LockRefusal) -> Self {
        Self::Refused(Refused::Lock(refusal))
    }
}

impl From<WriteError> for LockError {
    fn from(error: WriteError) -> Self {
        match error {
            WriteError::Refused(refused) => refused.into(),
            WriteError::Unavailable(unavailable) => unavailable.into(),
        }
    }
}

impl IntoResponse for LockError {
    fn into_response(self) -> Response {
        let text = self.to_string();
        tracing::debug!(error = ?text, "rejected tailnet lock request");
        let status = match self {
            Self::Body(rejection) => rejection.status(),
            Self::Json(_) | Self::Hash(_) | Self::Invalid(_) | Self::KeyId(_) | Self::SupportDisablement => {
                StatusCode::BAD_REQUEST
            }
            Self::TooManyNodes(_) | Self::TooManySignatures { .. } | Self::UnknownLog => StatusCode::CONFLICT,
            Self::RateLimited(RateLimited(seconds)) | Self::TooManyLookups(RetryLater(seconds)) => {
                let retry_after = [(header::RETRY_AFTER, seconds.to_string())];
                return (StatusCode::TOO_MANY_REQUESTS, retry_after, text).into_response();
            }
            Self::LockedOut => StatusCode::FORBIDDEN,
            Self::Refused(refused) => status_of(&refused),
            Self::InitTimeout | Self::Unavailable(_) => StatusCode::SERVICE_UNAVAILABLE,
        };
        (status, text).into_response()
    }
}

fn status_of(refused: &Refused) -> StatusCode {
    use LockRefusal::{NoAccess, NoConsent, OtherNode, UnknownNodeKey, UntrustedSigner, WrongSecret};
    match refused {
        Refused::NodeNotFound | Refused::Lock(UnknownNodeKey(_)) => StatusCode::NOT_FOUND,
        Refused::Lock(NoAccess | NoConsent | OtherNode(_) | UntrustedSigner(_) | WrongSecret) => StatusCode::FORBIDDEN,
        _ if refused.is_temporary() => StatusCode::SERVICE_UNAVAILABLE,
        _ => StatusCode::CONFLICT,
    }
}
