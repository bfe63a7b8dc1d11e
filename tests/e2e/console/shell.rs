//! Tests signing in, navigation, themes, search and the manual.

use super::{PAGE_TIMEOUT, open_page, signed_in};
use crate::support::{Chromium, Cluster, Fleet, Network, Up, request};

#[tokio::test(flavor = "multi_thread")]
async fn link_is_single_use_and_read_only() {
    let cluster = Cluster::start(1).await;
    cluster.create_user(1, "bob");
    let link = cluster.ok(1, &["console", "--role", "read-only"]);
    let link = link.lines().next().expect("a link");
    let browser = Chromium::start().await;
    browser.visit(link).await;
    browser.shows("auditor", PAGE_TIMEOUT).await;
    open_page(&browser, "#/users").await;
    browser.shows("bob", PAGE_TIMEOUT).await;
    assert_eq!(
        browser.run("return document.querySelectorAll('main [data-writes]').length").await,
        0,
        "an auditor should see no controls that write"
    );
    let forced = "return fetch('/api/v1/user/1', {method: 'DELETE'}).then((answer) => answer.status)";
    assert_eq!(browser.run(forced).await, 403);

    let other = Chromium::start().await;
    other.visit(link).await;
    other.shows("has already been used or has expired", PAGE_TIMEOUT).await;

    // Revoking the session through the API signs the browser out.
    let session = browser.run("return fetch('/api/v1/console/session').then((answer) => answer.json())").await;
    let key = cluster.ok(1, &["apikeys", "create"]);
    let session_url = format!("{}/api/v1/console/sessions/{}", cluster.url(1), session["id"].as_str().expect("an id"));
    let headers = [("authorization", format!("Bearer {}", key.trim()))];
    let headers = headers.iter().map(|(name, value)| (*name, value.as_str())).collect::<Vec<_>>();
    assert_eq!(request("DELETE", &session_url, &headers, b"").await.expect("a response").status, 200);
    browser.visit(&format!("{}/console/#/keys", cluster.url(1))).await;
    browser.shows("Your session has ended", PAGE_TIMEOUT).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn late_rejection_does_not_end_the_next_session() {
    let cluster = Cluster::start(1).await;
    let browser = signed_in(&cluster, 1, "admin").await;
    let hold_rejections = "const send = fetch, released = new Promise((done) => window.release = done);
        window.streams = [];
        window.fetch = async (url, init) => {
          const response = await send(url, init);
          if (url === '/api/v1/events') streams.push(response.status);
          if (response.status === 401) await released;
          return response;
        }";
    browser.run(hold_rejections).await;
    browser.press("Sign out").await;
    browser.until("streams.at(-1) === 401", PAGE_TIMEOUT).await;
    browser.visit(cluster.cli(1, "console --role admin").lines().next().expect("a link")).await;
    browser.until("document.querySelector('#menu a')", PAGE_TIMEOUT).await;

    browser.run("release()").await;
    assert_eq!(browser.run("return document.querySelector('#menu a') !== null").await, true, "was signed out");
    browser.until("streams.at(-1) === 200", PAGE_TIMEOUT).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn search_theme_and_navigation_work() {
    let cluster = Cluster::start(1).await;
    cluster.create_user(1, "carol");
    cluster.set_policy(1, r#"{"groups": {"group:oncall": ["carol@"]}}"#);
    cluster.cli(1, "services create ledger --ports 443");
    let key = cluster.cli(1, "preauthkeys create -u carol --description kiosks");
    let fleet = Fleet::start(&[]);
    fleet.up("plotter", Up::at(cluster.url(1)).key(&key)).await.running().await;
    let browser = signed_in(&cluster, 1, "admin").await;

    hash_change_is_awaited(&browser).await;
    search_opens_results(&browser).await;
    search_reports_failures(&browser).await;
    phone_menu_opens_and_closes(&browser).await;
    theme_is_remembered(&browser).await;
    super::components::check(&browser).await;
    outdated_tab_reloads(&browser).await;
    failed_start_is_retried(&browser).await;

    browser.visit(&format!("{}/console/manual", cluster.url(1))).await;
    search(&browser, "disable the console").await;
    browser.key("Enter").await;
    browser.until("location.href.endsWith('/manual/guides/console#disable-the-console')", PAGE_TIMEOUT).await;
    browser.press("Copy").await;
    browser.shows("Copied", PAGE_TIMEOUT).await;
    assert_eq!(browser.clipboard().await, "quorumscale console");
    browser.press("Third-party licenses").await;
    browser.shows("@codemirror/view", PAGE_TIMEOUT).await;
}

async fn search(browser: &Chromium, text: &str) {
    browser.key("Control+k").await;
    browser.type_text(text).await;
}

async fn arrives_at(browser: &Chromium, fragment: &str) {
    browser.until(&format!("decodeURIComponent(location.hash) === {fragment:?}"), PAGE_TIMEOUT).await;
    super::wait_until_loaded(browser).await;
}

/// Every script starts by awaiting `hashChanged`, so that it cannot see the previous page.
async fn hash_change_is_awaited(browser: &Chromium) {
    let navigate = "location.hash = '#/users'; await window.hashChanged; return document.title.split(' - ')[0]";
    assert_eq!(browser.run(navigate).await, "Users");
}

async fn search_opens_results(browser: &Chromium) {
    search(browser, "oncall").await;
    browser.click("dialog [href^='#/groups/']").await;
    arrives_at(browser, "#/groups/group:oncall").await;
    for (text, fragment) in [
        ("plotter", "#/machines/1"),
        ("carol", "#/users/1"),
        ("kiosks", "#/keys?q=kiosks"),
        ("ledger", "#/services/svc:ledger"),
        ("oncall", "#/users/1"),
        ("devices.approval", "#/settings/devices.approval"),
        ("dns.search_domains", "#/network/advanced/dns.search_domains"),
        ("sso", "#/settings/oidc.issuer"),
        ("invite", "#/users"),
        ("derp", "#/network"),
    ] {
        search(browser, text).await;
        browser.key("Enter").await;
        arrives_at(browser, fragment).await;
    }
    for key in ["/", "ArrowDown", "ArrowDown", "Enter"] {
        browser.key(key).await;
    }
    arrives_at(browser, "#/machines").await;

    // In a text field, a slash is only a character.
    browser.focus("main input[type=search]").await;
    browser.type_text("10.0.0.0/8").await;
    assert_eq!(browser.run("return document.activeElement.value").await, "10.0.0.0/8");
}

async fn search_reports_failures(browser: &Chromium) {
    browser.block("*/headings.txt").await;
    search(browser, "<b>&").await;
    browser.shows("No results for “<b>&”. Could not search: manual.", PAGE_TIMEOUT).await;
    browser.key("Escape").await;
}

async fn phone_menu_opens_and_closes(browser: &Chromium) {
    let is_open = "return document.querySelector('#menu').checkVisibility()";
    browser.resize(390, 844).await;
    assert_eq!(browser.run(is_open).await, false);
    browser.press("Menu").await;
    assert_eq!(browser.run(is_open).await, true);
    browser.press("Users").await;
    assert_eq!(browser.run(is_open).await, false);
}

async fn theme_is_remembered(browser: &Chromium) {
    let is_light = "return getComputedStyle(document.body).backgroundColor === 'rgb(255, 255, 255)'";
    for (system, choice, expected) in [("light", "Dark", false), ("dark", "Light", true), ("dark", "System", false)] {
        browser.color_scheme(system).await;
        browser.press(&format!("{choice} theme")).await;
        assert_eq!(browser.run(is_light).await, expected, "{choice}");
        browser.reload().await;
        assert_eq!(browser.run(is_light).await, expected, "{choice} after a reload");
    }
}

/// Simulates an upgrade, after which the server no longer has this tab's modules.
async fn outdated_tab_reloads(browser: &Chromium) {
    open_page(browser, "#/users").await;
    browser.block("*/webhooks.js").await;
    let upgrade = "const send = fetch; window.isOldTab = true;
        window.fetch = (url, init) => send(url.replace('/assets/', '/assets/old'), init);
        location.hash = '#/webhooks'";
    browser.run(upgrade).await;
    browser.until("!window.isOldTab", PAGE_TIMEOUT).await;
    // The module is still blocked, which must not cause another reload.
    browser.shows("Could not load this page's files. If replicas are being upgraded", PAGE_TIMEOUT).await;
}

async fn failed_start_is_retried(browser: &Chromium) {
    browser.block("*/sidebar.js").await;
    browser.run("location.reload()").await;
    browser.until("sessionStorage.reloads > 0", PAGE_TIMEOUT).await;
    browser.block("*/nothing.js").await;
    browser.until("document.querySelector('main h1')?.innerText === 'Webhooks'", PAGE_TIMEOUT).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn browser_ignores_other_tests_networks() {
    let cluster = Cluster::start(1).await;
    let browser = signed_in(&cluster, 1, "admin").await;
    // Chromium only aborts requests that are waiting for a connection, so keep its queue full.
    let start =
        "const poll = async (_, n) => { while (!window.isDone) await (await fetch(`/api/v1/user?name=u${n}`)).text() };
        window.polling = Promise.all(Array.from({length: 30}, poll)).then(() => 'no errors', String)";
    browser.run(start).await;
    let network = Network::require();
    (1..=3).for_each(|id| network.attach(id).expect("a namespace"));
    assert_eq!(browser.run("window.isDone = true; return window.polling").await, "no errors");
}
