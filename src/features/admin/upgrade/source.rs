//! Downloads the files of a release.

use bytes::Bytes;
use http::{Request, StatusCode, Uri};
use http_body_util::Empty;
use quorumscale_release::MAX_MANIFEST_SIZE;
use quorumscale_util::http_client::{RequestError, RequestLimits, StreamingResponse};
use quorumscale_util::outbound::{Outbound, UrlError};
use std::time::Duration;

/// The time limit for a response's headers, for each of its chunks, and for the whole of a small file.
const TIMEOUT: Duration = Duration::from_secs(20);
/// Hosting services redirect to their storage. The signature covers the content, so its location doesn't matter.
const MAX_REDIRECTS: usize = 5;

#[derive(Debug, thiserror::Error)]
pub enum DownloadError {
    #[error(transparent)]
    Url(#[from] UrlError),
    #[error("the URL must not contain a query (?): use the URL of the directory that contains SHA256SUMS")]
    Query,
    #[error("cannot download {file}: {source}")]
    Request { file: String, source: RequestError },
    #[error("the server has no {0}: use the URL of a directory that contains a signed release")]
    Missing(String),
    #[error("{0} is redirected more than {MAX_REDIRECTS} times: use the final URL")]
    Redirects(String),
    #[error("{file} is larger than {limit} bytes: check that the URL leads to a release")]
    TooLarge { file: String, limit: u64 },
}

impl DownloadError {
    /// Returns the delay that the server has asked for, which can be zero, or `None` if a retry would not help.
    pub fn retry_after(&self) -> Option<Duration> {
        match self {
            Self::Request { source: RequestError::Status(refusal), .. } => Some(refusal.retry_after),
            Self::Request { .. } => Some(Duration::ZERO),
            _ => None,
        }
    }
}

/// The URL of a directory with the files of a release.
pub struct ReleaseUrl {
    outbound: Outbound,
    base: String,
}

impl ReleaseUrl {
    pub fn new(outbound: &Outbound, url: &str) -> Result<Self, DownloadError> {
        match outbound.check_url(url)?.query() {
            Some(_) => Err(DownloadError::Query),
            None => Ok(Self { outbound: outbound.clone(), base: url.trim_end_matches('/').into() }),
        }
    }

    /// Downloads the list of checksums or its signature.
    pub async fn text(&self, file: &str) -> Result<String, DownloadError> {
        let read = async {
            let (mut download, mut bytes) = (self.open(file, MAX_MANIFEST_SIZE).await?, Vec::new());
            while let Some(part) = download.next_part().await? {
                bytes.extend_from_slice(&part);
            }
            Ok::<String, DownloadError>(String::from_utf8_lossy(&bytes).into_owned())
        };
        tokio::time::timeout(TIMEOUT, read).await.map_err(|_| failed(file, RequestError::Timeout(TIMEOUT)))?
    }

    /// Starts to download a file of at most `limit` bytes.
    pub async fn open(&self, file: &str, limit: u64) -> Result<Download, DownloadError> {
        let client = self.outbound.client(RequestLimits { time: TIMEOUT, body: 0 });
        let mut url = self.outbound.check_url(&format!("{}/{file}", self.base))?;
        for _ in 0..=MAX_REDIRECTS {
            let mut request = Request::new(Empty::<Bytes>::new());
            *request.uri_mut() = url.clone();
            let response = client.stream(request, TIMEOUT).await.map_err(|error| failed(file, error))?;
            match (response.status(), response.redirect().map(|location| resolve(&url, location))) {
                (StatusCode::OK, _) => return Ok(Download { response, file: file.into(), received: 0, limit }),
                (StatusCode::NOT_FOUND, _) => return Err(DownloadError::Missing(file.into())),
                (_, Some(next)) => url = self.outbound.check_url(&next)?,
                (_, None) => return Err(failed(file, response.refusal().await.into())),
            }
        }
        Err(DownloadError::Redirects(file.into()))
    }
}

pub struct Download {
    response: StreamingResponse,
    file: String,
    received: u64,
    limit: u64,
}

impl Download {
    /// Returns `None` at the end of the file.
    pub async fn next_part(&mut self) -> Result<Option<Bytes>, DownloadError> {
        let part = self.response.next_part().await.map_err(|error| failed(&self.file, error))?;
        self.received += part.as_ref().map_or(0, |part| part.len() as u64);
        if self.received > self.limit {
            return Err(DownloadError::TooLarge { file: self.file.clone(), limit: self.limit });
        }
        Ok(part)
    }
}

fn failed(file: &str, source: RequestError) -> DownloadError {
    DownloadError::Request { file: file.into(), source }
}

/// Returns the absolute URL of a redirect.
fn resolve(from: &Uri, location: &str) -> String {
    let (scheme, host) = (from.scheme_str().unwrap_or_default(), from.authority().map_or("", |it| it.as_str()));
    let directory = from.path().rsplit_once('/').map_or("", |(directory, _)| directory);
    match location {
        _ if location.starts_with("http://") || location.starts_with("https://") => location.into(),
        _ if location.starts_with("//") => format!("{scheme}:{location}"),
        _ if location.starts_with('/') => format!("{scheme}://{host}{location}"),
        _ => format!("{scheme}://{host}{directory}/{location}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redirects_can_be_relative() {
        let from = Uri::from_static("https://example.com/latest/SHA256SUMS");
        for (location, expected) in [
            ("https://cdn.example.net/a?token=1", "https://cdn.example.net/a?token=1"),
            ("//cdn.example.net/a", "https://cdn.example.net/a"),
            ("/1.0/SHA256SUMS", "https://example.com/1.0/SHA256SUMS"),
            ("1.0/SHA256SUMS", "https://example.com/latest/1.0/SHA256SUMS"),
        ] {
            assert_eq!(resolve(&from, location), expected);
        }
    }
}
