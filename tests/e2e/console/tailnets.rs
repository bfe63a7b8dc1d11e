//! Tests hosted tailnets and sharing in the console.

use super::{
    PAGE_TIMEOUT, PAGES, RECORD_ERRORS, inspect_all_viewports, open_page, signed_in, submit, wait_until_loaded,
};
use crate::support::{Chromium, Cluster, Fleet, Up};
use serde_json::json;

/// Adds forbidden requests, and those that don't name their tailnet, to the recorded errors.
const RECORD_REQUESTS: &str = "const send = fetch;
    window.fetch = async (url, init) => {
      const response = await send(url, init);
      if (url.startsWith('/api/') && !init.headers['Quorumscale-Tailnet']) errors.push(`${url} names no tailnet`);
      if (response.status === 403) errors.push(`${url} is forbidden`);
      return response;
    }";

/// Opens the console as an admin of the tailnet `acme`.
async fn signed_in_to_acme(cluster: &Cluster) -> Chromium {
    let link = cluster.cli(1, "--tailnet acme console --role admin --owner bob");
    let browser = Chromium::start().await;
    browser.resize(1280, 800).await;
    browser.visit(link.lines().next().expect("a link")).await;
    wait_until_loaded(&browser).await;
    browser
}

async fn has_page(browser: &Chromium, path: &str) -> bool {
    browser.key("Control+k").await;
    browser.shows("Type to search", PAGE_TIMEOUT).await;
    let is_listed =
        browser.run(&format!("return document.querySelector('dialog a[href=\"#/{path}\"]') !== null")).await;
    browser.key("Escape").await;
    is_listed == true
}

