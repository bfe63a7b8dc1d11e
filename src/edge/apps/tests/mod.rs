//! Sends requests through the proxy to targets in memory.

mod access;
mod failover;
mod fixture;
mod http2;
mod limits;
mod requests;
mod target;
mod unread;

use bytes::Bytes;
use fixture::{DOMAIN, Fixture, PRIMARY, STANDBY, in_time, read_until, rest, write};
use http::Response;
use http_body_util::BodyExt;
use hyper::body::Incoming;
use std::sync::atomic::Ordering;
use std::time::Duration;

const WEBSOCKET: &str = "GET /websocket HTTP/1.1\nHost: wiki.example.com\nConnection: Upgrade\nUpgrade: websocket\n\n";

async fn body_of(response: Response<Incoming>) -> Bytes {
    in_time(response.into_body().collect()).await.unwrap().to_bytes()
}

async fn text_of(response: Response<Incoming>) -> String {
    String::from_utf8(body_of(response).await.into()).unwrap()
}

/// Returns a number from a target's response, such as its `port`.
#[track_caller]
fn number(response: &Response<Incoming>, header: &str) -> u16 {
    assert_eq!(response.status(), 200);
    response.headers()[header].to_str().unwrap().parse().unwrap()
}
