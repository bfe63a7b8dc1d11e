//! Tests backups against a mock of S3 that can misbehave. `tests/e2e/run-minio` uses a real server.

use super::bucket::BackupBucket;
use super::names::BackupNames;
use super::tests::{key, save};
use super::*;
use axum::body::Bytes;
use axum::extract::State;
use axum::response::{IntoResponse, Response};
use http::{Method, StatusCode, Uri};
use quorumscale_s3::{AddressingStyle, S3Credentials, S3Identity, S3Region, S3Target};
use quorumscale_state::Time;
use quorumscale_util::sensitive::Sensitive;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

const HOUR: Duration = Duration::from_secs(3600);

#[derive(Clone, Copy, Default, PartialEq)]
enum Fault {
    #[default]
    None,
    TruncatesUploads,
    FailsDownloads,
    Redirects,
    ServesHtml,
    /// With this `Retry-After`.
    Throttles(&'static str),
}

#[derive(Default)]
struct Storage {
    objects: BTreeMap<String, Bytes>,
    fault: Fault,
    requests: usize,
    /// The number of the one request that fails, and its status. With 200, it succeeds, but its response is lost.
    hiccup: Option<(usize, u16)>,
}

async fn respond(State(storage): State<Arc<Mutex<Storage>>>, method: Method, uri: Uri, body: Bytes) -> Response {
    let mut storage = storage.lock().unwrap();
    storage.requests += 1;
    let is_overwrite = method == Method::PUT && storage.objects.contains_key(uri.path().trim_start_matches("/bucket/"));
    match storage.hiccup {
        Some((number, 200)) if number == storage.requests => {
            serve(&mut storage, method, uri, body);
            drop(storage);
            // This closes the connection.
            std::panic::resume_unwind(Box::new(()))
        }
        Some((number, status)) if number == storage.requests => StatusCode::from_u16(status).unwrap().into_response(),
        Some(_) if is_overwrite => (StatusCode::FORBIDDEN, "<Code>AccessDenied</Code>").into_response(),
        _ => serve(&mut storage, method, uri, body),
    }
}

fn serve(storage: &mut Storage, method: Method, uri: Uri, body: Bytes) -> Response {
    let name = uri.path().trim_start_matches("/bucket/").to_owned();
    match (storage.fault, method) {
        (Fault::Redirects, _) => {
            return (StatusCode::TEMPORARY_REDIRECT, [("location", uri.to_string())]).into_response();
        }
        (Fault::Throttles(seconds), _) => {
            let body = format!("<Error><Code>SlowDown</Code><Message>Daily cap reached for {uri}</Message></Error>");
            return (StatusCode::SERVICE_UNAVAILABLE, [("retry-after", seconds)], body).into_response();
        }
        (Fault::ServesHtml, _) => return "<html></html>".into_response(),
        (_, Method::GET) if name.is_empty() => return list(storage, &uri).into_response(),
        (Fault::FailsDownloads, Method::GET) => return StatusCode::SERVICE_UNAVAILABLE.into_response(),
        (_, Method::GET) => {
            let object = storage.objects.get(&name).cloned();
            return object.ok_or((StatusCode::NOT_FOUND, "<Error><Code>NoSuchKey</Code></Error>")).into_response();
        }
        (Fault::TruncatesUploads, Method::PUT) => storage.objects.insert(name, body.slice(..body.len() - 1)),
        (_, Method::PUT) => storage.objects.insert(name, body),
        _ => storage.objects.remove(&name),
    };
    StatusCode::OK.into_response()
}

/// Returns one key per page.
fn list(storage: &Storage, uri: &Uri) -> String {
    let query: BTreeMap<_, _> = form_urlencoded::parse(uri.query().unwrap().as_bytes()).into_owned().collect();
    let is_next = |key: &&String| key.starts_with(&query["prefix"]) && Some(*key) > query.get("continuation-token");
    let page = storage.objects.keys().find(is_next).map_or(String::new(), |key| {
        format!("<Contents><Key>{key}</Key></Contents><NextContinuationToken>{key}</NextContinuationToken>")
    });
    format!("<ListBucketResult xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">{page}</ListBucketResult>")
}

struct Fixture {
    storage: Arc<Mutex<Storage>>,
    location: S3Target,
    backup: tempfile::TempDir,
}

impl Fixture {
    async fn start() -> Self {
        let storage = Arc::<Mutex<Storage>>::default();
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let location = S3Target {
            url: "s3://bucket/vpn".parse().unwrap(),
            endpoint: format!("http://{}", listener.local_addr().unwrap()).parse().ok(),
            region: S3Region::default(),
            addressing: AddressingStyle::Auto,
            identity: S3Identity::AccessKey(S3Credentials {
                access_key_id: "id".into(),
                secret_access_key: Sensitive::new("hunter2".into()),
                session_token: None,
            }),
        };
        assert!(location.endpoint.is_some());
        let router = axum::Router::new().fallback(respond).with_state(storage.clone());
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let service = hyper_util::service::TowerToHyperService::new(router.clone());
                let stream = hyper_util::rt::TokioIo::new(stream);
                tokio::spawn(hyper::server::conn::http1::Builder::new().serve_connection(stream, service));
            }
        });
        let backup = tempfile::tempdir().unwrap();
        save(&backup.path().join("file"), key(1), 3).await;
        Self { storage, location, backup }
    }

    fn bucket(&self, cluster: &str) -> BackupBucket {
        BackupBucket::new(&self.location, BackupNames::new(cluster)).unwrap()
    }

    async fn store(&self, cluster: &str, hour: u64) -> Result<(), BackupError> {
        self.bucket(cluster).store(&name(cluster, hour), &self.backup.path().join("file"), &key(1)).await.map(drop)
    }

    fn set_fault(&self, fault: Fault) {
        self.storage.lock().unwrap().fault = fault;
    }

    fn names(&self) -> Vec<String> {
        self.storage.lock().unwrap().objects.keys().map(|key| key.replace("vpn/", "")).collect()
    }
}

