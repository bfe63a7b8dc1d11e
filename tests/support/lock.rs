//! Runs `tailscale lock` on stock clients.

use super::{Cluster, Tailscaled, eventually};
use serde_json::Value;
use std::time::Duration;

/// Covers a client's maximum backoff, followed by a repeated announcement of the lock.
const TIMEOUT: Duration = Duration::from_secs(120);

impl Cluster {
    /// Starts a stock client on a new host, and logs it in through a replica. Requires network namespaces.
    pub async fn lock_client(&self, host: u64, replica: u64, name: &str, auth_key: &str) -> Tailscaled {
        self.network().attach_host(host);
        let client = Tailscaled::start_in_namespace(self.network(), host, None).await;
        client.join(&self.url(replica), name, auth_key, &[]);
        client
    }
}

impl Tailscaled {
    /// Runs `tailscale lock` with these arguments. Returns its stdout on success, and its stderr on failure.
    pub fn try_lock(&self, line: &str) -> Result<String, String> {
        let output = self.tailscale(&["lock"].into_iter().chain(line.split_whitespace()).collect::<Vec<_>>());
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_owned();
        if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) }
    }

    /// Runs a `tailscale lock` command that must succeed.
    #[track_caller]
    pub fn lock(&self, line: &str) -> String {
        self.try_lock(line).unwrap_or_else(|error| panic!("tailscale lock {line}: {error}"))
    }

    pub fn lock_status(&self) -> Value {
        serde_json::from_str(&self.lock("status --json")).expect("the status is JSON")
    }

    /// Returns the node's `tlpub:` key.
    pub fn lock_key(&self) -> String {
        self.lock_status()["PublicKey"].as_str().expect("a lock key").into()
    }

    pub fn node_key(&self) -> String {
        self.lock_status()["NodeKey"].as_str().expect("a node key").into()
    }

    /// Enables the lock with this node and `others` as signing nodes. Returns the disablement secret.
    pub async fn init_lock(&self, cluster: &Cluster, replica: u64, others: &[&Tailscaled]) -> String {
        cluster.cli(replica, "lock allow-init");
        let signers = [&[self], others].concat();
        let keys: Vec<_> = signers.iter().map(|signer| signer.lock_key()).collect();
        let output = self.lock(&format!("init --confirm {}", keys.join(" ")));
        for signer in signers {
            signer.wait_until_signed().await;
        }
        output.split_whitespace().find(|word| word.starts_with("disablement-secret:")).expect("a secret").into()
    }

    /// Signs another node, and waits until it has received the signature.
    pub async fn sign_node(&self, other: &Tailscaled) {
        self.lock(&format!("sign {} {}", other.node_key(), other.lock_key()));
        other.wait_until_signed().await;
    }

    /// Returns the signed form of an auth key.
    pub async fn sign_auth_key(&self, key: &str) -> String {
        let head = self.lock_status()["Head"].clone();
        let signed = self.lock(&format!("sign {}", key.replacen("hskey-", "tskey-", 1)));
        self.wait_for_lock("the auth key's signing key is trusted", |status| status["Head"] != head).await;
        signed
    }

    pub async fn wait_until_signed(&self) {
        self.wait_for_lock("the node is signed", |status| status["NodeKeySigned"] == true).await;
    }

    pub async fn wait_until_locked_out(&self) {
        let is_locked_out = |status: &Value| status["Enabled"] == true && status["NodeKeySigned"] == false;
        self.wait_for_lock("the node is locked out", is_locked_out).await;
    }

    pub async fn wait_until_unlocked(&self) {
        self.wait_for_lock("the lock is disabled", |status| status["Enabled"] == false).await;
    }

    /// Waits until the client trusts exactly this many keys.
    pub async fn trusts_keys(&self, count: usize) {
        let has_count = |status: &Value| status["TrustedKeys"].as_array().is_some_and(|keys| keys.len() == count);
        self.wait_for_lock(&format!("the client trusts {count} keys"), has_count).await;
    }

    /// Waits until the client has the peer's current key and reaches it through WireGuard.
    pub async fn accepts_peer(&self, peer: &Tailscaled) {
        self.prints(&["status", "--json"], &peer.node_key()).await;
        eventually("the peer responds to a ping", TIMEOUT, || self.pings_through_tunnel(peer)).await;
    }

    /// Waits until the client has received the peer and dropped it, and checks that the peer cannot connect.
    pub async fn rejects_peer(&self, peer: &Tailscaled) {
        let key = peer.node_key();
        self.wait_for_lock("the peer is filtered", |status| status["FilteredPeers"].to_string().contains(&key)).await;
        self.omits(&["status", "--json"], &key).await;
        assert!(!peer.pings_through_tunnel(self), "an unsigned node reached a signed one");
    }

    fn pings_through_tunnel(&self, peer: &Tailscaled) -> bool {
        let address = String::from_utf8_lossy(&peer.tailscale(&["ip", "-4"]).stdout).trim().to_owned();
        self.tailscale(&["ping", "--tsmp", "--c=1", "--timeout=1s", &address]).status.success()
    }

    async fn wait_for_lock(&self, description: &str, condition: impl Fn(&Value) -> bool) {
        eventually(description, TIMEOUT, || condition(&self.lock_status())).await;
    }
}
