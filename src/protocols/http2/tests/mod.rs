//! Tests with hyper's client, and with raw frames for input that a correct client never sends.

mod conformance;
mod h2spec;

use super::error::{ConnectionError, ErrorCode};
use super::frame::{self, *};
use super::protocol::{MAX_BODY, MAX_PARTIAL_BODIES, MAX_REQUESTS, MAX_RESETS, PREFACE, Protocol};
use super::{Connection, Handler, Reuse, Timeouts, hpack, huffman};
use axum::body::Body;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt};
use http::Request;
use http_body_util::{BodyExt, Full};
use hyper::client::conn::http2::{Builder, SendRequest};
use hyper_util::rt::{TokioExecutor, TokioIo};
use proptest::prelude::*;
use quorumscale_testing::fuzzing::{Mutation, mutate};
use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::task::{Context, Waker};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout};

const LONG: Duration = Duration::from_secs(60);
const SHORT: Duration = Duration::from_millis(100);
const LONG_TIMEOUTS: Timeouts = Timeouts {
    preface: LONG,
    body: LONG,
    ping_interval: LONG,
    ping_lead: Duration::ZERO,
    ping: LONG,
    drain: LONG,
    reuse: LONG,
    quiet: LONG,
    next_request: LONG,
};

/// A test handler. `/echo` returns the request's headers and body, `/endless` streams forever, and `/never` hangs.
#[derive(Clone, Default)]
struct Echo {
    /// The number of bytes read from `/endless`. Each pending `/never` request holds a reference.
    taken: Arc<AtomicUsize>,
    wants_ping: bool,
    reuse: Option<Reuse>,
}

impl Handler for Echo {
    fn begin(&mut self) {}

    fn extra_body_size(&self, head: &Request<()>) -> u32 {
        if head.uri().path() == "/large" { MAX_PARTIAL_BODIES as u32 } else { 0 }
    }

    fn handle(&mut self, request: Request<Bytes>) -> BoxFuture<'static, Response> {
        if self.reuse == Some(Reuse::UntilNextRequest) {
            self.reuse = Some(Reuse::Brief);
        }
        let taken = self.taken.clone();
        match request.uri().path() {
            "/never" => std::future::pending::<Response>().inspect(move |_| drop(taken)).boxed(),
            "/endless" => {
                let chunks = futures::stream::repeat(Bytes::from_static(&[7; 1000]));
                let chunks = chunks.inspect(move |chunk| _ = taken.fetch_add(chunk.len(), Relaxed));
                std::future::ready(Body::from_stream(chunks.map(Ok::<_, Infallible>)).into_response()).boxed()
            }
            _ => std::future::ready((request.headers().clone(), request.into_body()).into_response()).boxed(),
        }
    }

    fn wants_ping(&mut self) -> bool {
        std::mem::take(&mut self.wants_ping)
    }

    fn keeps_connection(&self) -> bool {
        true
    }

    fn reuse(&mut self) -> Reuse {
        self.reuse.unwrap_or(Reuse::Unlimited)
    }
}

fn serve(echo: &Echo, timeouts: &'static Timeouts) -> (DuplexStream, JoinHandle<Result<(), ConnectionError>>) {
    let (client, server) = duplex(5000);
    (client, tokio::spawn(Connection::new(server, echo.clone(), &[], timeouts)))
}

async fn hyper_client(io: DuplexStream, window: u32) -> SendRequest<Full<Bytes>> {
    let mut builder = Builder::new(TokioExecutor::new());
    let (sender, connection) = builder.initial_stream_window_size(window).handshake(TokioIo::new(io)).await.unwrap();
    tokio::spawn(connection);
    sender
}

fn post(path: &str, body: impl Into<Bytes>) -> Request<Full<Bytes>> {
    Request::post(format!("https://control{path}")).body(Full::new(body.into())).unwrap()
}

fn bytes(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::new();
    frame::write(&mut bytes, kind, flags, stream, payload);
    bytes
}

fn block(fields: &[(&str, &str)]) -> Vec<u8> {
    let mut block = Vec::new();
    fields.iter().for_each(|(name, value)| hpack::encode(&mut block, name, value.as_bytes()));
    block
}

