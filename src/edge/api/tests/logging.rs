//! The configuration log and the log stream in `/api/v2`. These tests run no sender, so no URL is contacted.

use super::v2::Client;
use super::*;

const LOG: &str = "/tailnet/-/logging/configuration";
const ALL_TIME: &str = "start=2000-01-01T00:00:00Z&end=2100-01-01T00:00:00Z";
const STREAM: &str = "/tailnet/-/logging/configuration/stream";
const STATUS: &str = "/tailnet/-/logging/configuration/stream/status";

/// Returns a request as Terraform's `tailscale_logstream_configuration` resource sends it.
fn collector() -> Value {
    json!({
        "destinationType": "splunk", "url": "https://Splunk.example.com:8088/services/collector/event?index=vpn",
        "user": "user", "token": "hunter2", "compressionFormat": "none", "gcsScopes": [],
    })
}

fn bucket() -> Value {
    json!({
        "destinationType": "s3", "url": "https://minio.example.com/", "user": "user", "uploadPeriodMinutes": 5,
        "compressionFormat": "zstd", "s3Bucket": "audit", "s3Region": "eu-west-1", "s3KeyPrefix": "vpn/",
        "s3AuthenticationType": "accesskey", "s3AccessKeyId": "id", "s3SecretAccessKey": "hunter2",
    })
}

async fn targets(client: &Client, query: &str) -> Vec<String> {
    let log = client.ok("GET", &format!("{LOG}?{query}"), Value::Null).await;
    log["logs"].as_array().unwrap().iter().map(|entry| entry["target"]["name"].as_str().unwrap().into()).collect()
}

#[tokio::test]
async fn log_is_filtered_and_ordered() {
    let client = Client::new().await;
    let names: Vec<_> = (0..150).map(|n| format!("user-{n}")).collect();
    for name in &names {
        client.world.user(name).await;
    }
    client.world.cluster.set_clock(Time::now() + Duration::from_secs(60));
    client.ok("PUT", STREAM, collector()).await;
    let log = client.ok("GET", &format!("{LOG}?{ALL_TIME}&actor=~api+KEY"), Value::Null).await;
    assert_eq!((&log["version"], &log["tailnet"]), (&json!("1.1"), &json!("example.com")));
    let last = log["logs"][0]["eventTime"].as_str().unwrap();

    let stream = "collector at Splunk.example.com:8088";
    assert_eq!(targets(&client, &format!("{ALL_TIME}&event=USER.CREATE&event=USER.DELETE")).await, names);
    assert_eq!(targets(&client, &format!("{ALL_TIME}&target=USER-149&target=splunk")).await, ["user-149", stream]);
    assert_eq!(targets(&client, &format!("{ALL_TIME}&actor=API+key+1")).await, [stream]);
    assert!(targets(&client, &format!("{ALL_TIME}&actor=API+key+1&event=USER.CREATE")).await.is_empty());
    assert_eq!(targets(&client, &format!("start={last}&end=2100-01-01T00:00:00Z")).await, [stream]);
    assert_eq!(targets(&client, &format!("start=2000-01-01T00:00:00Z&end={last}")).await.last().unwrap(), "user-149");
}

#[tokio::test]
async fn invalid_log_query_is_rejected() {
    let client = Client::new().await;
    for (query, problem) in [
        ("end=2100-01-01T00:00:00Z".into(), "start and end are required"),
        ("start=yesterday&end=2100-01-01T00:00:00Z".into(), "start: expected an RFC 3339"),
        ("start=2100-01-01T00:00:00Z&end=2000-01-01T00:00:00Z".into(), "not before start"),
        (format!("{ALL_TIME}&event=user.create"), "a name such as USER.CREATE"),
        (format!("{ALL_TIME}{}", "&actor=1".repeat(129)), "at most 128 values"),
    ] {
        let (status, text) = client.error("GET", &format!("{LOG}?{query}"), "").await;
        assert!(status == 422 && text.contains(problem), "{status} {text}");
    }
}

