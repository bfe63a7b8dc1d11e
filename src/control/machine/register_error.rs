//! Registrations that come to nothing.

use super::error_text::MAX_ERROR;
use super::lookup_limiter::RetryLater;
use axum::Json;
use axum::response::{IntoResponse, Response};
use http::{StatusCode, header};
use quorumscale_cluster::{Unavailable, WriteError};
use quorumscale_state::Refused;
use quorumscale_tailcfg::{CapVer, RegisterResponse, one_line};

/// The first clients that understand a 429 (docs/contributing/protocol.md, "Rate limits").
const UNDERSTANDS_429: CapVer = CapVer(137);

/// Why a registration came to nothing.
#[derive(Debug, thiserror::Error)]
pub(super) enum RegisterError {
    /// For the person at the machine.
    #[error("{0}")]
    Refused(String),
    /// For that person too: the key that it was given opens nothing. Whoever tries many
    /// is limited.
    #[error("{0}")]
    BadKey(String),
    /// Try again after so many seconds.
    #[error("{text}")]
    Busy { text: String, seconds: u64 },
    /// Nobody can say now.
    #[error("{0}")]
    Unavailable(String),
}

impl From<Unavailable> for RegisterError {
    fn from(error: Unavailable) -> Self {
        RegisterError::Unavailable(error.to_string())
    }
}

impl From<RetryLater> for RegisterError {
    fn from(later: RetryLater) -> Self {
        RegisterError::Busy { text: later.to_string(), seconds: later.0 }
    }
}

impl From<WriteError> for RegisterError {
    fn from(error: WriteError) -> Self {
        let text = error.to_string();
        match error {
            WriteError::Unavailable(_) => RegisterError::Unavailable(text),
            WriteError::Refused(Refused::TooManyLogins(seconds)) => RegisterError::Busy { text, seconds },
            WriteError::Refused(
                Refused::AuthKeyInvalid | Refused::AuthKeyExpired | Refused::AuthKeyRevoked | Refused::AuthKeyUsed,
            ) => RegisterError::BadKey(text),
            // Passing by itself: a client asks again.
            WriteError::Refused(refused) if refused.is_temporary() => RegisterError::Unavailable(text),
            WriteError::Refused(_) => RegisterError::Refused(text),
        }
    }
}

impl RegisterError {
    /// As an answer that a client of this version shows to its user.
    pub fn answer(self, version: CapVer) -> Response {
        let text = self.to_string();
        match self {
            RegisterError::Busy { seconds, .. } if version >= UNDERSTANDS_429 => {
                let retry_after = [(header::RETRY_AFTER, seconds.to_string())];
                (StatusCode::TOO_MANY_REQUESTS, retry_after, text).into_response()
            }
            RegisterError::Refused(_) | RegisterError::BadKey(_) | RegisterError::Busy { .. } => refusal(&text),
            // With `Retry-After`, clients from capability version 147 on take it for a limit: they say so in place of
            // the reason, and do not try sooner.
            RegisterError::Unavailable(_) => (StatusCode::SERVICE_UNAVAILABLE, text).into_response(),
        }
    }
}

/// Returns a response whose error the client shows to its user.
pub(super) fn refusal(text: &str) -> Response {
    Json(RegisterResponse { error: one_line(text, MAX_ERROR), ..RegisterResponse::default() }).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn conflict_is_shown_to_the_user() {
        let text = "an admin expired this node: log in instead";
        let response = RegisterError::from(WriteError::Refused(Refused::Conflict(text.into()))).answer(CapVer(142));
        assert_eq!(response.status(), StatusCode::OK);
        let body = axum::body::to_bytes(response.into_body(), usize::MAX).await.unwrap();
        assert_eq!(serde_json::from_slice::<serde_json::Value>(&body).unwrap()["Error"], text);
    }
}
