//! Tests the recorder on loopback, with a mock of `tailscaled`.

use super::*;
use axum::routing::get;
use axum::{Json, Router};
use bytes::Bytes;
use http::{Request, StatusCode};
use http_body_util::{BodyExt, StreamBody};
use hyper::body::{Frame, Incoming};
use hyper_util::rt::{TokioExecutor, TokioIo};
use serde_json::{Value, json};
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream, UnixListener};
use tokio::sync::mpsc;

const LIMITS: Limits = Limits { sessions: 9, sessions_per_node: 9, recording_bytes: 1 << 20, free_bytes: 0 };
const HEADER: &str = "{\"version\":2,\"width\":0,\"srcNode\":\"../../x\",\"dstNode\":\"db\",\"dstnode\":\"db\"}\n";
const EVENT: &str = "[0.1,\"o\",\"hello\"]\n";

struct World {
    recorder: Arc<Recorder>,
    address: SocketAddr,
    _dir: tempfile::TempDir,
}

/// An upload with version 2 of the protocol.
struct Upload {
    input: mpsc::UnboundedSender<String>,
    frames: Incoming,
}

impl World {
    async fn new(limits: Limits) -> Self {
        let caller = Json(json!({"Node": {"StableID": "7", "Name": "web.example.com."}}));
        Self::with(limits, Router::new().route("/localapi/v0/whois", get(caller))).await
    }

    async fn with(limits: Limits, tailscaled: Router) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let (socket, directory) = (dir.path().join("sock"), dir.path().join("recordings"));
        tokio::spawn(axum::serve(UnixListener::bind(&socket).unwrap(), tailscaled).into_future());
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let options = Options { directory, bucket: None, socket, listen: Listen::Address(address), limits };
        let recorder = Recorder::open(&options, CancellationToken::new()).unwrap();
        tokio::spawn(listen::accept(recorder.clone(), listener));
        Self { recorder, address, _dir: dir }
    }

    /// Starts an upload. Returns `None` if the recorder refuses it.
    async fn upload(&self, start: &str) -> Option<Upload> {
        let stream = TokioIo::new(TcpStream::connect(self.address).await.unwrap());
        let (mut sender, connection) =
            hyper::client::conn::http2::handshake(TokioExecutor::new(), stream).await.ok()?;
        tokio::spawn(connection);
        let (input, mut parts) = mpsc::unbounded_channel::<String>();
        let frame = |part| Ok::<_, std::io::Error>(Frame::data(Bytes::from(part)));
        let body = StreamBody::new(futures::stream::poll_fn(move |cx| parts.poll_recv(cx).map(|part| part.map(frame))));
        let response =
            sender.send_request(Request::post("http://recorder/v2/record").body(body).unwrap()).await.ok()?;
        input.send(start.into()).ok()?;
        (response.status() == StatusCode::OK).then(|| Upload { input, frames: response.into_body() })
    }

    /// Starts an upload with version 1, and returns the first response.
    async fn upload_v1(&self) -> (TcpStream, String) {
        let mut stream = TcpStream::connect(self.address).await.unwrap();
        let head = "POST /record HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nTransfer-Encoding: chunked\r\n\r\n";
        let response = exchange(&mut stream, head).await;
        (stream, response)
    }

    fn stored(&self) -> Vec<(RecordingName, String)> {
        stored(&self.recorder.store)
    }
}

impl Upload {
    /// Waits for a frame that contains `text`.
    async fn expect(&mut self, text: &str) {
        let mut frames = String::new();
        while !frames.contains(text) {
            let Some(Ok(frame)) = self.frames.frame().await else { panic!("expected {text} in {frames}") };
            frames += std::str::from_utf8(&frame.into_data().unwrap()).unwrap();
            assert!(frames.lines().count() < 20, "expected {text} in {frames}");
        }
    }
}

async fn exchange(stream: &mut TcpStream, request: &str) -> String {
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        head.push(stream.read_u8().await.unwrap().into());
    }
    head
}

