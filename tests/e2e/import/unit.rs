//! The server runs under Headscale's systemd unit.

use crate::support::{Cluster, Fleet, Settings, Up, preload};
use std::os::unix::net::UnixDatagram;
use std::time::Duration;

#[tokio::test(flavor = "multi_thread")]
async fn forbidden_optional_calls_are_skipped() {
    let filter = preload::compile("hardened_unit").display().to_string();
    let settings = Settings { environment: vec![("LD_PRELOAD".into(), filter)], ..Settings::default() };
    let mut cluster = Cluster::start_with(1, settings).await;
    assert!(cluster.log(1).contains("[Fchown, Mount, SchedSetscheduler, Setpriority]"), "{}", cluster.log(1));

    // A hosted tailnet's threads and its expensive work have a lower priority.
    cluster.cli(1, "tailnets create lab");
    cluster.cli(1, "users create alice --tailnet lab");
    let policy = cluster.file("lab.hujson", r#"{"acls": [{"action": "accept", "src": ["alice@"], "dst": ["*:*"]}]}"#);
    cluster.cli(1, &format!("policy set -f {policy} --tailnet lab"));
    let key = cluster.cli(1, "preauthkeys create --user alice --tailnet lab");
    let fleet = Fleet::start(&[]);
    fleet.up("laptop", Up::at(cluster.url(1)).key(&key)).await.running().await;
    cluster.stop(1).await;
    cluster.start_replica(1);
    cluster.healthy().await;
    assert!(cluster.cli(1, "nodes list --tailnet lab").contains("laptop"));
}

#[tokio::test(flavor = "multi_thread")]
async fn readiness_is_reported_without_a_watchdog() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("notify");
    let systemd = UnixDatagram::bind(&path).unwrap();
    systemd.set_read_timeout(Some(Duration::from_secs(30))).unwrap();
    let environment = vec![("NOTIFY_SOCKET".into(), path.display().to_string())];
    let _cluster = Cluster::start_with(1, Settings { environment, ..Settings::default() }).await;
    let mut message = [0; 64];
    let length = systemd.recv(&mut message).unwrap();
    assert_eq!(&message[..length], b"READY=1");
}
