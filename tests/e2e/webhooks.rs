//! Webhooks deliver signed events at least once, also when the leader or the receiver fails.

mod alerts;
pub mod receiver;

use crate::console::capture;
use crate::support::{Chromium, Cluster, Machine, Session, Settings, Tailscaled, eventually, request, server_key};
use receiver::{ALLOW_LOOPBACK, Behavior, Receiver};
use serde_json::{Value, json};
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(60);

async fn start(size: u64) -> Cluster {
    Cluster::start_with(size, Settings { config: ALLOW_LOOPBACK.into(), ..Settings::default() }).await
}

/// Starts a receiver, and creates a webhook for it with these flags.
pub async fn subscribe(cluster: &Cluster, flags: &str) -> Receiver {
    let receiver = Receiver::start().await;
    let created = cluster.cli(1, &format!("webhooks create -o json --url {}/t0ken {flags}", receiver.url));
    receiver.log().secret = secret(&created);
    receiver
}

fn secret(printed: &str) -> String {
    serde_json::from_str::<Value>(printed).expect("JSON")["secret"].as_str().expect("a secret").into()
}

async fn wait_for_failure(cluster: &Cluster, id: u64, text: &str) {
    let is_shown = || cluster.cli(1, &format!("webhooks deliveries -i {id}")).contains(text);
    eventually(&format!("webhook {id} fails with {text:?}"), TIMEOUT, is_shown).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn list_shows_the_requested_delay() {
    let cluster = start(1).await;
    let receiver = subscribe(&cluster, "--events userCreated").await;
    receiver.log().behavior = Behavior::Throttle(600);
    let is_delayed = || {
        let next = cluster.json(1, &["webhooks", "list"])[0]["status"]["nextAttemptAt"].take();
        let next = next.as_str().and_then(|time| time.parse::<jiff::Timestamp>().ok());
        next.is_some_and(|time| time > jiff::Timestamp::now() + Duration::from_secs(300))
    };
    // The second test event has to wait for the delay that the first one caused.
    for _ in 0..2 {
        cluster.cli(1, "webhooks test 1");
        eventually("the list shows the delay", TIMEOUT, is_delayed).await;
    }
    assert_eq!(receiver.log().requests, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn no_event_is_lost_when_the_leader_dies() {
    let mut cluster = start(3).await;
    let receiver = subscribe(&cluster, "--events userCreated").await;
    let mut expected = Vec::new();
    for round in 0..2 {
        let mut create_users = |cluster: &Cluster, replica| {
            for _ in 0..5 {
                let name = format!("user{}", expected.len());
                cluster.create_user(replica, &name);
                expected.push(name);
            }
        };
        create_users(&cluster, 1);
        // In the first round, the leader dies with a request in flight and more events waiting. In the second, it dies
        // right after a write.
        if round == 0 {
            receiver.log().behavior = Behavior::Hang;
            let before = receiver.log().requests;
            create_users(&cluster, 2);
            eventually("a request is in flight", TIMEOUT, || receiver.log().requests > before).await;
            receiver.log().behavior = Behavior::Accept;
        }
        let survivor = cluster.kill_leader().await;
        create_users(&cluster, survivor);
        let has_all = || {
            let mut names = Vec::new();
            for event in receiver.events("userCreated") {
                let name = event["data"]["user"].as_str().expect("a name").to_owned();
                if !names.contains(&name) {
                    names.push(name);
                }
            }
            names == expected
        };
        eventually("all events arrive in order", TIMEOUT, has_all).await;
        let dead = (1..=3).find(|id| !cluster.is_running(*id)).expect("a killed replica");
        cluster.start_replica(dead);
        cluster.healthy().await;
    }
    let is_drained = || cluster.json(1, &["webhooks", "list"])[0]["status"]["pendingEvents"] == 0;
    eventually("the queue is empty", TIMEOUT, is_drained).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn failing_endpoints_delay_no_other() {
    let mut cluster = start(1).await;
    let hanging = subscribe(&cluster, "--events userCreated").await;
    let redirecting = subscribe(&cluster, "--events userCreated").await;
    let chat = subscribe(&cluster, "--events userCreated --provider discord").await;
    let target = Receiver::start().await;
    hanging.log().behavior = Behavior::Hang;
    redirecting.log().behavior = Behavior::Redirect(target.url.clone());

    cluster.create_user(1, "@everyone");
    eventually("the healthy endpoint gets the event", TIMEOUT, || !chat.log().accepted.is_empty()).await;
    assert_eq!(cluster.json(1, &["webhooks", "deliveries", "-i", "1"]), json!([]), "its request is still in flight");
    let message = chat.log().accepted[0].clone();
    assert!(message["content"].as_str().is_some_and(|text| text.starts_with("User `@\u{200b}everyone` was created")));
    wait_for_failure(&cluster, 2, "redirects are not followed").await;
    assert_eq!(target.log().requests, 0);
    assert!(cluster.cli(1, "webhooks list").contains("failing"));
    let metrics = request("GET", &format!("http://{}:9090/metrics", cluster.address(1)), &[], b"").await;
    let metrics = metrics.expect("metrics").body;
    assert!(metrics.contains("quorumscale_webhook_attempts_total{result=\"failed\"}"), "{metrics}");
    assert!(!metrics.contains("\nquorumscale_webhook_failing_endpoints 0"), "{metrics}");
    assert!(!cluster.log(1).contains("t0ken"), "the log should not contain the URL's path");

    cluster.kill(1);
    for receiver in [&hanging, &redirecting] {
        receiver.log().behavior = Behavior::Accept;
    }
    cluster.start_replica(1);
    for receiver in [&hanging, &redirecting] {
        assert_eq!(receiver.event("userCreated").await["data"]["user"], "@everyone");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn oversized_policy_does_not_block_later_events() {
    let cluster = start(1).await;
    let receiver = subscribe(&cluster, "--events policyUpdate,userCreated").await;
    receiver.log().behavior = Behavior::Limit(1000);
    cluster.set_policy(1, &format!("{{}} // {}", "x".repeat(1000)));
    cluster.create_user(1, "alice");
    receiver.event("userCreated").await;
    let data = receiver.event("policyUpdate").await["data"].clone();
    assert!(data["url"].is_string() && data.get("newPolicy").is_none(), "{data}");
}

#[tokio::test(flavor = "multi_thread")]
async fn changes_apply_to_the_next_request() {
    let cluster = start(1).await;
    let receiver = subscribe(&cluster, "--events userCreated").await;
    let rotated = secret(&cluster.cli(1, "webhooks rotate -i 1 -o json"));
    wait_for_failure(&cluster, 1, "401").await;
    receiver.log().secret = rotated;
    receiver.event("webhookUpdated").await;

    cluster.cli(1, "settings set outbound.allowed_networks 192.0.2.0/24");
    let is_refused = || {
        cluster.cli(1, "webhooks test -i 1");
        cluster.cli(1, "webhooks deliveries -i 1").contains("127.0.0.1 is a loopback address")
    };
    eventually("the setting applies", TIMEOUT, is_refused).await;
    cluster.refuses(1, &format!("webhooks create --url {} -e userCreated", receiver.url), "outbound.allowed_networks");
    cluster.cli(1, "settings unset outbound.allowed_networks");

    let updated = cluster.run(1, &["webhooks", "update", "-i", "1", "-e", "userApproved,userDeleted"]);
    assert!(updated.status.success(), "{updated:?}");
    assert!(cluster.cli(1, "webhooks list").contains("userApproved"));
    cluster.refuses(1, "webhooks delete -i 1", "nothing was changed");
    cluster.cli(1, "webhooks delete -i 1 --force");
    assert_eq!(receiver.event("webhookDeleted").await["data"], Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn node_lifecycle_is_reported() {
    let cluster = start(1).await;
    let receiver = subscribe(&cluster, "--events categoryTailnetManagement,categoryDeviceMisconfigurations").await;
    cluster.create_user(1, "alice");
    let key = cluster.cli(1, "preauthkeys create --user alice --reusable");
    let laptop = Tailscaled::start().await;
    laptop.join(&cluster.url(1), "laptop", &key, &[]);
    let node = receiver.event("nodeCreated").await["data"].clone();
    assert_eq!((&node["nodeID"], &node["managedBy"]), (&json!("1"), &json!("alice")));
    assert_eq!(node["url"], format!("{}/console/#/machines/1", cluster.url(1)));

    // Only the passage of time causes these two events.
    for (kind, seconds) in [("nodeKeyExpiringInOneDay", 86_402), ("nodeKeyExpired", 2)] {
        let expiry = jiff::Timestamp::from_second(jiff::Timestamp::now().as_second() + seconds).expect("a time");
        cluster.cli(1, &format!("nodes expire -i 1 --expiry {expiry}"));
        assert!(receiver.event(kind).await["data"]["expiration"].is_string());
    }
    cluster.cli(1, "nodes delete -i 1 --force");
    assert_eq!(receiver.event("nodeDeleted").await["data"]["deviceName"], node["deviceName"]);

    let policies = ["{} // first", "{} // second"];
    policies.iter().for_each(|policy| cluster.set_policy(1, policy));
    let has_both_texts = |event: &Value| [&event["data"]["oldPolicy"], &event["data"]["newPolicy"]] == policies;
    eventually("the policy update arrives", TIMEOUT, || receiver.events("policyUpdate").iter().any(has_both_texts))
        .await;

    let (router, noise) = (Machine::new("router"), server_key(&cluster.url(1)).await);
    assert!(router.register(cluster.address(1), &noise, &key).await.expect("a response").accepted());
    let mut update = router.map_request(false);
    update["Hostinfo"]["RoutableIPs"] = json!(["10.0.0.0/8"]);
    update["DebugFlags"] = json!(["warn-ip-forwarding-off"]);
    let mut session = Session::open(cluster.address(1), &noise, &router).await.expect("a session");
    for _ in 0..2 {
        assert_eq!(session.post("/machine/map", update.to_string().as_bytes()).await.expect("a response").0, 200);
    }
    cluster.cli(1, "webhooks test -i 1");
    receiver.event("test").await;
    assert_eq!(receiver.events("subnetIPForwardingNotEnabled").len(), 1);
    assert_eq!(receiver.events("exitNodeIPForwardingNotEnabled").len(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn console_manages_webhooks() {
    let cluster = start(1).await;
    let receiver = Receiver::start().await;
    let browser = Chromium::start().await;
    browser.visit(&format!("{}/console/#/webhooks", cluster.url(1))).await;
    browser.shows("API key", TIMEOUT).await;
    browser.fill("#key", &cluster.cli(1, "apikeys create")).await;
    browser.press("Sign in").await;
    browser.shows("No webhooks yet", TIMEOUT).await;

    browser.press("Create a webhook").await;
    browser.fill("#field-url", &receiver.url).await;
    browser.click("#field-on-categoryTailnetManagement").await;
    browser.click("#field-on-categoryDeviceMisconfigurations").await;
    browser.press("Create").await;
    browser.shows("Select at least one event", TIMEOUT).await;
    browser.click("#field-on-nodeCreated").await;
    browser.press("Create").await;
    let revealed_secret = async || {
        browser.shows("hskey-webhook-", TIMEOUT).await;
        let secret = browser.run("return document.querySelector('dialog code').textContent").await;
        browser.press("Done").await;
        secret
    };
    let choose = async |item: &str| browser.choose("Actions for webhook 1", item).await;
    let secret = revealed_secret().await;
    choose("Send a test event").await;
    browser.shows("The last request failed: the receiver returned 401", TIMEOUT).await;
    receiver.log().secret = secret.as_str().expect("a secret").into();
    browser.shows("Last delivery", TIMEOUT).await;
    capture(&browser, "webhook-list").await;
    choose("View recent deliveries").await;
    browser.shows("Delivered", TIMEOUT).await;
    capture(&browser, "webhook-deliveries").await;
    browser.press("Close").await;

    choose("Edit").await;
    browser.click("#field-on-userCreated").await;
    capture(&browser, "webhook-events").await;
    browser.press("Save").await;
    browser.shows("Saved webhook 1", TIMEOUT).await;
    assert_eq!(cluster.json(1, &["webhooks", "list"])[0]["subscriptions"], json!(["nodeCreated", "userCreated"]));
    choose("Rotate secret").await;
    browser.press("Rotate").await;
    assert_ne!(revealed_secret().await, secret);
    choose("Delete").await;
    browser.press("Delete").await;
    browser.shows("No webhooks yet", TIMEOUT).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rejected_events_do_not_block_later_ones() {
    let cluster = start(1).await;
    let selective = subscribe(&cluster, "--events userCreated").await;
    let broken = subscribe(&cluster, "--events userCreated").await;
    selective.log().behavior = Behavior::Reject("unwanted");
    broken.log().behavior = Behavior::Reject("");
    for name in ["unwanted1", "unwanted2", "alice"] {
        cluster.create_user(1, name);
    }
    assert_eq!(selective.event("userCreated").await["data"]["user"], "alice");
    let status = |index: usize| cluster.json(1, &["webhooks", "list"])[index]["status"].clone();
    eventually("the skipped events are counted", TIMEOUT, || status(0)["droppedEvents"] == 2).await;
    eventually("later events were tried", TIMEOUT, || broken.log().requests >= 5).await;
    assert_eq!(status(1)["droppedEvents"], 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn receiver_that_recovers_while_later_events_are_tried_loses_nothing() {
    let cluster = start(1).await;
    let receiver = subscribe(&cluster, "--events userCreated").await;
    receiver.log().behavior = Behavior::RejectFirst(3);
    for name in ["alice", "bob"] {
        cluster.create_user(1, name);
    }
    let has = |name: &str| receiver.events("userCreated").iter().any(|event| event["data"]["user"] == name);
    eventually("both events arrive", TIMEOUT, || has("alice") && has("bob")).await;
    assert_eq!(cluster.json(1, &["webhooks", "list"])[0]["status"]["droppedEvents"], 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn event_that_crashes_the_receiver_does_not_block_later_ones() {
    let cluster = start(1).await;
    let receiver = subscribe(&cluster, "--events userCreated").await;
    receiver.log().behavior = Behavior::Crash("unwanted");
    for name in ["unwanted", "alice"] {
        cluster.create_user(1, name);
    }
    // A test event ends the wait for the next retry.
    eventually("the later event arrives", TIMEOUT, || {
        cluster.cli(1, "webhooks test -i 1");
        !receiver.events("userCreated").is_empty()
    })
    .await;
    assert!(receiver.log().requests > 9, "a server error should be retried for longer than a rejection");
}
