//! The Tailnet lock page, and locked-out machines on other pages.

use super::{PAGE_TIMEOUT, capture, inspect, open_page, signed_in, submit};
use crate::support::{Chromium, Cluster, Settings, Tailscaled};

/// Runs the command that an element shows on a client.
async fn run_shown(browser: &Chromium, container: &str, client: &Tailscaled) -> String {
    let command = browser.run(&format!("return document.querySelector('{container} .command code').innerText")).await;
    client.lock(command.as_str().and_then(|text| text.strip_prefix("tailscale lock ")).expect("a lock command"))
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow, and needs root"]
async fn admin_sets_up_the_lock() {
    let cluster = Cluster::start_with(1, Settings { network: true, ..Settings::default() }).await;
    cluster.create_user(1, "alice");
    let key = cluster.cli(1, "preauthkeys create --user 1 --reusable");
    let laptop = cluster.lock_client(20, 1, "laptop", &key).await;
    // Chromium aborts its requests when a network interface appears, so this client shares the first one's host.
    let web = Tailscaled::start_in_namespace(cluster.network(), 20, None).await;
    let browser = signed_in(&cluster, 1, "admin").await;
    let shows = async |text: &str| browser.shows(text, PAGE_TIMEOUT).await;

    submit(&browser, "lock", "Allow initialization", &[("machine", "lap")]).await;
    shows("No machine has the name or address \"lap\"").await;
    browser.fill("#field-machine", "laptop").await;
    browser.click("dialog[open] button.main").await;
    browser.press("Withdraw consent").await;
    browser.hides("may enable the lock until", PAGE_TIMEOUT).await;
    assert!(laptop.try_lock(&format!("init --confirm {}", laptop.lock_key())).is_err());

    // The pasted keys survive the change of the consent.
    browser.fill("#lock-keys", "tlpub:12").await;
    shows("Entry 1 is not a key").await;
    browser.fill("#lock-keys", &laptop.lock_key()).await;
    submit(&browser, "lock", "Allow initialization", &[("machine", "laptop")]).await;
    shows("laptop may enable the lock until").await;
    inspect(&browser, "lock-setup", "light").await;
    capture(&browser, "lock-setup").await;
    let output = run_shown(&browser, ".add-steps li:last-child", &laptop).await;
    shows("All machines are signed").await;
    shows(&laptop.lock_key()).await;

    web.join(&cluster.url(1), "web", &key, &[]);
    open_page(&browser, "#/machines?status=locked-out").await;
    let only_web = "[...document.querySelectorAll('tbody tr')].map((row) => /web.*Locked out/s.test(row.innerText))";
    browser.until(&format!("{only_web}.join() === 'true'"), PAGE_TIMEOUT).await;
    open_page(&browser, "#/approve").await;
    shows(&format!("tailscale lock sign {} {}", web.node_key(), web.lock_key())).await;
    open_page(&browser, "#/").await;
    shows("Tailnet lock is blocking 1 machine").await;
    open_page(&browser, "#/machines/2").await;
    shows(&format!("tailscale lock sign {} {}", web.node_key(), web.lock_key())).await;
    capture(&browser, "lock-machine").await;

    submit(&browser, "add", "Create an auth key", &[]).await;
    shows("tailscale lock sign tskey-auth-").await;
    laptop.wait_until_signed().await;
    run_shown(&browser, ".add-steps li:last-child", &laptop).await;
    open_page(&browser, "#/lock").await;
    shows("Auth key 2").await;
    inspect(&browser, "lock-enabled", "light").await;
    capture(&browser, "lock-enabled").await;
    run_shown(&browser, ".lock-machines", &laptop).await;
    shows("All machines are signed").await;
    laptop.accepts_peer(&web).await;

    let secret = output.split_whitespace().find(|word| word.starts_with("disablement-secret:")).expect("a secret");
    laptop.lock(&format!("disable {secret}"));
    shows("Disabled on").await;
    open_page(&browser, "#/audit").await;
    for sentence in ["allowed laptop to enable tailnet lock", "signed the machine web", "disabled tailnet lock"] {
        shows(sentence).await;
    }
    capture(&browser, "lock-audit").await;

    let auditor = signed_in(&cluster, 1, "auditor").await;
    open_page(&auditor, "#/lock").await;
    auditor.shows("Only an admin can give this consent", PAGE_TIMEOUT).await;
}
