//! A webhook receiver that checks signatures as Tailscale's documentation describes.

use crate::support::eventually_some;
use axum::http::{HeaderMap, Method, StatusCode, header};
use serde_json::Value;
use sha2::{Digest, Sha256};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use tokio_util::task::AbortOnDropHandle;

/// The configuration that allows requests to a [`Receiver`].
pub const ALLOW_LOOPBACK: &str = "outbound: {allowed_networks: [127.0.0.1/32]}\n";

pub struct Receiver {
    pub url: String,
    log: Arc<Mutex<Log>>,
    _server: AbortOnDropHandle<()>,
}

/// A receiver's settings, and the requests that it got.
#[derive(Default)]
pub struct Log {
    pub secret: String,
    pub behavior: Behavior,
    pub requests: usize,
    /// The bodies of the requests that had a valid signature and were acknowledged.
    pub accepted: Vec<Value>,
}

#[derive(Clone, Default)]
pub enum Behavior {
    #[default]
    Accept,
    /// Reads the request, but never responds.
    Hang,
    Redirect(String),
    /// Responds with 429, and asks for a delay of this many seconds.
    Throttle(u32),
    /// Responds with 413 to a body that has more bytes than this.
    Limit(usize),
    /// Responds with 400 to a body that contains this text.
    Reject(&'static str),
    /// Responds with 500 to a body that contains this text.
    Crash(&'static str),
    /// Responds with 400 to this many requests, and accepts the later ones.
    RejectFirst(usize),
}

impl Receiver {
    pub async fn start() -> Self {
        Self::start_at(std::net::Ipv4Addr::LOCALHOST).await
    }

    pub async fn start_at(address: std::net::Ipv4Addr) -> Self {
        let listener = tokio::net::TcpListener::bind((address, 0)).await.expect("a port");
        let url = format!("http://{}", listener.local_addr().expect("an address"));
        let log = Arc::<Mutex<Log>>::default();
        let shared = log.clone();
        let app = axum::Router::new().fallback(move |method: Method, headers: HeaderMap, body: String| {
            let response = match method == Method::OPTIONS {
                // A replica is probing the path to this receiver.
                true => Some((StatusCode::METHOD_NOT_ALLOWED, HeaderMap::new())),
                false => shared.lock().unwrap().receive(&headers, &body),
            };
            async move {
                match response {
                    Some(response) => response,
                    None => std::future::pending().await,
                }
            }
        });
        let server = tokio::spawn(async move { axum::serve(listener, app).await.expect("a server") });
        Self { url, log, _server: AbortOnDropHandle::new(server) }
    }

    pub fn log(&self) -> MutexGuard<'_, Log> {
        self.log.lock().unwrap()
    }

    /// Returns the accepted events of a type, in the order in which they arrived.
    pub fn events(&self, kind: &str) -> Vec<Value> {
        let log = self.log();
        log.accepted
            .iter()
            .filter_map(Value::as_array)
            .flatten()
            .filter(|event| event["type"] == kind)
            .cloned()
            .collect()
    }

    /// Waits for an event of a type, and returns the first one.
    pub async fn event(&self, kind: &str) -> Value {
        eventually_some(&format!("a {kind} event"), Duration::from_secs(60), || self.events(kind).into_iter().next())
            .await
    }
}

impl Log {
    fn receive(&mut self, headers: &HeaderMap, body: &str) -> Option<(StatusCode, HeaderMap)> {
        self.requests += 1;
        let mut response_headers = HeaderMap::new();
        let status = match &self.behavior {
            Behavior::Hang => return None,
            Behavior::Redirect(url) => {
                response_headers.insert(header::LOCATION, url.parse().expect("a URL"));
                StatusCode::TEMPORARY_REDIRECT
            }
            Behavior::Throttle(seconds) => {
                response_headers.insert(header::RETRY_AFTER, (*seconds).into());
                StatusCode::TOO_MANY_REQUESTS
            }
            Behavior::Limit(bytes) if body.len() > *bytes => StatusCode::PAYLOAD_TOO_LARGE,
            Behavior::Reject(text) if body.contains(text) => StatusCode::BAD_REQUEST,
            Behavior::Crash(text) if body.contains(text) => StatusCode::INTERNAL_SERVER_ERROR,
            Behavior::RejectFirst(count) if self.requests <= *count => StatusCode::BAD_REQUEST,
            _ if is_signed(&self.secret, headers, body) => {
                self.accepted.push(serde_json::from_str(body).expect("JSON"));
                StatusCode::NO_CONTENT
            }
            _ => StatusCode::UNAUTHORIZED,
        };
        Some((status, response_headers))
    }
}

fn is_signed(secret: &str, headers: &HeaderMap, body: &str) -> bool {
    let header = headers["tailscale-webhook-signature"].to_str().expect("text");
    let (time, signature) = header.strip_prefix("t=").and_then(|rest| rest.split_once(",v1=")).expect("t and v1");
    let age = jiff::Timestamp::now().as_second() - time.parse::<i64>().expect("seconds");
    age.abs() < 300 && signature == hmac(secret, &format!("{time}.{body}"))
}

/// Computes HMAC-SHA256 (RFC 2104) without the library that the server uses.
fn hmac(secret: &str, text: &str) -> String {
    let mut key = if secret.len() > 64 { Sha256::digest(secret).to_vec() } else { secret.as_bytes().to_vec() };
    key.resize(64, 0);
    let hash = |pad: u8, data: &[u8]| {
        let padded: Vec<u8> = key.iter().map(|byte| byte ^ pad).collect();
        Sha256::digest([padded.as_slice(), data].concat()).to_vec()
    };
    hex::encode(hash(0x5c, &hash(0x36, text.as_bytes())))
}
