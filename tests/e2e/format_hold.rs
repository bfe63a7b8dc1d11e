//! Upgrades all replicas with the data format held, and goes back.

use crate::support::{Cluster, Settings, Tailscaled, eventually, request};
use serde_json::json;
use std::path::PathBuf;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

const TIMEOUT: Duration = Duration::from_secs(30);

async fn start(replicas: u64, environment: Vec<(String, String)>) -> (Cluster, PathBuf) {
    let old = crate::support::previous_release();
    (
        Cluster::start_with(replicas, Settings { release: Some(old.clone()), environment, ..Settings::default() })
            .await,
        old,
    )
}

async fn shows_hold(cluster: &Cluster, is_held: bool) {
    eventually("the status", TIMEOUT, || {
        cluster.status(1).is_some_and(|it| it.to_string().contains("go back to 0.5.0") == is_held)
    })
    .await;
}

/// Returns the users whose creation was acknowledged.
async fn create_users(urls: [String; 3], authorization: String, stop: CancellationToken) -> Vec<String> {
    let mut created = Vec::new();
    for (number, url) in urls.iter().cycle().enumerate().take_while(|_| !stop.is_cancelled()) {
        let name = format!("load{number}");
        let response = request(
            "POST",
            &format!("{url}/api/v1/user"),
            &[("authorization", &authorization)],
            json!({ "name": name }).to_string().as_bytes(),
        )
        .await;
        created.extend(response.is_ok_and(|it| it.status == 200).then_some(name));
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    created
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the previous release: make check-all"]
async fn rolling_upgrade_with_a_hold_can_be_undone() {
    let ((mut cluster, old), stop) = (start(3, Vec::new()).await, CancellationToken::new());
    let load = tokio::spawn(create_users(
        [1, 2, 3].map(|id| cluster.url(id)),
        format!("Bearer {}", cluster.cli(1, "apikeys create")),
        stop.clone(),
    ));
    cluster.upgrade(1).await;
    assert!(cluster.cli(1, "cluster upgrade hold").contains("keeps its current"));
    cluster.upgrade(2).await;
    cluster.upgrade(3).await;
    shows_hold(&cluster, true).await;
    let (client, key) = (Tailscaled::start().await, cluster.key_of_new_user("alice"));
    client.join(&cluster.url(2), "laptop", &key, &[]);
    for line in [
        "settings set quotas.nodes 5",
        "tailnets create lab",
        "--tailnet lab users create bob",
        "scim connect example.com",
        "users invite carol",
        "apikeys create --owner alice",
    ] {
        cluster.cli(3, line);
    }
    cluster.cli(2, "apikeys expire --id 2 --cascade --force");
    let backup = format!(
        "{} --passphrase-file {}",
        cluster.dir().join("held").display(),
        cluster.file("passphrase", "plinth gazebo walrus")
    );
    cluster.cli(1, &format!("cluster snapshot save {backup}"));
    tokio::time::sleep(Duration::from_secs(10)).await;
    for id in 1..=3 {
        cluster.downgrade(id, &old).await;
        cluster.cli(id, "cluster verify");
    }
    stop.cancel();
    let (created, users) = (load.await.unwrap(), cluster.json(2, &["users", "list"]).to_string());
    assert!(created.len() > 50 && created.iter().all(|name| users.contains(&format!("\"{name}\""))));
    assert!(cluster.cli(1, "--tailnet lab users list").contains("bob"));
    cluster.cli(1, "settings set devices.approval true");
    cluster.shows_online(1, "laptop", true, 3 * TIMEOUT).await;
    let inspected = std::process::Command::new(&old)
        .args(format!("cluster snapshot inspect {backup}").split(' '))
        .output()
        .unwrap();
    assert!(inspected.status.success(), "{inspected:?}");

    for id in 1..=3 {
        cluster.upgrade(id).await;
    }
    shows_hold(&cluster, true).await;
    cluster.stop(3).await;
    cluster.cli(2, "cluster upgrade finish --force");
    eventually("the status names the stopped replica", TIMEOUT, || {
        cluster.status(1).is_some_and(|it| it.to_string().contains("replica 3 still holds"))
    })
    .await;
    cluster.start_replica(3);
    shows_hold(&cluster, false).await;
    eventually("the new format", TIMEOUT, || {
        // The first write after the last replica's report changes the format.
        cluster.run(2, &["apikeys", "create"]);
        cluster.status(2).is_some_and(|status| status["has_earlier_format"] == false)
    })
    .await;
    assert!(cluster.cli(2, "cluster upgrade hold").contains("CANNOT go back"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the previous release: make check-all"]
async fn rolling_upgrade_of_one_server_is_held_by_its_configuration() {
    let (mut cluster, old) = start(1, vec![("QUORUMSCALE_UPGRADE_HOLD_FORMAT".into(), "true".into())]).await;
    cluster.create_user(1, "alice");
    cluster.upgrade(1).await;
    shows_hold(&cluster, true).await;
    cluster.create_user(1, "bob");
    cluster.downgrade(1, &old).await;
    assert!(cluster.cli(1, "users list").contains("bob"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the previous release: make check-all"]
async fn rolling_upgrade_cannot_be_undone_after_a_restore() {
    let (mut cluster, _) = start(1, vec![("QUORUMSCALE_UPGRADE_HOLD_FORMAT".into(), "true".into())]).await;
    cluster.upgrade(1).await;
    shows_hold(&cluster, true).await;
    let (file, passphrase) = (cluster.dir().join("held"), cluster.file("passphrase", "plinth gazebo walrus"));
    let backup = format!("{} --passphrase-file {passphrase}", file.display());
    cluster.cli(1, &format!("backup save {backup}"));
    cluster.stop(1).await;
    std::fs::remove_dir_all(cluster.replica_dir(1).join("data")).unwrap();
    let output = cluster.run(1, &format!("backup restore {backup} --force").split(' ').collect::<Vec<_>>());
    assert!(output.status.success() && String::from_utf8_lossy(&output.stderr).contains("CANNOT be downgraded"));
    cluster.start_replica(1);
    cluster.status_contains(1, "0.5.0 cannot read the data", true).await;
    shows_hold(&cluster, false).await;
    assert!(cluster.cli(1, "cluster upgrade hold").contains("CANNOT go back"));
}

/// A cluster that 0.5.0 created has entries of older formats at the start of its log, which a new replica must not
/// replay.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the previous release: make check-all"]
async fn rolling_upgrade_gives_new_replicas_a_snapshot() {
    let (mut cluster, _) = start(3, Vec::new()).await;
    cluster.create_user(1, "alice");
    cluster.create_with_this_release();
    let new = cluster.start_spare().await;
    let mut add = cluster.command(1, &["cluster", "add", "4", &cluster.peer_address(new)]).spawn().unwrap();
    eventually("the new replica refuses the old leader's log", TIMEOUT, || {
        cluster.log(new).contains("upgrade the cluster's other replicas first")
    })
    .await;
    add.kill().unwrap();
    add.wait().unwrap();
    // The old leader logs the others' restarts in format 1, and the next leader's first request to the new replica
    // begins with those entries.
    let mut replicas = [1, 2, 3];
    let leader = cluster.leader(1).await;
    replicas.sort_by_key(|id| *id == leader);
    for id in replicas {
        cluster.stop(id).await;
        cluster.start_this_release(id);
        eventually("the replica is ready", TIMEOUT, || cluster.run(id, &["health"]).status.success()).await;
    }
    eventually("all four replicas are equal", TIMEOUT, || {
        cluster.run(new, &["cluster", "verify"]).stdout.starts_with(b"equal: 4 of 4")
    })
    .await;
}
