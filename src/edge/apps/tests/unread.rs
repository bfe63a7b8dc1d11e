//! What the proxy holds for a visitor who has stopped reading their socket, or whose target has. HTTP/2 libraries keep reading, so these tests
//! write the frames themselves.

use super::*;
use std::sync::atomic::AtomicUsize;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::client::TlsStream;

const DATA: u8 = 0;
const HEADERS: u8 = 1;
const PRIORITY: u8 = 2;
const RST_STREAM: u8 = 3;
const SETTINGS: u8 = 4;
const PING: u8 = 6;
const WINDOW_UPDATE: u8 = 8;
const UNKNOWN: u8 = 0x77;
const ACK: u8 = 1;
const END_HEADERS: u8 = 4;
const END_STREAM_AND_HEADERS: u8 = 5;

/// An HTTP/2 connection with open windows, which only reads on demand.
struct Blocked {
    stream: TlsStream<TcpStream>,
    next_id: u32,
}

impl Blocked {
    async fn connect(fixture: &Fixture) -> Self {
        let mut client = Self { stream: fixture.connect("h2").await.unwrap(), next_id: 1 };
        write(&mut client.stream, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n").await;
        client.frame(SETTINGS, 0, 0, &[0, 4, 0x40, 0, 0, 0]).await.unwrap();
        client.frame(WINDOW_UPDATE, 0, 0, &[0x40, 0, 0, 0]).await.unwrap();
        client
    }

    /// Opens a connection whose socket a download has filled.
    async fn new(fixture: &Fixture) -> Self {
        let mut client = Self::connect(fixture).await;
        client.request("GET", DOMAIN, "/download").await.unwrap();
        settled(&fixture.targets.chunks, 0).await;
        client
    }

    async fn frame(&mut self, kind: u8, flags: u8, id: u32, payload: &[u8]) -> std::io::Result<()> {
        let frame = [&(payload.len() as u32).to_be_bytes()[1..], &[kind, flags], &id.to_be_bytes(), payload].concat();
        self.stream.write_all(&frame).await?;
        self.stream.flush().await
    }

    async fn request(&mut self, method: &str, host: &str, path: &str) -> std::io::Result<()> {
        self.head(END_STREAM_AND_HEADERS, method, host, path).await
    }

    async fn head(&mut self, flags: u8, method: &str, host: &str, path: &str) -> std::io::Result<()> {
        // The numbers are the positions of the pseudo-headers in HPACK's static table.
        let fields = [(2, method), (6, "https"), (1, host), (4, path)];
        let block = fields.map(|(name, value)| [&[name, value.len() as u8], value.as_bytes()].concat()).concat();
        self.next_id += 2;
        self.frame(HEADERS, flags, self.next_id - 2, &block).await
    }

    async fn next_frame(&mut self) -> ([u8; 9], Vec<u8>) {
        let mut head = [0; 9];
        in_time(self.stream.read_exact(&mut head)).await.unwrap();
        let mut payload = vec![0; u16::from_be_bytes([head[1], head[2]]).into()];
        in_time(self.stream.read_exact(&mut payload)).await.unwrap();
        (head, payload)
    }

    /// Skips frames until the head of a response.
    async fn response(&mut self, id: u32) {
        while !matches!(self.next_frame().await.0, [_, _, _, HEADERS, _, stream @ ..] if stream == id.to_be_bytes()) {}
    }

    /// Waits until the proxy has read all earlier frames, and checks that it has neither refused nor answered them.
    async fn ping(&mut self) {
        self.frame(PING, 0, 0, &[0; 8]).await.unwrap();
        loop {
            let (head, payload) = self.next_frame().await;
            match (head[3], head[4]) {
                (PING, ACK) => return,
                (SETTINGS, 0) => self.frame(SETTINGS, ACK, 0, &[]).await.unwrap(),
                (kind, _) => assert!(matches!(kind, SETTINGS | WINDOW_UPDATE), "{head:?} {payload:?}"),
            }
        }
    }
}

/// Waits until a counter has passed `start` and stopped growing, and returns its growth.
async fn settled(counter: &AtomicUsize, start: usize) -> usize {
    in_time(async {
        loop {
            let count = counter.load(Ordering::Relaxed);
            tokio::time::sleep(Duration::from_millis(500)).await;
            if count > start && count == counter.load(Ordering::Relaxed) {
                return count - start;
            }
        }
    })
    .await
}

#[tokio::test]
async fn unread_response_without_a_body_counts_as_an_open_request() {
    for (method, path) in [("HEAD", "/public/length"), ("GET", "/public/unchanged"), ("GET", "/public/empty")] {
        let fixture = Fixture::new().await;
        let mut client = Blocked::new(&fixture).await;
        for _ in 0..2 {
            client.request(method, DOMAIN, path).await.unwrap();
        }
        settled(&fixture.targets.bodiless, 1).await;
        let mut other = fixture.http2().await;
        assert_eq!(other.get("/public").await.status(), 429, "{path}");
        drop(client);
        other.until_served("/public").await;
    }
}

#[tokio::test]
async fn response_without_a_body_arrives_intact() {
    let fixture = Fixture::new().await;
    let mut client = fixture.http2().await;
    for (method, path, status, length) in [
        ("HEAD", "/length", 200, Some("5")),
        ("GET", "/unchanged", 304, None),
        ("GET", "/empty", 200, None),
        ("GET", "/missing", 404, Some("0")),
    ] {
        let response = client.send(method, path, &[], Bytes::new()).await;
        let announced = response.headers().get("content-length").map(|it| it.to_str().unwrap());
        assert_eq!((response.status().as_u16(), announced), (status, length), "{path}");
        assert_eq!(text_of(response).await, "", "{path}");
    }
}

#[tokio::test]
async fn visitor_who_does_not_read_errors_for_head_loses_the_connection() {
    let fixture = Fixture::with(|env| env.limits.total = 4).await;
    let mut client = Blocked::new(&fixture).await;
    for _ in 0..2 * crate::backlog::GUARANTEED {
        let _ = client.request("HEAD", "other.example.com", "/").await;
    }
    in_time(async {
        while client.frame(PRIORITY, 0, 1, &[0; 5]).await.is_ok() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    })
    .await;
}

#[tokio::test]
async fn visitor_who_keeps_resetting_unread_responses_loses_the_connection() {
    const CANCEL: [u8; 4] = [0, 0, 0, 8];
    let fixture = Fixture::new().await;
    let mut client = Blocked::new(&fixture).await;
    for _ in 0..8 * crate::http2::MAX_STORED_STREAMS {
        let id = client.next_id;
        let _ = client.request("HEAD", "other.example.com", "/").await;
        // A stream only stays if its response was queued before the reset.
        tokio::time::sleep(Duration::from_millis(2)).await;
        if client.frame(RST_STREAM, 0, id, &CANCEL).await.is_err() {
            return;
        }
    }
    panic!("the connection is still open");
}

#[tokio::test]
async fn unread_events_are_limited_by_their_number() {
    let fixture = Fixture::new().await;
    let mut client = Blocked::new(&fixture).await;
    let start = fixture.targets.chunks.load(Ordering::Relaxed);
    client.request("GET", DOMAIN, "/drip").await.unwrap();
    // The connection to the target buffers up to 33,000 of them in their wire format.
    let events = settled(&fixture.targets.chunks, start).await;
    assert!(events < 50_000, "{events}");
}

/// Runs the current test again in a process without other tests. Returns false in that process.
#[cfg(target_os = "linux")]
fn passes_in_own_process() -> bool {
    const MARKER: &str = "QUORUMSCALE_TEST_OWN_PROCESS";
    if std::env::var_os(MARKER).is_some() {
        return false;
    }
    let mut command = std::process::Command::new(std::env::current_exe().unwrap());
    let output = command.args(["--exact", std::thread::current().name().unwrap()]).env(MARKER, "1").output().unwrap();
    let report = String::from_utf8_lossy(&output.stdout);
    assert!(report.contains("ok. 1 passed"), "{report}");
    true
}

/// Returns this process's memory in KiB.
#[cfg(target_os = "linux")]
fn resident_memory() -> usize {
    let status = std::fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("RssAnon:")).unwrap();
    line.trim_end_matches("kB").trim().parse().unwrap()
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn small_frames_of_a_blocked_upload_do_not_keep_read_buffers() {
    if passes_in_own_process() {
        return;
    }
    let fixture = Fixture::new().await;
    let mut client = Blocked::connect(&fixture).await;
    client.ping().await;
    client.head(END_HEADERS, "POST", DOMAIN, "/stall").await.unwrap();
    for _ in 0..28 {
        client.frame(DATA, 0, 1, &[0; 1 << 14]).await.unwrap();
    }
    client.ping().await;
    let before = resident_memory();
    for _ in 0..190 {
        for _ in 0..10 {
            client.frame(DATA, 0, 1, &[0; 8]).await.unwrap();
            client.frame(UNKNOWN, 0, 0, &[1; 1 << 14]).await.unwrap();
        }
        client.ping().await;
    }
    let growth = resident_memory().saturating_sub(before);
    assert!(growth < 1024, "{growth} KiB");
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn indexed_paths_do_not_keep_read_buffers() {
    const CONTINUATION: u8 = 9;
    if passes_in_own_process() {
        return;
    }
    let fixture = Fixture::new().await;
    let mut client = Blocked::connect(&fixture).await;
    // GET, https, an authority of 127 + 60 * 1024 bytes, and a path that is added to the table.
    let block = [&[0x82, 0x87, 0x01, 0x7f, 0x80, 0xe0, 0x03][..], &[b'a'; 127 + (60 << 10)], b"\x44\x02/a"].concat();
    let (first, rest) = block.split_at(1 << 14);
    let mut before = 0;
    for request in 0..110 {
        let id = 2 * request + 1;
        client.frame(HEADERS, END_STREAM_AND_HEADERS & !END_HEADERS, id, first).await.unwrap();
        for part in rest.chunks(1 << 14) {
            client.frame(CONTINUATION, 0, id, part).await.unwrap();
        }
        client.frame(CONTINUATION, END_HEADERS, id, &[]).await.unwrap();
        client.response(id).await;
        if request == 10 {
            before = resident_memory();
        }
    }
    let growth = resident_memory().saturating_sub(before);
    assert!(growth < 1024, "{growth} KiB");
}

#[tokio::test]
async fn reset_closes_a_request_that_waits_for_its_target() {
    const CANCEL: [u8; 4] = [0, 0, 0, 8];
    for flags in [END_HEADERS, END_STREAM_AND_HEADERS] {
        let fixture = Fixture::new().await;
        let (mut client, mut other) = (Blocked::connect(&fixture).await, fixture.http2().await);
        for _ in 0..2 {
            client.head(flags, "POST", DOMAIN, "/public/stall").await.unwrap();
        }
        // The proxy may answer a ping before it accepts the requests that arrived with it.
        client.ping().await;
        client.ping().await;
        assert_eq!(other.get("/public").await.status(), 429);
        client.frame(RST_STREAM, 0, 1, &CANCEL).await.unwrap();
        other.until_served("/public").await;
    }
}
