//! Reads the packets of a bulk transfer in batches.
//!
//! Relaying a single packet costs a wake-up, system calls and a TLS record, which far outweighs the cost of its bytes.
//! A fast sender is therefore read only when a batch is full or at the next tick, much like interrupt moderation in a
//! network card. Other connections are read immediately, and idle ones hold no buffer.

use bytes::{Buf, Bytes};
use std::io;
use std::os::fd::AsRawFd;
use std::pin::Pin;
use std::sync::LazyLock;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::{Instant, Sleep, sleep_until};

/// The maximum size of one read.
const MAX_BATCH: usize = 64 * 1024;
/// A batch of this size is read without waiting for the tick, so that the tick doesn't limit throughput.
const FULL_BATCH: libc::c_int = 32 * 1024;
/// A connection counts as a bulk transfer while it sends at least this many bytes per [`WINDOW`], or 1.25 MiB/s. Voice
/// calls and shell sessions stay below that.
const BULK_BYTES: usize = 128 * 1024;
const WINDOW: Duration = Duration::from_millis(100);
/// The maximum delay for a packet in a bulk transfer. Ticks are aligned across connections so that they share a
/// wake-up.
const TICK: Duration = Duration::from_millis(4);

/// Wraps a socket below TLS. Writes pass through.
pub struct BatchReader {
    inner: TcpStream,
    unread: Bytes,
    /// Set during a bulk transfer.
    tick: Option<Pin<Box<Sleep>>>,
    window_start: Instant,
    window_bytes: usize,
}

impl BatchReader {
    pub fn new(inner: TcpStream) -> Self {
        Self::with_unread(inner, Bytes::new())
    }

    /// Creates a reader that first returns bytes that were already read from the socket.
    pub fn with_unread(inner: TcpStream, unread: Bytes) -> Self {
        Self { inner, unread, tick: None, window_start: Instant::now(), window_bytes: 0 }
    }

    /// Counts received bytes, and begins or ends a bulk transfer.
    fn count(&mut self, bytes: usize) -> io::Result<()> {
        self.window_bytes += bytes;
        let is_in_window = self.window_start.elapsed() < WINDOW;
        if is_in_window && self.window_bytes < BULK_BYTES {
            return Ok(());
        }
        (self.window_start, self.window_bytes) = (Instant::now(), 0);
        if is_in_window != self.tick.is_some() {
            self.tick = is_in_window.then(|| Box::pin(sleep_until(next_tick())));
            set_low_watermark(&self.inner, if is_in_window { FULL_BATCH } else { 1 })?;
        }
        Ok(())
    }

    /// Returns the next batch, which is empty at the end of the stream, or `None` if there is no bulk transfer.
    fn poll_batch(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Option<Bytes>>> {
        while let Some(tick) = &mut self.tick {
            let mut batch = Vec::with_capacity(MAX_BATCH);
            if tokio_util::io::poll_read_buf(Pin::new(&mut self.inner), cx, &mut batch)?.is_pending() {
                ready!(tick.as_mut().poll(cx));
                tick.as_mut().reset(next_tick());
                // The runtime isn't notified of bytes below the watermark, so read directly.
                match rustix::io::read(&self.inner, rustix::buffer::spare_capacity(&mut batch)) {
                    Ok(_) => {}
                    Err(rustix::io::Errno::AGAIN | rustix::io::Errno::INTR) => {
                        self.count(0)?;
                        continue;
                    }
                    Err(error) => return Poll::Ready(Err(error.into())),
                }
            }
            self.count(batch.len())?;
            return Poll::Ready(Ok(Some(batch.into())));
        }
        Poll::Ready(Ok(None))
    }
}

fn next_tick() -> Instant {
    static FIRST: LazyLock<Instant> = LazyLock::new(Instant::now);
    let ticks = FIRST.elapsed().as_millis() / TICK.as_millis() + 1;
    *FIRST + Duration::from_millis((ticks * TICK.as_millis()) as u64)
}

/// Makes the kernel report the socket as readable only when it has this many bytes. Neither rustix nor socket2 has this option.
#[allow(unsafe_code)]
fn set_low_watermark(socket: &TcpStream, bytes: libc::c_int) -> io::Result<()> {
    let (value, length) = ((&raw const bytes).cast(), size_of_val(&bytes) as libc::socklen_t);
    // SAFETY: the socket is open, and `value` points to `length` bytes that outlive the call.
    match unsafe { libc::setsockopt(socket.as_raw_fd(), libc::SOL_SOCKET, libc::SO_RCVLOWAT, value, length) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}

impl AsyncRead for BatchReader {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        if this.unread.is_empty() {
            // Free the previous batch.
            this.unread = Bytes::new();
            let Some(batch) = ready!(this.poll_batch(cx))? else {
                let before = buf.filled().len();
                ready!(Pin::new(&mut this.inner).poll_read(cx, buf))?;
                return Poll::Ready(this.count(buf.filled().len() - before));
            };
            this.unread = batch;
        }
        let length = this.unread.len().min(buf.remaining());
        buf.put_slice(&this.unread[..length]);
        this.unread.advance(length);
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for BatchReader {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.inner).poll_write(cx, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.inner).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.inner.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    #[tokio::test]
    async fn bulk_transfer_does_not_delay_later_packets() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut sender = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let mut reader = BatchReader::new(listener.accept().await.unwrap().0);
        let sent: Vec<u8> = (0..4 * BULK_BYTES).map(|n| (n % 251) as u8).collect();
        let mut received = vec![0; sent.len()];
        tokio::try_join!(sender.write_all(&sent), reader.read_exact(&mut received)).unwrap();
        assert!(received == sent);

        // A single byte is below the watermark, but must be delivered both during and after a bulk transfer.
        for pause in [Duration::ZERO, 3 * WINDOW] {
            assert!(tokio::time::timeout(pause, reader.read_u8()).await.is_err());
            sender.write_u8(7).await.unwrap();
            assert_eq!(tokio::time::timeout(100 * WINDOW, reader.read_u8()).await.unwrap().unwrap(), 7);
        }
        assert!(reader.tick.is_none());
        drop(sender);
        assert_eq!(reader.read(&mut received).await.unwrap(), 0);
    }
}
