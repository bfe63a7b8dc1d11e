//! The state of one request and its response.

use super::error::ErrorCode;
use super::frame::{self, MAX_PAYLOAD};
use super::head;
use axum::body::Body;
use axum::response::{IntoResponse, Response};
use bytes::{Buf, Bytes};
use futures::future::BoxFuture;
use http::{Request, StatusCode};
use hyper::body::Body as _;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tokio::time::Instant;

/// Response bodies are not polled while this much output is buffered. The limit is low because a map stream can still
/// replace unsent data with a newer update.
pub const SEND_BUFFER: usize = 48 * 1024;

pub struct Stream {
    pub id: u32,
    /// The stream's send window. A `SETTINGS` frame can make it negative.
    pub window: i64,
    /// Whether the client's side of the stream is still open.
    pub is_receiving: bool,
    pub phase: Phase,
}

pub enum Phase {
    /// The request's body is not complete yet.
    Request(Box<PartialRequest>),
    Handler(BoxFuture<'static, Response>),
    /// The response headers have been sent. `chunk` holds data that was read from the body but not yet sent.
    Response {
        body: Body,
        chunk: Bytes,
    },
}

pub struct PartialRequest {
    pub head: Request<()>,
    pub body: Vec<u8>,
    /// See [`Handler::extra_body_size`](super::Handler::extra_body_size).
    pub extra_size: usize,
    pub deadline: Instant,
}

impl Phase {
    /// Returns a phase that sends an error response without calling the handler.
    pub fn refusal(status: StatusCode, text: String) -> Self {
        Self::Handler(Box::pin(std::future::ready((status, text).into_response())))
    }
}

impl Stream {
    pub fn partial_request(&self) -> Option<&PartialRequest> {
        match &self.phase {
            Phase::Request(request) => Some(request),
            _ => None,
        }
    }

    /// Appends response frames as far as flow control and the buffer allow. Returns `Ready` when the stream has closed.
    /// Only the handler and the body wake the task, so the caller must poll again when there is more room.
    pub fn poll_send(&mut self, cx: &mut Context<'_>, output: &mut Vec<u8>, shared_window: &mut i64) -> Poll<()> {
        let code = ready!(self.poll_response(cx, output, shared_window));
        if self.is_receiving || code != ErrorCode::NoError {
            frame::write_reset(output, self.id, code);
        }
        Poll::Ready(())
    }

    fn poll_response(
        &mut self,
        cx: &mut Context<'_>,
        output: &mut Vec<u8>,
        shared_window: &mut i64,
    ) -> Poll<ErrorCode> {
        if let Phase::Handler(handler) = &mut self.phase {
            let (head, body) = ready!(handler.as_mut().poll(cx)).into_parts();
            let (block, is_end) = (head::encode(&head), body.is_end_stream());
            if block.len() > MAX_PAYLOAD {
                return Poll::Ready(ErrorCode::Internal);
            }
            frame::write(output, frame::HEADERS, frame::END_HEADERS | end_flag(is_end), self.id, &block);
            if is_end {
                return Poll::Ready(ErrorCode::NoError);
            }
            self.phase = Phase::Response { body, chunk: Bytes::new() };
        }
        let Phase::Response { body, chunk } = &mut self.phase else { return Poll::Pending };
        while output.len() < SEND_BUFFER
            && let Ok(window @ 1..) = usize::try_from(self.window.min(*shared_window))
        {
            let mut is_exhausted = false;
            if chunk.is_empty() {
                match ready!(Pin::new(&mut *body).poll_frame(cx)) {
                    Some(Ok(next)) => *chunk = next.into_data().unwrap_or_default(),
                    Some(Err(_)) => return Poll::Ready(ErrorCode::Internal),
                    None => is_exhausted = true,
                }
            }
            let length = chunk.len().min(window).min(MAX_PAYLOAD);
            let is_end = length == chunk.len() && (is_exhausted || body.is_end_stream());
            if length >= SEND_BUFFER / 8 {
                // A large chunk is usually followed by others, and growing the buffer for each would copy it repeatedly.
                output.reserve(SEND_BUFFER + MAX_PAYLOAD - output.len());
            }
            frame::write(output, frame::DATA, end_flag(is_end), self.id, &chunk[..length]);
            self.window -= length as i64;
            *shared_window -= length as i64;
            if is_end {
                return Poll::Ready(ErrorCode::NoError);
            }
            // An empty remainder would keep the chunk's allocation alive.
            if length == chunk.len() { *chunk = Bytes::new() } else { chunk.advance(length) }
        }
        Poll::Pending
    }
}

fn end_flag(is_end: bool) -> u8 {
    if is_end { frame::END_STREAM } else { 0 }
}
