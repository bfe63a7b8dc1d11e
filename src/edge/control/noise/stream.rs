//! An encrypted byte stream on top of Noise records.

use super::record::{Cipher, DirectionKeys, HEADER, MAX_FRAME, MAX_PLAINTEXT, RecordError, TAG, ciphertext_len};
use quorumscale_netmap::ClientActivity;
use std::cell::RefCell;
use std::io::{self, IoSlice};
use std::ops::Range;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// The maximum amount of buffered ciphertext. It lets one write carry many records, and bounds the memory that a slow
/// reader can tie up.
const WRITE_BUFFER: usize = 16 * MAX_FRAME;

thread_local! {
    /// A read buffer shared by all connections on the thread, since most of them are idle.
    static RECEIVED: RefCell<[u8; MAX_FRAME]> = const { RefCell::new([0; MAX_FRAME]) };
}

/// A stream that encrypts writes and decrypts reads. Writes are packed into records of maximum size, and are sent on
/// flush or when [`WRITE_BUFFER`] is full. A record that fails authentication breaks both directions.
pub struct NoiseStream<S> {
    io: S,
    reader: Reader,
    writer: Writer,
    activity: ClientActivity,
    /// The fatal error, if one has occurred.
    broken: Option<RecordError>,
}

impl<S: AsyncRead + AsyncWrite + Unpin> NoiseStream<S> {
    /// Creates a stream over `io`. `first`, the last handshake message, is sent unmodified along with the first record.
    pub fn new(io: S, keys: &DirectionKeys, first: &[u8]) -> Self {
        Self {
            io,
            reader: Reader::new(Cipher::new(&keys.receive)),
            writer: Writer::new(Cipher::new(&keys.send), first),
            activity: ClientActivity::default(),
            broken: None,
        }
    }

    /// Returns a handle that tracks incoming traffic.
    pub fn activity(&self) -> ClientActivity {
        self.activity.clone()
    }

    /// Reads from the transport. Returns the number of bytes read, or 0 at EOF.
    fn poll_receive(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<usize>> {
        self.reader.release_buffer();
        RECEIVED.with_borrow_mut(|space| {
            let mut space = ReadBuf::new(&mut space[..self.reader.remaining_capacity()]);
            ready!(Pin::new(&mut self.io).poll_read(cx, &mut space))?;
            self.reader.receive(space.filled());
            self.activity.record();
            Poll::Ready(Ok(space.filled().len()))
        })
    }

    fn check(&self) -> io::Result<()> {
        self.broken.map_or(Ok(()), |error| Err(error.into()))
    }

    /// Marks the stream as broken if `result` is an error.
    fn track_error<T>(&mut self, result: Result<T, RecordError>) -> io::Result<T> {
        result.map_err(|error| {
            self.broken = Some(error);
            error.into()
        })
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for NoiseStream<S> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, out: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = &mut *self;
        loop {
            this.check()?;
            if out.remaining() == 0 || this.reader.take(out) {
                return Poll::Ready(Ok(()));
            }
            let opened = this.reader.open_next();
            if this.track_error(opened)? {
                continue;
            }
            if ready!(this.poll_receive(cx))? == 0 {
                return Poll::Ready(this.reader.at_end());
            }
        }
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for NoiseStream<S> {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, data: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(data)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let this = &mut *self;
        let total: usize = parts.iter().map(|part| part.len()).sum();
        loop {
            this.check()?;
            let pushed = this.writer.push_all(parts);
            let written = this.track_error(pushed)?;
            if written > 0 || total == 0 {
                return Poll::Ready(Ok(written));
            }
            ready!(this.writer.poll_drain(&mut this.io, cx))?;
        }
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = &mut *self;
        this.check()?;
        let closed = this.writer.close_record();
        this.track_error(closed)?;
        ready!(this.writer.poll_drain(&mut this.io, cx))?;
        Pin::new(&mut this.io).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.as_mut().poll_flush(cx))?;
        Pin::new(&mut self.io).poll_shutdown(cx)
    }
}

/// Buffers up to one frame and decrypts it in place. Holds no allocation while idle.
struct Reader {
    cipher: Cipher,
    buffer: Vec<u8>,
    /// The range of plaintext that has not been read yet.
    plain: Range<usize>,
    /// The offset of the first byte that has not been decrypted yet.
    raw: usize,
}

impl Reader {
    fn new(cipher: Cipher) -> Self {
        Self { cipher, buffer: Vec::new(), plain: 0..0, raw: 0 }
    }

