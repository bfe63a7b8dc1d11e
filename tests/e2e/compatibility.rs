//! Forms of input that other control servers accept.

use crate::support::{Cluster, Tailscaled, eventually, request};
use serde_json::json;
use std::time::Duration;

#[tokio::test(flavor = "multi_thread")]
async fn data_files_may_be_yaml_or_hujson() {
    let cluster = Cluster::start(1).await;
    let check = |kind: &str, text: &str| format!("check {kind} -f {}", cluster.file("data", text));
    cluster.cli(1, &check("extra-records", "# Wiki\n- name: wiki.example.com\n  value: 100.64.0.3\n"));
    cluster.refuses(1, &check("extra-records", "- {name: wiki.example.com, value: soon}"), "not an IP address");
    cluster.cli(1, &check("derp-map", r#"/* Ours */ {"Regions": {"901": {"Nodes": [{"HostName": "a.test"},]}}}"#));
    cluster.refuses(1, &check("derp-map", ""), "at least one entry");
    let (file, cleared) = (cluster.file("c.yaml", "prefixes: {v6: nonsense}"), [("HEADSCALE_PREFIXES_V6", "\"\"")]);
    assert!(cluster.run_without_config(&cleared, &["check", "config", "-f", &file]).status.success());
}

#[tokio::test(flavor = "multi_thread")]
async fn routes_read_back_as_sent_and_never_divert_a_node() {
    let (cluster, router, laptop) = (Cluster::start(1).await, Tailscaled::start().await, Tailscaled::start().await);
    cluster.cli(1, "users create alice --email alice@example.com");
    let key = cluster.cli(1, "preauthkeys create --user 1 --reusable");
    router.join(&cluster.url(1), "router", &key, &["--advertise-exit-node", "--advertise-routes=100.64.0.9/32"]);
    laptop.join(&cluster.url(1), "laptop", &key, &[]);
    let (api, bearer) = (format!("{}/api/v2", cluster.url(1)), format!("Bearer {}", cluster.cli(1, "apikeys create")));
    let headers = [("authorization", bearer.as_str()), ("content-type", "application/json")];
    for routes in [json!(["0.0.0.0/0", "100.64.0.9/32"]), json!(["0.0.0.0/0", "::/0"])] {
        let body = json!({"routes": routes}).to_string();
        let reply = request("POST", &format!("{api}/device/1/routes"), &headers, body.as_bytes()).await.unwrap();
        assert_eq!(reply.json()["enabledRoutes"], routes);
        laptop.prints(&["status"], "offers exit node").await;
        laptop.omits(&["status", "--json"], "100.64.0.9/32").await;
    }
    let users = request("GET", &format!("{api}/tailnet/-/users"), &headers, b"").await.unwrap().json();
    assert_eq!(users["users"][0]["loginName"], "alice@example.com");
}

/// jq's `fromdateiso8601` rejects fractions of a second.
#[tokio::test(flavor = "multi_thread")]
async fn device_times_are_whole_seconds() {
    let (cluster, laptop) = (Cluster::start(1).await, Tailscaled::start().await);
    laptop.join(&cluster.url(1), "laptop", &cluster.key_of_new_user("alice"), &[]);
    cluster.cli(1, "nodes expire -i 1 --force");
    drop(laptop);
    let is_offline = || cluster.json(1, &["nodes", "list"])[0]["online"] != true;
    eventually("the node is offline", Duration::from_secs(60), is_offline).await;
    let (url, bearer) =
        (format!("{}/api/v2/device/1", cluster.url(1)), format!("Bearer {}", cluster.cli(1, "apikeys create")));
    let device = request("GET", &url, &[("authorization", &bearer)], b"").await.unwrap().json();
    for field in ["created", "expires", "lastSeen"] {
        assert_eq!(device[field].as_str().map(str::len), Some("2027-01-02T03:04:05Z".len()), "{field} in {device}");
    }
}
