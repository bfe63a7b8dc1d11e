//! Joining works after every detour.

mod life_cycle;

use crate::support::{Cluster, Process, Tailscaled, eventually, eventually_some, request};
use serde_json::Value;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(45);

/// Returns the ID in the last login URL that `tailscale up` has printed.
fn printed_login(up: &Process) -> Option<String> {
    Some(up.output().rsplit_once("/register/")?.1.split_once('\n')?.0.into())
}

/// Runs `tailscale up` until it has printed a login URL, and returns its ID.
async fn start_login(client: &Tailscaled, server: &str, flags: &[&str]) -> String {
    let up = client.start_up(server, flags);
    eventually_some("tailscale up prints a URL", TIMEOUT, || printed_login(&up)).await
}

fn pending(cluster: &Cluster) -> Vec<Value> {
    cluster.get(1, "/api/v1/auth").and_then(|all| all["pending"].as_array().cloned()).unwrap_or_default()
}

async fn enters(client: &Tailscaled, state: &str) {
    client.prints(&["status", "--json", "--peers=false"], &format!(r#""BackendState": "{state}""#)).await;
}

fn reaches(from: &Tailscaled, address: &str) -> bool {
    from.tailscale(&["ping", "--tsmp", "--c=1", "--timeout=1s", address]).status.success()
}

async fn page(url: &str, agent: &str) -> String {
    request("GET", url, &[("User-Agent", agent)], b"").await.unwrap().body
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_newest_attempt_can_be_approved() {
    let cluster = Cluster::start(1).await;
    let (mut client, url, key) = (Tailscaled::start().await, cluster.url(1), cluster.key_of_new_user("alice"));
    let mut abandoned = Vec::new();
    for _ in 0..3 {
        client.restart().await;
        abandoned.push(start_login(&client, &url, &[]).await);
        assert_eq!(pending(&cluster).len(), 1);
    }
    client.join(&url, "laptop", &key, &[]);
    assert!(pending(&cluster).is_empty());
    abandoned.push(start_login(&client, &url, &["--force-reauth"]).await);
    client.restart().await;
    eventually("the restart cancels the login", TIMEOUT, || pending(&cluster).is_empty()).await;
    for id in &abandoned[2..] {
        cluster.refuses(1, &format!("auth register --user alice --auth-id {id}"), "superseded");
        assert!(page(&format!("{url}/register/{id}"), "").await.contains("This link was superseded"));
    }
    assert_eq!(cluster.nodes(1)[0]["nodeKey"], client.status()["Self"]["PublicKey"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn client_asks_for_a_login_however_it_lost_its_own() {
    let cluster = Cluster::start(1).await;
    let (mut client, url) = (Tailscaled::start().await, cluster.url(1));
    client.join(&url, "laptop", &cluster.key_of_new_user("alice"), &[]);
    cluster.cli(1, "settings set trash.retention 0");
    for (is_off, command) in [
        (true, "nodes expire -i 1"),
        (false, "nodes expire -i 1"),
        (true, "nodes delete -i 1"),
        (false, "nodes delete -i 2"),
    ] {
        if is_off {
            client.power_off();
        }
        cluster.cli(1, &format!("{command} --force"));
        if is_off {
            client.restart().await;
        }
        enters(&client, "NeedsLogin").await;
        let id = start_login(&client, &url, &[]).await;
        cluster.cli(1, &format!("auth register --user alice --auth-id {id}"));
        enters(&client, "Running").await;
    }
    let mut ephemeral = Tailscaled::start().await;
    ephemeral.join(&url, "runner", &cluster.cli(1, "preauthkeys create --user alice --ephemeral"), &[]);
    ephemeral.power_off();
    cluster.cli(1, "nodes delete -i 4 --force");
    ephemeral.restart().await;
    enters(&ephemeral, "NeedsLogin").await;

    client.power_off();
    cluster.cli(1, "users disable -i 1 --force");
    client.restart().await;
    enters(&client, "NeedsLogin").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn hosted_tailnet_has_its_own_login_address() {
    let cluster = Cluster::start(1).await;
    let (mut client, url) = (Tailscaled::start().await, format!("{}/t/lab", cluster.url(1)));
    // A refused client keeps retrying, and its error could end the next `tailscale up`.
    let refusal = async |flags: &[&str]| Tailscaled::start().await.up(&url, flags).unwrap_err();
    assert!(refusal(&[]).await.contains("names the tailnet lab, but this server doesn't have it"));
    assert!(cluster.cli(1, "tailnets create lab").contains(&url));
    cluster.cli(1, "--tailnet lab users create grace");
    let foreign = format!("--authkey={}", cluster.key_of_new_user("alice"));
    assert!(refusal(&[&foreign]).await.contains("the auth key is for another one"));
    let home = page(&url, "Mozilla/5.0 (iPhone; CPU iPhone OS 18_0 like Mac OS X)").await;
    let shown = home.split_once("<details>").unwrap().0;
    assert!(shown.contains("App Store") && shown.contains(&url) && !shown.contains("sudo"), "{shown}");

    start_login(&client, &cluster.url(1), &[]).await;
    let id = start_login(&client, &url, &[]).await;
    assert!(pending(&cluster).is_empty() && cluster.cli(1, "--tailnet lab auth list").contains(&id));
    cluster.cli(1, &format!("--tailnet lab auth register --user grace --auth-id {id}"));
    enters(&client, "Running").await;

    cluster.cli(1, "tailnets rename lab works");
    let id = start_login(&client, &url, &["--force-reauth"]).await;
    assert!(cluster.cli(1, "--tailnet works auth list").contains(&id));
    let node = client.status()["Self"]["ID"].as_str().unwrap().to_owned();
    client.power_off();
    cluster.cli(1, &format!("--tailnet works nodes delete -i {node} --force"));
    client.restart().await;
    enters(&client, "NeedsLogin").await;

    let key = cluster.cli(1, "--tailnet works preauthkeys create --user grace --reusable");
    client.join(&url, "laptop", &key, &[]);
    client.tailscale(&["logout"]);
    let id = start_login(&client, &url, &[]).await;
    cluster.cli(1, &format!("--tailnet works auth register --user grace --auth-id {id}"));
    enters(&client, "Running").await;
    client.power_off();
    cluster.cli(1, "tailnets delete works --force");
    cluster.cli(1, "trash purge tailnet:works --force");
    client.restart().await;
    enters(&client, "NeedsLogin").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn dropped_upgrade_is_reported_once() {
    let cluster = Cluster::start(1).await;
    for _ in 0..3 {
        let reply = request(
            "POST",
            &format!("{}/ts2021", cluster.url(1)),
            &[("X-Tailscale-Handshake", &format!("{}=", "A".repeat(135)))],
            b"",
        )
        .await;
        assert_eq!(reply.unwrap().status, 400);
    }
    cluster.status_contains(1, "a proxy removed the Upgrade header", true).await;
    assert_eq!(cluster.log(1).matches("a proxy removed").count(), 1);
}

/// The clients of the `older-client` and `oldest-client` suites have no hybrid handshakes.
#[tokio::test(flavor = "multi_thread")]
async fn node_without_hybrid_handshakes_reaches_the_others() {
    let cluster = Cluster::start(1).await;
    let (alice, bob) = (cluster.key_of_new_user("alice"), cluster.key_of_new_user("bob"));
    cluster.set_policy(
        1,
        r#"{"nodeAttrs": [{"target": ["bob@"], "attr": ["https://tailscale.com/cap/disable-hybrid-handshakes"]}]}"#,
    );
    let (laptop, server) = (Tailscaled::start().await, Tailscaled::start().await);
    laptop.join(&cluster.url(1), "laptop", &alice, &[]);
    server.join(&cluster.url(1), "server", &bob, &[]);
    eventually("both directions work", TIMEOUT, || reaches(&server, "100.64.0.1") && reaches(&laptop, "100.64.0.2"))
        .await;
    let map: Value = serde_json::from_slice(&laptop.tailscale(&["debug", "netmap"]).stdout).unwrap();
    assert_eq!(map["SelfNode"]["StableTailnetID"] == "1", map["SelfNode"]["Cap"].as_u64().unwrap() >= 148);
}
