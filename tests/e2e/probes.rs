//! The probes on the metrics port, and the relay ports that a replica advertises behind port forwarding.

use crate::support::{Cluster, Machine, Session, Settings, request, server_key};
use std::time::{Duration, Instant};

const TIMEOUT: Duration = Duration::from_secs(60);

/// Polls a path on a replica's metrics port until it returns this status and body.
async fn wait_for_probe(cluster: &Cluster, id: u64, path: &str, expected: (u16, &str)) {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let reply = request("GET", &format!("http://{}:9090{path}", cluster.address(id)), &[], b"").await;
        if reply.as_ref().is_ok_and(|reply| (reply.status, reply.body.as_str()) == expected) {
            return;
        }
        assert!(Instant::now() < deadline, "{path} should return {expected:?}: {reply:?}");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn probes_need_no_certificate() {
    // Nothing listens on this port, so the cluster never gets a certificate.
    let config = "tls_letsencrypt_hostname: vpn.example.com\ntls_letsencrypt_challenge_type: TLS-ALPN-01\n\
                  acme_url: https://ADDRESS:14000/dir\n";
    let mut cluster = Cluster::start_with(3, Settings { config: config.into(), ..Settings::default() }).await;
    wait_for_probe(&cluster, 1, "/readyz", (200, "ok\n")).await;

    cluster.kill(2);
    cluster.kill(3);
    wait_for_probe(&cluster, 1, "/readyz", (503, "no quorum\n")).await;
    wait_for_probe(&cluster, 1, "/livez", (200, "ok\n")).await;

    cluster.start_replica(2);
    wait_for_probe(&cluster, 1, "/readyz", (200, "ok\n")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn clients_receive_advertised_relay_ports() {
    let environment = [("ADVERTISE_PORT", "30443"), ("ADVERTISE_STUN_PORT", "30478")];
    let environment = environment.map(|(key, port)| (format!("QUORUMSCALE_DERP_SERVER_{key}"), port.to_owned()));
    let cluster = Cluster::start_with(1, Settings { environment: environment.into(), ..Settings::default() }).await;
    let alice = cluster.create_user(1, "alice");
    let key = cluster.ok(1, &["preauthkeys", "create", "--user", &alice]);
    let (address, server_key) = (cluster.address(1), server_key(&cluster.url(1)).await);
    let machine = Machine::new("laptop");
    assert!(machine.register(address, &server_key, &key).await.expect("a response").accepted());

    let mut session = Session::open(address, &server_key, &machine).await.expect("a session");
    let mut stream = session.map(&machine).await.expect("a stream");
    let relay = loop {
        let message = stream.next().await.expect("a map");
        if let Some(relay) = message.pointer("/DERPMap/Regions/901/Nodes/0") {
            break relay.clone();
        }
    };
    assert_eq!((relay["DERPPort"].as_u64(), relay["STUNPort"].as_u64()), (Some(30443), Some(30478)), "{relay}");
}
