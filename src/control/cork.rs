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
    pub(super) fn put(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    /// Stops buffering. Buffered data is sent with the next write or flush.
    pub(super) fn pull(&self) {
        self.0.store(false, Ordering::Relaxed);
    }

    fn is_in(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

/// A transport that can hold back writes and send them together with a later one.
pub struct Corked<S> {
    io: S,
    cork: Cork,
    /// Buffered data, at most one response head.
    kept: Vec<u8>,
}

impl<S> Corked<S> {
    /// Wraps `io`. Writes pass through until `cork` is engaged.
    pub fn new(io: S, cork: Cork) -> Self {
        Self { io, cork, kept: Vec::new() }
    }
}

impl<S: AsyncWrite + Unpin> Corked<S> {
    fn poll_kept(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.kept.is_empty() {
            let taken = ready!(Pin::new(&mut self.io).poll_write(cx, &self.kept))?;
            if taken == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
            self.kept.drain(..taken);
        }
        self.kept = Vec::new();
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
        if this.cork.is_in() {
            this.kept.extend_from_slice(data);
            return Poll::Ready(Ok(data.len()));
        }
        while !this.kept.is_empty() {
            let parts = [IoSlice::new(&this.kept), IoSlice::new(data)];
            let taken = ready!(Pin::new(&mut this.io).poll_write_vectored(cx, &parts))?;
            if taken == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
            let of_kept = taken.min(this.kept.len());
            this.kept.drain(..of_kept);
            if taken > of_kept {
                this.kept = Vec::new();
                return Poll::Ready(Ok(taken - of_kept));
            }
        }
        Pin::new(&mut this.io).poll_write(cx, data)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        if !self.cork.is_in() && self.kept.is_empty() {
            return Pin::new(&mut self.io).poll_write_vectored(cx, parts);
        }
        let first = parts.iter().find(|part| !part.is_empty());
        self.poll_write(cx, first.map_or(&[][..], |part| part))
    }

    fn is_write_vectored(&self) -> bool {
        self.io.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.cork.is_in() {
            return Poll::Ready(Ok(()));
        }
        ready!(self.poll_kept(cx))?;
        Pin::new(&mut self.io).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_kept(cx))?;
        Pin::new(&mut self.io).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};

    #[tokio::test]
    async fn corked_data_precedes_next_write() {
        for room in [1, 5, 7, 12, 100] {
            let (io, mut other) = duplex(room);
            let cork = Cork::default();
            let mut corked = Corked::new(io, cork.clone());
            corked.write_all(b"a").await.unwrap();
            cork.put();
            let read = tokio::spawn(async move {
                let mut all = Vec::new();
                other.read_to_end(&mut all).await.unwrap();
                all
            });
            corked.write_all(b"head, ").await.unwrap();
            corked.flush().await.unwrap();
            assert_eq!(corked.kept, b"head, ");
            cork.pull();
            corked.write_all(b"answer").await.unwrap();
            corked.write_all(b" and more").await.unwrap();
            corked.shutdown().await.unwrap();
            assert_eq!(read.await.unwrap(), b"ahead, answer and more", "through a pipe of {room} bytes");
        }
    }

    #[tokio::test]
    async fn flush_sends_corked_data() {
        let (io, mut other) = duplex(100);
        let cork = Cork::default();
        let mut corked = Corked::new(io, cork.clone());
        cork.put();
        corked.write_all(b"head").await.unwrap();
        cork.pull();
        corked.flush().await.unwrap();
        let mut got = [0; 4];
        other.read_exact(&mut got).await.unwrap();
        assert_eq!(&got, b"head");
    }
}