fn name(cluster: &str, hour: u64) -> String {
    BackupNames::new(cluster).at(Time(1_798_000_000_000) + Duration::from_secs(3600 * hour))
}

#[tokio::test]
async fn retention_spares_other_clusters() {
    let s3 = Fixture::start().await;
    for (cluster, hour) in [("aaaa", 1), ("aaaa", 2), ("aaaa", 3), ("bbbb", 0)] {
        s3.store(cluster, hour).await.unwrap();
    }
    s3.storage.lock().unwrap().objects.insert("vpn/quorumscale-aaaa-manual.snapshot".into(), Bytes::new());
    s3.bucket("aaaa").rotate(2, HOUR, &name("aaaa", 3)).await.unwrap();
    let expected = [name("aaaa", 2), name("aaaa", 3), "quorumscale-aaaa-manual.snapshot".into(), name("bbbb", 0)];
    assert_eq!(s3.names(), expected);
}

#[tokio::test]
async fn retried_uploads_do_not_displace_older_backups() {
    let s3 = Fixture::start().await;
    // The uploads of the fourth day are retries whose read-back failed.
    for hour in [0, 24, 48, 72, 73, 74, 75] {
        s3.store("aaaa", hour).await.unwrap();
    }
    s3.bucket("aaaa").rotate(3, 24 * HOUR, &name("aaaa", 75)).await.unwrap();
    assert_eq!(s3.names(), [24, 48, 72, 73, 74, 75].map(|hour| name("aaaa", hour)));
    for hour in [99, 123] {
        s3.store("aaaa", hour).await.unwrap();
    }
    s3.bucket("aaaa").rotate(3, 24 * HOUR, &name("aaaa", 123)).await.unwrap();
    assert_eq!(s3.names(), [75, 99, 123].map(|hour| name("aaaa", hour)));
}

#[tokio::test]
async fn restore_picks_newest_of_any_cluster() {
    let s3 = Fixture::start().await;
    let nothing = RemoteBackup::find(&s3.location).await.unwrap().read(&key(1), |_| {}).await;
    assert!(matches!(nothing, Err(BackupError::NoneFound(_))));
    s3.store("bbbb", 1).await.unwrap();
    s3.store("aaaa", 2).await.unwrap();
    let found = RemoteBackup::find(&s3.location).await.unwrap();
    assert_eq!(found.url.to_string(), format!("s3://bucket/vpn/{}", name("aaaa", 2)));
    assert_eq!((found.clusters, found.previous.clone()), (2, Some(s3.location.url.join(&name("bbbb", 1)))));
    let expected = inspect(&s3.backup.path().join("file"), &key(1)).unwrap();
    assert_eq!(found.read(&key(1), |_| {}).await.unwrap().contents(), &expected);
    assert!(matches!(found.read(&key(2), |_| {}).await, Err(BackupError::WrongKeyFile(_))));
}

