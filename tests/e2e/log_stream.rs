//! The audit log reaches a collector or a bucket completely, despite failures of the leader and the destination.

use crate::support::minio::{ACCESS_KEY_ID, BUCKET, Minio, SECRET_ACCESS_KEY};
use crate::support::{Chromium, Cluster, eventually, eventually_some, request};
use axum::extract::State;
use axum::http::StatusCode;
use serde_json::Value;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio_util::task::AbortOnDropHandle;

/// Covers the longest retry delay.
const TIMEOUT: Duration = Duration::from_secs(120);
const TOKEN: &str = "collector-token-0123";

/// How the collector treats a request.
#[derive(Clone, Copy, Default)]
enum Mode {
    #[default]
    Accept,
    Unavailable,
    /// Stores the events, but never responds.
    Hang,
}

#[derive(Default)]
struct Received {
    mode: Mode,
    events: Vec<Value>,
}

/// An HTTP collector on loopback.
pub struct Collector {
    pub url: String,
    received: Arc<Mutex<Received>>,
    _server: AbortOnDropHandle<std::io::Result<()>>,
}

impl Collector {
    /// Starts a collector, and allows the cluster to send requests to it.
    pub async fn allowed_by(cluster: &Cluster) -> Self {
        cluster.cli(1, "settings set outbound.allowed_networks 127.0.0.0/8");
        let received = Arc::<Mutex<Received>>::default();
        let listener = tokio::net::TcpListener::bind((cluster.address_of(41), 0)).await.expect("a port");
        let url = format!("http://{}", listener.local_addr().expect("an address"));
        let router = axum::Router::new().fallback(receive).with_state(received.clone());
        Self {
            url,
            received,
            _server: AbortOnDropHandle::new(tokio::spawn(axum::serve(listener, router).into_future())),
        }
    }

    fn set_mode(&self, mode: Mode) {
        self.received.lock().expect("a lock").mode = mode;
    }

    /// Returns the IDs of the received entries, in order of arrival.
    pub fn ids(&self) -> Vec<u64> {
        self.received.lock().expect("a lock").events.iter().map(|line| number(&line["event"]["eventGroupID"])).collect()
    }
}

async fn receive(State(received): State<Arc<Mutex<Received>>>, body: bytes::Bytes) -> StatusCode {
    let mode = received.lock().expect("a lock").mode;
    if let Mode::Unavailable = mode {
        return StatusCode::SERVICE_UNAVAILABLE;
    }
    let events = serde_json::Deserializer::from_slice(&body).into_iter::<Value>().map_while(Result::ok);
    received.lock().expect("a lock").events.extend(events);
    if let Mode::Hang = mode {
        std::future::pending::<()>().await;
    }
    StatusCode::OK
}

fn number(id: &Value) -> u64 {
    id.as_str().and_then(|id| id.parse().ok()).unwrap_or_else(|| panic!("not an ID: {id}"))
}

/// Returns the IDs of the audit log's entries since the stream was created, oldest first.
fn expected_ids(cluster: &Cluster, id: u64) -> Vec<u64> {
    let log = cluster.json(id, &["audit", "list", "--limit", "1000"]);
    let entries = log.as_array().expect("a list").iter().rev();
    entries.skip_while(|entry| entry["action"] != "logstream.create").map(|entry| number(&entry["id"])).collect()
}

fn without_duplicates(ids: Vec<u64>) -> Vec<u64> {
    let mut seen = std::collections::BTreeSet::new();
    ids.into_iter().filter(|id| seen.insert(*id)).collect()
}

fn status(cluster: &Cluster, id: u64) -> Value {
    cluster.json(id, &["audit", "stream", "status"])["status"].take()
}

async fn caught_up(cluster: &Cluster, id: u64) -> Value {
    let is_done = |status: &Value| status["numEntriesPending"] == 0;
    eventually_some("the stream catches up", TIMEOUT, || Some(status(cluster, id)).filter(is_done)).await
}

async fn fails_with(cluster: &Cluster, id: u64, text: &str) {
    let is_reported = || status(cluster, id)["lastError"].to_string().contains(text);
    eventually(&format!("an error with {text:?}"), TIMEOUT, is_reported).await;
}

