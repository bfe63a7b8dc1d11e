//! Runs the commands of `docs/guides/audit-log.md`.

use super::page::Page;
use crate::log_stream::Collector;
use crate::support::Cluster;

/// Writes the secrets of the examples, and replaces their destinations with a collector on loopback.
pub async fn redirect_streams(page: &mut Page, cluster: &Cluster) -> Collector {
    let collector = Collector::allowed_by(cluster).await;
    for example in ["https://splunk.example.com:8088", "https://minio.example.com:9000"] {
        page.fill(example, &collector.url);
    }
    page.fill("ACCESS_KEY_ID", "id");
    page.write("hec.token", "token\n");
    page.write("s3.secret", "secret\n");
    collector
}

#[tokio::test(flavor = "multi_thread")]
async fn log_streaming() {
    let cluster = Cluster::start(3).await;
    let mut page = Page::open("docs/guides/audit-log.md").with(&cluster);
    let _collector = redirect_streams(&mut page, &cluster).await;
    page.finish().await;
}
