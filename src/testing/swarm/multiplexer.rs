//! Multiplexes byte streams over one Unix socket.
//!
//! A frame consists of a 4-byte stream number, a 4-byte length and the payload. An empty frame closes the stream. There
//! is no flow control, because the streams carry HTTP/2, which has its own.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use std::collections::HashMap;
use std::io;
use std::pin::Pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio::net::UnixStream;
use tokio::sync::{Notify, mpsc};

const HEADER: usize = 8;
/// The buffer size for socket reads and writes.
const CHUNK: usize = 64 << 10;
/// The backlog at which [`Channel::writable`] waits.
const MAX_BACKLOG: usize = 4 * CHUNK;

/// One end of the socket. Only one of the two ends opens streams.
#[derive(Default)]
pub(super) struct Multiplexer {
    state: Mutex<State>,
    has_output: Notify,
    /// The number of bytes that have not been written to the socket yet.
    backlog: AtomicUsize,
    has_written: Notify,
    /// Queues the streams that wait for the backlog to shrink, so that a write wakes only the first of them.
    waiting: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct State {
    inboxes: HashMap<u32, mpsc::UnboundedSender<Bytes>>,
    /// The highest stream number so far.
    last: u32,
    /// Frames in chunks, because growing a single buffer would copy the whole backlog.
    output: Vec<Vec<u8>>,
}

/// One stream. Dropping it closes both directions.
pub(super) struct Channel {
    multiplexer: Arc<Multiplexer>,
    number: u32,
    inbox: mpsc::UnboundedReceiver<Bytes>,
    unread: Bytes,
}

impl Multiplexer {
    /// Opens a stream and sends `greeting`, which must not be empty, to the other end.
    pub fn open(self: &Arc<Self>, greeting: &[u8]) -> Channel {
        // Stream numbers must arrive in ascending order, so hold the lock until the greeting is queued.
        let mut state = self.state();
        let number = state.last + 1;
        self.send(&mut state, number, greeting);
        self.add(&mut state, number)
    }

    /// Forwards data until the other end closes the socket, and then closes all streams. Calls `accept` with each
    /// incoming stream and its greeting.
    pub async fn run(self: Arc<Self>, mut socket: UnixStream, accept: impl Fn(Channel, Bytes)) -> io::Result<()> {
        let (mut reader, mut writer) = socket.split();
        let read = async {
            let mut input = BytesMut::with_capacity(CHUNK);
            while reader.read_buf(&mut input).await? > 0 {
                self.receive(&mut input, &accept);
                input.reserve(CHUNK);
            }
            Ok(())
        };
        let write = async {
            loop {
                self.has_output.notified().await;
                // Yield so that other ready streams can add their data to the same write.
                tokio::task::yield_now().await;
                let output = std::mem::take(&mut self.state().output);
                for chunk in output {
                    writer.write_all(&chunk).await?;
                    self.backlog.fetch_sub(chunk.len(), Ordering::Relaxed);
                    self.has_written.notify_one();
                }
            }
        };
        let ended = tokio::select! {
            ended = read => ended,
            ended = write => ended,
        };
        self.state().inboxes.clear();
        ended
    }

    fn receive(self: &Arc<Self>, input: &mut BytesMut, accept: impl Fn(Channel, Bytes)) {
        while let Some(mut header) = input.get(..HEADER) {
            let (number, length) = (header.get_u32(), header.get_u32() as usize);
            let Some(payload) = input.get(HEADER..HEADER + length).map(Bytes::copy_from_slice) else { return };
            input.advance(HEADER + length);
            let mut state = self.state();
            if number > state.last {
                let channel = self.add(&mut state, number);
                drop(state);
                accept(channel, payload);
            } else if payload.is_empty() {
                state.inboxes.remove(&number);
            } else if let Some(inbox) = state.inboxes.get(&number) {
                // An error means that the stream is being dropped.
                let _ = inbox.send(payload);
            }
        }
    }

    fn add(self: &Arc<Self>, state: &mut State, number: u32) -> Channel {
        let (sender, inbox) = mpsc::unbounded_channel();
        state.inboxes.insert(number, sender);
        state.last = number;
        Channel { multiplexer: self.clone(), number, inbox, unread: Bytes::new() }
    }

    fn send(&self, state: &mut State, number: u32, payload: &[u8]) {
        if state.output.is_empty() {
            self.has_output.notify_one();
        }
        let length = HEADER + payload.len();
        let unfilled = state.output.pop_if(|chunk| chunk.len() + length <= CHUNK);
        let mut chunk = unfilled.unwrap_or_else(|| Vec::with_capacity(CHUNK));
        chunk.put_u32(number);
        chunk.put_u32(payload.len() as u32);
        chunk.put_slice(payload);
        state.output.push(chunk);
        self.backlog.fetch_add(length, Ordering::Relaxed);
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Channel {
    /// Waits until the socket has caught up. Writes never block, but a large backlog is slow to allocate.
    pub async fn writable(&self) {
        let Multiplexer { backlog, has_written, waiting, .. } = &*self.multiplexer;
        let _turn = waiting.lock().await;
        while backlog.load(Ordering::Relaxed) >= MAX_BACKLOG {
            has_written.notified().await;
        }
    }
}

impl Drop for Channel {
    fn drop(&mut self) {
        let mut state = self.multiplexer.state();
        state.inboxes.remove(&self.number);
        self.multiplexer.send(&mut state, self.number, &[]);
    }
}

impl AsyncRead for Channel {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, out: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        if self.unread.is_empty() {
            self.unread = ready!(self.inbox.poll_recv(cx)).unwrap_or_default();
        }
        let length = self.unread.len().min(out.remaining());
        out.put_slice(&self.unread.split_to(length));
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Channel {
    fn poll_write(self: Pin<&mut Self>, _: &mut Context<'_>, data: &[u8]) -> Poll<io::Result<usize>> {
        if !data.is_empty() {
            self.multiplexer.send(&mut self.multiplexer.state(), self.number, data);
        }
        Poll::Ready(Ok(data.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}
