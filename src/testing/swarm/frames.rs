//! Reads the messages of a map stream (docs/contributing/protocol.md, "Framing").

use super::connection::{Body, ConnectionError};
use super::decoder::{self, MAX_MESSAGE, Part};
use bytes::{Buf, BytesMut};
use std::rc::Rc;

/// Reads messages from the body of a response.
pub(super) struct Frames {
    body: Body,
    buffer: BytesMut,
}

impl Frames {
    pub fn new(body: Body) -> Self {
        Self { body, buffer: BytesMut::new() }
    }

    /// Waits for the next message. Calls `read` with its parts and its size on the wire. Returns
    /// `false` if the stream has ended.
    pub async fn next(&mut self, read: impl FnOnce(&[Rc<Part>], usize)) -> Result<bool, ConnectionError> {
        let Some(length) = self.wait_for(4).await?.then(|| self.buffer.get_u32_le() as usize) else {
            return Ok(false);
        };
        let broken = |reason: String| ConnectionError::InvalidResponse { path: "/machine/map", reason };
        if length > MAX_MESSAGE {
            return Err(broken(format!("a message of {length} bytes exceeds the size limit")));
        }
        self.buffer.reserve(length.saturating_sub(self.buffer.len()));
        if !self.wait_for(length).await? {
            return Err(broken("the stream ended in the middle of a message".into()));
        }
        let message = self.buffer.split_to(length);
        read(&decoder::decode(&message).map_err(|error| broken(format!("zstd: {error}")))?, length + 4);
        drop(message);
        if self.buffer.is_empty() {
            // Most streams are idle, and even an empty remainder would keep the whole allocation alive.
            self.buffer = BytesMut::new();
        }
        Ok(true)
    }

    /// Waits until the buffer holds at least this many bytes. Returns `false` if the stream ends first.
    async fn wait_for(&mut self, bytes: usize) -> Result<bool, ConnectionError> {
        while self.buffer.len() < bytes {
            match self.body.chunk().await? {
                None => return Ok(false),
                Some(chunk) => self.buffer.extend_from_slice(&chunk),
            }
        }
        Ok(true)
    }
}
