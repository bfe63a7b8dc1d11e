//! Gets temporary credentials for the role of a pod, container or instance, from the same sources as Amazon's SDKs.

use super::error::{Cause, element};
use bytes::Bytes;
use http::request::Builder;
use http::{Request, header};
use quorumscale_util::http_client::{HttpClient, Refusal, RequestLimits, holds};
use rusty_s3::Credentials;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::Instant;

const LIMITS: RequestLimits = RequestLimits { time: Duration::from_secs(10), body: 64 << 10 };
/// Amazon replaces credentials at least five minutes before they expire. Unlike their expiry time, an age doesn't
/// depend on this machine's clock.
const MAX_AGE: Duration = Duration::from_secs(4 * 60);
const INSTANCE_METADATA: &str = "http://169.254.169.254";
const CONTAINER_METADATA: &str = "http://169.254.170.2";

pub struct Role {
    /// The non-empty `AWS_*` environment variables.
    variables: BTreeMap<String, String>,
    region: String,
    cached: Mutex<Option<(Instant, Credentials)>>,
}

impl Role {
    pub fn from_env(region: &str) -> Self {
        let all = std::env::vars_os().filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
        let variables = all.filter(|(name, value)| name.starts_with("AWS_") && !value.is_empty()).collect();
        Self { variables, region: region.into(), cached: Mutex::default() }
    }

    pub async fn credentials(&self) -> Result<Credentials, Cause> {
        let mut cached = self.cached.lock().await;
        if let Some((_, credentials)) = cached.as_ref().filter(|(since, _)| since.elapsed() < MAX_AGE) {
            return Ok(credentials.clone());
        }
        let credentials = self.fetch().await?.ok_or_else(|| failed("the response contains no credentials"))?;
        Ok(cached.insert((Instant::now(), credentials)).1.clone())
    }

    async fn fetch(&self) -> Result<Option<Credentials>, Cause> {
        let http = HttpClient::new(LIMITS);
        if let Some(token) = self.file("AWS_WEB_IDENTITY_TOKEN_FILE").await? {
            let xml = self.assume_role(&http, &token).await?;
            return Ok(credentials(["AccessKeyId", "SecretAccessKey", "SessionToken"].map(|name| element(&xml, name))));
        }
        let relative =
            self.get("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI").map(|path| format!("{CONTAINER_METADATA}{path}"));
        let json = match relative.as_deref().or(self.get("AWS_CONTAINER_CREDENTIALS_FULL_URI")) {
            Some(url) => self.of_container(&http.without_proxy(), url).await?,
            None => self.of_instance(&http.without_proxy()).await?,
        };
        let json: serde_json::Value = serde_json::from_str(&json).unwrap_or_default();
        Ok(credentials(["AccessKeyId", "SecretAccessKey", "Token"].map(|name| json[name].as_str())))
    }

    async fn assume_role(&self, http: &HttpClient, token: &str) -> Result<String, Cause> {
        let fields = [
            ("Action", "AssumeRoleWithWebIdentity"),
            ("Version", "2011-06-15"),
            ("RoleArn", self.get("AWS_ROLE_ARN").ok_or_else(|| failed("AWS_ROLE_ARN is not set"))?),
            ("RoleSessionName", self.get("AWS_ROLE_SESSION_NAME").unwrap_or("quorumscale")),
            ("WebIdentityToken", token),
        ];
        let form = form_urlencoded::Serializer::new(String::new()).extend_pairs(fields).finish();
        let suffix = if self.region.starts_with("cn-") { ".cn" } else { "" };
        let regional = format!("https://sts.{}.amazonaws.com{suffix}", self.region);
        let request = Request::post(self.get("AWS_ENDPOINT_URL_STS").unwrap_or(&regional));
        send(http, request.header(header::CONTENT_TYPE, "application/x-www-form-urlencoded"), &form).await
    }

    async fn of_container(&self, http: &HttpClient, url: &str) -> Result<String, Cause> {
        let (mut request, token) = (Request::get(url), self.file("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE").await?);
        if let Some(token) = token.as_deref().or(self.get("AWS_CONTAINER_AUTHORIZATION_TOKEN")) {
            request = request.header(header::AUTHORIZATION, token);
        }
        send(http, request, "").await
    }

