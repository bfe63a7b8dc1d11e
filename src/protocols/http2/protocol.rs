//! The state machine of a connection. It parses frames, dispatches requests and buffers output, but performs no I/O.

use super::error::{ErrorCode, ProtocolError};
use super::frame::{self, Frame, MAX_PAYLOAD};
use super::head::{self, BadHead, MAX_HEADERS};
use super::hpack::Decoder;
use super::stream::{PartialRequest, Phase, Stream};
use super::stream_ids::{Inactive, StreamIds};
use super::{Handler, Reuse, Timeouts};
use http::{Request, StatusCode};
use std::task::Context;
use std::time::Duration;
use tokio::time::Instant;

/// The client's connection preface.
pub const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// The maximum number of concurrent requests, including the map stream, updates, followups and ping responses.
pub const MAX_REQUESTS: usize = 250;
/// The maximum size of a request body, as in Headscale. Typical bodies are about 2 KiB.
pub const MAX_BODY: usize = 1024 * 1024;
/// The maximum total size of a connection's incomplete request bodies.
pub const MAX_PARTIAL_BODIES: usize = 4 * MAX_BODY;
/// The maximum size of a header block, including frame headers.
const MAX_BLOCK: usize = 4 * MAX_HEADERS;
/// The maximum number of resets in excess of completed streams. A reset frees the stream immediately, although its work
/// may continue.
pub const MAX_RESETS: u32 = 1000;

/// The initial and the maximum size of a flow-control window.
const DEFAULT_WINDOW: u32 = 65_535;
const MAX_WINDOW: i64 = i32::MAX as i64;
/// The window advertised to clients. It exceeds [`MAX_BODY`], so a stream's window rarely needs an update. Memory
/// is bounded by the limits above, not by flow control.
const RECEIVE_WINDOW: u32 = 2 * MAX_BODY as u32;

const WINDOW_OVERFLOW: ProtocolError = ProtocolError::new(ErrorCode::FlowControl, "flow-control window overflow");

pub struct Protocol<H> {
    handler: H,
    body_timeout: Duration,
    expected: Expected,
    decoder: Decoder,
    /// Whether the client has been told to stop using the HPACK table.
    is_table_revoked: bool,
    /// The number of `SETTINGS` frames that the client has not acknowledged yet.
    pending_settings: u8,
    /// Sorted by ID.
    streams: Vec<Stream>,
    ids: StreamIds,
    /// The highest stream ID whose request may have been processed.
    last_accepted: u32,
    resets: u32,
    /// The connection's send window, and the initial send window of new streams.
    window: i64,
    stream_window: i64,
    /// The number of DATA bytes received since the last `WINDOW_UPDATE` was sent.
    received: u32,
    /// Whether the final GOAWAY has been sent.
    is_closing: bool,
    /// Whether the client has been told to start no more requests.
    is_retired: bool,
    /// The start of the period for which the connection may be reused.
    reusable_since: Instant,
    /// Whether that period is one of [`Reuse::UntilNextRequest`].
    expects_request: bool,
    /// Since when every request has had a response. Only tracked for [`Reuse::UntilQuiet`].
    quiet_since: Option<Instant>,
    /// Output that has not been written to the transport yet.
    pub output: Vec<u8>,
}

/// The input that the protocol expects next.
enum Expected {
    Preface,
    Settings,
    Continuation(Box<HeaderBlock>),
    AnyFrame,
}

struct HeaderBlock {
    stream: u32,
    ends_stream: bool,
    bytes: Vec<u8>,
    frames: usize,
}