#[tokio::test]
async fn stream_reads_back_without_secret() {
    let client = Client::new().await;
    for mut request in [collector(), bucket()] {
        client.ok("PUT", STREAM, request.clone()).await;
        let fields = request.as_object_mut().unwrap();
        fields.retain(|name, _| !["token", "s3SecretAccessKey", "gcsScopes"].contains(&name.as_str()));
        fields.insert("logType".into(), "configuration".into());
        fields.entry("uploadPeriodMinutes").or_insert(0.into());
        assert_eq!(client.ok("GET", STREAM, Value::Null).await, request);
        let view = client.world.cluster.view();
        assert!(!view.rows().any(|row| String::from_utf8_lossy(&row.value.unwrap()).contains("hunter2")));
    }
    let status = client.ok("GET", STATUS, Value::Null).await;
    assert_eq!((&status["numEntriesPending"], &status["lastError"]), (&json!(2), &json!("")));
    client.ok("DELETE", STREAM, Value::Null).await;
    for (method, path) in [("GET", STREAM), ("GET", STATUS), ("DELETE", STREAM)] {
        assert_eq!(client.error(method, path, "").await.0, 404, "{method} {path}");
    }
}

#[tokio::test]
async fn retried_put_is_applied_once() {
    let client = Client::new().await;
    for _ in 0..2 {
        let response = client.call("PUT", STREAM, &[("idempotency-key", "k")], &collector().to_string()).await;
        assert_eq!(response.status, StatusCode::OK, "{}", response.text);
    }
    assert_eq!(client.world.cluster.view().pending_log_entries().count(), 1);
}

#[tokio::test]
async fn invalid_stream_is_rejected() {
    let client = Client::new().await;
    for (mut request, name, value, problem) in [
        (collector(), "destinationType", json!("datadog"), "\"datadog\" is not supported"),
        (collector(), "logType", json!("network"), "only the configuration log"),
        (collector(), "gcsCredentials", json!("hunter2"), "Google Cloud Storage is not supported"),
        (collector(), "url", json!(""), "url is required"),
        (collector(), "url", json!("https://x:hunter2@example.com"), "user name or password"),
        (collector(), "url", json!("https://example.com/?token=hunter2"), "must not contain the token"),
        (collector(), "url", json!("http://127.0.0.2/"), "outbound.allowed_networks"),
        (collector(), "token", json!(null), "token is required"),
        (collector(), "token", json!("hunter2\n"), "control characters"),
        (collector(), "token", json!("hunter2".repeat(600)), "the maximum is 4096"),
        (collector(), "user", json!("x:hunter2"), "colon"),
        (collector(), "s3SecretAccessKey", json!("hunter2"), "has no effect"),
        (collector(), "uploadPeriodMinutes", json!(1441), "between 0 and 1440"),
        (collector(), "compressionFormat", json!("lz4"), "none, gzip or zstd"),
        (bucket(), "s3AuthenticationType", json!("rolearn"), "role assumption is not supported"),
        (bucket(), "s3AuthenticationType", json!(""), "must be \"accesskey\""),
        (bucket(), "s3Bucket", json!("audit/vpn"), "invalid bucket name"),
        (bucket(), "s3KeyPrefix", json!("a/../b"), "invalid key prefix"),
        (bucket(), "s3Region", json!("example.com/"), "invalid region"),
        (bucket(), "url", json!("https://example.com/?hunter2"), "invalid S3 endpoint"),
        (bucket(), "url", json!("http://127.0.0.2/"), "outbound.allowed_networks"),
        (bucket(), "user", json!("alice"), "has no effect"),
    ] {
        request[name] = value;
        let response = client.call("PUT", STREAM, &[], &request.to_string()).await;
        let message = response.json()["message"].as_str().unwrap().to_owned();
        assert!(response.status == 400 && message.contains(problem), "{name}: {}", response.text);
        assert!(!response.text.contains("hunter2"), "{}", response.text);
    }
    assert!(client.world.cluster.view().log_stream().is_none());
    for (method, path) in [("PUT", "logging/network/stream"), ("GET", "logging/network"), ("POST", "aws-external-id")] {
        assert_eq!(client.error(method, &format!("/tailnet/-/{path}"), "{}").await.0, 501, "{path}");
    }
}

#[tokio::test]
async fn only_admins_change_the_stream() {
    let admin = Client::new().await;
    admin.ok("PUT", STREAM, collector()).await;
    for role in ["auditor", "network-admin"] {
        let key = admin.world.ok("POST", "/apikey", json!({"role": role})).await;
        let reader = admin.with(key["apiKey"].as_str().unwrap());
        for path in [STREAM, STATUS, &format!("{LOG}?{ALL_TIME}")] {
            reader.ok("GET", path, Value::Null).await;
        }
        for method in ["PUT", "DELETE"] {
            assert_eq!(reader.error(method, STREAM, &collector().to_string()).await.0, 403, "{role}");
        }
    }
}
