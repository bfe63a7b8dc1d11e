//! A real MinIO server with one bucket. `tests/e2e/run-minio` installs it.

use super::http::request;
use super::process::Process;
use rusty_s3::actions::ListObjectsV2;
use rusty_s3::{Bucket, Credentials, S3Action, UrlStyle};
use std::net::Ipv4Addr;
use std::process::Command;
use std::time::{Duration, Instant};
use tempfile::TempDir;

pub const BUCKET: &str = "backups";
pub const ACCESS_KEY_ID: &str = "quorumscale-test";
pub const SECRET_ACCESS_KEY: &str = "minio/test+secret";

const START_TIMEOUT: Duration = Duration::from_secs(90);
const VALIDITY: Duration = Duration::from_secs(60);

pub struct Minio {
    process: Process,
    address: Ipv4Addr,
    bucket: Bucket,
    credentials: Credentials,
    dir: TempDir,
}

impl Minio {
    /// Starts the server on a loopback address, and creates the bucket.
    pub async fn start(address: Ipv4Addr) -> Minio {
        let dir = tempfile::Builder::new().prefix("quorumscale-minio-").tempdir().expect("a directory");
        let endpoint = format!("http://{address}:9000").parse().expect("a URL");
        let minio = Minio {
            process: spawn(address, &dir),
            address,
            bucket: Bucket::new(endpoint, UrlStyle::Path, BUCKET, "us-east-1").expect("a bucket"),
            credentials: Credentials::new(ACCESS_KEY_ID, SECRET_ACCESS_KEY),
            dir,
        };
        let create = minio.bucket.create_bucket(&minio.credentials).sign(VALIDITY);
        minio.send("PUT", create.as_str(), b"").await;
        minio
    }

    /// Creates another bucket, in which Object Lock protects every new object for a day.
    pub async fn create_locked_bucket(&self, name: &str) {
        const LOCK: (&str, &str) = ("x-amz-bucket-object-lock-enabled", "true");
        const RULE: &str = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule>\
            <DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>";
        let endpoint = self.endpoint().parse().expect("a URL");
        let bucket = Bucket::new(endpoint, UrlStyle::Path, name.to_owned(), "us-east-1").expect("a bucket");
        let mut create = bucket.create_bucket(&self.credentials);
        create.headers_mut().insert(LOCK.0, LOCK.1);
        let reply = request("PUT", create.sign(VALIDITY).as_str(), &[LOCK, ("content-length", "0")], b"").await;
        assert!(reply.as_ref().is_ok_and(|reply| reply.status == 200), "{reply:?}");
        let mut configure = bucket.create_bucket(&self.credentials);
        configure.query_mut().insert("object-lock", "");
        self.send("PUT", configure.sign(VALIDITY).as_str(), RULE.as_bytes()).await;
    }

    pub fn endpoint(&self) -> String {
        format!("http://{}:9000", self.address)
    }

    pub fn kill(&mut self) {
        self.process.kill();
    }

    /// Starts the server again with the same data.
    pub fn restart(&mut self) {
        self.process = spawn(self.address, &self.dir);
    }

    /// Sends a signal, such as `STOP`.
    pub fn signal(&self, name: &str) {
        self.process.signal(name);
    }

    /// Returns the keys of all objects in order.
    pub async fn keys(&self) -> Vec<String> {
        let url = self.bucket.list_objects_v2(Some(&self.credentials)).sign(VALIDITY);
        let listing = ListObjectsV2::parse_response(&self.send("GET", url.as_str(), b"").await).expect("a listing");
        listing.contents.into_iter().map(|object| object.key).collect()
    }

    /// Returns the text of an object.
    pub async fn get(&self, key: &str) -> String {
        let url = self.bucket.get_object(Some(&self.credentials), key).sign(VALIDITY);
        self.send("GET", url.as_str(), b"").await
    }

    pub async fn put(&self, key: &str, body: &[u8]) {
        let url = self.bucket.put_object(Some(&self.credentials), key).sign(VALIDITY);
        self.send("PUT", url.as_str(), body).await;
    }

    /// Retries a request until it succeeds, because the server may still be starting.
    async fn send(&self, method: &str, url: &str, body: &[u8]) -> String {
        let deadline = Instant::now() + START_TIMEOUT;
        let length = body.len().to_string();
        loop {
            match request(method, url, &[("content-length", &length)], body).await {
                Ok(reply) if reply.status == 200 => return reply.body,
                other => assert!(Instant::now() < deadline, "{method} failed: {other:?}\n{}", self.process.output()),
            }
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    }
}

fn spawn(address: Ipv4Addr, dir: &TempDir) -> Process {
    let binary = std::env::var_os("QUORUMSCALE_MINIO").expect("QUORUMSCALE_MINIO is set: run tests/e2e/run-minio");
    let mut command = Command::new(binary);
    command.arg("server").arg(dir.path().join("data")).args(["--address", &format!("{address}:9000")]);
    command.env("HOME", dir.path()).env("MINIO_UPDATE", "off").env("MINIO_BROWSER", "off");
    command.env("MINIO_ROOT_USER", ACCESS_KEY_ID).env("MINIO_ROOT_PASSWORD", SECRET_ACCESS_KEY);
    // Otherwise MinIO refuses a directory on the root file system.
    command.env("MINIO_CI_CD", "on");
    Process::start(&mut command, &dir.path().join("log"))
}
