//! Tests the approval inbox.

use super::{PAGE_TIMEOUT, capture, inspect, open_page, signed_in};
use crate::policy::join;
use crate::support::{Chromium, Cluster, Fleet, Machine, Session, Tailscaled, Up, server_key};
use serde_json::{Value, json};

#[tokio::test(flavor = "multi_thread")]
async fn approval_link_survives_sign_in() {
    let cluster = Cluster::start(1).await;
    cluster.create_user(1, "alice");
    let fleet = Fleet::start(&[]);
    let laptop = fleet.up("laptop", Up::at(cluster.url(1))).await;
    let page = laptop.auth_url().await;
    let browser = Chromium::start().await;
    browser.visit(&page).await;
    browser.press("Sign in to the console and approve").await;
    browser.shows("Sign in to review the request", PAGE_TIMEOUT).await;
    let key = cluster.ok(1, &["apikeys", "create"]);
    browser.fill("#key", key.trim()).await;
    browser.run("document.querySelector('form button').click()").await;
    browser.shows("laptop", PAGE_TIMEOUT).await;

    // Repeat with a sign-in link, which cannot carry a return address.
    let other = Chromium::start().await;
    other.visit(&page).await;
    other.press("Sign in to the console and approve").await;
    other.shows("Sign in to review the request", PAGE_TIMEOUT).await;
    other.visit("about:blank").await;
    other.visit(cluster.ok(1, &["console"]).lines().next().expect("a link")).await;
    other.shows("laptop", PAGE_TIMEOUT).await;
    inspect(&other, "approve-link", "phone").await;
    other.click("main form button.main").await;
    laptop.running().await;

    // The result appears in both browsers, and is still there after a reload.
    other.shows("laptop has joined as alice", PAGE_TIMEOUT).await;
    browser.shows("laptop has joined as alice", PAGE_TIMEOUT).await;
    other.reload().await;
    other.shows("Login approved", PAGE_TIMEOUT).await;
    assert!(!other.text().await.contains("expired"));

    open_page(&other, &format!("#/approve/{}", start_login(&cluster, "phone", json!({})).await)).await;
    other.press("Reject").await;
    other.shows("Login rejected", PAGE_TIMEOUT).await;
    open_page(&other, &format!("#/approve/hskey-authreq-{}", "0".repeat(24))).await;
    other.shows("This link is no longer valid", PAGE_TIMEOUT).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn inbox_decides_every_kind_of_request() {
    let cluster = Cluster::start(1).await;
    let browser = signed_in(&cluster, 1, "admin").await;
    open_page(&browser, "#/approve").await;
    browser.shows("No pending approvals", PAGE_TIMEOUT).await;
    decides_logins(&cluster, &browser).await;
    decides_ssh_sessions(&cluster, &browser).await;
    decides_routes_and_hosts(&cluster, &browser).await;
    reports_partial_failure(&cluster, &browser).await;
    pages_and_filters(&cluster, &browser).await;
}

async fn decides_logins(cluster: &Cluster, browser: &Chromium) {
    for name in ["laptop", "<b>guest"] {
        start_login(cluster, name, json!({})).await;
    }
    browser.shows("<b>guest", PAGE_TIMEOUT).await;
    browser.press("Reject the login of <b>guest").await;
    lists(browser, 1).await;
    browser.press("Approve the login of laptop").await;
    browser.fill("#field-name", "alice").await;
    browser.press("Create the user and approve").await;
    browser.shows("laptop has joined as alice", PAGE_TIMEOUT).await;
    assert_eq!(cluster.nodes(1).len(), 1);
}

async fn decides_ssh_sessions(cluster: &Cluster, browser: &Chromium) {
    let policy = json!({
        "tagOwners": {"tag:server": ["alice@"]},
        "grants": [{"src": ["*"], "dst": ["*"], "ip": ["*"]}],
        "ssh": [{"action": "check", "checkPeriod": "always", "src": ["alice@"], "dst": ["tag:server"], "users": ["root"]}],
    });
    cluster.set_policy(1, &policy.to_string());
    let machine = Machine::new("db");
    let id = join(cluster, &machine, &cluster.cli(1, "preauthkeys create --tags tag:server")).await;
    let mut session = connect(cluster, &machine).await;
    let parse = |(_, text): (u16, String)| serde_json::from_str::<Value>(&text).expect("JSON");
    let decisions = [("Reject", "reject", "SSH session rejected"), ("Approve", "accept", "SSH session approved")];
    for (by_link, (button, verdict, result)) in decisions.into_iter().flat_map(|each| [(false, each), (true, each)]) {
        let hold = parse(session.get(&format!("/machine/ssh/action/1/to/{id}?local_user=root")).await.expect("a hold"));
        if by_link {
            let mut words = hold["message"].as_str().expect("a message").split_whitespace();
            browser.visit(words.find(|word| word.starts_with("http")).expect("a link")).await;
            inspect(browser, "ssh-check", "light").await;
            browser.press("Sign in to the console and approve").await;
            browser.shows("Allow SSH from laptop to db?", PAGE_TIMEOUT).await;
            browser.press(button).await;
            browser.shows(result, PAGE_TIMEOUT).await;
            open_page(browser, "#/approve").await;
        } else {
            browser.press(&format!("{button} SSH from laptop to db as root")).await;
        }
        lists(browser, 0).await;
        let path = hold["holdAndDelegate"].as_str().expect("a URL").trim_start_matches("https://unused");
        assert_eq!(parse(session.get(path).await.expect("a verdict"))[verdict], true);
    }
}

async fn decides_routes_and_hosts(cluster: &Cluster, browser: &Chromium) {
    let (router, key) = (Tailscaled::start().await, cluster.cli(1, "preauthkeys create --tags tag:server"));
    let flags = ["--advertise-routes=10.1.0.0/16,10.2.0.0/16", "--advertise-exit-node"];
    router.join(&cluster.url(1), "router", &key, &flags);
    cluster.cli(1, "services create web --ports 80");
    assert!(router.tailscale(&["serve", "--service=svc:web", "--http=80", "text:hello"]).status.success());
    cluster.cli(1, "nodes approve -i 1 --revoke");
    start_login(cluster, "phone", json!({})).await;
    lists(browser, 6).await;
    browser.until("document.querySelector('#menu .count')?.innerText === '6'", PAGE_TIMEOUT).await;
    inspect(browser, "inbox", "light").await;
    capture(browser, "inbox").await;

    browser.press("Approve the route 10.1.0.0/16").await;
    lists(browser, 5).await;
    browser.press("Reject router as an exit node").await;
    lists(browser, 4).await;
    decide_all(browser, "Reject").await;
    browser.shows("Rejected 4 requests", PAGE_TIMEOUT).await;
    browser.shows("No pending approvals", PAGE_TIMEOUT).await;
    assert_eq!(cluster.nodes(1)[2]["approvedRoutes"], json!(["10.1.0.0/16"]));

    browser.press("Rejected").await;
    lists(browser, 4).await;
    decide_all(browser, "Approve").await;
    browser.shows("No rejected requests", PAGE_TIMEOUT).await;
    let nodes = cluster.nodes(1);
    assert_ne!(nodes[0]["awaitsApproval"], true);
    assert_eq!(nodes[2]["approvedRoutes"], json!(["0.0.0.0/0", "10.1.0.0/16", "10.2.0.0/16", "::/0"]));
    assert_eq!(cluster.json(1, &["services", "get", "web"])["hosts"][0]["approval"], "manual");
}

async fn reports_partial_failure(cluster: &Cluster, browser: &Chromium) {
    let bob = cluster.create_user(1, "bob");
    start_login(cluster, "server", json!({"RequestTags": ["tag:server"]})).await;
    start_login(cluster, "tablet", json!({})).await;
    open_page(browser, "#/approve").await;
    lists(browser, 2).await;
    browser.click("[aria-label='Select all']").await;
    browser.press("Approve selected").await;
    browser.fill("#field-user", &bob).await;
    assert!(!browser.text().await.contains("Name of the new user"));
    browser.click("dialog button.main").await;
    browser.shows("Approved 1 of 2 requests", PAGE_TIMEOUT).await;
    browser.shows("Could not approve the login of server", PAGE_TIMEOUT).await;
    browser.press("Close").await;
    assert_eq!(cluster.nodes(1)[3]["user"]["name"], "bob");
}

async fn pages_and_filters(cluster: &Cluster, browser: &Chromium) {
    let routes: Vec<_> = (0..=50).map(|n| format!("192.168.{n}.0/24")).collect();
    let login = start_login(cluster, "gateway", json!({"RoutableIPs": routes})).await;
    cluster.cli(1, &format!("auth register --user alice --auth-id {login}"));
    browser.shows("1–50 of 52", PAGE_TIMEOUT).await;
    browser.fill("[aria-label='Filter by kind']", "route").await;
    browser.shows("1–50 of 51", PAGE_TIMEOUT).await;
    browser.press("Next").await;
    browser.reload().await;
    lists(browser, 1).await;
    browser.press("Reject the route 192.168.50.0/24").await;
    lists(browser, 50).await;
}

async fn lists(browser: &Chromium, requests: usize) {
    browser.until(&format!("document.querySelectorAll('.inbox tbody tr').length === {requests}"), PAGE_TIMEOUT).await;
}

async fn decide_all(browser: &Chromium, button: &str) {
    browser.click("[aria-label='Select all']").await;
    browser.press(&format!("{button} selected")).await;
    browser.click("dialog button.main").await;
}

async fn connect(cluster: &Cluster, machine: &Machine) -> Session {
    Session::open(cluster.address(1), &server_key(&cluster.url(1)).await, machine).await.expect("a session")
}

/// Starts an interactive login with additional host info, and returns its ID.
async fn start_login(cluster: &Cluster, name: &str, hostinfo: Value) -> String {
    let machine = Machine::new(name);
    let mut body = machine.registration();
    for (field, value) in hostinfo.as_object().expect("an object") {
        body["Hostinfo"][field] = value.clone();
    }
    let response = connect(cluster, &machine).await.register(&body).await.expect("a response");
    response.auth_url().rsplit_once('/').expect("a login URL").1.to_owned()
}

#[tokio::test(flavor = "multi_thread")]
async fn expired_machine_keeps_its_owner() {
    let cluster = Cluster::start(1).await;
    cluster.create_user(1, "ann");
    let laptop = crate::support::Tailscaled::start().await;
    laptop.join(&cluster.url(1), "laptop", &cluster.key_of_new_user("bob"), &[]);
    cluster.cli(1, "nodes expire laptop");
    let _login = laptop.start_up(&cluster.url(1), &["--hostname=laptop", "--force-reauth"]);
    let browser = signed_in(&cluster, 1, "admin").await;
    open_page(&browser, "#/approve").await;
    browser.shows("Logging in again", PAGE_TIMEOUT).await;
    capture(&browser, "approve-again").await;
    browser.click("[aria-label='Approve the login of laptop']").await;
    browser.shows("This machine belongs to bob", PAGE_TIMEOUT).await;
    browser.click("dialog[open] button.main").await;
    browser.shows("laptop has joined as bob", PAGE_TIMEOUT).await;
    assert_eq!(cluster.nodes(1).len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn tagged_machine_changes_owner_only_after_a_question() {
    let cluster = Cluster::start(1).await;
    let ann = cluster.create_user(1, "ann");
    cluster.set_policy(1, r#"{"tagOwners": {"tag:router": ["ann@"]}}"#);
    let router = Tailscaled::start().await;
    router.join(&cluster.url(1), "router", &cluster.cli(1, "preauthkeys create --tags tag:router"), &[]);
    cluster.cli(1, "nodes expire router");
    let _login = router.start_up(&cluster.url(1), &["--hostname=router", "--force-reauth"]);
    let browser = signed_in(&cluster, 1, "admin").await;
    open_page(&browser, "#/approve").await;
    browser.shows("Logging in again", PAGE_TIMEOUT).await;
    browser.click("[aria-label='Approve the login of router']").await;
    browser.shows("This machine belongs to tag:router", PAGE_TIMEOUT).await;
    browser.until("document.querySelector('#field-user').value === 'keep'", PAGE_TIMEOUT).await;
    browser.fill("#field-user", &ann).await;
    browser.click("dialog[open] button.main").await;
    browser.shows("changes from tag:router to ann", PAGE_TIMEOUT).await;
    browser.press("Cancel").await;
    browser.hides("changes from tag:router to ann", PAGE_TIMEOUT).await;
    browser.fill("#field-user", "keep").await;
    browser.click("dialog[open] button.main").await;
    browser.shows("router has joined as tag:router", PAGE_TIMEOUT).await;
    assert_eq!((cluster.nodes(1).len(), &cluster.nodes(1)[0]["tags"]), (1, &json!(["tag:router"])));
}
