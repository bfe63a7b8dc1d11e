//! Drives the web console in Chromium, against real replicas and clients.

mod approve;
mod apps;
mod audit;
mod claims;
mod clones;
mod components;
mod diagnose;
mod forms;
mod funnel;
mod getting_started;
mod journeys;
mod keys;
mod lock;
mod machines;
mod network;
mod overview;
mod policy;
mod recording;
mod services;
mod settings;
mod shell;
mod tailnets;
mod traffic;
mod upgrade;
mod users;

use crate::support::{Chromium, Cluster, Fleet, Up};
use std::path::{Path, PathBuf};
use std::time::Duration;

pub const PAGE_TIMEOUT: Duration = Duration::from_secs(30);

const VIEWPORTS: [(&str, u32, u32, &str); 3] =
    [("light", 1280, 800, "light"), ("dark", 1280, 800, "dark"), ("phone", 390, 844, "light")];

pub const PAGES: [(&str, &str); 29] = [
    ("overview", "#/"),
    ("machines", "#/machines"),
    ("machine", "#/machines/1"),
    ("diagnose", "#/diagnose"),
    ("services", "#/services"),
    ("applications", "#/apps"),
    ("trash", "#/trash"),
    ("account", "#/account"),
    ("approve", "#/approve"),
    ("add", "#/add"),
    ("policy", "#/policy"),
    ("editor", "#/policy/edit"),
    ("groups", "#/groups"),
    ("group", "#/groups/group:developers"),
    ("person", "#/users/1"),
    ("dns-settings", "#/network/advanced"),
    ("policy-tests", "#/policy/tests"),
    ("history", "#/policy/history"),
    ("users", "#/users"),
    ("keys", "#/keys"),
    ("lock", "#/lock"),
    ("funnel", "#/funnel"),
    ("recording", "#/recording"),
    ("network", "#/network"),
    ("cluster", "#/cluster"),
    ("events", "#/cluster/events"),
    ("settings", "#/settings"),
    ("webhooks", "#/webhooks"),
    ("audit", "#/audit"),
];

/// Opens the console and signs in with the given role.
pub async fn signed_in(cluster: &Cluster, replica: u64, role: &str) -> Chromium {
    let link = cluster.ok(replica, &["console", "--role", role, "--owner", "alice"]);
    let browser = Chromium::start().await;
    browser.resize(1280, 800).await;
    browser.visit(link.lines().next().expect("a link")).await;
    wait_until_loaded(&browser).await;
    browser
}

/// Saves a screenshot of each page if `QUORUMSCALE_SCREENSHOTS` names a directory. See `tests/console/run`.
#[tokio::test(flavor = "multi_thread")]
async fn every_page_fits_and_is_accessible() {
    let cluster = Cluster::start(3).await;
    let fleet = Fleet::start(&[]);
    let user = cluster.create_user(1, "alice");
    cluster.create_user(1, "<b>bob");
    let policy = cluster.dir().join("policy.hujson");
    std::fs::write(&policy, POLICY).expect("a policy");
    cluster.ok(1, &["policy", "set", "-f", policy.to_str().expect("a path")]);
    let key = cluster.ok(1, &["preauthkeys", "create", "--user", &user, "--reusable"]);
    for name in ["laptop", "phone"] {
        fleet.up(name, Up::at(cluster.url(1)).key(key.trim())).await.running().await;
    }
    fleet.up("printer", Up::at(cluster.url(1))).await.auth_url().await;
    let browser = signed_in(&cluster, 1, "admin").await;
    browser.run(RECORD_ERRORS).await;
    for (viewport, width, height, scheme) in VIEWPORTS {
        browser.resize(width, height).await;
        browser.color_scheme(scheme).await;
        for (name, fragment) in PAGES {
            open_page(&browser, fragment).await;
            let text = browser.text().await;
            assert!(!text.contains("Something went wrong"), "{text}");
            inspect(&browser, name, viewport).await;
        }
        open_page(&browser, "#/policy/edit").await;
        browser.fill("#policy-editor", &POLICY.replace("\"tcp:22\", ", "")).await;
        browser.press("Review and save").await;
        browser.shows("alice's machines lose tag:server:tcp:22", PAGE_TIMEOUT).await;
        inspect(&browser, "review", viewport).await;
        browser.press("Cancel").await;
    }
    browser.key("Control+k").await;
    browser.type_text("alice").await;
    browser.shows("results", PAGE_TIMEOUT).await;
    inspect_all_viewports(&browser, "search").await;
    browser.key("Escape").await;
    assert_eq!(browser.run("return errors").await, serde_json::json!([]));
    browser.press("Sign out").await;
    browser.shows("API key", PAGE_TIMEOUT).await;
    inspect_all_viewports(&browser, "sign-in").await;
    browser.visit(&format!("{}/console/manual/guides/console", cluster.url(1))).await;
    inspect_all_viewports(&browser, "manual").await;
}