fn head(path: &str) -> Vec<u8> {
    block(&[(":method", "POST"), (":scheme", "https"), (":path", path)])
}

fn open(stream: u32, path: &str, flags: u8) -> Vec<u8> {
    bytes(HEADERS, END_HEADERS | flags, stream, &head(path))
}

fn client_preface() -> Vec<u8> {
    [PREFACE, &bytes(SETTINGS, 0, 0, &[])].concat()
}

/// A protocol that has received the preface, driven frame by frame.
struct Raw(Protocol<Echo>);

impl Raw {
    fn new(echo: &Echo) -> Self {
        let mut raw = Self(Protocol::new(echo.clone(), &[], LONG));
        raw.send(&client_preface()).unwrap();
        raw
    }

    /// Feeds `input` to the protocol, and returns the type, stream ID and payload of each frame sent in response.
    fn send(&mut self, mut input: &[u8]) -> Result<Vec<(u8, u32, Vec<u8>)>, ErrorCode> {
        self.0.receive(&mut input).map_err(|error| error.code)?;
        self.0.poll_streams(&mut Context::from_waker(Waker::noop()));
        let output = std::mem::take(&mut self.0.output);
        let mut output = &output[..];
        let frames = std::iter::from_fn(|| Frame::take(&mut output).unwrap());
        Ok(frames.map(|frame| (frame.kind, frame.stream, frame.payload.to_vec())).collect())
    }
}

fn reset(stream: u32, code: ErrorCode) -> (u8, u32, Vec<u8>) {
    (RST_STREAM, stream, (code as u32).to_be_bytes().into())
}

fn fields(decoder: &mut hpack::Decoder, block: &[u8]) -> Option<Vec<String>> {
    let mut fields = Vec::new();
    let field = |name: &[u8], value: &[u8]| fields.push(String::from_utf8([name, b"=", value].concat()).unwrap());
    decoder.decode(block, field).ok().map(|()| fields)
}

fn status(frames: &[(u8, u32, Vec<u8>)]) -> String {
    let (_, _, block) = frames.iter().find(|(kind, ..)| *kind == HEADERS).unwrap();
    fields(&mut hpack::Decoder::default(), block).unwrap().remove(0)
}

#[tokio::test]
async fn handler_can_allow_a_larger_body() {
    let limit = MAX_BODY + MAX_PARTIAL_BODIES;
    for (path, size, status) in [("/large", limit, 200), ("/large", limit + 1, 413), ("/echo", MAX_BODY + 1, 413)] {
        let mut client = hyper_client(serve(&Echo::default(), &LONG_TIMEOUTS).0, 65_535).await;
        assert_eq!(client.send_request(post(path, vec![0; size])).await.unwrap().status(), status, "{path} {size}");
    }
}

#[test]
fn decodes_rfc_7541_appendix_c4() {
    let mut decoder = hpack::Decoder::default();
    let mut decode = |text| fields(&mut decoder, &hex::decode(text).unwrap()).unwrap().join(" ");
    let first = ":method=GET :scheme=http :path=/ :authority=www.example.com";
    assert_eq!(decode("828684418cf1e3c2e5f23a6ba0ab90f4ff"), first);
    assert_eq!(decode("828684be5886a8eb10649cbf"), format!("{first} cache-control=no-cache"));
    assert_eq!(
        decode("828785bf408825a849e95ba97d7f8925a849e95bb8e8b4bf"),
        ":method=GET :scheme=https :path=/index.html :authority=www.example.com custom-key=custom-value"
    );
}

#[test]
fn invalid_header_blocks_are_refused() {
    // Index 0, an index out of range, an oversized table, a late size update, an overlong integer, a truncated string.
    for text in ["80", "be", "3fe21f", "8220", "ffffffffffff01", "000561"] {
        assert_eq!(fields(&mut hpack::Decoder::default(), &hex::decode(text).unwrap()), None, "{text}");
    }
    assert_eq!(huffman::decode(&[0x1f]), Some(b"a".into()));
    // Zero padding, a full byte of padding, and EOS.
    for encoded in [&[0x18][..], &[0x1f, 0xff], &[0xff; 4]] {
        assert_eq!(huffman::decode(encoded), None, "{encoded:x?}");
    }
}

