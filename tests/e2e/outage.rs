//! The console and the CLI without a quorum, and the history of cluster events.

mod debug_bundle;

use crate::console::{PAGE_TIMEOUT, PAGES, capture, open_page};
use crate::support::{Chromium, Cluster, Fleet, Settings, Up, eventually_some};
use serde_json::Value;
use std::time::Duration;

const BANNER_IS_HIDDEN: &str = "document.querySelector('#banner')?.hidden";
const ALERT_COUNT: &str = "return document.querySelectorAll('#banner:not([hidden]), .callout:not([hidden] *)').length";

/// Returns the events as a replica lists them, oldest first.
fn events(cluster: &Cluster, id: u64) -> Vec<Value> {
    let output = cluster.run(id, &["cluster", "events", "-o", "json"]);
    let list: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
    list["events"].as_array().into_iter().flatten().rev().cloned().collect()
}

/// Returns an event's kind and replica, such as `replica-down 2`. A question mark means that it is not replicated.
fn name(event: &Value) -> String {
    let replica = event["replica"].as_u64().map(|id| format!(" {id}")).unwrap_or_default();
    let pending = if event["replicated"] == true { "" } else { "?" };
    format!("{}{replica}{pending}", event["kind"].as_str().expect("a kind"))
}

/// Waits until a replica lists an event, and returns the names of all events.
async fn recorded(cluster: &Cluster, id: u64, wanted: &str) -> Vec<String> {
    let find = || {
        let names: Vec<_> = events(cluster, id).iter().map(name).collect();
        names.iter().any(|name| name == wanted).then_some(names)
    };
    eventually_some(&format!("replica {id} lists the event {wanted}"), Duration::from_secs(90), find).await
}

fn count(names: &[String], wanted: &str) -> usize {
    names.iter().filter(|name| *name == wanted).count()
}

#[tokio::test(flavor = "multi_thread")]
async fn console_shows_an_outage_and_recovers() {
    // As after `setup`, all replicas have the address of the first one as their `server_url`.
    let mut cluster = Cluster::start(3).await;
    cluster.reconfigure(3, &cluster.url(3), &cluster.url(1));
    cluster.create_user(1, "alice");
    let fleet = Fleet::start(&[]);
    fleet
        .up("laptop", Up::at(cluster.url(3)).key(&cluster.cli(1, "preauthkeys create -u alice")))
        .await
        .running()
        .await;
    cluster.upgrade(3).await;
    let link = cluster.json(3, &["console"])["otherUrls"][0].as_str().expect("a sign-in link for replica 3").to_owned();
    let admin = Chromium::start().await;
    admin.visit(&link).await;
    admin.shows("3 of 3", PAGE_TIMEOUT).await;

    cluster.kill(1);
    cluster.kill(2);
    // The replica has not noticed the outage yet.
    let link = cluster.cli(3, "console --owner carol");
    assert!(link.starts_with(&format!("{}/console/#signin=hskey-outage-", cluster.url(3))), "{link}");
    admin.shows("This page is out of date", PAGE_TIMEOUT).await;
    admin.shows("Recover the cluster", PAGE_TIMEOUT).await;
    let text = admin.text().await;
    assert!(!text.contains("healthy") && !text.contains("Try another replica"), "{text}");
    assert_eq!(admin.run(ALERT_COUNT).await, 1);
    capture(&admin, "outage-open-tab").await;
    open_page(&admin, "#/users").await;
    admin.shows("This page is unavailable", PAGE_TIMEOUT).await;
    admin.reload().await;
    admin.shows("Open a read-only session", PAGE_TIMEOUT).await;
    assert_eq!(admin.run(ALERT_COUNT).await, 1);
    capture(&admin, "outage-reloaded").await;

    let reader = Chromium::start().await;
    reader.visit(&format!("{}/console/", cluster.url(3))).await;
    reader.shows("API keys and single sign-on do not work", PAGE_TIMEOUT).await;
    reader.visit(&link).await;
    reader.shows("No quorum: 1 of 3 replicas healthy", PAGE_TIMEOUT).await;
    for text in ["No leader", "Lag unknown", "online before the outage", "There is no response from replicas 1 and 2"] {
        reader.shows(text, PAGE_TIMEOUT).await;
    }
    capture(&reader, "outage-overview").await;
    read_only_pages(&reader).await;
    open_page(&reader, "#/cluster").await;
    for text in ["Went down", "The quorum was lost", "Not replicated yet", "quorumscale cluster recover"] {
        reader.shows(text, PAGE_TIMEOUT).await;
    }
    let lags = "return [...document.querySelectorAll('[data-head=Lag]')].map((cell) => cell.innerText).join(' ')";
    assert_eq!(reader.run(lags).await, "– – –", "lag is unknown without a quorum");
    capture(&reader, "outage-cluster").await;
    reader.press("Download bundle").await;
    let bundle: Value = serde_json::from_slice(&reader.downloaded(".json").await).expect("a debug bundle");
    assert_eq!(bundle["replicas"][2]["report"]["status"]["has_quorum"], false);

    cluster.start_replica(1);
    admin.shows("Create a user", PAGE_TIMEOUT).await;
    admin.until(&format!("{BANNER_IS_HIDDEN} && !document.querySelector('button:disabled')"), PAGE_TIMEOUT).await;
    reader.shows("The cluster cannot tolerate another failure", PAGE_TIMEOUT).await;
    reader.shows("The data is current", PAGE_TIMEOUT).await;
    reader.shows("The quorum was restored", PAGE_TIMEOUT).await;
    reader.press("Sign out").await;
    reader.shows("API key", PAGE_TIMEOUT).await;
}

