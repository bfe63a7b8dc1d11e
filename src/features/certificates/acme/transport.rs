//! Sends the ACME library's requests to the CA with this server's own HTTP client.

use bytes::Bytes;
use http::{HeaderMap, Request, StatusCode, header};
use http_body_util::BodyExt;
use instant_acme::{BodyWrapper, BytesResponse, Error, HttpClient};
use quorumscale_util::http_client::{self, RequestLimits};
use serde::de::IgnoredAny;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// The time and size limits for requests to the CA. Most responses are a few hundred bytes, and a certificate chain is
/// a few kilobytes.
pub const LIMITS: RequestLimits = RequestLimits { time: Duration::from_secs(30), body: 256 * 1024 };

/// The HTTP client for a single order attempt.
#[derive(Clone)]
pub struct AcmeHttp {
    http: Arc<http_client::HttpClient>,
    retry_delay: Arc<Mutex<Option<Duration>>>,
}

impl AcmeHttp {
    /// Creates a client that also trusts the system's root certificates, because a private ACME server's certificate
    /// usually chains to one of them.
    pub fn new() -> Self {
        Self { http: Arc::new(http_client::HttpClient::new(LIMITS)), retry_delay: Arc::default() }
    }

    /// Returns the delay that the CA requested before the next attempt, if any.
    pub fn retry_delay(&self) -> Option<Duration> {
        *self.retry_delay.lock().unwrap_or_else(PoisonError::into_inner)
    }

    async fn send(self, request: Request<BodyWrapper<Bytes>>) -> Result<BytesResponse, Error> {
        let (head, body) = request.into_parts();
        let host = head.uri.host().unwrap_or_default().to_owned();
        let Ok(body) = body.collect().await;
        let response = self.http.send(Request::from_parts(head, body.to_bytes())).await;
        let (parts, body) = response.map_err(|error| Error::Other(error.into()))?.into_parts();
        if matches!(parts.status, StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE) {
            *self.retry_delay.lock().unwrap_or_else(PoisonError::into_inner) = retry_after(&parts.headers);
        }
        // A CA reports errors as JSON, so any other error body came from a different server.
        if !parts.status.is_success() && serde_json::from_slice::<IgnoredAny>(&body).is_err() {
            return Err(Error::Other(format!("{host} returned {}", parts.status).into()));
        }
        Ok(BytesResponse { parts, body: Box::new(body) })
    }
}

impl HttpClient for AcmeHttp {
    fn request(
        &self,
        request: Request<BodyWrapper<Bytes>>,
    ) -> Pin<Box<dyn Future<Output = Result<BytesResponse, Error>> + Send>> {
        Box::pin(self.clone().send(request))
    }
}

/// Parses the `Retry-After` header, which contains either a number of seconds or a date (RFC 9110, section 10.2.3).
pub fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    let text = headers.get(header::RETRY_AFTER)?.to_str().ok()?.trim();
    if let Ok(seconds) = text.parse() {
        return Some(Duration::from_secs(seconds));
    }
    let date = jiff::fmt::rfc2822::DateTimeParser::new().parse_timestamp(text).ok()?;
    date.duration_since(quorumscale_state::Time::cluster_now().to_jiff()).try_into().ok()
}
