//! The clients of a plain HTTP URL with a host name reconnect on port 443, which the replicas open if it is free.

use crate::support::deployment::{Access, Deployment};
use crate::support::lan::{TIMEOUT, address_of, host_of};
use crate::support::{Process, Tailscaled, eventually};
use std::time::Duration;

const URL: &str = "http://vpn.example.com:8080";

async fn rename(deployment: &Deployment, client: &Tailscaled, via: u64, name: &str) {
    client.tailscale(&["set", &format!("--hostname={name}")]);
    eventually("the update arrives", TIMEOUT, || deployment.lan.cli(via, "nodes list").contains(name)).await;
}

fn listeners(deployment: &Deployment, id: u64) -> String {
    deployment.lan.shell(host_of(id), "ss -Htlnp sport :443")
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn plain_http_clients_leave_a_dead_host() {
    let mut deployment = Deployment::start(Access::PlainName).await;
    let (usual, older) = (deployment.join(20).await, deployment.client_preferring_http(21).await);
    older.join(URL, "older", &deployment.key, &[]);
    // Lets the clients' first updates finish.
    tokio::time::sleep(Duration::from_secs(5)).await;
    assert!(!deployment.lan.cli(1, "cluster status").contains("443"));
    for (node, client) in [(1, usual), (2, older)] {
        let victim = deployment.replica_of(node).await;
        deployment.lan.shell(19 + node, &format!("iptables -w -A OUTPUT -d {} -j DROP", address_of(host_of(victim))));
        // Like the poll after its watchdog, this update needs a connection that works.
        rename(&deployment, &client, victim, &format!("renamed{node}")).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn new_plain_http_clients_avoid_a_cut_off_replica() {
    let mut deployment = Deployment::start(Access::PlainName).await;
    deployment.lan.partition(1);
    deployment.lan.reports(1, "NO QUORUM").await;
    let status = deployment.join(20).await.tailscale(&["status", "--json"]);
    assert!(!String::from_utf8_lossy(&status.stdout).contains("intercepted"), "{status:?}");
    deployment.client_preferring_http(21).await.join(URL, "older", &deployment.key, &[]);
    let address = address_of(host_of(2));
    let page = deployment.lan.shell(20, &format!("curl -ks --noproxy '*' https://{address}/admin/"));
    assert!(page.contains("only serves Tailscale clients"), "{page}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn client_that_cannot_reach_port_443_keeps_its_connection_and_is_reported() {
    let mut deployment = Deployment::start(Access::PlainName).await;
    let client = deployment.client(20).await;
    deployment.lan.shell(20, "iptables -w -A OUTPUT -p tcp --dport 443 -j REJECT --reject-with tcp-reset");
    client.join(URL, "laptop", &deployment.key, &[]);
    deployment.lan.reports(2, "1 of its clients cannot reconnect after a failure").await;
    for name in ["first", "second"] {
        rename(&deployment, &client, 1, name).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn client_on_port_443_still_uses_the_former_url() {
    let mut deployment = Deployment::start(Access::PlainName).await;
    let _client = deployment.join(20).await;
    let moved = "server_url: https://vpn.example.com:8080\ntls_cert_path: ../tls.crt\ntls_key_path: ../tls.key";
    for id in 1..=3 {
        deployment.lan.reconfigure(id, &format!("server_url: {URL}"), moved);
        deployment.lan.stop(id).await;
    }
    deployment.lan.start().await;
    // The session from before the restart may still be listed.
    let is_connected = || deployment.lan.shell(20, "ss -Htn state established dport :443").contains(":443");
    eventually("the client reconnects", TIMEOUT, is_connected).await;
    tokio::time::sleep(Duration::from_secs(5)).await;
    deployment.lan.reports(1, URL).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn client_with_a_name_for_a_private_url_opens_port_443() {
    let mut deployment = Deployment::start(Access::PlainName).await;
    let private = format!("server_url: http://{}:8080", address_of(host_of(1)));
    for id in 1..=3 {
        deployment.lan.reconfigure(id, &format!("server_url: {URL}"), &private);
        deployment.lan.stop(id).await;
    }
    deployment.lan.start().await;
    let open =
        |deployment: &Deployment| (1..=3).filter(|id| listeners(deployment, *id).contains("quorumscale")).count();
    eventually("the port is closed", TIMEOUT, || open(&deployment) == 0).await;
    let client = deployment.client(20).await;
    for other in [2, 3] {
        deployment.lan.shell(20, &format!("iptables -w -A OUTPUT -d {} -j REJECT", address_of(host_of(other))));
    }
    client.join(URL, "laptop", &deployment.key, &[]);
    eventually("the port opens on all replicas", TIMEOUT, || open(&deployment) == 3).await;
    deployment.lan.stop(1).await;
    deployment.lan.start().await;
    rename(&deployment, &client, 1, "renamed").await;

    deployment.lan.replica(1).kill();
    deployment.lan.shell(20, "iptables -w -F OUTPUT");
    rename(&deployment, &client, 2, "moved").await;
}

/// Restarts replica 1 next to a web server that has its port 443.
async fn occupy_port(deployment: &mut Deployment) -> Process {
    deployment.lan.stop(1).await;
    let (mut command, log) = (deployment.lan.command(host_of(1)), deployment.lan.dir().join("web.log"));
    let web_server = Process::start(command.args(["python3", "-m", "http.server", "443"]), &log);
    eventually("the web server listens", TIMEOUT, || listeners(deployment, 1).contains("python")).await;
    deployment.lan.start().await;
    deployment.lan.reports(2, "cannot listen on [::]:443: another program uses it").await;
    web_server
}

async fn assert_port_stays_reserved(mut deployment: Deployment) {
    drop(occupy_port(&mut deployment).await);
    deployment.lan.stop(1).await;
    deployment.lan.start().await;
    assert_eq!(listeners(&deployment, 1), "");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn program_that_had_port_443_keeps_it_across_restarts() {
    let deployment = Deployment::start(Access::PlainName).await;
    assert!(listeners(&deployment, 1).contains("quorumscale"));
    assert_port_stays_reserved(deployment).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn program_keeps_port_443_if_funnel_does_not_use_it() {
    let mut deployment = Deployment::start(Access::PlainName).await;
    let url = format!("server_url: {URL}");
    deployment.lan.reconfigure(1, &url, &format!("funnel: {{ listen_addr_443: \"\" }}\n{url}"));
    deployment.lan.cli(1, "funnel enable --wait 0");
    assert_port_stays_reserved(deployment).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn port_443_serves_clients_after_a_program_has_left_it_to_funnel() {
    let mut deployment = Deployment::start(Access::PlainName).await;
    drop(occupy_port(&mut deployment).await);
    deployment.lan.cli(1, "funnel enable --wait 0");
    let request = format!("curl -ks --noproxy '*' -m 5 https://{}/ || true", address_of(host_of(1)));
    let serves_clients = || deployment.lan.shell(host_of(2), &request).contains("only serves Tailscale clients");
    eventually("the port serves the client protocol", TIMEOUT, serves_clients).await;
}
