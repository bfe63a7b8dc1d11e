//! The bodies that pass through the proxy. Each keeps its request open, and holds one frame at a time.

use crate::backend::Connection;
use crate::backlog::Unsent;
use crate::leases::OpenRequest;
use bytes::{Buf, Bytes};
use hyper::body::{Body, Frame, Incoming, SizeHint};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

type Polled<Data> = Poll<Option<hyper::Result<Frame<Data>>>>;

/// A visitor's upload, which may outlast the response. The default is empty.
#[derive(Default)]
pub struct RequestBody(Option<(Incoming, Arc<OpenRequest>)>);

pub struct ResponseBody(Origin);

enum Origin {
    Proxy(Bytes, Option<Unsent>),
    Target { body: Incoming, connection: Option<Connection>, request: Arc<OpenRequest> },
}

/// A part of a response, which keeps its request open until it is sent. HTTP/2 drops a body once its last part is
/// queued, so a visitor who doesn't read could otherwise fill the queues of any number of requests.
pub struct Chunk {
    bytes: Bytes,
    _request: Option<Arc<OpenRequest>>,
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

impl ResponseBody {
    pub fn empty() -> Self {
        Self(Origin::Proxy(Bytes::new(), None))
    }

    pub fn own(bytes: Bytes, unsent: Unsent) -> Self {
        Self(Origin::Proxy(bytes, Some(unsent)))
    }

    /// Wraps a target's body. Dropping it returns the connection to its pool.
    pub fn forwarded(body: Incoming, connection: Connection, request: Arc<OpenRequest>) -> Self {
        Self(Origin::Target { body, connection: Some(connection), request })
    }
}

impl Body for ResponseBody {
    type Data = Chunk;
    type Error = hyper::Error;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Polled<Chunk> {
        match &mut self.get_mut().0 {
            Origin::Proxy(bytes, _) if bytes.is_empty() => Poll::Ready(None),
            Origin::Proxy(bytes, unsent) => {
                let chunk = Chunk { bytes: std::mem::take(bytes), _request: None, _unsent: unsent.take() };
                Poll::Ready(Some(Ok(Frame::data(chunk))))
            }
            Origin::Target { body, request, .. } => Pin::new(body).poll_frame(cx).map_ok(|frame| {
                frame.map_data(|bytes| Chunk { bytes, _request: Some(Arc::clone(request)), _unsent: None })
            }),
        }
    }

    fn is_end_stream(&self) -> bool {
        match &self.0 {
            Origin::Proxy(bytes, _) => bytes.is_empty(),
            Origin::Target { body, .. } => body.is_end_stream(),
        }
    }

    fn size_hint(&self) -> SizeHint {
        match &self.0 {
            Origin::Proxy(bytes, _) => SizeHint::with_exact(bytes.len() as u64),
            Origin::Target { body, .. } => body.size_hint(),
        }
    }
}

impl Drop for ResponseBody {
    fn drop(&mut self) {
        if let Origin::Target { connection, .. } = &mut self.0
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
