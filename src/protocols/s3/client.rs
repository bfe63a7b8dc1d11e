//! Lists, uploads, downloads and deletes objects. Objects are streamed, so memory use does not
//! depend on their size.

use super::error::Cause;
use super::payload::Payload;
use super::role::Role;
use super::{S3Error, S3Identity, S3Target, S3Url};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use http::{Method, Request, header};
use md5::{Digest, Md5};
use quorumscale_util::backoff::Backoff;
use quorumscale_util::http_client::{HttpClient, RequestLimits, StreamingResponse, holds};
use rusty_s3::actions::{ListObjectsV2, ListObjectsV2Response};
use rusty_s3::{Bucket, Credentials, S3Action};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::timeout;

/// The timeout for a response, and for each part of a download. The size limit fits a listing of
/// 1,000 long keys.
const LIMITS: RequestLimits = RequestLimits { time: Duration::from_secs(20), body: 4 << 20 };
/// The slowest transfer that is allowed to finish, in bytes per second.
const MIN_RATE: u64 = 32 << 10;
/// S3's size limit for a single-request upload.
const MAX_OBJECT: u64 = 5 << 30;
/// The number of pages after which a listing fails, each with up to `PAGE` keys.
const MAX_PAGES: usize = 100;
const PAGE: usize = 1000;
const FIRST_RETRY: Duration = Duration::from_millis(100);
const RETRY_TIME: Duration = Duration::from_secs(2);
/// How long a signature is valid. It is checked when the request arrives.
const VALIDITY: Duration = Duration::from_secs(15 * 60);
const CONTENT_MD5: &str = "content-md5";

/// A client for one bucket.
pub struct S3Client {
    http: HttpClient,
    bucket: Bucket,
    identity: Identity,
    service: String,
}

enum Identity {
    AccessKey(Credentials),
    Role(Role),
}

impl Identity {
    fn secret(&self) -> Option<&str> {
        if let Self::AccessKey(key) = self { Some(key.secret()) } else { None }
    }
}

impl S3Target {
    /// Creates a client that may connect to any address.
    pub fn client(&self) -> Result<S3Client, S3Error> {
        self.client_with_http(HttpClient::new(LIMITS))
    }

    /// Creates a client that sends its requests with `http`.
    pub fn client_with_http(&self, http: HttpClient) -> Result<S3Client, S3Error> {
        let service = self.service();
        let bucket = self.bucket().map_err(|error| S3Error {
            action: "access",
            url: self.url.to_string(),
            service: service.clone(),
            cause: Cause::Unreachable(format!("the endpoint {error}")),
        })?;
        let identity = match &self.identity {
            S3Identity::Role => Identity::Role(Role::from_env(&self.region.0)),
            S3Identity::AccessKey(key) => {
                let (id, secret) = (key.access_key_id.as_str(), key.secret_access_key.as_str());
                Identity::AccessKey(match &key.session_token {
                    Some(token) => Credentials::new_with_token(id, secret, token.as_str()),
                    None => Credentials::new(id, secret),
                })
            }
        };
        Ok(S3Client { http, bucket, identity, service })
    }
}

impl S3Client {
    /// Returns the names of the objects directly under `prefix` that begin with `start`.
    pub async fn list(&self, prefix: &S3Url, start: &str) -> Result<Vec<String>, S3Error> {
        let (directory, start) = (prefix.join(""), prefix.join(start));
        let listed = async {
            let (mut names, mut token) = (Vec::new(), None::<String>);
            for _ in 0..MAX_PAGES {
                let credentials = self.credentials().await?;
                let mut action = self.bucket.list_objects_v2(Some(&credentials));
                action.with_prefix(start.key());
                action.with_delimiter("/");
                action.with_max_keys(PAGE);
                if let Some(token) = token.take() {
                    action.with_continuation_token(token);
                }
                let response = self.send_repeatedly(Method::GET, action.sign(VALIDITY).as_str()).await?;
                let page = parse_listing(&text(response).await?).ok_or(Cause::NotS3)?;
                let found = page.contents.iter().filter_map(|object| object.key.strip_prefix(directory.key()));
                names.extend(found.take(PAGE).map(str::to_owned));
                token = page.next_continuation_token;
                if token.is_none() {
                    return Ok(names);
                }
            }
            Err(Cause::TooMany(MAX_PAGES * PAGE))
        };
        listed.await.map_err(|cause| self.error("list", prefix, cause))
    }

