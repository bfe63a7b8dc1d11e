//! Drives the protocol over a transport and enforces the connection's timeouts.

use super::Handler;
use super::error::{ConnectionError, ErrorCode};
use super::protocol::Protocol;
use super::stream::SEND_BUFFER;
use quorumscale_util::timer_coalescing::coalesce;
use std::io;
use std::mem::MaybeUninit;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep, sleep_until};

/// The timeouts of a connection.
pub struct Timeouts {
    /// How long to wait for the client's connection preface.
    pub preface: Duration,
    /// How long to wait for a request's body after its headers.
    pub body: Duration,
    /// How long the client may be idle before it is pinged.
    pub ping_interval: Duration,
    /// How much sooner the ping is sent if it can accompany other output, which saves the client a wake-up.
    pub ping_lead: Duration,
    pub ping: Duration,
    /// How long in-flight responses may take during a graceful shutdown.
    pub drain: Duration,
    /// The age at which a connection is retired, unless its [`Reuse`](super::Reuse) is unlimited.
    pub reuse: Duration,
    /// How long [`Reuse::UntilQuiet`](super::Reuse::UntilQuiet) waits for another request.
    pub quiet: Duration,
    /// How long [`Reuse::UntilNextRequest`](super::Reuse::UntilNextRequest) waits for that request.
    pub next_request: Duration,
}

/// Reading pauses while this much output is buffered, because incoming frames can generate more output.
const MAX_OUTPUT: usize = 2 * SEND_BUFFER;
/// The size of a read, which matches one Noise record.
const READ: usize = 4096;
/// The maximum number of consecutive reads before responses are polled.
const READS_PER_TURN: usize = 16;

/// An HTTP/2 connection. Polling it as a future serves requests until the connection closes.
pub struct Connection<T, H> {
    transport: T,
    protocol: Protocol<H>,
    /// The start of an incomplete frame.
    input: Vec<u8>,
    needs_flush: bool,
    timeouts: &'static Timeouts,
    /// The event that the connection is waiting for, and its deadline.
    awaited: (Awaited, Instant),
    /// When the deadline is extended, the timer is not reset until it fires.
    timer: Pin<Box<Sleep>>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Awaited {
    Preface,
    AnyFrame,
    PingAck,
    LastResponse,
    /// The client closes a retired connection after its last response, but keeps one that it has never used.
    Close,
}

impl<T: AsyncRead + AsyncWrite + Unpin, H: Handler> Connection<T, H> {
    /// Creates a connection. `first` is sent before any HTTP/2 frames.
    pub fn new(transport: T, handler: H, first: &[u8], timeouts: &'static Timeouts) -> Self {
        let deadline = Instant::now() + timeouts.preface;
        Self {
            transport,
            protocol: Protocol::new(handler, first, timeouts.body),
            input: Vec::new(),
            needs_flush: false,
            timeouts,
            awaited: (Awaited::Preface, deadline),
            timer: Box::pin(sleep_until(deadline)),
        }
    }

    /// Starts a graceful shutdown. New requests are refused, and the connection closes after in-flight responses.
    pub fn close(&mut self) {
        self.protocol.go_away(ErrorCode::NoError, "");
    }

    fn poll_serve(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), ConnectionError>> {
        if !self.protocol.has_preface() {
            // Send the handshake response first, even if the client's input turns out to be invalid.
            let _ = self.poll_send(cx)?;
        }
        loop {
            let may_read_more = match self.poll_receive(cx)? {
                Poll::Ready(false) => return Poll::Ready(Ok(())),
                received => received.is_ready(),
            };
            self.protocol.poll_streams(cx);
            let retire_at = self.protocol.limit_reuse(self.timeouts);
            self.ping_with_output();
            let may_write_more = self.protocol.output.len() >= SEND_BUFFER;
            let is_blocked = self.poll_send(cx)?.is_pending();
            if !is_blocked && self.protocol.is_closing() && !self.protocol.has_streams() {
                // All output has been sent, so a failed shutdown is harmless.
                let _ = Pin::new(&mut self.transport).poll_shutdown(cx);
                return Poll::Ready(Ok(()));
            }
            let has_work = if is_blocked {
                may_read_more && self.protocol.output.len() < MAX_OUTPUT
            } else {
                may_read_more || may_write_more
            };
            if self.poll_timer(cx, retire_at)?.is_pending() && !has_work {
                return Poll::Pending;
            }
        }
    }

