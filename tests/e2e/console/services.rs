//! The Services page, and hosts on the Approve page.

use super::{PAGE_TIMEOUT, capture, inspect, open_page, signed_in, submit};
use crate::support::{Chromium, Cluster, Tailscaled};

/// Starts a tagged stock client that advertises these services on port 80.
async fn start_host(cluster: &Cluster, name: &str, services: &[&str]) -> Tailscaled {
    let host = Tailscaled::start().await;
    host.join(&cluster.url(1), name, &cluster.cli(1, "preauthkeys create --tags tag:web"), &[]);
    for service in services {
        let output = host.tailscale(&["serve", &format!("--service={service}"), "--http=80", "text:hello"]);
        assert!(output.status.success(), "{output:?}");
    }
    host
}

async fn button_count(browser: &Chromium) -> serde_json::Value {
    browser.run("return document.querySelectorAll('[data-writes]').length").await
}

#[tokio::test(flavor = "multi_thread")]
async fn network_admin_manages_a_service() {
    let cluster = Cluster::start(1).await;
    cluster.set_policy(1, r#"{"tagOwners": {"tag:web": []}, "grants": [{"src": ["*"], "dst": ["*"], "ip": ["*"]}]}"#);
    let browser = signed_in(&cluster, 1, "network-admin").await;
    let shows = async |text: &str| browser.shows(text, PAGE_TIMEOUT).await;

    // The form keeps its input after an error.
    submit(&browser, "services", "Create a service", &[("name", "web"), ("ports", "http"), ("comment", "<b>Wiki</b>")])
        .await;
    shows("port \"http\" is not valid").await;
    capture(&browser, "service-form").await;
    browser.fill("#field-ports", "80").await;
    browser.fill("#field-tags", "tag:web").await;
    browser.press("Create").await;
    shows("tailscale serve --service=svc:web --http=80").await;
    shows("<b>Wiki</b>").await;
    shows("tag:web").await;
    capture(&browser, "service-new").await;

    let first = start_host(&cluster, "web-1", &["svc:web", "svc:docs"]).await;
    open_page(&browser, "#/approve").await;
    shows("web-1").await;
    browser.until("document.querySelector('#menu .count')?.innerText === '1'", PAGE_TIMEOUT).await;
    capture(&browser, "service-approve").await;
    browser.press("Approve web-1 as a host").await;
    shows("No pending approvals").await;

    // The open page follows changes.
    open_page(&browser, "#/services/svc:web").await;
    shows("1 of 1 serving").await;
    let _second = start_host(&cluster, "web-2", &["svc:web"]).await;
    shows("Needs approval").await;
    browser.press("Approve host").await;
    shows("2 of 2 serving").await;
    browser.choose("Actions for svc:web", "Rebalance").await;
    browser.press("Rebalance").await;
    shows("Rebalanced svc:web").await;
    assert!(first.tailscale(&["serve", "drain", "svc:web"]).status.success());
    shows("tailscale serve advertise svc:web").await;
    inspect(&browser, "service", "light").await;
    capture(&browser, "service").await;

    browser.choose("Actions for web-1", "Revoke approval").await;
    shows("Revoke the approval of web-1?").await;
    browser.press("Revoke").await;
    shows("An admin rejected the host").await;
    browser.choose("Actions for web-1", "Reset approval").await;
    shows("Needs approval").await;
    browser.press("Reject").await;
    browser.choose("Actions for web-1", "Approve host").await;
    shows("Draining").await;

    // A field that the form doesn't change keeps a concurrent edit.
    browser.press("Edit").await;
    cluster.cli(1, "services update web --display-name Handbook");
    browser.fill("#field-ports", "80, 8443").await;
    browser.press("Save").await;
    shows("The host does not serve tcp:8443").await;
    shows("Handbook").await;

    open_page(&browser, "#/services").await;
    shows("Create svc:docs").await;
    capture(&browser, "service-list").await;
    let auditor = signed_in(&cluster, 1, "auditor").await;
    for page in ["#/services", "#/services/svc:web"] {
        open_page(&auditor, page).await;
        auditor.shows("Missing ports", PAGE_TIMEOUT).await;
        auditor.press("Actions for svc:web").await;
        auditor.shows("View audit log", PAGE_TIMEOUT).await;
        assert_eq!(button_count(&auditor).await, 0, "{page}");
        auditor.key("Escape").await;
    }

    open_page(&browser, "#/services/svc:web").await;
    browser.choose("Actions for svc:web", "Delete").await;
    browser.press("Delete").await;
    shows("No services yet").await;
    auditor.shows("This service does not exist", PAGE_TIMEOUT).await;
    submit(&browser, "services", "Create svc:docs", &[]).await;
    shows("Created svc:docs").await;
}
