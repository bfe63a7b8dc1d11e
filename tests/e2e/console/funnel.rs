//! The Funnel page, and Funnel's badges on the Machines page.

use super::{PAGE_TIMEOUT, RECORD_ERRORS, capture, inspect_all_viewports, open_page, wait_until_loaded};
use crate::support::funnel::{FunnelLan, OUTSIDE, POLICY};
use crate::support::lan::{Lan, TIMEOUT, address_of, host_of};
use crate::support::tunnel::Tunnel;
use crate::support::{Chromium, program};

/// Forwards a loopback port to replica 1, because the browser runs outside the LAN's namespaces.
async fn open_tunnel(net: &FunnelLan) -> Tunnel {
    Tunnel::open(net.lan.command(OUTSIDE), (address_of(host_of(1)), 8080).into()).await
}

async fn sign_in(tunnel: &Tunnel, lan: &Lan, role: &str) -> Chromium {
    let printed = lan.cli(1, &format!("console --role {role} --owner alice"));
    let (_, link) = printed.lines().next().and_then(|line| line.split_once("/console")).expect("a link");
    let browser = Chromium::start().await;
    browser.resize(1280, 800).await;
    browser.visit(&format!("{}/console{link}", tunnel.url)).await;
    wait_until_loaded(&browser).await;
    open_page(&browser, "#/funnel").await;
    browser
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow, and needs root"]
async fn admin_sets_up_funnel() {
    let mut net = FunnelLan::new("").await;
    let (installed, missing) = (program("tailscaled"), net.dir().join("tailscaled"));
    net.lan.reconfigure(3, &installed.display().to_string(), &missing.display().to_string());
    net.lan.start().await;
    let tunnel = open_tunnel(&net).await;
    let browser = sign_in(&tunnel, &net.lan, "admin").await;
    let shows = async |text: &str| browser.shows(text, TIMEOUT).await;
    browser.run(RECORD_ERRORS).await;
    shows("No node may use Funnel").await;
    capture(&browser, "funnel-disabled").await;
    browser.click("#funnel-switch").await;
    browser.press("Cancel").await;
    assert_eq!(browser.run("return document.querySelector('#funnel-switch').checked").await, false);

    // The page names the missing program, and follows each fix without a reload.
    browser.click("#funnel-switch").await;
    browser.press("Enable Funnel").await;
    shows("2 of 3 ready").await;
    shows("funnel.tailscaled_path").await;
    net.set_policy(1, POLICY);
    shows("Degraded").await;
    inspect_all_viewports(&browser, "funnel-degraded").await;
    std::os::unix::fs::symlink(installed, missing).expect("a link");
    shows("3 of 3 ready").await;
    let _web = net.publish(20, "web").await;
    shows("web.net.example.com").await;
    super::submit(&browser, "funnel", "Add a domain", &[("domain", "app.example.org"), ("hosts", "web")]).await;
    shows("serve set-raw").await;
    browser.press("Done").await;
    shows("app.example.org does not resolve").await;
    inspect_all_viewports(&browser, "funnel-ready").await;

    open_page(&browser, "#/machines").await;
    let badges = "return [...document.querySelectorAll('main .badge')].map((badge) => badge.textContent)
        .filter((text) => ['Funnel on', 'Ingress'].includes(text)).join()";
    assert_eq!(browser.run(badges).await, "Ingress,Ingress,Ingress,Funnel on");
    capture(&browser, "funnel-machines").await;
    browser.press("funnel-ingress-1").await;
    shows("Managed by").await;
    capture(&browser, "funnel-ingress").await;

    open_page(&browser, "#/funnel").await;
    browser.click("#funnel-switch").await;
    shows("1 machine will not be public until you enable it again").await;
    browser.press("Disable Funnel").await;
    shows("Blocked").await;
    capture(&browser, "funnel-blocked").await;
    assert!(net.fetch(2, "web").is_err());
    open_page(&browser, "#/audit").await;
    shows("disabled Funnel").await;
    shows("joined as a Funnel ingress for replica 3").await;
    assert_eq!(browser.run("return errors").await, serde_json::json!([]));
    drop(browser);

    let browser = sign_in(&tunnel, &net.lan, "network-admin").await;
    browser.shows("An admin can enable Funnel", PAGE_TIMEOUT).await;
    assert_eq!(browser.run("return document.querySelectorAll('#funnel-switch').length").await, 0);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow, and needs root"]
async fn one_dialog_sets_up_the_requirements() {
    let mut net = FunnelLan::without_dns().await;
    net.lan.start().await;
    net.set_policy(1, r#"{"tagOwners": {"tag:web": []}}"#);
    let tunnel = open_tunnel(&net).await;
    let browser = sign_in(&tunnel, &net.lan, "admin").await;
    browser.click("#funnel-switch").await;
    for (field, value) in [("domain", "net.example.com"), ("nameServers", "vpn.example.com"), ("allow", "tag:wbe")] {
        browser.fill(&format!("#field-{field}"), value).await;
    }
    browser.press("Enable Funnel").await;
    browser.shows("adding the funnel attribute", TIMEOUT).await;
    browser.fill("#field-allow", "tag:web").await;
    capture(&browser, "funnel-setup").await;
    browser.press("Enable Funnel").await;
    browser.shows("with an NS record for vpn.example.com", TIMEOUT).await;
    browser.press("Done").await;
    browser.shows("3 of 3 ready", TIMEOUT).await;
    capture(&browser, "funnel-set-up").await;

    // An ingress that joins after tailnet lock was enabled needs a signature.
    let signer = net.add_node(20, "signer", "tag:web").await;
    net.lan.cli(1, "lock allow-init signer");
    signer.lock(&format!("init --confirm {}", signer.lock_key()));
    net.lan.cli(1, "nodes delete funnel-ingress-2 --force");
    for page in ["lock", "approve"] {
        open_page(&browser, &format!("#/{page}")).await;
        browser.shows("Signing this ingress weakens the lock", TIMEOUT).await;
        capture(&browser, &format!("{page}-ingress")).await;
    }
    assert!(net.lan.cli(1, "lock status").contains("anyone who compromises its replica"));
    let pending = String::from_utf8(net.lan.run(1, "nodes pending").stderr).expect("text");
    assert!(pending.contains("need a tailnet lock signature: 1"), "{pending}");
}