/// `tools/lint` checks the console against these types, which it cannot generate without a server.
#[tokio::test(flavor = "multi_thread")]
async fn api_types_are_current() {
    let cluster = Cluster::start(1).await;
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/console/api-types.js");
    let output = std::process::Command::new(script).arg("--check").arg(cluster.url(1)).output().expect("Node.js");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}

/// Collects uncaught exceptions and violations of the content security policy.
const RECORD_ERRORS: &str = "window.errors = [];
    for (const type of ['error', 'unhandledrejection', 'securitypolicyviolation'])
      addEventListener(type, (event) => errors.push(`${location.hash}: ${event.message ?? event.reason ?? event.violatedDirective}`))";

/// Inspects a transient state of a page. This takes seconds, so it runs only when screenshots are requested.
pub async fn capture(browser: &Chromium, name: &str) {
    if std::env::var_os("QUORUMSCALE_SCREENSHOTS").is_some() {
        inspect_all_viewports(browser, name).await;
    }
}

/// Checks that the page fits its window and passes axe-core, and saves a screenshot if requested.
async fn inspect(browser: &Chromium, name: &str, viewport: &str) {
    if let Some(pictures) = std::env::var_os("QUORUMSCALE_SCREENSHOTS").map(PathBuf::from) {
        std::fs::write(pictures.join(format!("{name}-{viewport}.png")), browser.screenshot().await).expect("a file");
    }
    let fits = "return document.documentElement.scrollWidth <= document.documentElement.clientWidth";
    assert_eq!(browser.run(fits).await, true, "{name} overflows its window ({viewport})");
    if browser.run("return 'axe' in window").await == false {
        let axe = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/console/node_modules/axe-core/axe.min.js");
        browser.run(&std::fs::read_to_string(axe).expect("axe-core is missing: run `npm ci` in tests/console")).await;
    }
    let script = "return axe.run({resultTypes: ['violations']}).then(({violations}) => violations.map((one) =>
        one.id + ': ' + one.nodes.map((node) => node.target + ' ' + node.failureSummary).join('; ')))";
    assert_eq!(browser.run(script).await, serde_json::json!([]), "axe-core found violations on {name} ({viewport})");
}

/// Inspects the page on a phone, and on a desktop in both color schemes.
async fn inspect_all_viewports(browser: &Chromium, name: &str) {
    for (viewport, width, height, scheme) in VIEWPORTS.into_iter().rev() {
        browser.resize(width, height).await;
        browser.color_scheme(scheme).await;
        inspect(browser, name, viewport).await;
    }
}

/// Opens a page of the console, and waits until it is loaded.
pub async fn open_page(browser: &Chromium, fragment: &str) {
    browser.run(&format!("location.hash = {fragment:?}")).await;
    wait_until_loaded(browser).await;
}

async fn wait_until_loaded(browser: &Chromium) {
    browser.until("!document.querySelector('.loading') && document.querySelector('main h1')", PAGE_TIMEOUT).await;
}

const POLICY: &str = r#"{
  "groups": {"group:developers": ["alice@"]},
  "tagOwners": {"tag:server": ["alice@"], "tag:database": ["alice@"]},
  "grants": [
    {"src": ["group:developers"], "dst": ["tag:server"], "ip": ["tcp:22", "tcp:443"]},
    {"src": ["tag:server"], "dst": ["tag:database"], "ip": ["tcp:5432"]},
    {"src": ["autogroup:member"], "dst": ["autogroup:self"], "ip": ["*"]},
  ],
  "tests": [{"src": "alice@", "deny": ["tag:database:5432"]}],
}
"#;

/// Opens a page, clicks a button, and fills in and submits the resulting form.
async fn submit(browser: &Chromium, page: &str, button: &str, fields: &[(&str, &str)]) {
    open_page(browser, &format!("#/{page}")).await;
    browser.press(button).await;
    for (name, value) in fields {
        browser.fill(&format!("#field-{name}"), value).await;
    }
    browser.click("dialog[open] button.main").await;
}