/// Checks that every page of an outage session loads, shows the age of its data, and is read-only.
async fn read_only_pages(browser: &Chromium) {
    for (name, fragment) in PAGES {
        open_page(browser, fragment).await;
        let text = browser.text().await;
        assert!(text.contains("This replica's data was last updated"), "{name}: {text}");
        assert!(!text.contains("Something went wrong") && !text.contains("Try another replica"), "{name}: {text}");
        let wrong = "return [...document.querySelectorAll('[data-writes]')]
            .filter((control) => !control.disabled || !control.title.includes('no quorum')).length";
        assert_eq!(browser.run(wrong).await, 0, "{name}");
    }
    open_page(browser, "#/machines/1").await;
    browser.shows("laptop", PAGE_TIMEOUT).await;
    browser.until("document.querySelector('main [data-writes]:disabled')", PAGE_TIMEOUT).await;
    capture(browser, "outage-machine").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: make check-all"]
async fn history_survives_failover_outage_and_restart() {
    let mut cluster = Cluster::start(3).await;
    let first = cluster.leader(1).await;
    recorded(&cluster, 1, &format!("leader-elected {first}")).await;
    let other = cluster.kill_leader().await;
    let second = cluster.leader(other).await;
    let survivor = 6 - first - second;
    recorded(&cluster, survivor, &format!("replica-down {first}")).await;

    cluster.kill(second);
    let names = recorded(&cluster, survivor, "quorum-lost?").await;
    assert!(names.contains(&format!("replica-down {second}?")), "{names:?}");
    let text = cluster.cli(survivor, "cluster events");
    assert!(text.contains(&format!("Replica {first} has been down since")), "{text}");
    cluster.cli(survivor, "console --owner carol");
    cluster.kill(survivor);
    cluster.start_replica(survivor);
    recorded(&cluster, survivor, "quorum-lost?").await;

    cluster.start_replica(first);
    cluster.start_replica(second);
    recorded(&cluster, first, "quorum-restored").await;
    recorded(&cluster, first, &format!("replica-back {first}")).await;
    let names = recorded(&cluster, first, &format!("replica-back {second}")).await;
    for event in [
        "quorum-lost".into(),
        "quorum-restored".into(),
        format!("replica-down {first}"),
        format!("replica-down {second}"),
    ] {
        assert_eq!(count(&names, &event), 1, "{event}: {names:?}");
    }
    assert!(names.contains(&format!("leader-elected {second}")), "{names:?}");
    let audit = cluster.cli(second, "audit list --action console.link");
    assert_eq!(audit.matches("outage session").count(), 1, "{audit}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: make check-all"]
async fn idle_cluster_writes_no_events() {
    let cluster = Cluster::start(3).await;
    let applied = || cluster.status(1).expect("a status")["members"][0]["applied"].clone();
    tokio::time::sleep(Duration::from_secs(10)).await;
    let before = applied();
    tokio::time::sleep(Duration::from_secs(15)).await;
    assert_eq!(applied(), before, "{:?}", events(&cluster, 1));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: make check-all"]
async fn isolated_replica_records_no_outage() {
    let mut cluster = Cluster::start_in_namespaces().await;
    let leader = cluster.leader(1).await;
    recorded(&cluster, leader, &format!("leader-elected {leader}")).await;
    cluster.network().isolate(leader);
    recorded(&cluster, leader, "quorum-lost?").await;
    cluster.network().heal();
    cluster.healthy().await;
    let settled = || {
        let names: Vec<_> = events(&cluster, leader).iter().map(name).collect();
        (count(&names, &format!("replica-back {leader}")) == 1 && !names.iter().any(|name| name.ends_with('?')))
            .then_some(names)
    };
    let names = eventually_some("the history is replicated", PAGE_TIMEOUT, settled).await;
    let faults: Vec<_> = names.iter().filter(|name| name.contains("down") || name.contains("lost")).collect();
    assert_eq!(faults, [&format!("replica-down {leader}")]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: make check-all"]
async fn membership_and_backup_events() {
    let backups = "  backup: {directory: backups, key_path: secret, interval: 1m}\n";
    let mut cluster = Cluster::start_with(3, Settings { cluster_config: backups.into(), ..Settings::default() }).await;
    recorded(&cluster, 1, "member-listed 3").await;
    let new = cluster.start_spare().await;
    cluster.add(1, new).await;
    recorded(&cluster, 1, "member-added 4").await;
    cluster.promote(1, new).await;
    recorded(&cluster, 1, "member-changed 4").await;
    cluster.remove(1, new);
    recorded(&cluster, 1, "member-removed 4").await;

    for id in 1..=3 {
        let directory = cluster.replica_dir(id).join("backups");
        let _ = std::fs::remove_dir_all(&directory);
        std::fs::write(directory, "not a directory").expect("a file");
    }
    let failed = || events(&cluster, 1).into_iter().find(|event| event["kind"] == "backup-failed");
    let failure = eventually_some("a backup fails", Duration::from_secs(120), failed).await;
    assert!(
        failure["ongoing"] == true && failure["text"].as_str().is_some_and(|text| text.contains("backups")),
        "{failure}"
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: make check-all"]
async fn history_survives_recovery_from_a_survivor() {
    let mut cluster = Cluster::start(3).await;
    recorded(&cluster, 1, "member-listed 3").await;
    cluster.kill(2);
    cluster.kill(3);
    recorded(&cluster, 1, "quorum-lost?").await;
    cluster.cli(1, "console");
    cluster.stop(1).await;
    cluster.cli(1, "cluster recover --production --force");
    cluster.start_replica(1);
    let names = recorded(&cluster, 1, "quorum-restored").await;
    for event in ["quorum-lost", "replica-down 2", "member-removed 2", "member-removed 3"] {
        assert_eq!(count(&names, event), 1, "{event}: {names:?}");
    }
    assert_eq!(cluster.json(1, &["cluster", "events"])["faults"], serde_json::json!([]));
    assert!(cluster.cli(1, "audit list --action console.link").contains("outage session"));
}
