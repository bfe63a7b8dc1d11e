//! A dead host or a sick replica never strands a client, and the status says so if it does. `make chaos ONLY=lasting`
//! measures the same faults over five minutes.

mod plain_http;

use crate::support::deployment::{Access, Deployment, NAME, URL};
use crate::support::lan::{TIMEOUT, address_of, host_of};
use crate::support::{Cluster, Replica, Settings, Tailscaled, eventually};
use std::io::Write;
use std::os::unix::net::UnixDatagram;
use std::process::Stdio;
use std::time::Duration;

/// Starts a client whose requests take turns among the replicas, as behind a load balancer.
async fn balanced_client(cluster: &Cluster, name: &str) -> Tailscaled {
    let listener = tokio::net::TcpListener::bind((cluster.address_of(50), 0)).await.unwrap();
    let (url, replicas) =
        (format!("http://{}", listener.local_addr().unwrap()), [1, 2, 3].map(|id| cluster.address(id)));
    tokio::spawn(async move {
        for replica in replicas.into_iter().cycle() {
            let (mut client, _) = listener.accept().await.unwrap();
            let Ok(mut server) = tokio::net::TcpStream::connect((replica, 8080)).await else { continue };
            tokio::spawn(async move { tokio::io::copy_bidirectional(&mut client, &mut server).await });
        }
    });
    let client = Tailscaled::start_with(&[("TS_USE_CONTROL_DIAL_PLAN", "false")]).await;
    client.join(&url, name, &cluster.key_of_new_user(name), &[]);
    client
}

/// Returns true if node 1 responds to a request, whichever replica receives the response.
fn responds(cluster: &Cluster) -> bool {
    (1..=3).all(|id| cluster.get(id, "/api/v1/node/1/health").is_some_and(|health| health["status"] == "reported"))
}