impl<H: Handler> Protocol<H> {
    /// Creates the state for a new connection. `first` is sent before the server's settings.
    pub fn new(handler: H, first: &[u8], body_timeout: Duration) -> Self {
        let mut protocol = Self {
            handler,
            body_timeout,
            expected: Expected::Preface,
            decoder: Decoder::default(),
            is_table_revoked: false,
            pending_settings: 0,
            streams: Vec::new(),
            ids: StreamIds::default(),
            last_accepted: 0,
            resets: 0,
            window: DEFAULT_WINDOW.into(),
            stream_window: DEFAULT_WINDOW.into(),
            received: 0,
            is_closing: false,
            is_retired: false,
            reusable_since: Instant::now(),
            expects_request: false,
            quiet_since: None,
            output: first.to_vec(),
        };
        protocol.send_settings(&[
            (frame::MAX_CONCURRENT_STREAMS, MAX_REQUESTS as u32),
            (frame::INITIAL_WINDOW_SIZE, RECEIVE_WINDOW),
            (frame::MAX_HEADER_LIST_SIZE, MAX_HEADERS as u32),
        ]);
        let increment = RECEIVE_WINDOW - DEFAULT_WINDOW;
        frame::write(&mut protocol.output, frame::WINDOW_UPDATE, 0, 0, &increment.to_be_bytes());
        protocol
    }

    fn send_settings(&mut self, settings: &[(u16, u32)]) {
        let payload = settings.iter().flat_map(|(id, value)| id.to_be_bytes().into_iter().chain(value.to_be_bytes()));
        frame::write(&mut self.output, frame::SETTINGS, 0, 0, &payload.collect::<Vec<_>>());
        self.pending_settings += 1;
    }

    /// Returns whether the client has sent its preface.
    pub fn has_preface(&self) -> bool {
        !matches!(self.expected, Expected::Preface)
    }

    pub fn is_closing(&self) -> bool {
        self.is_closing
    }

    pub fn has_streams(&self) -> bool {
        !self.streams.is_empty()
    }

    /// Returns true if the connection is retired and has no work left.
    pub fn is_spent(&self) -> bool {
        self.is_retired && !self.has_streams()
    }

    /// Retires the connection if the handler's [`Reuse`] has run out. Otherwise, returns when it will, if ever.
    pub fn limit_reuse(&mut self, timeouts: &Timeouts) -> Option<Instant> {
        if self.is_retired || self.is_closing || !self.has_preface() {
            return None;
        }
        let reuse = self.handler.reuse();
        let expects_request = reuse == Reuse::UntilNextRequest;
        if std::mem::replace(&mut self.expects_request, expects_request) != expects_request {
            self.reusable_since = Instant::now();
        }
        let deadline = self.reusable_since + timeouts.reuse;
        let is_answered = || self.streams.iter().all(|stream| matches!(stream.phase, Phase::Response { .. }));
        let due = match reuse {
            Reuse::Unlimited => return None,
            Reuse::UntilNextRequest => self.reusable_since + timeouts.next_request,
            Reuse::UntilAnswered if is_answered() => Instant::now(),
            Reuse::UntilQuiet if is_answered() => {
                deadline.min(*self.quiet_since.get_or_insert_with(Instant::now) + timeouts.quiet)
            }
            Reuse::UntilAnswered | Reuse::UntilQuiet | Reuse::Brief => deadline,
        };
        if Instant::now() < due {
            return Some(due);
        }
        // With the highest stream ID, requests that are on their way need no retry (RFC 9113, section 6.8).
        let payload = [i32::MAX.to_be_bytes(), (ErrorCode::NoError as u32).to_be_bytes()].concat();
        frame::write(&mut self.output, frame::GOAWAY, 0, 0, &payload);
        self.is_retired = true;
        None
    }

    /// Sends GOAWAY. During a shutdown, only an error sends it again.
    pub fn go_away(&mut self, code: ErrorCode, reason: &str) {
        if !std::mem::replace(&mut self.is_closing, true) || code != ErrorCode::NoError {
            let payload = [&self.last_accepted.to_be_bytes(), &(code as u32).to_be_bytes(), reason.as_bytes()].concat();
            frame::write(&mut self.output, frame::GOAWAY, 0, 0, &payload);
        }
    }

    /// Sends a ping. The first one also disables the HPACK table to save memory, because a connection that gets pinged
    /// is long-lived and mostly idle.
    pub fn ping(&mut self) {
        if !std::mem::replace(&mut self.is_table_revoked, true) {
            self.send_settings(&[(frame::HEADER_TABLE_SIZE, 0)]);
        }
        frame::write(&mut self.output, frame::PING, 0, 0, &[0; 8]);
    }

