//! Runs the sender step by step against a server on loopback.

use crate::access_log::tests::visit;
use crate::access_sender::AccessSender;
use crate::batch::MAX_ENTRIES;
use crate::sender::Sender;
use crate::{AccessLog, SEALED_FOR};
use axum::extract::{Request, State};
use axum::response::IntoResponse;
use bytes::Bytes;
use http::StatusCode;
use http::request::Parts;
use quorumscale_cluster::Cluster;
use quorumscale_state::{
    Actor, AdminAction, Allocation, Command, LogBucket, LogCompression, LogDestination, LogStreamConfig, LogStreamEdit,
    LogStreamProgress, Origin, Settings, Time, UserId,
};
use quorumscale_util::outbound::Outbound;
use serde_json::Value;
use std::io::Read;
use std::sync::{Arc, Mutex};
use std::time::Duration;

#[derive(Default)]
struct Received {
    status: StatusCode,
    required_authorization: Option<&'static str>,
    retry_after: u64,
    requests: Vec<(Parts, Bytes)>,
}

struct Fixture {
    cluster: Cluster,
    sender: Sender,
    url: String,
    received: Arc<Mutex<Received>>,
}

impl Fixture {
    async fn new() -> Self {
        let received = Arc::<Mutex<Received>>::default();
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let router = axum::Router::new().fallback(receive).with_state(received.clone());
        tokio::spawn(axum::serve(listener, router).into_future());
        let cluster = Cluster::in_memory(Settings {
            prefix_v4: None,
            prefix_v6: None,
            allocation: Allocation::Sequential,
            base_domain: String::new(),
            node_expiry: Duration::ZERO,
            ephemeral_timeout: Duration::ZERO,
        });
        Self { sender: Sender::new(cluster.clone(), Outbound::allowing_loopback()), cluster, url, received }
    }

    /// Returns the configuration for a collector, with an upload period of one hour.
    fn collector(&self) -> LogStreamConfig {
        LogStreamConfig {
            destination: LogDestination::Splunk { url: format!("{}/services/collector/event", self.url) },
            user: String::new(),
            sealed_secret: self.cluster.seal(SEALED_FOR, b"hunter2").unwrap(),
            sealed_url: String::new(),
            upload_period_minutes: 60,
            compression: LogCompression::None,
        }
    }

    async fn configure(&self, config: LogStreamConfig) {
        let command = Command::EditLogStream { edit: LogStreamEdit::Set(Box::new(config)) };
        self.cluster.submit(Origin::new("admin", "192.0.2.1").into(), command).await.unwrap();
    }

    /// Adds entries on behalf of a member, whose quota is 1,000.
    async fn add_entries(&self, count: usize, detail: &str) {
        let origin = Origin { actor: Some(Actor::Member(UserId(1))), ..Origin::new("alice", "192.0.2.1") };
        let note = AdminAction { action: "node.login".into(), subject: detail.into(), detail: detail.into() };
        let writes = (0..count).map(|_| self.cluster.submit(origin.clone().into(), Command::Note(note.clone())));
        futures::future::try_join_all(writes).await.unwrap();
    }

    /// Sends the batches that are due, and returns the requests.
    async fn send(&mut self) -> Vec<(Parts, Bytes)> {
        while self.sender.step().await.unwrap() {}
        std::mem::take(&mut self.received.lock().unwrap().requests)
    }

    fn progress(&self) -> LogStreamProgress {
        self.cluster.view().log_stream().unwrap().progress.clone()
    }
}