    /// Copies plaintext to `out`. Returns false if none is available.
    fn take(&mut self, out: &mut ReadBuf<'_>) -> bool {
        let amount = self.plain.len().min(out.remaining());
        out.put_slice(&self.buffer[self.plain.start..][..amount]);
        self.plain.start += amount;
        amount > 0
    }

    /// Decrypts the next frame. Returns false if the frame is incomplete.
    fn open_next(&mut self) -> Result<bool, RecordError> {
        let raw = &mut self.buffer[self.raw..];
        let Some((header, rest)) = raw.split_first_chunk_mut::<HEADER>() else { return Ok(false) };
        let length = ciphertext_len(*header)?;
        let Some(ciphertext) = rest.get_mut(..length) else { return Ok(false) };
        self.cipher.open(ciphertext)?;
        let start = self.raw + HEADER;
        self.plain = start..start + length - TAG;
        self.raw = start + length;
        Ok(true)
    }

    /// Returns how many more bytes can be buffered.
    fn remaining_capacity(&self) -> usize {
        MAX_FRAME - (self.buffer.len() - self.raw)
    }

    /// Appends received bytes. All plaintext must have been read first.
    fn receive(&mut self, bytes: &[u8]) {
        self.buffer.drain(..self.raw);
        self.buffer.extend_from_slice(bytes);
        (self.plain, self.raw) = (0..0, 0);
    }

    /// Frees the buffer if it has been fully consumed.
    fn release_buffer(&mut self) {
        if self.raw == self.buffer.len() && self.plain.is_empty() {
            (self.buffer, self.plain, self.raw) = (Vec::new(), 0..0, 0);
        }
    }

    /// Handles EOF, which is an error in the middle of a frame.
    fn at_end(&self) -> io::Result<()> {
        if self.raw == self.buffer.len() { Ok(()) } else { Err(io::ErrorKind::UnexpectedEof.into()) }
    }
}

/// Buffers outgoing frames, including the record that is being filled.
struct Writer {
    cipher: Cipher,
    buffer: Vec<u8>,
    /// The number of bytes of `buffer` already written to the transport.
    sent: usize,
    /// The offset of the unfinished record, which is always last in `buffer`.
    open: Option<usize>,
}

impl Writer {
    fn new(cipher: Cipher, first: &[u8]) -> Self {
        Self { cipher, buffer: first.to_vec(), sent: 0, open: None }
    }

    /// Buffers as much of `parts` as fits. Returns the number of bytes accepted, or 0 if the buffer is full.
    fn push_all(&mut self, parts: &[IoSlice<'_>]) -> Result<usize, RecordError> {
        let mut written = 0;
        for part in parts {
            let pushed = self.push(part)?;
            written += pushed;
            if pushed < part.len() {
                break;
            }
        }
        Ok(written)
    }

    fn push(&mut self, data: &[u8]) -> Result<usize, RecordError> {
        let mut rest = data;
        let framed = data.len() + data.len().div_ceil(MAX_PLAINTEXT) * (HEADER + TAG);
        self.buffer.reserve(framed.min(WRITE_BUFFER - self.buffer.len()));
        while !rest.is_empty() {
            let start = match self.open {
                Some(start) => start,
                None if self.buffer.len() + MAX_FRAME > WRITE_BUFFER => break,
                None => {
                    let start = self.buffer.len();
                    self.buffer.extend_from_slice(&[0; HEADER]);
                    *self.open.insert(start)
                }
            };
            let remaining_capacity = MAX_PLAINTEXT - (self.buffer.len() - start - HEADER);
            let (now, later) = rest.split_at(rest.len().min(remaining_capacity));
            self.buffer.extend_from_slice(now);
            rest = later;
            if now.len() == remaining_capacity {
                self.close_record()?;
            }
        }
        Ok(data.len() - rest.len())
    }

    /// Encrypts the unfinished record, if there is one.
    fn close_record(&mut self) -> Result<(), RecordError> {
        let Some(start) = self.open.take() else { return Ok(()) };
        self.buffer.extend_from_slice(&[0; TAG]);
        self.cipher.seal(&mut self.buffer[start..])
    }

    /// Writes all buffered frames to the transport. No record is unfinished at this point: a full buffer has no room
    /// for one, and a flush finishes it first.
    fn poll_drain<S: AsyncWrite + Unpin>(&mut self, io: &mut S, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        assert!(self.open.is_none(), "cannot send an unfinished record");
        while self.sent < self.buffer.len() {
            let written = ready!(Pin::new(&mut *io).poll_write(cx, &self.buffer[self.sent..]))?;
            if written == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
            self.sent += written;
        }
        // Idle connections keep no buffer.
        (self.buffer, self.sent) = (Vec::new(), 0);
        Poll::Ready(Ok(()))
    }
}
