//! Sends authenticated requests, and explains refusals.

use crate::throttle::Throttle;
use crate::{Account, Api, ApiError, Secret, route53};
use http::request::Builder;
use http::{Request, Response, StatusCode};
use quorumscale_util::backoff::Backoff;
use quorumscale_util::http_client::{RequestLimits, retry_after_up_to};
use quorumscale_util::outbound::Outbound;
use quorumscale_util::sensitive::Sensitive;
use quorumscale_util::{reason, text_file};
use serde_json::Value;
use std::time::Duration;

const LIMITS: RequestLimits = RequestLimits { time: Duration::from_secs(15), body: 4 << 20 };
/// The first and the last delay before a refused request is repeated.
const FIRST_RETRY: Duration = Duration::from_secs(1);
const LAST_RETRY: Duration = Duration::from_secs(8);
/// deSEC's longest limit is per day.
const MAX_RETRY_AFTER: Duration = Duration::from_secs(24 * 3600);

impl Secret {
    pub(crate) async fn read(&self) -> Result<Sensitive<String>, ApiError> {
        match self {
            Self::Text(text) => Ok(text.clone()),
            Self::File(path) => {
                let text = tokio::fs::read(path).await.map(Sensitive::new).and_then(|bytes| text_file::decode(&*bytes));
                let text = Sensitive::new(text.map_err(|error| ApiError::File(path.clone(), error))?);
                Ok(Sensitive::new(text.trim().into()))
            }
        }
    }
}

impl Api {
    pub(crate) async fn get(&self, path: &str) -> Result<Value, ApiError> {
        let found = self.json("GET", path, Value::Null).await?;
        if found.is_null() { Err(ApiError::Unexpected("no content".into())) } else { Ok(found) }
    }

    /// Succeeds if the resource is already gone.
    pub(crate) async fn delete(&self, path: &str) -> Result<(), ApiError> {
        self.json("DELETE", path, Value::Null)
            .await
            .map(drop)
            .or_else(|it| if it.has_status(404) { Ok(()) } else { Err(it) })
    }

    pub(crate) async fn json(&self, method: &str, path: &str, body: Value) -> Result<Value, ApiError> {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        Ok(serde_json::from_str(&self.call(method, path, body).await?).unwrap_or_default())
    }

    pub(crate) async fn call(&self, method: &str, path: &str, body: String) -> Result<String, ApiError> {
        let request = self.request(method, path);
        let (header, scheme, token) = match &self.account {
            Account::Cloudflare { token, .. } | Account::Hetzner(token) | Account::DigitalOcean(token) => {
                ("authorization", "Bearer ", token)
            }
            Account::Desec(token) => ("authorization", "Token ", token),
            Account::PowerDns { token, .. } => ("x-api-key", "", token),
            Account::Route53 { key_id, secret } => {
                let secret = secret.read().await?;
                return self.send(route53::sign(request, &body, key_id, &secret), body, &secret).await;
            }
            Account::AcmeDns(_) => unreachable!("each registration has its own credentials"),
        };
        let token = token.read().await?;
        self.send(request.header(header, format!("{scheme}{}", *token)), body, &token).await
    }

    pub(crate) fn request(&self, method: &str, path: &str) -> Builder {
        let format = if self.uses_xml() { "application/xml" } else { "application/json" };
        Request::builder().method(method).uri(format!("{}{path}", *self.url)).header("content-type", format)
    }

    pub(crate) async fn send(&self, request: Builder, body: String, secret: &str) -> Result<String, ApiError> {
        let (request, client) = (request.body(bytes::Bytes::from(body))?, Outbound::for_operators().client(LIMITS));
        let (throttle, mut backoff) = (Throttle::of(request.uri(), secret), Backoff::new(FIRST_RETRY, LAST_RETRY * 2));
        loop {
            throttle.admit().await?;
            let response = client.send_with_retries(request.clone()).await?;
            let status = response.status();
            if status.is_success() {
                throttle.relax();
                return self.accept(&response, secret);
            }
            let requested = retry_after_up_to(response.headers(), MAX_RETRY_AFTER).unwrap_or_default();
            if status == StatusCode::TOO_MANY_REQUESTS || requested > LAST_RETRY {
                return Err(throttle.pause(requested, describe(&response, secret)));
            }
            if self.is_final(status) || backoff.delay() > LAST_RETRY {
                return Err(ApiError::Refused { status, response: describe(&response, secret) });
            }
            tokio::time::sleep(backoff.next_delay(requested)).await;
        }
    }

    /// Returns the body of a successful response. A proxy's page must not pass for a change, or for an empty zone.
    fn accept(&self, response: &Response<bytes::Bytes>, secret: &str) -> Result<String, ApiError> {
        let text = String::from_utf8_lossy(response.body()).trim().to_owned();
        let is_from_api = match serde_json::from_str::<Value>(&text) {
            // Cloudflare and Hetzner also report failures in the body.
            Ok(json) if json["success"] == false || json["action"]["status"] == "error" => {
                return Err(ApiError::Refused { status: response.status(), response: describe(response, secret) });
            }
            Ok(_) => !self.uses_xml(),
            Err(_) if self.uses_xml() && text.starts_with('<') => !text.to_ascii_lowercase().contains("<html"),
            Err(_) => text.is_empty(),
        };
        if is_from_api { Ok(text) } else { Err(ApiError::Unexpected(describe(response, secret))) }
    }

    /// Returns true if repeating the request soon cannot help. Any other refusal may mean that the zone is busy.
    fn is_final(&self, status: StatusCode) -> bool {
        match status.as_u16() {
            // Route 53 has this status for throttling and for concurrent changes too.
            400 => !self.uses_xml(),
            401..=405 | 422 => true,
            // The HTTP client has already repeated these.
            408 | 500.. => true,
            _ => false,
        }
    }

    fn uses_xml(&self) -> bool {
        matches!(self.account, Account::Route53 { .. })
    }
}

/// Returns the status and the provider's reason.
fn describe(response: &Response<bytes::Bytes>, secret: &str) -> String {
    let mut text = reason::of_body(response.body(), &[secret]);
    // deSEC puts each reason under the name of the invalid field, and Hetzner under the failed action.
    if let Ok(json) = serde_json::from_slice::<Value>(response.body())
        && text.is_empty()
    {
        text = reason::quote(json.pointer("/action/error").unwrap_or(&json), &[secret]);
    }
    let status = response.status();
    if text.is_empty() || Some(text.as_str()) == status.canonical_reason() {
        return status.to_string();
    }
    format!("{status}: {text}")
}

/// Returns the array at a JSON pointer. Only an empty array means that there are no items.
pub(crate) fn list<'a>(json: &'a Value, pointer: &str) -> Result<&'a [Value], ApiError> {
    let items = json.pointer(pointer).and_then(Value::as_array);
    items.map(Vec::as_slice).ok_or_else(|| ApiError::Unexpected(format!("no list at {pointer:?}")))
}

/// Returns a number or a string as text.
pub(crate) fn plain(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), |text| text.trim_matches('"').into())
}
