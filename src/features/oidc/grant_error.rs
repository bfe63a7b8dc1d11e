//! Errors of the provider's token endpoint.

use serde::Deserialize;
use std::fmt;

/// The provider did not exchange a code or a refresh token for usable tokens.
#[derive(Debug, thiserror::Error)]
pub enum GrantError {
    /// The provider rejected the grant, or this server's client credentials.
    #[error("{0}")]
    Rejected(ErrorResponse),
    #[error("the response is not a JSON object with tokens")]
    MalformedResponse,
    #[error("the response has no ID token")]
    MissingIdToken,
    #[error("the response has no ID token, and UserInfo is not available")]
    MissingClaims,
}

/// The body of an error response (RFC 6749, section 5.2).
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct ErrorResponse {
    pub(super) error: String,
    pub(super) error_description: String,
}

impl ErrorResponse {
    /// Parses a body. Both fields are empty if it is malformed.
    pub(super) fn parse(body: &[u8]) -> Self {
        let body: serde_json::Value = serde_json::from_slice(body).unwrap_or_default();
        let [error, error_description] =
            ["error", "error_description"].map(|key| body[key].as_str().unwrap_or_default().into());
        Self { error, error_description }
    }

    /// Returns true if the error code is `invalid_grant`. The code may be followed by more text, and is read from the
    /// description if the `error` field is empty.
    pub(super) fn is_invalid_grant(&self) -> bool {
        let code = if self.error.trim().is_empty() { &self.error_description } else { &self.error };
        code.trim_start().starts_with("invalid_grant")
    }

    /// Returns true if the provider doesn't accept this server's client ID or secret.
    pub(super) fn rejects_client(&self) -> bool {
        matches!(self.error.as_str(), "invalid_client" | "unauthorized_client")
    }

    /// Returns true unless the error is about this server's credentials or the provider's health. Providers have many
    /// ways to refuse a user, and some put a sentence in place of the code.
    pub(super) fn may_be_about_user(&self) -> bool {
        const OTHER_CAUSES: [&str; 5] =
            ["client", "server_error", "slow_down", "unavailable", "unsupported_grant_type"];
        let error = self.error.trim().to_ascii_lowercase();
        !error.is_empty() && !OTHER_CAUSES.iter().any(|cause| error.contains(cause))
    }
}

impl fmt::Display for ErrorResponse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(format!("{} {}", self.error, self.error_description).trim())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_errors_may_be_about_the_user() {
        for (body, expected) in [
            (r#"{"error":"Refresh token is invalid or expired"}"#, true),
            (r#"{"error":"You're not allowed to access this service"}"#, true),
            (r#"{"error":"access_denied"}"#, true),
            (r#"{"error":"Invalid client secret"}"#, false),
            (r#"{"error":"temporarily_unavailable"}"#, false),
            ("<h1>Forbidden</h1>", false),
        ] {
            assert_eq!(ErrorResponse::parse(body.as_bytes()).may_be_about_user(), expected, "{body}");
        }
    }

    #[test]
    fn invalid_grant_is_recognized_by_its_code() {
        for (body, expected) in [
            (r#"{"error": "invalid_grant", "error_description": "expired"}"#, true),
            (r#"{"error_description": "invalid_grant: expired"}"#, true),
            (r#"{"error": "invalid_client", "error_description": "invalid_grant"}"#, false),
            (r#"{"error": "invalid_grant", "error_description": null}"#, true),
            ("invalid_grant", false),
        ] {
            assert_eq!(ErrorResponse::parse(body.as_bytes()).is_invalid_grant(), expected, "{body}");
        }
    }
}
