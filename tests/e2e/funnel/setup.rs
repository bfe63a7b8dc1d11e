//! One command sets up Funnel on running replicas whose files have no DNS configuration.

use super::{PAGE, PUBLISHED, resolves_to};
use crate::support::funnel::{DOMAIN, FunnelLan, output_of};
use crate::support::lan::{TIMEOUT, address_of, host_of};
use crate::support::{Process, eventually};

/// Occupies TCP port 53 on one of a replica's addresses.
async fn occupy_port(net: &FunnelLan, replica: u64, address: &str) -> Process {
    let mut command = net.lan.command(host_of(replica));
    command.args(["node", "-e", "net.createServer().listen(53, process.argv[1], () => console.log('ready'))", address]);
    let process = Process::start(&mut command, &net.dir().join(format!("resolver{replica}.log")));
    eventually("the port is in use", TIMEOUT, || process.output().contains("ready")).await;
    process
}

#[tokio::test]
#[ignore = "needs root for network namespaces"]
async fn one_command_publishes_without_a_restart() {
    let mut net = FunnelLan::without_dns().await;
    net.lan.start().await;
    net.set_policy(1, r#"{"tagOwners": {"tag:web": []}}"#);
    // Replica 2 has a local resolver, as with systemd-resolved. Replica 3 has another name server.
    let _resolver = occupy_port(&net, 2, "127.0.0.53").await;
    let other = occupy_port(&net, 3, "0.0.0.0").await;

    let flags = format!("--domain {DOMAIN} --name-server vpn.example.com --allow tag:web --force");
    let output = net.lan.run(1, &format!("funnel enable {flags}"));
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(!output.status.success() && printed.contains("Replica 3: The name server cannot start"), "{printed}");
    assert!(printed.contains(&format!("delegate {DOMAIN} with an NS record for vpn.example.com")), "{printed}");
    drop(other);

    let web = net.add_node(20, "web", "tag:web").await;
    web.prints(&["funnel", "--bg", "3000"], PUBLISHED).await;
    net.serves(&[1, 2, 3], "web").await;
    resolves_to(&net, &[1, 2, 3]).await;
    assert_eq!(output_of(&mut net.curl(None, "web", 443, "/")).expect("a page").trim(), PAGE);

    net.lan.cli(2, "funnel enable --address 3=203.0.113.3");
    let expected = [address_of(host_of(1)), address_of(host_of(2)), [203, 0, 113, 3].into()];
    for replica in 1..=3 {
        eventually("DNS lists the new address", TIMEOUT, || net.addresses(replica, "web") == expected).await;
    }
    net.lan.cli(1, "settings unset funnel.addresses");

    net.lan.stop(2).await;
    net.lan.replica(2).start();
    eventually("the restarted replica serves DNS", TIMEOUT, || net.addresses(2, "web").len() == 3).await;
    net.lan.cli(1, "settings unset dns.authoritative.automatic");
    eventually("the name server stops", TIMEOUT, || net.addresses(1, "web").is_empty()).await;
}