#[test]
fn table_evicts_when_full_or_shrunk() {
    let mut decoder = hpack::Decoder::default();
    for name in ["a", "b", "c"] {
        let mut entry = block(&[(name, &"x".repeat(2000))]);
        entry[0] = 0x40;
        fields(&mut decoder, &entry).unwrap();
    }
    assert!(fields(&mut decoder, &[0xbf]).unwrap()[0].starts_with("b=x"));
    assert_eq!(fields(&mut decoder, &[0xc0]), None);
    assert_eq!(fields(&mut decoder, &[hpack::NO_TABLE, 0xbe]), None);
}

#[test]
fn indexed_names_are_not_copied() {
    let mut entry = block(&[(&"n".repeat(4000), "")]);
    entry[0] = 0x40;
    // Each pair of bytes adds an entry with the name of the newest one, and an empty value.
    let block = [entry, [0x40 | 62, 0].repeat(100)].concat();
    let mut names = Vec::new();
    hpack::Decoder::default().decode(&block, |name, _| names.push(name.as_ptr())).unwrap();
    assert_eq!(names, [names[0]; 101]);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 32, rng_seed: prop::test_runner::RngSeed::Fixed(1), ..Default::default() })]

    /// hyper's client uses Huffman coding, and uses the dynamic table until it receives the server's settings.
    #[test]
    fn concurrent_requests_round_trip(
        requests in prop::collection::vec((prop::collection::vec(prop_oneof![33..127_u8, 128..=255_u8], 0..600), 0..70_000_usize), 1..6),
        window in 300..100_000_u32,
    ) {
        tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
            let sender = hyper_client(serve(&Echo::default(), &LONG_TIMEOUTS).0, window).await;
            let round_trip = async |(value, length): &(Vec<u8>, usize)| {
                let body: Vec<u8> = (0..*length).map(|n| (n % 251) as u8).collect();
                let mut request = post("/echo", body.clone());
                request.headers_mut().insert("x-value", value.clone().try_into().unwrap());
                let response = sender.clone().send_request(request).await.unwrap();
                assert_eq!(response.headers()["x-value"].as_bytes(), value);
                assert_eq!(response.collect().await.unwrap().to_bytes(), body);
            };
            for _ in 0..2 {
                futures::future::join_all(requests.iter().map(round_trip)).await;
            }
        });
    }
}

#[tokio::test]
async fn receive_window_is_replenished() {
    let mut sender = hyper_client(serve(&Echo::default(), &LONG_TIMEOUTS).0, 1 << 20).await;
    for _ in 0..4 {
        let response = sender.send_request(post("/echo", vec![1; MAX_BODY])).await.unwrap();
        assert_eq!(response.collect().await.unwrap().to_bytes().len(), MAX_BODY);
    }
}

#[tokio::test]
async fn unread_response_applies_backpressure() {
    let echo = Echo::default();
    let mut sender = hyper_client(serve(&echo, &LONG_TIMEOUTS).0, 10_000).await;
    let _unread = sender.send_request(post("/endless", "")).await.unwrap();
    while echo.taken.load(Relaxed) < 10_000 {
        tokio::task::yield_now().await;
    }
    let response = sender.send_request(post("/echo", "still here")).await.unwrap();
    assert_eq!(response.collect().await.unwrap().to_bytes(), "still here");
    assert_eq!(echo.taken.load(Relaxed), 10_000);
}

#[test]
fn negative_window_blocks_sending() {
    let mut raw = Raw::new(&Echo::default());
    let window =
        |size: u32| bytes(SETTINGS, 0, 0, &[&INITIAL_WINDOW_SIZE.to_be_bytes()[..], &size.to_be_bytes()].concat());
    let mut data = |input: &[u8]| -> usize {
        raw.send(input).unwrap().iter().filter(|(kind, ..)| *kind == DATA).map(|(_, _, data)| data.len()).sum()
    };
    assert_eq!(data(&[window(100), open(1, "/endless", END_STREAM)].concat()), 100);
    assert_eq!(data(&[window(40), bytes(WINDOW_UPDATE, 0, 1, &60_u32.to_be_bytes())].concat()), 0);
    assert_eq!(data(&bytes(WINDOW_UPDATE, 0, 1, &5_u32.to_be_bytes())), 5);
}

