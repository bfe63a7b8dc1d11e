//! The server side of HTTP/2 (RFC 9113) inside of Noise connections.
//!
//! Every node keeps a connection, which is idle nearly all the time. The crate `h2` keeps 28 KiB of buffers for each,
//! whose sizes cannot be set, and needs a second task for the map stream. Here a connection is one task, and has
//! buffers only while bytes are on their way. Only clients that have completed the Noise handshake get here.
//!
//! A request is read completely before its handler starts. There is no push, no priority and no `CONNECT`. Frames for
//! closed streams are discarded.

#![forbid(unsafe_code)]

mod connection;
mod error;
mod frame;
mod head;
mod hpack;
mod huffman;
mod protocol;
mod stream;
#[cfg(test)]
mod tests;

pub use connection::{Connection, Timeouts};

use axum::response::Response;
use bytes::Bytes;
use futures::future::BoxFuture;
use http::Request;

/// The application on one connection.
pub trait Handler {
    /// The client has sent its first bytes of HTTP/2.
    fn begin(&mut self);

    /// Answers a request. The future and the response's body are dropped when the client resets the stream.
    fn handle(&mut self, request: Request<Bytes>) -> BoxFuture<'static, Response>;

    /// Returns whether a ping has to follow what the responses have sent. This is asked whenever they were polled.
    fn wants_ping(&mut self) -> bool;

    /// Returns whether the connection stays open. This is asked whenever a stream has ended.
    fn keeps_connection(&self) -> bool;
}
