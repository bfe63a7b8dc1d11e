//! With device approval, new nodes have no access until an administrator approves them.

use crate::support::{Chromium, Cluster, Fleet, Settings, Tailscaled, Up, eventually, eventually_some, request};
use std::time::Duration;

#[tokio::test(flavor = "multi_thread")]
async fn new_node_waits_for_approval() {
    let config = "devices:\n  approval: false\n".into();
    let mut cluster = Cluster::start_with(3, Settings { config, ..Settings::default() }).await;
    cluster.create_user(1, "alice");
    let key = cluster.cli(1, "preauthkeys create --user alice --reusable");
    let fleet = Fleet::start(&[]);
    let old = fleet.up("old", Up::at(cluster.url(1)).key(&key)).await;
    let old_address = old.running().await[0];

    // Enabling approval on one replica is enough, so a node cannot bypass it by choosing another.
    cluster.stop(3).await;
    cluster.reconfigure(3, "approval: false", "approval: true");
    cluster.start_replica(3);
    cluster.healthy().await;
    let warns = || cluster.cli(1, "cluster status").contains("devices.approval differs between replicas");
    eventually("the configuration difference is reported", Duration::from_secs(30), warns).await;

    let new = fleet.up("new", Up::at(cluster.url(2)).key(&key)).await;
    new.state("NeedsMachineAuth").await;
    let preapproved = cluster.cli(1, "preauthkeys create --user alice --preapproved");
    let trusted = fleet.up("trusted", Up::at(cluster.url(2)).key(&preapproved)).await;
    old.reaches(trusted.running().await[0], "trusted").await;
    assert_eq!(old.status().await["peers"].as_array().map(Vec::len), Some(1));
    assert_eq!(new.status().await["peers"], serde_json::json!([]));
    let pending = cluster.cli(3, "nodes list --pending");
    assert!(pending.contains("needs approval") && !pending.contains("trusted"), "{pending}");
    cluster.refuses(1, "nodes approve -i 9", "node not found");
    cluster.refuses(1, "policy explain new old:80", "nodes approve");

    let at = cluster.kill_leader().await;
    cluster.cli(at, "nodes approve -i 2");
    new.running().await;
    new.reaches(old_address, "old").await;

    cluster.cli(at, "nodes approve -i 2 --revoke");
    new.state("NeedsMachineAuth").await;
    assert_eq!(new.status().await["peers"], serde_json::json!([]));
    assert!(cluster.cli(at, "audit list").contains("node.approve"));
}

#[tokio::test(flavor = "multi_thread")]
async fn reauth_keeps_approval_revoked() {
    let cluster =
        Cluster::start_with(1, Settings { config: "devices: {approval: true}\n".into(), ..Settings::default() }).await;
    cluster.create_user(1, "alice");
    let fleet = Fleet::start(&[]);
    let laptop = fleet.up("laptop", Up::at(cluster.url(1))).await;
    let link = laptop.auth_url().await;
    cluster.cli(1, &format!("auth register --user alice --auth-id {}", link.rsplit('/').next().expect("an id")));
    laptop.running().await;

    let key = || cluster.cli(1, "preauthkeys create --tags tag:web --reusable --preapproved");
    let (first, web) = (key(), Tailscaled::start().await);
    web.join(&cluster.url(1), "web", &first, &[]);
    cluster.cli(1, "nodes approve -i 2 --revoke");
    for key in [&first, &key(), &first] {
        let before = cluster.nodes(1)[1]["nodeKey"].clone();
        let _up = web.start_up(&cluster.url(1), &["--force-reauth", &format!("--authkey={key}")]);
        eventually("the node reauthenticates", Duration::from_secs(60), || cluster.nodes(1)[1]["nodeKey"] != before)
            .await;
        assert_eq!(cluster.nodes(1)[1]["awaitsApproval"], true);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn printed_admin_url_leads_to_approval() {
    const TIMEOUT: Duration = Duration::from_secs(60);
    let cluster =
        Cluster::start_with(1, Settings { config: "devices: {approval: true}\n".into(), ..Settings::default() }).await;
    let key = cluster.cli(1, "preauthkeys create --tags tag:web");
    let daemon = Tailscaled::start().await;
    let mut up = daemon.start_up(&cluster.url(1), &["--hostname=web", &format!("--authkey={key}")]);
    let url = eventually_some("tailscale up prints the admin URL", TIMEOUT, || {
        up.output().split_whitespace().find(|word| word.starts_with(&cluster.url(1))).map(str::to_owned)
    })
    .await;
    let home = request("GET", &cluster.url(1), &[], b"").await.expect("a response");
    assert!(home.body.contains(&format!("tailscale up --login-server {}<", cluster.url(1))), "{home:?}");

    let browser = Chromium::start().await;
    browser.visit(&url).await;
    browser.shows("API key", TIMEOUT).await;
    browser.fill("#key", &cluster.cli(1, "apikeys create")).await;
    browser.press("Sign in").await;
    browser.press("Reject the machine web").await;
    browser.shows("No pending approvals", TIMEOUT).await;
    assert!(cluster.cli(1, "nodes get -i 1").contains("An administrator rejected this device"));
    browser.press("Rejected").await;
    browser.press("Approve the machine web").await;
    eventually("tailscale up returns", TIMEOUT, || up.exit_status().is_some()).await;
    assert!(up.exit_status().is_some_and(|status| status.success()), "{}", up.output());
}
