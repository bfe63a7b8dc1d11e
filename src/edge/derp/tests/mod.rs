//! Tests the relay with clients that connect over TLS.

mod client;
mod revocation;
mod tailnets;

pub use client::relay_for_tests;

use super::frame::{MAX_PACKET, kind};
use super::*;
use client::{Client, GO_INFO, RUST_INFO, Server, TIMEOUT, UPGRADE};
use futures::FutureExt;
use quorumscale_tailcfg::{NodeKey, PrivateKey};
use std::sync::Arc;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

const DISCONNECTED: u8 = 0;
const NOT_HERE: u8 = 1;

fn disco(text: &[u8]) -> Vec<u8> {
    ["TS💬".as_bytes(), &[0; 56], text].concat()
}

/// Waits for a condition.
async fn until(description: &str, mut condition: impl FnMut() -> bool) {
    let waiting = async {
        while !condition() {
            tokio::time::sleep(std::time::Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(TIMEOUT, waiting).await.unwrap_or_else(|_| panic!("timed out: {description}"));
}

#[tokio::test]
async fn relays_packets_in_both_directions() {
    let server = Server::start(admit_all()).await;
    let (mut a, mut b) = (server.client().await, server.client().await);
    a.send(&b.key, b"to b").await;
    assert_eq!(b.recv_packet().await, (a.key, b"to b".to_vec()));
    b.send(&a.key, b"to a").await;
    assert_eq!(a.recv_packet().await, (b.key, b"to a".to_vec()));
    let largest = vec![7; MAX_PACKET];
    a.send(&b.key, &largest).await;
    assert_eq!(b.recv_packet().await, (a.key, largest));
    assert_eq!(server.relay.clients(), 2);
}

#[tokio::test]
async fn rust_client_can_connect() {
    let server = Server::start(admit_all()).await;
    // The Rust client uses a different HTTP method and different field names.
    let stream =
        server.upgrade(&UPGRADE.replace("GET", "POST").replace("Host: x", "Host: x\r\nContent-Length: 0")).await;
    let mut client = Client::handshake(stream, PrivateKey::generate(), RUST_INFO).await.unwrap();
    client.sync().await;
}

#[tokio::test]
async fn websocket_client_can_connect() {
    let server = Server::start(admit_all()).await;
    let head = "GET /derp HTTP/1.1\r\nHost: x\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\
        Origin: https://elsewhere.example.com\r\nSec-WebSocket-Version: 13\r\n\
        Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Protocol: derp\r\n\r\n";
    let stream = WebSocket { stream: server.upgrade(head).await, unread: Vec::new() };
    let mut browser = Client::handshake(stream.into_duplex(), PrivateKey::generate(), GO_INFO).await.unwrap();
    let mut other = server.client().await;
    browser.send(&other.key, b"from a browser").await;
    assert_eq!(other.recv_packet().await, (browser.key, b"from a browser".to_vec()));
    other.send(&browser.key, b"to a browser").await;
    assert_eq!(browser.recv_packet().await, (other.key, b"to a browser".to_vec()));
}

/// A WebSocket client that only supports binary messages.
struct WebSocket<S> {
    stream: S,
    unread: Vec<u8>,
}

impl<S: tokio::io::AsyncRead + tokio::io::AsyncWrite + Unpin + Send + 'static> WebSocket<S> {
    /// Converts the WebSocket to a byte stream. Each write is sent as two messages, so that frames span message
    /// boundaries.
    fn into_duplex(self) -> tokio::io::DuplexStream {
        let (outside, inside) = tokio::io::duplex(1 << 20);
        let (mut from_client, mut to_client) = tokio::io::split(inside);
        let (mut reader, mut writer) = tokio::io::split(self.stream);
        let mut unread = self.unread;
        tokio::spawn(async move {
            let mut buffer = vec![0; 60];
            while let Ok(len @ 1..) = from_client.read(&mut buffer).await {
                for part in buffer[..len].chunks(len.div_ceil(2)) {
                    // A final binary fragment with an all-zero mask.
                    let head = [0x82, 0x80 | part.len() as u8, 0, 0, 0, 0];
                    writer.write_all(&[&head, part].concat()).await.unwrap();
                    writer.flush().await.unwrap();
                }
            }
        });
        tokio::spawn(async move {
            while let Ok(0x82) = reader.read_u8().await {
                let len = match reader.read_u8().await.unwrap() {
                    126 => reader.read_u16().await.unwrap().into(),
                    127 => reader.read_u64().await.unwrap() as usize,
                    len => usize::from(len),
                };
                unread.resize(len, 0);
                reader.read_exact(&mut unread).await.unwrap();
                to_client.write_all(&unread).await.unwrap();
            }
        });
        outside
    }
}

#[tokio::test]
async fn fast_start_skips_http_response() {
    let server = Server::start(admit_all()).await;
    let mut stream = server.dial().await;
    stream.write_all(UPGRADE.replace("Host: x", "Host: x\r\nDerp-Fast-Start: 1").as_bytes()).await.unwrap();
    let mut client = Client::handshake(stream, PrivateKey::generate(), GO_INFO).await.unwrap();
    client.sync().await;
}

#[tokio::test]
async fn disconnect_notifies_peers() {
    let server = Server::start(admit_all()).await;
    let (mut a, mut b) = (server.client().await, server.client().await);
    a.send(&b.key, b"hello").await;
    b.recv_packet().await;
    let gone = a.key;
    drop(a);
    assert_eq!(b.recv().await.unwrap(), (kind::PEER_GONE, [gone.0.as_slice(), &[DISCONNECTED]].concat()));
}

#[tokio::test]
async fn not_here_notices_are_rate_limited() {
    let server = Server::start(admit_all()).await;
    let mut client = server.client().await;
    let absent = NodeKey([9; 32]);
    client.send(&absent, b"non-disco packet").await;
    for n in 0..20 {
        client.send(&absent, &disco(&[n])).await;
    }
    client.send_frame(kind::PING, b"12345678").await;
    let mut notices = 0;
    loop {
        match client.recv().await.unwrap() {
            (kind::PONG, _) => break,
            frame => assert_eq!(frame, (kind::PEER_GONE, [absent.0.as_slice(), &[NOT_HERE]].concat())),
        }
        notices += 1;
    }
    // A burst of three notices, plus at most one for each second that the test took.
    assert!((1..=3 + TIMEOUT.as_secs()).contains(&notices) && notices < 20, "{notices}");
}

#[tokio::test]
async fn newest_connection_receives_packets() {
    let server = Server::start(admit_all()).await;
    let key = PrivateKey::generate();
    let mut old = server.client_with(key.clone()).await;
    let mut new = server.client_with(key).await;
    let mut peer = server.client().await;
    peer.send(&new.key, b"first").await;
    assert_eq!(new.recv_packet().await.1, b"first");
    // The connection that last sent something becomes the active one.
    old.sync().await;
    peer.send(&old.key, b"second").await;
    assert_eq!(old.recv_packet().await.1, b"second");
    // The peer is not notified when this connection closes, because the other connection is still open.
    old.send(&peer.key, b"from old").await;
    assert_eq!(peer.recv_packet().await.1, b"from old");
    drop(old);
    until("the old connection is removed", || server.relay.inner.registry.all().len() == 2).await;
    peer.send(&new.key, b"third").await;
    assert_eq!(new.recv_packet().await.1, b"third");
    peer.sync().await;
    assert_eq!(server.relay.clients(), 2);
    let gone = new.key;
    drop(new);
    assert_eq!(peer.recv().await.unwrap(), (kind::PEER_GONE, [gone.0.as_slice(), &[DISCONNECTED]].concat()));
}

#[tokio::test]
async fn slow_client_does_not_block_others() {
    let server = Server::start(admit_all()).await;
    let (slow, mut fast, mut sender) = (server.client().await, server.client().await, server.client().await);
    let packet = vec![1; 16 * 1024];
    // Much more than the client's queue and all socket buffers can hold.
    for n in 0..1000u32 {
        sender.send(&slow.key, &packet).await;
        if n % 100 == 0 {
            sender.send(&fast.key, &n.to_be_bytes()).await;
            assert_eq!(fast.recv_packet().await.1, n.to_be_bytes());
        }
    }
    sender.sync().await;
    // The slow client times out and is disconnected. The other clients receive no notices.
    until("the slow client is disconnected", || server.relay.clients() == 2).await;
    sender.send(&fast.key, b"still here").await;
    assert_eq!(fast.recv_packet().await.1, b"still here");
    slow.closed().await;
}

#[tokio::test]
async fn client_cannot_impersonate_another_key() {
    let server = Server::start(admit_all()).await;
    let victim = server.client().await;
    let attacker = PrivateKey::generate();
    let mut stream = server.upgrade(UPGRADE).await;
    let mut first = vec![0; 5 + 8 + 32];
    stream.read_exact(&mut first).await.unwrap();
    let relay = NodeKey(first[13..].try_into().unwrap());
    let sealed = handshake::seal(&attacker, &relay, GO_INFO.as_bytes());
    let claim = frame::frame(kind::CLIENT_INFO, &[&victim.key.0, &sealed]);
    stream.write_all(&claim).await.unwrap();
    let mut rest = Vec::new();
    let _ = tokio::time::timeout(TIMEOUT, stream.read_to_end(&mut rest)).await.unwrap();
    assert_eq!(rest, b"");
    assert_eq!(server.relay.clients(), 1);
}

#[tokio::test]
async fn unauthorized_client_is_rejected() {
    let admitted = PrivateKey::generate();
    let known = NodeKey(admitted.public());
    let admit: Authorizer = Arc::new(move |key, addr| {
        assert!(addr.is_loopback(), "{addr}");
        std::future::ready(key == known).boxed()
    });
    let server = Server::start(admit).await;
    assert!(server.try_client(PrivateKey::generate()).await.is_err());
    server.try_client(admitted).await.unwrap();
    assert_eq!(server.relay.clients(), 1);
}

#[tokio::test]
async fn invalid_frame_closes_only_its_connection() {
    let server = Server::start(admit_all()).await;
    let mut bystander = server.client().await;
    let too_long = |len: usize| u32::try_from(len).unwrap().to_be_bytes();
    let cases = [
        ("an oversized packet", kind::SEND_PACKET, too_long(32 + MAX_PACKET + 1)),
        ("a packet without a destination", kind::SEND_PACKET, too_long(31)),
        ("an unknown frame that never ends", 0x77, too_long(u32::MAX as usize)),
        ("a short ping", kind::PING, too_long(7)),
        ("a long ping", kind::PING, too_long(1001)),
        ("a mesh frame", kind::WATCH_CONNS, too_long(0)),
        ("another mesh frame", kind::FORWARD_PACKET, too_long(64)),
        ("a third mesh frame", kind::CLOSE_PEER, too_long(32)),
    ];
    for (description, kind, len) in cases {
        let mut client = server.client().await;
        client.stream.write_all(&[&[kind], len.as_slice()].concat()).await.unwrap();
        tokio::time::timeout(TIMEOUT, client.closed()).await.expect(description);
        until(description, || server.relay.clients() == 1).await;
    }
    bystander.sync().await;
}

#[tokio::test]
async fn unknown_frame_types_are_skipped() {
    let server = Server::start(admit_all()).await;
    let mut client = server.client().await;
    client.send_frame(0x77, &vec![0; 100_000]).await;
    client.sync().await;
    client.send_frame(kind::PING, &[b"abcdefgh".as_slice(), &[0; 100]].concat()).await;
    assert_eq!(client.recv().await.unwrap(), (kind::PONG, b"abcdefgh".to_vec()));
}

#[tokio::test]
async fn first_frame_must_be_client_info() {
    let server = Server::start(admit_all()).await;
    for bad in [
        frame::frame(kind::PING, &[&[0; 8]]),
        frame::frame(kind::CLIENT_INFO, &[&[0; 55]]),
        frame::frame(kind::CLIENT_INFO, &[&[0; 200_000]]),
        frame::frame(kind::CLIENT_INFO, &[&[0; 100]]),
    ] {
        let mut stream = server.upgrade(UPGRADE).await;
        // The relay may close the connection before everything is written.
        let _ = stream.write_all(&bad).await;
        let mut rest = Vec::new();
        let _ = tokio::time::timeout(TIMEOUT, stream.read_to_end(&mut rest)).await.unwrap();
        assert!(rest.len() <= 5 + 8 + 32, "the relay should send only its key");
    }
    assert_eq!(server.relay.clients(), 0);
}

#[tokio::test]
async fn shutdown_sends_restart_notice() {
    let server = Server::start(admit_all()).await;
    let mut client = server.client().await;
    server.relay.shutdown().await;
    assert_eq!(server.relay.clients(), 0);
    let (kind, payload) = client.recv().await.unwrap();
    assert_eq!((kind, payload.len()), (kind::RESTARTING, 8));
    client.closed().await;
    server.wait_for_exit().await;
}

#[tokio::test]
async fn probe_endpoints_match_client_expectations() {
    let server = Server::start(admit_all()).await;
    let get = async |path: &str, headers: &str| {
        server.send_request(&format!("GET {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n{headers}\r\n")).await
    };
    assert!(get("/derp", "").await.starts_with("HTTP/1.1 426 "));
    assert!(get("/derp", "Upgrade: other\r\n").await.starts_with("HTTP/1.1 426 "));
    for path in ["/derp/probe", "/derp/latency-check"] {
        let response = get(path, "").await;
        assert!(
            response.starts_with("HTTP/1.1 200 ") && response.contains("access-control-allow-origin: *"),
            "{response}"
        );
        let posted = format!("POST {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: 0\r\n\r\n");
        assert!(server.send_request(&posted).await.starts_with("HTTP/1.1 405 "));
    }
    let response = get("/generate_204", "X-Tailscale-Challenge: ts_127.0.0.1\r\n").await;
    assert!(response.starts_with("HTTP/1.1 204 "), "{response}");
    assert!(response.contains("x-tailscale-response: response ts_127.0.0.1\r\n"), "{response}");
    let response = get("/generate_204", "X-Tailscale-Challenge: <script>\r\n").await;
    assert!(!response.contains("x-tailscale-response"), "{response}");
    assert!(get("/bootstrap-dns?q=127.0.0.1", "").await.ends_with(r#"{"127.0.0.1":["127.0.0.1"]}"#));
    assert!(get("/bootstrap-dns?q=example.com", "").await.ends_with("{}"));
}

#[tokio::test]
async fn debug_page_lists_connected_clients() {
    let server = Server::start(admit_all()).await;
    let mut client = server.client().await;
    client.send_frame(kind::NOTE_PREFERRED, &[1]).await;
    client.sync().await;
    let text = debug_text(&server.relay);
    assert!(text.contains("1 clients, 1 connections, 1 using this as their home relay"), "{text}");
    assert!(text.contains(&client.key.short()), "{text}");
}
