//! Fetches an issuer's metadata (OpenID Connect Discovery, section 4) and public keys.

use crate::{KeySet, excerpt};
use bytes::Bytes;
use http::Uri;
use quorumscale_util::http_client::{HttpClient, HttpError, HttpRequest, HttpResponse, Refusal, holds};
use serde::{Deserialize, Deserializer};
use std::sync::Arc;

/// The location of the metadata, relative to the issuer's URL.
pub const PATH: &str = "/.well-known/openid-configuration";

const MAX_REDIRECTS: usize = 3;

/// An issuer's metadata, whose `issuer` field has been checked.
pub struct Discovery {
    pub jwks_uri: Uri,
    /// The complete document, for callers that need other fields.
    pub document: Bytes,
}

/// The reason that an issuer's metadata or keys could not be fetched.
#[derive(Clone, Debug, thiserror::Error)]
pub enum FetchError {
    #[error("{}", excerpt(.0))]
    Unreachable(#[from] HttpError),
    #[error("{0:?} is not a valid URL")]
    InvalidUrl(String),
    #[error("the request to {} returned {refusal}", excerpt(.url))]
    Status { endpoint: &'static str, url: String, refusal: Refusal },
    #[error("invalid {endpoint} response: {}", excerpt(.error))]
    Malformed { endpoint: &'static str, error: Arc<serde_json::Error> },
    #[error("the discovery document names the issuer {:?}: use exactly that value", excerpt(.0))]
    OtherIssuer(String),
    #[error("jwks_uri must use HTTPS")]
    InsecureKeys,
    #[error("the server is stopping")]
    Interrupted,
}

/// Fetches the metadata of `issuer`.
pub async fn discover(http: &HttpClient, issuer: &str) -> Result<Discovery, FetchError> {
    const ENDPOINT: &str = "discovery";
    #[derive(Deserialize)]
    struct Metadata {
        issuer: String,
        #[serde(deserialize_with = "url")]
        jwks_uri: Uri,
    }
    let location = format!("{}{PATH}", issuer.trim_end_matches('/'));
    let location: Uri = location.parse().map_err(|_| FetchError::InvalidUrl(issuer.into()))?;
    let document = get(http, ENDPOINT, &location).await?;
    let metadata: Metadata = serde_json::from_slice(&document).map_err(|error| malformed(ENDPOINT, error))?;
    if metadata.issuer != issuer {
        return Err(FetchError::OtherIssuer(metadata.issuer));
    }
    if location.scheme_str() == Some("https") && metadata.jwks_uri.scheme_str() != Some("https") {
        return Err(FetchError::InsecureKeys);
    }
    Ok(Discovery { jwks_uri: metadata.jwks_uri, document })
}

/// Fetches an issuer's public keys.
pub async fn fetch_keys(http: &HttpClient, jwks_uri: &Uri) -> Result<KeySet, FetchError> {
    const ENDPOINT: &str = "JWKS";
    KeySet::parse(&get(http, ENDPOINT, jwks_uri).await?).map_err(|error| malformed(ENDPOINT, error))
}

/// Deserializes an HTTP or HTTPS URL.
pub fn url<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Uri, D::Error> {
    let text = String::deserialize(deserializer)?;
    let uri: Option<Uri> = text.parse().ok();
    let is_web = |uri: &Uri| matches!(uri.scheme_str(), Some("http" | "https")) && uri.host().is_some();
    uri.filter(is_web).ok_or_else(|| serde::de::Error::custom(format!("{text:?} is not an HTTP or HTTPS URL")))
}

/// Repeats a refusal without a request for as long as its `Retry-After` asks.
async fn get(http: &HttpClient, endpoint: &'static str, url: &Uri) -> Result<Bytes, FetchError> {
    let refused = |refusal| FetchError::Status { endpoint, url: url.to_string(), refusal };
    let service = (http.scope(), url);
    holds::check(service).map_err(refused)?;
    let reply = follow(http, url.clone(), None).await?;
    if !reply.status.is_success() {
        return Err(refused(holds::record(service, reply.refusal())));
    }
    Ok(reply.body)
}

/// Sends a GET request and follows redirects within the server, so that no other server receives `authorization`.
/// Nextcloud's metadata is behind one, and the issuer cannot be set to its target.
pub async fn follow(http: &HttpClient, mut url: Uri, authorization: Option<&str>) -> Result<HttpResponse, HttpError> {
    let mut redirects = 0;
    loop {
        let reply = http.ask(HttpRequest { url: &url, authorization, form: None }).await;
        let next = reply.as_ref().err().and_then(HttpError::redirect).and_then(|to| on_same_server(&url, to));
        match next {
            Some(next) if redirects < MAX_REDIRECTS => url = next,
            _ => return reply,
        }
        redirects += 1;
    }
}

/// Resolves a location, unless it has another scheme, host or port.
fn on_same_server(url: &Uri, location: &str) -> Option<Uri> {
    let origin = format!("{}://{}", url.scheme_str()?, url.authority()?);
    let path = location.strip_prefix(origin.as_str()).unwrap_or(location);
    if path.starts_with('/') && !path.starts_with("//") { format!("{origin}{path}").parse().ok() } else { None }
}

fn malformed(endpoint: &'static str, error: serde_json::Error) -> FetchError {
    FetchError::Malformed { endpoint, error: Arc::new(error) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redirects_stay_on_the_server() {
        let url = Uri::from_static("https://id.example/a");
        for location in ["/b?c", "https://id.example/b?c"] {
            assert_eq!(on_same_server(&url, location), Some(Uri::from_static("https://id.example/b?c")));
        }
        for location in [
            "http://id.example/b",
            "https://id.example:8443/b",
            "https://id.example.test/b",
            "https://id.example@other.example/b",
            "//other.example/b",
        ] {
            assert_eq!(on_same_server(&url, location), None, "{location}");
        }
    }
}
