//! Requests to nodes: health warnings and client updates.

use super::v2::Client;
use super::*;
use quorumscale_cluster::{C2nError, C2nRequest};
use std::sync::Mutex;

const UPDATE: &str = "/node/1/client_update";

type Requests = Arc<Mutex<Vec<C2nRequest>>>;

/// Creates an online node whose client responds as `respond` does. Returns the requests that it receives.
async fn connect(
    world: &World,
    respond: impl Fn(C2nRequest) -> Result<Value, C2nError> + Send + Sync + 'static,
) -> Requests {
    if world.cluster.view().node_count() == 0 {
        let alice = world.user("alice").await;
        world.come_online(world.join("laptop", Owner::User(alice)).await, &[]).await;
    }
    let requests = Requests::default();
    let received = requests.clone();
    world.cluster.set_c2n_handler(move |_, request, _| {
        received.lock().unwrap().push(request);
        Box::pin(std::future::ready(respond(request).map(|body| body.to_string().into())))
    });
    requests
}

/// Returns a client that allows updates, and that fails to start them if `error` is not empty.
fn updater(error: &'static str) -> impl Fn(C2nRequest) -> Result<Value, C2nError> {
    move |request| {
        let is_start = request != C2nRequest::UpdateStatus;
        let error = if is_start { error } else { "" };
        Ok(json!({"Enabled": true, "Supported": true, "Started": is_start && error.is_empty(), "Err": error}))
    }
}

async fn audited(world: &World) -> Vec<String> {
    let log = world.ok("GET", "/audit?action=node.update_client", Value::Null).await;
    let entries = log["records"].as_array().unwrap().iter();
    let mut details: Vec<String> = entries.map(|entry| entry["detail"].as_str().unwrap().into()).collect();
    details.sort();
    details
}

#[tokio::test]
async fn health_is_sorted_bounded_and_escaped() {
    let world = World::new();
    let key = format!("tskey-auth-{}", "k".repeat(40));
    let mut warnings = json!({
        "control-health.no-access": {"Severity": "high", "Title": "No access by policy"},
        "relay": {
            "Severity": "high", "Title": "\u{1b}[2Jbad\u{202e}", "Text": format!("line one\nline two {key}"),
            "BrokenSince": "2027-01-02T04:04:05.5+01:00", "ImpactsConnectivity": true,
        },
    });
    for number in 0..25 {
        warnings[format!("{number:02}")] = json!({"Severity": "low", "Text": "é".repeat(5000), "BrokenSince": "never"});
    }
    connect(&world, move |_| Ok(json!({"Warnings": warnings}))).await;
    let health = world.ok("GET", "/node/1/health", Value::Null).await;
    assert_eq!((&health["status"], &health["omitted"]), (&json!("reported"), &json!(6)));
    let (first, last) = (&health["warnings"][0], &health["warnings"][19]);
    assert_eq!((&first["title"], &first["since"]), (&json!(r"\u{1b}[2Jbad\u{202e}"), &json!("2027-01-02T03:04:05Z")));
    let text = first["text"].as_str().unwrap();
    assert!(text.starts_with("line one line two ") && !text.contains(&key), "{text}");
    assert_eq!((&last["text"], &last["since"]), (&json!("é".repeat(250) + "…"), &Value::Null));
}

#[tokio::test]
async fn unknown_health_is_explained() {
    let world = World::new();
    for (response, status, message) in [
        (Ok(json!({"Warnings": null})), "reported", ""),
        (Ok(Value::Null), "unsupported", "1.90"),
        (Err(C2nError::Unsupported), "unsupported", "1.90"),
        (Ok(json!({"Warnings": 7})), "unavailable", "malformed"),
        (Err(C2nError::Busy), "unavailable", "too many requests"),
        (Err(C2nError::NotConnected), "offline", "not connected"),
    ] {
        connect(&world, move |_| response.clone()).await;
        let health = world.ok("GET", "/node/1/health", Value::Null).await;
        assert_eq!((&health["status"], &health["warnings"]), (&json!(status), &json!([])));
        assert!(health["message"].as_str().unwrap().contains(message), "{health}");
    }
    assert_eq!(world.error("GET", "/node/9/health", Value::Null).await.0, 404);
}

#[tokio::test]
async fn check_waits_for_a_busy_replica() {
    let (world, is_busy) = (World::new(), Mutex::new(true));
    let respond = move |request| match std::mem::take(&mut *is_busy.lock().unwrap()) {
        true => Err(C2nError::Busy),
        false => updater("")(request),
    };
    connect(&world, respond).await;
    assert_eq!(world.ok("GET", UPDATE, Value::Null).await["status"], "ready");
}