    /// Uploads `size` bytes from `file` as the object `name` under `prefix`. The object appears
    /// completely or not at all.
    pub async fn upload(&self, prefix: &S3Url, name: &str, file: tokio::fs::File, size: u64) -> Result<(), S3Error> {
        if size > MAX_OBJECT {
            return Err(self.error("upload to", prefix, Cause::TooLarge));
        }
        let sent =
            async { self.put_object(&prefix.join(name), Payload::file(file, size).await.map_err(unreachable)?).await };
        sent.await.map_err(|cause| self.error("upload to", prefix, cause))
    }

    /// Stores `content` as the object `name` under `prefix`.
    pub async fn put(&self, prefix: &S3Url, name: &str, content: Bytes) -> Result<(), S3Error> {
        let sent = self.put_object(&prefix.join(name), Payload::bytes(content)).await;
        sent.map_err(|cause| self.error("upload to", prefix, cause.of_write_only_key()))
    }

    /// Sends the object to `parts`, and calls `progress` with the number of bytes so far. Stops
    /// early if the receiver is dropped.
    pub async fn download(
        &self,
        object: &S3Url,
        parts: mpsc::Sender<Bytes>,
        mut progress: impl FnMut(u64),
    ) -> Result<(), S3Error> {
        let downloaded = async {
            let credentials = self.credentials().await?;
            let url = self.bucket.get_object(Some(&credentials), object.key()).sign(VALIDITY);
            let mut response = self.send_repeatedly(Method::GET, url.as_str()).await?;
            let (mut received, mut waited) = (0, Duration::ZERO);
            loop {
                let start = tokio::time::Instant::now();
                let Some(part) = response.next_part().await.map_err(unreachable)? else { return Ok(()) };
                waited += start.elapsed();
                received += part.len() as u64;
                if received > MAX_OBJECT {
                    return Err(Cause::TooLarge);
                }
                if waited > time_allowed(received) {
                    return Err(Cause::Unreachable(format!("the download is slower than {} KiB/s", MIN_RATE >> 10)));
                }
                progress(received);
                if parts.send(part).await.is_err() {
                    return Ok(());
                }
            }
        };
        downloaded.await.map_err(|cause| self.error("download", object, cause))
    }

    /// Deletes the object `name` under `prefix`. A missing object is not an error.
    pub async fn delete(&self, prefix: &S3Url, name: &str) -> Result<(), S3Error> {
        let sent = async {
            let credentials = self.credentials().await?;
            let url = self.bucket.delete_object(Some(&credentials), prefix.join(name).key()).sign(VALIDITY);
            self.send_repeatedly(Method::DELETE, url.as_str()).await
        };
        match sent.await.map_err(|cause| self.error("delete old backups from", prefix, cause)) {
            Err(error) if !error.is_missing_object() => Err(error),
            _ => Ok(()),
        }
    }

    async fn credentials(&self) -> Result<Credentials, Cause> {
        match &self.identity {
            Identity::AccessKey(key) => Ok(key.clone()),
            Identity::Role(role) => Box::pin(role.credentials()).await,
        }
    }

    async fn put_object(&self, object: &S3Url, payload: Payload) -> Result<(), Cause> {
        let credentials = self.credentials().await?;
        let mut action = self.bucket.put_object(Some(&credentials), object.key());
        action.headers_mut().insert(CONTENT_MD5, payload.md5.clone());
        let (size, md5) = (payload.size, payload.md5.clone());
        match self.send(Method::PUT, action.sign(VALIDITY).as_str(), Some(payload)).await {
            // If the response to an earlier attempt was lost, a bucket that forbids overwrites refuses every retry.
            Err(cause)
                if cause.may_be_locked()
                    && timeout(time_allowed(size), self.checksum(object)).await == Ok(Some(md5)) =>
            {
                Ok(())
            }
            sent => sent.map(drop),
        }
    }

    async fn checksum(&self, object: &S3Url) -> Option<String> {
        let url = self.bucket.get_object(Some(&self.credentials().await.ok()?), object.key()).sign(VALIDITY);
        let (mut response, mut md5) = (self.send(Method::GET, url.as_str(), None).await.ok()?, Md5::new());
        while let Some(part) = response.next_part().await.ok()? {
            md5.update(part);
        }
        Some(BASE64.encode(md5.finalize()))
    }

