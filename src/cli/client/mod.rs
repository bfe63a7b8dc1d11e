//! The REST API client.
//!
//! It connects to the admin socket, or to the first responsive server in a list of URLs. If a connection fails, a
//! server times out, or a gateway returns 502, 503 or 504, the request is retried on the next server. Retries of a
//! write reuse the same `Idempotency-Key`, so the change is applied only once.

mod connect;
mod download;
mod effect;
pub(super) mod error;
mod paging;
mod planned;
mod private_keys;
mod url;

use super::error::Error;
use bytes::Bytes;
use connect::{AnyStream, Connector};
use error::{ErrorResponse, RequestError, Response};
use http::{HeaderValue, Method, Request, StatusCode, header};
use http_body_util::{BodyExt, Full, Limited};
use quorumscale_api::route::{Route, V2};
use quorumscale_config::CliConfig;
use quorumscale_util::http_client;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::time::Instant;

/// The size limit of a response, enough for about 50,000 nodes in JSON.
const MAX_RESPONSE: usize = 64 << 20;

/// The timeout for a membership or leadership change, which may require an election.
pub(super) const CHANGE_TIMEOUT: Duration = Duration::from_secs(30);

/// The largest page that the server returns.
pub(super) const PAGE_SIZE: usize = 1000;

/// The delay before retrying the list of servers.
const RETRY_DELAY: Duration = Duration::from_millis(250);

/// Sends requests to servers.
pub(super) struct Client {
    target: Target,
    pub connector: Connector,
    /// The timeout for one server's response.
    timeout: Duration,
    tailnet: Option<HeaderValue>,
    /// The revision that writes are conditional on.
    revision: Option<HeaderValue>,
}

enum Target {
    Socket(PathBuf),
    Servers { urls: Vec<url::Url>, authorization: HeaderValue },
}

/// A request, independent of the server that receives it.
struct ApiRequest<'a> {
    /// The description of the action for error messages, such as `listing nodes`.
    action: &'static str,
    method: Method,
    path: &'a str,
    body: Option<Bytes>,
    idempotency_key: Option<String>,
    revision: Option<&'a HeaderValue>,
    /// The entry of a tailnet file that the request creates a resource for.
    entry: Option<&'a HeaderValue>,
    tailnet: Option<&'a HeaderValue>,
    timeout: Duration,
}

/// Why there is no response from a server.
struct NoResponse {
    cause: RequestError,
    /// Whether the server may have received the request, and may still execute it.
    may_be_received: bool,
}

impl Client {
    /// Creates a client from the configuration. `roots` is a file of additional trusted root certificates.
    pub(super) fn new(program: &str, socket: PathBuf, cli: &CliConfig, roots: Option<&Path>) -> Result<Self, Error> {
        let connector = Connector::new(program, cli.insecure, roots);
        let with_target = |target| Self { target, connector, timeout: cli.timeout, tailnet: None, revision: None };
        if cli.address.is_empty() {
            return Ok(with_target(Target::Socket(socket)));
        }
        let addresses = cli.address.split([',', ' ']).filter(|address| !address.is_empty());
        let urls = addresses.map(url::parse).collect::<Result<Vec<_>, _>>()?;
        if cli.api_key.is_empty() {
            return Err(Error::message(
                "a server URL requires an API key: pass --api-key or set HEADSCALE_CLI_API_KEY",
            ));
        }
        let mut authorization = HeaderValue::from_str(&format!("Bearer {}", *cli.api_key))
            .map_err(|_| Error::message("the API key contains invalid characters"))?;
        authorization.set_sensitive(true);
        Ok(with_target(Target::Servers { urls, authorization }))
    }

    /// Makes all requests apply to a tailnet.
    pub(super) fn in_tailnet(self, name: Option<&str>) -> Result<Self, Error> {
        let header = |name: &str| {
            let invalid = || Error::message(format!("invalid tailnet {name:?}: use a name from \"tailnets list\""));
            HeaderValue::from_str(name).ok().filter(|_| !name.is_empty()).ok_or_else(invalid)
        };
        Ok(Self { tailnet: name.map(header).transpose()?, ..self })
    }

    /// Raises the timeout to at least this duration.
    pub(super) fn with_min_timeout(mut self, at_least: Duration) -> Self {
        self.timeout = self.timeout.max(at_least);
        self
    }

    /// Returns an error if the response, which contains a secret, would be sent unencrypted.
    pub(super) fn must_be_private(&self) -> Result<(), Error> {
        match &self.target {
            Target::Socket(_) => Ok(()),
            Target::Servers { urls, .. } => url::require_encryption(urls),
        }
    }