#[test]
fn optional_frame_features_are_accepted() {
    let head = head("/echo");
    let input = [
        bytes(0x77, 0xff, 9, b"extension"),
        bytes(PRIORITY, 0, 3, &[0; 5]),
        bytes(HEADERS, PADDED | HAS_PRIORITY, 1, &[&[2, 0, 0, 0, 0, 9], &head[..4], &[0, 0]].concat()),
        bytes(CONTINUATION, END_HEADERS, 1, &head[4..]),
        bytes(DATA, PADDED, 1, b"\x01body\0"),
        bytes(HEADERS, END_HEADERS | END_STREAM, 1, &block(&[("x-trailer", "1")])),
    ];
    let frames = Raw::new(&Echo::default()).send(&input.concat()).unwrap();
    assert_eq!((status(&frames), &frames[1]), (":status=200".into(), &(DATA, 1, b"body".into())));
}

#[test]
fn protocol_violations_close_connection() {
    let unfinished = bytes(HEADERS, 0, 1, &[]);
    for (input, code) in [
        (bytes(DATA, 0, 0, b"x"), ErrorCode::Protocol),
        (bytes(DATA, 0, 1, b"x"), ErrorCode::Protocol),
        (open(2, "/echo", 0), ErrorCode::Protocol),
        (bytes(HEADERS, PADDED, 1, &[1]), ErrorCode::Protocol),
        (bytes(CONTINUATION, END_HEADERS, 1, &[]), ErrorCode::Protocol),
        ([&unfinished[..], &bytes(PING, 0, 0, &[0; 8])].concat(), ErrorCode::Protocol),
        (bytes(PUSH_PROMISE, 0, 1, &[0; 4]), ErrorCode::Protocol),
        (bytes(WINDOW_UPDATE, 0, 0, &[0; 4]), ErrorCode::Protocol),
        (bytes(WINDOW_UPDATE, 0, 0, &[0xff; 4]), ErrorCode::FlowControl),
        (bytes(SETTINGS, 0, 0, &[0, 4, 0x80, 0, 0, 0]), ErrorCode::FlowControl),
        (bytes(SETTINGS, 0, 0, &[0; 5]), ErrorCode::FrameSize),
        (vec![0, 0x40, 1, DATA, 0, 0, 0, 0, 1], ErrorCode::FrameSize),
        (bytes(HEADERS, END_HEADERS, 1, &[0x80]), ErrorCode::Compression),
        ([unfinished.clone(), bytes(CONTINUATION, 0, 1, &[]).repeat(8000)].concat(), ErrorCode::EnhanceYourCalm),
    ] {
        assert_eq!(Raw::new(&Echo::default()).send(&input), Err(code), "{:x?}", &input[..input.len().min(30)]);
    }
}

#[test]
fn malformed_request_resets_only_its_stream() {
    let (method, scheme, path) = ((":method", "GET"), (":scheme", "https"), (":path", "/"));
    let mut raw = Raw::new(&Echo::default());
    let malformed: [&[_]; 8] = [
        &[method, scheme],
        &[method, path],
        &[method, method, scheme, path],
        &[method, scheme, ("x", "y"), path],
        &[method, scheme, path, (":status", "200")],
        &[method, scheme, path, ("Upper", "x")],
        &[method, scheme, path, ("connection", "close")],
        &[method, scheme, path, ("content-length", "1")],
    ];
    for (id, fields) in (1..).step_by(2).zip(malformed) {
        let frames = raw.send(&bytes(HEADERS, END_HEADERS | END_STREAM, id, &block(fields)));
        assert_eq!(frames, Ok(vec![reset(id, ErrorCode::Protocol)]), "{fields:?}");
    }
    assert_eq!(status(&raw.send(&open(99, "/echo", END_STREAM)).unwrap()), ":status=200");
}

