//! Certificates and address records through a real PowerDNS, with Pebble as the CA.

mod real_network;

use crate::acme::{wait_for_certificate, wait_for_warning};
use crate::certificates::{cert, machine, text};
use crate::support::powerdns::{PowerDns, TOKEN};
use crate::support::{Cluster, HTTP_PORT, Pebble, Polling, Settings, eventually, https_get};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(90);

#[tokio::test(flavor = "multi_thread")]
async fn one_command_gets_nodes_certificates() {
    let (mut cluster, dns) = (Cluster::start(3).await, PowerDns::start().await);
    let pebble = Pebble::with_resolver(dns.address).await;
    cluster.cli(1, &format!("settings set dns.challenge.resolvers {}", dns.address));
    let enable = |domain: &str, token: &str| {
        let (url, file) = (dns.url(), cluster.file("token", &format!("{token}\r\n")));
        format!(
            "dns https enable --force --domain {domain} --dns-provider powerdns --dns-credential server_url={url} \
             --dns-credential api_token=@{file}"
        )
    };
    cluster.refuses(2, &enable("net.example.com", "wrong-token"), "401");
    cluster.refuses(2, &enable("net.example.org", TOKEN), "net.example.org");
    assert_eq!(cluster.json(1, &["dns", "https", "status"])["enabled"], false);
    cluster.cli(2, &enable("net.example.com", TOKEN));
    for command in ["settings list -o json", "audit list -o json", "dns https status -o json"] {
        assert!(!cluster.cli(3, command).contains(TOKEN), "{command}");
    }

    cluster.kill_leader().await;
    let survivor = (1..=3).find(|id| cluster.is_running(*id)).unwrap();
    let web = machine(&pebble, &cluster, survivor, "web").await;
    let issued = cert(&web, cluster.dir(), "web.net.example.com");
    assert!(issued.status.success(), "{}", text(&issued));
    cluster.cli(survivor, "dns https disable --force");
    eventually("HTTPS is disabled", TIMEOUT, || web.status()["CertDomains"].is_null()).await;
}

async fn with_acme(size: u64, pebble: &Pebble, config: &str, url: &str) -> Cluster {
    let environment =
        [("SSL_CERT_FILE", pebble.https_certificate().display().to_string()), ("QUORUMSCALE_SERVER_URL", url.into())];
    let config = format!("acme_url: {}\n{config}", pebble.directory());
    let environment = environment.map(|(name, value)| (name.to_owned(), value)).into();
    Cluster::start_with(size, Settings { config, environment, ..Settings::default() }).await
}

#[tokio::test(flavor = "multi_thread")]
async fn private_server_gets_a_certificate_and_keeps_its_records() {
    const NAME: &str = "vpn.example.com";
    let mut dns = PowerDns::start().await;
    let pebble = Pebble::with_resolver(dns.address).await;
    let config = format!(
        "tls_letsencrypt_hostname: {NAME}\ntls_letsencrypt_challenge_type: DNS-01\n\
         dns:\n  base_domain: net.example.com\n  challenge:\n    resolvers: ['{}']\n    \
         provider: {{name: powerdns, server_url: '{}', api_token: {TOKEN}}}\n",
        dns.address,
        dns.url()
    );
    let mut cluster = with_acme(3, &pebble, &config, &format!("https://{NAME}:8080")).await;
    wait_for_certificate(&cluster, &[1, 2, 3], &pebble.root().await, &[]).await;
    eventually("the challenge is removed", TIMEOUT, || {
        dns.records(&format!("_acme-challenge.{NAME}"), "TXT").is_empty()
    })
    .await;

    cluster.cli(1, "settings set cluster.manage_dns_records true");
    let running = |cluster: &Cluster| {
        Vec::from_iter((1..=3).filter(|id| cluster.is_running(*id)).map(|id| cluster.address(id).to_string()))
    };
    eventually("all replicas are listed", TIMEOUT, || dns.records(NAME, "A") == running(&cluster)).await;
    let leader = cluster.leader(1).await;
    cluster.kill(leader);
    eventually("the dead leader is removed", TIMEOUT, || dns.records(NAME, "A") == running(&cluster)).await;

    // A restored copy has the same settings at another address.
    let copy = with_acme(1, &pebble, &config, &format!("https://{NAME}:8080")).await;
    copy.cli(1, "settings set cluster.manage_dns_records true");
    wait_for_warning(&copy, 1, "no replica of this cluster").await;
    assert_eq!(dns.records(NAME, "A"), running(&cluster));

    dns.process.kill();
    cluster.start_replica(leader);
    wait_for_warning(&cluster, leader, "cannot update the records").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn throttled_provider_is_left_alone_and_reported() {
    let requests = Arc::new(AtomicUsize::new(0));
    let counter = requests.clone();
    let throttle = async move || {
        counter.fetch_add(1, Ordering::Relaxed);
        let body = r#"{"detail": "Request was throttled. Expected available in 1800 seconds."}"#;
        (axum::http::StatusCode::TOO_MANY_REQUESTS, [("retry-after", "1800")], body)
    };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let config = format!(
        "dns:\n  base_domain: net.example.com\n  challenge:\n    \
         provider: {{name: desec, server_url: 'http://{}', api_token: {TOKEN}}}\n",
        listener.local_addr().unwrap()
    );
    tokio::spawn(axum::serve(listener, axum::Router::new().fallback(throttle)).into_future());
    let environment = vec![("QUORUMSCALE_SERVER_URL".into(), "http://vpn.example.com:8080".into())];
    let cluster = Cluster::start_with(1, Settings { config, environment, ..Settings::default() }).await;
    cluster.cli(1, "settings set cluster.manage_dns_records true");
    let warnings = wait_for_warning(&cluster, 1, "cannot update the records of vpn.example.com: wait until").await;
    assert!(warnings.contains("Request was throttled."), "{warnings}");

    let sent = requests.load(Ordering::Relaxed);
    cluster.refuses(1, "dns https enable --force", "wait until");
    tokio::time::sleep(Duration::from_secs(20)).await;
    assert_eq!(requests.load(Ordering::Relaxed), sent);
}

/// Returns the lifetime in days of the certificate that a server gets for its IP address.
pub async fn certify_address(config: &str) -> i64 {
    let pebble = Pebble::start(Duration::from_secs(90 * 86400)).await;
    let (mut cluster, root) = (
        Cluster::start_with(
            1,
            Settings {
                environment: vec![("SSL_CERT_FILE".into(), pebble.https_certificate().display().to_string())],
                ..Settings::default()
            },
        )
        .await,
        pebble.root().await,
    );
    let ip = cluster.address(1);
    cluster.stop(1).await;
    let acme = format!("tls_letsencrypt_hostname: {ip}\ntls_letsencrypt_listen: {ip}:{HTTP_PORT}\n{config}");
    cluster.reconfigure(
        1,
        "server_url: http:",
        &format!("{acme}\nacme_url: {}\nserver_url: https:", pebble.directory()),
    );
    cluster.start_replica(1);
    let polling = Polling::within(TIMEOUT);
    while let Err(error) = https_get((ip, 8080), &ip.to_string(), &root, "/health").await {
        assert!(polling.pause().await, "{error}");
    }
    let end: jiff::Timestamp =
        cluster.get(1, "/api/v1/cluster").unwrap()["certificate_end"].as_str().unwrap().parse().unwrap();
    end.duration_since(jiff::Timestamp::now()).as_hours() / 24 + 1
}
