//! Stock clients host and use Tailscale Services.
//!
//! In userspace mode, a client dials an address that no peer has through the local network. These tests therefore
//! connect only after the client has a route.

use crate::support::{Cluster, Fleet, Pebble, Settings, Tailscaled, Tsnet, Up, eventually, eventually_some};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Write};
use std::net::Ipv4Addr;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};
use tokio_util::task::AbortOnDropHandle;

/// Covers a client's maximum backoff.
const TIMEOUT: Duration = Duration::from_secs(90);
const URL: &str = "http://web.net.example.com/";
const SUBNET: &str = "10.9.0.0/24";
const HOSTS: [&str; 2] = ["host-a", "host-b"];

/// Returns a policy that lets `user` use `svc:web`. Bob may always reach the hosts' own addresses.
fn policy(user: &str) -> String {
    let policy = json!({
        "tagOwners": {"tag:host": []},
        "autoApprovers": {"routes": {SUBNET: ["tag:host"]}},
        "grants": [
            {"src": [user], "dst": ["svc:web", SUBNET], "ip": ["80", "443"]},
            {"src": ["bob@"], "dst": ["tag:host"], "ip": ["80"]},
        ],
    });
    policy.to_string()
}

/// Starts a cluster with the users alice, bob and carol, and with `svc:web`, which alice may use.
async fn cluster(size: u64, config: &str) -> Cluster {
    let config = format!("dns:\n  base_domain: net.example.com\n{config}");
    let cluster = Cluster::start_with(size, Settings { config, ..Settings::default() }).await;
    for name in ["alice", "bob", "carol"] {
        cluster.create_user(1, name);
    }
    cluster.set_policy(1, &policy("alice@"));
    cluster.cli(1, "services create svc:web --ports tcp:80");
    cluster
}

fn service(cluster: &Cluster, at: u64) -> Value {
    cluster.json(at, &["services", "get", "svc:web"])
}

/// Returns the service's IPv4 and IPv6 addresses.
fn addresses(cluster: &Cluster) -> [String; 2] {
    serde_json::from_value(service(cluster, 1)["addresses"].clone()).expect("two addresses")
}

/// Waits until the service lists a host, in this state if one is given. Returns its node ID.
async fn listed_host(cluster: &Cluster, at: u64, name: &str, state: Option<&str>) -> String {
    let is_wanted = |host: &&Value| host["name"] == name && state.is_none_or(|state| host["state"] == state);
    let find = || Some(service(cluster, at)["hosts"].as_array()?.iter().find(is_wanted)?["nodeId"].as_str()?.into());
    eventually_some(&format!("{name} is listed with state {state:?}"), TIMEOUT, find).await
}

fn run(daemon: &Tailscaled, line: &str) {
    let output = daemon.tailscale(&line.split_whitespace().collect::<Vec<_>>());
    assert!(output.status.success(), "tailscale {line}: {output:?}");
}

/// A host of `svc:web`, whose page contains the host's name.
struct Host {
    name: &'static str,
    daemon: Tailscaled,
    /// The port of the page on the loopback address.
    port: u16,
    _page: AbortOnDropHandle<()>,
}

impl Host {
    /// Starts a host on a replica, and waits until it is approved and serving.
    async fn start(cluster: &Cluster, at: u64, name: &'static str) -> Host {
        Self::start_on(Tailscaled::start().await, cluster, at, name).await
    }

    async fn start_on(daemon: Tailscaled, cluster: &Cluster, at: u64, name: &'static str) -> Host {
        let page = axum::Router::new().route("/", axum::routing::get(async move || format!("{name}\n")));
        let listener = tokio::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.expect("a port");
        let port = listener.local_addr().expect("an address").port();
        let page = tokio::spawn(async move { axum::serve(listener, page).await.expect("the page is served") });
        let key = cluster.cli(at, "preauthkeys create --tags tag:host");
        daemon.join(&cluster.url(at), name, &key, &[&format!("--advertise-routes={SUBNET}")]);
        run(&daemon, &format!("serve --service=svc:web --tcp=80 tcp://127.0.0.1:{port}"));
        let id = listed_host(cluster, at, name, None).await;
        cluster.cli(at, &format!("services approve svc:web -i {id}"));
        listed_host(cluster, at, name, Some("serving")).await;
        Host { name, daemon, port, _page: AbortOnDropHandle::new(page) }
    }