#[tokio::test]
async fn unverifiable_upload_is_deleted() {
    let s3 = Fixture::start().await;
    s3.store("aaaa", 1).await.unwrap();
    s3.set_fault(Fault::TruncatesUploads);
    assert!(matches!(s3.store("aaaa", 2).await, Err(BackupError::Altered(_))));
    assert_eq!(s3.names(), [name("aaaa", 1)]);
}

#[tokio::test]
async fn storage_failure_is_not_corruption() {
    let s3 = Fixture::start().await;
    s3.store("aaaa", 1).await.unwrap();
    let mut bucket = s3.bucket("aaaa");
    for (fault, remedy) in [
        (Fault::FailsDownloads, "check the storage's health"),
        (Fault::Redirects, "set the region and the endpoint"),
        (Fault::ServesHtml, "not its web console"),
    ] {
        s3.set_fault(fault);
        let error = bucket.newest(&key(1)).await.unwrap_err().to_string();
        assert!(error.contains(remedy) && !error.contains("X-Amz") && !error.contains("hunter2"), "{error}");
    }
    s3.set_fault(Fault::None);
    assert!(bucket.newest(&key(1)).await.unwrap().is_some());
    assert_eq!(bucket.newest(&key(2)).await.unwrap(), None, "a backup under another key does not count");
}

#[tokio::test]
async fn retry_after_holds_back_every_client_of_the_bucket() {
    let s3 = Fixture::start().await;
    s3.set_fault(Fault::Throttles("1"));
    assert!(s3.store("aaaa", 1).await.is_err());
    s3.set_fault(Fault::None);
    assert_eq!(s3.bucket("aaaa").newest(&key(1)).await.unwrap(), None, "a listing should wait for a short delay");

    s3.set_fault(Fault::Throttles("1800"));
    let requests = s3.storage.lock().unwrap().requests;
    for error in [s3.store("aaaa", 1).await.unwrap_err(), s3.bucket("aaaa").newest(&key(1)).await.unwrap_err()] {
        let error = error.to_string();
        assert!(error.contains("Retry-After") && error.contains("Daily cap") && !error.contains("X-Amz"), "{error}");
    }
    assert_eq!(s3.storage.lock().unwrap().requests, requests + 1);
}

#[tokio::test]
async fn any_one_request_may_fail_on_a_bucket_that_forbids_overwrites() {
    let fixture = Fixture::start().await;
    let storage = crate::archive::Storage::bucket(&fixture.location).unwrap();
    let run = async |hiccup| {
        *fixture.storage.lock().unwrap() = Storage { hiccup: Some(hiccup), ..Storage::default() };
        for hour in [1, 2] {
            // The archive repeats an upload under the same name.
            if fixture.store("a", hour).await.is_err() {
                fixture.store("a", hour).await.unwrap();
            }
        }
        fixture.bucket("a").rotate(1, HOUR, &name("a", 2)).await.unwrap();
        assert_eq!(fixture.names(), [name("a", 2)], "{hiccup:?}");
        assert!(fixture.bucket("a").newest(&key(1)).await.unwrap().is_some(), "{hiccup:?}");
        let restored = crate::archive::recover(&storage, &key(1), None, None, &mut |_| ()).await.unwrap();
        assert_eq!(restored.contents().count("users"), 3, "{hiccup:?}");
        fixture.storage.lock().unwrap().requests
    };
    for request in 1..=run((0, 500)).await {
        for status in [200, 429, 500] {
            run((request, status)).await;
        }
    }
    let other = fixture.location.client().unwrap().put(&fixture.location.url, &name("a", 2), "other".into()).await;
    assert!(other.is_err(), "an object with other content is not a successful upload");
}
