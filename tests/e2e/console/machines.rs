//! Tests the machine list and the machine page. The steps of a test share one cluster and one browser.

mod benchmark;
mod bulk;
mod detail;
mod list;
mod tailnet;

use super::{PAGE_TIMEOUT, open_page, signed_in};
use crate::support::Chromium;
use tailnet::Tailnet;

#[tokio::test(flavor = "multi_thread")]
async fn machines_are_found_and_exported() {
    // An export of this many machines needs two requests.
    let tailnet = Tailnet::start(1200).await;
    let browser = signed_in(&tailnet.cluster, 1, "admin").await;
    list::shows_badges_and_copies(&browser).await;
    list::searches(&browser).await;
    list::keeps_its_view_in_the_url(&browser).await;
    list::folds_its_filters_on_a_phone(&browser).await;
    list::exports_every_page(&browser).await;
    list::updates_without_interrupting(&browser, &tailnet).await;
    list::is_read_only_for_auditors(&browser, &tailnet).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn machines_are_edited_singly_and_in_bulk() {
    let tailnet = Tailnet::start(40).await;
    let browser = signed_in(&tailnet.cluster, 1, "admin").await;
    bulk::approves(&browser, &tailnet).await;
    detail::shows_identifiers_on_a_phone(&browser, &tailnet).await;
    detail::pages_and_explains_peers(&browser, &tailnet).await;
    detail::decides_routes(&browser, &tailnet).await;
    detail::edits(&browser, &tailnet).await;
    detail::revokes_and_deletes(&browser, &tailnet).await;
    bulk::tags_and_retries_failures(&browser, &tailnet).await;
    bulk::stops_and_deletes(&browser, &tailnet).await;
}

/// Waits until the list starts with this machine.
async fn starts_with(browser: &Chromium, name: &str) {
    browser.until(&format!("document.querySelector('.machines-name a')?.textContent === {name:?}"), PAGE_TIMEOUT).await;
}

/// Opens the list with a query, and waits for its first machine.
async fn open_list(browser: &Chromium, query: &str, first: &str) {
    open_page(browser, &format!("#/machines?{query}")).await;
    starts_with(browser, first).await;
}

/// Fills in the open dialog, submits it, and waits for the result.
async fn complete(browser: &Chromium, fields: &[(&str, &str)], result: &str) {
    for (name, value) in fields {
        browser.fill(&format!("#field-{name}"), value).await;
    }
    browser.click("dialog[open] button.main").await;
    browser.shows(result, PAGE_TIMEOUT).await;
}
