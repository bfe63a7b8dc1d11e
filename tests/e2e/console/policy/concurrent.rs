//! Two admins at once, lost responses and stale pages.

use super::{POLICY, set_text, shows, start};
use crate::console::{PAGE_TIMEOUT, open_page, signed_in};
use crate::support::{Chromium, Cluster};

/// Holds the next request with this method until `release()`. With `is_lost`, the server gets the request first, and
/// the page gets a network error.
async fn hold(browser: &Chromium, method: &str, is_lost: bool) {
    let script = format!(
        "const send = fetch, gate = new Promise((resolve) => {{ window.release = resolve }});
        window.isHeld = false;
        window.fetch = async (url, init) => {{
          if (init?.method !== '{method}') return send(url, init);
          window.fetch = send;
          if ({is_lost}) await send(url, init);
          window.isHeld = true;
          await gate;
          if ({is_lost}) throw new TypeError('Failed to fetch');
          return send(url, init);
        }}"
    );
    browser.run(&script).await;
}

/// Confirms the review, and waits until the request is held.
async fn save_and_hold(browser: &Chromium, is_lost: bool) {
    shows(browser, "Who gains or loses access").await;
    hold(browser, "PUT", is_lost).await;
    browser.press("Save").await;
    browser.until("window.isHeld", PAGE_TIMEOUT).await;
}

async fn add_rule(browser: &Chromium, port: &str) {
    open_page(browser, "#/policy").await;
    browser.press("Add a rule").await;
    for (name, value) in [("src", "group:dev"), ("dst", "tag:db"), ("ip", port)] {
        browser.fill(&format!("#field-{name}"), value).await;
    }
    browser.press("Review").await;
}

fn active(cluster: &Cluster) -> String {
    cluster.cli(1, "policy get").trim().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn two_admins_keep_both_rules() {
    let (cluster, first) = start("admin").await;
    let second = signed_in(&cluster, 1, "admin").await;
    for (browser, port) in [(&first, "tcp:8001"), (&second, "tcp:8002")] {
        add_rule(browser, port).await;
        save_and_hold(browser, false).await;
    }
    for browser in [&first, &second] {
        browser.run("release()").await;
        shows(browser, "The policy was saved").await;
    }
    let policy = active(&cluster);
    assert_eq!(["tcp:8001", "tcp:8002"].map(|port| policy.matches(port).count()), [1, 1], "{policy}");
}

#[tokio::test(flavor = "multi_thread")]
async fn delayed_and_repeated_saves_undo_nothing() {
    let (cluster, browser) = start("admin").await;
    let revoked = POLICY.replace("443", "81");
    set_text(&browser, &POLICY.replace("443", "90")).await;
    browser.press("Review and save").await;
    save_and_hold(&browser, false).await;
    cluster.set_policy(1, &revoked);
    browser.run("release()").await;
    shows(&browser, "Nothing was saved").await;
    assert_eq!(active(&cluster), revoked.trim());
    browser.press("Discard changes").await;
    browser.press("Discard").await;

    add_rule(&browser, "tcp:8001").await;
    save_and_hold(&browser, true).await;
    assert!(active(&cluster).contains("tcp:8001"));
    cluster.set_policy(1, &revoked);
    browser.run("release()").await;
    shows(&browser, "The policy was saved").await;
    assert_eq!(active(&cluster), revoked.trim());
}

#[tokio::test(flavor = "multi_thread")]
async fn stale_dialogs_change_only_what_they_showed() {
    let (cluster, browser) = start("admin").await;
    open_page(&browser, "#/services").await;
    browser.choose("Actions for svc:wiki", "Edit").await;
    browser.fill("#field-ports", "tcp:443, tcp:80").await;
    cluster.cli(1, "services update wiki --ports tcp:8443");
    browser.press("Save").await;
    shows(&browser, "someone else changed “Ports”").await;
    assert_eq!(cluster.json(1, &["services", "get", "wiki"])["ports"], serde_json::json!(["tcp:8443"]));
    browser.press("Cancel").await;

    cluster.cli(1, "services delete wiki --force");
    open_page(&browser, "#/trash").await;
    browser.press("Empty trash").await;
    shows(&browser, "Purge everything in the trash?").await;
    hold(&browser, "DELETE", false).await;
    browser.press("Purge").await;
    browser.until("window.isHeld", PAGE_TIMEOUT).await;
    let bob = cluster.create_user(1, "bob");
    cluster.cli(1, &format!("users destroy -i {bob} --force"));
    browser.run("release()").await;
    shows(&browser, "Nothing was purged").await;
    assert!(cluster.cli(1, "trash list").contains("bob"));
}
