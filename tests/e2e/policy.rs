//! Policy management and distribution in a cluster.

mod services;
mod stock_clients;

use crate::support::{Cluster, Machine, MapStream, Session, Settings, eventually, server_key};
use serde_json::Value;
use std::time::{Duration, Instant};

/// Five times the one-second target for a policy change to reach all streams.
const PROPAGATION_TIMEOUT: Duration = Duration::from_secs(5);
/// Five times the two-second interval at which the policy file is polled.
const RELOAD_TIMEOUT: Duration = Duration::from_secs(10);
/// The number of streams that the target applies to.
const STREAMS: usize = 1000;

/// The configuration that makes replicas read the policy from a file.
const FILE_MODE: &str = "policy:\n  mode: file\n  path: policy.hujson\n";

fn file(cluster: &Cluster, text: &str) -> String {
    let path = cluster.dir().join("policy.hujson");
    std::fs::write(&path, text).expect("a policy file");
    path.to_str().expect("a UTF-8 path").into()
}

const SSH_CHECK_POLICY: &str = r#"{
  "tagOwners": {"tag:server": ["alice@"]},
  "acls": [{"action": "accept", "src": ["alice@"], "dst": ["tag:server:22"]}],
  "ssh": [
    {"action": "check", "checkPeriod": "1h", "src": ["alice@"], "dst": ["tag:server"], "users": ["root"]},
  ],
}
"#;

/// Registers a machine with an auth key, and returns its node ID.
pub(super) async fn join(cluster: &Cluster, machine: &Machine, key: &str) -> u64 {
    let server = server_key(&cluster.url(1)).await;
    let registered = machine.register(cluster.address(1), &server, key).await.expect("a registration");
    assert!(registered.accepted(), "{registered:?}");
    let node = cluster
        .nodes(1)
        .into_iter()
        .find(|node| node["givenName"] == machine.name.as_str())
        .expect("the node is listed");
    node["id"].as_str().and_then(|id| id.parse().ok()).expect("an id")
}

#[tokio::test(flavor = "multi_thread")]
async fn ssh_check_spans_three_replicas() {
    let cluster = Cluster::start(3).await;
    let alice = cluster.create_user(1, "alice");
    cluster.ok(2, &["policy", "set", "-f", &file(&cluster, SSH_CHECK_POLICY)]);
    let key = cluster.ok(1, &["preauthkeys", "create", "--user", &alice]);
    let laptop = join(&cluster, &Machine::new("laptop"), &key).await;
    let key = cluster.ok(1, &["preauthkeys", "create", "--tags", "tag:server"]);
    let machine = Machine::new("server");
    let server = join(&cluster, &machine, &key).await;

    let noise = server_key(&cluster.url(1)).await;
    let connect = |id: u64| Session::open(cluster.address(id), &noise, &machine);
    let path = format!("/machine/ssh/action/{laptop}/to/{server}?local_user=root");
    let mut one = connect(1).await.expect("a session");
    let (status, text) = one.get(&path).await.expect("a response");
    assert_eq!(status, 200, "{text}");
    let hold: Value = serde_json::from_str(&text).expect("JSON");
    let url = hold["holdAndDelegate"].as_str().expect("a hold").strip_prefix("https://unused").expect("a path");
    let auth_id = url.rsplit_once("auth_id=").expect("an id").1;
    assert!(hold["message"].as_str().is_some_and(|message| message.contains(&format!("/auth/{auth_id}"))), "{hold}");

    let page = crate::support::request("GET", &format!("{}/auth/{auth_id}", cluster.url(2)), &[], b"").await;
    let page = page.expect("a page");
    assert_eq!(page.status, 200);
    let command = format!("auth approve --auth-id {auth_id}");
    assert!(page.body.contains(&command) && page.body.contains("laptop (alice)"), "{}", page.body);

    let mut two = connect(2).await.expect("a session");
    let wait = async { two.get(url).await.expect("a response") };
    let approve = async { cluster.ok(3, &["auth", "approve", "--auth-id", auth_id]) };
    let ((status, text), output) = tokio::join!(wait, approve);
    assert_eq!(output, "Auth request approved");
    let action: Value = serde_json::from_str(&text).expect("JSON");
    assert_eq!((status, &action["accept"]), (200, &Value::Bool(true)), "{action}");

    // Every replica remembers the approval.
    let mut three = connect(3).await.expect("a session");
    let (_, text) = three.get(&path).await.expect("a response");
    assert!(text.contains("\"accept\":true"), "{text}");
    let explained = cluster.ok(3, &["policy", "explain", "ssh", "alice@", "root@server"]);
    assert!(explained.contains("check (period 1h)") && explained.contains("was approved by"), "{explained}");
    let refused = cluster.fails(1, &["auth", "reject", "--auth-id", auth_id]);
    assert!(refused.contains("already decided"), "{refused}");
}

