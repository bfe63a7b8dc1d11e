//! Tests the Overview and Cluster pages.

use super::{PAGE_TIMEOUT, capture, open_page, signed_in};
use crate::support::{Chromium, Cluster, Fleet, Up, eventually, eventually_some};
use serde_json::json;
use std::time::Duration;

/// The time allowed for work that the replicas do periodically.
const SLOW: Duration = Duration::from_secs(90);
const BACKUP_SWITCH: &str = "[role=switch][aria-label='Scheduled backups']";

async fn has(browser: &Chromium, selector: &str, text: &str) {
    browser.until(&format!("document.querySelector({selector:?})?.innerText.includes({text:?})"), SLOW).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn checklist_leads_to_a_restorable_backup() {
    let mut cluster = Cluster::start(1).await;
    cluster.create_user(1, "alice");
    let browser = signed_in(&cluster, 1, "admin").await;
    browser.shows("0 of 6 steps done", PAGE_TIMEOUT).await;
    capture(&browser, "checklist").await;
    for (step, title) in [(2, "Add a machine"), (3, "Access policy"), (4, "Cluster")] {
        browser.click(&format!(".checklist li:nth-child({step}) a")).await;
        has(&browser, "main h1", title).await;
        open_page(&browser, "#/").await;
    }

    browser.click(".checklist li:nth-child(5) button").await;
    browser.press("Download backup.key").await;
    let key = cluster.file("backup.key", &String::from_utf8(browser.downloaded(".key").await).expect("text"));
    // Canceling changes nothing, and the next attempt uses the key that was downloaded.
    browser.press("Cancel").await;
    assert!(!cluster.cli(1, "audit list").contains("cluster.backup"));
    browser.click(".checklist li:nth-child(5) button").await;
    browser.shows("Save your backup key", PAGE_TIMEOUT).await;
    assert_eq!(browser.run("return document.querySelector('dialog form').checkValidity()").await, false);
    browser.click("#field-saved").await;
    capture(&browser, "backup-key").await;
    browser.press("Use this key").await;
    has(&browser, ".checklist .done", "Backup key").await;

    browser.press("Dismiss the checklist").await;
    browser.hides("steps done", PAGE_TIMEOUT).await;
    assert!(!browser.text().await.contains("failure"));
    browser.reload().await;
    browser.shows("Every day", PAGE_TIMEOUT).await;
    assert!(!browser.text().await.contains("Set up your cluster"));

    // Turning backups off and on again keeps the key.
    open_page(&browser, "#/cluster").await;
    browser.click(BACKUP_SWITCH).await;
    browser.press("Turn off").await;
    has(&browser, ".cluster-switch", "Off").await;
    std::fs::remove_dir_all(cluster.replica_dir(1).join("data/backups")).expect("the default directory");
    cluster.create_user(1, "bob");
    browser.click(BACKUP_SWITCH).await;
    let saved = || std::fs::read(cluster.status(1)?["backup"]["last"]["path"].as_str()?).ok();
    let backup = cluster.file("scheduled.snapshot", "");
    std::fs::write(&backup, eventually_some("a new backup", SLOW, saved).await).expect("a copy");
    download_a_backup(&cluster, &browser).await;

    cluster.kill(1);
    std::fs::remove_dir_all(cluster.replica_dir(1).join("data")).expect("the data can be removed");
    cluster.ok(1, &["cluster", "snapshot", "restore", &backup, "--production", "--key-file", &key, "--force"]);
    cluster.start_replica(1);
    cluster.healthy().await;
    assert!(cluster.cli(1, "users list").contains("bob"));
}

async fn download_a_backup(cluster: &Cluster, browser: &Chromium) {
    browser.press("Download a backup").await;
    browser.fill("#field-passphrase", " correct horse ").await;
    browser.fill("#field-confirmation", "wrong horse").await;
    browser.press("Download").await;
    browser.shows("The passphrases do not match", PAGE_TIMEOUT).await;
    browser.fill("#field-confirmation", " correct horse ").await;
    browser.press("Download").await;
    let (file, passphrase) = (cluster.file("manual.snapshot", ""), cluster.file("passphrase", " correct horse "));
    std::fs::write(&file, browser.downloaded(".snapshot").await).expect("a copy");
    cluster.ok(1, &["cluster", "snapshot", "inspect", &file, "--passphrase-file", &passphrase]);
}

#[tokio::test(flavor = "multi_thread")]
async fn pages_follow_the_cluster() {
    let mut cluster = Cluster::start(3).await;
    let browser = signed_in(&cluster, 1, "admin").await;
    has(&browser, ".checklist", "One address").await;
    has(&browser, ".topology-root", "Leader").await;
    has(&browser, ".topology li", "No lag").await;
    use_replica_three(&cluster, &browser).await;
    read_the_charts(&browser).await;
    cluster.set_policy(1, r#"{"acls": []}"#);
    has(&browser, ".overview-events", "policy").await;
    cluster.cli(1, "settings set cluster.load_balancer true");
    browser.shows("3 of 6 steps done", SLOW).await;
    let (key, directory) = ("ab".repeat(32), tempfile::tempdir_in("/dev/shm").expect("a directory on another disk"));
    cluster.cli(
        1,
        &format!("settings set cluster.backup.directory {} cluster.backup.key {key}", directory.path().display()),
    );
    browser.shows("5 of 6 steps done", SLOW).await;
    risks_are_shown(&browser).await;

    // Afterward, only replica 2 remembers the traffic through replica 3.
    cluster.kill(3);
    cluster.kill(1);
    cluster.start_replica(1);
    eventually("replica 1 serves the console", PAGE_TIMEOUT, || cluster.status(1).is_some()).await;
    browser.run("location.hash = '#/'").await;
    browser.reload().await;
    has(&browser, ".topology .down[data-replica='3']", "Went down").await;
    has(&browser, ".chart:nth-child(3)", "Peak").await;
    has(&browser, ".chart-notes", "There is no response from replica 3").await;
    has(&browser, ".overview-events li", "Replica 3 went down").await;
    capture(&browser, "replica-down").await;
    browser.press("Manage replicas").await;
    replace_replica_three(&mut cluster, &browser).await;
}

/// Connects two nodes to replica 3 and its relay, and checks that replica 1 shows their activity.
async fn use_replica_three(cluster: &Cluster, browser: &Chromium) {
    cluster.create_user(3, "alice");
    let key = cluster.cli(3, "preauthkeys create -u alice --reusable");
    let fleet = Fleet::start(&[("TS_DEBUG_ALWAYS_USE_DERP", "1")]);
    let one = fleet.up("one", Up::at(cluster.url(3)).key(&key)).await;
    let two = fleet.up("two", Up::at(cluster.url(3)).key(&key)).await;
    let address = two.running().await[0];
    for node in [&one, &two] {
        node.running().await;
        node.home(&cluster.address(3).to_string()).await;
    }
    browser.shows("2 of 2 machines online", SLOW).await;
    has(browser, "[data-replica='3']", "2 machines").await;
    has(browser, ".chart:nth-child(1)", "Peak").await;
    one.reaches(address, "two").await;
    cluster.create_user(3, "bob");
    has(browser, ".chart:nth-child(2)", "Peak").await;
    has(browser, ".chart:nth-child(3)", "Peak").await;
    let lists = r"return performance.getEntriesByType('resource').map(({name}) => name)
        .filter((url) => /api\/v\d.*\/(node|machines|devices)\b/.test(url))";
    assert_eq!(browser.run(lists).await, json!([]), "the page must not list nodes");
}

async fn read_the_charts(browser: &Chromium) {
    browser.run("performance.clearResourceTimings()").await;
    browser.press("7 days").await;
    let requested = "performance.getEntriesByType('resource').some(({name}) => name.endsWith('activity?range=7d'))";
    browser.until(&format!("location.hash === '#/?range=7d' && {requested}"), PAGE_TIMEOUT).await;
    browser.focus(".chart input").await;
    browser.key("Home").await;
    has(browser, ".chart", "not measured").await;
}

async fn replace_replica_three(cluster: &mut Cluster, browser: &Chromium) {
    browser.press("Compare now").await;
    browser.shows("Some replicas could not be compared", SLOW).await;
    browser.choose("Actions for replica 3", "Replace").await;
    browser.press("Replace replica 3").await;
    has(browser, "dialog .command", "sudo quorumscale join qsjoin-").await;
    browser.press("Done").await;
    browser.shows("Replaces replica 3", PAGE_TIMEOUT).await;
    browser.press("Revoke").await;
    browser.hides("Open invitations", PAGE_TIMEOUT).await;
    browser.choose("Actions for replica 3", "Remove").await;
    browser.press("Remove replica 3").await;
    browser.shows("Replica 3 was removed", PAGE_TIMEOUT).await;
    browser.press("Invite a server").await;
    browser.press("Done").await;
    browser.shows("Adds a replica", PAGE_TIMEOUT).await;

    let spare = cluster.start_spare().await;
    cluster.add(1, spare).await;
    browser.choose("Actions for replica 4", "Promote").await;
    browser.shows("It tolerates the failure of 1 replica", SLOW).await;
    browser.choose("Actions for replica 4", "Make leader").await;
    eventually("replica 4 leads", SLOW, || cluster.status(1).is_some_and(|status| status["leader"] == 4)).await;
    browser.press("Compare now").await;
    browser.shows("All replicas have the same records", SLOW).await;
    browser.press("Show all events").await;
    has(browser, "main h1", "Cluster events").await;
}

/// Checks the measured round trips, then patches the status response in the browser, because the other risks require a
/// real network.
async fn risks_are_shown(browser: &Chromium) {
    open_page(browser, "#/cluster").await;
    browser.until("document.querySelectorAll('.distances line').length === 3", PAGE_TIMEOUT).await;
    open_page(browser, "#/").await;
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
        open_page(browser, fragment).await;
        for text in [
            "The cluster is unstable",
            "check the network between the replicas",
            "Single point of failure",
            "use the virtual IP as server_url",
            "192.0.2.10 on replica 3",
            "replica 2 lacks CAP_NET_ADMIN",
            "Preferred leader",
            "The last backup on replica 2 failed: <b>bucket</b> not found",
        ] {
            browser.shows(text, PAGE_TIMEOUT).await;
        }
        assert_eq!(browser.run("return document.querySelectorAll('.callout.good').length").await, 0);
        capture(browser, name).await;
    }
    open_page(browser, "#/cluster").await;
    let picture =
        "const picture = document.querySelector('.distances'); picture.scrollIntoView(); return picture.ariaLabel";
    let expected = "Replica 1 to replica 2: 0.8 ms. Replica 1 to replica 3: 160 ms. Replica 2 to replica 3: 160 ms";
    assert_eq!(browser.run(picture).await, expected);
    capture(browser, "round-trips").await;
    browser.choose("Actions for replica 1", "Remove").await;
    browser.shows("Warning: machines depend on replica 1", PAGE_TIMEOUT).await;
}
