//! Tests the Access policy page. The steps in the submodules share clusters and browsers, which are slow to start.

mod concurrent;
mod diagram;
mod editor;
mod insertion;
mod tables;
mod versions;

use super::{PAGE_TIMEOUT, open_page, signed_in};
use crate::support::{Chromium, Cluster, Fleet, Up};

const EDITOR: &str = "document.querySelector('#policy-editor')";

const POLICY: &str = r#"{
  // Reviewed by the security team.
  "groups": {"group:dev": ["alice@"]},
  "tagOwners": {"tag:server": [], "tag:db": []},
  "hosts": {"printer": "10.0.0.9"},
  "grants": [
    {"src": ["group:dev"], "dst": ["tag:server"], "ip": ["tcp:443"]}, // The wiki
  ],
  "tests": [{"src": "alice@", "deny": ["tag:db:5432"]}],
}
"#;

#[tokio::test(flavor = "multi_thread")]
async fn policy_editor_assists_with_changes() {
    let (cluster, browser) = start("network-admin").await;
    editor::highlights_in_both_schemes(&browser).await;
    editor::underlines_problems(&browser).await;
    editor::completes_names(&browser).await;
    editor::releases_the_keyboard(&browser).await;
    editor::finds_comments_and_folds(&browser).await;
    editor::follows_links(&browser).await;
    insertion::keeps_formatting(&browser).await;
    insertion::distant_changes_have_a_short_diff(&browser).await;
    insertion::examples_are_valid(&cluster, &browser).await;
    editor::keeps_crlf(&cluster, &browser).await;
    editor::respects_the_csp(&browser).await;

    // A build without Node.js has no bundle.
    browser.block("*/vendor/editor.js").await;
    browser.reload().await;
    editor::text_area_marks_lines(&browser).await;
    editor::releases_the_keyboard(&browser).await;
    editor::keeps_crlf(&cluster, &browser).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn policy_tabs_follow_each_version() {
    let (cluster, browser) = start("admin").await;
    versions::draft_can_be_tested_and_discarded(&browser).await;
    versions::conflicts_are_reported(&cluster, &browser).await;
    versions::history_restores(&cluster, &browser).await;
    diagram::labels_never_overlap(&cluster, &browser).await;
    diagram::large_policy_is_paged(&cluster, &browser).await;
    versions::external_management_is_reported(&cluster, &browser).await;
    editor::auditor_cannot_edit(&cluster, &browser).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn policy_edit_survives_replica_loss() {
    let mut cluster = Cluster::start(3).await;
    let user = cluster.create_user(1, "alice");
    let key = cluster.ok(1, &["preauthkeys", "create", "--user", &user]);
    let fleet = Fleet::start(&[]);
    fleet.up("laptop", Up::at(cluster.url(2)).key(key.trim())).await.running().await;
    let browser = signed_in(&cluster, 1, "admin").await;

    browser.press("Access policy").await;
    browser.press("Text editor").await;
    shows(&browser, "No policy is saved, so all traffic is allowed").await;
    let policy = r#"{"grants": [{"src": ["alice@"], "dst": ["*"], "ip": ["tcp:22"]}]}"#;
    set_text(&browser, policy).await;
    shows(&browser, "This policy can be saved").await;

    cluster.kill(1);
    browser.shows("No connection to the cluster", PAGE_TIMEOUT).await;
    browser.shows("Try another replica: replica 2 replica 3", PAGE_TIMEOUT).await;
    assert_eq!(text(&browser).await, policy, "the unsaved edit was lost");
    // The content security policy doesn't list a replica that joined after the page was loaded.
    let url = cluster.url(3).replace(".3:", ".4:");
    let joined = format!("localStorage.replicas = JSON.stringify([{{id: 4, url: {url:?}}}])");
    browser.run(&joined).await;
    browser.shows("Try another replica: replica 4 (status unknown)", PAGE_TIMEOUT).await;
    cluster.start_replica(1);
    cluster.healthy().await;
    browser.until("document.querySelector('#banner').hidden", PAGE_TIMEOUT).await;
    browser.press("Review and save").await;
    browser.shows("Save this policy?", PAGE_TIMEOUT).await;
    browser.shows("all machines lose *:", PAGE_TIMEOUT).await;
    browser.press("Save").await;
    browser.shows("The policy was saved", PAGE_TIMEOUT).await;
    assert_eq!(cluster.ok(3, &["policy", "get"]).trim(), policy.trim());
    assert!(
        cluster.ok(2, &["audit", "list"]).contains("alice (console session"),
        "the audit log should name the actor"
    );
}

/// Opens the editor on a replica that has [`POLICY`], a user and a service.
async fn start(role: &str) -> (Cluster, Chromium) {
    let cluster = Cluster::start(1).await;
    cluster.create_user(1, "alice");
    cluster.cli(1, "services create wiki --ports tcp:443");
    cluster.set_policy(1, POLICY);
    let browser = signed_in(&cluster, 1, role).await;
    let record = "window.violations = [];
        addEventListener('securitypolicyviolation', (event) => violations.push(event.violatedDirective))";
    browser.run(record).await;
    open_page(&browser, "#/policy/edit").await;
    shows(&browser, "This policy can be saved").await;
    (cluster, browser)
}

async fn shows(browser: &Chromium, text: &str) {
    browser.shows(text, PAGE_TIMEOUT).await;
}

/// Waits until a JavaScript expression equals a string.
async fn becomes(browser: &Chromium, expression: &str, expected: &str) {
    browser.until(&format!("{expression} === {}", serde_json::json!(expected)), PAGE_TIMEOUT).await;
}

async fn text(browser: &Chromium) -> String {
    browser.run(&format!("return {EDITOR}.value")).await.as_str().expect("the editor's text").to_owned()
}

async fn set_text(browser: &Chromium, text: &str) {
    browser.fill("#policy-editor", text).await;
}

async fn has_text(browser: &Chromium, expected: &str) {
    becomes(browser, &format!("{EDITOR}?.value"), expected).await;
}

async fn has_selection(browser: &Chromium, expected: &str) {
    becomes(browser, &format!("String(({EDITOR}?.shadowRoot ?? document).getSelection())"), expected).await;
}