#[tokio::test(flavor = "multi_thread")]
async fn policy_history_diff_and_rollback() {
    let cluster = Cluster::start(3).await;
    cluster.create_user(1, "alice");
    cluster.ok(1, &["policy", "set", "-f", &file(&cluster, SSH_CHECK_POLICY)]);
    cluster.ok(2, &["policy", "set", "-f", &file(&cluster, "{\n  \"acls\": [],\n}\n")]);
    let history = cluster.json(3, &["policy", "history"]);
    assert_eq!(history[0]["version"], "2");
    let author = history[1]["author"].as_str().expect("an author");
    assert!(author.ends_with(" on replica 1"), "{author}");
    let diff = cluster.ok(3, &["policy", "diff"]);
    assert!(diff.contains("--- version 1") && diff.contains("+  \"acls\": [],"), "{diff}");
    let output = cluster.ok(3, &["policy", "rollback", "1"]);
    assert_eq!(output, "Restored policy version 1 as version 3.");
    assert_eq!(cluster.ok(1, &["policy", "get"]), SSH_CHECK_POLICY.trim_end());
    let explained = cluster.ok(2, &["policy", "explain", "alice@", "tag:server:22"]);
    assert!(explained.starts_with("ALLOWED:") && explained.contains("acls[0] (line 3, column 12)"), "{explained}");
    let explained = cluster.ok(2, &["policy", "explain", "alice@", "tag:server:80"]);
    assert!(explained.starts_with("DENIED:") && explained.contains("port 22, not 80"), "{explained}");
    let refused = cluster.fails(1, &["policy", "rollback", "9"]);
    assert!(refused.contains("policy version 9 not found: versions 1 to 3 are available"), "{refused}");
}

#[tokio::test(flavor = "multi_thread")]
async fn newest_policy_file_wins() {
    let settings = Settings { config: FILE_MODE.into(), policy: "{} // one".into(), ..Settings::default() };
    let cluster = Cluster::start_with(3, settings).await;
    let write = |id: u64, text: &str| {
        std::fs::write(cluster.replica_dir(id).join("policy.hujson"), text).expect("a policy file");
    };
    let is_active = |text: &str| {
        (1..=3).all(|id| {
            let output = cluster.run(id, &["policy", "get"]);
            output.status.success() && String::from_utf8_lossy(&output.stdout).trim_end() == text
        })
    };
    let all_proposed = || (1..=3).all(|id| cluster.replica_dir(id).join("data/policy-proposed").exists());
    eventually("the policy file is applied", RELOAD_TIMEOUT, || is_active("{} // one") && all_proposed()).await;
    write(2, "{} // two");
    eventually("the second replica's file is applied", RELOAD_TIMEOUT, || is_active("{} // two")).await;
    let warned = |id: u64, part: &str| {
        let status = cluster.status(3).unwrap_or_default();
        let warnings = status["warnings"].as_array().cloned().unwrap_or_default();
        let start = format!("replica {id}: ");
        warnings.iter().filter_map(Value::as_str).any(|warning| warning.starts_with(&start) && warning.contains(part))
    };
    eventually("the first replica's file is reported as different", RELOAD_TIMEOUT, || {
        warned(1, "differs from the active policy (version 2, set by file ")
    })
    .await;
    write(3, "{ not a policy");
    eventually("the third replica's file is reported as invalid", RELOAD_TIMEOUT, || warned(3, "is not valid")).await;
    assert!(is_active("{} // two"), "an invalid file should change nothing");
    let refused = cluster.fails(1, &["policy", "set", "-f", &file(&cluster, "{}")]);
    assert!(refused.contains("edit the file at policy.path"), "{refused}");
}

#[tokio::test(flavor = "multi_thread")]
async fn file_from_an_old_image_does_not_replace_the_policy() {
    let settings = Settings { config: FILE_MODE.into(), policy: "{} // one".into(), ..Settings::default() };
    let mut cluster = Cluster::start_with(1, settings).await;
    let directory = cluster.replica_dir(1);
    let (path, hash) = (directory.join("policy.hujson"), directory.join("data/policy-proposed"));
    eventually("the policy file is applied", RELOAD_TIMEOUT, || hash.exists()).await;
    std::fs::write(&path, "{} // two").expect("a policy file");
    eventually("the edit is applied", RELOAD_TIMEOUT, || cluster.ok(1, &["policy", "get"]) == "{} // two").await;

    // A replacement has the cluster's state, but has never seen a policy file.
    cluster.stop(1).await;
    std::fs::remove_file(&hash).expect("the hash can be removed");
    std::fs::write(&path, "{} // one").expect("a policy file");
    cluster.start_replica(1);
    cluster.status_contains(1, "is not applied because it may be older", true).await;
    assert_eq!(cluster.ok(1, &["policy", "get"]), "{} // two");
}

