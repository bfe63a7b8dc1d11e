//! Runs the commands in the guide to applications, without a DNS provider.

use super::page::Page;
use crate::support::apps::{AppsLan, replica_addresses};
use crate::support::lan::TIMEOUT;
use crate::support::{Process, eventually};

const NAS: u64 = 20;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow, and needs root"]
async fn applications_guide() {
    let mut net = AppsLan::start_with_name(false).await;
    let _nas = net.add_node(NAS, "nas", &[]).await;
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/support/funnel/service.mjs");
    let service = Process::start(net.command(NAS).args(["node", script]), &net.lan.dir().join("service.log"));
    eventually("the service listens", TIMEOUT, || service.output().contains("listening")).await;

    // The record of this application comes late. It waits without a failed order, and then needs no further command.
    let late = net.lan.run(1, "apps create late --domain late.example.com --target nas:3000");
    let printed = String::from_utf8_lossy(&late.stderr);
    assert!(!late.status.success() && printed.contains("late.example.com does not resolve"), "{printed}");
    assert!(!net.lan.cli(1, "cluster status").contains("no certificate"));
    net.set_records("late.example.com", "A", &replica_addresses());
    eventually("the certificate is ordered", TIMEOUT, || net.json(2, "apps status late")["state"] == "ready").await;

    net.set_records("git.example.com", "CNAME", &["vpn.example.com.".into()]);
    let mut page = Page::open("docs/guides/applications.md");
    page.write("config.yaml", &format!("unix_socket: {}\n", net.lan.socket(1).display()));
    page.run_until("quorumscale apps tokens create").await;
    let printed = page.next().await;
    let token = printed.split_whitespace().find(|word| word.starts_with("hskey-app-")).expect("a token");
    let header = format!("Authorization: Bearer {token}");
    let opens = || net.fetch(&["-H", &header, "https://git.example.com/"]).is_ok_and(|body| body.starts_with("hello"));
    eventually("the token opens the application", TIMEOUT, opens).await;
    page.finish().await;
    assert!(!opens());
}
