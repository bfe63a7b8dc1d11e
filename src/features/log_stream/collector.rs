//! Sends batches to an HTTP collector that accepts Splunk's event format.
//!
//! # Requests
//!
//! Each request is a `POST` with one JSON object per line:
//! `{"time": SECONDS, "event": ENTRY, "fields": {"recorded": TIME}}`. The token is the password for Basic
//! authentication. If the collector refuses that, the server switches to `Authorization: Splunk TOKEN`.

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use http::{HeaderValue, Request, StatusCode, header};
use http_body_util::Full;
use quorumscale_state::{LogCompression, LogStreamConfig};
use quorumscale_util::http_client::{HttpClient, Refusal, RequestError};
use quorumscale_util::sensitive::Sensitive;
use std::time::Duration;

/// The time limit for a request, up to the response's headers.
pub const TIMEOUT: Duration = Duration::from_secs(20);

/// Splunk ignores the user name. This is the one that Tailscale's Terraform provider defaults to.
const DEFAULT_USER: &str = "user";

/// A failed request.
#[derive(Debug, thiserror::Error)]
pub enum CollectorError {
    #[error("cannot reach the collector: {0}")]
    Request(#[from] RequestError),
    #[error("the collector returned {0}: {remedy}", remedy = remedy(.0.status))]
    Status(Refusal),
}

/// The state that requests to a collector share.
pub struct Collector {
    scheme: Scheme,
    /// A GUID, which Splunk requires if the token uses indexer acknowledgment.
    channel: String,
}

/// Splunk accepts both schemes. Vector and Fluent Bit only accept `Splunk`, and web servers only `Basic`.
#[derive(Clone, Copy)]
enum Scheme {
    Basic,
    Splunk,
}

impl Collector {
    pub fn new() -> Self {
        let id = format!("{:032x}", rand::random::<u128>());
        Self { scheme: Scheme::Basic, channel: [&id[..8], &id[8..12], &id[12..16], &id[16..20], &id[20..]].join("-") }
    }

    /// Posts a batch, and succeeds if the collector returns a 2xx status. Starts with the scheme that last worked.
    pub async fn send(
        &mut self,
        client: &HttpClient,
        url: &str,
        config: &LogStreamConfig,
        token: &str,
        body: Bytes,
    ) -> Result<(), CollectorError> {
        let request = |scheme| {
            let request = Request::post(url)
                .header(header::AUTHORIZATION, authorization(scheme, &config.user, token)?)
                .header("X-Splunk-Request-Channel", &self.channel)
                .header(header::CONTENT_TYPE, "application/json");
            let request = match config.compression {
                LogCompression::None => request,
                LogCompression::Gzip => request.header(header::CONTENT_ENCODING, "gzip"),
                LogCompression::Zstd => request.header(header::CONTENT_ENCODING, "zstd"),
            };
            request.body(Full::new(body.clone())).map_err(RequestError::InvalidRequest)
        };
        let mut scheme = self.scheme;
        let mut response = client.stream(request(scheme)?, TIMEOUT).await?;
        if matches!(response.status().as_u16(), 400 | 401 | 403) {
            scheme = match scheme {
                Scheme::Basic => Scheme::Splunk,
                Scheme::Splunk => Scheme::Basic,
            };
            let second = client.stream(request(scheme)?, TIMEOUT).await?;
            // Report the response that got past authentication, if one did.
            if !matches!(second.status().as_u16(), 401 | 403) {
                response = second;
            }
        }
        if !response.status().is_success() {
            return Err(CollectorError::Status(response.refusal().await));
        }
        self.scheme = scheme;
        Ok(())
    }
}

fn authorization(scheme: Scheme, user: &str, token: &str) -> Result<HeaderValue, RequestError> {
    let credentials = Sensitive::new(format!("{}:{token}", if user.is_empty() { DEFAULT_USER } else { user }));
    let text = Sensitive::new(match scheme {
        Scheme::Basic => format!("Basic {}", BASE64.encode(credentials.as_bytes())),
        Scheme::Splunk => format!("Splunk {token}"),
    });
    let mut value = HeaderValue::from_str(&text).map_err(|_| RequestError::InvalidCredential)?;
    value.set_sensitive(true);
    Ok(value)
}

fn remedy(status: StatusCode) -> &'static str {
    match status.as_u16() {
        300..=399 => "redirects are not followed, so set the URL that it redirects to",
        // Fluent Bit also returns 400 for an unknown path.
        400 => "check the URL's path, and that the collector accepts Splunk's event format and the compression",
        401 | 403 => "check the token",
        404 | 405 => "check the URL, whose path is usually /services/collector/event",
        413 => "allow requests of up to 1 MB",
        429 | 500..=599 => "check the collector's health",
        _ => "check that it accepts Splunk's event format and the stream's compression",
    }
}
