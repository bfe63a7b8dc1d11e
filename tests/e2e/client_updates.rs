//! Requests to nodes: health warnings and client updates, through a replica other than the node's.
//!
//! No test starts a real update. A stock client can't find its updater outside of the system's directories, and the
//! rollouts use simulated clients.

use crate::console::PAGE_TIMEOUT;
use crate::support::{
    Chromium, Cluster, Fleet, Machine, RustClient, Session, Settings, Tailscaled, Up, eventually, eventually_some,
    program, request, server_key,
};
use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::{Value, json};
use std::time::Duration;
use tokio_util::task::AbortOnDropHandle;

const TIMEOUT: Duration = Duration::from_secs(60);
/// The version that simulated clients start with.
const OLD_VERSION: &str = "1.102.5";
const NEW_VERSION: &str = "1.104.0";

/// Starts a stock client that cannot update itself even if it is asked to.
async fn stock_client(cluster: &Cluster, replica: u64, key: &str, flags: &[&str]) -> Tailscaled {
    let path = program("tailscaled").canonicalize().expect("a path");
    assert!(!path.starts_with("/usr") && !path.starts_with("/share"), "{} could really update", path.display());
    let client = Tailscaled::start().await;
    client.join(&cluster.url(replica), "laptop", key, flags);
    client
}

fn auth_key(cluster: &Cluster) -> String {
    cluster.create_user(1, "alice");
    cluster.cli(1, "preauthkeys create --user 1 --reusable")
}

/// Calls a cluster's API.
struct Api {
    urls: Vec<String>,
    authorization: String,
}

impl Api {
    fn new(cluster: &Cluster) -> Self {
        let authorization = format!("Bearer {}", cluster.cli(1, "apikeys create"));
        Self { urls: (1..=3).map(|id| cluster.url(id)).collect(), authorization }
    }

    async fn call(&self, replica: u64, method: &str, path: &str) -> (u16, Value) {
        let url = format!("{}/api{path}", self.urls[replica as usize - 1]);
        let reply = request(method, &url, &[("authorization", &self.authorization)], b"").await.expect("a response");
        (reply.status, reply.json())
    }

