//! A connection that can suppress the next HTTP response.
//!
//! A client that already has the relay's key sends `Derp-Fast-Start: 1` to receive frames immediately, without an HTTP
//! response. Clients normally get the key from the TLS chain, but this relay's chain doesn't include it because pinning
//! requires a single certificate. Fast start is supported for clients that obtain the key some other way.
//! (docs/contributing/protocol.md, "Relay upgrade".)

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

const END_OF_HEAD: &[u8] = b"\r\n\r\n";

/// A request extension that lets the handler suppress the response.
#[derive(Clone, Default)]
pub(super) struct ResponseSuppressor(Arc<AtomicBool>);

impl ResponseSuppressor {
    /// Suppresses the next response, which must have no body.
    pub(super) fn suppress_response(&self) {
        self.0.store(true, Ordering::Release);
    }
}

/// An I/O stream that is controlled by a [`ResponseSuppressor`].
pub(super) struct SuppressibleStream<T> {
    inner: T,
    suppressor: ResponseSuppressor,
    /// The number of bytes of [`END_OF_HEAD`] matched so far.
    matched: usize,
}

impl<T> SuppressibleStream<T> {
    pub(super) fn new(inner: T, suppressor: ResponseSuppressor) -> Self {
        Self { inner, suppressor, matched: 0 }
    }

    /// Returns how many of these bytes belong to the suppressed response.
    fn suppressed_len(&mut self, bytes: &[u8]) -> usize {
        for (index, byte) in bytes.iter().enumerate() {
            let is_match = *byte == END_OF_HEAD[self.matched];
            self.matched = if is_match { self.matched + 1 } else { usize::from(*byte == END_OF_HEAD[0]) };
            if self.matched == END_OF_HEAD.len() {
                self.matched = 0;
                self.suppressor.0.store(false, Ordering::Release);
                return index + 1;
            }
        }
        bytes.len()
    }
}

impl<T: AsyncRead + Unpin> AsyncRead for SuppressibleStream<T> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_read(cx, buf)
    }
}

impl<T: AsyncWrite + Unpin> AsyncWrite for SuppressibleStream<T> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        if self.suppressor.0.load(Ordering::Acquire) {
            return Poll::Ready(Ok(self.suppressed_len(bytes)));
        }
        Pin::new(&mut self.inner).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_shutdown(cx)
    }
}