    async fn of_instance(&self, http: &HttpClient) -> Result<String, Cause> {
        let base = self.get("AWS_EC2_METADATA_SERVICE_ENDPOINT").unwrap_or(INSTANCE_METADATA).trim_end_matches('/');
        let request = Request::put(format!("{base}/latest/api/token"));
        let token = send(http, request.header("x-aws-ec2-metadata-token-ttl-seconds", 60), "").await?;
        let get = |role: &str| {
            let url = format!("{base}/latest/meta-data/iam/security-credentials/{role}");
            Request::get(url).header("x-aws-ec2-metadata-token", &token)
        };
        let role = send(http, get(""), "").await?;
        send(http, get(&role), "").await
    }

    fn get(&self, variable: &str) -> Option<&str> {
        self.variables.get(variable).map(String::as_str)
    }

    /// Reads the file that a variable names. Kubernetes replaces its content regularly.
    async fn file(&self, variable: &str) -> Result<Option<String>, Cause> {
        let Some(path) = self.get(variable) else { return Ok(None) };
        let text = tokio::fs::read(path).await.and_then(quorumscale_util::text_file::decode);
        Ok(Some(text.map_err(|error| failed(format!("{variable} {path:?}: {error}")))?.trim().into()))
    }
}

fn credentials([id, secret, token]: [Option<&str>; 3]) -> Option<Credentials> {
    Some(Credentials::new_with_token(id?, secret?, token?))
}

async fn send(http: &HttpClient, request: Builder, body: &str) -> Result<String, Cause> {
    let request = request.body(Bytes::from(body.to_owned())).map_err(failed)?;
    let host = request.uri().host().unwrap_or_default().to_owned();
    let (url, refused) = (request.uri().clone(), |refusal| failed(format!("{host} returned {refusal}")));
    holds::check(&url).map_err(refused)?;
    let (head, body) = http.send_with_retries(request).await.map_err(failed)?.into_parts();
    if !head.status.is_success() {
        return Err(refused(holds::record(&url, Refusal::of(&head, &body))));
    }
    Ok(String::from_utf8_lossy(&body).trim().into())
}

fn failed(reason: impl ToString) -> Cause {
    Cause::Role(reason.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    const JSON: &str = r#"{"AccessKeyId": "id", "SecretAccessKey": "secret", "Token": "session"}"#;
    const XML: &str =
        "<AccessKeyId>id</AccessKeyId><SecretAccessKey>secret</SecretAccessKey><SessionToken>session</SessionToken>";

    /// Gets credentials from a mock, which expects each request to contain a text, and sends the given response.
    async fn check(names: &[&str], script: &[(&str, &str)]) {
        let (listener, file) =
            (TcpListener::bind("127.0.0.1:0").await.unwrap(), tempfile::NamedTempFile::new().unwrap());
        std::fs::write(&file, "jwt\n").unwrap();
        let (url, path) = (format!("http://{}", listener.local_addr().unwrap()), file.path().display().to_string());
        // These are always set, so that no request can go to a default endpoint.
        let names = names.iter().chain(&["AWS_EC2_METADATA_SERVICE_ENDPOINT", "AWS_ENDPOINT_URL_STS"]);
        let variables = names.map(|name| (name.to_string(), if name.ends_with("FILE") { &path } else { &url }.clone()));
        let role = Role { variables: variables.collect(), region: "test".into(), cached: Mutex::default() };
        let (credentials, ()) = tokio::join!(role.credentials(), async move {
            for (expected, body) in script {
                let (mut stream, mut request) = (listener.accept().await.unwrap().0, Vec::with_capacity(4096));
                while !String::from_utf8_lossy(&request).contains(expected) {
                    assert_ne!(stream.read_buf(&mut request).await.unwrap(), 0, "{expected}");
                }
                stream.write_all(format!("HTTP/1.0 200 OK\r\n\r\n{body}").as_bytes()).await.unwrap();
            }
        });
        assert_eq!(credentials.unwrap(), Credentials::new_with_token("id", "secret", "session"));
        assert!(role.credentials().await.is_ok(), "the credentials should be cached");
    }

    #[tokio::test]
    async fn credentials_come_from_the_pod_container_or_instance() {
        check(&["AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ROLE_ARN"], &[("&WebIdentityToken=jwt", XML)]).await;
        check(
            &["AWS_CONTAINER_CREDENTIALS_FULL_URI", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"],
            &[("authorization: jwt\r", JSON)],
        )
        .await;
        check(
            &[],
            &[("PUT /latest/api/token", "t1"), ("metadata-token: t1", "vpn"), ("security-credentials/vpn ", JSON)],
        )
        .await;
    }
}