    /// Calls an operation without a request body.
    pub(super) async fn call<T: DeserializeOwned>(&self, action: &'static str, route: Route) -> Result<T, Error> {
        parse(action, &self.request(action, route, None).await?.body)
    }

    /// Reads a resource, and also returns a client whose writes fail if someone else has changed it since.
    pub(super) async fn read_for_update<T: DeserializeOwned>(
        self,
        action: &'static str,
        route: Route,
    ) -> Result<(T, Self), Error> {
        let reply = self.request(action, route, None).await?;
        let revision = reply.headers.get(quorumscale_api::REVISION).cloned();
        Ok((parse(action, &reply.body)?, Self { revision, ..self }))
    }

    /// Calls an operation with a JSON body.
    pub(super) async fn send<T: DeserializeOwned>(
        &self,
        action: &'static str,
        route: Route,
        body: &impl Serialize,
    ) -> Result<T, Error> {
        let body = serde_json::to_vec(body).map_err(|error| Error::message(format!("{action}: {error}")))?;
        private_keys::reject(action, &body)?;
        parse(action, &self.request(action, route, Some(body.into())).await?.body)
    }

    /// Returns a successful response.
    async fn request(&self, action: &'static str, route: Route, body: Option<Bytes>) -> Result<Response, Error> {
        self.perform(self.prepare(action, route.method(), &route.uri(), body)).await
    }

    fn prepare<'a>(
        &'a self,
        action: &'static str,
        method: Method,
        path: &'a str,
        body: Option<Bytes>,
    ) -> ApiRequest<'a> {
        let is_write = method != Method::GET;
        let idempotency_key = is_write.then(|| hex::encode(rand::random::<[u8; 16]>()));
        ApiRequest {
            action,
            method,
            path,
            body,
            idempotency_key,
            revision: self.revision.as_ref(),
            entry: None,
            tailnet: self.tailnet.as_ref(),
            timeout: self.timeout,
        }
    }

    async fn perform(&self, api_request: ApiRequest<'_>) -> Result<Response, Error> {
        let reply = match &self.target {
            Target::Socket(socket) => self.send_to_socket(socket, &api_request).await?,
            Target::Servers { urls, authorization } => self.send_to_servers(urls, authorization, &api_request).await?,
        };
        if !reply.status.is_success() {
            let response = ErrorResponse::new(&reply);
            return Err(match api_request.path.starts_with(V2::ROOT) {
                true => Error::Tailscale { status: reply.status.as_u16(), response },
                false => Error::Api(response),
            });
        }
        Ok(reply)
    }

    async fn send_to_socket(&self, socket: &Path, api_request: &ApiRequest<'_>) -> Result<Response, Error> {
        let failed = |failure| api_request.failed(failure);
        let attempt = async {
            let stream = self.connector.socket(socket, api_request.timeout).await.map_err(|error| match error {
                RequestError::SocketDenied { .. } => Error::message(error.to_string()),
                error => failed(NoResponse::not_applied(error)),
            })?;
            let request = api_request
                .request("local", api_request.path, None)
                .map_err(|cause| failed(NoResponse::not_applied(cause)))?;
            exchange(stream, request).await.map_err(failed)
        };
        // Let the connection's own timeout fire first, because it has a better error message.
        let time_limit = api_request.timeout + Duration::from_millis(100);
        tokio::time::timeout(time_limit, attempt)
            .await
            .unwrap_or_else(|_| Err(failed(NoResponse::maybe_applied(RequestError::Timeout))))
    }

    /// Tries each server in turn until one responds. Keeps retrying until the timeout, because the cluster may be
    /// electing a leader.
    async fn send_to_servers(
        &self,
        urls: &[url::Url],
        authorization: &HeaderValue,
        api_request: &ApiRequest<'_>,
    ) -> Result<Response, Error> {
        let started = Instant::now();
        loop {
            let mut failures = Vec::new();
            let mut rejection = None;
            for url in urls {
                let attempt = self.send_to_server(url, authorization, api_request, urls.len() > 1);
                let timed_out = |_| Err(NoResponse::maybe_applied(RequestError::Timeout));
                match tokio::time::timeout(api_request.timeout, attempt).await.unwrap_or_else(timed_out) {
                    Ok(reply) if is_retryable(reply.status) => rejection = Some(reply),
                    Ok(reply) => return Ok(reply),
                    Err(failure) => failures.push((url, failure)),
                }
            }
            let is_last_round = urls.len() == 1 || started.elapsed() + RETRY_DELAY >= api_request.timeout;
            match rejection {
                Some(reply) if is_last_round => return Ok(reply),
                None if is_last_round => return Err(api_request.failed_everywhere(failures)),
                _ => tokio::time::sleep(RETRY_DELAY).await,
            }
        }
    }

    async fn send_to_server(
        &self,
        url: &url::Url,
        authorization: &HeaderValue,
        api_request: &ApiRequest<'_>,
        has_fallback: bool,
    ) -> Result<Response, NoResponse> {
        let stream = self.connector.server(url, has_fallback).await.map_err(NoResponse::not_applied)?;
        let request = api_request.request(&url.authority, &url.with_path(api_request.path), Some(authorization));
        exchange(stream, request.map_err(NoResponse::not_applied)?).await
    }
}

