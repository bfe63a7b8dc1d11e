//! Replicas obtain a certificate from a third-party ACME CA and share it.

use crate::support::{
    Cluster, Fleet, GatedProxy, HTTP_PORT, Pebble, Settings, TLS_PORT, Up, eventually, eventually_some, https_get,
};
use std::time::{Duration, Instant};

const NAME: &str = "vpn.example.com";
/// An order takes a few seconds, and so does an election.
const TIMEOUT: Duration = Duration::from_secs(60);
const DAY: Duration = Duration::from_secs(24 * 3600);

/// Starts a cluster with Headscale's ACME settings.
async fn cluster(size: u64, pebble: &Pebble, challenge: &str) -> Cluster {
    let config = format!(
        "tls_letsencrypt_hostname: {NAME}\ntls_letsencrypt_challenge_type: {challenge}\n\
         tls_letsencrypt_listen: ADDRESS:{HTTP_PORT}\nacme_url: {}\nacme_email: admin@example.com\n",
        pebble.directory()
    );
    let trusted = pebble.https_certificate().display().to_string();
    let environment = [("SSL_CERT_FILE", trusted), ("QUORUMSCALE_SERVER_URL", format!("https://{NAME}:8080"))];
    let environment = environment.map(|(name, value)| (name.to_owned(), value)).into();
    Cluster::start_with(size, Settings { config, environment, ..Settings::default() }).await
}

/// Waits until the warnings in `cluster status` contain `text`, and returns them.
pub async fn wait_for_warning(cluster: &Cluster, id: u64, text: &str) -> String {
    let find = || Some(cluster.status(id)?["warnings"].to_string()).filter(|warnings| warnings.contains(text));
    eventually_some(&format!("replica {id} shows the warning {text:?}"), TIMEOUT, find).await
}