fn stored(store: &Store) -> Vec<(RecordingName, String)> {
    let days = store::days(&store.directory).unwrap().into_iter();
    let names = days.flat_map(|day| store::names(&store.directory, day).unwrap());
    names.map(|name| (name.clone(), std::fs::read_to_string(store.path(&name)).unwrap())).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn version_2_acknowledges_complete_lines() {
    let world = World::new(LIMITS).await;
    let mut upload = world.upload(&format!("{HEADER}{EVENT}{}", &EVENT[..5])).await.unwrap();
    upload.expect(&json!({"ack": HEADER.len() + EVENT.len()}).to_string()).await;
    assert!(matches!(&world.stored()[..], [(name, text)] if name.progress == Progress::Active && text.contains(EVENT)));
    upload.input.send(EVENT[5..].into()).unwrap();
    drop(upload.input);
    upload.frames.collect().await.unwrap();

    let [(name, text)] = &world.stored()[..] else { panic!("expected one recording") };
    let (header, events) = text.split_once('\n').unwrap();
    assert_eq!((name.id.node(), name.progress, events), ("web", Progress::Complete, &*EVENT.repeat(2)));
    assert_eq!(
        serde_json::from_str::<Value>(header).unwrap(),
        json!({
            "version": 2, "width": 80, "height": 24,
            "srcNode": "../../x", "dstNode": "web.example.com", "dstNodeID": "7",
        })
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn version_1_continues_then_confirms() {
    let world = World::new(LIMITS).await;
    let (mut stream, response) = world.upload_v1().await;
    assert!(response.starts_with("HTTP/1.1 100"), "{response}");
    let body = format!("{:x}\r\n{HEADER}{EVENT}\r\n0\r\n\r\n", HEADER.len() + EVENT.len());
    assert!(exchange(&mut stream, &body).await.starts_with("HTTP/1.1 200"));
    assert!(
        matches!(&world.stored()[..], [(name, text)] if name.progress == Progress::Complete && text.ends_with(EVENT))
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_headers_leave_no_file() {
    let world = World::new(LIMITS).await;
    for header in ["text\n", "[2]\n", "{\"version\":3}\n", &" ".repeat(header::MAX_HEADER)] {
        world.upload(header).await.unwrap().expect("must start with an asciicast").await;
    }
    assert_eq!(world.stored(), []);
}

#[tokio::test(flavor = "multi_thread")]
async fn size_limit_and_shutdown_keep_partial_recordings() {
    let world = World::new(LIMITS).await;
    world.upload(&format!("{HEADER}{}", EVENT.repeat(70_000))).await.unwrap().expect("limit of 1 MiB").await;
    let mut upload = world.upload(&format!("{HEADER}{EVENT}")).await.unwrap();
    upload.expect("ack").await;
    world.recorder.stop.cancel();
    upload.expect("the recorder was stopped").await;
    assert_eq!(world.stored().len(), 2);
    for (name, text) in world.stored() {
        assert!(name.progress == Progress::Partial && text.ends_with(EVENT) && text.len() <= 1 << 20);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn full_disk_refuses_before_the_session_starts() {
    let world = World::new(Limits { free_bytes: u64::MAX, ..LIMITS }).await;
    assert!(world.upload(HEADER).await.is_none());
    assert!(world.upload_v1().await.1.starts_with("HTTP/1.1 507"));
}

#[tokio::test(flavor = "multi_thread")]
async fn session_limits_refuse_new_connections() {
    for limits in [Limits { sessions: 1, ..LIMITS }, Limits { sessions_per_node: 1, ..LIMITS }] {
        let world = World::new(limits).await;
        let first = world.upload(HEADER).await.unwrap();
        assert!(world.upload(HEADER).await.is_none());
        drop(first);
        let retry = async { while world.upload(HEADER).await.is_none() {} };
        tokio::time::timeout(Duration::from_secs(60), retry).await.expect("the slot is released");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn callers_outside_the_tailnet_are_refused() {
    assert!(World::with(LIMITS, Router::new()).await.upload(HEADER).await.is_none());
}

#[tokio::test(flavor = "multi_thread")]
async fn startup_errors_name_the_next_step() {
    for (status, step) in [
        (json!({"TailscaleIPs": null}), "tailscale up"),
        (json!({"TailscaleIPs": ["100.64.0.1"], "Self": {}}), "nodes tag"),
        (json!({"TailscaleIPs": ["100.64.0.1"], "Self": {"Tags": ["tag:a"]}}), "--listen 127.0.0.1:80"),
        (json!("not a status"), "--socket"),
    ] {
        let world = World::with(LIMITS, Router::new().route("/localapi/v0/status", get(Json(status)))).await;
        let error = Listen::Tailnet(80).addresses(&world.recorder.tailscaled).await.unwrap_err().to_string();
        assert!(error.contains(step), "{error}");
    }
}

#[test]
fn restart_recovers_complete_lines() {
    let dir = tempfile::tempdir().unwrap();
    let store = Arc::new(Store::open(dir.path(), LIMITS).unwrap());
    store.create("../web").unwrap().append(format!("{HEADER}{EVENT}{}", "x".repeat(20_000)).as_bytes()).unwrap();
    store.create("empty").unwrap();
    assert!(matches!(Store::open(dir.path(), LIMITS), Err(StoreError::Locked(_))));
    drop(store);
    let [(name, text)] = &stored(&Store::open(dir.path(), LIMITS).unwrap())[..] else { panic!("expected one file") };
    assert_eq!((name.progress, text), (Progress::Partial, &format!("{HEADER}{EVENT}")));
}

#[test]
fn ids_cannot_contain_paths() {
    assert_eq!("20260102T150405Z-web-1-1a2b3c4d".parse::<RecordingId>().unwrap().node(), "web-1");
    for text in ["", "../a", "20260102T150405Z-../a-1a2b3c4d", "20260102T150405Z-web-1"] {
        assert!(text.parse::<RecordingId>().is_err(), "{text}");
    }
}

#[tokio::test]
async fn summary_reports_damage() {
    let dir = tempfile::tempdir().unwrap();
    let archive = Archive::Directory(dir.path().into());
    std::fs::create_dir(dir.path().join("2026-01-02")).unwrap();
    for (progress, text, is_damaged) in [
        (Progress::Complete, HEADER.to_owned(), false),
        (Progress::Complete, format!("{HEADER}{}", EVENT.repeat(50_000)), false),
        (Progress::Complete, format!("{{\"version\":2,\"isDamaged\":true}}\n{EVENT}"), false),
        (Progress::Active, String::new(), false),
        (Progress::Active, format!("{HEADER}[0.2,"), false),
        (Progress::Partial, format!("{HEADER}[0.2,"), true),
        (Progress::Complete, format!("{HEADER}[0.2,"), true),
        (Progress::Complete, format!("{HEADER}text\n{}", EVENT.repeat(50_000)), true),
        (Progress::Complete, String::new(), true),
        (Progress::Complete, EVENT.to_owned(), true),
        (Progress::Complete, "\0".repeat(3 << 20), true),
    ] {
        let name = RecordingName { id: "20260102T150405Z-web-1a2b3c4d".parse().unwrap(), progress };
        std::fs::write(dir.path().join(name.path()), &text).unwrap();
        assert_eq!(archive.summary(&name).await.unwrap().is_damaged, is_damaged, "{progress:?}: {text:.120}");
    }
}
