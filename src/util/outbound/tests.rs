//! Only the last two tests open connections, and only to their own listeners. The others call functions that do no I/O.

use super::*;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

fn allowing(networks: &[&str]) -> Outbound {
    Outbound::new(networks.iter().map(|network| network.parse().unwrap()).collect::<Vec<IpNet>>().into())
}

fn is_allowed(outbound: &Outbound, address: &str) -> bool {
    outbound.check_address(address.parse().unwrap()).is_ok()
}

#[test]
fn restricts_local_addresses_in_every_form() {
    let restricted = "127.0.0.1 127.255.0.9 ::1 0.0.0.0 0.1.2.3 :: 169.254.0.7 fe80::1 febf::1 ::ffff:127.0.0.1 \
                      ::ffff:169.254.0.7 ::ffff:0.0.0.0 ::127.0.0.1 64:ff9b::169.254.0.7";
    for address in restricted.split(' ') {
        assert!(!is_allowed(&Outbound::default(), address), "{address}");
    }
    assert!(METADATA_SERVICES.into_iter().all(|address| restriction(address).is_some()));
    for address in "192.0.2.1 10.0.0.1 100.64.0.1 2001:db8::1 fd7a::1 ::ffff:10.0.0.1 64:ff9b::192.0.2.1".split(' ') {
        assert!(is_allowed(&Outbound::default(), address), "{address}");
    }
}

#[test]
fn setting_allows_only_its_networks() {
    let outbound = allowing(&["127.0.0.1/32"]);
    assert!(is_allowed(&outbound, "127.0.0.1") && is_allowed(&outbound, "::ffff:127.0.0.1"));
    for address in ["127.0.0.2", "::1", "169.254.0.7", "0.0.0.0"] {
        assert!(!is_allowed(&outbound, address), "{address}");
    }
}

#[test]
fn restricted_dns_results_are_removed() {
    let [public, local]: [SocketAddr; 2] = ["192.0.2.1:443", "127.0.0.1:443"].map(|text| text.parse().unwrap());
    assert_eq!(Outbound::default().permitted([local, public].into_iter()), Ok(vec![public]));
    let error = Outbound::default().permitted([local].into_iter()).unwrap_err().to_string();
    assert!(error.starts_with("127.0.0.1 is a loopback address") && error.contains("outbound.allowed_networks"));
}

#[test]
fn validates_urls() {
    let check = |url: &str| Outbound::default().check_url(url);
    for url in ["https://hooks.example.com/a?b=c", "http://10.0.0.1:8080", "https://[2001:db8::1]/"] {
        assert!(check(url).is_ok(), "{url}");
    }
    let long = format!("https://example.com/{}", "a".repeat(MAX_URL_LENGTH));
    for (url, error) in [
        ("", UrlError::Malformed),
        ("https://exa mple.com", UrlError::Malformed),
        ("example.com", UrlError::UnsupportedScheme),
        ("ftp://example.com", UrlError::UnsupportedScheme),
        ("https://ann:secret@example.com", UrlError::Credentials),
        ("https://example.com/#top", UrlError::Fragment),
        ("https://example.com:0", UrlError::InvalidPort),
        (&long, UrlError::TooLong(long.len())),
    ] {
        assert_eq!(check(url), Err(error), "{url}");
    }
    assert!(check("https://example.com:65536").is_err());
    for url in ["http://127.0.0.1/", "http://LocalHost.:80", "http://[::ffff:169.254.0.7]/", "http://[::]:80"] {
        assert!(matches!(check(url), Err(UrlError::Restricted(_))), "{url}");
    }
    assert!(Outbound::allowing_loopback().check_url("http://localhost:8080").is_ok());
}

#[tokio::test]
async fn client_checks_the_current_setting() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    let (setting, allowed) = tokio::sync::watch::channel(Vec::<IpNet>::new());
    let limits = RequestLimits { time: Duration::from_secs(30), body: 16 };
    let client = Outbound::new(Live::derived(&allowed, Vec::clone)).client(limits);
    assert!(matches!(client.get(&url).await, Err(RequestError::Restricted(_))));

    setting.send_replace(vec!["127.0.0.1/32".parse().unwrap()]);
    // The listener serves only its first connection, so this fails if the refused request connected.
    let serve = async {
        let (mut stream, _) = listener.accept().await.unwrap();
        assert!(stream.read(&mut [0; 1024]).await.unwrap() > 0);
        stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok").await.unwrap();
        stream
    };
    let (response, _stream) = tokio::join!(client.get(&url), serve);
    assert_eq!(response.unwrap(), "ok");
}

#[test]
fn operators_reach_local_services_but_no_metadata() {
    let check = |address: IpAddr| Outbound::for_operators().check_address(address);
    assert!(METADATA_SERVICES.into_iter().all(|address| check(address).is_err()));
    for address in ["127.0.0.1", "169.254.1.2", "10.0.0.1"] {
        assert_eq!(check(address.parse().unwrap()), Ok(()));
    }
}

#[tokio::test]
async fn hosted_tailnet_holds_a_bounded_number_of_sockets() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    let guard = Outbound::default().public_only(vec!["127.0.0.1/32".parse().unwrap()].into());
    for _ in 0..HOSTED_CONNECTIONS + 10 {
        let limits = RequestLimits { time: Duration::from_secs(60), body: 1 };
        let (client, url) = (guard.client(limits).without_proxy(), url.clone());
        tokio::spawn(async move { client.get(&url).await.is_ok() });
    }
    let mut open = Vec::new();
    while open.len() < HOSTED_CONNECTIONS {
        open.push(listener.accept().await.unwrap());
    }
    assert!(tokio::time::timeout(Duration::from_millis(200), listener.accept()).await.is_err());
    open.pop();
    listener.accept().await.unwrap();
}
