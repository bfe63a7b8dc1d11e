//! Tests the audit log's sentences, filters and export.

use super::users::create_users;
use super::{PAGE_TIMEOUT, capture, open_page, signed_in};
use crate::support::{Chromium, Cluster};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::path::Path;

const PHRASES: &str = include_str!("../../../src/tailnet/state/audit/wording/phrases.rs");
const CATEGORIES: &str = include_str!("../../../src/edge/console/assets/pages/audit/categories.js");

/// Collects the string literals that look like actions from the source files that create audit log entries.
fn collect_actions(path: &Path, actions: &mut BTreeSet<String>) {
    if path.file_stem().is_some_and(|name| name == "tests" || name == "node_modules") {
        return;
    }
    for entry in std::fs::read_dir(path).into_iter().flatten() {
        collect_actions(&entry.expect("an entry").path(), actions);
    }
    let source = std::fs::read_to_string(path).unwrap_or_default();
    if ["AuditEvent", "AdminAction", "admin_action(", "audited(", "Records(&[", "record_event(", "record_timer("]
        .iter()
        .any(|marker| source.contains(marker))
    {
        let is_word = |word: &str| !word.is_empty() && word.chars().all(|c| c.is_ascii_lowercase() || c == '_');
        let is_action = |text: &&str| text.contains('.') && text.split('.').all(is_word) && !text.ends_with(".json");
        actions.extend(source.split('"').filter(is_action).map(String::from));
    }
}

