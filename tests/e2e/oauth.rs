//! OAuth clients work with any replica and survive the loss of one.

use crate::support::{Cluster, Fleet, Reply, Tailscaled, Up, program, request};
use serde_json::json;
use std::process::Command;
use std::time::{Duration, Instant};

/// An election takes about a second, but much longer on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(30);

const POLICY: &str = r#"{
  "tagOwners": {"tag:operator": [], "tag:pod": ["tag:operator"], "tag:prod": []},
  "acls": [{"action": "accept", "src": ["*"], "dst": ["*:*"]}],
}"#;

async fn start() -> Cluster {
    let cluster = Cluster::start(3).await;
    let policy = cluster.dir().join("policy.hujson");
    std::fs::write(&policy, POLICY).expect("a policy");
    cluster.ok(1, &["policy", "set", "-f", policy.to_str().expect("a UTF-8 path")]);
    cluster
}

/// Creates an auth key with this tag, retrying until there is a leader. The idempotency key prevents duplicates.
async fn create_key(url: &str, token: &str, tag: &str) -> Reply {
    let authorization = format!("Bearer {token}");
    let headers = [("authorization", authorization.as_str()), ("idempotency-key", tag)];
    let body = json!({"capabilities": {"devices": {"create": {"tags": [tag]}}}}).to_string();
    let started = Instant::now();
    loop {
        let reply = request("POST", &format!("{url}/api/v2/tailnet/-/keys"), &headers, body.as_bytes()).await;
        match reply {
            Ok(reply) if reply.status != 503 => return reply,
            other => assert!(started.elapsed() < TIMEOUT, "still unavailable: {other:?}"),
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn token_survives_leader_failure() {
    let mut cluster = start().await;
    let arguments = ["oauth-clients", "create", "--scope", "auth_keys", "--tag", "tag:operator"];
    let client = cluster.json(1, &arguments);
    let leader = cluster.leader(1).await;
    let form = format!("client_secret={}", client["key"].as_str().expect("a secret"));
    let form_type = [("content-type", "application/x-www-form-urlencoded")];
    let url = format!("{}/api/v2/oauth/token", cluster.url(leader));
    let token = request("POST", &url, &form_type, form.as_bytes()).await.expect("a response").json();
    let token = token["access_token"].as_str().expect("a token");

    cluster.kill(leader);
    let (second, third) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    let refused = create_key(&cluster.url(third), token, "tag:prod").await;
    assert_eq!(refused.status, 403, "{refused:?}");
    let key = create_key(&cluster.url(second), token, "tag:pod").await;
    assert_eq!(key.status, 200, "{key:?}");
    let fleet = Fleet::start(&[]);
    let pod = fleet.up("pod", Up::at(cluster.url(third)).key(key.json()["key"].as_str().expect("a key"))).await;
    pod.running().await;
    assert_eq!(cluster.nodes(second)[0]["tags"], json!(["tag:pod"]));

    cluster.ok(third, &["oauth-clients", "delete", "--id", client["id"].as_str().expect("an id")]);
    assert_eq!(
        create_key(&cluster.url(second), token, "tag:operator").await.status,
        401,
        "deleting the client should revoke its tokens"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn works_with_tailscale_api_client() {
    let cluster = start().await;
    let api_key = cluster.ok(1, &["apikeys", "create"]);
    let mut client = Command::new(program("apiclient"));
    client.args([&cluster.url(1), &cluster.url(2), &api_key, "tag:operator"]);
    let output = client.output().expect("apiclient runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let key = String::from_utf8_lossy(&output.stdout).trim().to_owned();
    let fleet = Fleet::start(&[]);
    let runner = fleet.up("runner", Up::at(cluster.url(3)).key(&key)).await;
    runner.running().await;
    assert_eq!(cluster.nodes(3)[0]["tags"], json!(["tag:operator"]));
}

/// Containers do this with `TS_AUTHKEY`.
#[tokio::test(flavor = "multi_thread")]
async fn client_secret_works_as_auth_key() {
    let cluster = start().await;
    let arguments = ["oauth-clients", "create", "--scope", "auth_keys", "--tag", "tag:operator"];
    let client = cluster.json(1, &arguments);
    let secret = client["key"].as_str().expect("a secret").replacen("hskey-client-", "tskey-client-", 1);
    let url = cluster.url(2);
    let daemon = Tailscaled::start().await;
    let key = format!("--authkey={secret}?ephemeral=false&baseURL={url}");
    daemon.up(&url, &[&key, "--advertise-tags=tag:operator"]).expect("the node joins");
    assert_eq!(cluster.nodes(3)[0]["tags"], json!(["tag:operator"]));

    // Tailscale's GitHub Action appends its own query to the secret.
    let key = format!("--authkey={secret}?baseURL={url}&preauthorized=true&baseURL=?preauthorized=true&ephemeral=true");
    let job = Tailscaled::start().await;
    job.up(&url, &[&key, "--advertise-tags=tag:operator"]).expect("the job joins");
    assert_eq!(cluster.nodes(3)[1]["tags"], json!(["tag:operator"]));
}
