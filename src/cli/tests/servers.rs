//! Tests for connecting by URL and failing over between servers.

use super::*;

const USERS: &str = r#"{"users":[]}"#;
const CREATED: &str = r#"{"user":{"id":"1","name":"alice"}}"#;

/// Returns a URL where nothing listens.
fn unused_url() -> String {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    format!("http://{}", listener.local_addr().unwrap())
}

#[test]
fn server_and_key_are_read_from_env() {
    let fake = Fake::responding(200, USERS);
    let by_env = call("users list -o json-line").env("HEADSCALE_CLI_ADDRESS", &fake.url);
    assert_eq!(by_env.env("HEADSCALE_CLI_API_KEY", "k").run(), prints("[]\n"));
    assert_eq!(call(&format!("users list -o json-line --server {} --api-key f", fake.url)).run(), prints("[]\n"));
    let keys: Vec<_> = fake.requests().into_iter().map(|received| received.authorization.unwrap()).collect();
    assert_eq!(keys, ["Bearer k", "Bearer f"]);
}

#[test]
fn server_url_requires_api_key() {
    let output = call("users list").env("HEADSCALE_CLI_ADDRESS", "http://127.0.0.1:8080").run();
    assert_eq!(output, fails("a server URL requires an API key: pass --api-key or set HEADSCALE_CLI_API_KEY"));
    let output = call("users list --server ftp://x --api-key k").run();
    assert!(output.code == 1 && output.err.contains("must start with http:// or https://"), "{}", output.err);
}

