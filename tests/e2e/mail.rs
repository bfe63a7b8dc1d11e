//! Email is queued in the cluster, and each message shows its real state.

use crate::support::smtp::MailServer;
use crate::support::{Cluster, Settings, Tailscaled, eventually};
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(120);

#[tokio::test(flavor = "multi_thread")]
async fn busy_server_gets_each_invitation_once_across_a_failover() {
    let (mut cluster, server) = (Cluster::start(3).await, MailServer::start().await);
    cluster.cli(1, &server.setup);
    let invite = |name: &str| cluster.cli(1, &format!("users invite {name} --email {name}@example.com"));
    invite("nobody");
    eventually("the refusal is final", TIMEOUT, || cluster.cli(2, "users emails").contains("No such user")).await;

    let busy = server.slots.acquire_many(3).await;
    for n in 0..10 {
        invite(&format!("user{n}"));
    }
    let listed = cluster.cli(2, "users emails");
    assert!(listed.contains("retrying") && !listed.contains("sent"), "{listed}");
    invite("leaver");
    cluster.cli(1, "users destroy --name leaver --force");
    cluster.kill_leader().await;
    drop(busy);

    let survivor = (1..=3).find(|id| cluster.is_running(*id)).unwrap();
    eventually("all are sent", TIMEOUT, || cluster.cli(survivor, "users emails").matches("sent").count() == 10).await;
    assert!((0..10).all(|n| server.count(&format!("RCPT TO:<user{n}@")) == 1));
    assert_eq!(["leaver", "EHLO [127.0.0.1]", "@localhost"].map(|text| server.count(text)), [0; 3]);
}

#[tokio::test(flavor = "multi_thread")]
async fn copy_holds_back_email_until_it_is_confirmed() {
    let (mut cluster, server) = (Cluster::start(1).await, MailServer::start().await);
    cluster.cli(1, &server.setup);
    crate::disaster_recovery::replace_with_copy(&mut cluster).await;
    cluster.cli(1, "users invite alice --email alice@example.com");
    cluster.refuses(1, "users test-email bob@example.com", "held back");
    tokio::time::sleep(Duration::from_secs(2)).await;
    assert_eq!(server.count("RCPT TO"), 0);
    assert!(!cluster.cli(1, "users emails").contains("held back"), "waiting is not a failed attempt");
    cluster.cli(1, "cluster confirm --force");
    eventually("the invitation arrives", TIMEOUT, || server.count("RCPT TO:<alice@") == 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn test_email_reports_the_mail_servers_response() {
    let (cluster, server) = (Cluster::start(1).await, MailServer::start().await);
    let fails = |address: &str, expected: &str| {
        let error = cluster.fails(1, &["users", "test-email", address]);
        assert!(error.contains(expected), "{error}");
    };
    fails("alice@example.com", "set smtp.host");
    cluster.cli(1, &server.setup);
    fails("alice", "is not an email address");
    fails("nobody@example.com", "No such user");
    cluster.cli(1, "users test-email alice@example.com");
    assert_eq!([server.count("RCPT TO:<alice@example.com>"), server.count("test email")], [1, 1]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the previous release: make check-all"]
async fn rolling_upgrade_keeps_mail_and_settings() {
    let release = Some(crate::support::previous_release());
    let mut cluster = Cluster::start_with(3, Settings { release, ..Settings::default() }).await;
    let (server, web) = (MailServer::start().await, Tailscaled::start().await);
    web.join(&cluster.url(1), "web", &cluster.key_of_new_user("alice"), &[]);
    cluster.cli(1, &server.setup);
    let policy = cluster.file("policy", r#"{"dns": [{"users": ["alice@"], "nameservers": ["192.0.2.3"]}]}"#);
    let commands = [
        &format!("policy set -f {policy}"),
        "settings set node.offline_alerts.nodes web",
        "settings set dns.certificates.zone example.com",
        "funnel domains set app.example.org web",
    ];
    for id in 1..=3 {
        cluster.upgrade(id).await;
        for command in commands {
            cluster.cli(id, command);
        }
        cluster.cli(id, "cluster verify");
        cluster.cli(id, &format!("users invite user{id} --email user{id}@example.com"));
        eventually("the invitation arrives", TIMEOUT, || server.count(&format!("TO:<user{id}@")) == 1).await;
    }
    web.prints(&["debug", "netmap"], "192.0.2.3").await;
}
