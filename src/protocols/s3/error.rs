//! Errors of S3-compatible storage. They never include a request's URL, which is signed.

use http::StatusCode;
use quorumscale_util::http_client::Refusal;
use std::time::Duration;

const DENIED: &str = "AccessDenied";

/// A request to the storage failed.
#[derive(Debug, thiserror::Error)]
#[error("cannot {action} {url} at {service}: {cause}")]
pub struct S3Error {
    pub(super) action: &'static str,
    pub(super) url: String,
    pub(super) service: String,
    pub(super) cause: Cause,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum Cause {
    #[error("{0}; check the endpoint, the network, and that the storage is running")]
    Unreachable(String),
    #[error("cannot get role credentials: {0}; attach a role to this machine, or use an access key")]
    Role(String),
    #[error("{code} (HTTP {}); {}{}", .refusal.status.as_u16(), remedy(.refusal, .code), message(.refusal, .code))]
    Refused { code: String, refusal: Box<Refusal> },
    #[error(
        "{DENIED} (HTTP 403); allow the access key to put objects there, and check this server's clock{}",
        message(.0, DENIED)
    )]
    PutDenied(Box<Refusal>),
    #[error("the response is not valid S3; check that the endpoint is the storage's API and not its web console")]
    NotS3,
    #[error("there are more than {0} backups; delete old ones or use another prefix")]
    TooMany(usize),
    #[error("the object is larger than 5 GiB, which is the limit for a backup")]
    TooLarge,
}

impl Cause {
    pub(super) fn is_transient(&self) -> bool {
        matches!(self, Self::Unreachable(_))
            || matches!(self, Self::Refused { refusal, .. } if matches!(refusal.status.as_u16(), 408 | 429 | 500..))
    }

    /// Returns true for the statuses with which services refuse to overwrite an object.
    pub(super) fn may_be_locked(&self) -> bool {
        matches!(self, Self::Refused { refusal, .. } if matches!(refusal.status.as_u16(), 400 | 403 | 409 | 412))
    }

    /// Returns the delay that the storage has asked for, or zero.
    pub(super) fn retry_after(&self) -> Duration {
        if let Self::Refused { refusal, .. } = self { refusal.retry_after } else { Duration::ZERO }
    }

    /// Extracts the error code from a response.
    pub(super) fn refused(refusal: Refusal, body: &[u8]) -> Self {
        let body = String::from_utf8_lossy(body);
        let code = error_code(&body).or(refusal.status.canonical_reason()).unwrap_or("error").to_owned();
        Self::Refused { code, refusal: refusal.into() }
    }

    /// Narrows the remedy for a denied request, for an access key that needs no permission to read or delete.
    pub(super) fn of_write_only_key(self) -> Self {
        match self {
            Self::Refused { code, refusal } if code == DENIED => Self::PutDenied(refusal),
            other => other,
        }
    }
}

impl S3Error {
    /// Returns true if the bucket exists but the object does not.
    pub fn is_missing_object(&self) -> bool {
        matches!(&self.cause, Cause::Refused { code, .. } if code == "NoSuchKey")
    }
}

fn error_code(xml: &str) -> Option<&str> {
    element(xml, "Code").filter(|code| code.len() <= 64 && code.bytes().all(|byte| byte.is_ascii_alphanumeric()))
}

/// Returns the text of the first XML element with this name.
pub(super) fn element<'x>(xml: &'x str, name: &str) -> Option<&'x str> {
    Some(xml.split_once(&format!("<{name}>"))?.1.split_once(&format!("</{name}>"))?.0.trim())
}

/// Returns the storage's own description, if it adds anything to the code.
fn message(refusal: &Refusal, code: &str) -> String {
    match refusal.reason.strip_prefix(&format!("{code}: ")).unwrap_or(&refusal.reason) {
        text if text.is_empty() || text == code => String::new(),
        text => format!(" (the storage reported: {text})"),
    }
}

fn remedy(refusal: &Refusal, code: &str) -> &'static str {
    let status = refusal.status;
    match code {
        _ if !refusal.retry_after.is_zero() => "no requests are sent until its Retry-After has passed",
        "NoSuchBucket" => "create the bucket, or correct its name",
        "NoSuchKey" => "check the name of the object",
        "InvalidAccessKeyId" => "check the access key ID",
        "SignatureDoesNotMatch" => "check the secret access key",
        "ExpiredToken" | "InvalidToken" | "InvalidTokenId" => "renew the temporary credentials",
        "RequestTimeTooSkewed" => "correct this server's clock",
        "AuthorizationQueryParametersError" | "AuthorizationHeaderMalformed" | "InvalidRegion" => {
            "set the region to the bucket's region"
        }
        "XMinioStorageFull" | "XMinioAdminBucketQuotaExceeded" | "QuotaExceeded" => "free up space in the storage",
        _ if status == StatusCode::FORBIDDEN => {
            "allow the access key to list, get, put and delete objects there, and check this server's clock"
        }
        _ if status.is_redirection() => "set the region and the endpoint to those of the bucket",
        _ if status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS => "check the storage's health",
        _ => "check the endpoint and the region",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shows_the_code_the_remedy_and_the_message() {
        let shown = |body: &str| {
            let head = http::Response::builder().status(403).body(()).unwrap().into_parts().0;
            Cause::refused(Refusal::of(&head, body.as_bytes()), body.as_bytes()).to_string()
        };
        let wrong_secret =
            "<Error><Code>SignatureDoesNotMatch</Code><SignatureProvided>abc</SignatureProvided></Error>";
        assert_eq!(shown(wrong_secret), "SignatureDoesNotMatch (HTTP 403); check the secret access key");
        let capped = shown("<Error><Code>AccessDenied</Code><Message>Storage cap exceeded</Message></Error>");
        assert!(capped.ends_with("clock (the storage reported: Storage cap exceeded)"), "{capped}");
        let forged = shown("<Code>\u{1b}[2J</Code>");
        assert!(forged.starts_with("Forbidden (HTTP 403); allow the access key") && !forged.contains('\u{1b}'));
    }
}