    /// Repeats a read until `find` returns a value, because a loaded machine can miss the server's time limits.
    async fn read<T>(&self, replica: u64, path: &str, find: impl Fn(&Value) -> Option<T>) -> T {
        let deadline = std::time::Instant::now() + TIMEOUT;
        loop {
            let (_, body) = self.call(replica, "GET", path).await;
            if let Some(found) = find(&body) {
                return found;
            }
            assert!(std::time::Instant::now() < deadline, "GET {path}: {body}");
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    async fn reports(&self, replica: u64, path: &str, field: &str, text: &str) {
        self.read(replica, path, |body| body[field].as_str()?.contains(text).then_some(())).await;
    }

    /// Returns the replica that holds a node's stream, and another one.
    async fn replicas_of(&self, node: u64) -> (u64, u64) {
        let only = |body: &Value| body["replicas"].as_array().filter(|all| all.len() == 1)?[0].as_u64();
        let home = self.read(1, &format!("/v1/node/{node}/connection"), only).await;
        (home, home % 3 + 1)
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn stock_client_reports_health_through_another_replica() {
    const WARNING: &str = "Exit node advertising may not work correctly";
    let mut cluster = Cluster::start(3).await;
    let (key, api) = (auth_key(&cluster), Api::new(&cluster));
    let laptop = stock_client(&cluster, 2, &key, &["--advertise-exit-node", "--snat-subnet-routes=false"]).await;
    let (home, other) = api.replicas_of(1).await;

    let get = || cluster.cli(other, "nodes get -i 1");
    let shown =
        eventually_some("the warning is shown", TIMEOUT, || Some(get()).filter(|it| it.contains(WARNING))).await;
    assert_eq!(shown.matches("Routes not approved").count(), 1, "the server's message should not repeat: {shown}");
    assert!(laptop.tailscale(&["set", "--advertise-exit-node=false"]).status.success());
    let is_cleared = || Some(get()).is_some_and(|shown| shown.contains("Health") && !shown.contains(WARNING));
    eventually("the warning is cleared", TIMEOUT, is_cleared).await;

    let get_json = || cluster.json(other, &["nodes", "get", "-i", "1"]);
    let find_health = || Some(get_json()).filter(|node| node["health"]["warnings"].is_array());
    let mut responsive = eventually_some("the JSON has the health", TIMEOUT, find_health).await;
    responsive.as_object_mut().expect("an object").remove("health");
    laptop.freeze();
    let fields = |node: &Value| node.as_object().expect("an object").keys().cloned().collect::<Vec<_>>();
    assert_eq!(fields(&get_json()), fields(&responsive));
    assert!(!get().contains("Health"));
    api.reports(other, "/v1/node/1/health", "message", "did not respond within 3s").await;

    cluster.freeze(home);
    let replica_is_down = format!("connected to replica {home}, which is not responding");
    api.reports(other, "/v1/node/1/health", "message", &replica_is_down).await;
    let (status, problem) = api.call(other, "POST", "/v2/device/1/update-client").await;
    assert!(status == 503 && problem.to_string().contains(&replica_is_down), "{status}: {problem}");

    // The node's session on the dead replica outlasts its move to another one.
    cluster.kill(home);
    laptop.thaw();
    api.reports(other, "/v1/node/1/health", "status", "reported").await;
    drop(laptop);
    api.reports(other, "/v1/node/1/health", "status", "offline").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn stock_clients_explain_why_they_do_not_update() {
    let cluster = Cluster::start_with(3, Settings { insecure_relay: true, ..Settings::default() }).await;
    let (key, api) = (auth_key(&cluster), Api::new(&cluster));
    let laptop = stock_client(&cluster, 2, &key, &[]).await;
    let fleet = Fleet::start(&[]);
    let embedded = fleet.up("embedded", Up::at(cluster.url(2)).key(&key)).await;
    embedded.running().await;
    let mut crab = RustClient::start(&cluster.url(2), "crab", &[&key, "--serve"]);
    crab.event("running").await;
    let (_, other) = api.replicas_of(1).await;

    api.reports(other, "/v1/node/1/client_update", "status", "disabled").await;
    api.reports(other, "/v1/node/2/client_update", "status", "unsupported").await;
    api.reports(other, "/v1/node/3/client_update", "status", "unsupported").await;
    api.reports(other, "/v1/node/3/health", "status", "unsupported").await;
    cluster.refuses(other, "nodes update-client -i 1", "run `tailscale set --auto-update` on it");
    let summary = cluster.cli(other, "nodes update-client --user alice");
    assert!(summary.contains("cannot update itself") && summary.ends_with("3 skipped"), "{summary}");

    assert!(laptop.tailscale(&["set", "--auto-update"]).status.success());
    api.reports(other, "/v1/node/1/client_update", "status", "ready").await;
    assert!(cluster.cli(other, "nodes update-client --all --dry-run").ends_with("1 ready, 2 skipped"));
    assert!(!laptop.log().contains("POST /update"), "a dry run should not start an update");
    cluster.refuses(other, "nodes update-client -i 1", "executable not found in expected place");
    let (status, problem) = api.call(other, "POST", "/v2/device/1/update-client").await;
    assert!(status == 404 && problem.to_string().contains("executable not found"), "{status}: {problem}");
    assert_eq!(api.call(other, "GET", "/v2/device/1/update-status").await, (200, json!({"status": "not-updating"})));
    let audit = cluster.cli(other, "audit list --action node.update_client");
    assert!(audit.contains("node 1 (laptop)") && audit.contains("failed: the client could not start"), "{audit}");
}

/// What a simulated client does when it is asked to update.
#[derive(Clone, Copy, PartialEq)]
enum Behavior {
    Updates,
    /// Starts the update, and keeps its version.
    Stays,
    /// Starts the update, and never reconnects.
    Dies,
    /// Declines unless the update is forced.
    HasSshSession,
}

/// Registers a simulated client, and serves its c2n requests on replica 2.
async fn simulate(cluster: &Cluster, key: &str, name: &str, behavior: Behavior) -> AbortOnDropHandle<()> {
    let machine = Machine::new(name);
    super::policy::join(cluster, &machine, key).await;
    let server = server_key(&cluster.url(2)).await;
    let mut session = Session::open(cluster.address(2), &server, &machine).await.expect("a session");
    let mut stream = session.map(&machine).await.expect("a stream");
    AbortOnDropHandle::new(tokio::spawn(async move {
        while let Ok(message) = stream.next().await {
            let ping = &message["PingRequest"];
            let Some(payload) = ping["Payload"].as_str() else { continue };
            let request = String::from_utf8(BASE64_STANDARD.decode(payload).expect("base64")).expect("text");
            let is_declined = behavior == Behavior::HasSshSession && request.starts_with("POST /update ");
            let is_started = request.starts_with("POST /update") && !is_declined;
            let error = if is_declined { "not updating due to active SSH connections" } else { "" };
            let body = match request.starts_with("GET /debug/health ") {
                true => json!({"Warnings": {"dns": {"Title": "<b>DNS</b>", "Text": "no\u{1b}[2J\nresolver"}}}),
                false => json!({"Enabled": true, "Supported": true, "Started": is_started, "Err": error}),
            };
            let path = ping["URL"].as_str().and_then(|url| url.strip_prefix("https://control")).expect("a URL");
            session.post(path, format!("HTTP/1.1 200 OK\r\n\r\n{body}").as_bytes()).await.expect("a response");
            match behavior {
                _ if !is_started => {}
                Behavior::Stays => {}
                Behavior::Dies => return,
                Behavior::Updates | Behavior::HasSshSession => {
                    let mut update = machine.map_request(false);
                    update["Hostinfo"]["IPNVersion"] = NEW_VERSION.into();
                    session.post("/machine/map", update.to_string().as_bytes()).await.expect("a response");
                }
            }
        }
    }))
}

/// Runs `nodes update-client` on replica 1. Returns whether it succeeded, each node's result, and standard error.
fn roll_out(cluster: &Cluster, flags: &str) -> (bool, Vec<String>, String) {
    let line = format!("nodes update-client --force -o json {flags}");
    let output = cluster.run(1, &line.split(' ').collect::<Vec<_>>());
    let errors = String::from_utf8_lossy(&output.stderr).into_owned();
    let nodes: Vec<Value> = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{line}: {errors}"));
    let result = |node: &Value| format!("{} {}", node["name"], node["result"]).replace('"', "");
    (output.status.success(), nodes.iter().map(result).collect(), errors)
}

#[tokio::test(flavor = "multi_thread")]
async fn rollout_stops_after_a_failed_batch_and_resumes() {
    use Behavior::*;
    let cluster = Cluster::start(3).await;
    let key = auth_key(&cluster);
    let mut clients = Vec::new();
    for (name, behavior) in [("a", Updates), ("b", HasSshSession), ("c", Dies), ("d", Updates), ("e", Updates)] {
        clients.push(simulate(&cluster, &key, name, behavior).await);
    }
    cluster.refuses(1, "nodes update-client --all", "confirm the prompt, or add --force");

    let (succeeded, results, progress) = roll_out(&cluster, "--all --batch-size 2 --wait 8s");
    assert_eq!(results, ["a updated", "b skipped", "c failed", "d updated", "e notAttempted"], "{progress}");
    assert!(!succeeded);
    for text in [
        "Batch 2 of 3: c, d",
        &format!("a: updated: from {OLD_VERSION} to {NEW_VERSION}"),
        "--interrupt-ssh",
        "c: failed: the node did not reconnect within 8s",
        "raise --max-failures",
    ] {
        assert!(progress.contains(text), "{text}: {progress}");
    }

    let (succeeded, results, progress) = roll_out(&cluster, &format!("--older-than {NEW_VERSION} --interrupt-ssh"));
    assert!(succeeded && results == ["b updated", "c skipped", "e updated"], "{results:?}: {progress}");
    let (succeeded, results, _) = roll_out(&cluster, "-i 3,1,3 --wait 0");
    assert!(!succeeded && results == ["c skipped", "a started"], "{results:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn unchanged_version_fails_only_if_it_is_outdated() {
    let mut cluster = Cluster::start(3).await;
    let (key, api) = (auth_key(&cluster), Api::new(&cluster));
    let _a = simulate(&cluster, &key, "a", Behavior::Stays).await;
    let _b = simulate(&cluster, &key, "b", Behavior::Stays).await;
    assert_eq!(cluster.cli(1, "nodes update-client --identifier 1"), "Client update started on node 1 (a)");
    let (succeeded, results, _) = roll_out(&cluster, "-i 1 --wait 1s");
    assert!(succeeded && results == ["a unchanged"], "{results:?}");

    cluster.cli(1, &format!("settings set devices.latest_version {NEW_VERSION}"));
    let (succeeded, results, _) = roll_out(&cluster, "--os Linux --batch-size 1 --max-failures 1 --wait 1s");
    assert!(!succeeded && results == ["a failed", "b failed"], "{results:?}");

    for (flags, error) in [
        ("", "select nodes with --identifier"),
        ("-i 1 --all", "cannot be combined"),
        ("-i 1,99", "no device has the ID \"99\""),
        ("--tag tag:wbe", "no node has the tag \"tag:wbe\""),
        ("--older-than 1.104", "invalid --older-than \"1.104\""),
        ("--all --batch-size 0", "invalid --batch-size 0"),
        ("--all --wait soon", "invalid --wait \"soon\""),
    ] {
        cluster.refuses(1, &format!("nodes update-client {flags}"), error);
    }

    let survivor = cluster.kill_leader().await;
    let status =
        api.read(survivor, "/v2/device/2/update-status", |body| body["status"].as_str().map(String::from)).await;
    assert_eq!(status, "updating");
}

#[tokio::test(flavor = "multi_thread")]
async fn console_shows_health_as_text_and_starts_updates() {
    let cluster = Cluster::start(3).await;
    let _laptop = simulate(&cluster, &auth_key(&cluster), "laptop", Behavior::HasSshSession).await;
    let is_shown = || cluster.cli(1, "nodes get -i 1").contains(r"Health warning: <b>DNS</b>: no\u{1b}[2J resolver");
    eventually("the CLI shows the warning", TIMEOUT, is_shown).await;

    let browser = Chromium::start().await;
    let open_machine = async |role: &str| {
        browser.visit("about:blank").await;
        browser.visit(cluster.cli(1, &format!("console --role {role}")).lines().next().expect("a link")).await;
        browser.until("document.querySelector('main h1')", PAGE_TIMEOUT).await;
        browser.run("location.hash = '#/machines/1'").await;
        browser.shows("Check again", PAGE_TIMEOUT).await;
        browser.press("Check again").await;
        browser.shows("<b>DNS</b>", PAGE_TIMEOUT).await;
    };
    open_machine("auditor").await;
    assert_eq!(browser.run("return Boolean(document.querySelector('.machine [aria-haspopup]'))").await, false);

    open_machine("admin").await;
    browser.choose("Actions for laptop", "Update client").await;
    browser.press("Start update").await;
    browser.shows("Tailscale SSH sessions are open", PAGE_TIMEOUT).await;
    browser.fill("#field-force", "true").await;
    browser.press("Start update").await;
    browser.shows("laptop is updating its client", PAGE_TIMEOUT).await;
    browser.shows(NEW_VERSION, PAGE_TIMEOUT).await;
}
