//! Errors of the provider's token endpoint.

use quorumscale_util::http_client::Refusal;
use std::fmt;

/// The provider did not exchange a code or a refresh token for usable tokens.
#[derive(Debug, thiserror::Error)]
pub enum GrantError {
    /// The provider rejected the grant, or this server's client credentials.
    #[error("{0}")]
    Rejected(ErrorResponse),
    #[error("the response is not a JSON object or a form with tokens")]
    MalformedResponse,
    #[error("the response has no ID token")]
    MissingIdToken,
    #[error("the response has no ID token, and UserInfo is not available")]
    MissingClaims,
}

/// Parses a response of the token endpoint, which some providers encode as a form. Returns null if it is malformed.
pub(super) fn response_fields(body: &[u8]) -> serde_json::Value {
    if let Ok(fields) = serde_json::from_slice::<serde_json::Value>(body) {
        return fields;
    }
    let form = body.trim_ascii();
    // A proxy's error page can have a link with parameters.
    if !form.contains(&b'=') || !form.iter().all(|byte| byte.is_ascii_graphic() && !b"<{".contains(byte)) {
        return serde_json::Value::Null;
    }
    let fields = form_urlencoded::parse(form).into_owned();
    serde_json::Value::Object(fields.map(|(name, value)| (name, serde_json::Value::String(value))).collect())
}

/// An error response (RFC 6749, section 5.2).
pub struct ErrorResponse {
    /// The code, which is empty if the body is malformed. It may repeat a secret, so only `refusal` is shown.
    pub(super) error: String,
    is_invalid_grant: bool,
    refusal: Refusal,
}

impl ErrorResponse {
    pub(super) fn new(body: &[u8], refusal: Refusal) -> Self {
        let body = response_fields(body);
        let [error, description] =
            ["error", "error_description"].map(|key| body[key].as_str().unwrap_or_default().trim());
        let code = if error.is_empty() { description } else { error };
        Self { error: error.into(), is_invalid_grant: code.starts_with("invalid_grant"), refusal }
    }

    /// Returns true if the error code is `invalid_grant`. The code may be followed by more text, and is read from the
    /// description if the `error` field is empty.
    pub(super) fn is_invalid_grant(&self) -> bool {
        self.is_invalid_grant
    }

    /// Returns true if the provider doesn't accept this server's client ID or secret.
    pub(super) fn rejects_client(&self) -> bool {
        matches!(self.error.as_str(), "invalid_client" | "unauthorized_client")
    }

    /// Returns true unless the error has a standard code for this server's credentials or the provider's health.
    /// Providers have many ways to refuse a user, and some put a sentence in place of the code.
    pub(super) fn may_be_about_user(&self) -> bool {
        const OTHER_CAUSES: [&str; 4] =
            ["server_error", "slow_down", "temporarily_unavailable", "unsupported_grant_type"];
        !self.error.is_empty() && !self.rejects_client() && !OTHER_CAUSES.contains(&self.error.as_str())
    }
}

impl fmt::Display for ErrorResponse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // Without a code, the response probably comes from a proxy, and its status matters.
        if self.error.is_empty() { write!(f, "{}", self.refusal) } else { f.write_str(&self.refusal.reason) }
    }
}

impl fmt::Debug for ErrorResponse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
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
            (r#"{"error":"The user is not assigned to the client"}"#, true),
            (r#"{"error":"invalid_client"}"#, false),
            (r#"{"error":"temporarily_unavailable"}"#, false),
            ("<h1>Forbidden</h1>", false),
        ] {
            assert_eq!(ErrorResponse::new(body.as_bytes(), Refusal::default()).may_be_about_user(), expected, "{body}");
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
            ("error=invalid_grant&error_description=too+old", true),
            ("<a href=/?a&error=invalid_grant>", false),
        ] {
            assert_eq!(ErrorResponse::new(body.as_bytes(), Refusal::default()).is_invalid_grant(), expected, "{body}");
        }
    }
}