    /// Returns the earliest deadline of any incomplete request.
    pub fn deadline(&self) -> Option<Instant> {
        self.streams.iter().find_map(Stream::partial_request).map(|request| request.deadline)
    }

    /// Responds with 408 to requests that have timed out.
    pub fn expire(&mut self, now: Instant) {
        for stream in &mut self.streams {
            if stream.partial_request().is_some_and(|request| request.deadline <= now) {
                stream.phase = Phase::refusal(StatusCode::REQUEST_TIMEOUT, "timed out reading the request body".into());
            }
        }
    }

    /// Polls all handlers and responses. The newest come first, so that a large map does not delay small responses.
    pub fn poll_streams(&mut self, cx: &mut Context<'_>) {
        for at in (0..self.streams.len()).rev() {
            if self.streams[at].poll_send(cx, &mut self.output, &mut self.window).is_ready() {
                if self.streams[at].is_receiving {
                    self.ids.reset(self.streams[at].id);
                }
                self.resets = self.resets.saturating_sub(1);
                self.remove(at);
            }
        }
        if self.handler.wants_ping() {
            self.ping();
        }
    }

    /// Processes the complete frames at the start of `input`, and leaves the rest there.
    pub fn receive(&mut self, input: &mut &[u8]) -> Result<(), ProtocolError> {
        if !self.has_preface() {
            let Some(preface) = input.split_off(..PREFACE.len()) else { return Ok(()) };
            if preface != PREFACE {
                return Err(ProtocolError::general("invalid HTTP/2 connection preface"));
            }
            self.expected = Expected::Settings;
            self.handler.begin();
        }
        while let Some(frame) = Frame::take(input)? {
            match std::mem::replace(&mut self.expected, Expected::AnyFrame) {
                Expected::Continuation(block) if frame.kind == frame::CONTINUATION && frame.stream == block.stream => {
                    self.continue_block(block, frame)?;
                }
                Expected::Settings if frame.kind == frame::SETTINGS => self.settings(frame)?,
                Expected::AnyFrame => self.frame(frame)?,
                _ => return Err(ProtocolError::general("expected a SETTINGS or CONTINUATION frame")),
            }
        }
        Ok(())
    }

    fn frame(&mut self, frame: Frame) -> Result<(), ProtocolError> {
        let is_idle = frame.stream != 0 && self.ids.state(frame.stream) == Inactive::Idle;
        match frame.kind {
            frame::DATA | frame::RST_STREAM | frame::WINDOW_UPDATE if is_idle => {
                return Err(ProtocolError::general("received a frame on an idle stream"));
            }
            frame::DATA => self.data(frame)?,
            frame::HEADERS if frame.has(frame::END_HEADERS) => {
                self.headers(frame.stream, frame.payload, frame.has(frame::END_STREAM))?;
            }
            frame::HEADERS => {
                let ends_stream = frame.has(frame::END_STREAM);
                let block = HeaderBlock { stream: frame.stream, ends_stream, bytes: Vec::new(), frames: 0 };
                self.continue_block(Box::new(block), frame)?;
            }
            frame::RST_STREAM => self.cancel(frame.stream)?,
            frame::SETTINGS => self.settings(frame)?,
            frame::PING if !frame.has(frame::ACK) => {
                frame::write(&mut self.output, frame::PING, frame::ACK, 0, frame.payload);
            }
            frame::WINDOW_UPDATE => self.update_window(frame.stream, frame::u31(frame.payload).into())?,
            frame::PUSH_PROMISE | frame::CONTINUATION => {
                return Err(ProtocolError::general("unexpected PUSH_PROMISE or CONTINUATION frame"));
            }
            // Priorities and extensions are ignored. A client that sends GOAWAY closes the connection itself.
            _ => {}
        }
        Ok(())
    }