#[tokio::test(flavor = "multi_thread")]
async fn policy_change_reaches_1000_streams() {
    let cluster = Cluster::start(3).await;
    let alice = cluster.create_user(1, "alice");
    // Give each node few peers, to measure the policy change rather than a full mesh.
    let closed = r#"{"acls": [{"action": "accept", "src": ["x"], "dst": ["x:1"]}], "hosts": {"x": "100.64.0.1"}}"#;
    cluster.ok(1, &["policy", "set", "-f", &file(&cluster, closed)]);
    let key = cluster.ok(1, &["preauthkeys", "create", "--user", &alice, "--reusable"]);
    let noise = server_key(&cluster.url(1)).await;
    let mut streams: Vec<(Session, MapStream)> = Vec::new();
    for start in (0..STREAMS).step_by(50) {
        let joins = (start..start + 50).map(|n| {
            let (machine, key, noise) = (Machine::new(&format!("node-{n}")), &key, &noise);
            let address = cluster.address(n as u64 % 3 + 1);
            async move {
                let mut session = Session::open(address, noise, &machine).await?;
                let mut body = machine.registration();
                body["Auth"] = serde_json::json!({"AuthKey": key});
                session.register(&body).await?;
                let mut stream = session.map(&machine).await?;
                stream.next().await?;
                Ok::<_, String>((session, stream))
            }
        });
        for joined in futures::future::join_all(joins).await {
            streams.push(joined.expect("a stream"));
        }
    }

    let opened = r#"{"acls": [{"action": "accept", "src": ["x"], "dst": ["*:7"]}], "hosts": {"x": "100.64.0.1"}}"#;
    let path = file(&cluster, opened);
    let sent = Instant::now();
    cluster.ok(2, &["policy", "set", "-f", &path]);
    let answered = sent.elapsed();
    let reached = streams.iter_mut().map(|(_, stream)| async {
        loop {
            let message = stream.next().await.expect("the stream stays open");
            let filters = [&message["PacketFilters"]["base"], &message["PacketFilter"]];
            if filters.iter().any(|filter| filter.to_string().contains(r#""First":7"#)) {
                return sent.elapsed();
            }
        }
    });
    let mut times = tokio::time::timeout(PROPAGATION_TIMEOUT * 10, futures::future::join_all(reached))
        .await
        .expect("all streams receive the policy");
    times.sort();
    let (median, last) = (times[STREAMS / 2], times[STREAMS - 1]);
    println!(
        "the command returned after {:.2} s; {STREAMS} streams received the policy after {:.2} s (median), {:.2} s (last)",
        answered.as_secs_f64(),
        median.as_secs_f64(),
        last.as_secs_f64()
    );
    assert!(last < PROPAGATION_TIMEOUT, "{last:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn sighup_reloads_policy_file() {
    let mut settings = Settings { config: FILE_MODE.into(), policy: "{} // one".into(), ..Settings::default() };
    let mut cluster = Cluster::start_with(1, settings.clone()).await;
    let path = cluster.replica_dir(1).join("policy.hujson");
    let is_active = |cluster: &Cluster, text: &str| cluster.ok(1, &["policy", "get"]) == text;
    eventually("the policy file is applied", RELOAD_TIMEOUT, || {
        cluster.run(1, &["policy", "get"]).status.success() && is_active(&cluster, "{} // one")
    })
    .await;

    // An invalid file is logged once, and again on each SIGHUP.
    std::fs::write(&path, "{ not a policy").expect("a policy file");
    let error_count = |cluster: &Cluster| cluster.log(1).matches("the policy file is not valid").count();
    eventually("the invalid file is logged", RELOAD_TIMEOUT, || error_count(&cluster) == 1).await;
    cluster.signal(1, "HUP");
    eventually("the invalid file is logged again", RELOAD_TIMEOUT, || error_count(&cluster) == 2).await;
    assert!(cluster.log(1).contains("SIGHUP, reloading the policy file"));
    assert!(is_active(&cluster, "{} // one"), "an invalid file should change nothing");
    std::fs::write(&path, "{} // two").expect("a policy file");
    cluster.signal(1, "HUP");
    eventually("the corrected file is applied", RELOAD_TIMEOUT, || is_active(&cluster, "{} // two")).await;

    // The signal has no effect in database mode.
    settings.config.clear();
    let mut cluster = Cluster::start_with(1, settings).await;
    cluster.signal(1, "HUP");
    eventually("the signal is logged", RELOAD_TIMEOUT, || cluster.log(1).contains("SIGHUP")).await;
    cluster.create_user(1, "alice");
    cluster.stop(1).await;
}
