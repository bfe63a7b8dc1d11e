//! Funnel under a domain that another name server hosts.

use super::PAGE;
use crate::support::funnel::{FunnelLan, OUTSIDE, output_of};
use crate::support::lan::{TIMEOUT, address_of, host_of};
use crate::support::{Knot, eventually};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow, and needs root"]
async fn own_domain_survives_its_host_and_a_replica() {
    let mut net = FunnelLan::start("").await;
    let mut hosts = [net.add_node(20, "web", "tag:web").await, net.add_node(21, "standby", "tag:web").await];
    let records = [1, 2, 3].map(|id| format!("app A {}\n", address_of(host_of(id)))).concat();
    let _names = Knot::start(net.lan.command(OUTSIDE), (address_of(OUTSIDE), 53).into(), &records).await;
    for protocol in ["tcp", "udp"] {
        net.lan.shell(
            OUTSIDE,
            &format!("iptables -w -t nat -A OUTPUT -p {protocol} --dport 53 -j DNAT --to {}", address_of(OUTSIDE)),
        );
    }
    let domain: serde_json::Value =
        serde_json::from_str(&net.lan.cli(2, "funnel domains set app.example.com web standby -o json")).unwrap();
    for (client, socket) in hosts.iter().map(|host| host.client()) {
        let command = domain["command"]
            .as_str()
            .unwrap()
            .replace("sudo ", "")
            .replace("tailscale ", &format!("{} --socket {} ", client.display(), socket.display()));
        output_of(std::process::Command::new("sh").args(["-c", &command])).unwrap();
    }
    let mut curl = net.outside();
    curl.args(["curl", "-fsS", "--max-time", "30", "https://app.example.com/"]);
    let mut is_served = || output_of(&mut curl).as_deref() == Ok(PAGE);
    eventually("the first host serves it", TIMEOUT, &mut is_served).await;
    let serving = || net.lan.cli(2, "funnel domains list").matches("serving").count();
    eventually("both hosts pass the test", TIMEOUT, || serving() == 2).await;
    hosts[0].power_off();
    eventually("the standby serves it", TIMEOUT, &mut is_served).await;
    net.lan.replica(3).kill();
    eventually("the other replicas serve it", TIMEOUT, &mut is_served).await;
    net.lan.cli(1, "funnel domains delete app.example.com --force");
    eventually("it is withdrawn", TIMEOUT, || !is_served()).await;
}
