//! Runs the commands of `docs/guides/settings.md` and `monitoring.md`.

use super::page::Page;
use crate::support::Cluster;

#[tokio::test(flavor = "multi_thread")]
async fn settings() {
    let cluster = Cluster::start(3).await;
    Page::open("docs/guides/settings.md").with(&cluster).finish().await;
    Page::open("docs/guides/monitoring.md").with(&cluster).finish().await;
}
