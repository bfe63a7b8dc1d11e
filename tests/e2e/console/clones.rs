//! The warning about a cloned machine.

use super::{PAGE_TIMEOUT, capture, open_page, signed_in};
use crate::support::{Cluster, Tailscaled};

#[tokio::test(flavor = "multi_thread")]
async fn cloned_machine_is_marked_and_its_page_shows_the_fix() {
    let cluster = Cluster::start(1).await;
    let original = Tailscaled::start().await;
    original.join(&cluster.url(1), "web", &cluster.cli(1, "preauthkeys create --tags tag:web"), &[]);
    let _copy = original.start_clone().await;
    cluster.status_contains(1, "share the identity of web", true).await;

    let browser = signed_in(&cluster, 1, "admin").await;
    open_page(&browser, "#/machines").await;
    browser.shows("Cloned", PAGE_TIMEOUT).await;
    open_page(&browser, "#/machines/1").await;
    browser.shows("delete its state", PAGE_TIMEOUT).await;
    capture(&browser, "machine-cloned").await;
}
