//! Drafts, concurrent changes and the history.

use super::{POLICY, becomes, has_selection, has_text, set_text, shows};
use crate::console::{PAGE_TIMEOUT, capture, open_page};
use crate::support::{Chromium, Cluster};

fn with_port(port: &str) -> String {
    POLICY.replace("443", port)
}

/// Waits for a diff whose only added line is the grant for this port.
async fn diff_adds(browser: &Chromium, port: &str) {
    let added = "[...document.querySelectorAll('dialog[open] ins')].map((line) => line.textContent).join()";
    becomes(browser, added, &format!("7+{}", with_port(port).lines().nth(6).expect("the grant"))).await;
}

pub async fn draft_can_be_tested_and_discarded(browser: &Chromium) {
    let draft = POLICY.replace("deny", "accept");
    set_text(browser, &draft).await;
    browser.reload().await;
    has_text(browser, &draft).await;
    browser.press("Tests").await;
    shows(browser, "1 test passes").await;
    browser.press("Your draft").await;
    shows(browser, "1 test fails").await;
    browser.press("Line 9").await;
    has_selection(browser, draft.lines().nth(8).expect("the test").trim()).await;
    browser.press("Discard changes").await;
    browser.press("Discard").await;
    has_text(browser, POLICY).await;
}

pub async fn conflicts_are_reported(cluster: &Cluster, browser: &Chromium) {
    // Without a draft, the editor follows the active policy.
    cluster.set_policy(1, &with_port("81"));
    has_text(browser, &with_port("81")).await;

    set_text(browser, &with_port("90")).await;
    cluster.set_policy(1, &with_port("82"));
    shows(browser, "Someone else changed the policy").await;
    browser.reload().await;
    shows(browser, "Someone else changed the policy").await;
    capture(browser, "policy-conflict").await;
    browser.press("Show their changes").await;
    diff_adds(browser, "82").await;
    browser.press("Close").await;

    browser.press("Review and save").await;
    shows(browser, "This replaces a version that someone else saved").await;
    cluster.set_policy(1, &with_port("83"));
    browser.press("Save").await;
    shows(browser, "Nothing was saved").await;
    assert_eq!(cluster.cli(1, "policy get").trim(), with_port("83").trim());

    browser.press("Review and save").await;
    diff_adds(browser, "90").await;
    browser.press("Save").await;
    shows(browser, "The policy was saved").await;
    browser.hides("Someone else changed the policy", PAGE_TIMEOUT).await;
}

pub async fn history_restores(cluster: &Cluster, browser: &Chromium) {
    open_page(browser, "#/policy/history").await;
    browser.choose("Actions for version 2", "Show changes").await;
    diff_adds(browser, "81").await;
    browser.press("Close").await;
    browser.choose("Actions for version 1", "Download").await;
    assert_eq!(browser.downloaded("policy-1.hujson").await, POLICY.as_bytes());
    browser.choose("Actions for version 1", "Restore").await;
    diff_adds(browser, "443").await;
    browser.press("Restore").await;
    shows(browser, "restores version 1").await;
    assert_eq!(cluster.cli(1, "policy get").trim(), POLICY.trim());
}

pub async fn external_management_is_reported(cluster: &Cluster, browser: &Chromium) {
    cluster.cli(1, "settings set policy.managed_externally true");
    open_page(browser, "#/policy/edit").await;
    shows(browser, "Another tool manages this policy").await;
}
