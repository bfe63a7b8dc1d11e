//! The Session recording page.

use super::{PAGE_TIMEOUT, capture, inspect, open_page, signed_in};
use crate::recording::{reports::Reporter, tailnet::policy};
use crate::support::Cluster;

#[tokio::test(flavor = "multi_thread")]
async fn auditor_sees_recorders_and_failures() {
    let cluster = Cluster::start(1).await;
    let browser = signed_in(&cluster, 1, "auditor").await;
    open_page(&browser, "#/recording").await;
    browser.shows("No sessions are recorded", PAGE_TIMEOUT).await;

    cluster.set_policy(1, &policy("accept", true));
    let mut web = Reporter::join(&cluster, "web", "tag:server").await;
    Reporter::join(&cluster, "vault", "tag:recorder").await;
    assert_eq!(web.report("LocalUser", "<b>root</b>").await, 201);
    let failure = "refused an unrecorded SSH session from vault to web as <b>root</b>";
    for text in ["No recorder is online for 1 rule", "Offline", "Enforced", failure] {
        browser.shows(text, PAGE_TIMEOUT).await;
    }
    inspect(&browser, "recording-failures", "light").await;
    capture(&browser, "recording-failures").await;
}