    async fn start_both(cluster: &Cluster, at: [u64; 2]) -> [Host; 2] {
        [Host::start(cluster, at[0], HOSTS[0]).await, Host::start(cluster, at[1], HOSTS[1]).await]
    }
}

/// Starts a stock client for the user with this ID.
async fn client(cluster: &Cluster, at: u64, user: u64) -> Tailscaled {
    let daemon = Tailscaled::start().await;
    let key = cluster.cli(at, &format!("preauthkeys create --user {user}"));
    daemon.join(&cluster.url(at), &format!("laptop-{user}"), &key, &[]);
    daemon
}

/// Returns the name of the peer to which the client routes an address.
fn route(client: &Tailscaled, address: &str) -> Option<String> {
    let status: Value = serde_json::from_slice(&client.tailscale(&["status", "--json"]).stdout).ok()?;
    let has_address = |peer: &&Value| peer["AllowedIPs"].to_string().contains(&format!("\"{address}/"));
    Some(status["Peer"].as_object()?.values().find(has_address)?["HostName"].as_str()?.into())
}

/// Waits until the client gets the page at this address from the given host.
async fn reaches(client: &Tailscaled, address: &str, host: &str) {
    let description = format!("{host} responds at {address}");
    eventually(&description, TIMEOUT, || route(client, address).is_some() && client.fetch(address).contains(host))
        .await;
}

/// Waits until the client gets the page, and returns the position of the host that served it.
async fn serving_host(client: &Tailscaled, address: &str) -> usize {
    let find = || {
        let page = route(client, address).map(|_| client.fetch(address))?;
        HOSTS.iter().position(|host| page.contains(host))
    };
    eventually_some("the service responds", TIMEOUT, find).await
}