#[test]
fn invalid_key_prints_server_message() {
    let fake = Fake::responding(401, r#"{"title":"Unauthorized","status":401,"detail":"Unauthorized"}"#);
    let output = call(&format!("users list --server {} --api-key bogus", fake.url)).run();
    assert_eq!(output, fails("Unauthorized"));
}

#[test]
fn fails_over_on_connection_error() {
    let fake = Fake::responding(200, CREATED);
    let servers = format!("{},{}", unused_url(), fake.url);
    assert_eq!(call(&format!("users create alice --server {servers} --api-key k")).run(), prints("User created\n"));
    assert!(fake.only_request().idempotency_key.is_some());
}

#[test]
fn failover_reuses_idempotency_key() {
    for status in [502, 503, 504] {
        let (unhealthy, healthy) = (Fake::rejecting(status, "no leader"), Fake::responding(200, CREATED));
        let servers = format!("{},{}", unhealthy.url, healthy.url);
        assert_eq!(call(&format!("users create alice --server {servers} --api-key k")).run(), prints("User created\n"));
        let (first, second) = (unhealthy.only_request(), healthy.only_request());
        assert_eq!((first.line, first.body), (second.line, second.body));
        assert!(first.idempotency_key.is_some());
        assert_eq!(first.idempotency_key, second.idempotency_key);
    }
}

#[test]
fn fails_over_on_timeout() {
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let healthy = Fake::responding(200, CREATED);
    let servers = format!("http://{},{}", silent.local_addr().unwrap(), healthy.url);
    let output =
        call(&format!("users create alice --server {servers} --api-key k")).env("HEADSCALE_CLI_TIMEOUT", "3s").run();
    assert_eq!(output, prints("User created\n"));
}

#[test]
fn rejection_does_not_fail_over() {
    let (first, second) = (Fake::rejecting(409, "user already exists"), Fake::responding(200, CREATED));
    let servers = format!("{},{}", first.url, second.url);
    let output = call(&format!("users create alice --server {servers} --api-key k")).run();
    assert_eq!(output, fails("user already exists"));
    assert!(second.requests().is_empty());
}

#[test]
fn idempotency_key_is_unique_per_command() {
    let fake = Fake::responding(200, CREATED);
    for _ in 0..2 {
        call("users create alice").at(&fake);
    }
    let received = fake.requests();
    assert_ne!(received[0].idempotency_key, received[1].idempotency_key);
}

#[test]
fn servers_are_retried_until_timeout() {
    use std::sync::atomic::{AtomicUsize, Ordering};
    let count = AtomicUsize::new(0);
    let electing = Fake::new(move |_| match count.fetch_add(1, Ordering::Relaxed) {
        0 => (503, r#"{"detail":"no leader"}"#.into()),
        _ => (200, CREATED.into()),
    });
    let servers = format!("{},{}", unused_url(), electing.url);
    assert_eq!(call(&format!("users create alice --server {servers} --api-key k")).run(), prints("User created\n"));
    let received = electing.requests();
    assert_eq!(received.len(), 2);
    assert_eq!(received[0].idempotency_key, received[1].idempotency_key);
}

#[test]
fn error_lists_each_unreachable_server() {
    let (a, b) = (unused_url(), unused_url());
    let output = call(&format!("users list --server {a},{b} --api-key k")).env("HEADSCALE_CLI_TIMEOUT", "300ms").run();
    assert_eq!(output.code, 1);
    assert!(output.err.starts_with("Error: listing users: no server responded:\n  http://127"), "{}", output.err);
    for url in [&a, &b] {
        assert!(output.err.contains(&format!("\n  {url}: cannot connect to ")), "{}", output.err);
    }
    let alone = call(&format!("users list --server {a} --api-key k")).run();
    let start = format!("Error: listing users: cannot connect to {}: ", a.trim_start_matches("http://"));
    assert!(alone.code == 1 && alone.err.starts_with(&start), "{}", alone.err);
}

#[test]
fn headscale_grpc_port_is_explained() {
    // This loopback address is not used by any other program.
    let output = call("users list --server 127.0.83.12:50443 --api-key k").run();
    assert!(
        output.code == 1 && output.err.ends_with("use the server's URL instead, such as https://127.0.83.12\n"),
        "{}",
        output.err
    );
}

#[test]
fn leaderless_servers_report_their_errors() {
    let (a, b) = (Fake::rejecting(503, "no leader"), Fake::rejecting(503, "no leader"));
    let servers = format!("{},{}", a.url, b.url);
    let output =
        call(&format!("users list --server {servers} --api-key k")).env("HEADSCALE_CLI_TIMEOUT", "300ms").run();
    assert_eq!(output, fails("no leader"));
}

/// Starts a TLS server that has a self-signed certificate and serves a list of users. Returns its address and
/// certificate.
fn tls_server() -> (String, String) {
    let created = rcgen::generate_simple_self_signed(["127.0.0.1".to_string()]).unwrap();
    let pem = created.cert.pem();
    let key = rustls_pki_types::PrivateKeyDer::try_from(created.signing_key.serialize_der()).unwrap();
    let config = rustls::ServerConfig::builder_with_provider(quorumscale_util::tls::provider())
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![created.cert.der().clone()], key)
        .unwrap();
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let config = Arc::new(config);
    std::thread::spawn(move || {
        while let Ok((mut tcp, _)) = listener.accept() {
            let mut tls = rustls::ServerConnection::new(config.clone()).unwrap();
            let mut stream = rustls::Stream::new(&mut tls, &mut tcp);
            let mut head = [0; 4096];
            // A client that rejects the certificate closes the connection here.
            if std::io::Read::read(&mut stream, &mut head).is_ok() {
                let response = format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{USERS}", USERS.len());
                let _ = stream.write_all(response.as_bytes());
            }
        }
    });
    (address, pem)
}

#[test]
fn certificates_are_verified_by_default() {
    let (address, pem) = tls_server();
    // An address without a scheme means HTTPS.
    let line = format!("users list -o json-line --server {address} --api-key k");
    let output = call(&line).run();
    assert!(output.code == 1 && output.err.contains("TLS handshake with "), "{}", output.err);
    assert_eq!(call(&line).env("HEADSCALE_CLI_INSECURE", "true").run(), prints("[]\n"));
    let dir = tempfile::tempdir().unwrap();
    let roots = dir.path().join("roots.pem");
    std::fs::write(&roots, pem).unwrap();
    assert_eq!(call(&line).env("SSL_CERT_FILE", roots.display()).run(), prints("[]\n"));
}