    fn continue_block(&mut self, mut block: Box<HeaderBlock>, frame: Frame) -> Result<(), ProtocolError> {
        block.bytes.extend_from_slice(frame.payload);
        block.frames += 1;
        if block.bytes.len() + block.frames * frame::HEADER > MAX_BLOCK {
            return Err(ProtocolError::new(ErrorCode::EnhanceYourCalm, "header block is too large"));
        }
        if frame.has(frame::END_HEADERS) {
            return self.headers(block.stream, &block.bytes, block.ends_stream);
        }
        self.expected = Expected::Continuation(block);
        Ok(())
    }

    fn headers(&mut self, id: u32, block: &[u8], ends_stream: bool) -> Result<(), ProtocolError> {
        if id.is_multiple_of(2) {
            return Err(ProtocolError::general("client stream IDs must be odd"));
        }
        if self.ids.state(id) != Inactive::Idle {
            return self.trailers(id, block, ends_stream);
        }
        // Decode the block even if the request is refused, because it may update the HPACK table.
        let head = head::decode(&mut self.decoder, block)?;
        self.ids.open(id);
        if self.is_closing || self.streams.len() >= MAX_REQUESTS {
            return self.reset(id, ErrorCode::RefusedStream);
        }
        self.last_accepted = id;
        self.quiet_since = None;
        let phase = match head {
            Ok(head) => self.start_request(id, head),
            Err(BadHead::TooLarge) => Phase::refusal(
                StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE,
                format!("request headers exceed {MAX_HEADERS} bytes"),
            ),
            Err(BadHead::Malformed) => return self.reset(id, ErrorCode::Protocol),
        };
        self.streams.reserve_exact(1);
        self.streams.push(Stream { id, window: self.stream_window, is_receiving: true, phase });
        self.body(id, &[], ends_stream)
    }

    /// Prepares to read a request's body, and widens the stream's window if the body may be unusually large.
    fn start_request(&mut self, id: u32, head: Request<()>) -> Phase {
        let extra_size = self.handler.extra_body_size(&head);
        if extra_size > 0 {
            frame::write(&mut self.output, frame::WINDOW_UPDATE, 0, id, &extra_size.to_be_bytes());
        }
        let deadline = Instant::now() + self.body_timeout;
        Phase::Request(Box::new(PartialRequest { head, body: Vec::new(), extra_size: extra_size as usize, deadline }))
    }

    /// Handles a header block on a stream that is no longer idle.
    fn trailers(&mut self, id: u32, block: &[u8], ends_stream: bool) -> Result<(), ProtocolError> {
        let is_valid = head::skip_trailers(&mut self.decoder, block)? && ends_stream;
        match (self.position(id), self.ids.state(id)) {
            (Some(at), _) if self.streams[at].is_receiving && !is_valid => self.reset(id, ErrorCode::Protocol),
            (Some(_), _) => self.body(id, &[], true),
            (None, Inactive::MaybeReset) => Ok(()),
            (None, Inactive::Closed) => {
                Err(ProtocolError::new(ErrorCode::StreamClosed, "received headers on a closed stream"))
            }
            (None, _) => Err(ProtocolError::general("client stream IDs must increase")),
        }
    }

    fn data(&mut self, frame: Frame) -> Result<(), ProtocolError> {
        self.received += frame.length as u32;
        if self.received >= RECEIVE_WINDOW / 2 {
            let increment = std::mem::take(&mut self.received);
            frame::write(&mut self.output, frame::WINDOW_UPDATE, 0, 0, &increment.to_be_bytes());
        }
        self.body(frame.stream, frame.payload, frame.has(frame::END_STREAM))
    }

