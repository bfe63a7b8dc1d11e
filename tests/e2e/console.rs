//! Drives the web console in Chromium, against real replicas and clients.

mod services;

use crate::support::{Chromium, Cluster, Fleet, Up, request};
use std::path::{Path, PathBuf};
use std::time::Duration;

pub const PAGE_TIMEOUT: Duration = Duration::from_secs(30);

const VIEWPORTS: [(&str, u32, u32, &str); 3] =
    [("light", 1280, 800, "light"), ("dark", 1280, 800, "dark"), ("phone", 390, 844, "light")];

pub const PAGES: [(&str, &str); 17] = [
    ("overview", "#/"),
    ("machines", "#/machines"),
    ("machine", "#/machines/1"),
    ("services", "#/services"),
    ("approve", "#/approve"),
    ("add", "#/add"),
    ("policy", "#/policy"),
    ("diagram", "#/policy/diagram"),
    ("policy-tests", "#/policy/tests"),
    ("history", "#/policy/history"),
    ("users", "#/users"),
    ("keys", "#/keys"),
    ("network", "#/network"),
    ("cluster", "#/cluster"),
    ("events", "#/cluster/events"),
    ("settings", "#/settings"),
    ("audit", "#/audit"),
];

/// Opens the console and signs in with the given role.
async fn signed_in(cluster: &Cluster, replica: u64, role: &str) -> Chromium {
    let link = cluster.ok(replica, &["console", "--role", role, "--owner", "alice"]);
    let browser = Chromium::start().await;
    browser.resize(1280, 800).await;
    browser.visit(link.lines().next().expect("a link")).await;
    browser.shows("Replicas", PAGE_TIMEOUT).await;
    browser
}