    /// Retries a request that failed quickly. A restore makes thousands, and storage is allowed to fail a few.
    async fn send_repeatedly(&self, method: Method, url: &str) -> Result<StreamingResponse, Cause> {
        let started = tokio::time::Instant::now();
        let mut backoff = Backoff::new(FIRST_RETRY, RETRY_TIME).with_factor(3.0);
        loop {
            let cause = match self.send(method.clone(), url, None).await {
                Err(cause) if cause.is_transient() => cause,
                result => return result,
            };
            let limit = if cause.retry_after().is_zero() { RETRY_TIME } else { LIMITS.time };
            let delay = backoff.next_delay(cause.retry_after());
            if started.elapsed() + delay >= limit {
                return Err(cause);
            }
            tokio::time::sleep(delay).await;
        }
    }

    /// Sends a request, and returns the response if it reports success.
    async fn send(&self, method: Method, url: &str, body: Option<Payload>) -> Result<StreamingResponse, Cause> {
        // Backups, the archive and log streams each have their own clients and retry loops.
        let account = (self.http.scope(), &self.service, self.bucket.name(), self.identity.secret());
        holds::check(account).map_err(|refusal| Cause::refused(refusal, &[]))?;
        let mut request = Request::builder().method(method).uri(url);
        if let Some(Payload { size, md5, .. }) = &body {
            request = request.header(header::CONTENT_LENGTH, *size).header(CONTENT_MD5, md5);
        }
        let Payload { body, size, .. } = body.unwrap_or_default();
        let request = request.body(body).map_err(unreachable)?;
        let response = self.http.stream(request, time_allowed(size)).await.map_err(unreachable)?;
        if response.status().is_success() {
            return Ok(response);
        }
        let (refusal, body) = response.refusal_and_body().await;
        Err(Cause::refused(holds::record(account, refusal), &body))
    }

    fn error(&self, action: &'static str, url: &S3Url, cause: Cause) -> S3Error {
        S3Error { action, url: url.to_string(), service: self.service.clone(), cause }
    }
}

/// Returns the timeout for transferring this many bytes.
fn time_allowed(bytes: u64) -> Duration {
    LIMITS.time + Duration::from_secs(bytes / MIN_RATE)
}

/// Reads a small response completely.
async fn text(mut response: StreamingResponse) -> Result<String, Cause> {
    let read = async {
        let mut body = Vec::new();
        while let Some(part) = response.next_part().await.map_err(unreachable)? {
            if body.len() + part.len() > LIMITS.body {
                return Err(Cause::NotS3);
            }
            body.extend_from_slice(&part);
        }
        String::from_utf8(body).map_err(|_| Cause::NotS3)
    };
    timeout(LIMITS.time, read).await.unwrap_or_else(|_| Err(unreachable("the response is too slow")))
}

fn unreachable(reason: impl std::fmt::Display) -> Cause {
    Cause::Unreachable(reason.to_string())
}

/// Parses a listing. The parser requires Amazon's XML namespace, but Google uses another, and some services use none.
fn parse_listing(xml: &str) -> Option<ListObjectsV2Response> {
    let (_attributes, content) = xml.split_once("<ListBucketResult")?.1.split_once('>')?;
    // It would also refuse the whole listing because of one nonstandard time, which we don't need.
    let content = content.replace("<LastModified>", "<Unused>").replace("</LastModified>", "</Unused>");
    ListObjectsV2::parse_response(&format!(
        r#"<ListBucketResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/">{content}"#
    ))
    .ok()
}

#[cfg(test)]
mod tests {
    use super::parse_listing;

    #[test]
    fn listings_may_use_any_namespace() {
        for attributes in ["", " xmlns='http://doc.s3.amazonaws.com/2006-03-01'"] {
            let object = "<Contents><Key>a</Key><Generation>1</Generation><Size>1</Size></Contents>";
            let xml = format!("<?xml version='1.0'?><ListBucketResult{attributes}>{object}</ListBucketResult>");
            assert_eq!(parse_listing(&xml).unwrap().contents[0].key, "a");
        }
        assert!(parse_listing("<html></html>").is_none());
    }

    #[test]
    fn listings_may_have_any_time_format() {
        for time in ["2027-01-02T03:04:05.000Z", "2027-01-02T03:04:05", "Sat, 02 Jan 2027 03:04:05 GMT", ""] {
            let object = format!("<Contents><Key>a</Key><LastModified>{time}</LastModified><Size>1</Size></Contents>");
            let xml = format!("<ListBucketResult>{object}</ListBucketResult>");
            assert_eq!(parse_listing(&xml).unwrap().contents[0].size, Some(1), "{time}");
        }
    }
}
