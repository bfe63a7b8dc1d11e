//! `tailscale up` with a stock client, including the errors that it prints.

use crate::support::{Cluster, Tailscaled, eventually, eventually_some};
use std::time::Duration;

#[tokio::test(flavor = "multi_thread")]
async fn up_joins_with_auth_key() {
    let cluster = Cluster::start(3).await;
    let alice = cluster.create_user(1, "alice");
    let key = cluster.ok(2, &["preauthkeys", "create", "--user", &alice]);
    let daemon = Tailscaled::start().await;
    daemon.up(&cluster.url(3), &["--hostname=desk", &format!("--authkey={key}")]).expect("tailscale up succeeds");
    cluster.shows_online(1, "desk", true, Duration::from_secs(60)).await;

    let address = String::from_utf8(daemon.tailscale(&["ip", "-4"]).stdout).expect("valid UTF-8");
    assert_eq!(cluster.nodes(2)[0]["ipAddresses"][0], address.trim());

    // Every replica sees the logout, and the node can log in again with a new key.
    assert!(daemon.tailscale(&["logout"]).status.success(), "tailscale logout failed");
    cluster.shows_online(2, "desk", false, Duration::from_secs(120)).await;
    let key = cluster.ok(1, &["preauthkeys", "create", "--user", &alice]);
    daemon.up(&cluster.url(1), &["--hostname=desk", &format!("--authkey={key}")]).expect("the node logs in again");
    let nodes = cluster.nodes(3);
    assert_eq!(nodes.len(), 1, "the node should be reused: {nodes:#?}");
    assert_eq!(nodes[0]["ipAddresses"][0], address.trim(), "the address changed");
}

/// A logout shares a new connection with health reports, whose responses must not make that connection unusable.
#[tokio::test(flavor = "multi_thread")]
async fn logout_succeeds_every_time() {
    let cluster = Cluster::start(3).await;
    let alice = cluster.create_user(1, "alice");
    let key = cluster.ok(1, &["preauthkeys", "create", "--reusable", "--user", &alice]);
    let daemon = Tailscaled::start().await;
    for round in 1..=10 {
        daemon.up(&cluster.url(3), &[&format!("--authkey={key}")]).expect("tailscale up succeeds");
        let logout = daemon.tailscale(&["logout"]);
        assert!(logout.status.success(), "logout {round}: {}", String::from_utf8_lossy(&logout.stderr));
    }
}

/// A container with `TS_AUTHKEY` does this on every start.
#[tokio::test(flavor = "multi_thread")]
async fn up_succeeds_after_key_is_deleted() {
    let cluster = Cluster::start(3).await;
    let alice = cluster.create_user(1, "alice");
    let created = cluster.json(1, &["preauthkeys", "create", "--user", &alice]);
    let daemon = Tailscaled::start().await;
    let up = |key: &str| daemon.up(&cluster.url(1), &["--hostname=desk", &format!("--authkey={key}")]);
    let key = created["key"].as_str().expect("a key");
    up(key).expect("the node joins");
    cluster.ok(2, &["preauthkeys", "delete", "--id", created["id"].as_str().expect("an id")]);
    up(key).expect("the node is still logged in");
    assert_eq!(cluster.nodes(3).len(), 1, "the node should be reused");
}

#[tokio::test(flavor = "multi_thread")]
async fn up_waits_for_admin_approval() {
    let cluster = Cluster::start(3).await;
    cluster.create_user(1, "alice");
    let daemon = Tailscaled::start().await;
    let mut up = daemon.start_up(&cluster.url(1), &["--hostname=desk"]);
    let prefix = format!("{}/register/", cluster.url(1));
    let url = eventually_some("tailscale up prints the login URL", Duration::from_secs(60), || {
        up.output().split_whitespace().find(|word| word.starts_with(&prefix)).map(str::to_string)
    })
    .await;

    let key = url.rsplit('/').next().expect("a registration key");
    cluster.ok(2, &["nodes", "register", "--user", "alice", "--key", key]);
    eventually("tailscale up returns", Duration::from_secs(60), || up.exit_status().is_some()).await;
    assert!(up.exit_status().is_some_and(|status| status.success()), "{}", up.output());
}

#[tokio::test(flavor = "multi_thread")]
async fn up_prints_key_errors() {
    let cluster = Cluster::start(3).await;
    let alice = cluster.create_user(1, "alice");
    let create = |extra: &[&str]| cluster.json(1, &[&["preauthkeys", "create", "--user", &alice], extra].concat());
    let text = |key: &serde_json::Value| key["key"].as_str().expect("a key").to_string();

    let spent = text(&create(&[]));
    let first = Tailscaled::start().await;
    first.up(&cluster.url(1), &[&format!("--authkey={spent}")]).expect("the first use of the key succeeds");

    let expired = create(&[]);
    cluster.ok(2, &["preauthkeys", "expire", "--id", expired["id"].as_str().expect("an id")]);
    let deleted = create(&[]);
    cluster.ok(3, &["preauthkeys", "delete", "--id", deleted["id"].as_str().expect("an id")]);
    let tagged = cluster.ok(2, &["preauthkeys", "create", "--tags", "tag:web"]);
    let nodes = cluster.nodes(1).len();

    let cases: &[(&str, String, &[&str], &str)] = &[
        ("spent", spent, &[], "authkey already used"),
        ("expired", text(&expired), &[], "authkey expired"),
        ("deleted", text(&deleted), &[], "invalid pre auth key"),
        ("unknown", format!("hskey-auth-{}-{}", "0".repeat(12), "0".repeat(64)), &[], "invalid pre auth key"),
        ("malformed", "nonsense".into(), &[], "invalid pre auth key"),
        ("advertised tags with a tagged key", tagged, &["--advertise-tags=tag:other"], "invalid or not permitted"),
    ];
    for (index, (case, key, extra, error)) in cases.iter().enumerate() {
        let daemon = Tailscaled::start().await;
        let server = cluster.url(index as u64 % 3 + 1);
        let key = format!("--authkey={key}");
        let arguments = [&[key.as_str()], *extra].concat();
        let printed = daemon.up(&server, &arguments).expect_err(case);
        assert!(printed.contains(error), "{case}: {printed:?} should contain {error:?}");
    }
    assert_eq!(cluster.nodes(1).len(), nodes, "a node was registered");
}
