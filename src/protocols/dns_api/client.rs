//! Sends authenticated requests, and explains refusals.

use crate::{Account, Api, ApiError, Secret, route53};
use http::Request;
use http::request::Builder;
use quorumscale_util::http_client::RequestLimits;
use quorumscale_util::outbound::Outbound;
use quorumscale_util::sensitive::Sensitive;
use quorumscale_util::text_file;
use serde_json::Value;
use std::time::Duration;

const LIMITS: RequestLimits = RequestLimits { time: Duration::from_secs(15), body: 4 << 20 };
const MAX_DETAIL: usize = 120;
/// The delays in seconds while another change to the zone is in progress.
const BUSY_DELAYS: [u64; 4] = [1, 2, 4, 8];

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
        self.json("GET", path, Value::Null).await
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
                return send(route53::sign(request, &body, key_id, &secret), body, &secret).await;
            }
            Account::AcmeDns(_) => unreachable!("each registration has its own credentials"),
        };
        let token = token.read().await?;
        send(request.header(header, format!("{scheme}{}", *token)), body, &token).await
    }

    pub(crate) fn request(&self, method: &str, path: &str) -> Builder {
        let format =
            if matches!(self.account, Account::Route53 { .. }) { "application/xml" } else { "application/json" };
        Request::builder().method(method).uri(format!("{}{path}", *self.url)).header("content-type", format)
    }
}

pub(crate) async fn send(request: Builder, body: String, secret: &str) -> Result<String, ApiError> {
    let (request, client) = (request.body(bytes::Bytes::from(body))?, Outbound::for_operators().client(LIMITS));
    let mut delays = BUSY_DELAYS.into_iter();
    loop {
        let response = client.send_with_retries(request.clone()).await?;
        let (status, text) = (response.status(), String::from_utf8_lossy(response.body()).into_owned());
        if status.is_success() {
            return Ok(text);
        }
        let code = route53::elements(&text, "Code").next();
        let is_busy =
            matches!(status.as_u16(), 409 | 423) || matches!(code, Some("Throttling" | "PriorRequestNotComplete"));
        if let Some(seconds) = delays.next().filter(|_| is_busy) {
            tokio::time::sleep(Duration::from_secs(seconds)).await;
            continue;
        }
        let json: Value = serde_json::from_str(&text).unwrap_or_default();
        let places = ["/errors/0/message", "/error/message", "/error", "/message", "/detail"];
        let detail = places.iter().find_map(|place| json.pointer(place)?.as_str()).or(code);
        let detail = detail
            .map(|it| format!(" ({:.MAX_DETAIL$})", it.replace(secret, "(redacted)").replace(char::is_control, " ")));
        return Err(ApiError::Refused { status, detail: detail.unwrap_or_default() });
    }
}
