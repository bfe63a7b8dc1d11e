//! The bodies that pass through the proxy. Each keeps its request open, and holds one frame at a time.

use crate::backend::Connection;
use crate::backlog::Unsent;
use crate::leases::OpenRequest;
use bytes::{Buf, Bytes};
use http::{Response, StatusCode, Version, header};
use hyper::body::{Body, Frame, Incoming, SizeHint};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio_util::sync::PollSemaphore;

/// Limits the queued chunks of a response. HTTP/2 only limits their bytes, but each can keep a whole read buffer alive.
const MAX_CHUNKS: usize = 32;

type Polled<Data> = Poll<Option<hyper::Result<Frame<Data>>>>;

/// A visitor's upload, which may outlast the response. The default is empty.
#[derive(Default)]
pub struct RequestBody(Option<(Incoming, Arc<OpenRequest>)>);

pub struct ResponseBody {
    origin: Origin,
    /// Whether an empty chunk has to follow the head if no other does.
    owes_chunk: bool,
    has_ended: bool,
}

enum Origin {
    Proxy(Bytes, Option<Unsent>),
    Target { body: Incoming, connection: Option<Connection>, request: Arc<OpenRequest>, queue: PollSemaphore },
}

/// A part of a response, which keeps its request open until it is sent. HTTP/2 drops a body once its last part is
/// queued, so a visitor who doesn't read could otherwise fill the queues of any number of requests.
pub struct Chunk {
    bytes: Bytes,
    _request: Option<(Arc<OpenRequest>, OwnedSemaphorePermit)>,
    _unsent: Option<Unsent>,
}

impl RequestBody {
    pub fn new(body: Incoming, request: &Arc<OpenRequest>) -> Self {
        Self((!body.is_end_stream()).then(|| (body, request.clone())))
    }
}

impl Body for RequestBody {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Polled<Bytes> {
        match &mut self.get_mut().0 {
            Some((body, _)) => Pin::new(body).poll_frame(cx),
            None => Poll::Ready(None),
        }
    }

    fn is_end_stream(&self) -> bool {
        self.0.as_ref().is_none_or(|(body, _)| body.is_end_stream())
    }

    fn size_hint(&self) -> SizeHint {
        self.0.as_ref().map_or(SizeHint::with_exact(0), |(body, _)| body.size_hint())
    }
}

/// Keeps a response counted until its head has been sent. HTTP/2 queues the heads of all streams, and only a chunk behind
/// one shows when it has left the queue.
pub fn count_head(mut response: Response<ResponseBody>, version: Version) -> Response<ResponseBody> {
    if version == Version::HTTP_2 {
        response.body_mut().owes_chunk = true;
        // Some clients would compare the length with the empty chunk.
        if matches!(response.status(), StatusCode::NO_CONTENT | StatusCode::NOT_MODIFIED) {
            response.headers_mut().remove(header::CONTENT_LENGTH);
        }
    }
    response
}

impl ResponseBody {
    pub fn empty() -> Self {
        Self::new(Origin::Proxy(Bytes::new(), None))
    }

    pub fn own(bytes: Bytes, unsent: Unsent) -> Self {
        Self::new(Origin::Proxy(bytes, Some(unsent)))
    }

    /// Wraps a target's body. Dropping it returns the connection to its pool.
    pub fn forwarded(body: Incoming, connection: Connection, request: Arc<OpenRequest>) -> Self {
        let queue = PollSemaphore::new(Arc::new(Semaphore::new(MAX_CHUNKS)));
        Self::new(Origin::Target { body, connection: Some(connection), request, queue })
    }

    fn new(origin: Origin) -> Self {
        Self { origin, owes_chunk: false, has_ended: false }
    }
}

impl Origin {
    /// Returns the next chunk, which is empty at the end. Trailers are dropped, because no chunk could count them.
    fn poll_chunk(&mut self, cx: &mut Context<'_>) -> Poll<hyper::Result<Chunk>> {
        Poll::Ready(Ok(match self {
            Self::Proxy(bytes, unsent) => {
                Chunk { bytes: std::mem::take(bytes), _request: None, _unsent: unsent.take() }
            }
            Self::Target { body, request, queue, .. } => {
                let place = ready!(queue.poll_acquire(cx)).expect("the queue is never closed");
                let frame = ready!(Pin::new(body).poll_frame(cx)).transpose()?;
                let bytes = frame.and_then(|frame| frame.into_data().ok()).unwrap_or_default();
                Chunk { bytes, _request: Some((Arc::clone(request), place)), _unsent: None }
            }
        }))
    }

    fn size_hint(&self) -> SizeHint {
        match self {
            Self::Proxy(bytes, _) => SizeHint::with_exact(bytes.len() as u64),
            Self::Target { body, .. } => body.size_hint(),
        }
    }

    fn is_empty(&self) -> bool {
        self.size_hint().exact() == Some(0)
    }
}

impl Body for ResponseBody {
    type Data = Chunk;
    type Error = hyper::Error;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Polled<Chunk> {
        let this = self.get_mut();
        if this.is_end_stream() {
            return Poll::Ready(None);
        }
        let chunk = ready!(this.origin.poll_chunk(cx))?;
        this.has_ended = chunk.bytes.is_empty();
        let is_needed = std::mem::take(&mut this.owes_chunk) || !this.has_ended;
        Poll::Ready(is_needed.then(|| Ok(Frame::data(chunk))))
    }

    fn is_end_stream(&self) -> bool {
        !self.owes_chunk && (self.has_ended || self.origin.is_empty())
    }

    fn size_hint(&self) -> SizeHint {
        // hyper would add `Content-Length: 0`, which is wrong for `HEAD` and 304.
        if self.owes_chunk && self.origin.is_empty() { SizeHint::default() } else { self.origin.size_hint() }
    }
}

impl Drop for ResponseBody {
    fn drop(&mut self) {
        if let Origin::Target { connection, .. } = &mut self.origin
            && let Some(connection) = connection.take()
        {
            connection.release();
        }
    }
}

impl Buf for Chunk {
    fn remaining(&self) -> usize {
        self.bytes.len()
    }

    fn chunk(&self) -> &[u8] {
        &self.bytes
    }

    fn advance(&mut self, count: usize) {
        self.bytes.advance(count);
    }
}
