//! Reads and writes frames (RFC 9113, sections 4 and 6).

use super::error::{ErrorCode, ProtocolError};

/// The length of a frame's header.
pub const HEADER: usize = 9;
/// The maximum payload size in both directions. This is the lowest limit that the protocol allows.
pub const MAX_PAYLOAD: usize = 16 * 1024;

pub const DATA: u8 = 0;
pub const HEADERS: u8 = 1;
pub const PRIORITY: u8 = 2;
pub const RST_STREAM: u8 = 3;
pub const SETTINGS: u8 = 4;
pub const PUSH_PROMISE: u8 = 5;
pub const PING: u8 = 6;
pub const GOAWAY: u8 = 7;
pub const WINDOW_UPDATE: u8 = 8;
pub const CONTINUATION: u8 = 9;

pub const ACK: u8 = 1;
pub const END_STREAM: u8 = 1;
pub const END_HEADERS: u8 = 4;
pub const PADDED: u8 = 8;
pub const HAS_PRIORITY: u8 = 0x20;

pub const HEADER_TABLE_SIZE: u16 = 1;
pub const ENABLE_PUSH: u16 = 2;
pub const MAX_CONCURRENT_STREAMS: u16 = 3;
pub const INITIAL_WINDOW_SIZE: u16 = 4;
pub const MAX_FRAME_SIZE: u16 = 5;
pub const MAX_HEADER_LIST_SIZE: u16 = 6;

const WRONG_SIZE: ProtocolError = ProtocolError::new(ErrorCode::FrameSize, "invalid frame size");

/// A frame whose size and stream ID are valid for its type.
#[derive(Clone, Copy, Debug)]
pub struct Frame<'a> {
    pub kind: u8,
    flags: u8,
    /// The stream ID, or 0 for the connection.
    pub stream: u32,
    /// The payload without padding and priority fields.
    pub payload: &'a [u8],
    /// The payload length on the wire, which is used for flow control.
    pub length: usize,
}

impl<'a> Frame<'a> {
    /// Takes the first frame from `input`. Returns `None` if it is not complete yet.
    pub fn take(input: &mut &'a [u8]) -> Result<Option<Self>, ProtocolError> {
        let Some((&[a, b, c, kind, flags, ref stream @ ..], rest)) = input.split_first_chunk::<HEADER>() else {
            return Ok(None);
        };
        let length = u32::from_be_bytes([0, a, b, c]) as usize;
        if length > MAX_PAYLOAD {
            return Err(WRONG_SIZE);
        }
        let Some((payload, rest)) = rest.split_at_checked(length) else { return Ok(None) };
        *input = rest;
        let mut frame = Self { kind, flags, stream: u31(stream), payload, length };
        frame.validate()?;
        frame.strip_padding().ok_or(ProtocolError::general("padding exceeds the frame length"))?;
        frame.strip_priority()?;
        Ok(Some(frame))
    }

    pub fn has(&self, flag: u8) -> bool {
        self.flags & flag != 0
    }

    fn validate(&self) -> Result<(), ProtocolError> {
        let has_valid_stream = match self.kind {
            DATA | HEADERS | PRIORITY | RST_STREAM | CONTINUATION => self.stream != 0,
            SETTINGS | PING | GOAWAY => self.stream == 0,
            _ => true,
        };
        let has_valid_size = match self.kind {
            PRIORITY => self.length == 5,
            RST_STREAM | WINDOW_UPDATE => self.length == 4,
            SETTINGS if self.has(ACK) => self.length == 0,
            SETTINGS => self.length.is_multiple_of(6),
            PING => self.length == 8,
            GOAWAY => self.length >= 8,
            _ => true,
        };
        match (has_valid_stream, has_valid_size) {
            (false, _) => Err(ProtocolError::general("invalid stream ID for this frame type")),
            (_, false) => Err(WRONG_SIZE),
            _ => Ok(()),
        }
    }

    fn strip_padding(&mut self) -> Option<()> {
        if matches!(self.kind, DATA | HEADERS) && self.has(PADDED) {
            let padding = usize::from(*self.payload.split_off_first()?);
            self.payload = &self.payload[..self.payload.len().checked_sub(padding)?];
        }
        Some(())
    }

    fn strip_priority(&mut self) -> Result<(), ProtocolError> {
        if self.kind == PRIORITY || self.kind == HEADERS && self.has(HAS_PRIORITY) {
            let priority = self.payload.split_off(..5).ok_or(WRONG_SIZE)?;
            // This closes the connection because the stream may be idle, and an idle stream must not be reset.
            if u31(&priority[..4]) == self.stream {
                return Err(ProtocolError::general("a stream cannot depend on itself"));
            }
        }
        Ok(())
    }
}

/// Parses a stream ID or window increment, ignoring the reserved high bit.
pub fn u31(bytes: &[u8]) -> u32 {
    bytes.iter().fold(0, |number, byte| number << 8 | u32::from(*byte)) & i32::MAX as u32
}

/// Appends a frame.
pub fn write(output: &mut Vec<u8>, kind: u8, flags: u8, stream: u32, payload: &[u8]) {
    assert!(payload.len() <= MAX_PAYLOAD, "payload of {} bytes exceeds the maximum frame size", payload.len());
    output.reserve(HEADER + payload.len());
    output.extend_from_slice(&(payload.len() as u32).to_be_bytes()[1..]);
    output.extend_from_slice(&[kind, flags]);
    output.extend_from_slice(&stream.to_be_bytes());
    output.extend_from_slice(payload);
}

/// Appends a `RST_STREAM` frame.
pub fn write_reset(output: &mut Vec<u8>, stream: u32, code: ErrorCode) {
    write(output, RST_STREAM, 0, stream, &(code as u32).to_be_bytes());
}
