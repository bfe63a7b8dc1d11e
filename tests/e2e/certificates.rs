//! Nodes get certificates for their names from a CA that queries the replicas' name servers.

use crate::support::{Cluster, Fleet, Knot, Pebble, Process, Settings, TSIG_SECRET, Tailscaled, Up, eventually};
use futures::{StreamExt, stream};
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Output;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::UdpSocket;
use tokio::sync::watch;
use tokio_util::task::AbortOnDropHandle;

/// The name servers' port. Port 53 would require root.
const DNS_PORT: u16 = 8053;
/// The timeout after which the resolver queries the next name server.
const QUERY_TIMEOUT: Duration = Duration::from_secs(1);

/// Starts a cluster whose replicas are the name servers of `net.example.com`.
async fn cluster() -> Cluster {
    let config = format!(
        "dns:\n  base_domain: net.example.com\n  authoritative:\n    listen_addr: ADDRESS:{DNS_PORT}\n    \
         name_servers: [vpn.example.com]\n    resolvers: [\"ADDRESS:{DNS_PORT}\"]\n"
    );
    Cluster::start_with(3, Settings { config, ..Settings::default() }).await
}

/// The CA's resolver, which queries the name servers one after the other.
struct Resolver {
    address: SocketAddr,
    requested: watch::Receiver<bool>,
    open: watch::Sender<bool>,
    _task: AbortOnDropHandle<()>,
}

impl Resolver {
    /// Starts the resolver. Queries wait for [`Resolver::open`].
    async fn start(name_servers: [Ipv4Addr; 3]) -> Resolver {
        let [a, b]: [u8; 2] = rand::random();
        let socket = UdpSocket::bind((Ipv4Addr::new(127, a.max(1), b, 251), DNS_PORT)).await.expect("a free port");
        let (address, socket) = (socket.local_addr().expect("an address"), Arc::new(socket));
        let (notify, requested) = watch::channel(false);
        let (open, opened) = watch::channel(false);
        let task = tokio::spawn(async move {
            let mut buffer = [0; 4096];
            while let Ok((length, from)) = socket.recv_from(&mut buffer).await {
                notify.send_replace(true);
                let (query, socket, mut opened) = (buffer[..length].to_vec(), socket.clone(), opened.clone());
                tokio::spawn(async move {
                    opened.wait_for(|open| *open).await.ok();
                    for server in name_servers {
                        if let Some(response) = query_server(server, &query).await {
                            socket.send_to(&response, from).await.ok();
                            return;
                        }
                    }
                });
            }
        });
        Resolver { address, requested, open, _task: AbortOnDropHandle::new(task) }
    }

    /// Waits for the first query.
    async fn wait_for_request(&self) {
        assert!(
            self.requested.clone().wait_for(|requested| *requested).await.is_ok(),
            "the resolver stopped listening"
        );
    }

    fn open(&self) {
        self.open.send_replace(true);
    }
}

/// Queries a name server. Returns `None` on a timeout or SERVFAIL.
async fn query_server(server: Ipv4Addr, query: &[u8]) -> Option<Vec<u8>> {
    let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await.expect("a port");
    socket.connect((server, DNS_PORT)).await.ok()?;
    socket.send(query).await.ok()?;
    let mut buffer = [0; 4096];
    let length = tokio::time::timeout(QUERY_TIMEOUT, socket.recv(&mut buffer)).await.ok()?.ok()?;
    // After SERVFAIL, resolvers try the next server.
    (buffer[3] & 0x0f != 2).then(|| buffer[..length].to_vec())
}

pub fn text(output: &Output) -> String {
    format!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr))
}

/// Starts a node whose client orders certificates from this CA.
pub async fn machine(pebble: &Pebble, cluster: &Cluster, at: u64, name: &str) -> Tailscaled {
    let key = cluster.ok(at, &["preauthkeys", "create", "--tags", "tag:web"]);
    machine_with_key(pebble, cluster, at, name, &key).await
}

