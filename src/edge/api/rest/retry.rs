//! Runs a request with an `Idempotency-Key` once, and returns its response again for each retry.
//!
//! This comes after the route's permission check and before its handler, so a retry is not validated against a state
//! that the first attempt has changed. [`quorumscale_admin::retries`] stores the responses.

use crate::import::MAX_IMPORT;
use crate::rest::body::{MAX_BODY, MAX_POLICY_BODY};
use crate::rest::operation::Tailnet;
use crate::rest::problem::ApiError;
use crate::rest::revision::IF_REVISION;
use crate::scheduling;
use axum::body::{Body, Bytes, HttpBody};
use axum::extract::{FromRequestParts, MatchedPath};
use axum::http::request::Parts;
use axum::http::{HeaderName, HeaderValue, StatusCode};
use axum::response::Response;
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt, stream};
use quorumscale_admin::auth::Principal;
use quorumscale_admin::error::{ErrorKind, OperationError};
use quorumscale_admin::retries::{MAX_RESPONSE, Retryable, StoredResponse};
use quorumscale_cluster::WriteContext;
use sha2::{Digest, Sha256};
use std::time::Duration;

/// The operations that have to work while nothing can be read or written.
const WITHOUT_QUORUM: [&str; 4] = ["createConsoleLink", "signOut", "skipLogEntry", "transferLeader"];
/// How long those wait for the current state.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(1);

/// The idempotency key for a request's command, as an extension.
#[derive(Clone)]
pub(super) struct RequestKey(pub String);

pub(super) type Handler = Box<dyn FnOnce(Parts, Body) -> BoxFuture<'static, Response> + Send>;

/// Runs the handler of an operation that can change something, unless an earlier attempt has succeeded.
pub(super) async fn run_once(
    operation: &'static str,
    tailnet: Tailnet,
    mut parts: Parts,
    body: Body,
    handler: Handler,
) -> Result<Response, ApiError> {
    // A backup is a download, which a retry has to repeat. A part of a release can be repeated, and is not stored.
    if !parts.headers.contains_key("idempotency-key") || ["createBackup", "uploadRelease"].contains(&operation) {
        return Ok(handler(parts, body).await);
    }
    let scoped_key = WriteContext::from_request_parts(&mut parts, &tailnet).await?.idempotency_key.unwrap_or_default();
    let principal = Principal::from_request_parts(&mut parts, &tailnet).await?;
    let Tailnet(options) = tailnet;
    let limit = match operation {
        "import" | "importTailnet" => MAX_IMPORT,
        _ if principal.member().is_some() => MAX_BODY,
        _ => MAX_POLICY_BODY,
    };
    let bytes = match buffer(body, limit).await? {
        Buffered::Whole(bytes) => bytes,
        // The handler's error names the operation's own limit.
        Buffered::TooLarge(body) => return Ok(handler(parts, body).await),
    };
    let view = match WITHOUT_QUORUM.contains(&operation) {
        true => tokio::time::timeout(LOOKUP_TIMEOUT, options.cluster.linearizable()).await.ok().and_then(Result::ok),
        false => Some(options.cluster.linearizable().await?),
    };
    // Until the upgrade is finished, a key identifies only a command, and so it does for that command's later retries.
    if !view.is_some_and(|view| view.has_current_rules() && view.remembered_outcome(&scoped_key).is_none()) {
        return Ok(handler(parts, bytes.into()).await);
    }
    let request = Retryable::new(&options, principal, &scoped_key, &digest(&parts, &bytes));
    if let Some(stored) = request.earlier_response(&options).await? {
        return Ok(restore(stored));
    }
    parts.extensions.insert(RequestKey(request.key.clone()));
    let extensions = parts.extensions.clone();
    let attempt = async move {
        let response = handler(parts, bytes.into()).await;
        if response.status().is_success() {
            let (response, stored) = copy(response).await?;
            request.finish(&options, stored).await;
            return Ok(response);
        }
        // An overlapping attempt may have caused the failure by succeeding.
        Ok::<_, OperationError>(request.earlier_response(&options).await?.map_or(response, restore))
    };
    // A client retries when its connection is cut, which must not stop the first attempt halfway.
    let finished = scheduling::detach(&extensions, attempt.boxed()).await;
    Ok(finished.ok_or_else(|| OperationError::new(ErrorKind::Internal, "the request failed unexpectedly"))??)
}

enum Buffered {
    Whole(Bytes),
    /// The same content as the original body.
    TooLarge(Body),
}

async fn buffer(body: Body, limit: usize) -> Result<Buffered, OperationError> {
    let (mut chunks, mut bytes) = (body.into_data_stream(), Vec::<u8>::new());
    while let Some(chunk) = chunks.next().await {
        let chunk = chunk.map_err(|error| OperationError::bad_request("reading request body").because(error))?;
        bytes.extend_from_slice(&chunk);
        if bytes.len() > limit {
            let start = stream::iter([Ok::<_, axum::Error>(Bytes::from(bytes))]);
            return Ok(Buffered::TooLarge(Body::from_stream(start.chain(chunks))));
        }
    }
    Ok(Buffered::Whole(bytes.into()))
}

/// Hashes the parts of a request that determine its effect.
fn digest(parts: &Parts, body: &[u8]) -> [u8; 32] {
    // The URI lacks the API version.
    let route = parts.extensions.get::<MatchedPath>().map_or("", MatchedPath::as_str);
    let line = format!("{} {route} {}?{}", parts.method, parts.uri.path(), parts.uri.query().unwrap_or_default());
    let header = |name: &str| parts.headers.get(name).map(HeaderValue::as_bytes).unwrap_or_default();
    let mut hash = Sha256::new();
    for part in [line.as_bytes(), header("if-match"), header(IF_REVISION), body] {
        hash.update((part.len() as u64).to_be_bytes());
        hash.update(part);
    }
    hash.finalize().into()
}

/// Returns a response, and a copy of it unless it is too large to store.
async fn copy(response: Response) -> Result<(Response, Option<StoredResponse>), OperationError> {
    if response.body().size_hint().exact().is_none_or(|size| size > MAX_RESPONSE as u64) {
        return Ok((response, None));
    }
    let (parts, body) = response.into_parts();
    let bytes = axum::body::to_bytes(body, MAX_RESPONSE).await;
    let bytes = bytes.map_err(|error| OperationError::new(ErrorKind::Internal, "responding").because(error))?;
    let headers = parts.headers.iter().filter_map(|(name, it)| Some((name.to_string(), it.to_str().ok()?.to_owned())));
    let (status, headers) = (parts.status.as_u16(), headers.collect());
    let stored = String::from_utf8(bytes.to_vec()).ok().map(|body| StoredResponse { status, headers, body });
    Ok((Response::from_parts(parts, bytes.into()), stored))
}

fn restore(StoredResponse { status, headers, body }: StoredResponse) -> Response {
    let mut response = Response::new(Body::from(body));
    *response.status_mut() = StatusCode::from_u16(status).unwrap_or(StatusCode::OK);
    for (name, value) in headers {
        if let (Ok(name), Ok(value)) = (HeaderName::try_from(name), HeaderValue::try_from(value)) {
            response.headers_mut().append(name, value);
        }
    }
    response
}
