//! Signed nodes stay signed when they log in again, and signed auth keys sign new nodes.

use super::{TIMEOUT, Tailnet};
use crate::support::{Tailscaled, eventually, eventually_some};
use serde_json::Value;

/// Waits for the client's login URL, and approves the login.
async fn approve_login(tailnet: &Tailnet, client: &Tailscaled) {
    let id = eventually_some("a login URL", TIMEOUT, || {
        let status: Value = serde_json::from_slice(&client.tailscale(&["status", "--json"]).stdout).ok()?;
        Some(status["AuthURL"].as_str()?.rsplit_once('/')?.1.to_owned())
    });
    tailnet.cluster.cli(1, &format!("nodes register --user alice --key {}", id.await));
}

/// Waits until the client has replaced `old_key` and its peer accepts the new key. Returns that key.
async fn rotated(client: &Tailscaled, old_key: &str, peer: &Tailscaled) -> String {
    let has_new_key = || client.lock_status()["NodeKey"].as_str().is_some_and(|key| key != old_key);
    eventually("a new node key", TIMEOUT, has_new_key).await;
    client.wait_until_signed().await;
    let key = client.node_key();
    peer.prints(&["status", "--json"], &key).await;
    key
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn signature_survives_reauthentication() {
    let tailnet = Tailnet::start(1).await;
    let (cluster, url) = (&tailnet.cluster, tailnet.cluster.url(1));
    let (signer, mut client) = (tailnet.join(1).await, tailnet.join(2).await);
    signer.init_lock(cluster, 1, &[]).await;
    client.wait_until_signed().await;

    let (key, single_use) = (client.node_key(), cluster.cli(1, "preauthkeys create --user 1"));
    client.join(&url, "node-2", &single_use, &["--force-reauth"]);
    let key = rotated(&client, &key, &signer).await;

    client.restart().await;
    eventually("the client reconnects", TIMEOUT, || client.is_connected()).await;
    client.wait_until_signed().await;
    assert_eq!(client.node_key(), key);

    let up = client.start_up(&url, &["--hostname=node-2", "--force-reauth"]);
    approve_login(&tailnet, &client).await;
    let key = rotated(&client, &key, &signer).await;
    drop(up);

    // The client learns of the expiry only when it presents its key after the restart.
    client.freeze();
    cluster.cli(1, "nodes expire --identifier 2 --force");
    client.restart().await;
    client.prints(&["status", "--json"], "NeedsLogin").await;
    let _up = client.start_up(&url, &["--hostname=node-2"]);
    approve_login(&tailnet, &client).await;
    rotated(&client, &key, &signer).await;
    client.accepts_peer(&signer).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow, and needs root: run by tests/e2e/run-slow"]
async fn signature_survives_many_rotations() {
    let tailnet = Tailnet::start(1).await;
    let (signer, client) = (tailnet.join(1).await, tailnet.join(2).await);
    signer.init_lock(&tailnet.cluster, 1, &[&client]).await;
    // Clients shorten a signature once it has 16 layers.
    for _ in 0..18 {
        let key = client.node_key();
        client.join(&tailnet.cluster.url(1), "node-2", &tailnet.key, &["--force-reauth"]);
        rotated(&client, &key, &signer).await;
        // Stay within the limit on logins for one machine.
        tokio::time::sleep(std::time::Duration::from_secs(2)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn signed_auth_key_signs_its_nodes() {
    let tailnet = Tailnet::start(1).await;
    let (signer, url) = (tailnet.join(1).await, tailnet.cluster.url(1));
    signer.init_lock(&tailnet.cluster, 1, &[]).await;
    let signed_key = signer.sign_auth_key(&tailnet.key).await;
    let client = tailnet.join_with(2, &signed_key).await;
    signer.accepts_peer(&client).await;

    let key = client.node_key();
    client.join(&url, "node-2", &signed_key, &["--force-reauth"]);
    rotated(&client, &key, &signer).await;

    // Only the signed auth key can rotate this node's signature.
    client.join(&url, "node-2", &tailnet.key, &["--force-reauth"]);
    client.wait_until_locked_out().await;
    signer.rejects_peer(&client).await;
}