pub async fn machine_with_key(pebble: &Pebble, cluster: &Cluster, at: u64, name: &str, key: &str) -> Tailscaled {
    let (directory, trusted) = (pebble.directory(), pebble.https_certificate());
    let trusted = trusted.to_str().expect("a UTF-8 path");
    let environment = [("TS_DEBUG_ACME_DIRECTORY_URL", directory.as_str()), ("SSL_CERT_FILE", trusted)];
    let daemon = Tailscaled::start_with(&environment).await;
    let joined = daemon.up(&cluster.url(at), &[&format!("--hostname={name}"), &format!("--authkey={key}")]);
    joined.expect("the node joins");
    daemon
}

/// Runs `tailscale cert`, which writes its files to this directory.
pub fn cert(daemon: &Tailscaled, dir: &Path, name: &str) -> Output {
    let file = |kind: &str| format!("--{kind}-file={}", dir.join(format!("{kind}.pem")).display());
    let (client, socket) = daemon.client();
    let mut command = std::process::Command::new("timeout");
    command.arg("120").arg(client).arg("--socket").arg(socket).args(["cert", &file("cert"), &file("key"), name]);
    command.output().expect("tailscale runs")
}

#[tokio::test(flavor = "multi_thread")]
async fn node_certificate_survives_failover() {
    let mut cluster = cluster().await;
    let leader = cluster.leader(1).await;
    // The resolver queries the dead replica first.
    let others = [leader % 3 + 1, (leader + 1) % 3 + 1];
    let resolver = Resolver::start([leader, others[0], others[1]].map(|id| cluster.address(id))).await;
    let pebble = Pebble::with_resolver(resolver.address).await;
    let web = machine(&pebble, &cluster, leader, "web").await;
    let dir = tempfile::tempdir().expect("a directory");

    let refused = text(&cert(&web, dir.path(), "db.net.example.com"));
    assert!(refused.contains("must be one of [\"web.net.example.com\"]"), "{refused}");

    let web = Arc::new(web);
    let (client, path) = (web.clone(), dir.path().to_owned());
    let certified = tokio::task::spawn_blocking(move || cert(&client, &path, "web.net.example.com"));
    tokio::time::timeout(Duration::from_secs(60), resolver.wait_for_request()).await.expect("the CA sends a query");
    cluster.kill(leader);
    resolver.open();
    let output = certified.await.expect("the task does not panic");
    assert!(output.status.success(), "tailscale cert: {}", text(&output));
    assert!(std::fs::read_to_string(dir.path().join("cert.pem")).expect("a file").contains("BEGIN CERTIFICATE"));

    // Another node that trusts the CA opens a page on this one.
    let page = axum::Router::new().route("/", axum::routing::get(async || "hello by HTTPS"));
    let listener = tokio::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.expect("a port");
    let port = listener.local_addr().expect("an address").port().to_string();
    let _page = AbortOnDropHandle::new(tokio::spawn(async move { axum::serve(listener, page).await }));
    let served = web.tailscale(&["serve", "--bg", &port]);
    assert!(served.status.success(), "tailscale serve: {}", text(&served));
    assert!(text(&served).contains("https://web.net.example.com/"), "{}", text(&served));

    let roots = dir.path().join("roots.pem");
    std::fs::write(&roots, pebble.root().await).expect("a file");
    let fleet = Fleet::start(&[("SSL_CERT_FILE", roots.to_str().expect("a UTF-8 path"))]);
    let key = cluster.ok(others[0], &["preauthkeys", "create", "--tags", "tag:web"]);
    let laptop = fleet.up("laptop", Up::at(cluster.url(others[0])).key(&key)).await;
    laptop.running().await;
    let deadline = std::time::Instant::now() + Duration::from_secs(60);
    loop {
        match laptop.get("https://web.net.example.com/").await {
            Ok(body) => break assert_eq!(body, "hello by HTTPS"),
            Err(error) => assert!(std::time::Instant::now() < deadline, "failed to fetch the page: {error}"),
        }
    }

    // A wildcard certificate requires two TXT records at the same time.
    let policy = dir.path().join("policy.hujson");
    std::fs::write(&policy, POLICY).expect("a file");
    cluster.ok(others[1], &["policy", "set", "-f", policy.to_str().expect("a UTF-8 path")]);
    eventually("the node obtains a wildcard certificate", Duration::from_secs(60), || {
        cert(&web, dir.path(), "*.web.net.example.com").status.success()
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn hosted_tailnet_gets_certificates_for_its_own_domain() {
    let cluster = cluster().await;
    let resolver = Resolver::start([1, 2, 3].map(|id| cluster.address(id))).await;
    resolver.open();
    let pebble = Pebble::with_resolver(resolver.address).await;
    cluster.cli(1, "tailnets create lab --domain lab.example.org");
    let key = cluster.cli(1, "--tailnet lab preauthkeys create --tags tag:web");
    let (web, dir) = (machine_with_key(&pebble, &cluster, 2, "web", &key).await, tempfile::tempdir().unwrap());
    assert!(!cert(&web, dir.path(), "web.net.example.com").status.success());
    let output = cert(&web, dir.path(), "web.lab.example.org");
    assert!(output.status.success(), "tailscale cert: {}", text(&output));
}

const POLICY: &str = r#"{
  "tagOwners": {"tag:web": []},
  "acls": [{"action": "accept", "src": ["*"], "dst": ["*:*"]}],
  "nodeAttrs": [{"target": ["tag:web"], "attr": ["dns-subdomain-resolve"]}],
}"#;

#[tokio::test(flavor = "multi_thread")]
async fn challenge_command_publishes_records() {
    let pebble = Pebble::start(Duration::from_secs(24 * 3600)).await;
    let dir = tempfile::tempdir().expect("a directory");
    let program = dir.path().join("set-txt");
    let write = |script: &str| {
        std::fs::write(&program, format!("#!/bin/sh\n{script}\n")).expect("a script");
        std::fs::set_permissions(&program, std::fs::Permissions::from_mode(0o755)).expect("a program");
    };
    write("exit 3");
    let config = format!("dns:\n  base_domain: net.example.com\n  challenge_command: {}\n", program.display());
    let cluster = Cluster::start_with(1, Settings { config, ..Settings::default() }).await;
    let web = machine(&pebble, &cluster, 1, "web").await;
    let refused = text(&cert(&web, dir.path(), "web.net.example.com"));
    assert!(refused.contains("dns.challenge_command failed (exit status: 3)"), "{refused}");

    write(&format!(
        "name=$1; shift; for value; do curl -sf -d '{{\"host\": \"'$name'.\", \"value\": \"'$value'\"}}' http://{}:8055/set-txt \
         || exit 1; done",
        pebble.address
    ));
    let output = cert(&web, dir.path(), "web.net.example.com");
    assert!(output.status.success(), "tailscale cert: {}", text(&output));
}

#[tokio::test(flavor = "multi_thread")]
async fn serve_without_dns_suggests_http() {
    let cluster = Cluster::start(1).await;
    let key = cluster.ok(1, &["preauthkeys", "create", "--tags", "tag:web"]);
    let web = Tailscaled::start().await;
    web.up(&cluster.url(1), &["--hostname=web", &format!("--authkey={key}")]).expect("the node joins");
    for (arguments, expected) in [
        (["serve", "--bg", "3000"], "tailscale serve --http=80 TARGET"),
        (["funnel", "--bg", "3000"], "Funnel is not enabled"),
    ] {
        let output = web.tailscale(&arguments);
        assert!(output.status.success() && text(&output).contains(expected), "{arguments:?}: {}", text(&output));
    }
    let served = web.tailscale(&["serve", "--bg", "--http=80", "3000"]);
    assert!(served.status.success(), "{}", text(&served));
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_certificate_orders() {
    let cluster = cluster().await;

    cluster.set_policy(1, r#"{"acls": []}"#);
    // The CAs take long to generate their keys, so they start before the nodes, which are busy even while they wait.
    // Pebble hangs under many concurrent orders, so each node gets its own. It queries a different replica than the
    // node uses.
    let start_ca = |n: u64| Pebble::with_resolver((cluster.address((n + 1) % 3 + 1), DNS_PORT).into());
    let pebbles: Vec<_> = stream::iter(0..50).map(start_ca).buffered(4).collect().await;
    let mut machines = Vec::new();
    for (n, pebble) in (0..).zip(&pebbles) {
        machines.push(machine(pebble, &cluster, n % 3 + 1, &format!("web{n}")).await);
    }
    std::thread::scope(|scope| {
        for (n, daemon) in machines.iter().enumerate() {
            scope.spawn(move || {
                let dir = tempfile::tempdir().expect("a directory");
                let output = cert(daemon, dir.path(), &format!("web{n}.net.example.com"));
                assert!(output.status.success(), "web{n}: {}", text(&output));
            });
        }
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn rfc2136_publishes_records() {
    const WRONG: &str = "d3Jvbmc=";
    let config = format!(
        "dns:\n  base_domain: net.example.com\n  rfc2136:\n    server: ADDRESS:{DNS_PORT}\n    zone: example.com\n    \
         key_name: updates\n    secret: {WRONG}\n    propagation_delay: 0s\n"
    );
    let mut cluster = Cluster::start_with(1, Settings { config, ..Settings::default() }).await;
    let address = (cluster.address(1), DNS_PORT).into();
    let _knot = Knot::start(std::process::Command::new("env"), address, "").await;
    let pebble = Pebble::with_resolver(address).await;
    let web = machine(&pebble, &cluster, 1, "web").await;
    let refused = text(&cert(&web, cluster.dir(), "web.net.example.com"));
    assert!(refused.contains("check the zone, the key"), "{refused}");

    cluster.stop(1).await;
    cluster.reconfigure(1, WRONG, TSIG_SECRET);
    cluster.start_replica(1);
    cluster.healthy().await;
    let succeeds = || cert(&web, cluster.dir(), "web.net.example.com").status.success();
    eventually("the node obtains a certificate", Duration::from_secs(60), succeeds).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn name_server_listens_on_every_listed_address() {
    let ports = [DNS_PORT, DNS_PORT + 1];
    let listen_addrs = ports.map(|port| format!("ADDRESS:{port}"));
    let config = format!(
        "dns:\n  base_domain: net.example.com\n  authoritative:\n    listen_addr: {listen_addrs:?}\n    \
         name_servers: [vpn.example.com]\n    resolvers: [\"ADDRESS:{DNS_PORT}\"]\n"
    );
    let cluster = Cluster::start_with(1, Settings { config, ..Settings::default() }).await;
    for port in ports {
        for transport in ["+notcp", "+tcp"] {
            let mut kdig = std::process::Command::new("kdig");
            kdig.args([format!("@{}", cluster.address(1)), "-p".into(), port.to_string()]);
            let output = kdig.args([transport, "+short", "net.example.com", "NS"]).output().expect("kdig runs");
            assert_eq!(text(&output).trim(), "vpn.example.com.", "port {port}, {transport}");
        }
    }
}

/// Starts unbound as a caching resolver that sends queries for `net.example.com` to the replicas.
async fn unbound(cluster: &Cluster) -> (Process, SocketAddr) {
    let (ip, port) = (cluster.address(1), DNS_PORT + 1);
    let stubs: String = (1..=3).map(|id| format!("  stub-addr: {}@{DNS_PORT}\n", cluster.address(id))).collect();
    let config = format!(
        "server:\n  interface: {ip}@{port}\n  username: \"\"\n  chroot: \"\"\n  pidfile: \"\"\n  use-syslog: no\n  \
         do-not-query-localhost: no\n  module-config: iterator\n  local-zone: . refuse\n  \
         local-zone: net.example.com transparent\nstub-zone:\n  name: net.example.com\n{stubs}"
    );
    let path = cluster.dir().join("unbound.conf");
    std::fs::write(&path, config).expect("a file");
    let mut command = std::process::Command::new("/usr/sbin/unbound");
    let process = Process::start(command.args(["-d", "-c"]).arg(path), &cluster.dir().join("unbound.log"));
    eventually("unbound starts", Duration::from_secs(30), || process.output().contains("start of service")).await;
    (process, (ip, port).into())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: make check-all"]
async fn wildcard_certificates_with_caching_resolver() {
    let cluster = cluster().await;
    cluster.set_policy(1, POLICY);
    let (_unbound, resolver) = unbound(&cluster).await;
    let pebble = Pebble::with_resolver(resolver).await;
    let mut failures = Vec::new();
    for n in 0..6 {
        let web = machine(&pebble, &cluster, n % 3 + 1, &format!("web{n}")).await;
        let dir = tempfile::tempdir().expect("a directory");
        let output = cert(&web, dir.path(), &format!("*.web{n}.net.example.com"));
        failures.extend((!output.status.success()).then(|| text(&output)));
    }
    assert!(failures.is_empty(), "{} of 6 orders failed: {failures:#?}", failures.len());
}
