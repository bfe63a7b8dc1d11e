//! Lends one of our connections to lettre, whose own have neither our CAs nor our address checks.

use lettre::transport::smtp::client::AsyncTokioStream;
use quorumscale_util::http_client::{RequestError, Stream};
use quorumscale_util::outbound::Outbound;
use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};

#[derive(Clone)]
pub struct Transport(Arc<Mutex<Box<dyn Stream>>>);

impl Transport {
    pub fn new(stream: Box<dyn Stream>) -> Box<Self> {
        Box::new(Self(Arc::new(stream.into())))
    }

    /// Returns the transport for a new session after STARTTLS. It begins with a greeting, which lettre waits for but the
    /// server doesn't repeat.
    pub async fn upgrade(&self, host: &str) -> Result<Box<Self>, RequestError> {
        let plain = std::mem::replace(&mut *self.stream(), Box::new(tokio::io::empty()));
        let (reader, writer) = tokio::io::split(Outbound::for_operators().start_tls(host, plain).await?);
        Ok(Self::new(Box::new(tokio::io::join(b"220 ready\r\n".chain(reader), writer))))
    }

    fn stream(&self) -> MutexGuard<'_, Box<dyn Stream>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl AsyncTokioStream for Transport {
    fn peer_addr(&self) -> io::Result<std::net::SocketAddr> {
        Err(io::ErrorKind::Unsupported.into())
    }
}

impl std::fmt::Debug for Transport {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Transport")
    }
}

impl AsyncRead for Transport {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.stream()).poll_read(cx, buffer)
    }
}

impl AsyncWrite for Transport {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut *self.stream()).poll_write(cx, bytes)
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.stream()).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.stream()).poll_shutdown(cx)
    }
}
