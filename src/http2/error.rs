//! Why a stream or a connection ends before its time.

use std::io;

/// The codes of RFC 9113, section 7, that this server sends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorCode {
    NoError = 0,
    Protocol = 1,
    Internal = 2,
    FlowControl = 3,
    StreamClosed = 5,
    FrameSize = 6,
    RefusedStream = 7,
    Compression = 9,
    EnhanceYourCalm = 11,
}

/// The client broke the protocol or exceeded a limit, and its connection ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{reason}")]
pub struct ProtocolError {
    pub code: ErrorCode,
    pub reason: &'static str,
}

impl ProtocolError {
    pub const fn new(code: ErrorCode, reason: &'static str) -> Self {
        Self { code, reason }
    }

    /// Returns an error with the general code.
    pub const fn general(reason: &'static str) -> Self {
        Self::new(ErrorCode::Protocol, reason)
    }
}

/// Why a connection did not end in order.
#[derive(Debug, thiserror::Error)]
pub enum ConnectionError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Protocol(#[from] ProtocolError),
    #[error("timeout while waiting for {0}")]
    Timeout(&'static str),
}