async fn receive(State(received): State<Arc<Mutex<Received>>>, request: Request) -> impl IntoResponse {
    let (parts, body) = request.into_parts();
    let body = axum::body::to_bytes(body, 1_000_000).await.unwrap();
    let mut received = received.lock().unwrap();
    let is_authorized = received.required_authorization.is_none_or(|value| parts.headers["authorization"] == value);
    received.requests.push((parts, body));
    let status = if is_authorized { received.status } else { StatusCode::UNAUTHORIZED };
    (status, [("retry-after", received.retry_after.to_string())], r#"{"text": "hunter2 has no index", "code": 7}"#)
}

fn lines(body: &[u8]) -> Vec<Value> {
    str::from_utf8(body).unwrap().lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

#[tokio::test]
async fn visits_are_streamed_once_and_without_writes() {
    let (fixture, log) = (Fixture::new().await, AccessLog::default());
    let mut sender = AccessSender::new(fixture.cluster.clone(), Outbound::allowing_loopback(), log.clone());
    let earlier = fixture.cluster.now() - Duration::from_secs(120);
    log.record(visit(1, "192.0.2.1", earlier));
    assert!(!sender.step().await.unwrap(), "a visit before the stream exists is not sent");
    fixture.configure(fixture.collector()).await;
    let index = fixture.cluster.view().index();

    log.record(visit(2, "192.0.2.2", earlier));
    fixture.received.lock().unwrap().status = StatusCode::SERVICE_UNAVAILABLE;
    assert!(sender.step().await.is_err());
    *fixture.received.lock().unwrap() = Received::default();
    assert!(sender.step().await.unwrap() && !sender.step().await.unwrap());
    let requests = std::mem::take(&mut fixture.received.lock().unwrap().requests);
    let [(_, body)] = &requests[..] else { panic!("expected one request") };
    let [line] = &lines(body)[..] else { panic!("expected one event") };
    let event = &line["event"];
    let fields = [&event["type"], &event["action"], &event["actor"]["id"], &event["target"]["name"], &event["from"]];
    assert_eq!(fields.map(|field| field.as_str().unwrap()), ["APP_ACCESS", "ALLOW", "2", "wiki", "192.0.2.2"]);
    assert_eq!(fixture.cluster.view().index(), index);
}

#[tokio::test]
async fn collector_receives_splunk_events() {
    let mut fixture = Fixture::new().await;
    fixture.configure(LogStreamConfig { compression: LogCompression::Gzip, ..fixture.collector() }).await;
    let [(request, body)] = &fixture.send().await[..] else { panic!("expected one request") };
    assert_eq!((request.method.as_str(), request.uri.path()), ("POST", "/services/collector/event"));
    assert_eq!(request.headers["authorization"], "Basic dXNlcjpodW50ZXIy");
    assert_eq!(request.headers["content-encoding"], "gzip");
    let mut text = Vec::new();
    flate2::read::GzDecoder::new(&body[..]).read_to_end(&mut text).unwrap();
    let [line] = &lines(&text)[..] else { panic!("expected one event") };
    let time = fixture.cluster.view().audit().next().unwrap().time;
    assert_eq!((line["time"].as_f64().unwrap() * 1000.0).round() as i64, time.0);
    assert_eq!(line["fields"]["recorded"], time.to_string());
    assert_eq!((line["event"]["action"].as_str(), line["event"].get("eventTime")), (Some("CREATE"), None));

    let index = fixture.cluster.view().index();
    assert!(fixture.send().await.is_empty());
    assert_eq!(fixture.cluster.view().index(), index, "an idle stream should not write");
}

#[tokio::test]
async fn entries_wait_for_period_or_full_batch() {
    let mut fixture = Fixture::new().await;
    fixture.configure(fixture.collector()).await;
    fixture.send().await;
    fixture.add_entries(MAX_ENTRIES - 1, "").await;
    assert!(fixture.send().await.is_empty());
    fixture.add_entries(3, "").await;
    let sizes = |requests: Vec<(Parts, Bytes)>| requests.iter().map(|(_, body)| lines(body).len()).collect::<Vec<_>>();
    assert_eq!(sizes(fixture.send().await), [MAX_ENTRIES]);
    fixture.cluster.set_clock(Time::now() + Duration::from_secs(3601));
    assert_eq!(sizes(fixture.send().await), [2]);
}

#[tokio::test]
async fn evictions_are_reported_to_destination() {
    let mut fixture = Fixture::new().await;
    fixture.configure(fixture.collector()).await;
    // Long entries make the size limit close the batches.
    fixture.add_entries(1_007, &"🦀".repeat(200)).await;
    fixture.cluster.set_clock(Time::now() + Duration::from_secs(3601));
    let requests = fixture.send().await;
    assert!(requests.iter().all(|(_, body)| body.len() < 520 << 10));
    let events: Vec<_> = requests.iter().flat_map(|(_, body)| lines(body)).collect();
    let errors: Vec<_> = events.iter().filter_map(|line| line["event"]["error"].as_str()).collect();
    assert_eq!(errors, ["audit log entries evicted before they were streamed: 7"]);
    let progress = fixture.progress();
    assert_eq!((events.len(), progress.entries_sent, progress.evicted), (1_002, 1_001, 7));
}

#[tokio::test]
async fn failures_keep_the_position() {
    let mut fixture = Fixture::new().await;
    for (status, remedy) in
        [(400, "path"), (403, "check the token"), (302, "redirects are not followed"), (503, "health")]
    {
        fixture.received.lock().unwrap().status = StatusCode::from_u16(status).unwrap();
        // A new configuration doesn't wait for the previous one's retry delay.
        fixture.configure(fixture.collector()).await;
        assert!(fixture.sender.step().await.unwrap());
        let LogStreamProgress { failure, entries_sent, .. } = fixture.progress();
        assert!(entries_sent == 0 && failure.as_ref().unwrap().error.contains(remedy), "{failure:?}");
    }
    fixture.received.lock().unwrap().status = StatusCode::NO_CONTENT;
    while fixture.progress().failure.is_some() {
        fixture.send().await;
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    assert_eq!(fixture.progress().entries_sent, 4);
}

#[tokio::test]
async fn collector_is_quoted_and_gets_the_time_that_it_asks_for() {
    let (mut fixture, log) = (Fixture::new().await, AccessLog::default());
    *fixture.received.lock().unwrap() =
        Received { status: StatusCode::TOO_MANY_REQUESTS, retry_after: 1800, ..Received::default() };
    fixture.configure(fixture.collector()).await;
    log.record(visit(1, "192.0.2.1", fixture.cluster.now() - Duration::from_secs(120)));
    let visits = AccessSender::new(fixture.cluster.clone(), Outbound::allowing_loopback(), log).run();
    assert!(fixture.sender.step().await.unwrap());
    let error = fixture.progress().failure.unwrap().error;
    assert!(error.contains("((redacted) has no index)"), "{error}");
    _ = tokio::time::timeout(Duration::from_secs(2), visits).await;
    assert_eq!(fixture.send().await.len(), 2, "each log should get one attempt");
}

#[tokio::test]
async fn nothing_is_sent_without_quorum() {
    let mut fixture = Fixture::new().await;
    fixture.configure(fixture.collector()).await;
    fixture.cluster.set_quorum(false);
    assert!(fixture.sender.step().await.is_err());
    assert!(fixture.received.lock().unwrap().requests.is_empty());
    fixture.cluster.set_quorum(true);
    assert_eq!(fixture.send().await.len(), 1);
}

fn bucket(fixture: &Fixture) -> LogStreamConfig {
    let bucket = LogBucket {
        endpoint: format!("{}/storage", fixture.url),
        name: "audit".into(),
        region: "us-east-1".into(),
        key_prefix: "vpn/".into(),
        access_key_id: "id".into(),
    };
    LogStreamConfig {
        destination: LogDestination::S3(bucket),
        compression: LogCompression::Zstd,
        ..fixture.collector()
    }
}

#[tokio::test]
async fn uploads_never_share_a_name() {
    let mut fixture = Fixture::new().await;
    let mut paths = Vec::new();
    for _ in 0..3 {
        fixture.configure(bucket(&fixture)).await;
        let [(request, body)] = &fixture.send().await[..] else { panic!("expected one upload") };
        assert!(lines(&zstd::decode_all(&body[..]).unwrap())[0]["eventTime"].is_string());
        let path = request.uri.path().to_owned();
        assert!(path.starts_with("/storage/audit/vpn/2") && path.ends_with(".ndjson.zst"), "{path}");
        paths.push(path);
    }
    assert!(paths.is_sorted_by(|a, b| a < b), "{paths:?}");
}

#[tokio::test]
async fn guard_applies_to_both_destinations() {
    let mut fixture = Fixture::new().await;
    fixture.sender = Sender::new(fixture.cluster.clone(), Outbound::default());
    for config in [fixture.collector(), bucket(&fixture)] {
        fixture.configure(config).await;
        assert!(fixture.send().await.is_empty());
        let error = fixture.progress().failure.unwrap().error;
        assert!(error.contains("outbound.allowed_networks") && !error.contains("hunter2"), "{error}");
    }
}

#[tokio::test]
async fn authentication_scheme_is_detected_once() {
    let mut fixture = Fixture::new().await;
    fixture.received.lock().unwrap().required_authorization = Some("Splunk hunter2");
    fixture.configure(fixture.collector()).await;
    assert_eq!(fixture.send().await.len(), 2);
    assert!(fixture.progress().failure.is_none());
    fixture.add_entries(MAX_ENTRIES, "").await;
    let [(request, _)] = &fixture.send().await[..] else { panic!("expected one request") };
    assert_eq!(request.headers["x-splunk-request-channel"].len(), 36);
}

#[tokio::test]
async fn url_from_an_earlier_release_is_encrypted_and_still_used() {
    let mut fixture = Fixture::new().await;
    let destination = LogDestination::Splunk { url: format!("{}/services/collector/event?k=swordfish", fixture.url) };
    let requested = LogStreamConfig { destination, ..fixture.collector() };
    fixture.configure(requested.clone()).await;
    assert!(fixture.sender.step().await.unwrap());
    let stored = fixture.cluster.view().log_stream().unwrap().clone();
    assert!(stored.progress.is_verified && !format!("{stored:?}").contains("swordfish"), "{stored:?}");
    assert_eq!(crate::url::unsealed(&fixture.cluster, &stored.config), Some(requested));
}
