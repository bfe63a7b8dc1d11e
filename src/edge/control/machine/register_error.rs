//! Registration errors and their HTTP responses.

use super::error_text::{MAX_ERROR, in_tailnet};
use super::lookup_limiter::RetryLater;
use axum::Json;
use axum::response::{IntoResponse, Response};
use http::{StatusCode, header};
use quorumscale_cluster::{Unavailable, WriteError};
use quorumscale_state::Refused;
use quorumscale_tailcfg::{CapVer, RegisterResponse, one_line};

/// The first capability version that handles status 429 (docs/contributing/protocol.md, "Rate limits").
const FIRST_VERSION_WITH_429: CapVer = CapVer(137);

/// An error from handling a registration request.
#[derive(Debug, thiserror::Error)]
pub(super) enum RegisterError {
    /// The request was rejected. The client shows the message to its user.
    #[error("{0}")]
    Refused(String),
    /// The auth key is invalid. The message is shown to the user, and the failure counts toward the rate limit.
    #[error("{0}")]
    BadKey(String),
    /// The client is rate-limited and should retry after `seconds`.
    #[error("{text}")]
    Busy { text: String, seconds: u64 },
    /// The cluster cannot process the request right now.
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
            // The client retries temporary errors.
            WriteError::Refused(refused) if refused.is_temporary() => RegisterError::Unavailable(text),
            WriteError::Refused(_) => RegisterError::Refused(text),
        }
    }
}

impl RegisterError {
    /// Converts the error to a response that a client of this version displays.
    pub fn into_response_for(self, version: CapVer, tailnet_flag: &str) -> Response {
        let text = self.to_string();
        match self {
            RegisterError::Busy { seconds, .. } if version >= FIRST_VERSION_WITH_429 => {
                let retry_after = [(header::RETRY_AFTER, seconds.to_string())];
                (StatusCode::TOO_MANY_REQUESTS, retry_after, text).into_response()
            }
            RegisterError::Refused(_) | RegisterError::BadKey(_) | RegisterError::Busy { .. } => {
                refusal(&in_tailnet(&text, tailnet_flag))
            }
            // Omit `Retry-After`. Clients with capability version 147 or later treat it as a rate limit: they hide the
            // actual reason and wait for the full period.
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
        let response = RegisterError::from(WriteError::Refused(quorumscale_state::Conflict::Text(text.into()).into()))
            .into_response_for(CapVer(142), "");
        assert_eq!(response.status(), StatusCode::OK);
        let body = axum::body::to_bytes(response.into_body(), usize::MAX).await.unwrap();
        assert_eq!(serde_json::from_slice::<serde_json::Value>(&body).unwrap()["Error"], text);
    }
}
