//! Services work while releases are mixed.

use crate::support::{Cluster, Settings, Tailscaled, eventually};
use serde_json::json;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(90);

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs the previous release: make check-all"]
async fn rolling_upgrade_keeps_services() {
    let release = crate::support::previous_release();
    let mut cluster = Cluster::start_with(3, Settings { release: Some(release), ..Settings::default() }).await;
    cluster.set_policy(1, &json!({"tagOwners": {"tag:host": []}}).to_string());
    let host = Tailscaled::start().await;
    host.join(&cluster.url(1), "host", &cluster.cli(1, "preauthkeys create --tags tag:host"), &[]);
    let serve = |port: u16| {
        let output = host.tailscale(&["serve", "--service=svc:web", &format!("--tcp={port}"), "tcp://127.0.0.1:9"]);
        assert!(output.status.success(), "{output:?}");
    };
    serve(80);

    // Both releases must store the same record for a change of the hash.
    for (replica, port) in [(1, 443), (2, 8080)] {
        cluster.upgrade(replica).await;
        eventually("the host reconnects", TIMEOUT, || host.is_connected()).await;
        serve(port);

        cluster.cli(replica, "cluster verify");
    }

    cluster.cli(1, "services create svc:web --ports tcp:80,tcp:443,tcp:8080");
    let policy = json!({"tagOwners": {"tag:host": []}, "autoApprovers": {"services": {"svc:web": ["tag:host"]}}});
    cluster.set_policy(1, &policy.to_string());
    let is_serving = || cluster.json(3, &["services", "get", "svc:web"])["hosts"][0]["state"] == "serving";
    eventually("the host serves all three ports", TIMEOUT, is_serving).await;
    cluster.cli(2, "cluster verify");
    cluster.upgrade(3).await;
    assert_eq!(cluster.json(3, &["services", "get", "svc:web"])["hosts"].as_array().map(Vec::len), Some(1));
}
