//! Stock clients get nothing beyond their access, whichever endpoint they use.

use crate::support::{Cluster, Machine, Session, Settings, Tailscaled, server_key};
use base64::Engine;
use serde_json::Value;
use std::process::Command;

/// Returns the claims of a new ID token, or the client's error.
fn id_token(node: &Tailscaled) -> Result<Value, String> {
    let (tailscale, socket) = node.client();
    let mut command = Command::new(tailscale);
    command.env("TAILSCALE_USE_WIP_CODE", "1").arg("--socket").arg(socket).args(["id-token", "vault"]);
    let output = command.output().unwrap();
    let claims = output.stdout.split(|byte| *byte == b'.').nth(1).ok_or(String::from_utf8_lossy(&output.stderr))?;
    Ok(serde_json::from_slice(&base64::engine::general_purpose::URL_SAFE_NO_PAD.decode(claims).unwrap()).unwrap())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn only_signed_nodes_get_id_tokens() {
    let cluster = Cluster::start_with(1, Settings { network: true, ..Settings::default() }).await;
    let key = cluster.cli(1, "preauthkeys create --tags tag:prod --reusable");
    let signer = cluster.lock_client(11, 1, "signer", &key).await;
    signer.init_lock(&cluster, 1, &[]).await;
    let web = cluster.lock_client(12, 1, "web", &key).await;
    web.wait_until_locked_out().await;
    assert!(id_token(&web).is_err());

    signer.sign_node(&web).await;
    let claims = id_token(&web).unwrap();
    assert_eq!(claims["sub"], claims["unique_id"]);
    cluster.cli(1, "settings set id_tokens.subject name");
    let claims = id_token(&web).unwrap();
    assert!(claims["sub"].as_str().unwrap().starts_with("web."), "{claims}");
}

#[tokio::test(flavor = "multi_thread")]
async fn key_for_a_removed_tag_is_refused_after_a_failover() {
    let mut cluster = Cluster::start(3).await;
    cluster.set_policy(1, r#"{"tagOwners": {"tag:ci": []}}"#);
    let key = cluster.cli(1, "preauthkeys create --tags tag:ci --reusable");
    cluster.set_policy(1, r#"{"tagOwners": {}}"#);
    let leader = cluster.leader(1).await;
    cluster.kill(leader);
    let error = Tailscaled::start().await.up(&cluster.url(leader % 3 + 1), &["--authkey", &key]).unwrap_err();
    assert!(error.contains("tag:ci, which was removed from the policy"), "{error}");
}

#[tokio::test(flavor = "multi_thread")]
async fn registered_machine_is_rate_limited() {
    let cluster = Cluster::start(1).await;
    let machine = Machine::new("laptop");
    let mut session = Session::open(cluster.address(1), &server_key(&cluster.url(1)).await, &machine).await.unwrap();
    let mut login = machine.registration();
    login["Auth"] = serde_json::json!({"AuthKey": cluster.cli(1, "preauthkeys create --tags tag:ci --reusable")});
    let login = login.to_string();
    for (method, path, body, limit) in
        [("POST", "/machine/register", &*login, 30), ("GET", "/machine/whoami", "", 1100)]
    {
        let mut accepted = 0;
        while !session.send(method, path, body.as_bytes()).await.unwrap().1.contains("try again") {
            accepted += 1;
            assert!(accepted < 5 * limit, "{path} has no limit");
        }
        assert!(accepted >= limit, "{path} accepted only {accepted} requests");
    }
}
