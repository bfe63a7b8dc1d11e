//! Runs the commands of `docs/settings.md`.

use super::page::Page;
use crate::support::Cluster;

#[tokio::test(flavor = "multi_thread")]
async fn settings() {
    let cluster = Cluster::start(3).await;
    Page::open("docs/settings.md").with(&cluster).finish().await;
}
