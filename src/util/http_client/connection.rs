//! Sends HTTP/1 requests over a connection, for every client in the server and the CLI.

use crate::boxed;
use crate::early_response::ReadFirst;
use bytes::Bytes;
use http::{Request, Response};
use hyper::body::{Body, Incoming};
use hyper::client::conn::http1;
use hyper_util::rt::TokioIo;
use std::error::Error;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_util::task::AbortOnDropHandle;

/// A connection of any kind.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

/// Closes a connection when it is dropped.
pub type ConnectionGuard = AbortOnDropHandle<hyper::Result<()>>;

/// Sends one request, and returns when the response headers arrive. Keep the guard while reading the body.
pub async fn exchange<B>(
    stream: Box<dyn Stream>,
    request: Request<B>,
) -> hyper::Result<(Response<Incoming>, ConnectionGuard)>
where
    B: Body<Data = Bytes, Error: Error + Send + Sync> + Send + 'static,
{
    let (mut sender, connection) = http1::handshake(TokioIo::new(ReadFirst::new(stream))).await?;
    let guard = AbortOnDropHandle::new(boxed::spawn(connection.with_upgrades()));
    Ok((sender.send_request(request).await?, guard))
}

/// Describes an error by its cause. hyper's own text is only a category, such as "connection error".
pub fn explain(error: &hyper::Error) -> String {
    let cause = std::iter::successors(Some(error as &dyn Error), |&error| error.source()).last();
    cause.unwrap_or(error).to_string()
}
