//! Streams responses of any size.

use super::error::{ErrorResponse, RequestError, Response};
use super::{ApiRequest, Client, NoResponse, Target, is_retryable, url};
use crate::cli::client::connect::AnyStream;
use crate::cli::error::Error;
use bytes::Bytes;
use http::{Request, StatusCode};
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Incoming;
use quorumscale_api::route::Route;
use quorumscale_util::http_client::{ConnectionGuard, exchange};
use std::future::Future;

/// The size limit of an error response.
const MAX_ERROR_BODY: usize = 1 << 20;

/// A response that is being received.
pub(in crate::cli) struct Download {
    body: Incoming,
    time_limit: std::time::Duration,
    _connection: ConnectionGuard,
}

impl Download {
    /// Returns the next bytes, or `None` at the end.
    pub(in crate::cli) async fn next(&mut self) -> Result<Option<Bytes>, RequestError> {
        loop {
            let frame =
                tokio::time::timeout(self.time_limit, self.body.frame()).await.map_err(|_| RequestError::Timeout)?;
            let Some(frame) = frame else { return Ok(None) };
            // Other frames are trailers, which the server does not send.
            if let Ok(data) = frame.map_err(RequestError::StreamedBody)?.into_data() {
                return Ok(Some(data));
            }
        }
    }
}

impl Client {
    /// Starts downloading secret data, which requires the socket or a private connection. With several servers, uses
    /// the first one that responds.
    pub(in crate::cli) async fn download(&self, action: &'static str, route: Route) -> Result<Download, Error> {
        let (tailnet, path) = (self.tailnet.as_ref(), &route.uri());
        let api_request = ApiRequest {
            action,
            method: route.method(),
            path,
            body: None,
            idempotency_key: None,
            revision: None,
            entry: None,
            tailnet,
            timeout: self.timeout,
        };
        match &self.target {
            Target::Socket(socket) => {
                let connect = async {
                    let stream = self.connector.socket(socket, api_request.timeout).await?;
                    self.start_download(stream, api_request.request("local", path, None)?).await
                };
                into_download(
                    self.with_timeout(connect)
                        .await
                        .map_err(|cause| api_request.failed(NoResponse::not_applied(cause)))?,
                )
            }
            Target::Servers { urls, authorization } => {
                url::require_encryption(urls)?;
                let mut failures = Vec::new();
                for url in urls {
                    let connect = async {
                        let stream = self.connector.server(url, urls.len() > 1).await?;
                        let request = api_request.request(&url.authority, &url.with_path(path), Some(authorization))?;
                        self.start_download(stream, request).await
                    };
                    match self.with_timeout(connect).await {
                        Ok(Err(rejection)) if is_retryable(rejection.status) => {
                            failures.push((
                                url,
                                NoResponse::not_applied(RequestError::Unavailable(ErrorResponse::new(&rejection))),
                            ));
                        }
                        Ok(result) => return into_download(result),
                        Err(cause) => failures.push((url, NoResponse::not_applied(cause))),
                    }
                }
                Err(api_request.failed_everywhere(failures))
            }
        }
    }

    async fn with_timeout<T>(&self, work: impl Future<Output = Result<T, RequestError>>) -> Result<T, RequestError> {
        tokio::time::timeout(self.timeout, work).await.unwrap_or(Err(RequestError::Timeout))
    }

    /// Returns the head of a successful response, or a complete error response.
    async fn start_download(
        &self,
        stream: AnyStream,
        request: Request<Full<Bytes>>,
    ) -> Result<Result<Download, Response>, RequestError> {
        let (response, _connection) = exchange(stream, request).await.map_err(RequestError::Http)?;
        let (head, body) = response.into_parts();
        if head.status == StatusCode::OK {
            return Ok(Ok(Download { body, time_limit: self.timeout, _connection }));
        }
        let body = Limited::new(body, MAX_ERROR_BODY).collect().await;
        let body = body.map_err(RequestError::Body)?.to_bytes();
        Ok(Err(Response { status: head.status, headers: head.headers, body }))
    }
}

fn into_download(result: Result<Download, Response>) -> Result<Download, Error> {
    result.map_err(|rejection| Error::Api(ErrorResponse::new(&rejection)))
}
