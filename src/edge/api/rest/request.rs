//! Extractors for the parts of a request other than its body.

use crate::rest::operation::Tailnet;
use crate::rest::problem::ApiError;
use crate::rest::retry::RequestKey;
use axum::extract::{ConnectInfo, FromRequestParts};
use axum::http::Extensions;
use axum::http::request::Parts;
use quorumscale_admin::auth::Principal;
use quorumscale_admin::error::{ErrorKind, OperationError};
use quorumscale_admin::formats::read_id;
use quorumscale_cluster::WriteContext;
use quorumscale_state::{Origin, State};
use std::collections::HashMap;
use std::net::SocketAddr;
use std::str::FromStr;
use std::sync::Arc;

/// The UID of the process connected to the Unix socket. Added as an extension to each request on the socket.
#[derive(Clone, Copy, Debug)]
pub struct SocketUser(pub u32);

/// Returns the client's IP address, or `unknown`.
pub fn peer_address(extensions: &Extensions) -> String {
    let peer = extensions.get::<ConnectInfo<SocketAddr>>();
    peer.map_or_else(|| "unknown".into(), |peer| peer.0.ip().to_canonical().to_string())
}

impl SocketUser {
    /// Returns the user's name from `/etc/passwd`, or else the UID.
    pub(crate) fn name(self) -> String {
        let passwd = std::fs::read_to_string("/etc/passwd").unwrap_or_default();
        let found = passwd.lines().find_map(|line| {
            let mut fields = line.split(':');
            let name = fields.next()?;
            (fields.nth(1)?.parse() == Ok(self.0)).then(|| name.to_owned())
        });
        found.unwrap_or_else(|| format!("uid {}", self.0))
    }
}

/// The maximum length of an `Idempotency-Key`, which stays in the replicated state for a day.
pub const MAX_IDEMPOTENCY_KEY: usize = 128;

/// The expected format of a time, for error messages.
pub const RFC_3339: &str = "an RFC 3339 timestamp such as 2027-01-02T03:04:05Z";

/// Parses an RFC 3339 timestamp. Callers send `9999-12-31` to mean "never", which is just outside the range of
/// [`jiff::Timestamp`], so the last hours of that year are clamped.
pub fn parse_timestamp(text: &str) -> Option<jiff::Timestamp> {
    text.parse().ok().or_else(|| {
        let year_before: jiff::Timestamp = format!("9998-12-3{}", text.strip_prefix("9999-12-3")?).parse().ok()?;
        let year_end: jiff::Timestamp = "9999-01-01T00:00:00Z".parse().ok()?;
        "9999-12-30T22:00:00Z".parse().ok().filter(|_| year_before < year_end)
    })
}

/// The header that requests a stale read, as `?stale=true` does.
const STALE_HEADER: &str = "x-quorumscale-stale";

impl FromRequestParts<Tailnet> for WriteContext {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _state: &Tailnet) -> Result<Self, ApiError> {
        let mut values = parts.headers.get_all("idempotency-key").iter();
        let origin = parts.extensions.get::<Origin>().cloned();
        if let Some(RequestKey(key)) = parts.extensions.get::<RequestKey>() {
            return Ok(Self { idempotency_key: Some(key.clone()), origin });
        }
        let Some(value) = values.next() else { return Ok(Self { idempotency_key: None, origin }) };
        let bytes = value.as_bytes();
        let is_valid = values.next().is_none()
            && (1..=MAX_IDEMPOTENCY_KEY).contains(&bytes.len())
            && bytes.iter().all(u8::is_ascii_graphic);
        if !is_valid {
            return Err(OperationError::bad_request(format!(
                "the Idempotency-Key header must appear only once and contain 1 to {MAX_IDEMPOTENCY_KEY} visible \
                 ASCII characters"
            ))
            .into());
        }
        let text = value.to_str().unwrap_or_default();
        // Scope keys to the principal, so that one caller cannot replay or block another caller's request.
        let key = match origin.as_ref().and_then(|origin| origin.actor.as_ref()) {
            Some(actor) => format!("{text} of {actor}"),
            None => text.to_owned(),
        };
        // The jobs of one federated identity don't trust each other either.
        let key = match parts.extensions.get().and_then(Principal::workload) {
            Some(workload) => format!("{key} as {}, job {:x}", workload.subject, workload.job),
            None => key,
        };
        Ok(Self { idempotency_key: Some(key), origin })
    }
}

