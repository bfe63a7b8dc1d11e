use super::*;
use crate::tls::tests::{SelfSigned, self_signed};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

const LIMITS: RequestLimits = RequestLimits { time: Duration::from_secs(20), body: 100 };
const EMPTY: &str = "200 OK\r\ncontent-length: 0";

fn proxies(url: &str, exceptions: &str) -> Proxies {
    Proxies::read(|name| Some(if name == "NO_PROXY" { exceptions } else { url }.into()))
}

/// Returns a client, and the listener of its proxy.
async fn proxied(trust: TrustStore) -> (HttpClient, TcpListener) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let proxies = proxies(&format!("http://user:hunter2@{}", listener.local_addr().unwrap()), "");
    (HttpClient { proxies, ..HttpClient::with_roots(trust, LIMITS) }, listener)
}

/// Answers a request, and returns its head.
async fn answer(mut stream: impl Stream, response: &str) -> String {
    let mut head = String::new();
    while !head.ends_with("\r\n\r\n") {
        head.push(stream.read_u8().await.unwrap().into());
    }
    stream.write_all(format!("HTTP/1.1 {response}\r\n\r\n").as_bytes()).await.unwrap();
    stream.flush().await.unwrap();
    head
}

async fn answer_next(listener: &TcpListener, response: &str) -> String {
    answer(listener.accept().await.unwrap().0, response).await
}

#[tokio::test]
async fn probe_fails_if_the_proxy_does_not_reach_the_server() {
    for (is_https, status, expected) in
        [(false, "404 Not Found", true), (false, "502 Bad Gateway", false), (true, "403 Forbidden", false)]
    {
        let (client, proxy) = proxied(self_signed(vec![]).trust).await;
        let (responds, head) = tokio::join!(client.responds("hooks.test", 81, is_https), answer_next(&proxy, status));
        assert_eq!(responds, expected, "{status}");
        assert!(head.starts_with(if is_https { "CONNECT hooks.test:81 " } else { "OPTIONS http://hooks.test:81/ " }));
    }
}

#[tokio::test]
async fn requests_go_through_the_proxy() {
    const CREDENTIALS: &str = "proxy-authorization: Basic dXNlcjpodW50ZXIy";
    let SelfSigned { trust, acceptor, .. } = self_signed(vec![]);
    let (client, proxy) = proxied(trust).await;
    let (result, head) = tokio::join!(client.get("http://a:b%40@hooks.test/a?b"), answer_next(&proxy, EMPTY));
    result.unwrap();
    assert!(head.starts_with("GET http://hooks.test/a?b ") && head.contains(CREDENTIALS), "{head}");
    assert!(head.contains("\nauthorization: Basic YTpiQA=="), "{head}");

    let (result, (outer, inner)) = tokio::join!(client.get("https://hooks.test/a"), async {
        let mut stream = proxy.accept().await.unwrap().0;
        (answer(&mut stream, "200 OK").await, answer(acceptor.accept(stream).await.unwrap(), EMPTY).await)
    });
    result.unwrap();
    assert!(outer.starts_with("CONNECT hooks.test:443 ") && outer.contains(CREDENTIALS), "{outer}");
    assert!(inner.starts_with("GET /a ") && !inner.contains(CREDENTIALS), "{inner}");

    for status in ["407 Proxy Authentication Required", "403 Forbidden", "502 Bad Gateway"] {
        let (result, _) = tokio::join!(client.get("https://hooks.test/"), answer_next(&proxy, status));
        let error = result.unwrap_err().to_string();
        assert!(error.contains(status) && error.contains("HTTPS_PROXY") && !error.contains("hunter2"), "{error}");
    }
}

#[tokio::test]
async fn address_check_applies_behind_a_proxy() {
    let (client, proxy) = proxied(TrustStore::default()).await;
    let client = HttpClient { guard: Some(Outbound::default()), ..client };
    for host in ["0.0.0.0", "2130706433", "localhost"] {
        let result = client.get(&format!("http://{host}:{}/", proxy.local_addr().unwrap().port())).await;
        assert!(matches!(result, Err(RequestError::Restricted(_))), "{host}: {result:?}");
    }
    tokio::join!(client.get("http://192.0.2.1/"), answer_next(&proxy, EMPTY)).0.unwrap();
}

