//! The page of one machine.

use super::{Tailnet, complete, starts_with};
use crate::console::{PAGE_TIMEOUT, open_page};
use crate::support::Chromium;
use serde_json::{Value, json};

const MENU: &str = "Actions for gateway";

/// Returns the words of the copyable values that are split across lines.
const SPLIT_WORDS: &str = r"return [...document.querySelectorAll('.copy-value .mono')]
    .flatMap((value) => [...value.childNodes])
    .flatMap((text) => [...text.textContent.matchAll(/\w+/g)].filter((word) => {
      const range = new Range();
      range.setStart(text, word.index);
      range.setEnd(text, word.index + word[0].length);
      return new Set([...range.getClientRects()].map(({top}) => top)).size > 1;
    })).map(String)";

pub async fn shows_identifiers_on_a_phone(browser: &Chromium, tailnet: &Tailnet) {
    browser.resize(390, 844).await;
    open_page(browser, "#/machines/10").await;
    let machine = tailnet.machine(10).await;
    for (button, field) in [
        ("Copy the ID", "id"),
        ("Copy machine-10.tail.example.com", "dnsName"),
        ("Copy the node key", "nodeKey"),
        ("Copy the machine key", "machineKey"),
    ] {
        browser.press(button).await;
        assert_eq!(machine[field], browser.clipboard().await);
    }
    assert_eq!(browser.run(SPLIT_WORDS).await, json!([]));
    browser.resize(1280, 800).await;
}

pub async fn pages_and_explains_peers(browser: &Chromium, tailnet: &Tailnet) {
    open_page(browser, "#/machines/10").await;
    browser.press("Next").await;
    browser.shows("11–20 of 39", PAGE_TIMEOUT).await;

    // A live update keeps the page of peers.
    tailnet.call("POST", "/node/10/rename/router", Value::Null).await;
    browser.shows("router.tail.example.com", PAGE_TIMEOUT).await;
    browser.press("tcp 22 from machine-12 to router").await;
    browser.shows("Line 3 allows it", PAGE_TIMEOUT).await;
    browser.press("Close").await;
    browser.fill("#peers [type=search]", "windows").await;
    browser.shows("1–10 of 16", PAGE_TIMEOUT).await;
}

pub async fn decides_routes(browser: &Chromium, tailnet: &Tailnet) {
    for (button, result, approved, pending) in [
        ("Approve all", "All routes were approved", 3, 0),
        ("Revoke the exit node", "Revoked the exit node", 1, 2),
        ("Reject the exit node", "Exit node rejected", 1, 0),
        ("Approve the exit node", "Approved the exit node", 3, 0),
    ] {
        browser.press(button).await;
        browser.shows(result, PAGE_TIMEOUT).await;
        let machine = tailnet.machine(10).await;
        let counts = ["approvedRoutes", "pendingRoutes"].map(|list| machine[list].as_array().map(Vec::len));
        assert_eq!(counts, [Some(approved), Some(pending)], "{button}");
    }
}

pub async fn edits(browser: &Chromium, tailnet: &Tailnet) {
    browser.press("Rename").await;
    complete(browser, &[("name", "")], "machine-10.tail.example.com").await;
    browser.press("Rename").await;
    complete(browser, &[("name", "gateway")], "gateway.tail.example.com").await;

    browser.choose(MENU, "Edit tags").await;
    complete(browser, &[("tags", "tag:unknown")], "Create tag:unknown?").await;
    browser.press("Cancel").await;
    browser.fill("#field-tags", "").await;
    browser.press("tag:prod").await;
    complete(browser, &[], "Saved the tags").await;
    assert_eq!(tailnet.machine(10).await["tags"], json!(["tag:prod", "tag:server"]));

    for (item, fields, result) in [
        ("Change owner", &[("user", "2")][..], "gateway now belongs to bob"),
        ("Edit addresses", &[("ipv4", "100.64.8.1")], "100.64.8.1"),
        ("Key expiry", &[("when", "date"), ("day", "2099-06-15")], ", 2099"),
        ("Key expiry", &[("when", "never")], "Key expiry\nnever"),
        ("Key expiry", &[("when", "restore")], ", 2099"),
    ] {
        browser.choose(MENU, item).await;
        complete(browser, fields, result).await;
        browser.until("!document.querySelector('dialog')", PAGE_TIMEOUT).await;
    }
    assert_eq!(tailnet.count("user=bob&name=100.64.8.1").await, 1);
}

pub async fn revokes_and_deletes(browser: &Chromium, tailnet: &Tailnet) {
    browser.choose(MENU, "Revoke access").await;
    complete(browser, &[], "Revoked access for gateway").await;
    assert_eq!(tailnet.machine(10).await["awaitsApproval"], true);
    browser.click(".page-header button.main").await;
    browser.shows("gateway was approved", PAGE_TIMEOUT).await;
    browser.choose(MENU, "Expire key").await;
    complete(browser, &[], "gateway was logged out").await;
    assert_eq!(tailnet.machine(10).await["expired"], true);
    browser.choose(MENU, "Delete").await;
    complete(browser, &[], "gateway was deleted").await;
    starts_with(browser, "machine-1").await;
    open_page(browser, "#/machines/10").await;
    browser.shows("Machine not found", PAGE_TIMEOUT).await;
}
