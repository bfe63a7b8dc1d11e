//! Tests that saving a form without editing it changes nothing.

use super::{PAGE_TIMEOUT, open_page, signed_in};
use crate::policy::join;
use crate::support::{Cluster, Machine, Provider};
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::Path;

/// The forms, and the commands that create something for each of them to edit.
fn catalog() -> Value {
    serde_json::from_str(include_str!("forms.json")).expect("valid JSON")
}

fn texts(list: &Value) -> Vec<&str> {
    list.as_array().expect("a list").iter().map(|item| item.as_str().expect("text")).collect()
}

/// Adds the file and the top-level function of each form in a directory.
fn find_forms(root: &Path, directory: &Path, found: &mut BTreeSet<String>) {
    for entry in std::fs::read_dir(directory).expect("a directory") {
        let path = entry.expect("an entry").path();
        if path.is_dir() {
            find_forms(root, &path, found);
        } else if path.extension().is_some_and(|it| it == "js") && !path.ends_with("ui/form.js") {
            let source = std::fs::read_to_string(&path).expect("a module");
            let mut function = "";
            for line in source.lines() {
                let mut words = line.split([' ', '(']).skip_while(|word| ["export", "default", "async"].contains(word));
                if matches!(words.next(), Some("function" | "const" | "class")) {
                    function = words.next().unwrap_or_default();
                }
                if [" form(", "(form(", "editForm(", ": form)(", "\"form\","].iter().any(|call| line.contains(call)) {
                    found.insert(format!("{} {function}", path.strip_prefix(root).expect("an asset").display()));
                }
            }
        }
    }
}

#[test]
fn every_form_is_listed() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/edge/console/assets");
    let (catalog, mut found) = (catalog(), BTreeSet::new());
    find_forms(&root, &root, &mut found);
    let edits = catalog["edits"].as_array().expect("a list").iter().map(|it| it["form"].as_str().expect("a name"));
    let listed: BTreeSet<String> = edits.chain(texts(&catalog["others"])).map(String::from).collect();
    let differences: Vec<_> = found.symmetric_difference(&listed).collect();
    assert!(
        differences.is_empty(),
        "update tests/e2e/console/forms.json, where a form that shows stored values belongs in \"edits\": {differences:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn every_unedited_form_changes_nothing() {
    let (cluster, provider, catalog) = (Cluster::start(1).await, Provider::start().await, catalog());
    let (policy, secret) = (cluster.file("forms.json", &catalog["policy"].to_string()), cluster.file("token", "token"));
    for line in texts(&catalog["setup"]) {
        let line = line.replace("{issuer}", &provider.issuer).replace("{policy}", &policy);
        cluster.cli(1, &line.replace("{secret}", &secret));
    }
    let browser = signed_in(&cluster, 1, "admin").await;
    for edit in catalog["edits"].as_array().expect("a list") {
        let (buttons, secret) = (texts(&edit["press"]), edit["secret"].as_str());
        let mut paths = texts(&catalog["state"]);
        // The audit log has every change, but a secret that has to be entered again counts as one.
        paths.extend(secret.is_none().then_some("v1/audit"));
        let state = format!(
            "return Promise.all({paths:?}.map(async (path) => {{
               const response = await fetch('/api/' + path);
               if (!response.ok) throw new Error(path + ': ' + response.status);
               return response.json();
             }}))"
        );
        open_page(&browser, &format!("#/{}", edit["page"].as_str().expect("a page"))).await;
        let before = browser.run(&state).await;
        for button in &buttons {
            browser.press(button).await;
        }
        if let Some(field) = secret {
            browser.fill(field, "token").await;
        }
        if buttons.is_empty() {
            browser.run("for (const form of document.querySelectorAll('main form')) form.requestSubmit()").await;
            let is_idle = "!document.querySelector('main form [aria-busy], .settings-marker:not([hidden])')";
            browser.until(is_idle, PAGE_TIMEOUT).await;
        } else {
            browser.click("dialog[open] button.main").await;
            browser.until("!document.querySelector('dialog[open] form')", PAGE_TIMEOUT).await;
            // Some forms are followed by instructions.
            browser.run("document.querySelector('dialog[open]')?.close()").await;
        }
        assert_eq!(browser.run(&state).await, before, "{edit}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn unsaved_settings_survive_a_visit_to_another_page() {
    let cluster = Cluster::start(1).await;
    let browser = signed_in(&cluster, 1, "admin").await;
    open_page(&browser, "#/settings/smtp.username").await;
    browser.fill("[id='setting-smtp.username']", "postmaster").await;
    open_page(&browser, "#/machines").await;
    browser.shows("Keeping 1 unsaved setting", PAGE_TIMEOUT).await;
    let asks = "return !dispatchEvent(new Event('beforeunload', {cancelable: true}))";
    assert_eq!(browser.run(asks).await, true);

    browser.key("Control+k").await;
    browser.type_text("mail server").await;
    browser.press("SMTP server").await;
    browser.shows("1 unsaved change", PAGE_TIMEOUT).await;
    assert_eq!(browser.run("return document.getElementById('setting-smtp.username').value").await, "postmaster");
    browser.press("Discard").await;
    assert_eq!(browser.run(asks).await, false);
}

#[tokio::test(flavor = "multi_thread")]
async fn wrong_client_secret_is_reported_when_it_is_saved() {
    let (cluster, provider) = (Cluster::start(1).await, Provider::start().await);
    let set = |secret| {
        let issuer = provider.issuer.as_str();
        let words =
            ["settings", "set", "oidc.issuer", issuer, "oidc.client_id", "quorumscale", "oidc.client_secret", secret];
        String::from_utf8(cluster.run(1, &words).stderr).expect("text")
    };
    assert!(set("wrong").contains("invalid_client"));
    assert!(!set("a secret: with + signs").contains("will fail"));

    let browser = signed_in(&cluster, 1, "admin").await;
    open_page(&browser, "#/settings/oidc.issuer").await;
    browser.press("Set up single sign-on").await;
    browser.press("Continue").await;
    browser.fill("#field-secret", "wrong").await;
    browser.press("Save").await;
    browser.shows("check the client ID, the client secret", PAGE_TIMEOUT).await;
    assert!(!browser.text().await.contains("Single sign-on is set up"));
}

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
