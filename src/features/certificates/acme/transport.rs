//! Sends the ACME library's requests to the CA with this server's own HTTP client.

use super::schedule::MAX_PAUSE;
use bytes::Bytes;
use http::{HeaderMap, Request, StatusCode};
use http_body_util::BodyExt;
use instant_acme::{BodyWrapper, BytesResponse, Error, HttpClient};
use quorumscale_util::http_client::{self, HttpError, RequestLimits};
use quorumscale_util::reason;
use serde_json::{Map, Value};
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// The time and size limits for requests to the CA. Most responses are a few hundred bytes, and a certificate chain is
/// a few kilobytes.
pub const LIMITS: RequestLimits = RequestLimits { time: Duration::from_secs(30), body: 256 * 1024 };

/// A request did not get a response from the CA itself.
#[derive(Debug, thiserror::Error)]
pub enum TransportError {
    #[error(transparent)]
    Http(HttpError),
    #[error("{host} returned {}", describe(*.status, .body))]
    Status { host: String, status: StatusCode, body: Bytes },
}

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
        let (parts, mut body) =
            response.map_err(|error| Error::Other(TransportError::Http(error).into()))?.into_parts();
        let status = parts.status;
        if !status.is_success() {
            if let Some(delay) = retry_after(&parts.headers) {
                *self.retry_delay.lock().unwrap_or_else(PoisonError::into_inner) = Some(delay);
            }
            // A CA reports errors as JSON, so any other error body came from a different server.
            let Ok(mut problem) = serde_json::from_slice::<Map<String, Value>>(&body) else {
                return Err(Error::Other(TransportError::Status { host, status, body }.into()));
            };
            // These fields are optional, and the library passes on nothing else.
            problem.insert("status".into(), status.as_u16().into());
            problem.entry("detail").or_insert_with(|| describe(status, &body).into());
            body = Value::Object(problem).to_string().into();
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

pub fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    http_client::retry_after_up_to(headers, MAX_PAUSE)
}

/// Returns the status of an error response, and the reason in its body.
pub fn describe(status: StatusCode, body: &[u8]) -> String {
    let text = reason::of_body(body, &[]);
    if text.is_empty() { status.to_string() } else { format!("{status}: {text}") }
}
