//! A minimal HTTP/2 server (RFC 9113) for Noise connections.
//!
//! Every node keeps a connection open, and it is almost always idle. The `h2` crate keeps 28 KiB of fixed-size buffers
//! per connection and needs a second task for the map stream. This implementation uses one task per connection and
//! allocates buffers only while data is in flight. Only clients that have completed the Noise handshake can reach it.
//!
//! Each request is read completely before its handler starts. Server push, priorities and `CONNECT` are not supported.
//! `tests/h2spec/run` checks conformance.
//!
//! The applications' proxy uses `h2`, with [`LiteralHeaders`] in front of it.

#![forbid(unsafe_code)]

mod connection;
mod error;
mod frame;
mod head;
mod hpack;
mod huffman;
mod literal_headers;
mod protocol;
mod stream;
mod stream_ids;
#[cfg(test)]
mod tests;

pub use connection::{Connection, Timeouts};
pub use literal_headers::LiteralHeaders;

use axum::response::Response;
use bytes::Bytes;
use futures::future::BoxFuture;
use http::Request;

/// Handles the requests of one connection.
pub trait Handler {
    /// Called when the client's connection preface has been received.
    fn begin(&mut self);

    /// Returns the number of bytes by which this request's body may exceed the usual limit. Must be less than 1 GiB.
    fn extra_body_size(&self, _head: &Request<()>) -> u32 {
        0
    }

    /// Handles a request. The future and the response body are dropped if the client resets the stream.
    fn handle(&mut self, request: Request<Bytes>) -> BoxFuture<'static, Response>;

    /// Returns true to send a ping after the output so far. Called each time the responses have been polled.
    fn wants_ping(&mut self) -> bool;

    /// Returns false to shut down the connection gracefully. Called each time a stream closes.
    fn keeps_connection(&self) -> bool;

    /// Returns how long the client may send requests on this connection. Called each time the responses have been
    /// polled, until the connection is retired.
    fn reuse(&mut self) -> Reuse {
        Reuse::Unlimited
    }
}

/// When a connection is *retired*: the client must open another for its next request, but responses continue for as
/// long as they need.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reuse {
    Unlimited,
    /// After [`Timeouts::reuse`].
    Brief,
    /// After [`Timeouts::next_request`], because another request is expected. When the handler moves on to another
    /// limit, the connection counts as new.
    UntilNextRequest,
    /// When every response has begun, but no later than with [`Reuse::Brief`].
    UntilAnswered,
    /// Like [`Reuse::UntilAnswered`], but only after [`Timeouts::quiet`] without another request.
    UntilQuiet,
}
