//! Follows links into the manual of an earlier release in a browser.

use crate::console::PAGE_TIMEOUT;
use crate::support::{Chromium, Cluster};

#[tokio::test(flavor = "multi_thread")]
async fn old_links_open_the_current_section() {
    let cluster = Cluster::start(1).await;
    let browser = Chromium::start().await;
    for (old, new) in [
        ("guides/device-approval", "guides/approvals#device-approval"),
        ("guides/proxies#reverse-proxies", "guides/client-access#reverse-proxies"),
        ("guides/clients#exit-nodes", "guides/routing#exit-nodes"),
        ("guides/operations#the-quorum-is-lost", "guides/outages#the-quorum-is-lost"),
        ("guides/operations#the-secret", "guides/operations#rotate-the-cluster-secret"),
    ] {
        browser.visit(&format!("{}/console/manual/{old}", cluster.url(1))).await;
        let arrived = format!("location.href.endsWith('/manual/{new}') && !!document.querySelector('h2:target')");
        browser.until(&arrived, PAGE_TIMEOUT).await;
    }
}