/// Whether the request allows a stale read. The middleware also sets this for an outage session without a quorum.
#[derive(Clone, Copy)]
pub struct AllowStale(pub bool);

impl<S: Send + Sync> FromRequestParts<S> for AllowStale {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _state: &S) -> Result<Self, ApiError> {
        let by_header = parts.headers.get(STALE_HEADER).is_some_and(|value| value == "true");
        let by_session = parts.extensions.get::<Self>().is_some_and(|stale| stale.0);
        Ok(Self(by_header || by_session || Params::of(parts)?.flag("stale")?))
    }
}

/// The state to serve a read from. It is linearizable unless the request allows a stale read of the local state.
pub struct ReadState(pub Arc<State>);

impl FromRequestParts<Tailnet> for ReadState {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, Tailnet(options): &Tailnet) -> Result<Self, ApiError> {
        let AllowStale(stale) = AllowStale::from_request_parts(parts, options).await?;
        let view = if stale { options.cluster.view() } else { options.cluster.linearizable().await? };
        Ok(Self(view))
    }
}

/// The query parameters of a request. If a parameter is repeated, the last value wins.
#[derive(Debug, Default)]
pub struct Params(HashMap<String, String>);

impl Params {
    /// Parses a request's query string.
    pub fn of(parts: &Parts) -> Result<Self, OperationError> {
        let pairs = axum::extract::Query::<Vec<(String, String)>>::try_from_uri(&parts.uri)
            .map_err(|error| OperationError::bad_request("reading the query").because(error))?;
        Ok(Self(pairs.0.into_iter().map(|(name, value)| (camel_case(&name), value)).collect()))
    }

    /// Returns the raw value of a parameter.
    pub fn text(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    /// Parses a boolean parameter as Go's `ParseBool` does. A missing parameter is false.
    pub fn flag(&self, name: &str) -> Result<bool, OperationError> {
        match self.text(name) {
            None | Some("false" | "False" | "FALSE" | "f" | "F" | "0") => Ok(false),
            Some("true" | "True" | "TRUE" | "t" | "T" | "1") => Ok(true),
            Some(other) => Err(invalid_param(name, "true or false", other)),
        }
    }
}

/// Converts a protobuf field name (`acl_tags`) to the API's form (`aclTags`). Headscale 0.29 and earlier accept both.
pub fn camel_case(name: &str) -> String {
    let mut camel = String::with_capacity(name.len());
    let mut capitalize = false;
    for letter in name.chars() {
        match letter {
            '_' if !camel.is_empty() => capitalize = true,
            _ if std::mem::take(&mut capitalize) => camel.push(letter.to_ascii_uppercase()),
            _ => camel.push(letter),
        }
    }
    camel
}

/// Returns the error for an invalid query parameter.
pub fn invalid_param(name: &str, expected: &str, got: &str) -> OperationError {
    OperationError::invalid().at(
        format!("query.{name}"),
        format!("{name}: expected {expected}, got {got:?}"),
        got.into(),
    )
}

/// Parses an ID from a path, query or body. `message` is the error message for an invalid one.
pub fn id<T: FromStr>(message: &str, text: &str) -> Result<T, OperationError> {
    read_id(text).map_err(|reason| OperationError::bad_request(message).because(reason))
}

impl FromRequestParts<Tailnet> for Principal {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _state: &Tailnet) -> Result<Self, ApiError> {
        let principal = parts.extensions.get::<Self>().cloned();
        principal.ok_or_else(|| OperationError::new(ErrorKind::Unauthenticated, "Unauthorized").into())
    }
}
