//! The Diagnose page, and the connectivity of machines.

use super::{PAGE_TIMEOUT, capture, open_page, signed_in};
use crate::support::{Chromium, Cluster, Tailscaled, eventually};

async fn diagnose(browser: &Chromium, from: &str, to: &str, expected: &str) -> String {
    browser.fill("#diagnose-from", from).await;
    browser.fill("#diagnose-to", to).await;
    browser.click(".diagnose-form button").await;
    browser.shows(expected, PAGE_TIMEOUT).await;
    browser.run("return document.querySelector('.diagnose-path')?.innerText ?? ''").await.to_string()
}

/// Scrolls to an element at the width of a phone, which is captured first.
async fn capture_at(browser: &Chromium, selector: &str, name: &str) {
    browser.resize(390, 844).await;
    browser.run(&format!("document.querySelector({selector:?}).scrollIntoView({{block: 'center'}})")).await;
    capture(browser, name).await;
    browser.resize(1280, 800).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn diagnosis_draws_the_path_and_the_cause() {
    let cluster = Cluster::start(1).await;
    let key = cluster.cli(1, &format!("preauthkeys create --reusable --user {}", cluster.create_user(1, "alice")));
    let laptop = Tailscaled::start_with(&[("TS_DEBUG_ALWAYS_USE_DERP", "1")]).await;
    let router = Tailscaled::start().await;
    laptop.join(&cluster.url(1), "laptop", &key, &["--accept-routes"]);
    router.join(&cluster.url(1), "router", &key, &["--advertise-routes=10.9.0.0/24"]);
    let browser = signed_in(&cluster, 1, "auditor").await;
    open_page(&browser, "#/machines/1").await;
    browser.click("main a[href^='#/diagnose']").await;
    browser.until("document.querySelector('#diagnose-from')?.value === 'laptop'", PAGE_TIMEOUT).await;

    diagnose(&browser, "<b>laptop", "router", "Nothing is named \"<b>laptop\"").await;
    let path = diagnose(&browser, "laptop", "10.9.0.1:80", "laptop cannot reach 10.9.0.1 on TCP port 80").await;
    assert!(path.contains("Subnet router") && path.contains("Route not approved"), "{path}");
    capture(&browser, "diagnose-blocked").await;

    cluster.cli(1, "nodes approve-routes -i router -r 10.9.0.0/24");
    let is_reachable = || cluster.run(1, &["diagnose", "laptop", "10.9.0.1:80", "--exit-code"]).status.success();
    eventually("the route works", 2 * PAGE_TIMEOUT, is_reachable).await;
    // The URL holds the question, so a reload repeats it.
    browser.reload().await;
    browser.shows("laptop can reach 10.9.0.1 on TCP port 80", PAGE_TIMEOUT).await;
    browser.shows("ms round trip", PAGE_TIMEOUT).await;
    browser.shows("Whether router can reach 10.9.0.1", PAGE_TIMEOUT).await;
    capture_at(&browser, ".diagnose-path", "diagnose-relayed").await;

    let is_counted = || {
        laptop.tailscale(&["ping", "--tsmp", "-c=1", "router"]);
        cluster.json(1, &["connectivity", "laptop"])["node"]["bytes"]["relay"].as_u64() > Some(0)
    };
    eventually("relayed traffic is counted", PAGE_TIMEOUT, is_counted).await;
    open_page(&browser, "#/").await;
    browser.shows("Most relayed machines", PAGE_TIMEOUT).await;
    capture_at(&browser, "#relayed", "overview-relayed").await;
    browser.click("#relayed a[href='#/machines/1']").await;
    browser.shows("between visits to this page, most recently", PAGE_TIMEOUT).await;
    browser.until("document.querySelector('rect[data-kind=relay][height=\"100\"]')", PAGE_TIMEOUT).await;
    capture_at(&browser, ".connectivity-columns", "machine-connectivity").await;
}
