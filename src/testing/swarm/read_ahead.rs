//! Reads a socket in large chunks, without keeping a buffer while it is idle.

use bytes::Bytes;
use std::io;
use std::mem::MaybeUninit;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, ReadBuf};

const CHUNK: usize = 64 << 10;

/// Saves the system call that Noise would otherwise make for every 4 KiB record.
pub(super) struct ReadAhead<R> {
    reader: R,
    unread: Bytes,
}

impl<R> ReadAhead<R> {
    pub fn new(reader: R) -> Self {
        Self { reader, unread: Bytes::new() }
    }
}

impl<R: AsyncRead + Unpin> AsyncRead for ReadAhead<R> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, out: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.unread.is_empty() {
            let mut space = [MaybeUninit::uninit(); CHUNK];
            let mut chunk = ReadBuf::uninit(&mut space);
            ready!(Pin::new(&mut self.reader).poll_read(cx, &mut chunk))?;
            self.unread = Bytes::copy_from_slice(chunk.filled());
        }
        let length = self.unread.len().min(out.remaining());
        out.put_slice(&self.unread.split_to(length));
        Poll::Ready(Ok(()))
    }
}
