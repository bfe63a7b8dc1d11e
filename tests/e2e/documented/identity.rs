//! Runs the commands in the guide to CI jobs and workloads.

use super::page::Page;
use crate::support::Cluster;
use quorumscale_oidc::testing::Fake;
use serde_json::json;

#[tokio::test(flavor = "multi_thread")]
async fn ci_guide() {
    let (cluster, issuer) = (Cluster::start(3).await, Fake::start(0).await);
    cluster.cli(1, "settings set outbound.allowed_networks 127.0.0.1/32");
    let mut page = Page::open("docs/guides/ci.md").with(&cluster);
    cluster.set_policy(1, &page.block("tagOwners"));
    page.fill("https://token.actions.githubusercontent.com", &issuer.issuer);
    page.fill("https://hs.example.com", &cluster.url(1));
    page.run_until("sudo tailscale up").await;
    let identity = &cluster.json(1, &["federated-identities", "list"])[0];
    let claims = json!({"sub": "repo:acme/web:ref:refs/heads/main", "aud": identity["audience"]});
    page.fill("CLIENT_ID", identity["id"].as_str().expect("an ID"));
    page.fill("TOKEN", &issuer.workload_token(&claims));
    page.finish().await;
}
