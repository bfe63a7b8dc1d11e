//! Runs the commands in the guide to services.

use super::page::Page;
use crate::support::Cluster;

#[tokio::test(flavor = "multi_thread")]
async fn services_guide() {
    let cluster = Cluster::start(3).await;
    cluster.create_user(1, "alice");
    let mut page = Page::open("docs/guides/services.md").with(&cluster);
    page.fill("https://hs.example.com", &cluster.url(1));
    cluster.set_policy(1, &page.block("\"grants\": ["));
    page.run_until("quorumscale services approve").await;
    let serve = page.block("sudo tailscale serve --service");
    page.run_extra(serve.trim()).await;
    page.next().await;
    super::join(&mut page, &cluster).await;
    page.wait_for_output("quorumscale services list", "(serving)").await;
    page.run_until("quorumscale services update").await;

    cluster.set_policy(1, &page.block("\"autoApprovers\""));
    page.run_until("quorumscale services rebalance").await;
    page.use_client(0);
    for command in ["sudo tailscale serve drain", "sudo tailscale serve advertise"] {
        page.run_extra(page.block(command).trim()).await;
    }
    page.finish().await;
}
