//! Runs the commands in the guide to tailnet lock, including those of the client.

use super::page::Page;
use crate::support::{Cluster, Tailscaled, request};
use std::time::Duration;

/// Runs the page's `tailscale lock` command that starts with these arguments.
#[track_caller]
fn run(page: &Page, client: &Tailscaled, start: &str) -> String {
    let block = page.block(&format!("tailscale lock {start}"));
    client.lock(block.trim().strip_prefix("sudo tailscale lock ").expect("a block with one command"))
}

fn last_word(text: &str) -> &str {
    text.split_whitespace().last().expect("the command printed something")
}

async fn wait_for_metrics(cluster: &Cluster, lines: &[&str]) {
    let url = format!("http://{}:9090/metrics", cluster.address(2));
    let has_all = |text: String| lines.iter().all(|line| text.lines().any(|actual| actual == *line));
    let poll = async {
        while !has_all(request("GET", &url, &[], b"").await.expect("metrics are served").body) {
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(60), poll).await.unwrap_or_else(|_| panic!("expected {lines:?}"));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow, and needs root"]
async fn tailnet_lock_guide() {
    let cluster = Cluster::start_in_namespaces().await;
    cluster.create_user(1, "alice");
    let key = cluster.cli(1, "preauthkeys create --user 1 --reusable");
    let laptop = cluster.lock_client(20, 1, "laptop", &key).await;
    let desktop = cluster.lock_client(21, 2, "desktop", &key).await;
    let mut page = Page::open("docs/guides/tailnet-lock.md").with(&cluster);
    enable(&mut page, &laptop, &desktop).await;

    let web = cluster.lock_client(22, 3, "web", &key).await;
    laptop.rejects_peer(&web).await;
    let locked_out = "quorumscale_nodes{state=\"locked_out\"} 1";
    wait_for_metrics(&cluster, &[locked_out, "quorumscale_lock_enabled 1", "quorumscale_lock_trusted_keys 2"]).await;
    let command = format!("tailscale lock sign {} {}", web.node_key(), web.lock_key());
    assert!(page.next().await.contains(&command));
    web.prints(&["lock", "status"], &command).await;
    page.fill("NODE_KEY", &web.node_key());
    page.fill("LOCK_KEY", &web.lock_key());
    run(&page, &laptop, "sign NODE_KEY");
    desktop.accepts_peer(&web).await;
    sign_wireguard_peer(&cluster, &laptop).await;

    page.run_until("quorumscale preauthkeys create").await;
    let auth_key = page.next().await;
    page.fill("REST_OF_KEY", auth_key.trim().trim_start_matches("hskey-auth-"));
    let runner = cluster.lock_client(23, 2, "runner", &run(&page, &laptop, "sign tskey-auth-")).await;
    laptop.accepts_peer(&runner).await;
    laptop.sign_node(&runner).await;

    page.fill("OLD_KEY", cluster.json(1, &["lock", "status"])["keys"][2]["key"].as_str().expect("the auth key's key"));
    page.fill("NEW_KEY", &web.lock_key());
    page.fill("STOLEN_KEY", &web.lock_key());
    change_keys(&mut page, &laptop, &desktop).await;
    assert!(cluster.cli(3, "lock status").contains("5 signed, 0 locked out"));

    run(&page, &runner, "local-disable");
    runner.wait_until_unlocked().await;
    run(&page, &desktop, "disable disablement-secret:");
    laptop.wait_until_unlocked().await;
    page.finish().await;
}

async fn enable(page: &mut Page, laptop: &Tailscaled, desktop: &Tailscaled) {
    page.fill("LAPTOP_KEY", last_word(&run(page, laptop, "status")));
    page.fill("DESKTOP_KEY", last_word(&run(page, desktop, "status")));
    page.fill("SECRET", &"5a".repeat(32));
    page.fill("DISABLEMENT_VALUE", &run(page, laptop, "disablement-kdf"));
    page.run_until("quorumscale lock status").await;
    page.rerun("quorumscale lock allow-init --node").await;
    run(page, laptop, "init");
    desktop.wait_until_signed().await;
}

/// Checks that the client accepts the command for a node without a lock key.
async fn sign_wireguard_peer(cluster: &Cluster, signer: &Tailscaled) {
    let key = format!("{}A=", "B".repeat(42));
    let endpoint = format!("{}:51820", cluster.address(1));
    cluster.cli(1, &format!("nodes add-wireguard router --user alice --public-key {key} --endpoint {endpoint}"));
    let status = cluster.json(1, &["lock", "status"]);
    let command = status["lockedOutNodes"][0]["signCommand"].as_str().expect("a command");
    signer.lock(command.trim_start_matches("tailscale lock"));
    signer.prints(&["status"], "router").await;
}

/// Adds, removes and revokes a key, starting with three trusted keys.
async fn change_keys(page: &mut Page, laptop: &Tailscaled, desktop: &Tailscaled) {
    for (command, keys) in [("add", 4), ("remove", 3)] {
        run(page, laptop, command);
        laptop.trusts_keys(keys).await;
        desktop.trusts_keys(keys).await;
    }
    page.fill("REVOCATION", last_word(&run(page, laptop, "revoke-keys STOLEN_KEY")));
    page.fill("REVOCATION", last_word(&run(page, desktop, "revoke-keys --cosign")));
    run(page, desktop, "revoke-keys --finish");
    laptop.trusts_keys(2).await;
}