/// Returns the page of the service that has this URL and address, retrying while the tunnel is being established.
async fn page(node: &Tsnet<'_>, url: &str, address: &str) -> String {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let get = async {
            // The ping fails if no peer has the address.
            node.ping(address.parse().expect("an address"), "disco").await?;
            node.get(url).await
        };
        match get.await {
            Ok(page) => return page.trim().into(),
            Err(error) => assert!(Instant::now() < deadline, "{} failed to fetch {url}: {error}", node.name()),
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

/// Returns how long after `since` the client first routed each address to this host.
async fn times_to_move<const N: usize>(
    client: &Tailscaled,
    addresses: [&str; N],
    host: &str,
    since: Instant,
) -> [Duration; N] {
    let mut times = [None; N];
    while times.contains(&None) {
        assert!(since.elapsed() < TIMEOUT, "not all of {addresses:?} moved to {host}: {times:?}");
        for (time, address) in times.iter_mut().zip(addresses).filter(|(time, _)| time.is_none()) {
            *time = route(client, address).filter(|peer| peer == host).map(|_| since.elapsed());
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    times.map(Option::unwrap_or_default)
}

/// A TCP connection through the tailnet that stays open between requests.
struct Connection(Child);

impl Connection {
    fn open(client: &Tailscaled, address: &str) -> Connection {
        let (program, socket) = client.client();
        let mut nc = Command::new("timeout");
        nc.arg("300").arg(program).arg("--socket").arg(socket).args(["nc", address, "80"]);
        Connection(nc.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("tailscale runs"))
    }

    /// Requests the page, and returns `None` if the connection is closed.
    fn get(&mut self) -> Option<String> {
        self.0.stdin.as_mut()?.write_all(b"GET / HTTP/1.1\r\nHost: web\r\n\r\n").ok()?;
        BufReader::new(self.0.stdout.as_mut()?).lines().map_while(Result::ok).find(|line| line.starts_with("host-"))
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        // `wait` closes the input, which makes `tailscale nc` exit.
        let _ = self.0.wait();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_granted_clients_reach_a_service() {
    let cluster = cluster(1, "").await;
    let [ipv4, ipv6] = addresses(&cluster);
    // These streams are open before the service has a host.
    let (alice, bob) = (client(&cluster, 1, 1).await, client(&cluster, 1, 2).await);
    let host = Host::start(&cluster, 1, HOSTS[0]).await;
    for address in [&ipv4, &ipv6] {
        reaches(&alice, address, host.name).await;
    }
    eventually("the name resolves", TIMEOUT, || alice.fetch("web.net.example.com").contains(host.name)).await;
    alice.prints(&["service", "list"], &ipv4).await;
    bob.prints(&["status"], host.name).await;
    bob.omits(&["service", "list"], &ipv4).await;
    assert_eq!(route(&bob, &ipv4), None, "bob sees the host, but may not use the service");

    let loses_service = async || {
        eventually("the route is withdrawn", TIMEOUT, || route(&alice, &ipv4).is_none()).await;
    };
    cluster.set_policy(1, &policy("carol@"));
    loses_service().await;
    cluster.set_policy(1, &policy("alice@"));
    reaches(&alice, &ipv4, host.name).await;
    let id = listed_host(&cluster, 1, host.name, None).await;
    cluster.cli(1, &format!("services reject svc:web -i {id}"));
    loses_service().await;
    host.daemon.omits(&["status", "--json", "--peers=false"], "service-host").await;
    cluster.cli(1, &format!("services approve svc:web -i {id}"));
    reaches(&alice, &ipv4, host.name).await;
    cluster.cli(1, "services delete svc:web --force");
    loses_service().await;
    alice.omits(&["service", "list"], &ipv4).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn drain_and_failure_move_clients() {
    let cluster = cluster(3, "offline_grace: 2s\n").await;
    let [address, _] = addresses(&cluster);
    let [a, b] = Host::start_both(&cluster, [1, 2]).await;
    let laptop = client(&cluster, 3, 1).await;
    let (first, second) = if serving_host(&laptop, &address).await == 0 { (a, b) } else { (b, a) };

    run(&first.daemon, "serve drain svc:web");
    reaches(&laptop, &address, second.name).await;
    let mut connection = Connection::open(&laptop, &address);
    assert_eq!(connection.get().as_deref(), Some(second.name));
    run(&first.daemon, "serve advertise svc:web");
    listed_host(&cluster, 3, first.name, Some("serving")).await;
    // The client receives changes in order, so it has any new route once it has its new name.
    cluster.cli(3, "nodes rename --identifier 3 renamed");
    laptop.prints(&["status"], "renamed").await;
    assert_eq!(route(&laptop, &address).as_deref(), Some(second.name), "a host that returns takes no clients");
    assert_eq!(connection.get().as_deref(), Some(second.name));
    drop(connection);

    drop(second);
    reaches(&laptop, &address, first.name).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn hosts_get_certificates_for_https() {
    let config = "  authoritative:\n    listen_addr: ADDRESS:8053\n    name_servers: [vpn.example.com]\n    \
                  resolvers: [\"ADDRESS:8053\"]\n";
    let cluster = cluster(1, config).await;
    let pebble = Pebble::with_resolver((cluster.address(1), 8053).into()).await;
    let (directory, trusted) = (pebble.directory(), pebble.https_certificate().display().to_string());
    let environment = [("TS_DEBUG_ACME_DIRECTORY_URL", directory.as_str()), ("SSL_CERT_FILE", &trusted)];
    let fleet = Fleet::start(&[("SSL_CERT_FILE", &cluster.file("roots.pem", &pebble.root().await))]);
    let key = cluster.cli(1, "preauthkeys create --user 1");
    let laptop = fleet.up("laptop", Up::at(cluster.url(1)).key(&key)).await;
    laptop.running().await;

    let [address, _] = addresses(&cluster);
    let mut hosts = Vec::new();
    for name in HOSTS {
        let host = Host::start_on(Tailscaled::start_with(&environment).await, &cluster, 1, name).await;
        run(&host.daemon, &format!("serve --service=svc:web --https=443 http://127.0.0.1:{}", host.port));
        hosts.push(host);
    }
    // The client came online before the second host.
    let fetch = async || page(&laptop, "https://web.net.example.com/", &address).await;
    assert_eq!(fetch().await, HOSTS[0]);
    run(&hosts[0].daemon, "serve drain svc:web");
    let deadline = Instant::now() + TIMEOUT;
    while fetch().await != HOSTS[1] {
        assert!(Instant::now() < deadline, "the client did not move to the second host");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: make check-all"]
async fn clients_are_spread_and_keep_their_hosts() {
    let mut cluster = cluster(3, "").await;
    let hosts = Host::start_both(&cluster, [1, 2]).await;
    let key = cluster.cli(1, "preauthkeys create --user 1 --reusable");
    let (fleet, [address, _]) = (Fleet::start(&[]), addresses(&cluster));
    let mut clients = Vec::new();
    for n in 0..16 {
        clients.push(fleet.up(&format!("client-{n}"), Up::at(cluster.url(n % 3 + 1)).key(&key)).await);
    }
    let pages = async || {
        let mut pages = Vec::new();
        for client in &clients {
            client.running().await;
            pages.push(page(client, URL, &address).await);
        }
        pages
    };
    let spread = pages().await;
    assert_eq!(BTreeSet::from_iter(&spread).len(), 2, "{spread:?}");

    // Clients and hosts move to other replicas.
    for id in 1..=3 {
        cluster.stop(id).await;
        cluster.start_replica(id);
        cluster.healthy().await;
        assert_eq!(pages().await, spread, "after restarting replica {id}");
    }

    let settles_on = async |expected: &[String]| {
        let deadline = Instant::now() + TIMEOUT;
        while pages().await != expected {
            assert!(Instant::now() < deadline, "the clients did not move to {expected:?}");
        }
    };
    let all_on_second = vec![HOSTS[1].to_owned(); clients.len()];
    run(&hosts[0].daemon, "serve drain svc:web");
    settles_on(&all_on_second).await;
    run(&hosts[0].daemon, "serve advertise svc:web");
    listed_host(&cluster, 1, HOSTS[0], Some("serving")).await;
    assert_eq!(pages().await, all_on_second);
    cluster.cli(2, "services rebalance svc:web");
    settles_on(&spread).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: make check-all"]
async fn drain_moves_clients_like_a_withdrawn_route() {
    let cluster = cluster(3, "").await;
    let [address, _] = addresses(&cluster);
    let hosts = Host::start_both(&cluster, [1, 2]).await;
    let laptop = client(&cluster, 3, 1).await;
    let first = serving_host(&laptop, &address).await;
    let (subnet, withdraw) = (SUBNET.trim_end_matches("/24"), "set --advertise-routes=");
    run(&hosts[(first + 1) % 2].daemon, withdraw);
    times_to_move(&laptop, [subnet], hosts[first].name, Instant::now()).await;
    let (mut times, mut route_times) = (Vec::new(), Vec::new());
    for round in first..first + 7 {
        let (old, new) = (&hosts[round % 2], &hosts[(round + 1) % 2]);
        run(&new.daemon, &format!("set --advertise-routes={SUBNET}"));
        let started = Instant::now();
        run(&old.daemon, withdraw);
        route_times.extend(times_to_move(&laptop, [subnet], new.name, started).await);
        let started = Instant::now();
        run(&old.daemon, "serve drain svc:web");
        times.extend(times_to_move(&laptop, [&address], new.name, started).await);
        reaches(&laptop, &address, new.name).await;
        run(&old.daemon, "serve advertise svc:web");
        listed_host(&cluster, 3, old.name, Some("serving")).await;
    }
    times.sort();
    route_times.sort();
    println!("drain: {times:.2?}, route: {route_times:.2?}");
    // A drain also takes a request to the host and a second write.
    assert!(times[times.len() / 2] < 5 * route_times[times.len() / 2], "{times:?}, {route_times:?}");
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Failure {
    Killed,
    KilledWithLeader,
    Hung,
}

/// Fails a node that is both the client's host and the primary router of a subnet, and compares the two failovers.
async fn fails_over_like_a_router(failure: Failure) {
    let mut cluster = cluster(3, "").await;
    let [address, _] = addresses(&cluster);
    let old = Host::start(&cluster, cluster.leader(1).await, HOSTS[0]).await;
    let laptop = client(&cluster, 2, 1).await;
    let new = Host::start(&cluster, 3, HOSTS[1]).await;
    let routes = [address.as_str(), SUBNET.trim_end_matches("/24")];
    times_to_move(&laptop, routes, old.name, Instant::now()).await;
    reaches(&laptop, &address, old.name).await;
    let leader = cluster.leader(1).await;
    if failure == Failure::Hung {
        // A node counts as unresponsive only if it has answered a probe before. In 0.3.0, probes are 10 s apart.
        tokio::time::sleep(Duration::from_secs(25)).await;
    }

    let started = Instant::now();
    match failure {
        Failure::Hung => old.daemon.freeze(),
        Failure::Killed => drop(old),
        Failure::KilledWithLeader => {
            cluster.kill(leader);
            drop(old);
        }
    }
    let [service, subnet] = times_to_move(&laptop, routes, new.name, started).await;
    println!("{failure:?}: the service moved after {service:.2?}, and the subnet after {subnet:.2?}");
    assert!(service < subnet + Duration::from_secs(2), "service: {service:?}, subnet: {subnet:?}");
    reaches(&laptop, &address, new.name).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: make check-all"]
async fn dead_host_is_replaced_like_a_router() {
    fails_over_like_a_router(Failure::Killed).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: make check-all"]
async fn dead_host_is_replaced_when_the_leader_dies_too() {
    fails_over_like_a_router(Failure::KilledWithLeader).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: make check-all"]
async fn hung_host_is_replaced_like_a_router() {
    fails_over_like_a_router(Failure::Hung).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: make check-all"]
async fn restarted_clients_and_hosts_resume() {
    let cluster = cluster(3, "").await;
    let [address, _] = addresses(&cluster);
    // The client is online before the second host, so only stickiness keeps it on the first.
    let mut first = Host::start(&cluster, 1, HOSTS[0]).await;
    let mut laptop = client(&cluster, 3, 1).await;
    let _second = Host::start(&cluster, 2, HOSTS[1]).await;
    reaches(&laptop, &address, first.name).await;

    laptop.restart().await;
    eventually("the client reconnects", TIMEOUT, || laptop.is_connected()).await;
    assert_eq!(serving_host(&laptop, &address).await, 0, "the client keeps its host");
    first.daemon.restart().await;
    eventually("the host reconnects", TIMEOUT, || first.daemon.is_connected()).await;
    listed_host(&cluster, 1, first.name, Some("serving")).await;
    assert_eq!(serving_host(&laptop, &address).await, 0, "a quick restart moves no clients");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: make check-all"]
async fn service_keeps_working_without_quorum() {
    let mut cluster = cluster(3, "").await;
    let [address, _] = addresses(&cluster);
    let hosts = Host::start_both(&cluster, [1, 2]).await;
    let laptop = client(&cluster, 3, 1).await;
    let first = serving_host(&laptop, &address).await;

    cluster.kill(1);
    cluster.kill(2);
    eventually("the client loses its stream", TIMEOUT, || !laptop.is_connected()).await;
    reaches(&laptop, &address, HOSTS[first]).await;
    // The cluster can't record the drain yet, and the host keeps serving.
    run(&hosts[first].daemon, "serve drain svc:web");
    reaches(&laptop, &address, HOSTS[first]).await;

    cluster.start_replica(1);
    cluster.start_replica(2);
    cluster.healthy().await;
    reaches(&laptop, &address, HOSTS[1 - first]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: make check-all"]
async fn restore_keeps_services_and_approvals() {
    let mut cluster = cluster(1, "").await;
    let before = addresses(&cluster);
    let hosts = Host::start_both(&cluster, [1, 1]).await;
    let laptop = client(&cluster, 1, 1).await;
    let first = serving_host(&laptop, &before[0]).await;
    let backup = cluster.dir().join("backup").display().to_string();
    let passphrase = cluster.file("passphrase", "correct horse battery\n");
    cluster.cli(1, &format!("cluster snapshot save {backup} --passphrase-file {passphrase}"));
    // The backup has neither of these changes. The restored cluster has to ask the host again.
    run(&hosts[first].daemon, "serve drain svc:web");
    cluster.cli(1, "services delete svc:web --force");
    eventually("the route is withdrawn", TIMEOUT, || route(&laptop, &before[0]).is_none()).await;

    cluster.kill(1);
    std::fs::remove_dir_all(cluster.replica_dir(1).join("data")).expect("the data can be removed");
    cluster.cli(1, &format!("cluster snapshot restore {backup} --production --passphrase-file {passphrase} --force"));
    cluster.start_replica(1);
    cluster.healthy().await;
    assert_eq!(addresses(&cluster), before);
    listed_host(&cluster, 1, HOSTS[first], Some("draining")).await;
    reaches(&laptop, &before[0], HOSTS[1 - first]).await;
}
