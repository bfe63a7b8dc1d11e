//! Opens TCP connections and sends HTTP/1 requests over them, for every client in the server and the CLI.

use bytes::Bytes;
use http::{Request, Response, Uri};
use hyper::body::{Body, Incoming};
use hyper::client::conn::http1;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioIo;
use std::error::Error;
use std::io;
use std::net::SocketAddr;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_util::task::AbortOnDropHandle;
use tower::{ServiceExt, service_fn};

/// A connection of any kind.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

/// Closes a connection when it is dropped.
pub type ConnectionGuard = AbortOnDropHandle<hyper::Result<()>>;

/// Connects to a host without a proxy.
pub async fn connect_directly(host: &str, port: u16) -> io::Result<TcpStream> {
    connect_to_any(tokio::net::lookup_host((host, port)).await?.collect()).await
}

/// Connects to one of a host's addresses. The address families race (RFC 8305), because many networks drop IPv6.
pub(crate) async fn connect_to_any(addresses: Vec<SocketAddr>) -> io::Result<TcpStream> {
    let resolver = service_fn(move |_| std::future::ready(io::Result::Ok(addresses.clone().into_iter())));
    let mut connector = HttpConnector::new_with_resolver(resolver);
    connector.set_nodelay(true);
    match connector.oneshot(Uri::from_static("http://resolved.invalid")).await {
        Ok(stream) => Ok(stream.into_inner()),
        Err(error) => Err(match error.source().and_then(|cause| cause.downcast_ref::<io::Error>()) {
            Some(cause) => io::Error::new(cause.kind(), cause.to_string()),
            None => io::Error::other(error),
        }),
    }
}

/// Sends one request, and returns when the response headers arrive. Keep the guard while reading the body.
pub async fn exchange<B>(
    stream: Box<dyn Stream>,
    request: Request<B>,
) -> hyper::Result<(Response<Incoming>, ConnectionGuard)>
where
    B: Body<Data = Bytes, Error: Error + Send + Sync> + Send + 'static,
{
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
    let guard = AbortOnDropHandle::new(tokio::spawn(connection.with_upgrades()));
    Ok((sender.send_request(request).await?, guard))
}