async fn switch_to(browser: &Chromium, name: &str) {
    browser.click("button#tailnet").await;
    browser.shows("Manage tailnets", PAGE_TIMEOUT).await;
    browser.type_text(name).await;
    browser.key("Enter").await;
    browser.shows(&format!("Overview - {name} - Quorumscale"), PAGE_TIMEOUT).await;
    wait_until_loaded(browser).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn operator_manages_tailnets() {
    let cluster = Cluster::start(1).await;
    let browser = signed_in(&cluster, 1, "admin").await;
    let shows = async |text: &str| browser.shows(text, PAGE_TIMEOUT).await;
    assert!(!has_page(&browser, "tailnets").await && !has_page(&browser, "shares").await);
    submit(&browser, "cluster", "Host another tailnet", &[("name", "shop")]).await;
    shows("shop.internal").await;

    browser.choose("Actions for shop", "Rename").await;
    browser.fill("#field-name", "acme").await;
    browser.press("Rename").await;
    browser.choose("Actions for acme", "Edit quotas").await;
    browser.fill("#field-nodes", "25").await;
    browser.press("Save").await;
    shows("0 of 25").await;
    inspect_all_viewports(&browser, "tailnets").await;
    browser.choose("Actions for acme", "View usage").await;
    shows("Apply time").await;
    inspect_all_viewports(&browser, "tailnet-usage").await;
    browser.press("Export as CSV").await;
    assert_eq!(String::from_utf8_lossy(&browser.downloaded(".csv").await).matches("acme").count(), 48);
    browser.press("Close").await;
    browser.press("Usage").await;
    shows("Refusals").await;
    inspect_all_viewports(&browser, "tailnet-ranking").await;
    browser.press("Close").await;

    browser.choose("Actions for acme", "Delete").await;
    shows("with its 0 machines").await;
    browser.press("Delete tailnet").await;
    browser.hides("shop.internal", PAGE_TIMEOUT).await;
    browser.press("Undo").await;
    browser.choose("Actions for acme", "Suspend").await;
    browser.press("Suspend tailnet").await;
    shows("Suspended acme").await;

    switch_to(&browser, "acme").await;
    shows("This tailnet is suspended").await;
    cluster.cli(1, "tailnets resume acme");
    browser.hides("This tailnet is suspended", PAGE_TIMEOUT).await;
    submit(&browser, "users", "Create a user", &[("name", "zoe")]).await;
    shows("Created zoe").await;
    assert!(cluster.cli(1, "--tailnet acme users list").contains("zoe"));
    assert!(!cluster.cli(1, "users list").contains("zoe"));

    open_page(&browser, "#/policy/edit").await;
    browser.fill("#policy-editor", "{} // A draft for acme").await;
    browser.until("JSON.stringify(localStorage).includes('A draft for acme')", PAGE_TIMEOUT).await;
    switch_to(&browser, "default").await;
    open_page(&browser, "#/policy/edit").await;
    let editor = "document.querySelector('#policy-editor')";
    browser.until(&format!("{editor}?.value.includes('Allows all traffic')"), PAGE_TIMEOUT).await;
    open_page(&browser, "#/audit").await;
    shows("renamed the tailnet shop to acme").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn tailnet_admin_sees_only_their_tailnet() {
    let cluster = Cluster::start(1).await;
    cluster.cli(1, "tailnets create acme");
    let browser = signed_in_to_acme(&cluster).await;
    browser.shows("0 of 1,000", PAGE_TIMEOUT).await;
    inspect_all_viewports(&browser, "hosted-overview").await;
    for path in ["cluster", "funnel", "tailnets"] {
        assert!(!has_page(&browser, path).await, "{path}");
    }

    // Without the parameter, the session selects the tailnet.
    let console = format!("{}/console/", cluster.url(1));
    browser.visit(&console).await;
    browser.shows("0 of 1,000", PAGE_TIMEOUT).await;
    browser.run(RECORD_ERRORS).await;
    browser.run(RECORD_REQUESTS).await;
    for (_, fragment) in PAGES.into_iter().filter(|(name, _)| *name != "machine") {
        open_page(&browser, fragment).await;
        let text = browser.text().await;
        assert!(!text.contains("Something went wrong"), "{text}");
    }
    assert_eq!(browser.run("return errors").await, json!([]));

    browser.visit(&format!("{console}?tailnet=default")).await;
    browser.shows("You are signed in to another tailnet", PAGE_TIMEOUT).await;
    inspect_all_viewports(&browser, "other-tailnet").await;
    browser.press("Return to it").await;
    browser.shows("0 of 1,000", PAGE_TIMEOUT).await;
    cluster.cli(1, "tailnets suspend acme --force");
    browser.shows("Your tailnet is suspended", PAGE_TIMEOUT).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn admins_share_a_machine() {
    let cluster = Cluster::start(1).await;
    cluster.cli(1, "tailnets create acme");
    let fleet = Fleet::start(&[]);
    for (tailnet, user, node) in [("default", "alice", "server"), ("acme", "bob", "laptop")] {
        cluster.cli(1, &format!("--tailnet {tailnet} users create {user}"));
        let key = cluster.cli(1, &format!("--tailnet {tailnet} preauthkeys create -u {user}"));
        fleet.up(node, Up::at(cluster.url(1)).key(&key)).await.running().await;
    }
    let sender = signed_in(&cluster, 1, "admin").await;
    open_page(&sender, "#/machines").await;
    sender.choose("Actions for server", "Share").await;
    sender.fill("dialog [name=ports]", "443").await;
    sender.press("Create link").await;
    sender.shows("Send this link", PAGE_TIMEOUT).await;
    let link = sender.run("return document.querySelector('dialog code').textContent").await;
    sender.press("Done").await;

    let recipient = signed_in_to_acme(&cluster).await;
    recipient.visit(link.as_str().expect("a link")).await;
    recipient.shows("Add server.tailnet.internal to acme?", PAGE_TIMEOUT).await;
    inspect_all_viewports(&recipient, "share-accept").await;
    recipient.press("Accept").await;
    recipient.shows("bob can now reach server.", PAGE_TIMEOUT).await;
    recipient.shows("laptop", PAGE_TIMEOUT).await;

    open_page(&sender, "#/shares").await;
    sender.shows("laptop.acme.internal", PAGE_TIMEOUT).await;
    inspect_all_viewports(&sender, "shares").await;
    sender.click("table [aria-haspopup=menu]").await;
    sender.press("Revoke").await;
    sender.press("Revoke share").await;
    sender.shows("No machines are shared", PAGE_TIMEOUT).await;
    recipient.shows("No invitations have been accepted", PAGE_TIMEOUT).await;
}
