//! Alerts about the cluster's health and the approvals inbox.

use super::{TIMEOUT, start, subscribe};
use crate::support::{Machine, Tailscaled, eventually};

#[tokio::test(flavor = "multi_thread")]
async fn outage_is_reported_by_a_survivor() {
    let mut cluster = start(3).await;
    let receiver = subscribe(&cluster, "-e categoryClusterHealth").await;
    let first = cluster.leader(1).await;
    let (second, survivor) = (first % 3 + 1, (first + 1) % 3 + 1);
    cluster.kill(first);
    assert_eq!(receiver.event("replicaDown").await["data"]["replica"], first.to_string());
    let is_recorded = || cluster.cli(survivor, "webhooks deliveries -i 1").contains("replicaDown");
    eventually("the delivery is recorded", TIMEOUT, is_recorded).await;

    cluster.kill(second);
    assert_eq!(receiver.event("quorumLost").await["data"]["replica"], survivor.to_string());
    let is_observed =
        || String::from_utf8_lossy(&cluster.run(survivor, &["cluster", "events"]).stdout).contains("quorum was lost");
    eventually("the outage is in the history", TIMEOUT, is_observed).await;
    cluster.start_replica(first);
    cluster.start_replica(second);
    receiver.event("quorumRestored").await;
    receiver.event("replicaBack").await;
    assert_eq!(receiver.events("quorumLost").len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn requests_and_lost_hosts_are_reported_once() {
    let mut cluster = start(1).await;
    let receiver = subscribe(&cluster, "-e categoryApprovals,routeUnavailable,serviceUnavailable").await;
    cluster.cli(1, "services create svc:web --ports tcp:80");
    let (router, guest) = (Tailscaled::start().await, Tailscaled::start().await);
    let key = cluster.cli(1, "preauthkeys create --tags tag:router");
    router.join(&cluster.url(1), "router", &key, &["--advertise-routes=10.1.0.0/16", "--advertise-exit-node"]);
    assert!(router.tailscale(&["serve", "--service=svc:web", "--tcp=80", "tcp://127.0.0.1:9"]).status.success());
    let _login = guest.start_up(&cluster.url(1), &["--hostname=guest"]);
    assert_eq!(receiver.event("routeNeedsApproval").await["data"]["route"], "10.1.0.0/16");
    assert_eq!(receiver.event("serviceHostNeedsApproval").await["data"]["service"], "svc:web");
    assert_eq!(receiver.event("exitNodeNeedsApproval").await["data"]["nodeID"], "1");
    assert_eq!(receiver.event("loginNeedsApproval").await["message"], "A login from guest is waiting for approval");

    cluster.cli(1, "nodes approve-routes -i router -r 10.1.0.0/16");
    cluster.cli(1, "services approve svc:web -i router");
    drop(router);
    cluster.stop(1).await;
    cluster.start_replica(1);
    assert_eq!(receiver.event("routeUnavailable").await["data"]["route"], "10.1.0.0/16");
    assert_eq!(receiver.event("serviceUnavailable").await["data"]["service"], "svc:web");
    assert_eq!(receiver.events("exitNodeNeedsApproval").len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn expiring_certificate_is_reported() {
    let mut cluster = start(1).await;
    let receiver = subscribe(&cluster, "-e certificateExpiring").await;
    let (key, mut params) = (
        quorumscale_util::tls::generate_key().unwrap(),
        rcgen::CertificateParams::new([cluster.address(1).to_string()]).unwrap(),
    );
    params.not_after = (std::time::SystemTime::now() + std::time::Duration::from_secs(24 * 3600)).into();
    let (certificate, key) =
        (cluster.file("crt", &params.self_signed(&key).unwrap().pem()), cluster.file("key", &key.serialize_pem()));
    cluster.stop(1).await;
    cluster.reconfigure(
        1,
        "server_url: http:",
        &format!("tls_cert_path: {certificate}\ntls_key_path: {key}\nserver_url: https:"),
    );
    cluster.start_replica(1);
    assert_eq!(receiver.event("certificateExpiring").await["data"]["replica"], "1");

    // A renewal that cannot be loaded would keep the replica from starting again.
    cluster.file("key", &quorumscale_util::tls::generate_key().unwrap().serialize_pem());
    let status = || String::from_utf8_lossy(&cluster.run(1, &["cluster", "status"]).stdout).into_owned();
    eventually("the status has the cause", TIMEOUT, || status().contains("failed to load the new certificate")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn node_that_needs_its_own_adoption_is_reported() {
    let cluster = start(1).await;
    let receiver = subscribe(&cluster, "-e credentialSuspended").await;
    cluster.create_user(1, "leaver");
    cluster.cli(1, "users set-role --name leaver admin");
    let key = cluster.cli(1, "preauthkeys create --tags tag:db");
    cluster.cli(1, "users disable --name leaver --force");
    // This uses up the key, so no credential is left to adopt.
    let id = format!("node:{}", crate::policy::join(&cluster, &Machine::new("db"), &key).await);
    let message = format!("The key of {id} expires at ");
    let is_reported = || {
        receiver.events("credentialSuspended").iter().any(|event| {
            event["data"]["credential"] == id.as_str()
                && event["message"].as_str().is_some_and(|text| text.starts_with(&message))
        })
    };
    eventually("the node is reported", TIMEOUT, is_reported).await;
}
