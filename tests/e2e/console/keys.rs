//! Tests the Keys page.

use super::{PAGE_TIMEOUT, capture, inspect, open_page, signed_in};
use crate::policy::join;
use crate::support::{Chromium, Cluster, Machine, request};
use quorumscale_state::Scope;
use serde_json::json;

const SECRET: &str = "return document.querySelector('dialog .command code').textContent";

#[tokio::test(flavor = "multi_thread")]
async fn creates_keys_invitations_and_backups() {
    let cluster = Cluster::start(1).await;
    cluster.set_policy(1, r#"{"tagOwners": {"tag:web": []}}"#);
    let browser = signed_in(&cluster, 1, "admin").await;
    creates_a_personal_key(&cluster, &browser).await;
    creates_a_tagged_key(&cluster, &browser).await;
    finds_and_removes_auth_keys(&browser).await;
    pages_auth_keys(&cluster, &browser).await;
    manages_an_api_key(&cluster, &browser).await;
    manages_an_oauth_client(&cluster, &browser).await;
    revokes_a_link(&cluster, &browser).await;
    invites_and_backs_up(&cluster, &browser).await;
}

/// Submits the open form, and returns the secret that the next dialog shows.
async fn create(browser: &Chromium) -> String {
    browser.click("dialog button.main").await;
    browser.shows("It will not be shown again", PAGE_TIMEOUT).await;
    let secret = browser.run(SECRET).await;
    let (secret, page) = (secret.as_str().expect("a secret").to_owned(), browser.text().await);
    if page.contains("Your new auth key") {
        assert!(page.contains("--login-server http") && page.contains(&format!("--authkey {secret}")), "{page}");
    }
    browser.press("Done").await;
    secret
}

/// Chooses an action from a row's menu and confirms it.
async fn confirm(browser: &Chromium, action: &str, name: &str) {
    browser.press(&format!("Actions for {name}")).await;
    browser.press(action).await;
    browser.click("dialog button.main").await;
    browser.shows(&format!("{action}d {name}"), PAGE_TIMEOUT).await;
}

async fn is_visible(browser: &Chromium, field: &str) -> bool {
    browser.run(&format!("return document.querySelector('#field-{field}').checkVisibility()")).await == true
}

async fn creates_a_personal_key(cluster: &Cluster, browser: &Chromium) {
    open_page(browser, "#/keys").await;
    browser.press("Create an auth key").await;
    browser.fill("#field-description", "<b>Desk").await;
    browser.fill("#field-name", "alice").await;
    assert!(!is_visible(browser, "tags").await);
    join(cluster, &Machine::new("desk"), &create(browser).await).await;
    assert_eq!(cluster.nodes(1)[0]["user"]["name"], "alice");
    browser.shows("<b>Desk", PAGE_TIMEOUT).await;
    browser.shows("Used", PAGE_TIMEOUT).await;
}

async fn creates_a_tagged_key(cluster: &Cluster, browser: &Chromium) {
    browser.press("Create an auth key").await;
    browser.click("#field-kind [value=tags]").await;
    assert!(!is_visible(browser, "user").await);
    for (tags, error) in [("", "Choose at least one tag"), ("tag:wbe", "Create tag:wbe?")] {
        browser.fill("#field-tags", tags).await;
        browser.click("dialog button.main").await;
        browser.shows(error, PAGE_TIMEOUT).await;
    }
    browser.press("Cancel").await;
    browser.fill("#field-tags", "tag:web").await;
    browser.fill("#field-description", "Web servers").await;
    for option in ["reusable", "ephemeral", "preapproved"] {
        browser.click(&format!("#field-{option}")).await;
        let has_help = format!("document.querySelector('.field:has(#field-{option}) .manual-link')");
        browser.until(&has_help, PAGE_TIMEOUT).await;
    }
    inspect(browser, "auth-key", "light").await;
    let secret = create(browser).await;
    for name in ["web-1", "web-2"] {
        join(cluster, &Machine::new(name), &secret).await;
    }
    assert_eq!(cluster.nodes(1)[1]["tags"], json!(["tag:web"]));
    browser.until("document.querySelector('[data-head=Uses]')?.innerText === '2'", PAGE_TIMEOUT).await;
    browser.shows("Ephemeral, Pre-approved", PAGE_TIMEOUT).await;

    browser.fill("main [type=search]", &secret).await;
    browser.hides("<b>Desk", PAGE_TIMEOUT).await;
    assert_eq!(browser.run("return location.hash").await, format!("#/keys?q={}", &secret[..23]));
}

async fn finds_and_removes_auth_keys(browser: &Chromium) {
    browser.fill("[aria-label='Filter by status']", "active").await;
    browser.reload().await;
    confirm(browser, "Expire", "auth key 2").await;
    browser.shows("No auth keys match", PAGE_TIMEOUT).await;
    open_page(browser, "#/keys?user=alice&userId=1").await;
    confirm(browser, "Delete", "auth key 1").await;
    browser.shows("No auth keys match", PAGE_TIMEOUT).await;
    browser.press("User: alice").await;
    browser.shows("tag:web", PAGE_TIMEOUT).await;
}

async fn pages_auth_keys(cluster: &Cluster, browser: &Chromium) {
    for _ in 0..25 {
        cluster.cli(1, "preauthkeys create --user 1");
    }
    browser.reload().await;
    for (button, position) in [("Next", "26–26 of 26"), ("Previous", "1–25 of 26"), ("Next", "26–26 of 26")] {
        browser.press(button).await;
        browser.shows(position, PAGE_TIMEOUT).await;
    }
    let created = browser.run("return document.querySelector('[data-head=Created] time').dateTime").await;
    assert_eq!(created, cluster.json(1, &["preauthkeys", "list"])[0]["createdAt"]);
    // Deleting the only key on the last page returns to the first page.
    confirm(browser, "Delete", "auth key 2").await;
    let is_one_page = "document.querySelectorAll('tbody tr').length === 25 && !document.querySelector('.pager')";
    browser.until(is_one_page, PAGE_TIMEOUT).await;
}

async fn manages_an_api_key(cluster: &Cluster, browser: &Chromium) {
    browser.press("API keys").await;
    browser.press("Create an API key").await;
    browser.fill("#field-role", "network-admin").await;
    let (url, bearer) = (format!("{}/api/v1/user", cluster.url(1)), format!("Bearer {}", create(browser).await));
    let status = async || request("GET", &url, &[("authorization", &bearer)], b"").await.expect("a response").status;
    assert_eq!(status().await, 200);
    browser.shows("Network admin", PAGE_TIMEOUT).await;
    confirm(browser, "Expire", "API key 1").await;
    assert_eq!(status().await, 401);
    confirm(browser, "Delete", "API key 1").await;
    browser.shows("No API keys yet", PAGE_TIMEOUT).await;
}

async fn manages_an_oauth_client(cluster: &Cluster, browser: &Chromium) {
    browser.press("OAuth clients").await;
    browser.press("Create an OAuth client").await;
    browser.fill("#field-tags", "tag:web").await;
    assert!(create(browser).await.contains("-client-"));
    browser.press("Actions for OAuth client").await;
    browser.press("Edit").await;
    for (scopes, result) in [("dsn", "dsn is not a scope"), (&Scope::ASKED_FOR.join(" "), "Updated OAuth client")] {
        browser.fill("#field-scopes", scopes).await;
        browser.press("Save").await;
        browser.shows(result, PAGE_TIMEOUT).await;
    }
    let client = &cluster.json(1, &["oauth-clients", "list"])[0];
    assert_eq!(client["scopes"].as_array().map(Vec::len), Some(Scope::ASKED_FOR.len()));
    assert_eq!(client["tags"], json!(["tag:web"]));
    confirm(browser, "Delete", "OAuth client").await;
    browser.shows("No OAuth clients yet", PAGE_TIMEOUT).await;
}

async fn revokes_a_link(cluster: &Cluster, browser: &Chromium) {
    cluster.cli(1, "console");
    browser.press("Console sessions").await;
    browser.shows("Unused link", PAGE_TIMEOUT).await;
    confirm(browser, "Revoke", "link").await;
    browser.hides("Unused link", PAGE_TIMEOUT).await;
}

async fn invites_and_backs_up(cluster: &Cluster, browser: &Chromium) {
    open_page(browser, "#/cluster").await;
    browser.press("Invite a server").await;
    browser.shows("Run this on the new server", PAGE_TIMEOUT).await;
    let command = browser.run(SECRET).await;
    assert!(command.as_str().expect("a command").starts_with("sudo quorumscale join qsjoin-"), "{command}");
    browser.press("Done").await;
    browser.press("Revoke").await;
    browser.shows("was revoked", PAGE_TIMEOUT).await;

    // Send the button's request directly, to avoid the browser's save dialog.
    let download = "return fetch('/api/v1/cluster/snapshot', {method: 'POST',
            body: JSON.stringify({passphrase: 'correct horse'}), headers: {'Content-Type': 'application/json'}})
        .then((answer) => answer.blob()).then((file) => new Promise((done) => {
            const reader = new FileReader();
            reader.onload = () => done(reader.result.split(',')[1]);
            reader.readAsDataURL(file);
        }))";
    let backup = browser.run(download).await;
    let file = cluster.dir().join("browser.snapshot");
    let bytes = base64::Engine::decode(&base64::engine::general_purpose::STANDARD, backup.as_str().expect("a file"));
    std::fs::write(&file, bytes.expect("base64")).expect("a file");
    let inspect = ["cluster", "snapshot", "inspect", file.to_str().expect("a path")];
    let found = cluster.run_without_config(&[("QUORUMSCALE_SNAPSHOT_PASSPHRASE", "correct horse")], &inspect);
    assert!(found.status.success(), "{found:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn lists_are_sorted_and_mark_suspended_keys() {
    let cluster = Cluster::start(1).await;
    for name in ["bob", "carol", "ann"] {
        cluster.create_user(1, name);
        cluster.cli(1, &format!("preauthkeys create -u {name} -d {name}"));
        cluster.cli(1, &format!("apikeys create --owner {name}"));
    }
    cluster.cli(1, "users disable carol");
    assert!(cluster.cli(1, "apikeys list").contains("carol (suspended)"));
    assert!(cluster.cli(1, "preauthkeys list --details").contains("suspended"));
    let browser = signed_in(&cluster, 1, "admin").await;
    let order =
        "[...document.querySelectorAll('main tbody tr')].map((row) => row.innerText.match(/ann|bob|carol/)).join()";
    for (page, column, ascending, descending, mark) in [
        ("users", "Joined", "bob,carol,ann", "ann,carol,bob", "Disabled"),
        ("keys", "Owner", "ann,bob,carol", "carol,bob,ann", "Suspended"),
        ("keys/api", "API key", "ann,bob,carol", "carol,bob,ann", "Suspended"),
    ] {
        open_page(&browser, &format!("#/{page}")).await;
        browser.shows(mark, PAGE_TIMEOUT).await;
        for expected in [ascending, descending] {
            let header =
                format!("[...document.querySelectorAll('th button')].find((it) => it.innerText === {column:?})");
            browser.until(&format!("!{header}.ariaBusy"), PAGE_TIMEOUT).await;
            browser.run(&format!("{header}.click()")).await;
            browser.until(&format!("{order} === {expected:?}"), PAGE_TIMEOUT).await;
        }
        capture(&browser, &format!("sorted-{}", page.replace('/', "-"))).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn adopts_a_key_with_its_machines_and_a_single_machine() {
    let cluster = Cluster::start(1).await;
    cluster.create_user(1, "bob");
    cluster.cli(1, "users set-role --name bob admin");
    let reusable = cluster.cli(1, "preauthkeys create --tags tag:web --reusable");
    let single_use = cluster.cli(1, "preauthkeys create --tags tag:db");
    cluster.cli(1, "users disable --name bob --force");
    join(&cluster, &Machine::new("web"), &reusable).await;
    join(&cluster, &Machine::new("db"), &single_use).await;
    let deadlines = cluster.nodes(1);
    let is_kept = |index: usize| cluster.nodes(1)[index]["expiry"] != deadlines[index]["expiry"];

    let browser = signed_in(&cluster, 1, "admin").await;
    open_page(&browser, "#/keys").await;
    browser.shows("node:2", PAGE_TIMEOUT).await;
    capture(&browser, "orphans").await;
    browser.press("Adopt").await;
    browser.shows("These machines got access through it", PAGE_TIMEOUT).await;
    browser.shows("web (ID 1)", PAGE_TIMEOUT).await;
    capture(&browser, "adopt-key").await;
    create(&browser).await;
    browser.hides("auth-key:1", PAGE_TIMEOUT).await;
    assert_eq!([is_kept(0), is_kept(1)], [true, false]);

    browser.press("Adopt").await;
    browser.shows("Adopt db?", PAGE_TIMEOUT).await;
    browser.shows("Check that you recognize this machine. It gets its normal key expiry back.", PAGE_TIMEOUT).await;
    capture(&browser, "adopt-machine").await;
    browser.click("dialog button.main").await;
    browser.shows("Adopted db.", PAGE_TIMEOUT).await;
    browser.hides("Credentials and machines to adopt", PAGE_TIMEOUT).await;
    assert!(is_kept(1));
}
