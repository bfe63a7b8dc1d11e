//! The subcommands of `tailscale lock`.

use super::Tailnet;
use quorumscale_tailcfg::tka::Base64;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn lock_excludes_nodes_until_signed() {
    let tailnet = Tailnet::start(3).await;
    let (first, second) = (tailnet.join(1).await, tailnet.join(2).await);
    let refusal = first.try_lock(&format!("init --confirm {}", first.lock_key())).expect_err("there is no consent");
    assert!(refusal.contains("allow-init"), "{refusal}");
    let secret = first.init_lock(&tailnet.cluster, 1, &[]).await;
    second.wait_until_signed().await;
    first.accepts_peer(&second).await;

    // The server admits this node and sends it to its peers, but cannot sign it.
    let third = tailnet.join(3).await;
    third.wait_until_locked_out().await;
    first.rejects_peer(&third).await;
    first.lock(&format!("add {}", second.lock_key()));
    second.trusts_keys(2).await;
    second.sign_node(&third).await;
    first.accepts_peer(&third).await;

    // Removing a key re-signs its nodes.
    first.trusts_keys(2).await;
    first.lock(&format!("remove {}", second.lock_key()));
    third.trusts_keys(1).await;
    third.wait_until_signed().await;

    third.lock(&format!("disable {secret}"));
    for client in [&first, &second, &third] {
        client.wait_until_unlocked().await;
    }
    let audit = tailnet.cluster.cli(1, "audit list");
    for action in ["lock.init", "lock.update", "node.sign", "lock.disable"] {
        assert!(audit.contains(action), "{action}: {audit}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow, and needs root: run by tests/e2e/run-slow"]
async fn revoke_keys_forks_the_log() {
    let tailnet = Tailnet::start(3).await;
    let (first, second, stolen) = (tailnet.join(1).await, tailnet.join(2).await, tailnet.join(3).await);
    first.init_lock(&tailnet.cluster, 1, &[&second, &stolen]).await;
    let unwanted = tailnet.join(4).await;
    stolen.sign_node(&unwanted).await;
    stolen.lock(&format!("add {}", unwanted.lock_key()));
    first.trusts_keys(4).await;
    first.accepts_peer(&unwanted).await;

    let last_word = |output: String| output.split_whitespace().last().expect("an entry").to_owned();
    // The client keeps every key that is not named, even one that the stolen key added.
    let entry = last_word(first.lock(&format!("revoke-keys {} {}", stolen.lock_key(), unwanted.lock_key())));
    let entry = last_word(second.lock(&format!("revoke-keys --cosign {entry}")));
    second.lock(&format!("revoke-keys --finish {entry}"));
    for client in [&first, &second, &stolen] {
        client.trusts_keys(2).await;
    }
    first.rejects_peer(&unwanted).await;
    tailnet.join(5).await.trusts_keys(2).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow, and needs root: run by tests/e2e/run-slow"]
async fn clients_sync_across_checkpoints() {
    let tailnet = Tailnet::start(1).await;
    let (signer, mut offline) = (tailnet.join(1).await, tailnet.join(2).await);
    signer.init_lock(&tailnet.cluster, 1, &[&offline]).await;
    offline.freeze();
    // Clients add a checkpoint about every 50 entries.
    for batch in 1..=12 {
        let keys: Vec<_> = (0..10).map(|_| format!("tlpub:{}", hex::encode(rand::random::<[u8; 32]>()))).collect();
        signer.lock(&format!("add {}", keys.join(" ")));
        signer.trusts_keys(2 + 10 * batch).await;
    }
    assert!(signer.lock("log --limit 100").contains("checkpoint"));
    offline.restart().await;
    offline.trusts_keys(122).await;
    tailnet.join(3).await.trusts_keys(122).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow, and needs root: run by tests/e2e/run-slow"]
async fn wireguard_peers_need_signatures() {
    let tailnet = Tailnet::start(1).await;
    let signer = tailnet.join(1).await;
    let add_peer = |name: &str| {
        let key = rand::random::<[u8; 32]>();
        let flags = format!("--public-key {} --endpoint {}:51820", Base64(key), tailnet.cluster.address(1));
        tailnet.cluster.cli(1, &format!("nodes add-wireguard {name} --user alice {flags}"));
        format!("nodekey:{}", hex::encode(key))
    };
    let before = add_peer("before");
    signer.init_lock(&tailnet.cluster, 1, &[]).await;
    let after = add_peer("after");
    signer.prints(&["lock", "status"], &after).await;
    signer.prints(&["status", "--json"], &before).await;
    signer.omits(&["status", "--json"], &after).await;
    signer.lock(&format!("sign {after} {}", signer.lock_key()));
    signer.prints(&["status", "--json"], &after).await;
}
