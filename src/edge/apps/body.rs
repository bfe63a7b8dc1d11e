//! The bodies that pass through the proxy. Each keeps its request open, and holds one frame at a time.

use crate::BoxError;
use crate::backend::Connection;
use crate::backlog::Unsent;
use crate::entrance::BUFFER;
use crate::leases::OpenRequest;
use crate::upload::Upload;
use bytes::{Buf, Bytes};
use hyper::body::{Body, Frame, Incoming, SizeHint};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio_util::sync::PollSemaphore;

/// Limits the queued chunks of a response. HTTP/2 only limits their bytes, but each also takes an entry in its queue.
const MAX_CHUNKS: usize = 32;
/// The chunks at the front of that queue are not copied, so a visitor who keeps up costs no copies.
const SHARED_CHUNKS: usize = 2;

type Polled<Data, Error> = Poll<Option<Result<Frame<Data>, Error>>>;

/// A request's body as it arrives.
#[derive(Default)]
pub enum VisitorBody {
    #[default]
    Empty,
    Http1(Incoming),
    Http2(Upload),
}

/// A visitor's upload, which may outlast the response. The default is empty.
#[derive(Default)]
pub struct RequestBody {
    body: VisitorBody,
    _request: Option<Arc<OpenRequest>>,
}

pub struct ResponseBody {
    origin: Origin,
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

/// Copies a chunk that is much smaller than the read buffer that it may keep alive.
fn compact(bytes: Bytes) -> Bytes {
    if bytes.len() < BUFFER / 2 { Bytes::copy_from_slice(&bytes) } else { bytes }
}

impl VisitorBody {
    pub fn has_ended(&self) -> bool {
        match self {
            Self::Empty => true,
            Self::Http1(body) => body.is_end_stream(),
            Self::Http2(upload) => upload.has_ended(),
        }
    }
}

impl RequestBody {
    pub fn new(body: VisitorBody, request: &Arc<OpenRequest>) -> Self {
        if body.has_ended() { Self::default() } else { Self { body, _request: Some(request.clone()) } }
    }
}

impl Body for RequestBody {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Polled<Bytes, BoxError> {
        match &mut self.get_mut().body {
            VisitorBody::Empty => Poll::Ready(None),
            VisitorBody::Http1(body) => {
                Pin::new(body).poll_frame(cx).map_ok(|frame| frame.map_data(compact)).map_err(BoxError::from)
            }
            VisitorBody::Http2(upload) => upload.poll_data(cx).map_ok(Frame::data).map_err(BoxError::from),
        }
    }

    fn is_end_stream(&self) -> bool {
        self.body.has_ended()
    }

    fn size_hint(&self) -> SizeHint {
        match &self.body {
            VisitorBody::Empty => SizeHint::with_exact(0),
            VisitorBody::Http1(body) => body.size_hint(),
            VisitorBody::Http2(upload) => upload.remaining.map(SizeHint::with_exact).unwrap_or_default(),
        }
    }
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
        Self { origin, has_ended: false }
    }

    /// Returns the next chunk, which is empty at the end.
    pub fn poll_chunk(&mut self, cx: &mut Context<'_>) -> Poll<hyper::Result<Chunk>> {
        let chunk = ready!(self.origin.poll_chunk(cx))?;
        self.has_ended = chunk.is_empty();
        Poll::Ready(Ok(chunk))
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
                let queued = MAX_CHUNKS - queue.available_permits();
                let bytes = if queued > SHARED_CHUNKS { compact(bytes) } else { bytes };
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
}

impl Body for ResponseBody {
    type Data = Chunk;
    type Error = hyper::Error;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Polled<Chunk, hyper::Error> {
        let chunk = ready!(self.get_mut().poll_chunk(cx))?;
        Poll::Ready((!chunk.is_empty()).then(|| Ok(Frame::data(chunk))))
    }

    fn is_end_stream(&self) -> bool {
        self.has_ended || self.size_hint().exact() == Some(0)
    }

    fn size_hint(&self) -> SizeHint {
        self.origin.size_hint()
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

impl Chunk {
    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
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