#[tokio::test(flavor = "multi_thread")]
async fn policy_edit_survives_replica_loss() {
    let mut cluster = Cluster::start(3).await;
    let fleet = Fleet::start(&[]);
    let laptop = fleet.up("laptop", Up::at(cluster.url(2))).await;
    laptop.auth_url().await;
    let browser = signed_in(&cluster, 1, "admin").await;

    browser.shows("A machine is waiting", PAGE_TIMEOUT).await;
    browser.press("Approve").await;
    browser.shows("laptop", PAGE_TIMEOUT).await;
    browser.run("document.querySelector('article button.main').click()").await;
    browser.shows("Machine owner", PAGE_TIMEOUT).await;
    browser.fill("dialog input", "alice").await;
    browser.press("Create the user and approve").await;
    laptop.running().await;
    browser.shows("laptop has joined as alice", PAGE_TIMEOUT).await;

    browser.press("Access policy").await;
    browser.shows("Review and save", PAGE_TIMEOUT).await;
    browser
        .fill(
            "textarea",
            "{\n  \"grants\": [\n    {\"src\": [\"alice@\"], \"dst\": [\"tag:none\"], \"ip\": [\"*\"]},\n  ],\n}\n",
        )
        .await;
    browser.shows("tag:none", PAGE_TIMEOUT).await;
    let policy = "{\n  \"grants\": [\n    {\"src\": [\"alice@\"], \"dst\": [\"*\"], \"ip\": [\"tcp:22\"]},\n  ],\n}\n";
    browser.fill("textarea", policy).await;
    browser.shows("This policy can be saved", PAGE_TIMEOUT).await;

    cluster.kill(1);
    browser.shows("No connection to the cluster", PAGE_TIMEOUT).await;
    browser.shows("Try another replica: replica 2 replica 3", PAGE_TIMEOUT).await;
    assert_eq!(
        browser.run("return document.querySelector('textarea').value").await,
        policy,
        "the unsaved edit was lost"
    );
    cluster.start_replica(1);
    cluster.healthy().await;
    browser.until("document.querySelector('#banner').hidden", PAGE_TIMEOUT).await;
    browser.press("Review and save").await;
    browser.shows("Save this policy?", PAGE_TIMEOUT).await;
    browser.shows("all machines lose *:", PAGE_TIMEOUT).await;
    browser.press("Save").await;
    browser.shows("The policy was saved", PAGE_TIMEOUT).await;
    assert_eq!(cluster.ok(3, &["policy", "get"]).trim(), policy.trim());
    assert!(
        cluster.ok(2, &["audit", "list"]).contains("alice (console session"),
        "the audit log should name the actor"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn link_is_single_use_and_read_only() {
    let cluster = Cluster::start(1).await;
    cluster.create_user(1, "bob");
    let link = cluster.ok(1, &["console", "--role", "read-only"]);
    let link = link.lines().next().expect("a link");
    let browser = Chromium::start().await;
    browser.visit(link).await;
    browser.shows("auditor", PAGE_TIMEOUT).await;
    browser.visit(&format!("{}/console/#/users", cluster.url(1))).await;
    browser.shows("bob", PAGE_TIMEOUT).await;
    assert_eq!(
        browser.run("return document.querySelectorAll('main button').length").await,
        0,
        "an auditor should see no buttons"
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
    browser.shows("API key", PAGE_TIMEOUT).await;
}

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
    browser.shows("Sign in to approve the machine", PAGE_TIMEOUT).await;
    let key = cluster.ok(1, &["apikeys", "create"]);
    browser.fill("#key", key.trim()).await;
    browser.run("document.querySelector('form button').click()").await;
    browser.shows("laptop", PAGE_TIMEOUT).await;

    // Repeat with a sign-in link, which cannot carry a return address.
    let other = Chromium::start().await;
    other.visit(&page).await;
    other.press("Sign in to the console and approve").await;
    other.shows("Sign in to approve the machine", PAGE_TIMEOUT).await;
    other.visit("about:blank").await;
    other.visit(cluster.ok(1, &["console"]).lines().next().expect("a link")).await;
    other.shows("laptop", PAGE_TIMEOUT).await;
    other.run("document.querySelector('article button.main').click()").await;
    laptop.running().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn creates_keys_invitations_and_backups() {
    let cluster = Cluster::start(1).await;
    let fleet = Fleet::start(&[]);
    let browser = signed_in(&cluster, 1, "admin").await;
    let navigate = async |fragment: &str| open_page(&browser, fragment).await;
    let secret = "return document.querySelector('dialog .command code').textContent";
    navigate("#/users").await;
    browser.press("Create a user").await;
    browser.fill("dialog input", "alice").await;
    browser.press("Create").await;
    browser.shows("alice", PAGE_TIMEOUT).await;

    navigate("#/keys").await;
    browser.press("Create an auth key").await;
    browser.press("Create").await;
    browser.shows("It will not be shown again", PAGE_TIMEOUT).await;
    let key = browser.run(secret).await;
    fleet.up("desk", Up::at(cluster.url(1)).key(key.as_str().expect("a key"))).await.running().await;
    browser.press("Done").await;

    navigate("#/cluster").await;
    browser.press("Invite a server").await;
    browser.shows("Run this on the new server", PAGE_TIMEOUT).await;
    let command = browser.run(secret).await;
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

/// Timings are printed but not asserted. The requirement is that few rows are rendered, regardless of the machine
/// count.
#[tokio::test(flavor = "multi_thread")]
async fn machine_list_scales_to_10k() {
    let cluster = Cluster::start(1).await;
    let config = super::import_large::headscale(cluster.dir());
    cluster.ok(1, &["import", "headscale", "--yes", "--headscale-config", &config]);
    let browser = signed_in(&cluster, 1, "admin").await;
    let timed = async |label: &str, script: &str| {
        let started = std::time::Instant::now();
        let response = browser.run(script).await;
        eprintln!("{label}: {:.0?}", started.elapsed());
        response
    };
    let next_frame = "new Promise((drawn) => requestAnimationFrame(() => requestAnimationFrame(drawn)))";
    let rows = "document.querySelectorAll('.machines tbody tr').length";
    timed(
        "first rows",
        "location.hash = '#/machines'; return new Promise((done) => {
        const look = () => document.querySelector('.machines tbody a') ? done(true) : setTimeout(look, 10); look(); })",
    )
    .await;
    browser.shows("10000 machines", PAGE_TIMEOUT).await;
    let is_virtualized = |rows: &serde_json::Value| rows.as_u64().is_some_and(|rows| rows < 100);
    let scroll = format!("document.querySelector('.rows').scrollTop = 240000; return {next_frame}.then(() => {rows})");
    let shown = timed("scrolling", &scroll).await;
    assert!(is_virtualized(&shown), "{shown} rows");
    let last = "const view = document.querySelector('.rows'); view.scrollTop = view.scrollHeight;";
    browser.run(&format!("{last} return {next_frame}")).await;
    browser.shows("machine-10000", PAGE_TIMEOUT).await;
    let filter = format!(
        "const field = document.querySelector('input[type=search]'); field.value = 'machine-777';
        field.dispatchEvent(new Event('input')); return {next_frame}.then(() => {rows})"
    );
    let shown = timed("filtering", &filter).await;
    assert!(is_virtualized(&shown), "{shown} rows");
    browser.shows("11 of 10000 machines", PAGE_TIMEOUT).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn large_policy_diagram_is_filterable() {
    let cluster = Cluster::start(1).await;
    let tags: Vec<_> = (0..500).map(|n| format!(r#""tag:t{n:03}": []"#)).collect();
    let grant =
        |n| format!(r#"{{"src": ["tag:t{:03}"], "dst": ["tag:t{:03}"], "ip": ["443"]}}"#, n / 4, (n / 4 + n % 4) % 500);
    let grants: Vec<_> = (0..2000).map(grant).collect();
    cluster.set_policy(1, &format!(r#"{{"tagOwners": {{{}}}, "grants": [{}]}}"#, tags.join(","), grants.join(",\n")));
    let browser = signed_in(&cluster, 1, "admin").await;
    browser.run("location.hash = '#/policy/diagram'").await;
    browser.shows("2000 rules between 500 names", PAGE_TIMEOUT).await;
    browser.shows("920 more names are hidden", PAGE_TIMEOUT).await;
    browser.fill("input[type=search]", "t490").await;
    assert_eq!(browser.run("return document.querySelectorAll('.diagram path').length").await, 7);
    browser.run("document.querySelector('.diagram path').dispatchEvent(new Event('click'))").await;
    browser.shows("tag:t487 can reach tag:t490", PAGE_TIMEOUT).await;
}

/// Saves a screenshot of each page if `QUORUMSCALE_SCREENSHOTS` names a directory. See `tools/console-test`.
#[tokio::test(flavor = "multi_thread")]
async fn every_page_fits_its_window_and_can_be_used_by_everybody() {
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
    for (viewport, width, height, scheme) in VIEWPORTS {
        browser.resize(width, height).await;
        browser.color_scheme(scheme).await;
        for (name, fragment) in PAGES {
            open_page(&browser, fragment).await;
            inspect(&browser, name, viewport).await;
        }
        browser.run("location.hash = '#/policy'").await;
        wait_until_loaded(&browser).await;
        browser.fill("textarea", &POLICY.replace("\"tcp:22\", ", "")).await;
        browser.press("Review and save").await;
        browser.shows("alice's machines lose tag:server:tcp:22", PAGE_TIMEOUT).await;
        inspect(&browser, "review", viewport).await;
        browser.press("Cancel").await;
    }
    browser.press("Sign out").await;
    browser.shows("API key", PAGE_TIMEOUT).await;
    inspect_all_viewports(&browser, "sign-in").await;
}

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
    let axe = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/console/node_modules/axe-core/axe.min.js");
    if let Ok(axe) = std::fs::read_to_string(axe) {
        let script = format!(
            "{axe}; return axe.run().then(({{violations}}) => violations.map((one) => one.id + ': ' + \
             one.nodes.map((node) => node.target + ' ' + node.failureSummary).join('; ')))"
        );
        assert_eq!(
            browser.run(&script).await,
            serde_json::json!([]),
            "axe-core found violations on {name} ({viewport})"
        );
    }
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
    let settled = "return !document.querySelector('.loading') && Boolean(document.querySelector('main h1'))";
    for _ in 0..100 {
        tokio::time::sleep(Duration::from_millis(100)).await;
        if browser.run(settled).await == true {
            return;
        }
    }
    panic!("the page did not load: {}", browser.text().await);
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
    browser.run(&format!("location.hash = '#/{page}'")).await;
    browser.shows(button, PAGE_TIMEOUT).await;
    browser.press(button).await;
    for (name, value) in fields {
        browser.fill(&format!("#field-{name}"), value).await;
    }
    browser.run("document.querySelector('dialog[open] button.main').click()").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn admin_manages_network_resources() {
    let settings = crate::support::Settings { config: "devices: {approval: true}\n".into(), ..Default::default() };
    let cluster = Cluster::start_with(1, settings).await;
    cluster.create_user(1, "alice");
    cluster.set_policy(1, r#"{"grants": [{"src": ["alice@"], "dst": ["100.64.8.1"], "ip": ["udp:5353"]}]}"#);
    let fleet = Fleet::start(&[]);
    let laptop = fleet.up("laptop", Up::at(cluster.url(1)).key(&cluster.cli(1, "preauthkeys create -u alice"))).await;
    laptop.state("NeedsMachineAuth").await;
    let browser = signed_in(&cluster, 1, "admin").await;
    browser.press("Approve").await;
    browser.shows("Grant access", PAGE_TIMEOUT).await;
    browser.press("Grant access").await;
    laptop.running().await;

    let key = "V2lyZUd1YXJkIHBlZXIgaW4gdGhlIGV4YW1wbGVzIDE=";
    let peer = [("name", "office"), ("owner", "alice"), ("publicKey", key), ("endpoints", "127.0.0.1:51820")];
    for (page, button, fields, result) in [
        ("machines/1", "Addresses", &[("ipv4", "100.64.8.1")][..], "100.64.8.1, fd7a"),
        ("network", "Add a record", &[("name", "wiki"), ("value", "192.0.2.1")], "192.0.2.1"),
        ("network", "Add a name server", &[("address", "192.0.2.53"), ("domain", "corp.example")], "corp.example"),
        ("network", "Reserve addresses", &[("prefix", "100.64.9.0/24"), ("comment", "<b>db</b>")], "<b>db</b>"),
        ("add", "Add a WireGuard peer", &peer, "AllowedIPs = 100.64.8.1/32"),
    ] {
        submit(&browser, page, button, fields).await;
        browser.shows(result, PAGE_TIMEOUT).await;
    }
    assert_eq!(cluster.json(1, &["dns", "records", "list"])[0]["public"], false);
    // The policy allows nothing toward the peer, which has no packet filter.
    browser.press("all ports").await;
    browser.shows("has no packet filter", PAGE_TIMEOUT).await;
    browser.press("Close").await;
    browser.press("udp 5353").await;
    browser.shows("Can office reach laptop?", PAGE_TIMEOUT).await;
    browser.shows("Line 1 allows it", PAGE_TIMEOUT).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn private_keys_stay_in_the_browser() {
    let cluster = Cluster::start(1).await;
    cluster.create_user(1, "alice");
    let browser = signed_in(&cluster, 1, "admin").await;
    let record = "const send = fetch; window.sent = '';
                  window.fetch = (url, init) => { window.sent += init?.body ?? ''; return send(url, init) }";
    browser.run(record).await;
    let choose = async |text: &str, countries: &str| {
        browser.run("location.hash = '#/add'").await;
        browser.shows("Add peers from a file", PAGE_TIMEOUT).await;
        browser.press("Add peers from a file").await;
        browser.fill("#field-countries", countries).await;
        let script = format!(
            "const data = new DataTransfer(); data.items.add(new File([{}], 'Office.conf'));
             document.querySelector('#field-file').files = data.files",
            serde_json::json!(text)
        );
        browser.run(&script).await;
        browser.press("Read the file").await;
    };
    let key = |n| format!("V2lyZUd1YXJkIHBlZXIgaW4gdGhlIGV4YW1wbGVzID{n}=");
    let private = "hunter2".repeat(6) + "A=";
    let wg_quick = format!(
        "\u{feff}[Interface]\r\nPrivateKey = {private}\r\n# old: {private}\r\nPostUp = login hunter2\r\nAddress = 10.64.0.2/32\r\n\
         [Peer]\r\nPublicKey = {}\r\nPresharedKey = {private}\r\nEndpoint = vpn.example:51820 # hunter2\r\n",
        key('E')
    );
    for (text, error) in [
        (private.clone(), "Nothing was sent"),
        (wg_quick.replace("10.64.0.2/32", &private), "line 5: Address has an invalid value"),
        (wg_quick.replace(&key('E'), &private), "line 7: PublicKey has an invalid value"),
    ] {
        choose(&text, "").await;
        browser.shows(error, PAGE_TIMEOUT).await;
        browser.press("Cancel").await;
    }
    let relay = |name, n, country| serde_json::json!({"hostname": name, "pubkey": key(n), "ipv4_addr_in": "127.0.0.1", "country_code": country, "token": "hunter2"});
    let list = serde_json::json!([relay("se1", 'I', "se"), relay("no1", 'M', "no")]).to_string();
    for (text, countries, note) in [(&wg_quick, "", "do not support PresharedKey"), (&list, "Sweden", "se1")] {
        choose(text, countries).await;
        browser.shows(note, PAGE_TIMEOUT).await;
        browser.press("Continue").await;
        browser.shows("User or tags", PAGE_TIMEOUT).await;
        browser.fill("#field-owner", "alice").await;
        if countries.is_empty() {
            browser.fill("#field-endpoint-0", "127.0.0.1:51820").await;
        }
        browser.press("Add 1 peer").await;
        browser.shows("WireGuard configuration", PAGE_TIMEOUT).await;
    }
    let names: Vec<_> = cluster.nodes(1).iter().map(|node| node["name"].clone()).collect();
    assert_eq!(names, ["office", "se1"]);
    submit(
        &browser,
        "add",
        "Add a WireGuard peer",
        &[("name", "a"), ("owner", "alice"), ("endpoints", "a"), ("publicKey", "PrivateKey = hunter2")],
    )
    .await;
    browser.shows("so it was not sent", PAGE_TIMEOUT).await;
    let sent = browser.run("return window.sent").await.to_string();
    assert!(sent.contains("10.64.0.2") && !sent.contains("hunter2"), "{sent}");
}

/// Checks the measured round trips, then patches the status response in the browser, because the other risks require a
/// real network.
#[tokio::test(flavor = "multi_thread")]
async fn cluster_risks_are_shown() {
    let cluster = Cluster::start(3).await;
    let browser = signed_in(&cluster, 1, "admin").await;
    open_page(&browser, "#/cluster").await;
    browser.until("document.querySelectorAll('.distances line').length === 3", PAGE_TIMEOUT).await;
    open_page(&browser, "#/").await;
    let edit = r#"const real = window.fetch;
        window.fetch = async (url, options) => {
          const response = await real(url, options);
          if (url !== "/api/v1/cluster") return response;
          const status = await response.json();
          status.unstable = "there were 9 elections in 10 minutes: check the network between the replicas";
          status.preferred_leader = 2;
          status.client_access = {server_url: "http://192.0.2.9", virtual_ip: "192.0.2.10", virtual_ip_holder: 3,
            virtual_ip_candidates: [1, 3], virtual_ip_problems: ["replica 2 lacks CAP_NET_ADMIN"], depends_on: [1],
            single_point_of_failure: "clients depend on replica 1: use the virtual IP as server_url"};
          status.backup = {interval_seconds: 60, last: null, failures: [{replica: 2, reason: "<b>bucket</b> not found"}]};
          for (const member of status.members) {
            member.round_trips = [1, 2, 3].map((to) => ({to, microseconds: to + member.id === 3 ? 800 : 160000}));
          }
          return Response.json(status);
        }"#;
    browser.run(edit).await;
    for (name, fragment) in [("risks-cluster", "#/cluster"), ("risks-overview", "#/")] {
        open_page(&browser, fragment).await;
        for text in [
            "The cluster is unstable",
            "check the network between the replicas",
            "Single point of failure",
            "use the virtual IP as server_url",
            "192.0.2.10 on replica 3",
            "replica 2 lacks CAP_NET_ADMIN",
            "preferred leader",
            "The last backup on replica 2 failed: <b>bucket</b> not found",
        ] {
            browser.shows(text, PAGE_TIMEOUT).await;
        }
        assert_eq!(browser.run("return document.querySelectorAll('.hero.good').length").await, 0);
        capture(&browser, name).await;
    }
    open_page(&browser, "#/cluster").await;
    let picture =
        "const picture = document.querySelector('.distances'); picture.scrollIntoView(); return picture.ariaLabel";
    let expected = "Replica 1 to replica 2: 0.8 ms. Replica 1 to replica 3: 160 ms. Replica 2 to replica 3: 160 ms";
    assert_eq!(browser.run(picture).await, expected);
    capture(&browser, "round-trips").await;
    browser.press("Remove").await;
    browser.shows("Warning: machines depend on replica 1", PAGE_TIMEOUT).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn settings_are_saved_reset_and_imported() {
    let settings = crate::support::Settings { config: "taildrop: {enabled: false}\n".into(), ..Default::default() };
    let cluster = Cluster::start_with(1, settings).await;
    let browser = signed_in(&cluster, 1, "admin").await;
    let control = |key: &str| format!("[id='setting-{key}']");
    let element = |key: &str| format!("document.querySelector({:?})", control(key));
    let save = async |key: &str| browser.run(&format!("{}.form.requestSubmit()", element(key))).await;
    let has_source = async |key: &str, source: &str| {
        browser.until(&format!("{}.parentElement.innerText.includes({source:?})", element(key)), PAGE_TIMEOUT).await;
    };
    browser.press("Cluster").await;
    browser.press("Turn on scheduled backups").await;
    browser
        .until("document.querySelector('.target label')?.innerText === 'cluster.backup.directory'", PAGE_TIMEOUT)
        .await;
    capture(&browser, "settings-backups").await;

    // An invalid value rejects the whole form, and the input is kept.
    browser.fill(&control("dns.search_domains"), "corp.example\nlab.example").await;
    browser.fill(&control("dns.nameservers.split"), "corp.example: [not an address]").await;
    browser.fill(&control("devices.approval"), "true").await;
    save("dns.search_domains").await;
    let error = format!("{}.form.querySelector('.problem').innerText", element("dns.search_domains"));
    browser.until(&format!("{error}.includes('not an address')"), PAGE_TIMEOUT).await;
    capture(&browser, "settings-error").await;
    assert!(!cluster.cli(1, "settings get dns.search_domains").contains("corp.example"));

    browser.fill(&control("dns.nameservers.split"), "corp.example: [192.0.2.53]").await;
    save("dns.search_domains").await;
    has_source("dns.search_domains", "set in the cluster").await;
    assert!(cluster.cli(1, "settings get dns.search_domains").contains("lab.example"));
    assert!(cluster.cli(1, "settings get dns.nameservers.split").contains("192.0.2.53"));

    // An external change appears without discarding unsaved input in another form.
    cluster.cli(1, "settings set node.expiry 30d");
    browser.until(&format!("{}.value === '30d'", element("node.expiry")), PAGE_TIMEOUT).await;
    save("devices.approval").await;
    has_source("devices.approval", "set in the cluster").await;
    assert_eq!(cluster.cli(1, "settings get devices.approval"), "true");

    browser.run("document.querySelector('[aria-label=\"Reset devices.approval\"]').click()").await;
    browser.press("Reset").await;
    has_source("devices.approval", "default").await;
    assert_eq!(cluster.cli(1, "settings get devices.approval"), "false");

    has_source("taildrop.enabled", "from the configuration file").await;
    browser.press("Import them").await;
    browser.shows("Import the settings?", PAGE_TIMEOUT).await;
    browser.press("Import").await;
    has_source("taildrop.enabled", "set in the cluster").await;

    let network_admin = signed_in(&cluster, 1, "network-admin").await;
    open_page(&network_admin, "#/settings").await;
    for (key, is_disabled) in [("dns.search_domains", false), ("devices.approval", true)] {
        assert_eq!(network_admin.run(&format!("return {}.disabled", element(key))).await, is_disabled, "{key}");
    }
}