#[tokio::test(flavor = "multi_thread")]
async fn responses_reach_the_replica_that_has_the_stream() {
    let cluster = Cluster::start(3).await;
    let _client = balanced_client(&cluster, "laptop").await;
    assert!(responds(&cluster));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the previous release: make check-all"]
async fn rolling_upgrade_keeps_requests_to_nodes_working() {
    let release = crate::support::previous_release();
    let mut cluster = Cluster::start_with(3, Settings { release: Some(release), ..Settings::default() }).await;
    let client = balanced_client(&cluster, "laptop").await;
    for id in 1..=3 {
        cluster.upgrade(id).await;
        cluster.cli(id, &format!("nodes rename -i 1 renamed{id}"));
        client.prints(&["status"], &format!("renamed{id}")).await;
        assert!(responds(&cluster));
        assert!(cluster.cli(id, "cluster verify").starts_with("equal: 3 of 3"));
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn client_of_a_dead_host_is_named_and_dials_another() {
    let mut deployment = Deployment::start(Access::DnsName).await;
    let client = deployment.join(20).await;
    let victim = deployment.replica_of(1).await;
    let survivor = victim % 3 + 1;
    // Lets the client's first updates finish.
    tokio::time::sleep(Duration::from_secs(3)).await;
    deployment.power_off(victim);
    deployment.open_port(survivor, 40_001).await;
    deployment.lan.reports(survivor, "policy version 1 has not reached host20").await;
    // Like the poll after its watchdog, this update needs a connection that works.
    client.tailscale(&["set", "--hostname=renamed"]);
    eventually("the update arrives", TIMEOUT, || deployment.lan.cli(survivor, "nodes list").contains("renamed")).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn client_behind_a_port_forward_reports_its_health() {
    const ROUTER: u64 = 30;
    const OUTSIDE: u64 = 40;
    let mut deployment = Deployment::start(Access::DnsName).await;
    let (lan, replica) = (&mut deployment.lan, address_of(host_of(1)));
    lan.add_host(ROUTER);
    lan.add_host(OUTSIDE);
    // The router silently drops packets for the private addresses in the dial plan.
    let router = format!(
        "ip address add 203.0.113.1/24 dev eth0; echo 1 >/proc/sys/net/ipv4/ip_forward
         for interface in all eth0; do echo 0 >/proc/sys/net/ipv4/conf/$interface/send_redirects; done
         iptables -w -t nat -A PREROUTING -d 203.0.113.1 -p tcp --dport 443 -j DNAT --to {replica}
         iptables -w -A FORWARD -m conntrack ! --ctstate DNAT -j DROP"
    );
    lan.shell(ROUTER, &router);
    lan.shell(host_of(1), &format!("ip route add 203.0.113.0/24 via {}", address_of(ROUTER)));
    lan.shell(OUTSIDE, "ip address flush dev eth0; ip address add 203.0.113.2/24 dev eth0");
    lan.shell(OUTSIDE, "ip route add default via 203.0.113.1");
    let hosts = lan.dir().join("public-hosts");
    std::fs::write(&hosts, format!("203.0.113.1 {NAME}\n")).unwrap();

    let mut command = deployment.command(OUTSIDE);
    command.args(["sh", "-ec", r#"mount --bind "$0" /etc/hosts; exec "$@""#]).arg(hosts);
    let client = Tailscaled::start_through(command).await;
    client.join(URL, "laptop", &deployment.key, &[]);
    assert_eq!(deployment.replica_of(1).await, 1);
    for attempt in 1..=4 {
        let node: serde_json::Value = serde_json::from_str(&deployment.lan.cli(1, "nodes get -i 1 -o json")).unwrap();
        assert!(node["health"]["warnings"].is_array(), "attempt {attempt}: {node:#}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn next_holder_resets_idle_connections() {
    let mut deployment = Deployment::start(Access::VirtualIp).await;
    let client = deployment.join(20).await;
    deployment.restart_each().await;
    let connections = || deployment.lan.shell(20, "ss -Htn state established dst 192.168.1.100");
    eventually("the client returns to the virtual IP", TIMEOUT, || !connections().is_empty()).await;
    let holder = deployment.replica_of(1).await;
    deployment.lan.reports(holder, &format!("held by replica {holder}")).await;
    deployment.power_off(holder);
    // The client's own keep-alives would end the connection too, so it stays silent until it is prompted.
    let rule = "-A OUTPUT -d 192.168.1.100 -p tcp --tcp-flags SYN NONE -m recent ! --rcheck --rdest -j DROP";
    deployment.lan.shell(20, &format!("iptables -w -A INPUT -s 192.168.1.100 -m recent --set; iptables -w {rule}"));
    deployment.open_port(holder % 3 + 1, 40_001).await;
    eventually("the policy arrives", TIMEOUT, || client.packet_filter().contains("40001")).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn new_clients_avoid_a_cut_off_or_removed_replica() {
    let mut deployment = Deployment::start(Access::DnsName).await;
    let address = address_of(host_of(1));
    let console = format!("curl -ksfL --noproxy '*' -m 20 -o /dev/null --resolve {NAME}:443:{address} {URL}/admin/");
    deployment.lan.partition(1);
    deployment.lan.reports(1, "NO QUORUM").await;
    deployment.join(20).await;
    deployment.lan.shell(20, &console);

    deployment.lan.heal(1);
    deployment.lan.start().await;
    deployment.lan.cli(2, "cluster remove 1 --force");
    deployment.lan.reports(2, &format!("({address}: connection refused). No replica announces {address}")).await;
    deployment.lan.reports(2, "DEGRADED").await;
    deployment.join(21).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn expired_certificate_fails_the_status() {
    let mut deployment = Deployment::start(Access::DnsName).await;
    deployment.issue_certificate(2020);
    // A replica with this certificate is soon withdrawn, so the URL cannot be expected to be ready between the restarts.
    for id in 1..=3 {
        deployment.lan.stop(id).await;
        deployment.lan.start().await;
    }
    for text in ["CLIENTS CANNOT JOIN", "the certificate expired at 2020-01-01"] {
        deployment.lan.reports(1, text).await;
    }
    assert_eq!(deployment.lan.run(1, "cluster status").status.code(), Some(1));
    let metrics = || deployment.lan.shell(host_of(1), "curl -s --noproxy '*' http://127.0.0.1:9090/metrics");
    eventually("the metric is set", TIMEOUT, || metrics().contains(r#"status_problem{kind="joins-fail"} 1"#)).await;
    deployment.issue_certificate(2100);
    deployment.lan.reports(1, "healthy: 3 of 3").await;
    deployment.join(20).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn restart_does_not_hide_an_unreachable_url() {
    let mut cluster = Cluster::start(1).await;
    eventually("the join check passes", TIMEOUT, || cluster.replica_dir(1).join("data/join-check-passed").exists())
        .await;
    cluster.stop(1).await;
    let listener = |port| format!("listen_addr: {}:{port}", cluster.address(1));
    cluster.reconfigure(1, &listener(8080), &listener(8081));
    cluster.start_replica(1);
    cluster.status_contains(1, "CLIENTS CANNOT JOIN", true).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn frozen_client_is_named_until_it_has_the_policy() {
    let cluster = Cluster::start(3).await;
    let (laptop, server) = (Tailscaled::start().await, Tailscaled::start().await);
    laptop.join(&cluster.url(1), "laptop", &cluster.key_of_new_user("alice"), &[]);
    server.join(&cluster.url(2), "server", &cluster.key_of_new_user("bob"), &[]);
    server.freeze();
    cluster.set_policy(1, r#"{"grants": [{"src": ["*"], "dst": ["*"], "ip": ["443"]}]}"#);
    cluster.status_contains(3, "policy version 1 has not reached server, so", true).await;
    let diagnosis = cluster.run(3, &["diagnose", "laptop", "server:22"]);
    assert!(
        String::from_utf8_lossy(&diagnosis.stdout).contains("server has not received the current policy"),
        "{diagnosis:?}"
    );
    assert!(cluster.get(3, "/api/v1/node/2/connection").unwrap()["warnings"].to_string().contains("has not reached"));
    server.thaw();
    cluster.status_contains(3, "has not reached", false).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for a loop device"]
async fn low_disks_still_serve_nodes_backups_and_revocations() {
    let cluster = Cluster::start_with(3, Settings { disks: true, ..Settings::default() }).await;
    let (mut laptop, stolen) = (Tailscaled::start().await, Tailscaled::start().await);
    laptop.join(&cluster.url(1), "laptop", &cluster.key_of_new_user("alice"), &[]);
    stolen.join(&cluster.url(2), "stolen", &cluster.key_of_new_user("bob"), &[]);
    for id in 1..=3 {
        let ballast = std::fs::File::create(cluster.replica_dir(id).join("data/other-program")).unwrap();
        rustix::fs::fallocate(ballast, rustix::fs::FallocateFlags::empty(), 0, cluster.disk(id).free() - (40 << 20))
            .unwrap();
    }
    cluster.status_contains(1, "accepts only essential writes, such as revocations, 0 of 3", true).await;
    cluster.refuses(1, "users create carol", "There is still room for existing nodes");
    laptop.restart().await;
    eventually("the client has a stream", TIMEOUT, || laptop.is_connected()).await;
    laptop.prints(&["status"], "stolen").await;
    for command in ["preauthkeys expire --id 2", "nodes expire -i 2", "users disable -i 2", "nodes delete -i 2"] {
        cluster.cli(2, &format!("{command} --force"));
    }
    laptop.omits(&["status"], "stolen").await;
    let passphrase = cluster.file("passphrase", "correct horse battery staple");
    cluster.cli(3, &format!("cluster snapshot save backup --passphrase-file {passphrase}"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn status_shows_a_snapshot_transfer() {
    let cluster_config = "  snapshot_every: 10\n  keep_log: 1\n".into();
    let settings = Settings { network: true, cluster_config, ..Settings::default() };
    let mut cluster = Cluster::start_with(3, settings).await;
    cluster.stop(3).await;
    for _ in 0..30 {
        let padding: String = (0..4000).map(|_| format!("{:x}", rand::random::<u128>())).collect();
        cluster.set_policy(1, &format!("// {padding}\n{{}}"));
    }
    let large = "-A INPUT -m length --length 1000:";
    let limit = "-m hashlimit --hashlimit-name slow --hashlimit-above 200kb/s -j DROP";
    cluster.network().shell(3, &format!("iptables -w {large} {limit}"));
    cluster.start_replica(3);
    cluster.status_contains(1, "it is receiving a snapshot from the leader (", true).await;
    cluster.network().heal();
    cluster.healthy().await;
    cluster.status_contains(1, "a snapshot", false).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn local_replicas_share_a_loopback_address() {
    let mut cluster = Cluster::start(3).await;
    let (address, key) = (cluster.address_of(100), cluster.key_of_new_user("alice"));
    let url = format!("http://{address}:8080");
    cluster.cli(1, &format!("settings set cluster.virtual_ip {address} server_url {url}"));
    cluster.status_contains(1, "Single point of failure", false).await;
    let mut client = Tailscaled::start().await;
    client.join(&url, "laptop", &key, &[]);
    for id in 1..=3 {
        cluster.kill(id);
        client.restart().await;
        eventually("the client has a stream", TIMEOUT, || client.is_connected()).await;
        cluster.start_replica(id);
        cluster.healthy().await;
    }
}

/// A log that is not read blocks every thread that writes to it.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: make check-all"]
async fn stuck_replica_exits() {
    let mut cluster = Cluster::start(1).await;
    cluster.stop(1).await;
    let dir = cluster.replica_dir(1);
    let (systemd, (_unread, mut log)) = (UnixDatagram::bind(dir.join("notify")).unwrap(), std::io::pipe().unwrap());
    let mut command = Replica::command(&dir);
    command.args(["serve", "-c", "config.yaml"]).stdin(Stdio::null()).stderr(log.try_clone().unwrap());
    command
        .env("NOTIFY_SOCKET", dir.join("notify"))
        .envs([("WATCHDOG_USEC", "10000000"), ("TOKIO_WORKER_THREADS", "1")]);
    let mut server = command.spawn().unwrap();
    let mut message = [0; 10];
    systemd.set_read_timeout(Some(TIMEOUT)).and_then(|()| systemd.recv(&mut message)).unwrap();
    assert_eq!(&message, b"WATCHDOG=1");
    cluster.status_contains(1, "healthy: 1 of 1", true).await;
    std::thread::spawn(move || log.write_all(&vec![0; 1 << 20]));
    let has_exited = || {
        let request = b"POST /ts2021 HTTP/1.0\r\n\r\n";
        let connection =
            std::net::TcpStream::connect_timeout(&(cluster.address(1), 8080).into(), Duration::from_secs(1));
        let _held = connection.map(|mut connection| (connection.write_all(request), connection));
        std::thread::sleep(Duration::from_millis(200));
        server.try_wait().unwrap().is_some()
    };
    eventually("the replica exits", 2 * TIMEOUT, has_exited).await;
    assert_eq!(server.wait().unwrap().code(), Some(1));
}
