//! Buffers the uploads of an HTTP/2 connection.
//!
//! Flow control only limits the bytes in h2's queue, but each frame there keeps a whole read buffer alive. The frames
//! are therefore copied as they arrive, and the visitor's window only reopens when the target takes the copy.

use crate::lock;
use bytes::Bytes;
use h2::RecvStream;
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, Weak};
use std::task::{Context, Poll, Waker};

const BLOCK: usize = 16 * 1024;

/// The uploads of one connection that can still receive data.
#[derive(Default)]
pub struct Uploads(Vec<Weak<Mutex<Buffer>>>);

/// The body of a request. Dropping it discards the rest.
pub struct Upload {
    buffer: Arc<Mutex<Buffer>>,
    /// The bytes that are left of the announced length, which h2 enforces.
    pub remaining: Option<u64>,
}

struct Buffer {
    stream: RecvStream,
    /// Only the last block has room.
    blocks: VecDeque<Vec<u8>>,
    /// The task that reads the upload. h2 wakes it, whichever task has polled the stream last.
    reader: Waker,
}

impl Uploads {
    pub fn add(&mut self, stream: RecvStream, length: Option<u64>) -> Upload {
        let buffer = Arc::new(Mutex::new(Buffer { stream, blocks: VecDeque::new(), reader: Waker::noop().clone() }));
        self.0.push(Arc::downgrade(&buffer));
        Upload { buffer, remaining: length }
    }

    /// Copies the frames that the connection has read.
    pub fn receive(&mut self) {
        self.0.retain(|buffer| buffer.upgrade().is_some_and(|buffer| lock(&buffer).receive().is_pending()));
    }
}

impl Upload {
    pub fn poll_data(&mut self, cx: &Context<'_>) -> Poll<Option<Result<Bytes, h2::Error>>> {
        let mut buffer = lock(&self.buffer);
        buffer.reader.clone_from(cx.waker());
        let end = buffer.receive();
        let Some(block) = buffer.blocks.pop_front() else { return end.map(|end| end.err().map(Err)) };
        buffer.release(block.len());
        self.remaining = self.remaining.map(|remaining| remaining.saturating_sub(block.len() as u64));
        Poll::Ready(Some(Ok(block.into())))
    }

    pub fn has_ended(&self) -> bool {
        let buffer = lock(&self.buffer);
        buffer.blocks.is_empty() && buffer.stream.is_end_stream()
    }
}

impl Buffer {
    /// Empties h2's queue, and returns how the stream has ended. h2 repeats that result on each call.
    fn receive(&mut self) -> Poll<Result<(), h2::Error>> {
        let mut cx = Context::from_waker(&self.reader);
        while let Some(frame) = std::task::ready!(self.stream.poll_data(&mut cx)).transpose()? {
            for part in frame.chunks(BLOCK) {
                let room = self.blocks.back().map_or(0, |last| BLOCK - last.len());
                let (fitting, rest) = part.split_at(room.min(part.len()));
                if let Some(last) = self.blocks.back_mut() {
                    last.extend_from_slice(fitting);
                }
                if !rest.is_empty() {
                    let mut block = Vec::with_capacity(BLOCK);
                    block.extend_from_slice(rest);
                    self.blocks.push_back(block);
                }
            }
        }
        Poll::Ready(Ok(()))
    }

    fn release(&mut self, count: usize) {
        // This only fails if h2 has already reclaimed the window of a closed stream.
        let _ = self.stream.flow_control().release_capacity(count);
    }
}

impl Drop for Buffer {
    /// Returns the unread data's share of the connection's window, which h2 would keep until the response ends.
    fn drop(&mut self) {
        self.release(self.blocks.iter().map(Vec::len).sum());
    }
}