    /// Appends to a request's body, and starts the handler when the body is complete.
    fn body(&mut self, id: u32, bytes: &[u8], is_end: bool) -> Result<(), ProtocolError> {
        let Some(at) = self.position(id) else {
            return match self.ids.state(id) {
                Inactive::MaybeReset => Ok(()),
                _ => self.reset(id, ErrorCode::StreamClosed),
            };
        };
        let partial: usize = self.streams.iter().filter_map(Stream::partial_request).map(|r| r.body.len()).sum();
        let stream = &mut self.streams[at];
        if !std::mem::replace(&mut stream.is_receiving, !is_end) {
            return self.reset(id, ErrorCode::StreamClosed);
        }
        let Phase::Request(request) = &mut stream.phase else { return Ok(()) };
        request.body.extend_from_slice(bytes);
        let limit = MAX_BODY + request.extra_size;
        if request.body.len() > limit {
            let text = format!("request body is too large: the limit is {limit} bytes");
            stream.phase = Phase::refusal(StatusCode::PAYLOAD_TOO_LARGE, text);
        } else if partial + bytes.len() > MAX_PARTIAL_BODIES + request.extra_size {
            return self.reset(id, ErrorCode::RefusedStream);
        } else if is_end {
            if !head::has_declared_length(&request.head, request.body.len()) {
                return self.reset(id, ErrorCode::Protocol);
            }
            let (head, body) = (std::mem::take(&mut request.head), std::mem::take(&mut request.body));
            stream.phase = Phase::Handler(self.handler.handle(head.map(|()| body.into())));
        }
        Ok(())
    }

    fn settings(&mut self, frame: Frame) -> Result<(), ProtocolError> {
        if frame.has(frame::ACK) {
            self.pending_settings = self.pending_settings.saturating_sub(1);
            if self.is_table_revoked && self.pending_settings == 0 {
                self.decoder.disable_table();
            }
            return Ok(());
        }
        let before = self.stream_window;
        for &[high, low, ref value @ ..] in frame.payload.as_chunks::<6>().0 {
            match (u16::from_be_bytes([high, low]), i64::from(u32::from_be_bytes(*value))) {
                (frame::INITIAL_WINDOW_SIZE, size) if size > MAX_WINDOW => return Err(WINDOW_OVERFLOW),
                (frame::INITIAL_WINDOW_SIZE, size) => self.stream_window = size,
                (frame::MAX_FRAME_SIZE, size) if !(MAX_PAYLOAD as i64..1 << 24).contains(&size) => {
                    return Err(ProtocolError::general("SETTINGS_MAX_FRAME_SIZE is out of range"));
                }
                (frame::ENABLE_PUSH, 2..) => {
                    return Err(ProtocolError::general("SETTINGS_ENABLE_PUSH must be 0 or 1"));
                }
                _ => {}
            }
        }
        for stream in &mut self.streams {
            stream.window += self.stream_window - before;
            if stream.window > MAX_WINDOW {
                return Err(WINDOW_OVERFLOW);
            }
        }
        frame::write(&mut self.output, frame::SETTINGS, frame::ACK, 0, &[]);
        Ok(())
    }

    fn update_window(&mut self, id: u32, increment: i64) -> Result<(), ProtocolError> {
        let window = match self.position(id) {
            Some(at) => &mut self.streams[at].window,
            None if id == 0 => &mut self.window,
            None => return Ok(()),
        };
        *window += increment;
        let error = match increment {
            0 => ProtocolError::general("WINDOW_UPDATE increment is zero"),
            _ if *window > MAX_WINDOW => WINDOW_OVERFLOW,
            _ => return Ok(()),
        };
        if id == 0 { Err(error) } else { self.reset(id, error.code) }
    }

    /// Sends `RST_STREAM` for a client error and drops the stream.
    fn reset(&mut self, id: u32, code: ErrorCode) -> Result<(), ProtocolError> {
        frame::write_reset(&mut self.output, id, code);
        self.ids.reset(id);
        self.cancel(id)
    }

    /// Drops a stream, including its handler or response, if it is still open.
    fn cancel(&mut self, id: u32) -> Result<(), ProtocolError> {
        let Some(at) = self.position(id) else { return Ok(()) };
        self.resets += 1;
        if self.resets > MAX_RESETS {
            return Err(ProtocolError::new(ErrorCode::EnhanceYourCalm, "too many streams were reset"));
        }
        self.remove(at);
        Ok(())
    }

    fn remove(&mut self, at: usize) {
        self.streams.remove(at);
        self.streams.shrink_to(2);
        if !self.handler.keeps_connection() {
            self.go_away(ErrorCode::NoError, "");
        }
    }

    fn position(&self, id: u32) -> Option<usize> {
        self.streams.binary_search_by_key(&id, |stream| stream.id).ok()
    }
}
