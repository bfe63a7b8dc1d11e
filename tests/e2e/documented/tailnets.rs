//! Runs the commands in the guide to hosted tailnets and sharing.

use super::page::Page;
use crate::support::Cluster;

#[tokio::test(flavor = "multi_thread")]
async fn tailnets_guide() {
    let cluster = Cluster::start(3).await;
    cluster.create_user(1, "alice");
    let mut page = Page::open("docs/guides/tailnets.md").with(&cluster);
    page.fill("https://hs.example.com", &cluster.url(1));
    super::headscale(&page, &cluster);
    super::join(&mut page, &cluster).await;
    cluster.cli(1, "nodes rename -i 1 server");

    // "Share a node by invitation"
    page.run_until("quorumscale shares create").await;
    create_share(&mut page).await;
    page.run_until("quorumscale shares delete").await;
    page.wait_for_output("quorumscale --tailnet lab shares list | grep -o 'online.*laptop'", "laptop").await;
    page.next().await;

    // "Share through the policy"
    page.fill("LAB_ID", cluster.json(1, &["--tailnet", "lab", "shares", "list"])["tailnetId"].as_str().expect("an ID"));
    cluster.set_policy(1, &page.block("allowIncomingConnections"));
    cluster.cli(1, "nodes tag -i 1 -t tag:db");
    page.write("lab.hujson", &page.block("allowExternalReferencesTo"));
    page.run_extra("quorumscale --tailnet lab policy set -f lab.hujson").await;
    page.wait_for_output("quorumscale --tailnet lab shares list -o json | grep -o 'byPolicy.*true'", "byPolicy").await;
    page.finish().await;
}

/// Runs the page's `shares create` command, and substitutes the code that it prints for CODE.
pub async fn create_share(page: &mut Page) {
    let printed = page.next().await;
    page.fill("CODE", printed.split_whitespace().next().expect("a code"));
}