#[test]
fn exceptions_and_loopback_are_direct() {
    let is_proxied = |proxy: &str, exceptions: &str, host: &str| {
        proxies(proxy, exceptions).select(&format!("https://{host}/").parse().unwrap()).map(|proxy| proxy.is_some())
    };
    for (host, expected) in
        [("a.corp.test", false), ("acorp.test", true), ("10.1.1.1", false), ("192.0.2.1", true), ("[::1]", false)]
    {
        assert_eq!(is_proxied("proxy:3128", "corp.test, 10.0.0.0/8", host).unwrap(), expected, "{host}");
        assert!(!is_proxied("proxy:3128", "*", host).unwrap(), "{host}");
    }
    for proxy in ["socks4://proxy", "not a URL"] {
        assert_eq!(proxies(proxy, "").problems().count(), 2);
        assert!(matches!(is_proxied(proxy, "", "a.test"), Err(RequestError::InvalidProxy("HTTPS_PROXY"))));
    }
}

#[tokio::test]
async fn retry_after_is_a_bounded_delay_or_date() {
    let (client, server) = proxied(TrustStore::default()).await;
    for (value, seconds) in [("7", 7), ("86400", 3600), ("soon", 0), ("Mon, 01 Jan 2001 00:00:30 GMT", 30)] {
        let request = Request::get("http://hooks.test/").body(Full::default()).unwrap();
        let head = format!("429 Busy\r\ndate: Mon, 01 Jan 2001 00:00:00 GMT\r\nretry-after: {value}");
        let (response, _) = tokio::join!(client.stream(request, LIMITS.time), answer_next(&server, &head));
        assert_eq!(response.unwrap().refusal().await.retry_after.as_secs(), seconds, "{value}");
    }
}

#[tokio::test]
async fn refusals_have_the_reason_but_no_secret_of_the_request() {
    let (client, server) = proxied(TrustStore::default()).await;
    let url = Uri::from_static("http://id:pass%2Fword@hooks.test/in/my-private-hook?k=abc123");
    for (challenge, body, expected) in [
        ("Basic", "Cannot POST /in/my-private-hook", " (Cannot POST *)"),
        ("Basic", "my-private-hook abc123 pass/word aWQ6cGFzcy93b3Jk", " (* * * *)"),
        ("Basic", "the code 'one time' is not for the scope email", " (the code '*' is not for the scope email)"),
        ("Bearer realm=\"a\", error=\"insufficient_scope\"", "", " (error=\"insufficient_scope\")"),
        ("Basic", "<title>403 Forbidden</title>", ""),
    ] {
        let request = HttpRequest { url: &url, authorization: None, form: Some("code=one+time&scope=email") };
        let response =
            format!("403 No\r\nwww-authenticate: {challenge}\r\ncontent-length: {}\r\n\r\n{body}", body.len());
        let (response, _open) = tokio::join!(client.ask(request), async {
            let mut stream = server.accept().await.unwrap().0;
            answer(&mut stream, &response).await;
            stream
        });
        let expected = format!("403 Forbidden{}", expected.replace('*', crate::redact::REDACTED));
        assert_eq!(response.unwrap().refusal().to_string(), expected);
    }
}

#[tokio::test]
async fn get_sends_no_request_while_the_server_asks_to_wait() {
    let (client, server) = proxied(TrustStore::default()).await;
    let response = "503 Busy\r\nretry-after: 1800\r\ncontent-length: 6\r\n\r\nbackup";
    let (first, _) = tokio::join!(client.get("http://maps.test/held"), answer_next(&server, response));
    drop(server);
    for result in [first, client.get("http://maps.test/held").await] {
        let expected = "the server returned 503 Service Unavailable with Retry-After (backup)";
        assert_eq!(result.unwrap_err().to_string(), expected);
    }
}

