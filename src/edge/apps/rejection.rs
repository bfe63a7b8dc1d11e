//! The proxy's own error responses. Anyone may receive them, so they name no target.

use crate::meters::Outcome;
use bytes::Bytes;
use http::{HeaderValue, Response, StatusCode, header};

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Rejection {
    #[error("This connection is for another host name. Open a new connection.")]
    Misdirected,
    #[error("Only requests for a path are supported.")]
    NotAPath,
    #[error("The request has too many cookies, path segments or connection options. Delete this site's cookies.")]
    TooManyItems,
    #[error("There are too many requests. Try again in a few seconds.")]
    TooManyRequests,
    #[error("This server has lost contact with its cluster, so it cannot check your access. Try again later.")]
    NoQuorum,
    #[error("The application is not responding. Try again later, or ask its admin to check it.")]
    Unreachable,
}

impl Rejection {
    /// Counts the rejection, and returns its response.
    pub fn respond(self) -> Response<Bytes> {
        let (status, outcome) = match self {
            Self::Misdirected => (StatusCode::MISDIRECTED_REQUEST, Outcome::Invalid),
            Self::NotAPath | Self::TooManyItems => (StatusCode::BAD_REQUEST, Outcome::Invalid),
            Self::TooManyRequests => (StatusCode::TOO_MANY_REQUESTS, Outcome::Limited),
            Self::NoQuorum => (StatusCode::SERVICE_UNAVAILABLE, Outcome::NoQuorum),
            Self::Unreachable => (StatusCode::BAD_GATEWAY, Outcome::Unreachable),
        };
        outcome.record();
        let mut response = Response::new(Bytes::from(format!("{self}\n")));
        *response.status_mut() = status;
        let headers = response.headers_mut();
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("text/plain; charset=utf-8"));
        headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
        if matches!(self, Self::TooManyRequests | Self::NoQuorum) {
            headers.insert(header::RETRY_AFTER, HeaderValue::from_static("5"));
        }
        response
    }
}
