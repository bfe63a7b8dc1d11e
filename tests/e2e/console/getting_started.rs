//! Follows the console's steps in `docs/getting-started.md`, and tests the options for adding a machine.

use super::{PAGE_TIMEOUT, capture, open_page, signed_in};
use crate::support::{Chromium, Cluster, Tailscaled};

const GUIDE: &str = include_str!("../../../docs/getting-started.md");

/// Selects a control, which the guide must name.
async fn select(browser: &Chromium, label: &str) {
    assert!(GUIDE.contains(&format!("**{label}**")), "the guide does not mention {label:?}");
    browser.press(label).await;
}

/// Returns the command on the "Add a machine" page.
async fn command(browser: &Chromium) -> String {
    let text = browser.run("return document.querySelector('.add-steps code')?.textContent").await;
    text.as_str().unwrap_or_default().to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn new_user_follows_the_guide() {
    let cluster = Cluster::start(1).await;
    let browser = signed_in(&cluster, 1, "admin").await;
    let shows = async |text: &str| browser.shows(text, PAGE_TIMEOUT).await;
    shows("Set up your tailnet").await;
    select(&browser, "Create my account").await;
    browser.fill("dialog #field-name", "alice").await;
    select(&browser, "Continue").await;
    select(&browser, "Set a password").await;
    for field in ["dialog #field-password", "dialog #field-repeated"] {
        browser.fill(field, "a long enough phrase").await;
    }
    browser.press("Save").await;
    shows("1 of 6 steps done").await;

    select(&browser, "Add a machine").await;
    shows(&format!("sudo tailscale up --login-server {}", cluster.url(1))).await;
    let laptop = Tailscaled::start().await;
    let _up = laptop.start_up(&cluster.url(1), &["--hostname=laptop"]);
    select(&browser, "Approve").await;
    browser.press("Approve the login of laptop").await;
    shows("laptop has joined as alice").await;

    select(&browser, "Add a machine").await;
    select(&browser, "Create an auth key").await;
    shows("Reusable").await;
    select(&browser, "Create").await;
    shows("--authkey hskey-auth-").await;
    capture(&browser, "add-key").await;
    let desk = Tailscaled::start().await;
    desk.join(&cluster.url(1), "desk", command(&browser).await.rsplit(' ').next().expect("a key"), &[]);
    desk.prints(&["status"], "laptop").await;
    browser.press("Log in instead").await;
    browser.hides("--authkey", PAGE_TIMEOUT).await;
    select(&browser, "Machines").await;
    shows("desk").await;

    select(&browser, "Access policy").await;
    select(&browser, "Text editor").await;
    let policy = GUIDE.split("```").find_map(|block| block.strip_prefix("jsonc\n")).expect("a policy");
    browser.fill("#policy-editor", policy).await;
    select(&browser, "Review and save").await;
    shows("Save this policy?").await;
    shows("No changes in access").await;
    select(&browser, "Save").await;
    shows("The policy was saved").await;
    assert!(cluster.cli(1, "policy explain laptop desk:22").contains("ALLOWED"));

    select(&browser, "Cluster").await;
    select(&browser, "Invite a server").await;
    shows("quorumscale join qsjoin-").await;
    browser.press("Done").await;
    select(&browser, "Overview").await;
    shows("3 of 6 steps done").await;
    select(&browser, "Save the key").await;
    select(&browser, "Download backup.key").await;
    browser.click("#field-saved").await;
    select(&browser, "Use this key").await;
    shows("Backups now use your key").await;
    options_change_the_command(&browser).await;
}

async fn options_change_the_command(browser: &Chromium) {
    open_page(browser, "#/add").await;
    for (route, network) in [("192.168.77.5/24", "192.168.77.0/24"), ("fd00:1::5/64", "fd00:1::/64")] {
        browser.fill("#field-subnets", route).await;
        browser.shows(&format!("To share the subnet, use {network}."), PAGE_TIMEOUT).await;
    }
    browser.fill("#field-subnets", "10.0.0.0/8, office").await;
    browser.shows("\"office\" is not a subnet route", PAGE_TIMEOUT).await;
    assert!(
        command(browser).await.starts_with("sudo sysctl -w net.ipv4.ip_forward=1"),
        "only the next step has a command"
    );
    browser.fill("#field-subnets", "10.0.0.0/8 fd00::/64").await;
    for flag in ["advertise-exit-node", "ssh", "accept-routes"] {
        browser.click(&format!("#field-{flag}")).await;
    }
    let flags = "--advertise-routes=10.0.0.0/8,fd00::/64 --advertise-exit-node";
    assert!(command(browser).await.ends_with(&format!("{flags} --ssh --accept-routes")));

    browser.click("#field-system [value=Windows]").await;
    browser.hides("Tailscale SSH", PAGE_TIMEOUT).await;
    assert!(command(browser).await.ends_with(flags));
    browser.click("#field-system [value=iOS]").await;
    browser.hides("Create an auth key", PAGE_TIMEOUT).await;
    browser.until("document.querySelector('.add-qr')?.naturalWidth > 0", PAGE_TIMEOUT).await;
}