    fn ping_with_output(&mut self) {
        if let (Awaited::AnyFrame, due) = self.awaited
            && !self.protocol.output.is_empty()
            && Instant::now() + self.timeouts.ping_lead >= due
        {
            self.ping();
        }
    }

    fn ping(&mut self) {
        self.protocol.ping();
        self.awaited = (Awaited::PingAck, Instant::now() + self.timeouts.ping);
    }

    /// Reads and processes frames. Returns `true` if more input may be available, and `false` at EOF.
    fn poll_receive(&mut self, cx: &mut Context<'_>) -> Poll<Result<bool, ConnectionError>> {
        for _ in 0..READS_PER_TURN {
            if self.protocol.output.len() >= MAX_OUTPUT {
                break;
            }
            let mut space = [MaybeUninit::uninit(); READ];
            let mut read = ReadBuf::uninit(&mut space);
            ready!(Pin::new(&mut self.transport).poll_read(cx, &mut read))?;
            if read.filled().is_empty() {
                return Poll::Ready(Ok(false));
            }
            self.input.extend_from_slice(read.filled());
            let mut rest = &self.input[..];
            self.protocol.receive(&mut rest)?;
            match rest.len() {
                0 => self.input = Vec::new(),
                left => drop(self.input.drain(..self.input.len() - left)),
            }
            if self.protocol.has_preface() && self.awaited.0 != Awaited::LastResponse {
                let due = (Instant::now() + self.timeouts.ping_interval).into_std();
                self.awaited = (Awaited::AnyFrame, coalesce(due, self.timeouts.ping_interval).into());
            }
        }
        Poll::Ready(Ok(true))
    }

    /// Writes and flushes all buffered output.
    fn poll_send(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let output = &mut self.protocol.output;
        while !output.is_empty() {
            match ready!(Pin::new(&mut self.transport).poll_write(cx, output))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                taken if taken == output.len() => *output = Vec::new(),
                taken => drop(output.drain(..taken)),
            }
            self.needs_flush = true;
        }
        if self.needs_flush {
            ready!(Pin::new(&mut self.transport).poll_flush(cx))?;
            self.needs_flush = false;
        }
        Poll::Ready(Ok(()))
    }

    /// Polls the timer and handles expired deadlines. Returns `Ready` if the timer fired.
    fn poll_timer(&mut self, cx: &mut Context<'_>, retire_at: Option<Instant>) -> Poll<Result<(), ConnectionError>> {
        if self.protocol.is_closing() && self.awaited.0 != Awaited::LastResponse {
            self.awaited = (Awaited::LastResponse, Instant::now() + self.timeouts.drain);
        } else if self.protocol.is_spent() && self.awaited.0 == Awaited::AnyFrame {
            self.awaited = (Awaited::Close, Instant::now() + self.timeouts.drain);
        }
        let (awaited, until) = self.awaited;
        let deadline = self.protocol.deadline().into_iter().chain(retire_at).fold(until, Instant::min);
        if deadline < self.timer.deadline() || self.timer.is_elapsed() && deadline != self.timer.deadline() {
            self.timer.as_mut().reset(deadline);
        }
        ready!(self.timer.as_mut().poll(cx));
        let now = Instant::now();
        self.protocol.expire(now);
        let missing = match awaited {
            _ if now < until => return Poll::Ready(Ok(())),
            Awaited::AnyFrame => {
                self.ping();
                return Poll::Ready(Ok(()));
            }
            Awaited::Close => {
                self.close();
                return Poll::Ready(Ok(()));
            }
            Awaited::Preface => "the connection preface",
            Awaited::PingAck => "a ping response",
            Awaited::LastResponse => "in-flight responses",
        };
        Poll::Ready(Err(ConnectionError::Timeout(missing)))
    }
}

impl<T: AsyncRead + AsyncWrite + Unpin, H: Handler + Unpin> Future for Connection<T, H> {
    type Output = Result<(), ConnectionError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let result = ready!(self.poll_serve(cx));
        if let Err(ConnectionError::Protocol(error)) = &result {
            self.protocol.go_away(error.code, error.reason);
            // Try to send GOAWAY once, but don't wait for a misbehaving client.
            let _ = self.poll_send(cx);
        }
        Poll::Ready(result)
    }
}
