//! `debug bundle`, with and without a quorum.

use crate::support::{Cluster, Settings, eventually_some};
use serde_json::Value;
use std::time::Duration;

/// Secrets in a replica's file, which all contain `hunter2`.
const CONFIG: &str = "cli: {api_key: hunter2-cli}
smtp: {host: 127.0.0.1, from: vpn@example.com, username: vpn, password: hunter2-smtp}
recordings: {s3: {secret_access_key: hunter2-s3}}
policy: {external_link: 'https://bob:hunter2@git.example.com/hunter2-0123456789abcdefghij?token=hunter2'}
";

fn collect(cluster: &Cluster, replica: u64) -> Value {
    serde_json::from_str(&cluster.cli(replica, "debug bundle -")).expect("JSON")
}

fn reporting(bundle: &Value) -> Vec<u64> {
    let replicas = bundle["replicas"].as_array().expect("replicas").iter();
    replicas.filter_map(|replica| replica["report"]["status"]["answered_by"].as_u64()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn bundle_has_all_reachable_replicas_and_no_secrets() {
    let mut cluster = Cluster::start_with(4, Settings { config: CONFIG.into(), ..Settings::default() }).await;
    let backup_key = "5e".repeat(32);
    cluster.cli(1, &format!("settings set cluster.backup.key {backup_key} cluster.backup.enabled true"));
    cluster.cli(1, "settings set smtp.password hunter2-stored");
    let api_key = cluster.cli(1, "apikeys create");

    let bundle = collect(&cluster, 2);
    assert_eq!(reporting(&bundle), [1, 2, 3, 4]);
    let text = format!("{bundle:#}");
    // The last secret is the backup key as a list of bytes.
    let secrets = ["hunter2", &backup_key, api_key.trim(), "  94,"];
    let leaks: Vec<_> = text.lines().filter(|line| secrets.iter().any(|secret| line.contains(secret))).collect();
    assert!(leaks.is_empty(), "{leaks:?}");
    let report = &bundle["replicas"][2]["report"];
    assert_eq!(report["settings"]["smtp.password"]["value"], "(redacted)");
    assert!(report["configuration"].to_string().contains(&cluster.peer_address(3)), "{}", report["configuration"]);
    assert!(report["metrics"].as_object().expect("metrics").keys().any(|name| name.starts_with("quorumscale_")));

    // Two of four replicas are not a quorum. One of the others is dead, and one hangs.
    cluster.kill(1);
    cluster.freeze(2);
    let has_noticed =
        |bundle: &Value| bundle["replicas"][3]["report"]["events"]["faults"].to_string().contains("quorum-lost");
    let find = || Some(collect(&cluster, 3)).filter(has_noticed);
    let bundle = eventually_some("replica 4 reports the outage", Duration::from_secs(90), find).await;
    assert_eq!(reporting(&bundle), [3, 4]);
    assert!(bundle["replicas"][1]["error"].to_string().contains("did not respond"), "{}", bundle["replicas"][1]);
    cluster.thaw(2);
}
