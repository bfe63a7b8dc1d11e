//! Email is queued in the cluster, and each message shows its real state.

use crate::support::smtp::MailServer;
use crate::support::{Cluster, eventually};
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
