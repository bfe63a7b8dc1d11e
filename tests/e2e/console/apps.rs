//! The Applications page, and applications on the pages about people. `crate::published` covers a working application.

use super::{PAGE_TIMEOUT, RECORD_ERRORS, capture, inspect, open_page, signed_in, submit};
use crate::support::{Chromium, Cluster};

async fn is_listed(browser: &Chromium) -> bool {
    open_page(browser, "#/services").await;
    browser.run("return Boolean(document.querySelector('.related-pages a[href=\"#/apps\"]'))").await == true
}

#[tokio::test(flavor = "multi_thread")]
async fn admin_publishes_and_edits_an_application() {
    let cluster = Cluster::start(1).await;
    let bob = cluster.create_user(1, "bob");
    cluster.cli(1, "services create wiki --ports 80");
    let browser = signed_in(&cluster, 1, "admin").await;
    let shows = async |text: &str| browser.shows(text, PAGE_TIMEOUT).await;
    browser.run(RECORD_ERRORS).await;
    assert!(!is_listed(&browser).await);

    let fields = [("name", "wiki"), ("domain", "wiki.example.invalid"), ("targets", "nas:80"), ("allow", "bob")];
    submit(&browser, "apps", "Publish an application", &fields).await;
    shows("no node has this name").await;
    browser.fill("#field-targets", "svc:wiki:80").await;
    browser.press("Review").await;
    shows("Gain access").await;
    capture(&browser, "application-preview").await;
    assert!(cluster.cli(1, "apps list").contains("There are no applications"), "a preview changes nothing");
    browser.press("Publish").await;
    shows("The policy admits bob@").await;
    inspect(&browser, "application", "light").await;
    browser.until("document.querySelector('.related-pages a[href=\"#/apps\"]')", PAGE_TIMEOUT).await;

    // An edit keeps what another admin has changed in the meantime.
    browser.press("Edit").await;
    browser.fill("#field-more", "true").await;
    cluster.cli(1, "apps update wiki --contact carol");
    browser.fill("#field-title", "<b>Wiki</b>").await;
    browser.press("Review").await;
    browser.press("Save").await;
    shows("<b>Wiki</b>").await;
    assert_eq!(cluster.json(1, &["apps", "show", "wiki"])["contact"], "carol");

    open_page(&browser, &format!("#/users/{bob}")).await;
    shows("wiki.example.invalid").await;
    browser.choose("Actions for bob", "Make guest").await;
    browser.press("Make guest").await;
    shows("bob is now a guest").await;
    assert_eq!(cluster.json(1, &["apps", "access", "wiki"])[0]["guest"], true);

    open_page(&browser, "#/apps").await;
    browser.choose("Actions for wiki", "Delete").await;
    browser.press("Delete").await;
    shows("No applications yet").await;
    assert_eq!(browser.run("return errors").await, serde_json::json!([]));
}
