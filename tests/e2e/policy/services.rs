//! The policy's rules for services, as stock clients enforce them and as the CLI explains them.

use crate::support::{Cluster, Tailscaled, eventually};
use axum::Router;
use axum::routing::get;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(60);
const CAPABILITY: &str = "example.com/cap/edit";

const POLICY: &str = r#"{
  "tagOwners": {"tag:host": [], "tag:app": []},
  "grants": [{"src": ["alice@"], "dst": ["tag:app"], "ip": ["tcp:80"], "app": {"example.com/cap/edit": [{}]}}],
  "autoApprovers": {"services": {"tag:app": ["tag:host"]}},
}"#;

#[tokio::test(flavor = "multi_thread")]
async fn service_grant_excludes_the_host() {
    let cluster = Cluster::start(1).await;
    cluster.create_user(1, "alice");
    cluster.set_policy(1, POLICY);
    cluster.cli(1, "services create web --ports tcp:80 --tags tag:app --ipv4 100.64.9.1");
    let (laptop, host) = (Tailscaled::start().await, Tailscaled::start().await);
    laptop.join(&cluster.url(1), "laptop", &cluster.cli(1, "preauthkeys create --user alice"), &[]);
    host.join(&cluster.url(1), "host", &cluster.cli(1, "preauthkeys create --tags tag:host"), &[]);
    let nodes = cluster.nodes(1);
    let [laptop_ip, host_ip] = [0, 1].map(|node| nodes[node]["ipAddresses"][0].as_str().expect("an address"));

    // The host serves the same page on its own address and on the service's.
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let backend = format!("tcp://{}", listener.local_addr().expect("an address"));
    tokio::spawn(axum::serve(listener, Router::new().route("/", get(async || "welcome"))).into_future());
    for flag in ["--bg", "--service=svc:web"] {
        let output = host.tailscale(&["serve", flag, "--tcp=80", &backend]);
        assert!(output.status.success(), "{output:?}");
    }
    // A client dials an address outside the tailnet unless a peer has it, so fetch only after the route has arrived.
    laptop.prints(&["status", "--json"], "100.64.9.1/32").await;
    laptop.prints(&["ping", "--c=1", "--until-direct=false", "100.64.9.1"], "pong from").await;
    eventually("the laptop reaches the service", TIMEOUT, || laptop.fetch("100.64.9.1").contains("welcome")).await;
    assert_eq!(laptop.fetch(host_ip), "");
    let whois = format!("whois?addr={laptop_ip}");
    host.prints(&["debug", "localapi", &format!("{whois}&svc_name=svc:web")], CAPABILITY).await;
    host.omits(&["debug", "localapi", &whois], CAPABILITY).await;

    let access = cluster.cli(1, "policy explain laptop svc:web:80");
    assert!(access.starts_with("ALLOWED:") && access.contains("destination matches: tag:app"), "{access}");
    assert!(cluster.cli(1, "policy explain laptop host:80").starts_with("DENIED:"));
    let service = cluster.cli(1, "policy explain service svc:web host");
    assert!(service.contains("tag:host (line 4") && service.contains("current nodes: laptop"), "{service}");
    assert!(!service.contains("Note:"), "{service}");

    cluster.set_policy(1, &POLICY.replace(r#""dst": ["tag:app"]"#, r#""dst": ["tag:host"]"#));
    eventually("the laptop reaches the host", TIMEOUT, || laptop.fetch(host_ip).contains("welcome")).await;
    laptop.omits(&["status", "--json"], "100.64.9.1").await;
}
