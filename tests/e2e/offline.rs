//! Offline alerts and Wake-on-LAN, with stock clients.

use crate::support::lan::{Lan, TIMEOUT};
use crate::support::smtp::MailServer;
use crate::support::{Cluster, Process, Settings, Tailscaled, eventually};
use crate::webhooks::subscribe;
use std::time::Duration;

#[tokio::test(flavor = "multi_thread")]
async fn only_a_lasting_absence_is_reported() {
    let config = "offline_grace: 2s\noutbound: {allowed_networks: [127.0.0.0/8]}\n".into();
    let settings = Settings { config, ..Settings::default() };
    let (mut cluster, mail) = (Cluster::start_with(3, settings).await, MailServer::start().await);
    let receiver = subscribe(&cluster, "--events nodeOffline,nodeOnline").await;
    let [mut nas, mut flapping, mut unwatched] =
        [Tailscaled::start().await, Tailscaled::start().await, Tailscaled::start().await];
    for (client, name) in [(&nas, "nas"), (&flapping, "printer"), (&unwatched, "laptop")] {
        client.join(&cluster.url(1), name, &cluster.cli(1, &format!("preauthkeys create --tags tag:{name}")), &[]);
    }
    cluster.cli(1, &mail.setup);
    cluster.refuses(1, "settings set node.offline_alerts.nodes nsa", "nsa");
    cluster.cli(1, "settings set node.offline_alerts.delay 10s node.offline_alerts.emails ops@example.com");
    cluster.cli(1, "settings set node.offline_alerts.nodes nas,tag:printer");

    // The quorum is lost for longer than the delay, and one replica stays down.
    cluster.kill(2);
    cluster.kill(3);
    tokio::time::sleep(Duration::from_secs(12)).await;
    cluster.start_replica(2);
    nas.power_off();
    unwatched.power_off();
    assert!(receiver.event("nodeOffline").await["data"].to_string().contains("nas"));
    for _ in 0..2 {
        flapping.power_off();
        tokio::time::sleep(Duration::from_secs(3)).await;
        flapping.restart().await;
        eventually("it reconnects", TIMEOUT, || flapping.is_connected()).await;
    }
    nas.restart().await;
    receiver.event("nodeOnline").await;
    eventually("the notice is emailed", TIMEOUT, || mail.count("nas is back online") == 1).await;
    assert_eq!((receiver.events("nodeOffline").len(), mail.count("nas is offline"), mail.count("")), (1, 1, 2));
    cluster.cli(1, "nodes expire -i printer --force");
    eventually("an expired node is reported", TIMEOUT, || mail.count("printer is offline") == 1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn first_alert_is_on_time_and_links_to_the_node() {
    let config = "outbound: {allowed_networks: [127.0.0.0/8]}\n".into();
    let cluster = Cluster::start_with(1, Settings { config, ..Settings::default() }).await;
    let (receiver, mut nas) = (subscribe(&cluster, "--events nodeOffline").await, Tailscaled::start().await);
    nas.join(&cluster.url(1), "nas", &cluster.cli(1, "preauthkeys create --tags tag:nas"), &[]);
    eventually("it is online", TIMEOUT, || cluster.nodes(1)[0]["online"] == true).await;
    cluster.cli(1, "settings set node.offline_alerts.nodes nas node.offline_alerts.delay 2s");
    tokio::time::sleep(Duration::from_secs(1)).await;
    nas.power_off();
    // A client that has not reconnected since a fault would get 225 seconds.
    eventually("the alert arrives", Duration::from_secs(60), || receiver.events("nodeOffline").len() == 1).await;
    let url = receiver.event("nodeOffline").await["data"]["url"].to_string();
    assert!(url.contains("#/machines/1"), "{url}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root for network namespaces"]
async fn neighbor_sends_the_magic_packet() {
    const CAPTURE: &str = "import socket
s = socket.socket(socket.AF_PACKET, socket.SOCK_RAW, socket.htons(0x0800))
print('listening')
while True: print(s.recv(2048).hex())";
    let mut lan = Lan::new(None, "");
    lan.start().await;
    let key = lan.cli(1, "preauthkeys create --reusable --tags tag:home");
    let (mut desktop, neighbor) = (lan.add_client(20).await, lan.add_client(21).await);
    desktop.join(&lan.replica(1).url(), "desktop", &key, &[]);
    neighbor.join(&lan.replica(2).url(), "nas", &key, &[]);
    neighbor.prints(&["debug", "netmap"], "192.168.1.20:").await;
    desktop.prints(&["debug", "netmap"], "192.168.1.21:").await;
    desktop.power_off();
    let capture = Process::start(lan.command(20).args(["python3", "-uc", CAPTURE]), &lan.dir().join("capture"));
    eventually("the capture starts", TIMEOUT, || capture.output().contains("listening")).await;

    let packets = || capture.output().matches(&("ff".repeat(6) + &"00005e005301".repeat(16))).count();
    // The second request uses the stored address, through another replica.
    for (replica, command) in [(3, "nodes wake desktop --mac 00-00-5E-00-53-01"), (1, "nodes wake desktop")] {
        let before = packets();
        assert!(lan.cli(replica, command).contains("nas"));
        eventually("the packet arrives", TIMEOUT, || packets() > before).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn hosted_tailnet_has_alerts_a_preview_and_a_wake_button() {
    let cluster =
        Cluster::start_with(1, Settings { config: "offline_grace: 1s\n".into(), ..Settings::default() }).await;
    let (mail, mut desktop, browser) =
        (MailServer::start().await, Tailscaled::start().await, crate::support::Chromium::start().await);
    cluster.cli(1, "tailnets create acme");
    let cli = |line: &str| cluster.cli(1, &format!("--tailnet acme {line}"));
    cli(&mail.setup);
    cli("users create alice");
    desktop.join(&cluster.url(1), "desktop", &cli("preauthkeys create --user alice"), &[]);
    cli(
        "settings set node.offline_alerts.nodes desktop node.offline_alerts.delay 2s node.offline_alerts.emails a@example.com",
    );
    desktop.power_off();
    eventually("the alert arrives", TIMEOUT, || mail.count("desktop is offline") == 1).await;

    browser.visit(cli("console").lines().next().unwrap()).await;
    browser.press("Users").await;
    browser.shows("desktop is offline", TIMEOUT).await;
    browser.press("alice").await;
    browser.press("desktop").await;
    browser.press("Wake").await;
    browser.fill("#field-mac", "00:00:5e:00:53:01").await;
    browser.press("Wake").await;
    browser.shows("no online node is on the LAN", TIMEOUT).await;
    browser.press("Cancel").await;
    crate::console::open_page(&browser, "#/settings/node.cleanup.owners").await;
    browser.fill("[id='setting-node.cleanup.owners']", "alice").await;
    browser.press("List absent machines").await;
    browser.shows("1 absent machine", TIMEOUT).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: make check-all"]
async fn idle_hosted_tailnets_send_alerts_and_retry_mail() {
    let cluster =
        Cluster::start_with(1, Settings { config: "offline_grace: 1s\n".into(), ..Settings::default() }).await;
    let (alerts, invitations, mut nas) =
        (MailServer::start().await, MailServer::start().await, Tailscaled::start().await);
    let cli = |tailnet: &str, line: &str| cluster.cli(1, &format!("--tailnet {tailnet} {line}"));
    for (tailnet, server) in [("acme", &alerts), ("globex", &invitations)] {
        cluster.cli(1, &format!("tailnets create {tailnet}"));
        cli(tailnet, &server.setup);
    }
    nas.join(&cluster.url(1), "nas", &cli("acme", "preauthkeys create --tags tag:nas"), &[]);
    cli(
        "acme",
        "settings set node.offline_alerts.nodes nas node.offline_alerts.delay 90s node.offline_alerts.emails a@example.com",
    );
    nas.power_off();
    let busy = invitations.slots.acquire_many(3).await;
    cli("globex", "users invite bob --email bob@example.com");

    // An idle tailnet stops within 75 seconds. Any further command would start it again.
    tokio::time::sleep(Duration::from_secs(80)).await;
    drop(busy);
    let delivered = || [alerts.count("nas is offline"), invitations.count("TO:<bob@")];
    eventually("the alert and the invitation arrive", Duration::from_secs(120), || delivered() == [1, 1]).await;
}