/// Waits until the replicas all serve the same certificate, other than `before`, and returns it.
pub async fn wait_for_certificate(cluster: &Cluster, replicas: &[u64], root: &str, before: &[u8]) -> Vec<u8> {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let mut results = Vec::new();
        for id in replicas {
            let result = https_get((cluster.address(*id), 8080), NAME, root, "/health").await;
            results.push(result.map(|(reply, certificate)| (reply.status, certificate.to_vec())));
        }
        match &results[0] {
            Ok((200, certificate)) if certificate != before && results.iter().all(|other| *other == results[0]) => {
                return certificate.clone();
            }
            _ => assert!(Instant::now() < deadline, "expected one new certificate on {replicas:?}: {results:?}"),
        }
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn http01_certificate_is_shared_by_replicas() {
    let pebble = Pebble::start(DAY).await;
    let root = pebble.root().await;
    let mut cluster = cluster(3, &pebble, "HTTP-01").await;

    // The name resolves elsewhere, so validation fails and every replica shows a warning.
    let leader = cluster.leader(1).await;
    let [one, two] = [leader % 3 + 1, (leader + 1) % 3 + 1];
    for id in [leader, one, two] {
        let warning = wait_for_warning(&cluster, id, "there is no certificate").await;
        assert!(warning.contains("port 80 of every address of vpn.example.com must reach"), "{warning}");
        assert!(warning.contains("send SIGHUP to retry now"), "{warning}");
        let refused = https_get((cluster.address(id), 8080), NAME, &root, "/health").await;
        assert!(refused.is_err(), "TLS should fail without a certificate");
    }
    let has_logged = |id| cluster.log(id).contains("there is no certificate for vpn.example.com");
    assert!((1..=3).any(has_logged), "no replica logged the failed order: {}", cluster.log(leader));

    let is_failing = || {
        let status = cluster.run(leader, &["cluster", "status"]);
        !status.status.success() && String::from_utf8_lossy(&status.stdout).contains("CLIENTS CANNOT JOIN")
    };
    eventually("the status is not healthy", TIMEOUT, is_failing).await;

    // Fix the DNS record and force an immediate retry.
    pebble.set_addresses(NAME, &[cluster.address(one)]).await;
    cluster.signal(two, "HUP");
    let certificate = wait_for_certificate(&cluster, &[1, 2, 3], &root, &[]).await;
    // Only the CA can resolve the name, which the join check reports.
    let is_expected = |warning: &serde_json::Value| warning.to_string().contains("the name does not resolve");
    let has_no_warnings =
        || cluster.status(two).is_some_and(|it| it["warnings"].as_array().unwrap().iter().all(is_expected));
    eventually("the warnings are cleared", TIMEOUT, has_no_warnings).await;

    // A restarted replica serves the certificate immediately, without contacting the CA.
    cluster.stop(one).await;
    cluster.start_replica(one);
    cluster.healthy().await;
    assert_eq!(wait_for_certificate(&cluster, &[1, 2, 3], &root, &[]).await, certificate);

    pebble.set_addresses(NAME, &[cluster.address(1), cluster.address(2), cluster.address(3)]).await;
    let roots = cluster.dir().join("roots.pem");
    std::fs::write(&roots, &root).expect("a file");
    let names = pebble.name_server();
    let fleet = Fleet::start(&[
        ("SSL_CERT_FILE", roots.to_str().expect("a UTF-8 path")),
        ("TSCLIENT_NAME_SERVER", names.as_str()),
    ]);
    let alice = cluster.create_user(1, "alice");
    let key = cluster.ok(1, &["preauthkeys", "create", "--user", &alice]);
    let laptop = fleet.up("laptop", Up::at(format!("https://{NAME}:8080")).key(&key)).await;
    laptop.running().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn copy_orders_no_certificate_until_it_is_confirmed() {
    let pebble = Pebble::start(DAY).await;
    let root = pebble.root().await;
    let mut cluster = cluster(1, &pebble, "HTTP-01").await;
    wait_for_warning(&cluster, 1, "port 80 of every address").await;
    crate::disaster_recovery::replace_with_copy(&mut cluster).await;
    let orders = pebble.orders();
    pebble.set_addresses(NAME, &[cluster.address(1)]).await;
    cluster.signal(1, "HUP");
    tokio::time::sleep(Duration::from_secs(4)).await;
    assert_eq!(pebble.orders(), orders);
    cluster.cli(1, "cluster confirm --force");
    wait_for_certificate(&cluster, &[1], &root, &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn new_leader_resumes_order_and_renews() {
    let pebble = Pebble::start(Duration::from_secs(45)).await;
    let root = pebble.root().await;
    let mut cluster = cluster(3, &pebble, "TLS-ALPN-01").await;
    let leader = cluster.leader(1).await;
    wait_for_warning(&cluster, leader, "port 443 of every address of vpn.example.com must reach").await;

    // The leader dies during validation, and another replica answers the challenge.
    let others = [leader % 3 + 1, (leader + 1) % 3 + 1];
    let proxy = GatedProxy::start((pebble.address, TLS_PORT), (cluster.address(others[0]), 8080)).await;
    pebble.set_addresses(NAME, &[pebble.address]).await;
    cluster.signal(others[1], "HUP");
    proxy.wait_for_request().await;
    cluster.kill(leader);
    proxy.open();
    let first = wait_for_certificate(&cluster, &others, &root, &[]).await;
    assert_eq!(pebble.orders(), 2, "expected one failed order and one that both leaders shared");

    cluster.start_replica(leader);
    wait_for_certificate(&cluster, &[1, 2, 3], &root, &first).await;
    eventually("the CA receives a third order", TIMEOUT, || pebble.orders() >= 3).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn external_account_binding() {
    const KEY: &str = "zWNDZM6eQGHWpSRTPal5eIUYFTu7EajVIoguysqZ9wG44nMEtx3MUAsUDkMTQ12W";
    let pebble = Pebble::with_external_account("kid-1", KEY).await;
    let root = pebble.root().await;
    let mut cluster = cluster(1, &pebble, "HTTP-01").await;
    pebble.set_addresses(NAME, &[cluster.address(1)]).await;
    wait_for_warning(&cluster, 1, "get credentials from it, and set acme_eab_kid and acme_eab_hmac_key").await;

    let email = "acme_email: admin@example.com\n";
    let wrong = format!("{email}acme_eab_kid: kid-2\nacme_eab_hmac_key: {KEY}\n");
    for (from, to, refusal) in
        [(email, wrong.as_str(), Some("get a new acme_eab_kid and acme_eab_hmac_key")), ("kid-2", "kid-1", None)]
    {
        cluster.reconfigure(1, from, to);
        cluster.stop(1).await;
        cluster.start_replica(1);
        cluster.healthy().await;
        // Skip the backoff that follows the earlier failure.
        cluster.signal(1, "HUP");
        match refusal {
            Some(refusal) => drop(wait_for_warning(&cluster, 1, refusal).await),
            None => drop(wait_for_certificate(&cluster, &[1], &root, &[]).await),
        }
    }
}
