//! Sends batches to an HTTP collector that accepts Splunk's event format.

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use http::{HeaderValue, Request, StatusCode, header};
use http_body_util::Full;
use quorumscale_state::{LogCompression, LogStreamConfig};
use quorumscale_util::http_client::{HttpClient, RequestError};
use quorumscale_util::sensitive::Sensitive;
use std::time::Duration;

/// The time limit for a request, up to the response's headers.
pub const TIMEOUT: Duration = Duration::from_secs(20);

/// Splunk ignores the user name. This is the one that Tailscale's Terraform provider defaults to.
const DEFAULT_USER: &str = "user";

/// A failed request. The message never includes the response's body, which may repeat the request.
#[derive(Debug, thiserror::Error)]
pub enum CollectorError {
    #[error("cannot reach the collector: {0}")]
    Request(#[from] RequestError),
    #[error("the collector returned {0}: {remedy}", remedy = remedy(*.0))]
    Status(StatusCode),
}

/// Posts a batch, and succeeds if the collector returns a 2xx status.
pub async fn send(
    client: &HttpClient,
    url: &str,
    config: &LogStreamConfig,
    token: &str,
    body: Bytes,
) -> Result<(), CollectorError> {
    let mut request = Request::post(url)
        .header(header::AUTHORIZATION, authorization(&config.user, token)?)
        .header(header::CONTENT_TYPE, "application/json");
    match config.compression {
        LogCompression::None => {}
        LogCompression::Gzip => request = request.header(header::CONTENT_ENCODING, "gzip"),
        LogCompression::Zstd => request = request.header(header::CONTENT_ENCODING, "zstd"),
    }
    let request = request.body(Full::new(body)).map_err(RequestError::InvalidRequest)?;
    match client.stream(request, TIMEOUT).await?.status() {
        status if status.is_success() => Ok(()),
        status => Err(CollectorError::Status(status)),
    }
}

fn authorization(user: &str, token: &str) -> Result<HeaderValue, RequestError> {
    let credentials = Sensitive::new(format!("{}:{token}", if user.is_empty() { DEFAULT_USER } else { user }));
    let text = Sensitive::new(format!("Basic {}", BASE64.encode(credentials.as_bytes())));
    let mut value = HeaderValue::from_str(&text).map_err(|_| RequestError::InvalidCredential)?;
    value.set_sensitive(true);
    Ok(value)
}

fn remedy(status: StatusCode) -> &'static str {
    match status.as_u16() {
        300..=399 => "redirects are not followed, so set the URL that it redirects to",
        401 | 403 => "check the token",
        404 | 405 => "check the URL, whose path is usually /services/collector/event",
        413 => "allow requests of up to 1 MB",
        429 | 500..=599 => "check the collector's health",
        _ => "check that it accepts Splunk's event format and the stream's compression",
    }
}
