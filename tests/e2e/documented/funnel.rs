//! Runs the commands in the guide to Funnel, including those on the node and outside the tailnet.

use super::page::Page;
use crate::support::funnel::{FunnelLan, output_of};
use crate::support::lan::TIMEOUT;
use crate::support::{Tailscaled, eventually};

/// Runs the page's `sudo tailscale` command that contains `with`.
fn run_on(node: &Tailscaled, page: &Page, with: &str) {
    let output = node.tailscale(&page.block(with).split_whitespace().skip(2).collect::<Vec<_>>());
    assert!(output.status.success(), "{output:?}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow, and needs root"]
async fn funnel_guide() {
    let mut net = FunnelLan::new("").await;
    net.lan.start().await;
    let mut page = Page::open("docs/guides/funnel.md");
    page.write("config.yaml", &format!("unix_socket: {}\n", net.lan.socket(1).display()));
    net.set_policy(1, &page.block("\"nodeAttrs\""));
    page.run_until("quorumscale funnel list").await;

    let web = net.add_node(20, "web", "tag:web").await;
    let curl = page.block("curl https://");
    let is_public = || output_of(net.outside().args(["sh", "-c", &curl])).is_ok_and(|body| body.starts_with("hello"));
    run_on(&web, &page, "funnel --bg");
    eventually("the service is public", TIMEOUT, is_public).await;
    page.run_until("quorumscale funnel disable").await;

    run_on(&web, &page, "443 off");
    eventually("the node stops publishing", TIMEOUT, || !net.lan.cli(1, "funnel list").contains("web")).await;
    run_on(&web, &page, "funnel --bg");
    eventually("the service is public again", TIMEOUT, is_public).await;
    page.finish().await;
    assert!(!is_public());
    assert!(net.lan.cli(2, "funnel list").contains("blocked"));
}
