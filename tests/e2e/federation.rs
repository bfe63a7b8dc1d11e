//! Workload identity federation and ID tokens, with stock clients.

use crate::console::PAGE_TIMEOUT;
use crate::support::{Chromium, Cluster, Tailscaled, request};
use base64::Engine;
use quorumscale_oidc::testing::Fake;
use serde_json::{Value, json};
use std::process::Command;

async fn start() -> Cluster {
    let cluster = Cluster::start(3).await;
    cluster.set_policy(1, r#"{"tagOwners": {"tag:ci": [], "tag:prod": []}}"#);
    cluster
}

#[tokio::test(flavor = "multi_thread")]
async fn job_joins_without_a_secret() {
    let (mut cluster, issuer) = (start().await, Fake::start(0).await);
    cluster.cli(1, "settings set outbound.allowed_networks 127.0.0.1/32");
    let line = format!("federated-identities create --issuer {} --subject job:* -s auth_keys -t tag:ci", issuer.issuer);
    let identity = cluster.json(1, &line.split(' ').collect::<Vec<_>>());
    let id = identity["id"].as_str().expect("an ID");
    let survivor = cluster.kill_leader().await;
    let (job, url) = (Tailscaled::start().await, cluster.url(survivor));
    let up = |subject: &str, tag: &str| {
        let token = issuer.workload_token(&json!({"sub": subject, "aud": identity["audience"]}));
        let flags = [format!("--client-id={id}"), format!("--id-token={token}"), format!("--advertise-tags={tag}")];
        job.up(&url, &flags.each_ref().map(String::as_str))
    };
    cluster.cli(survivor, "users create alice");
    for (subject, tag, expected) in [("other", "tag:ci", "subject"), ("job:1", "tag:prod", "may not assign")] {
        let refusal = up(subject, tag).expect_err("the job should be refused");
        assert!(refusal.contains(expected), "{refusal}");
    }
    issuer.breaks(true);
    up("job:1", "tag:ci").expect("the job joins during the issuer's outage");
    assert_eq!(cluster.nodes(survivor)[0]["tags"], json!(["tag:ci"]));
    assert!(cluster.cli(survivor, "audit list").contains(&format!("federated identity {id} as job:1")));

    let keys = || cluster.json(survivor, &["preauthkeys", "list"]).as_array().map_or(0, Vec::len);
    let before = keys();
    cluster.cli(survivor, "nodes delete -i 1 --force");
    assert_eq!(keys(), before - 1, "the job's auth key should be deleted with its node");
}

#[tokio::test(flavor = "multi_thread")]
async fn id_token_key_is_shared_and_restored() {
    let mut cluster = start().await;
    let node = Tailscaled::start().await;
    node.join(&cluster.url(2), "web", &cluster.cli(1, "preauthkeys create --tags tag:prod"), &[]);
    let (tailscale, socket) = node.client();
    let mut command = Command::new(tailscale);
    command.env("TAILSCALE_USE_WIP_CODE", "1").arg("--socket").arg(socket).args(["id-token", "vault"]);
    let output = command.output().expect("tailscale runs");
    assert!(output.status.success(), "{output:?}");
    let token = String::from_utf8_lossy(&output.stdout).trim().to_owned();
    let part = |index: usize| -> Value {
        let json =
            base64::engine::general_purpose::URL_SAFE_NO_PAD.decode(token.split('.').nth(index).expect("a part"));
        serde_json::from_slice(&json.expect("base64")).expect("JSON")
    };
    let published = documents(&cluster, 1).await;
    assert_eq!((&part(0)["kid"], &part(1)["iss"]), (&published[1]["keys"][0]["kid"], &published[0]["issuer"]));
    assert_eq!((&part(1)["aud"], &part(1)["node"]), (&json!("vault"), &json!("web")));
    for id in [2, 3] {
        assert_eq!(documents(&cluster, id).await, published);
    }

    let (backup, passphrase) = (cluster.dir().join("backup"), cluster.file("passphrase", "correct horse battery"));
    let snapshot = |verb: &str| format!("cluster snapshot {verb} {} --passphrase-file {passphrase}", backup.display());
    cluster.cli(1, &snapshot("save"));
    cluster.cli(1, "id-tokens rotate-key --force");
    assert_ne!(documents(&cluster, 1).await[1], published[1]);
    for id in 1..=3 {
        cluster.kill(id);
        std::fs::remove_dir_all(cluster.replica_dir(id).join("data")).expect("the data can be removed");
    }
    cluster.cli(1, &snapshot("restore --force"));
    cluster.start_replica(1);
    cluster.healthy().await;
    assert_eq!(documents(&cluster, 1).await, published);
}

#[tokio::test(flavor = "multi_thread")]
async fn console_manages_identities() {
    let (cluster, browser) = (Cluster::start(1).await, Chromium::start().await);
    cluster.set_policy(1, r#"{"tagOwners": {"tag:ci": []}}"#);
    cluster.cli(1, "id-tokens rotate-key --force");
    browser.visit(cluster.cli(1, "console").lines().next().expect("a link")).await;
    browser.shows("Overview", PAGE_TIMEOUT).await;
    browser.visit(&format!("{}/console/#/keys/federated", cluster.url(1))).await;
    browser.shows("No federated identities", PAGE_TIMEOUT).await;
    browser.press("Create a federated identity").await;
    for (name, value) in
        [("issuer", "https://ci.example.com"), ("subject", "<b>*"), ("rules", r#"{"ref": "main"}"#), ("tags", "tag:ci")]
    {
        browser.fill(&format!("#field-{name}"), value).await;
    }
    browser.press("Create").await;
    browser.shows("sub: <b>*", PAGE_TIMEOUT).await;
    browser.press("Actions for federated identity").await;
    browser.press("Edit").await;
    browser.fill("#field-subject", "repo:web").await;
    browser.press("Save").await;
    browser.shows("sub: repo:web", PAGE_TIMEOUT).await;
    let identity = &cluster.json(1, &["federated-identities", "list"])[0];
    assert_eq!((&identity["customClaimRules"], &identity["tags"]), (&json!({"ref": "main"}), &json!(["tag:ci"])));
    browser.press("Actions for federated identity").await;
    browser.press("Delete").await;
    browser.press("Delete").await;
    browser.shows("No federated identities", PAGE_TIMEOUT).await;

    let signing_key = || cluster.json(1, &["id-tokens", "show"])["key"]["id"].as_str().expect("a key").to_owned();
    let old = signing_key();
    browser.press("ID tokens").await;
    browser.shows(&old, PAGE_TIMEOUT).await;
    browser.press("Rotate the signing key").await;
    browser.press("Rotate").await;
    browser.hides(&old, PAGE_TIMEOUT).await;
    browser.shows(&signing_key(), PAGE_TIMEOUT).await;
}

/// Returns a replica's discovery document and key set.
async fn documents(cluster: &Cluster, id: u64) -> [Value; 2] {
    let get = async |name: &str| {
        request("GET", &format!("{}/.well-known/{name}", cluster.url(id)), &[], b"").await.expect("a response").json()
    };
    [get("openid-configuration").await, get("jwks.json").await]
}
