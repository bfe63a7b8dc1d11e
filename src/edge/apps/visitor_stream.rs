//! A visitor's TCP connection, which the HTTP server owns at first, and a WebSocket after an upgrade.

use bytes::Bytes;
use quorumscale_util::work::Debt;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio_util::sync::DropGuard;

/// The number of checks during the idle timeout. They replace reading the clock for each transfer.
const IDLE_CHECKS: u32 = 8;
/// The input that costs one unit of tokio's budget for a task, which then yields after about 32 KiB.
const BYTES_PER_UNIT: usize = 256;

pub struct VisitorStream {
    /// The bytes that the ingress has read to find the server name.
    unread: Bytes,
    stream: TcpStream,
    /// Keeps a visitor from holding the thread for tens of thousands of tiny TLS records.
    debt: Debt,
    activity: Activity,
    _on_close: DropGuard,
}

/// Records that bytes were transferred in either direction.
#[derive(Clone, Default)]
pub struct Activity(Arc<AtomicBool>);

impl VisitorStream {
    pub fn new(stream: TcpStream, unread: Bytes, activity: Activity, on_close: DropGuard) -> Self {
        Self { unread, stream, debt: Debt::default(), activity, _on_close: on_close }
    }
}

impl Activity {
    /// Waits until nothing has been transferred for this long.
    pub async fn idle_for(&self, time: Duration) {
        let mut idle_checks = 0;
        while idle_checks < IDLE_CHECKS {
            tokio::time::sleep(time / IDLE_CHECKS).await;
            idle_checks = if self.0.swap(false, Ordering::Relaxed) { 0 } else { idle_checks + 1 };
        }
    }

    fn record<T>(&self, transfer: Poll<T>) -> Poll<T> {
        if transfer.is_ready() {
            self.0.store(true, Ordering::Relaxed);
        }
        transfer
    }
}

impl AsyncRead for VisitorStream {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        if this.unread.is_empty() {
            ready!(this.debt.poll_repay(cx));
            let start = buffer.filled().len();
            let result = Pin::new(&mut this.stream).poll_read(cx, buffer);
            this.debt.add((buffer.filled().len() - start) / BYTES_PER_UNIT);
            return this.activity.record(result);
        }
        let count = this.unread.len().min(buffer.remaining());
        buffer.put_slice(&this.unread.split_to(count));
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for VisitorStream {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        this.activity.record(Pin::new(&mut this.stream).poll_write(cx, bytes))
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        this.activity.record(Pin::new(&mut this.stream).poll_write_vectored(cx, slices))
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;
    use tokio_util::sync::CancellationToken;

    #[tokio::test]
    async fn flood_of_input_yields_to_other_tasks() {
        const LENGTH: usize = 48 * 1024;
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut visitor = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (socket, _) = listener.accept().await.unwrap();
        visitor.write_all(&[0; LENGTH]).await.unwrap();
        socket.readable().await.unwrap();
        let on_close = CancellationToken::new().drop_guard();
        let mut stream = VisitorStream::new(socket, Bytes::new(), Activity::default(), on_close);
        let (mut buffer, mut received) = (vec![0u8; LENGTH], 0);
        while let Some(count) = stream.read(&mut buffer[..4096]).now_or_never() {
            received += count.unwrap();
        }
        assert!(received < 40 * 1024, "{received}");
        stream.read_exact(&mut buffer[received..]).await.unwrap();
    }
}
