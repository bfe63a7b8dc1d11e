//! Runs the commands on the outages page.

use super::page::Page;
use crate::support::Cluster;

#[tokio::test(flavor = "multi_thread")]
async fn outages() {
    let mut cluster = Cluster::start(3).await;
    let mut page = Page::open("docs/guides/outages.md").with(&cluster);
    page.wait_for_output("quorumscale cluster events", "Replica is a voter").await;
    cluster.kill(2);
    cluster.kill(3);
    page.wait_for_output("quorumscale cluster events", "The quorum was lost").await;
    page.run_until("quorumscale audit list").await;
    cluster.start_replica(2);
    cluster.start_replica(3);
    page.wait_for_output("quorumscale cluster events", "The quorum was restored").await;

    // "Recover from a survivor"
    page.next().await;
    cluster.kill(2);
    cluster.kill(3);
    page.fill("FILE", "survivor.snapshot");
    page.run_until("quorumscale cluster recover").await;
    cluster.stop(1).await;
    page.next().await;
    cluster.start_replica(1);
    cluster.healthy().await;
    page.finish().await;
}
