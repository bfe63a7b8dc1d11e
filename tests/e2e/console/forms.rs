//! Tests that saving a form without editing it changes nothing.

use super::{PAGE_TIMEOUT, open_page, signed_in};
use crate::policy::join;
use crate::support::{Cluster, Machine, Provider};

#[tokio::test(flavor = "multi_thread")]
async fn key_expiry_keeps_its_time() {
    let cluster = Cluster::start(1).await;
    join(&cluster, &Machine::new("laptop"), &cluster.key_of_new_user("bob")).await;
    cluster.cli(1, "nodes expire -i 1 -e 2099-06-15T18:30:00Z");
    let browser = signed_in(&cluster, 1, "admin").await;
    open_page(&browser, "#/machines/1").await;
    browser.choose("Actions for laptop", "Key expiry").await;
    browser.press("Save").await;
    browser.shows("is unchanged", PAGE_TIMEOUT).await;
    assert_eq!(cluster.nodes(1)[0]["expiry"], "2099-06-15T18:30:00Z");
}

#[tokio::test(flavor = "multi_thread")]
async fn single_sign_on_keeps_its_adjustments() {
    let (cluster, provider) = (Cluster::start(1).await, Provider::start().await);
    let issuer = format!("oidc.issuer={}", provider.issuer);
    let client = ["oidc.client_id=quorumscale", "oidc.client_secret=a secret: with + signs"];
    cluster.ok(1, &["settings", "set", &issuer, client[0], client[1]]);
    let adjusted =
        ["oidc.scope=openid,groups", "oidc.extra_params={prompt: login}", "oidc.email_verified_required=false"];
    cluster.ok(1, &["settings", "set", adjusted[0], adjusted[1], adjusted[2]]);
    let keys = ["scope", "extra_params", "email_verified_required", "pkce.enabled"];
    let values = || keys.map(|key| cluster.cli(1, &format!("settings get oidc.{key}")));
    let before = values();

    let browser = signed_in(&cluster, 1, "admin").await;
    open_page(&browser, "#/settings/oidc.issuer").await;
    for (secret, result) in
        [("", "Single sign-on is unchanged"), ("a secret: with + signs", "Single sign-on is set up")]
    {
        browser.press("Set up single sign-on").await;
        browser.press("Continue").await;
        browser.fill("#field-secret", secret).await;
        browser.press("Save").await;
        browser.shows(result, PAGE_TIMEOUT).await;
        assert_eq!(values(), before);
    }
}