fn set_splunk(cluster: &Cluster, url: &str) -> String {
    let token = cluster.file("token", &format!("{TOKEN}\n"));
    format!("audit stream set-splunk --url {url}/services/collector/event --token-file {token}")
}

#[tokio::test(flavor = "multi_thread")]
async fn copy_holds_back_the_stream_until_it_is_confirmed() {
    let mut cluster = Cluster::start(1).await;
    let collector = Collector::allowed_by(&cluster).await;
    cluster.cli(1, &set_splunk(&cluster, &collector.url));
    caught_up(&cluster, 1).await;
    crate::disaster_recovery::replace_with_copy(&mut cluster).await;
    cluster.create_user(1, "alice");
    let entry = *expected_ids(&cluster, 1).last().expect("an entry");
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert!(!collector.ids().contains(&entry));
    assert!(!status(&cluster, 1)["lastError"].to_string().contains("held back"), "waiting is not a failed attempt");
    cluster.cli(1, "cluster confirm --force");
    eventually("the entry arrives", TIMEOUT, || collector.ids().contains(&entry)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn collector_misses_nothing_when_leader_dies() {
    let mut cluster = Cluster::start(3).await;
    let collector = Collector::allowed_by(&cluster).await;
    cluster.cli(1, &set_splunk(&cluster, &collector.url));
    cluster.create_user(2, "alice");
    caught_up(&cluster, 3).await;
    assert_eq!(without_duplicates(collector.ids()), expected_ids(&cluster, 3));

    // The leader dies after the collector has received a batch, and before the position advances.
    collector.set_mode(Mode::Hang);
    cluster.create_user(2, "bob");
    let in_flight = *expected_ids(&cluster, 2).last().expect("an entry");
    eventually("the batch arrives", TIMEOUT, || collector.ids().contains(&in_flight)).await;
    collector.set_mode(Mode::Accept);
    let delivered_before = collector.ids().len();
    let survivor = cluster.kill_leader().await;
    cluster.create_user(survivor, "carol");

    let status = caught_up(&cluster, survivor).await;
    let expected = expected_ids(&cluster, survivor);
    assert_eq!(without_duplicates(collector.ids()), expected);
    assert_eq!(collector.ids()[delivered_before], in_flight, "the new leader should resume at the position");
    assert_eq!((status["numEntriesSent"].as_u64(), expected.len()), (Some(4), 4));
    assert!((1..=3).all(|id| !cluster.log(id).contains(TOKEN)));
}

#[tokio::test(flavor = "multi_thread")]
async fn collector_outage_is_reported_and_bridged() {
    let mut cluster = Cluster::start(1).await;
    assert_eq!(cluster.cli(1, "audit stream status"), "No log stream is configured.");
    let collector = Collector::allowed_by(&cluster).await;
    collector.set_mode(Mode::Unavailable);
    cluster.cli(1, &set_splunk(&cluster, &collector.url));
    cluster.create_user(1, "alice");
    let warning = "audit log stream: the collector returned 503";
    let warns =
        |cluster: &Cluster| cluster.status(1).is_some_and(|status| status["warnings"].to_string().contains(warning));
    eventually("cluster status warns", TIMEOUT, || warns(&cluster)).await;
    assert!(cluster.cli(1, "audit stream status").contains("Entries pending | 2"));
    let metrics = request("GET", &format!("http://{}:9090/metrics", cluster.address(1)), &[], b"").await;
    let metrics = metrics.expect("metrics are served").body;
    assert!(metrics.contains("quorumscale_log_stream_entries{state=\"pending\"} 2"), "{metrics}");
    assert!(!metrics.contains("quorumscale_log_stream_failures 0"), "{metrics}");

    cluster.kill(1);
    collector.set_mode(Mode::Accept);
    cluster.start_replica(1);
    cluster.healthy().await;
    assert_eq!(caught_up(&cluster, 1).await["lastError"], "");
    assert_eq!(without_duplicates(collector.ids()), expected_ids(&cluster, 1));
    eventually("the warning disappears", TIMEOUT, || !warns(&cluster)).await;

    cluster.cli(1, "settings unset outbound.allowed_networks");
    fails_with(&cluster, 1, "outbound.allowed_networks").await;
    cluster.refuses(1, &set_splunk(&cluster, &collector.url), "outbound.allowed_networks");
    assert_eq!(cluster.cli(1, "audit stream delete --force"), "Log stream deleted");
    cluster.refuses(1, "audit stream delete --force", "no log stream is configured");
}

#[tokio::test(flavor = "multi_thread")]
async fn console_configures_the_stream() {
    let cluster = Cluster::start(1).await;
    let collector = Collector::allowed_by(&cluster).await;
    let browser = Chromium::start().await;
    browser.visit(cluster.cli(1, "console").lines().next().expect("a link")).await;
    browser.until("document.querySelector('#menu')", TIMEOUT).await;
    browser.visit(&format!("{}/console/#/audit", cluster.url(1))).await;
    browser.press("Log streaming").await;
    browser.press("Start streaming").await;
    browser.fill("#field-url", &collector.url).await;
    browser.fill("#field-token", TOKEN).await;
    browser.press("Save").await;
    browser.shows("Up to date", TIMEOUT).await;
    assert_eq!(without_duplicates(collector.ids()), expected_ids(&cluster, 1));
    collector.set_mode(Mode::Unavailable);
    cluster.create_user(1, "alice");
    browser.shows("the collector returned 503", TIMEOUT).await;
    browser.press("Entries").await;
    browser.shows("Log streaming is failing", TIMEOUT).await;

    browser.press("Log streaming").await;
    browser.press("Edit stream").await;
    browser.click("#field-destinationType [value=s3]").await;
    browser.hides("Collector URL", TIMEOUT).await;
    for (name, value) in [
        ("endpoint", collector.url.as_str()),
        ("s3Bucket", "audit"),
        ("s3AccessKeyId", "id"),
        ("s3SecretAccessKey", TOKEN),
    ] {
        browser.fill(&format!("#field-{name}"), value).await;
    }
    browser.press("Save").await;
    browser.shows(&format!("s3://audit/ at {}", collector.url), TIMEOUT).await;
    browser.press("Stop streaming").await;
    browser.press("Stop streaming").await;
    browser.shows("Log streaming is off", TIMEOUT).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: make check-all"]
async fn minio_misses_nothing() {
    let mut cluster = Cluster::start(3).await;
    let mut minio = Minio::start(cluster.address_of(40)).await;
    cluster.cli(1, &format!("settings set outbound.allowed_networks {}", cluster.address_of(40)));
    for (bucket, secret, remedy) in [
        (BUCKET, "wrong-secret", "check the secret access key"),
        ("missing", SECRET_ACCESS_KEY, "create the bucket"),
        (BUCKET, SECRET_ACCESS_KEY, ""),
    ] {
        let (endpoint, file) = (minio.endpoint(), cluster.file("s3.secret", secret));
        let key = format!("--access-key-id {ACCESS_KEY_ID} --secret-file {file}");
        cluster.cli(1, &format!("audit stream set-s3 --bucket {bucket} --prefix vpn/ --endpoint {endpoint} {key}"));
        fails_with(&cluster, 2, remedy).await;
    }
    caught_up(&cluster, 2).await;

    minio.kill();
    cluster.create_user(1, "alice");
    fails_with(&cluster, 2, "that the storage is running").await;
    let survivor = cluster.kill_leader().await;
    minio.restart();
    for n in 0..20 {
        cluster.create_user(survivor, &format!("user-{n}"));
    }
    caught_up(&cluster, survivor).await;

    let mut ids = Vec::new();
    for key in minio.keys().await {
        let shape = key.replace(|c: char| c.is_ascii_digit(), "0");
        assert_eq!(shape, "vpn/0000/00/00/0000-00-00-00-00-00.ndjson");
        let entry = |line: &str| serde_json::from_str::<Value>(line).expect("a line of JSON");
        ids.extend(minio.get(&key).await.lines().map(|line| number(&entry(line)["eventGroupID"])));
    }
    assert_eq!(without_duplicates(ids), expected_ids(&cluster, survivor));
    assert!((1..=3).all(|id| !cluster.log(id).contains(SECRET_ACCESS_KEY)));
}