impl ApiRequest<'_> {
    fn request(
        &self,
        host: &str,
        path: &str,
        authorization: Option<&HeaderValue>,
    ) -> Result<Request<Full<Bytes>>, RequestError> {
        let mut request = Request::builder()
            .method(self.method.clone())
            .uri(path)
            .header(header::HOST, host)
            .header(header::ACCEPT, "application/json, application/problem+json")
            .header(header::USER_AGENT, concat!("quorumscale/", env!("CARGO_PKG_VERSION")));
        if let Some(authorization) = authorization {
            request = request.header(header::AUTHORIZATION, authorization);
        }
        if let Some(key) = &self.idempotency_key {
            request = request.header("Idempotency-Key", key);
        }
        if let Some(revision) = self.revision {
            request = request.header(quorumscale_api::IF_REVISION, revision);
        }
        if let Some(entry) = self.entry {
            request = request.header(quorumscale_api::ENTRY, entry);
        }
        if let Some(tailnet) = self.tailnet {
            request = request.header(quorumscale_api::gateway::HEADER, tailnet);
        }
        if self.body.is_some() {
            request = request.header(header::CONTENT_TYPE, "application/json");
        }
        request.body(Full::new(self.body.clone().unwrap_or_default())).map_err(RequestError::InvalidRequest)
    }

    fn failed(&self, failure: NoResponse) -> Error {
        let may_be_applied = self.may_be_applied(&failure);
        Error::Unreachable { action: self.action, cause: Box::new(failure.cause), may_be_applied }
    }

    fn failed_everywhere(&self, mut failures: Vec<(&url::Url, NoResponse)>) -> Error {
        if failures.len() == 1
            && let Some((_, failure)) = failures.pop()
        {
            return self.failed(failure);
        }
        let may_be_applied = failures.iter().any(|(_, failure)| self.may_be_applied(failure));
        let failures = failures.into_iter().map(|(url, failure)| (url.base.clone(), failure.cause)).collect();
        Error::AllUnreachable { action: self.action, failures, may_be_applied }
    }

    /// Returns whether the request was a write that the server may have applied.
    fn may_be_applied(&self, failure: &NoResponse) -> bool {
        failure.may_be_received && effect::is_change(&self.method, self.path, self.body.as_deref())
    }
}

impl NoResponse {
    /// Creates the error for a request that was not sent, or that changes nothing.
    fn not_applied(cause: RequestError) -> Self {
        Self { cause, may_be_received: false }
    }

    /// Creates the error for a request that was sent completely or partially.
    fn maybe_applied(cause: RequestError) -> Self {
        Self { cause, may_be_received: true }
    }
}

fn parse<T: DeserializeOwned>(action: &str, body: &[u8]) -> Result<T, Error> {
    serde_json::from_slice(if body.is_empty() { b"null" } else { body })
        .map_err(|error| Error::message(format!("{action}: the server returned an invalid API response: {error}")))
}

async fn exchange(stream: AnyStream, request: Request<Full<Bytes>>) -> Result<Response, NoResponse> {
    let sent = http_client::exchange(stream, request).await;
    let (response, _connection) = sent.map_err(|error| NoResponse::maybe_applied(RequestError::Http(error)))?;
    let (head, body) = response.into_parts();
    let body = Limited::new(body, MAX_RESPONSE).collect().await;
    let body = body.map_err(|error| NoResponse::maybe_applied(RequestError::Body(error)))?.to_bytes();
    Ok(Response { status: head.status, headers: head.headers, body })
}

/// Returns whether the request is worth retrying, on another server or later.
fn is_retryable(status: StatusCode) -> bool {
    matches!(status, StatusCode::BAD_GATEWAY | StatusCode::SERVICE_UNAVAILABLE | StatusCode::GATEWAY_TIMEOUT)
}
