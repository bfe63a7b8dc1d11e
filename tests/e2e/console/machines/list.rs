//! Finding machines in the list.

use super::{Tailnet, complete, open_list, starts_with};
use crate::console::{PAGE_TIMEOUT, capture, open_page};
use crate::support::Chromium;
use serde_json::{Value, json};

const SEARCH: &str = ".machines [type=search]";

pub async fn shows_badges_and_copies(browser: &Chromium) {
    open_list(browser, "", "machine-1").await;
    let rows = browser.run("return [...document.querySelectorAll('tbody tr')].map((row) => row.textContent)").await;
    assert_eq!(rows.as_array().map(Vec::len), Some(50));
    for (id, texts) in [
        (1, &["Expires in 3 days", "alice", "1.102.5", "macOS 15.1.0"][..]),
        (2, &["Ephemeral", "Update available"]),
        (3, &["Needs approval"]),
        (10, &["Exit node", "Subnets", "SSH", "tag:server", "Linux (debian 12.8)"]),
    ] {
        let row = rows[id - 1].to_string();
        assert!(texts.iter().all(|text| row.contains(text)), "{row} should contain {texts:?}");
    }
    let icons = "const icons = [...document.querySelectorAll('td.machines-version .icon')];
         return icons.length === 50 && !icons[0].isEqualNode(icons[9])";
    assert_eq!(browser.run(icons).await, true, "every row has an icon, and macOS and Linux differ");
    browser.click("[aria-label='Copy 100.64.0.2']").await;
    assert_eq!(browser.clipboard().await, "100.64.0.2");
    browser.choose("Actions for machine-1", "Copy MagicDNS name").await;
    assert_eq!(browser.clipboard().await, "machine-1.tail.example.com");
}

pub async fn searches(browser: &Chromium) {
    for (text, total, first) in [
        ("linux", 120, "machine-10"),
        ("1.102", 720, "machine-1"),
        ("debian machine-12", 2, "machine-120"),
        ("10.0.7.0/24", 1, "machine-70"),
        ("machine-777.tail.example.com", 1, "machine-777"),
    ] {
        browser.fill(SEARCH, text).await;
        starts_with(browser, first).await;
        browser.shows(&format!("{total} of 1,200 machines"), PAGE_TIMEOUT).await;
    }
    browser.fill(SEARCH, "nothing").await;
    browser.shows("No matching machines", PAGE_TIMEOUT).await;
    browser.press("Clear filters").await;
    starts_with(browser, "machine-1").await;
}

pub async fn keeps_its_view_in_the_url(browser: &Chromium) {
    browser.until("document.querySelector('[value=\"os=linux\"]')", PAGE_TIMEOUT).await;
    let filters =
        [("Status", "status=offline"), ("Owner", "tag=tag%3Aserver"), ("OS", "os=linux"), ("Property", "property=ssh")];
    for (label, value) in filters {
        browser.fill(&format!("select[aria-label={label}]"), value).await;
    }
    browser.click("th.machines-name button").await;
    starts_with(browser, "machine-1200").await;
    browser.press("Next").await;
    starts_with(browser, "machine-700").await;
    browser.reload().await;
    browser.press("machine-700").await;
    browser.click("a.back").await;
    starts_with(browser, "machine-700").await;
    let values =
        browser.run("return [...document.querySelectorAll('.toolbar select')].map((list) => list.value)").await;
    assert_eq!(values, json!(filters.map(|(_, value)| value)));
    browser.fill("[aria-label='Page size']", "100").await;
    browser.shows("1–100 of 120", PAGE_TIMEOUT).await;

    open_list(browser, "page=999", "machine-1151").await;
    open_page(browser, "#/machines?status=asleep").await;
    browser.shows("got \"asleep\"", PAGE_TIMEOUT).await;
}

pub async fn folds_its_filters_on_a_phone(browser: &Chromium) {
    let state = "return [document.querySelector('.toolbar select').checkVisibility(),
        document.querySelector('.filter-toggle .count').innerText]";
    browser.resize(390, 844).await;
    open_list(browser, "os=linux", "machine-10").await;
    assert_eq!(browser.run(state).await, json!([false, "1"]));
    browser.press("Filters").await;
    browser.fill("select[aria-label=Status]", "status=online").await;
    browser.shows("No matching machines", PAGE_TIMEOUT).await;
    assert_eq!(browser.run(state).await, json!([true, "2"]));
    browser.resize(1280, 800).await;
}

pub async fn exports_every_page(browser: &Chromium) {
    for (query, machines) in [("", 1200), ("user=alice", 600)] {
        open_list(browser, query, "machine-1").await;
        browser.press("Export CSV").await;
        let file = String::from_utf8(browser.downloaded(".csv").await).expect("UTF-8");
        assert_eq!(file.lines().count(), machines + 1);
        assert!(file.contains(r#""7","machine-7","'=1+1,""<b>","machine-7.tail.example.com","alice""#));
        assert!(file.contains(r#""1199","machine-1199""#));
    }
}

pub async fn updates_without_interrupting(browser: &Chromium, tailnet: &Tailnet) {
    let rename =
        async |id: u32, name: &str| tailnet.call("POST", &format!("/node/{id}/rename/{name}"), Value::Null).await;
    open_list(browser, "", "machine-1").await;
    browser.click("[aria-label='Select machine-50']").await;
    browser.focus("[aria-label='Select machine-50']").await;
    browser.run("performance.clearResourceTimings(); window.started = performance.now()").await;
    // These would push the selected machine to the second page.
    for id in 101..=120 {
        rename(id, &format!("early-{id}")).await;
        tokio::time::sleep(std::time::Duration::from_millis(100)).await;
    }
    rename(1, "renamed").await;
    starts_with(browser, "renamed").await;
    let focused = browser.run("return [document.activeElement.ariaLabel, document.activeElement.checked]").await;
    assert_eq!(focused, json!(["Select machine-50", true]));
    let is_throttled =
        "const reloads = performance.getEntriesByType('resource').filter(({name}) => name.includes('/machines?'));
        return reloads.length > 0 && reloads.length <= 2 + (performance.now() - started) / 2000";
    assert_eq!(browser.run(is_throttled).await, true, "the list should reload at most every two seconds");
    capture(browser, "machines-selected").await;

    browser.click("[aria-label='Actions for machine-3']").await;
    tailnet.call("DELETE", "/node/1", Value::Null).await;
    starts_with(browser, "machine-2").await;
    browser.press("Rename").await;
    complete(browser, &[("name", "third")], "now named third").await;
    browser.press("Clear selection").await;
    starts_with(browser, "early-101").await;
}

pub async fn is_read_only_for_auditors(browser: &Chromium, tailnet: &Tailnet) {
    browser.visit("about:blank").await;
    browser.visit(tailnet.cluster.cli(1, "console --role auditor").lines().next().expect("a link")).await;
    browser.until("document.querySelector('main h1')", PAGE_TIMEOUT).await;
    open_list(browser, "os=linux&sort=id", "machine-10").await;
    browser.click("[aria-label='Actions for machine-10']").await;
    let controls = "return document.querySelectorAll('main [data-writes], main [type=checkbox]').length";
    assert_eq!(browser.run(controls).await, 0);
    open_page(browser, "#/machines/10").await;
    browser.shows("10.0.1.0/24", PAGE_TIMEOUT).await;
    assert_eq!(browser.run(controls).await, 0);
}
