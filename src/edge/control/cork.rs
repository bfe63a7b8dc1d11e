//! Coalesces the HTTP upgrade response and the handshake response into one write. During a handshake, the overhead of a
//! packet outweighs the cost of its contents.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Controls whether a [`Corked`] transport buffers writes. Added to each request as an extension.
#[derive(Clone, Debug, Default)]
pub struct Cork(Arc<AtomicBool>);

impl Cork {
    /// Starts buffering writes.
    pub(super) fn engage(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    /// Stops buffering. Buffered data is sent with the next write or flush.
    pub(super) fn release(&self) {
        self.0.store(false, Ordering::Relaxed);
    }

    fn is_engaged(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

/// A transport that can hold back writes and send them together with a later one.
pub struct Corked<S> {
    io: S,
    cork: Cork,
    /// The buffered data, which never exceeds one response head.
    buffer: Vec<u8>,
}

impl<S> Corked<S> {
    /// Wraps `io`. Writes pass through until `cork` is engaged.
    pub fn new(io: S, cork: Cork) -> Self {
        Self { io, cork, buffer: Vec::new() }
    }
}

impl<S: AsyncWrite + Unpin> Corked<S> {
    fn poll_buffer(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.buffer.is_empty() {
            let written = ready!(Pin::new(&mut self.io).poll_write(cx, &self.buffer))?;
            if written == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
            self.buffer.drain(..written);
        }
        self.buffer = Vec::new();
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Corked<S> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, out: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_read(cx, out)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Corked<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, data: &[u8]) -> Poll<io::Result<usize>> {
        let this = &mut *self;
        if this.cork.is_engaged() {
            this.buffer.extend_from_slice(data);
            return Poll::Ready(Ok(data.len()));
        }
        while !this.buffer.is_empty() {
            let parts = [IoSlice::new(&this.buffer), IoSlice::new(data)];
            let written = ready!(Pin::new(&mut this.io).poll_write_vectored(cx, &parts))?;
            if written == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
            let from_buffer = written.min(this.buffer.len());
            this.buffer.drain(..from_buffer);
            if written > from_buffer {
                this.buffer = Vec::new();
                return Poll::Ready(Ok(written - from_buffer));
            }
        }
        Pin::new(&mut this.io).poll_write(cx, data)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        if !self.cork.is_engaged() && self.buffer.is_empty() {
            return Pin::new(&mut self.io).poll_write_vectored(cx, parts);
        }
        let first = parts.iter().find(|part| !part.is_empty());
        self.poll_write(cx, first.map_or(&[][..], |part| part))
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.cork.is_engaged() {
            return Poll::Ready(Ok(()));
        }
        ready!(self.poll_buffer(cx))?;
        Pin::new(&mut self.io).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_buffer(cx))?;
        Pin::new(&mut self.io).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};

    #[tokio::test]
    async fn corked_data_precedes_next_write() {
        for capacity in [1, 5, 7, 12, 100] {
            let (io, mut other) = duplex(capacity);
            let cork = Cork::default();
            let mut corked = Corked::new(io, cork.clone());
            corked.write_all(b"a").await.unwrap();
            cork.engage();
            let read = tokio::spawn(async move {
                let mut all = Vec::new();
                other.read_to_end(&mut all).await.unwrap();
                all
            });
            corked.write_all(b"head, ").await.unwrap();
            corked.flush().await.unwrap();
            assert_eq!(corked.buffer, b"head, ");
            cork.release();
            corked.write_all(b"answer").await.unwrap();
            corked.write_all(b" and more").await.unwrap();
            corked.shutdown().await.unwrap();
            assert_eq!(read.await.unwrap(), b"ahead, answer and more", "through a pipe of {capacity} bytes");
        }
    }

    #[tokio::test]
    async fn flush_sends_corked_data() {
        let (io, mut other) = duplex(100);
        let cork = Cork::default();
        let mut corked = Corked::new(io, cork.clone());
        cork.engage();
        corked.write_all(b"head").await.unwrap();
        cork.release();
        corked.flush().await.unwrap();
        let mut got = [0; 4];
        other.read_exact(&mut got).await.unwrap();
        assert_eq!(&got, b"head");
    }
}