#[test]
fn header_limit_uses_decoded_size() {
    let mut entry = block(&[("x", &"y".repeat(4000))]);
    entry[0] = 0x40;
    let block = [head("/echo"), entry, vec![0xbe; 10_000]].concat();
    let frames = Raw::new(&Echo::default()).send(&bytes(HEADERS, END_HEADERS | END_STREAM, 1, &block)).unwrap();
    assert_eq!(status(&frames), ":status=431");
}

#[test]
fn stream_limit_holds_and_reset_frees_slot() {
    let echo = Echo::default();
    let mut raw = Raw::new(&echo);
    let last = 2 * MAX_REQUESTS as u32 + 1;
    let all: Vec<u8> = (1..=last).step_by(2).flat_map(|id| open(id, "/never", END_STREAM)).collect();
    assert_eq!(raw.send(&all), Ok(vec![reset(last, ErrorCode::RefusedStream)]));
    let handlers = Arc::strong_count(&echo.taken);
    raw.send(&bytes(RST_STREAM, 0, 1, &[0; 4])).unwrap();
    assert_eq!(Arc::strong_count(&echo.taken), handlers - 1);
    assert_eq!(status(&raw.send(&open(last + 2, "/echo", END_STREAM)).unwrap()), ":status=200");
}

#[test]
fn rapid_reset_closes_connection() {
    // A zero window increment makes the server reset the stream.
    for kind in [RST_STREAM, WINDOW_UPDATE] {
        let mut raw = Raw::new(&Echo::default());
        let pair = |n: u32| [open(2 * n + 1, "/never", END_STREAM), bytes(kind, 0, 2 * n + 1, &[0; 4])].concat();
        raw.send(&(0..MAX_RESETS).flat_map(pair).collect::<Vec<_>>()).unwrap();
        assert_eq!(raw.send(&pair(MAX_RESETS)), Err(ErrorCode::EnhanceYourCalm));
    }
}

#[test]
fn incomplete_bodies_are_limited_in_size_and_time() {
    let mut raw = Raw::new(&Echo::default());
    let body =
        |id| [open(id, "/echo", 0), bytes(DATA, 0, id, &[0; MAX_PAYLOAD]).repeat(MAX_BODY / MAX_PAYLOAD)].concat();
    let fitting = (MAX_PARTIAL_BODIES / MAX_BODY) as u32;
    for n in 0..=fitting {
        let is_refused = raw.send(&body(2 * n + 1)).unwrap().contains(&reset(2 * n + 1, ErrorCode::RefusedStream));
        assert_eq!(is_refused, n == fitting);
    }
    let frames = raw.send(&bytes(DATA, 0, 1, b"x")).unwrap();
    assert_eq!((status(&frames), frames.last()), (":status=413".into(), Some(&reset(1, ErrorCode::NoError))));
    raw.0.expire(Instant::now() + LONG);
    assert_eq!((status(&raw.send(&[]).unwrap()), raw.0.has_streams()), (":status=408".into(), false));
}

#[tokio::test(start_paused = true)]
async fn missing_body_times_out() {
    let (mut io, _served) = serve(&Echo::default(), &Timeouts { body: SHORT, ..LONG_TIMEOUTS });
    let started = Instant::now();
    io.write_all(&[client_preface(), open(1, "/echo", 0)].concat()).await.unwrap();
    let mut output = Vec::new();
    while !String::from_utf8_lossy(&output).contains("timed out reading") {
        assert_ne!(io.read_buf(&mut output).await.unwrap(), 0);
    }
    assert!((SHORT..LONG).contains(&started.elapsed()));
}

