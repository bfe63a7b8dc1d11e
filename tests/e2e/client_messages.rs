//! Stock clients show health messages until the cause is resolved.

use crate::support::{Cluster, Settings, Tailscaled};
use jiff::{SignedDuration, Timestamp};

const STATUS: &[&str] = &["status", "--json"];

#[tokio::test(flavor = "multi_thread")]
async fn health_messages_track_their_causes() {
    let config = "devices:\n  latest_version: 1.999.0\n".into();
    let mut cluster = Cluster::start_with(3, Settings { config, ..Settings::default() }).await;
    cluster.create_user(1, "alice");
    let laptop = Tailscaled::start().await;
    let leader = cluster.leader(1).await;
    laptop.join(
        &cluster.url(leader),
        "laptop",
        &cluster.cli(1, "preauthkeys create -u alice"),
        &["--advertise-routes=10.7.0.0/24"],
    );
    laptop.prints(STATUS, "1.999.0").await;
    laptop.prints(STATUS, "approve the routes that this device advertises: 10.7.0.0/24").await;
    let shown = cluster.cli(2, "nodes get -i 1");
    assert!(shown.contains("Routes not approved") && shown.contains("recommends version 1.999.0"), "{shown}");
    cluster.cli(1, "nodes reject-routes -i 1 -r 10.7.0.0/24");
    laptop.prints(STATUS, "an administrator rejected: 10.7.0.0/24").await;

    // Resolve the cause while the client is suspended.
    laptop.freeze();
    let at = cluster.kill_leader().await;
    cluster.cli(at, "nodes approve-routes -i 1 -r 10.7.0.0/24");
    laptop.thaw();
    laptop.omits(STATUS, "approve the routes").await;

    cluster.set_policy(at, r#"{"grants": []}"#);
    laptop.prints(STATUS, "The access policy has no rule").await;
    cluster.set_policy(at, r#"{"grants": [{"src": ["*"], "dst": ["*"], "ip": ["*"]}]}"#);
    laptop.omits(STATUS, "The access policy has no rule").await;

    cluster.cli(at, "nodes approve -i 1 --revoke");
    laptop.prints(STATUS, "nodes approve -i 1").await;
    cluster.cli(at, "nodes approve -i 1");
    laptop.omits(STATUS, "nodes approve -i 1").await;

    // This warning becomes due a few seconds later, without any state change.
    let expiry = Timestamp::now() + SignedDuration::from_hours(7 * 24) + SignedDuration::from_secs(3);
    cluster.cli(at, &format!("nodes expire -i 1 --expiry {expiry}"));
    laptop.prints(STATUS, "key expires on").await;
    cluster.cli(at, "nodes expire -i 1 --disable");
    laptop.omits(STATUS, "key expires on").await;
}
