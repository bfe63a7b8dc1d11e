//! Errors of S3-compatible storage. They never include a request's URL, which is signed, or the
//! text of a response, which may repeat the request.

use http::StatusCode;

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
    #[error("{code} (HTTP {}); {}", .status.as_u16(), remedy(*.status, .code))]
    Refused { status: StatusCode, code: String },
    #[error("AccessDenied (HTTP 403); allow the access key to put objects there, and check this server's clock")]
    PutDenied,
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
            || matches!(self, Self::Refused { status, .. } if matches!(status.as_u16(), 408 | 429 | 500..))
    }

    /// Returns true for the statuses with which services refuse to overwrite an object.
    pub(super) fn may_be_locked(&self) -> bool {
        matches!(self, Self::Refused { status, .. } if matches!(status.as_u16(), 400 | 403 | 409 | 412))
    }

    /// Extracts the error code from a response.
    pub(super) fn refused(status: StatusCode, body: &str) -> Self {
        let code = error_code(body);
        Self::Refused { status, code: code.or(status.canonical_reason()).unwrap_or("error").to_owned() }
    }

    /// Narrows the remedy for a denied request, for an access key that needs no permission to read or delete.
    pub(super) fn of_write_only_key(self) -> Self {
        if matches!(&self, Self::Refused { code, .. } if code == "AccessDenied") { Self::PutDenied } else { self }
    }
}

impl S3Error {
    /// Returns true if the bucket exists but the object does not.
    pub fn is_missing_object(&self) -> bool {
        matches!(&self.cause, Cause::Refused { code, .. } if code == "NoSuchKey")
    }
}

pub(super) fn error_code(xml: &str) -> Option<&str> {
    element(xml, "Code").filter(|code| code.len() <= 64 && code.bytes().all(|byte| byte.is_ascii_alphanumeric()))
}

/// Returns the text of the first XML element with this name.
pub(super) fn element<'x>(xml: &'x str, name: &str) -> Option<&'x str> {
    Some(xml.split_once(&format!("<{name}>"))?.1.split_once(&format!("</{name}>"))?.0.trim())
}

fn remedy(status: StatusCode, code: &str) -> &'static str {
    match code {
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
    fn shows_only_response_error_code() {
        let shown = |body: &str| Cause::refused(StatusCode::FORBIDDEN, body).to_string();
        let wrong_secret =
            "<Error><Code>SignatureDoesNotMatch</Code><SignatureProvided>abc</SignatureProvided></Error>";
        assert_eq!(shown(wrong_secret), "SignatureDoesNotMatch (HTTP 403); check the secret access key");
        assert!(shown("<Code>\u{1b}[2J</Code>").starts_with("Forbidden (HTTP 403); allow the access key"));
    }
}
