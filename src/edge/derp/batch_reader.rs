//! Reads the packets of a bulk transfer in batches.
//!
//! Relaying a single packet costs a wake-up, system calls and a TLS record, which far outweighs the cost of its bytes.
//! A fast sender is therefore read only when a batch is full or at the next tick, much like interrupt moderation in a
//! network card. Other connections are read immediately, and idle ones hold no buffer.

use super::precise_timer::PreciseTimer;
use bytes::{Buf, Bytes};
use std::io;
use std::mem::MaybeUninit;
use std::os::fd::AsRawFd;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::Instant;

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
const TICK: Duration = Duration::from_micros(500);

/// Wraps a socket below TLS. Writes pass through.
pub struct BatchReader {
    inner: TcpStream,
    unread: Bytes,
    bulk: Option<BulkTransfer>,
    window_start: Instant,
    window_bytes: usize,
}

struct BulkTransfer {
    timer: PreciseTimer,
    /// False between bursts, when the next packet is read immediately and the timer only detects the transfer's end.
    is_batching: bool,
}

impl BatchReader {
    pub fn new(inner: TcpStream) -> Self {
        Self::with_unread(inner, Bytes::new())
    }

    /// Creates a reader that first returns bytes that were already read from the socket.
    pub fn with_unread(inner: TcpStream, unread: Bytes) -> Self {
        Self { inner, unread, bulk: None, window_start: Instant::now(), window_bytes: 0 }
    }

    /// Counts received bytes, and begins or ends a bulk transfer.
    fn count(&mut self, bytes: usize) -> io::Result<()> {
        self.window_bytes += bytes;
        let is_in_window = self.window_start.elapsed() < WINDOW;
        if is_in_window && self.window_bytes < BULK_BYTES {
            return Ok(());
        }
        (self.window_start, self.window_bytes) = (Instant::now(), 0);
        if !is_in_window {
            return self.bulk.take().map_or(Ok(()), |_| set_low_watermark(&self.inner, 1));
        }
        if self.bulk.is_none()
            && let Some(timer) = PreciseTimer::new()
        {
            timer.start(WINDOW)?;
            self.bulk = Some(BulkTransfer { timer, is_batching: false });
        }
        Ok(())
    }

    /// Returns the next batch, which is empty at the end of the stream.
    fn poll_batch(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Bytes>> {
        let mut space = [MaybeUninit::uninit(); MAX_BATCH];
        let batch = loop {
            let mut batch = ReadBuf::uninit(&mut space);
            if Pin::new(&mut self.inner).poll_read(cx, &mut batch)?.is_ready() {
                if let Some(bulk) = self.bulk.as_mut().filter(|bulk| !bulk.is_batching) {
                    bulk.restart(&self.inner, true)?;
                }
                break Bytes::copy_from_slice(batch.filled());
            }
            let Some(bulk) = &mut self.bulk else { return Poll::Pending };
            ready!(bulk.timer.poll(cx))?;
            // The runtime isn't notified of bytes below the watermark, so read directly.
            let read = rustix::io::read(&self.inner, &mut space);
            bulk.restart(&self.inner, read.is_ok())?;
            match read {
                Ok((batch, _)) => break Bytes::copy_from_slice(batch),
                Err(rustix::io::Errno::AGAIN | rustix::io::Errno::INTR) => self.count(0)?,
                Err(error) => return Poll::Ready(Err(error.into())),
            }
        };
        self.count(batch.len())?;
        Poll::Ready(Ok(batch))
    }
}

impl BulkTransfer {
    /// Starts waiting for the next tick, or for the next burst.
    fn restart(&mut self, socket: &TcpStream, is_batching: bool) -> io::Result<()> {
        if std::mem::replace(&mut self.is_batching, is_batching) != is_batching {
            set_low_watermark(socket, if is_batching { FULL_BATCH } else { 1 })?;
        }
        self.timer.start(if is_batching { TICK } else { WINDOW })
    }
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
            this.unread = ready!(this.poll_batch(cx))?;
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
        assert!(reader.bulk.is_none());
        drop(sender);
        assert_eq!(reader.read(&mut received).await.unwrap(), 0);
    }
}