#[tokio::test]
async fn hosted_tailnet_does_not_get_the_held_response_of_another_client() {
    let server = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/held", server.local_addr().unwrap());
    let own = Outbound::allowing_loopback();
    let hosted = own.public_only(Default::default()).client(LIMITS).without_proxy();
    let own = own.client(LIMITS).without_proxy();
    let response = "503 Busy\r\nretry-after: 1800\r\ncontent-length: 6\r\n\r\nbackup";
    let (first, _) = tokio::join!(own.get(&url), answer_next(&server, response));
    assert!(matches!(first, Err(RequestError::Status(_))), "{first:?}");
    let second = hosted.get(&url).await;
    assert!(matches!(second, Err(RequestError::Restricted(_))), "{second:?}");
}

#[tokio::test]
async fn all_proxy_may_name_a_socks_server() {
    let (client, proxy) = proxied(TrustStore::default()).await;
    let url = format!("socks5h://{}", proxy.local_addr().unwrap());
    let client = HttpClient { proxies: Proxies::read(|name| (name == "ALL_PROXY").then(|| url.clone())), ..client };
    let (result, head) = tokio::join!(client.get("http://hooks.test/a"), async {
        let (mut stream, mut request) = (proxy.accept().await.unwrap().0, [0; 17]);
        stream.read_exact(&mut [0; 3]).await.unwrap();
        stream.write_all(&[5, 0]).await.unwrap();
        stream.read_exact(&mut request).await.unwrap();
        assert_eq!(&request, b"\x05\x01\0\x03\x0ahooks.test\0\x50");
        stream.write_all(&[5, 0, 0, 1, 0, 0, 0, 0, 0, 0]).await.unwrap();
        answer(stream, EMPTY).await
    });
    result.unwrap();
    assert!(head.starts_with("GET /a "), "{head}");
}

#[tokio::test]
async fn a_ca_file_that_was_unreadable_is_loaded_for_the_next_connection() {
    let server = crate::tls::tests::self_signed(vec![]);
    let dir = tempfile::tempdir().unwrap();
    let (file, tls) = (dir.path().join("ca.pem"), ClientTls::default());
    let connects = async || {
        let connector = TlsConnector::from(tls.config(|| TrustStore::with_local(Some(file.clone().into()), None)));
        let (near, far) = tokio::io::duplex(1 << 16);
        tokio::try_join!(connector.connect("hooks.test".try_into().unwrap(), near), server.acceptor.accept(far)).is_ok()
    };

    assert!(!connects().await);
    std::fs::write(&file, &server.pem).unwrap();
    assert!(connects().await);
    std::fs::remove_file(&file).unwrap();
    assert!(connects().await, "a complete store is kept");
}

#[test]
fn exceptions_have_the_forms_of_go_and_curl() {
    for (exceptions, host, is_direct) in [
        ("example.com", "a.example.com", true),
        ("example.com", "notexample.com", false),
        ("*.example.com", "a.example.com", true),
        ("*.example.com", "example.com", false),
        (".Example.COM.", "A.example.com.", true),
        ("a.test b.test", "b.test", true),
        ("a.test,,", "b.test", false),
        ("a.test, *", "10.0.0.1", true),
        ("example.com:443", "example.com", true),
        ("example.com:8443", "example.com", false),
        ("10.0.0.0/8", "10.1.2.3", true),
        ("2.3", "10.1.2.3", false),
        ("10.1.2.3:9000", "10.1.2.3:9000", true),
        ("fd00::1", "[fd00:0::1]", true),
        ("[fd00::1]", "[fd00::1]", true),
        ("[fd00::1]:80", "[fd00::1]", false),
    ] {
        let proxy = proxies("proxy.test:3128", exceptions).select(&format!("https://{host}").parse().unwrap()).unwrap();
        assert_eq!(proxy.is_none(), is_direct, "{exceptions} for {host}");
    }
}
