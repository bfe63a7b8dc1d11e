//! The policy's options, warnings and tags, as stock clients and the CLI show them.

use crate::support::{Cluster, Tailscaled, eventually_some};
use std::process::Command;
use std::time::Duration;

const POLICY: &str = r#"{
  "tagOwners": {"tag:server": ["alcie@"]},
  "derpMap": {"Regions": {"950": {"RegionCode": "home", "Nodes": [{"Name": "1", "HostName": "127.0.0.1", "DERPPort": 1, "STUNPort": -1}]}}},
  "extraDNSRecords": [{"Name": "wiki.example.com", "Value": "100.64.0.77"}],
}"#;

#[tokio::test(flavor = "multi_thread")]
async fn stock_client_follows_policy_options() {
    let cluster = Cluster::start(1).await;
    cluster.create_user(1, "alice");
    let key = cluster.cli(1, "preauthkeys create --reusable --user alice");
    let (laptop, server) = (Tailscaled::start().await, Tailscaled::start().await);
    laptop.join(&cluster.url(1), "laptop", &key, &["--accept-dns"]);
    server.join(&cluster.url(1), "server", &key, &[]);

    let file = cluster.file("options.hujson", POLICY);
    for command in ["check", "set"] {
        let output = cluster.run(1, &["policy", command, "-f", &file]);
        let warning = "Warning: user \"alcie@\" does not exist; did you mean \"alice@\"? (line 2, column 32)\n";
        assert_eq!((output.status.success(), &*String::from_utf8_lossy(&output.stderr)), (true, warning));
    }
    laptop.prints(&["debug", "derp-map"], "\"home\"").await;
    laptop.prints(&["dns", "query", "wiki.example.com"], "100.64.0.77").await;
    for attribute in ["ssh-env-vars", "store-appc-routes"] {
        laptop.prints(&["status", "--json", "--peers=false"], attribute).await;
    }

    cluster.cli(1, "nodes tag --identifier 2 --tags tag:server");
    laptop.prints(&["status"], "tagged-devices").await;

    cluster.set_policy(1, r#"{"tagOwners": {"tag:server": []}}"#);
    laptop.omits(&["debug", "derp-map"], "\"home\"").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn status_shows_owners_that_return() {
    let cluster = Cluster::start(1).await;
    cluster.set_policy(1, r#"{"tagOwners": {"tag:server": []}}"#);
    let [alice, bob] = ["alice", "bob"].map(|user| {
        cluster.create_user(1, user);
        cluster.cli(1, &format!("preauthkeys create --reusable --user {user}"))
    });
    let (laptop, server) = (Tailscaled::start().await, Tailscaled::start().await);
    laptop.join(&cluster.url(1), "laptop", &alice, &[]);
    server.join(&cluster.url(1), "server", &bob, &[]);
    cluster.cli(1, "nodes tag --identifier 2 --tags tag:server");
    laptop.prints(&["status"], "tagged-devices").await;

    let up = server.start_up(&cluster.url(1), &["--hostname=server", "--force-reauth"]);
    let login = eventually_some("tailscale up prints the login URL", Duration::from_secs(60), || {
        up.output().split_whitespace().find_map(|word| Some(word.split_once("/register/")?.1.to_owned()))
    })
    .await;
    cluster.cli(1, &format!("nodes register --user bob --key {login}"));
    laptop.prints(&["status"], "bob").await;

    cluster.cli(1, "nodes tag --identifier 2 --tags tag:server");
    laptop.prints(&["status"], "tagged-devices").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn ssh_server_honors_accept_env() {
    let cluster = Cluster::start_in_namespaces().await;
    cluster.set_policy(
        1,
        r#"{"ssh": [{
            "action": "accept", "src": ["alice@"], "dst": ["autogroup:self"], "users": ["root"], "acceptEnv": ["LISTED_*"],
        }]}"#,
    );
    cluster.create_user(1, "alice");
    let key = cluster.cli(1, "preauthkeys create --reusable --user alice");
    let laptop = Tailscaled::start_in_namespace(cluster.network(), 1, None).await;
    let server = Tailscaled::start_ssh_server(cluster.network(), 2).await;
    laptop.join(&cluster.url(1), "laptop", &key, &[]);
    server.join(&cluster.url(2), "server", &key, &["--ssh"]);

    let (tailscale, socket) = laptop.client();
    let mut ssh = Command::new("timeout");
    ssh.args(["10", "ssh", "-F", "none", "-oBatchMode=yes", "-oStrictHostKeyChecking=no"])
        .args(["-oUserKnownHostsFile=/dev/null", "-oSetEnv=LISTED_NAME=yes OTHER_NAME=no"])
        .arg(format!("-oProxyCommand={} --socket={} nc %h %p", tailscale.display(), socket.display()))
        .args(["root@server", "echo \"listed=$LISTED_NAME other=$OTHER_NAME\""]);
    let output = eventually_some("an SSH session succeeds", Duration::from_secs(60), || {
        ssh.output().ok().filter(|output| output.status.success())
    })
    .await;
    assert_eq!(String::from_utf8_lossy(&output.stdout).lines().last(), Some("listed=yes other="));
}