#[tokio::test(start_paused = true)]
async fn pings_drop_only_silent_clients() {
    let cases = [
        (PREFACE[..23].to_vec(), &Timeouts { preface: SHORT, ..LONG_TIMEOUTS }, "the connection preface"),
        (client_preface(), &Timeouts { ping_interval: SHORT, ping: SHORT, ..LONG_TIMEOUTS }, "a ping response"),
    ];
    for (input, timeouts, missing) in cases {
        let (mut io, served) = serve(&Echo::default(), timeouts);
        io.write_all(&input).await.unwrap();
        let result = timeout(LONG / 2, served).await.unwrap().unwrap();
        assert!(matches!(result, Err(ConnectionError::Timeout(awaited)) if awaited == missing), "{result:?}");
    }
    const PINGING: Timeouts = Timeouts { ping_interval: SHORT, ping: Duration::from_secs(2), ..LONG_TIMEOUTS };
    let (io, served) = serve(&Echo::default(), &PINGING);
    let _sender = hyper_client(io, 1000).await;
    assert!(timeout(PINGING.ping + 5 * SHORT, served).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn ping_accompanies_other_output_when_it_is_almost_due() {
    const LEADING: Timeouts = Timeouts { ping_lead: LONG.checked_mul(2).unwrap(), ping: SHORT, ..LONG_TIMEOUTS };
    for (timeouts, is_pinged) in [(&LONG_TIMEOUTS, false), (&LEADING, true)] {
        let (mut io, served) = serve(&Echo::default(), timeouts);
        io.write_all(&[client_preface(), open(1, "/echo", END_STREAM)].concat()).await.unwrap();
        let result = timeout(2 * SHORT, served).await;
        assert_eq!(matches!(result, Ok(Ok(Err(ConnectionError::Timeout("a ping response"))))), is_pinged);
    }
}

#[tokio::test(start_paused = true)]
async fn ping_flood_pauses_reading() {
    let (mut io, _served) = serve(&Echo::default(), &LONG_TIMEOUTS);
    let flood = [client_preface(), bytes(PING, 0, 0, &[0; 8]).repeat(10_000)].concat();
    assert!(timeout(Duration::from_secs(1), io.write_all(&flood)).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn graceful_shutdown_drains_with_timeout() {
    let mut raw = Raw::new(&Echo::default());
    raw.send(&open(1, "/echo", 0)).unwrap();
    raw.0.go_away(ErrorCode::NoError, "");
    let frames = raw.send(&[open(3, "/echo", END_STREAM), bytes(DATA, END_STREAM, 1, b"x")].concat()).unwrap();
    assert_eq!(frames[..2], [(GOAWAY, 0, vec![0, 0, 0, 1, 0, 0, 0, 0]), reset(3, ErrorCode::RefusedStream)]);
    assert_eq!(status(&frames), ":status=200");

    let (mut io, server) = duplex(5000);
    let mut connection = Connection::new(server, Echo::default(), &[], &Timeouts { drain: SHORT, ..LONG_TIMEOUTS });
    io.write_all(&[client_preface(), open(1, "/never", END_STREAM)].concat()).await.unwrap();
    assert!(timeout(SHORT, &mut connection).await.is_err());
    let started = Instant::now();
    connection.close();
    assert!(matches!(connection.await, Err(ConnectionError::Timeout(_))));
    assert!((SHORT..LONG).contains(&started.elapsed()));
}

#[tokio::test(start_paused = true)]
async fn retired_connection_lasts_as_long_as_its_requests() {
    let notice = bytes(GOAWAY, 0, 0, &[0x7f, 0xff, 0xff, 0xff, 0, 0, 0, 0]);
    for (reuse, request, delay, closes) in [
        (Reuse::UntilAnswered, open(1, "/echo", END_STREAM), Duration::ZERO, true),
        (Reuse::UntilAnswered, open(1, "/never", END_STREAM), SHORT, false),
        (Reuse::UntilQuiet, open(1, "/echo", END_STREAM), SHORT, true),
        (Reuse::Brief, open(1, "/echo", END_STREAM), SHORT, true),
        (Reuse::Brief, Vec::new(), SHORT, true),
    ] {
        let handler = Echo { reuse: Some(reuse), ..Echo::default() };
        let (mut io, served) = serve(&handler, &Timeouts { reuse: SHORT, drain: SHORT, ..LONG_TIMEOUTS });
        let (started, mut output) = (Instant::now(), Vec::new());
        io.write_all(&[client_preface(), request].concat()).await.unwrap();
        while !output.ends_with(&notice) {
            assert_ne!(io.read_buf(&mut output).await.unwrap(), 0);
        }
        assert!((delay..delay + SHORT).contains(&started.elapsed()), "{reuse:?}");
        assert_eq!(timeout(LONG / 2, served).await.map(|result| result.unwrap().unwrap()).is_ok(), closes);
    }
}

#[tokio::test(start_paused = true)]
async fn connection_waits_a_limited_time_for_an_expected_request() {
    const WAITING: Timeouts = Timeouts { reuse: SHORT, next_request: Duration::from_secs(1), ..LONG_TIMEOUTS };
    let notice = bytes(GOAWAY, 0, 0, &[0x7f, 0xff, 0xff, 0xff, 0, 0, 0, 0]);
    for (request, retired_after) in [(open(1, "/echo", END_STREAM), 6 * SHORT), (Vec::new(), WAITING.next_request)] {
        let handler = Echo { reuse: Some(Reuse::UntilNextRequest), ..Echo::default() };
        let (mut io, _served) = serve(&handler, &WAITING);
        let (started, mut output) = (Instant::now(), Vec::new());
        io.write_all(&client_preface()).await.unwrap();
        tokio::time::sleep(5 * SHORT).await;
        io.write_all(&request).await.unwrap();
        while !output.ends_with(&notice) {
            assert_ne!(io.read_buf(&mut output).await.unwrap(), 0);
        }
        assert!((retired_after..retired_after + SHORT).contains(&started.elapsed()), "{:?}", started.elapsed());
    }
}

#[tokio::test(start_paused = true)]
async fn each_request_of_a_burst_postpones_retirement() {
    let notice = bytes(GOAWAY, 0, 0, &[0x7f, 0xff, 0xff, 0xff, 0, 0, 0, 0]);
    let handler = Echo { reuse: Some(Reuse::UntilQuiet), ..Echo::default() };
    let (mut io, _served) = serve(&handler, &Timeouts { quiet: SHORT, ..LONG_TIMEOUTS });
    io.write_all(&client_preface()).await.unwrap();
    for id in [1, 3, 5, 7] {
        tokio::time::sleep(SHORT / 2).await;
        io.write_all(&open(id, "/echo", END_STREAM)).await.unwrap();
    }
    let (last_request, mut output) = (Instant::now(), Vec::new());
    while !output.windows(notice.len()).any(|window| window == notice) {
        assert_ne!(io.read_buf(&mut output).await.unwrap(), 0);
    }
    assert!((SHORT..2 * SHORT).contains(&last_request.elapsed()));
}

#[test]
fn fuzz_http_frames() {
    let compressed =
        hex::decode("828684418cf1e3c2e5f23a6ba0ab90f4ff408825a849e95ba97d7f8925a849e95bb8e8b4bfbe").unwrap();
    let valid = [
        [open(1, "/echo", 0), bytes(DATA, PADDED | END_STREAM, 1, b"\x01body\0"), bytes(PING, 0, 0, &[0; 8])].concat(),
        [bytes(HEADERS, END_STREAM, 1, &compressed[..9]), bytes(CONTINUATION, END_HEADERS, 1, &compressed[9..])]
            .concat(),
        [open(1, "/endless", END_STREAM), bytes(SETTINGS, 0, 0, &[0, 4, 0, 0, 1, 0]), bytes(RST_STREAM, 0, 1, &[0; 4])]
            .concat(),
    ];
    bolero::check!().with_type::<Mutation>().for_each(|input| {
        let mut raw = Raw::new(&Echo::default());
        // `send` also checks that all output can be parsed.
        let frames = raw.send(&mutate(&valid, input)).unwrap_or_default();
        let data: usize = frames.iter().filter(|(kind, ..)| *kind == DATA).map(|(_, _, data)| data.len()).sum();
        assert!(data <= super::stream::SEND_BUFFER + MAX_PAYLOAD, "{data} bytes were buffered");
    });
}

#[test]
fn requested_ping_follows_responses() {
    let mut protocol = Protocol::new(Echo { wants_ping: true, ..Echo::default() }, &[], LONG);
    protocol.receive(&mut &[client_preface(), open(1, "/echo", END_STREAM)].concat()[..]).unwrap();
    let mut cx = Context::from_waker(Waker::noop());
    protocol.poll_streams(&mut cx);
    assert!(std::mem::take(&mut protocol.output).ends_with(&bytes(PING, 0, 0, &[0; 8])));
    protocol.poll_streams(&mut cx);
    assert!(protocol.output.is_empty());
}