#[tokio::test]
async fn update_is_audited_and_reported_until_the_version_changes() {
    let client = Client::new().await;
    let world = &client.world;
    let requests = connect(world, updater("")).await;
    let status = async || client.ok("GET", "/device/1/update-status", Value::Null).await["status"].clone();
    assert_eq!(world.ok("GET", UPDATE, Value::Null).await["status"], "ready");
    assert_eq!(status().await, "not-updating");

    let start = async || client.call("POST", "/device/1/update-client", &[("idempotency-key", "a")], "").await.text;
    assert_eq!((start().await, status().await), ("{}".into(), json!("updating")));
    let node = world.cluster.view().node(NodeId(1)).unwrap().clone();
    let update = NodeUpdate {
        node: node.id,
        node_key: node.node_key,
        cap_ver: CapVer::MIN,
        disco_key: None,
        endpoints: None,
        hostinfo: Some(Hostinfo { ipn_version: "1.102.5".into(), ..node.hostinfo.clone() }),
    };
    world.cluster.write(Command::Report(vec![ClientReport::Update(update)])).await.unwrap();
    assert_eq!((start().await, status().await), ("{}".into(), json!("not-updating")), "a retry changes nothing");

    world.ok("POST", UPDATE, json!({"force": true})).await;
    let mut starts = requests.lock().unwrap().clone();
    starts.retain(|request| *request != C2nRequest::UpdateStatus);
    assert_eq!(starts, [false, true].map(|force| C2nRequest::StartUpdate { force }));
    assert_eq!(
        audited(world).await,
        [r#"requested for version """#, r#"requested for version "1.102.5", closing SSH sessions"#]
    );
}

#[tokio::test]
async fn running_update_is_not_started_again() {
    let world = World::new();
    let requests = connect(&world, |_| Ok(json!({"Enabled": true, "Supported": true, "Started": true}))).await;
    assert_eq!(world.ok("GET", UPDATE, Value::Null).await["status"], "updating");
    world.ok("POST", UPDATE, Value::Null).await;
    assert_eq!(*requests.lock().unwrap(), [C2nRequest::UpdateStatus; 2]);
}

#[tokio::test]
async fn node_that_cannot_update_is_never_asked_to() {
    let client = Client::new().await;
    let world = &client.world;
    let abilities = |enabled, supported| Ok(json!({"Enabled": enabled, "Supported": supported, "Started": false}));
    for (response, state, statuses, fix) in [
        (abilities(false, true), "disabled", (409, 404), "tailscale set --auto-update"),
        (abilities(false, false), "unsupported", (409, 404), "package manager"),
        (Err(C2nError::Unsupported), "unsupported", (409, 404), "package manager"),
        (Err(C2nError::NotConnected), "offline", (409, 404), "when it is connected"),
        (Err(C2nError::TimedOut(Duration::from_secs(3))), "unavailable", (504, 504), "within 3s"),
        (Ok(json!([])), "unavailable", (502, 502), "malformed"),
    ] {
        let requests = connect(world, move |_| response.clone()).await;
        let checked = world.ok("GET", UPDATE, Value::Null).await;
        let v1 = world.error("POST", UPDATE, Value::Null).await;
        let v2 = client.error("POST", "/device/1/update-client", "").await;
        assert_eq!((&checked["status"], (v1.0, v2.0)), (&json!(state), statuses));
        assert!(checked["message"] == v1.1 && v1.1.contains(fix) && v2.1.contains(fix), "{checked} {v1:?} {v2:?}");
        assert_eq!(*requests.lock().unwrap(), [C2nRequest::UpdateStatus; 3]);
    }
    assert_eq!(audited(world).await, [""; 0]);
}

#[tokio::test]
async fn failure_to_start_is_reported_and_audited() {
    let client = Client::new().await;
    let world = &client.world;
    for (error, status, fix) in [
        ("not updating due to active SSH connections", 409, "--interrupt-ssh"),
        ("no\u{1b}[2J binary", 424, r"(no\u{1b}[2J binary): run `tailscale update`"),
    ] {
        connect(world, updater(error)).await;
        let problem = world.error("POST", UPDATE, Value::Null).await;
        assert!(problem.0 == status && problem.1.contains(fix), "{problem:?}");
        assert!(audited(world).await.contains(&format!("failed: {}", problem.1)));
    }
    let ready = updater("");
    connect(world, move |request| match request {
        C2nRequest::UpdateStatus => ready(request),
        _ => Err(C2nError::Disconnected),
    })
    .await;
    assert!(world.error("POST", UPDATE, Value::Null).await.1.ends_with("the update may have started anyway"));
    assert_eq!(client.ok("GET", "/device/1/update-status", Value::Null).await["status"], "not-updating");
}

#[tokio::test]
async fn update_needs_a_quorum() {
    let world = World::new();
    let requests = connect(&world, updater("")).await;
    world.cluster.set_quorum(false);
    assert_eq!(world.error("POST", UPDATE, Value::Null).await.0, 503);
    assert!(!requests.lock().unwrap().contains(&C2nRequest::StartUpdate { force: false }));
}

#[tokio::test]
async fn one_request_asks_all_nodes_at_once() {
    const PATH: &str = "/client_updates/check";
    let world = World::new();
    let alice = world.user("alice").await;
    for name in ["a", "b", "c"] {
        world.come_online(world.join(name, Owner::User(alice)).await, &[]).await;
    }
    let all_asked = Arc::new(tokio::sync::Barrier::new(3));
    world.cluster.set_c2n_handler(move |node, _, time_limit| {
        let all_asked = all_asked.clone();
        Box::pin(async move {
            tokio::time::timeout(time_limit, all_asked.wait()).await.map_err(|_| C2nError::TimedOut(time_limit))?;
            Ok(json!({"Enabled": node != NodeId(2), "Supported": true, "Started": false}).to_string().into())
        })
    });
    let checked = world.ok("POST", PATH, json!({"nodeIds": ["3", "1", "2", "2", "9"]})).await;
    let statuses = ["1", "2", "3", "9"].map(|id| checked["nodes"][id]["status"].as_str());
    assert_eq!(statuses, [Some("ready"), Some("disabled"), Some("ready"), None]);

    let (status, error) = world.error("POST", PATH, json!({"nodeIds": vec!["1"; 251]})).await;
    assert!((400..500).contains(&status) && error.contains("250"), "{status} {error}");
}