#[test]
fn every_action_has_a_sentence() {
    let mut recorded = BTreeSet::new();
    collect_actions(&Path::new(env!("CARGO_MANIFEST_DIR")).join("src"), &mut recorded);
    // Those files also name these settings.
    recorded.retain(|text| !quorumscale_config::is_tailnet_wide(text));
    let key = |line: &str| Some(line.trim_start().strip_prefix('"')?.split_once("\" =>")?.0.to_owned());
    let worded: BTreeSet<_> = PHRASES.lines().filter_map(key).collect();
    assert!(recorded.contains("user.create"), "the scan found {recorded:?}");
    let unmatched: Vec<_> = recorded.symmetric_difference(&worded).collect();
    assert!(unmatched.is_empty(), "phrases.rs and the code disagree about the actions {unmatched:?}");
    for (category, _) in recorded.iter().filter_map(|action| action.split_once('.')) {
        assert!(CATEGORIES.contains(&format!("\n  {category}: [")), "categories.js has no category {category}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn admin_filters_and_exports_the_log() {
    let cluster = Cluster::start(1).await;
    cluster.create_user(1, "<b>bob");
    cluster.cli(1, "users rename -i 1 --new-name robert");
    let browser = signed_in(&cluster, 1, "admin").await;
    entries_of_an_older_replica_are_shown_as_stored(&browser).await;

    open_page(&browser, "#/audit").await;
    browser.shows("renamed the user <b>bob to robert", PAGE_TIMEOUT).await;
    browser.shows("alice signed in to the console with the role admin", PAGE_TIMEOUT).await;
    browser.press("Details of entry").await;
    browser.shows("console.signin", PAGE_TIMEOUT).await;
    capture(&browser, "audit-entry").await;
    browser.press("Close").await;
    browser.press("<b>bob").await;
    browser.shows("Account history", PAGE_TIMEOUT).await;
    browser.press("Audit log").await;
    lists(&browser, 2).await;
    browser.press("Clear filters").await;
    browser.shows("signed in", PAGE_TIMEOUT).await;

    // This is more than the API returns at once.
    create_users(&browser, 1005).await;
    browser.press("Refresh").await;
    lists(&browser, 50).await;
    filters_survive_a_reload(&browser).await;
    export_has_all_pages(&browser).await;
    pages_do_not_overlap(&browser).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn history_shows_who_granted_access() {
    let cluster = Cluster::start(1).await;
    let carol = cluster.create_user(1, "carol");
    cluster.create_user(1, "dave");
    let file = cluster.dir().join("policy.hujson");
    for members in [json!(["carol@", "dave@"]), json!(["dave@"])] {
        let grant = json!({"src": ["group:prod"], "dst": ["10.1.0.0/16"], "ip": ["tcp:22"]});
        let policy = json!({"groups": {"group:prod": members}, "grants": [grant]});
        std::fs::write(&file, policy.to_string()).expect("a policy");
        cluster.ok(1, &["policy", "set", "-f", file.to_str().expect("a path")]);
    }
    let browser = signed_in(&cluster, 1, "auditor").await;
    open_page(&browser, &format!("#/audit?resource=user:{carol}")).await;
    for text in ["carol · Policy groups", "added group:prod", "removed group:prod", "10.1.0.0/16", "Command line"] {
        browser.shows(text, PAGE_TIMEOUT).await;
    }
    assert!(!browser.text().await.contains("dave"));
    capture(&browser, "audit-history").await;
    sentences_have_the_values(&cluster);
    browser.press("Details of entry").await;
    browser.shows("dave@", PAGE_TIMEOUT).await;
}

fn sentences_have_the_values(cluster: &Cluster) {
    for (command, expected) in [
        ("preauthkeys create --user 2 --reusable", " for dave"),
        ("apikeys create --role auditor", " with the role auditor"),
        ("policy rollback 1 --force", "restored version 1 of the access policy as version 3"),
    ] {
        cluster.ok(1, &Vec::from_iter(command.split(' ')));
        let sentence = cluster.json(1, &["audit", "list"])[0]["description"].take();
        assert!(sentence.as_str().is_some_and(|it| it.ends_with(expected)), "{sentence}");
    }
}

async fn lists(browser: &Chromium, entries: usize) {
    browser.until(&format!("document.querySelectorAll('.audit-log li').length === {entries}"), PAGE_TIMEOUT).await;
}

/// Returns the sentence of an entry, its note, and the texts of its links.
async fn render(browser: &Chromium, record: &Value) -> Value {
    let script = format!(
        "const record = {record};
         const url = new URL('pages/audit/sentence.js', document.querySelector('script[type=module]').src);
         return import(url).then((module) => {{
             const sentence = module.auditSentence(record);
             const links = [...sentence.querySelectorAll('a')].map((link) => link.textContent);
             return {{sentence: sentence.textContent, note: module.auditNote(record), links}};
         }})"
    );
    browser.run(&script).await
}

async fn entries_of_an_older_replica_are_shown_as_stored(browser: &Chromium) {
    let record =
        json!({"by": "al", "from": "::1", "action": "user.rename", "subject": "user 1 (<b>)", "detail": "now bo"});
    let expected = json!({"sentence": "al user.rename user 1 (<b>)", "note": ["now bo"], "links": ["al"]});
    assert_eq!(render(browser, &record).await, expected);
}

async fn filters_survive_a_reload(browser: &Chromium) {
    let newest = "return new Date(document.querySelector('.audit-origin time').dateTime).toLocaleDateString('sv')";
    let today = browser.run(newest).await;
    browser.fill("#audit-until", "2020-01-01").await;
    browser.shows("No matching entries", PAGE_TIMEOUT).await;
    browser.fill("#audit-since", "2020-01-02").await;
    browser.shows("The start date 2020-01-02 is after the end date", PAGE_TIMEOUT).await;
    // The range includes its last day.
    browser.fill("#audit-until", today.as_str().expect("a date")).await;
    lists(browser, 50).await;
    browser.fill("#audit-by", "nobody-else").await;
    browser.shows("No matching entries", PAGE_TIMEOUT).await;
    browser.fill("#audit-by", "alice").await;
    browser.fill("select[aria-label=Category]", "console.").await;
    lists(browser, 1).await;
    browser.reload().await;
    lists(browser, 1).await;
    assert_eq!(browser.run("return document.querySelector('#audit-until').value").await, today);
    browser.fill("select[aria-label=Category]", "user.").await;
    lists(browser, 50).await;
}

async fn export_has_all_pages(browser: &Chromium) {
    browser.choose("Export", "Export as JSON").await;
    let entries: Vec<Value> = serde_json::from_slice(&browser.downloaded(".json").await).expect("JSON");
    let subjects: BTreeSet<_> = entries.iter().map(|entry| entry["subject"].as_str()).collect();
    assert_eq!((entries.len(), subjects.len()), (1005, 1005));
    browser.choose("Export", "Export as CSV").await;
    let csv = String::from_utf8(browser.downloaded(".csv").await).expect("UTF-8");
    assert_eq!(csv.lines().count(), 1006);
    assert!(csv.contains("\"alice created the user guest0000\""));
}

async fn pages_do_not_overlap(browser: &Chromium) {
    let guests = async || -> BTreeSet<String> {
        browser.text().await.split_whitespace().filter(|word| word.starts_with("guest")).map(String::from).collect()
    };
    browser.fill("main input[type=search]", "GUEST00").await;
    browser.hides("guest09", PAGE_TIMEOUT).await;
    let first = guests().await;
    browser.press("Older entries").await;
    browser.hides("Older entries", PAGE_TIMEOUT).await;
    assert_eq!(guests().await.union(&first).count(), 100);
    browser.press("Newer entries").await;
    browser.hides("Newer entries", PAGE_TIMEOUT).await;
    assert_eq!(guests().await, first);
}

#[tokio::test(flavor = "multi_thread")]
async fn long_values_are_complete_only_in_the_details() {
    let cluster = Cluster::start(1).await;
    cluster.create_user(1, "alice");
    let key = format!("hskey-authreq-{}", "a".repeat(24));
    cluster.cli(1, &format!("debug create-node --user alice --name router --key {key}"));
    cluster.cli(1, &format!("auth register --user alice --auth-id {key}"));
    let browser = signed_in(&cluster, 1, "admin").await;
    let changes = "const send = (method, path, body) => fetch(path, {method, body: JSON.stringify(body)});
        const list = (length, item) => Array.from({length}, (_, n) => item(n));
        const attributes = Object.fromEntries(list(50, (n) => [`custom:attribute${n}`, {value: 'v'.repeat(40)}]));
        const batch = await send('PATCH', '/api/v2/tailnet/-/device-attributes', {nodes: {1: attributes}});
        const routes = await send('POST', '/api/v1/node/1/approve_routes', {routes: list(200, (n) => `10.1.${n}.0/24`)});
        return [batch.status, routes.status]";
    assert_eq!(browser.run(changes).await, json!([200, 200]));

    open_page(&browser, "#/audit").await;
    browser.shows("posture attributes", PAGE_TIMEOUT).await;
    let longest =
        "return Math.max(...[...document.querySelectorAll('.audit-log li')].map((it) => it.innerText.length))";
    let longest = browser.run(longest).await.as_u64().expect("a number");
    assert!(longest < 1000, "an entry has {longest} characters");
    browser.press("Details of entry").await;
    browser.shows("10.1.199.0/24", PAGE_TIMEOUT).await;
}
