//! Tests services in the maps of their hosts and users.

use super::views::{ClientView, fresh_view};
use super::*;
use proptest::prelude::*;
use serde_json::json;
use std::collections::BTreeSet;

const WEB: &str = "svc:web";
const WEB_FOR_ALICE: &str = r#"{"src": ["alice@"], "dst": ["svc:web"], "ip": ["443"]}"#;
const EVERYTHING: &str = r#"{"src": ["*"], "dst": ["*"], "ip": ["*"]}"#;

fn edit(edit: ServiceEdit) -> Command {
    Command::EditServices { edit }
}

fn put(name: &str, addresses: &[&str], spec: ServiceSpec) -> Command {
    let (name, spec) = (name.parse().unwrap(), Box::new(spec));
    let addresses = addresses.iter().map(|address| address.parse().unwrap()).collect();
    edit(ServiceEdit::Put { name, rename_to: None, addresses, spec, expect: ServicePrecondition::Any })
}

fn delete(name: &str) -> Command {
    edit(ServiceEdit::Delete { name: name.parse().unwrap(), expect: ServicePrecondition::Any })
}

fn decide(name: &str, node: NodeId, decision: HostDecision) -> Command {
    edit(ServiceEdit::DecideHost { name: name.parse().unwrap(), node, decision })
}

fn advertise(node: NodeId, names: &[&str], active: bool) -> Command {
    let advertised = AdvertisedService { ports: vec!["tcp:443".parse().unwrap()], active };
    let services = names.iter().map(|name| (name.parse().unwrap(), advertised.clone())).collect();
    edit(ServiceEdit::Advertise { node, advertisement: Advertisement { hash: format!("{active}"), services } })
}

fn grants(rules: &str) -> Command {
    policy(&format!(r#""grants": [{rules}]"#))
}

fn policy(sections: &str) -> Command {
    let text = format!(r#"{{"tagOwners": {{"tag:host": [], "tag:other": []}}, {sections}}}"#);
    Command::PutPolicy { text, author: String::new(), expected_version: None, restores: None }
}

fn named(display_name: &str) -> ServiceSpec {
    let ports = ServicePorts::Required(vec!["tcp:443".parse().unwrap()]);
    ServiceSpec { ports, display_name: display_name.into(), ..ServiceSpec::default() }
}

fn host_tag() -> Owner {
    Owner::Tags(["tag:host".parse().unwrap()].into())
}

/// Returns a service's addresses as they appear in `AllowedIPs`.
fn prefixes(tailnet: &Tailnet, name: &str) -> Vec<Value> {
    let addresses = tailnet.cluster.view().service(name).unwrap().addresses();
    addresses.map(|address| ipnet::IpNet::from(address).to_string().into()).collect()
}

/// Returns a node's `AllowedIPs` without its own addresses.
fn routes(node: &Value) -> Vec<Value> {
    let (allowed, own) = (node["AllowedIPs"].as_array(), node["Addresses"].as_array().unwrap());
    allowed.into_iter().flatten().filter(|prefix| !own.contains(prefix)).cloned().collect()
}

/// A stream, and the map that its messages add up to.
struct Viewer {
    id: NodeId,
    client: Client,
    map: ClientView,
}

impl Viewer {
    async fn join(tailnet: &Tailnet, id: NodeId) -> Self {
        let mut viewer = Self { id, client: tailnet.open(id).await, map: ClientView::default() };
        viewer.next().await;
        viewer
    }

    /// Applies the next message, and checks that no two peers have the same route to a service.
    async fn next(&mut self) -> Value {
        let message = self.client.next().await;
        self.map.apply(&message);
        let all: Vec<String> = self.map.peers.values().flat_map(routes).map(|route| route.to_string()).collect();
        assert_eq!(all.len(), BTreeSet::from_iter(&all).len(), "duplicate routes after {message}");
        message
    }

    /// Reads messages until the map matches a fresh full map.
    async fn catch_up(&mut self, tailnet: &Tailnet) {
        loop {
            let expected = fresh_view(tailnet, self.id);
            if self.map == expected {
                return;
            }
            let is_late = tokio::time::timeout(TIMEOUT / 2, self.next()).await.is_err();
            assert!(!is_late, "node {} has {:#?}, but a full map contains {expected:#?}", self.id, self.map);
        }
    }

    /// Returns the peer that has a service's addresses.
    fn host(&self, addresses: &[Value]) -> Option<NodeId> {
        let has_all = |peer: &Value| addresses.iter().all(|address| routes(peer).contains(address));
        self.map.peers.iter().find(|(_, peer)| has_all(peer)).map(|(id, _)| NodeId(*id))
    }

    fn assert_has_no_trace_of(&self, address: &str) {
        let map = format!("{:?}", self.map);
        assert!(!map.contains(address) && !map.contains("svc:") && !map.contains("web.example.net"), "{map}");
    }
}

/// A tailnet in which alice may use `svc:web`, which has two healthy hosts.
struct Web {
    tailnet: Tailnet,
    bob: Owner,
    hosts: Vec<Viewer>,
    addresses: Vec<Value>,
}

impl Web {
    const IPV4: &str = "100.100.7.7";
    const IPV6: &str = "fd7a:115c:a1e0::7777";

    async fn new() -> Self {
        let tailnet = Tailnet::new(Duration::ZERO).await;
        let bob = Owner::User(tailnet.user("bob").await);
        let certificates = Certificates::NameServer;
        tailnet.dns.send_modify(|dns| *dns = Arc::new(DnsSettings { certificates, ..DnsSettings::clone(dns) }));
        tailnet.write(grants(WEB_FOR_ALICE)).await;
        tailnet.write(put(WEB, &[Self::IPV4, Self::IPV6], named("Web"))).await;
        let mut hosts = Vec::new();
        for name in ["host-1", "host-2"] {
            let id = tailnet.node_of(host_tag(), name).await;
            tailnet.write(decide(WEB, id, HostDecision::Approve)).await;
            tailnet.write(advertise(id, &[WEB], true)).await;
            hosts.push(Viewer::join(&tailnet, id).await);
        }
        Self { addresses: prefixes(&tailnet, WEB), tailnet, bob, hosts }
    }

    async fn user(&self) -> Viewer {
        Viewer::join(&self.tailnet, self.tailnet.node("laptop").await).await
    }

    async fn outsider(&self) -> Viewer {
        Viewer::join(&self.tailnet, self.tailnet.node_of(self.bob.clone(), "outsider").await).await
    }

    /// Returns the user's host and the other one.
    fn hosts_of(&self, user: &Viewer) -> (NodeId, NodeId) {
        let host = user.host(&self.addresses).expect("the user has a host");
        (host, self.hosts.iter().map(|other| other.id).find(|other| *other != host).unwrap())
    }
}

#[tokio::test]
async fn host_receives_attribute_addresses_and_certificate_domain() {
    let mut web = Web::new().await;
    web.tailnet.write(put("svc:db", &["100.100.8.8", "fd7a:115c:a1e0::8888"], named(""))).await;
    // A host that is draining or not advertising yet needs all of these to prepare.
    web.tailnet.write(decide("svc:db", web.hosts[0].id, HostDecision::Approve)).await;
    web.tailnet.write(advertise(web.hosts[0].id, &[WEB], false)).await;
    let host = &mut web.hosts[0];
    host.catch_up(&web.tailnet).await;
    let hosted = json!([{"svc:db": ["100.100.8.8", "fd7a:115c:a1e0::8888"], "svc:web": [Web::IPV4, Web::IPV6]}]);
    assert_eq!(host.map.own["CapMap"]["service-host"], hosted);
    assert_eq!(routes(&host.map.own), [prefixes(&web.tailnet, "svc:db"), web.addresses.clone()].concat());
    assert_eq!(host.map.dns["CertDomains"], json!(["host-1.example.net", "db.example.net", "web.example.net"]));

    web.tailnet.write(delete("svc:db")).await;
    web.tailnet.write(decide(WEB, host.id, HostDecision::Reject)).await;
    host.catch_up(&web.tailnet).await;
    host.assert_has_no_trace_of(Web::IPV4);
}

#[tokio::test]
async fn only_users_receive_route_records_and_details() {
    let web = Web::new().await;
    let (user, outsider) = (web.user().await, web.outsider().await);
    let (host, standby) = web.hosts_of(&user);
    assert_eq!(routes(&user.map.peers[&host.0]), web.addresses);
    assert!(routes(&user.map.peers[&standby.0]).is_empty());
    let details = json!([{"Name": WEB, "DisplayName": "Web", "Addrs": [Web::IPV4, Web::IPV6], "Ports": ["tcp:443"]}]);
    assert_eq!(user.map.own["CapMap"]["services/web"], details);
    let records = [Web::IPV6, Web::IPV4].map(|address| json!({"Name": "web.example.net", "Value": address}));
    assert_eq!(user.map.dns["ExtraRecords"], json!(records));
    assert_eq!(user.map.dns["CertDomains"], json!(["laptop.example.net"]));
    outsider.assert_has_no_trace_of(Web::IPV4);
}

#[tokio::test]
async fn peer_of_a_host_gets_no_route_without_a_grant() {
    let web = Web::new().await;
    web.tailnet.write(grants(r#"{"src": ["bob@"], "dst": ["100.64.0.1", "100.64.0.2"], "ip": ["*"]}"#)).await;
    let outsider = web.outsider().await;
    assert_eq!(outsider.map.peers.len(), 2);
    outsider.assert_has_no_trace_of(Web::IPV4);
}

#[tokio::test]
async fn failover_is_one_message_with_both_hosts() {
    for is_drained in [true, false] {
        let mut web = Web::new().await;
        let mut user = web.user().await;
        let (old, new) = web.hosts_of(&user);
        if is_drained {
            web.tailnet.write(advertise(old, &[WEB], false)).await;
        } else {
            web.hosts.retain(|host| host.id != old);
        }
        let message = user.next().await;
        assert_eq!(keys(&message), ["PeersChanged"], "{message}");
        assert_eq!(message["PeersChanged"].as_array().unwrap().len(), 2, "{message}");
        assert_eq!(user.host(&web.addresses), Some(new));
    }
}

#[tokio::test]
async fn client_keeps_its_host_when_another_returns() {
    let web = Web::new().await;
    let mut user = web.user().await;
    let (old, new) = web.hosts_of(&user);
    web.tailnet.write(advertise(old, &[WEB], false)).await;
    user.next().await;
    web.tailnet.write(advertise(old, &[WEB], true)).await;
    // Sending the host again for an unrelated reason keeps its addresses.
    web.tailnet.rename(new, "renamed").await;
    let message = user.next().await;
    assert_eq!(message["PeersChanged"].as_array().unwrap().len(), 1, "{message}");
    assert_eq!(user.host(&web.addresses), Some(new));
}

#[tokio::test]
async fn revocation_takes_effect_on_open_streams() {
    for revocation in [grants(""), delete(WEB)] {
        let mut web = Web::new().await;
        let mut user = web.user().await;
        web.hosts[0].catch_up(&web.tailnet).await;
        assert!(web.hosts[0].map.filters["base"].to_string().contains(Web::IPV4));
        web.tailnet.write(revocation).await;
        user.next().await;
        user.assert_has_no_trace_of(Web::IPV4);
        web.hosts[0].catch_up(&web.tailnet).await;
        assert_eq!(web.hosts[0].map.filters["base"], json!([]));
    }
}

#[tokio::test]
async fn rejected_host_is_replaced_in_one_message() {
    let web = Web::new().await;
    let mut user = web.user().await;
    let (old, new) = web.hosts_of(&user);
    web.tailnet.write(decide(WEB, old, HostDecision::Reject)).await;
    assert_eq!(user.next().await["PeersRemoved"], json!([old.0]));
    assert_eq!(user.host(&web.addresses), Some(new));
}

#[tokio::test]
async fn expired_user_loses_services() {
    let web = Web::new().await;
    let mut user = web.user().await;
    web.tailnet.write(Command::SetNodeExpiry { id: user.id, expiry: Expiry::Now }).await;
    user.catch_up(&web.tailnet).await;
    user.assert_has_no_trace_of(Web::IPV4);
}

#[tokio::test]
async fn client_without_ipv4_gets_only_the_ipv6_address() {
    let web = Web::new().await;
    let mut user = web.user().await;
    let attributes = r#""nodeAttrs": [{"target": ["alice@"], "attr": ["disable-ipv4"]}]"#;
    web.tailnet.write(policy(&format!(r#""grants": [{WEB_FOR_ALICE}], {attributes}"#))).await;
    // The Rust client doesn't support nodes without IPv4, so skip the strict check.
    user.map.apply(&serde_json::from_slice(&user.client.read().await.unwrap()).unwrap());
    assert!(user.host(&web.addresses[1..]).is_some());
    assert!(!format!("{:?}", user.map).contains(Web::IPV4), "{:?}", user.map);
}

#[tokio::test]
async fn change_wakes_only_users_and_hosts() {
    let web = Web::new().await;
    let tailnet = &web.tailnet;
    let db_for_bob = r#"{"src": ["bob@"], "dst": ["svc:db"], "ip": ["443"]}"#;
    tailnet.write(grants(&format!("{WEB_FOR_ALICE}, {db_for_bob}"))).await;
    tailnet.write(put("svc:db", &[], named(""))).await;
    let (user, outsider) = (web.user().await, web.outsider().await);
    let mut witness =
        Viewer::join(tailnet, tailnet.node_of(Owner::Tags(["tag:other".parse().unwrap()].into()), "w").await).await;
    let (user, one, two) = (user.id, web.hosts[0].id, web.hosts[1].id);
    let mut renames = 0..;
    // No other client reads its stream, so its changes stay in its mailbox. Changes are distributed in order, so the
    // witness receives its new name after the command has reached every mailbox.
    let mut woken_by = async |command| {
        tailnet.write(command).await;
        let name = format!("witness-{}", renames.next().unwrap());
        tailnet.rename(witness.id, &name).await;
        while witness.next().await["Node"]["Name"] != format!("{name}.example.net.") {}
        let streams = tailnet.hub.inner.registry.all().into_iter();
        streams
            .filter(|(_, mailbox)| !mailbox.take().is_empty())
            .map(|(stream, _)| stream.node)
            .collect::<BTreeSet<_>>()
    };
    woken_by(put("svc:unused", &[], named(""))).await;

    let commented = ServiceSpec { comment: "Clients don't receive comments".into(), ..named("Shop") };
    for (command, expected) in [
        (put(WEB, &[], named("Shop")), &[one, two, user][..]),
        (put(WEB, &[], commented), &[]),
        (advertise(one, &[WEB], false), &[user]),
        (advertise(one, &[WEB], true), &[user]),
        (decide(WEB, one, HostDecision::Reject), &[one, user]),
        (decide(WEB, one, HostDecision::Approve), &[one, user]),
        (put("svc:db", &[], named("Database")), &[outsider.id]),
        (put("svc:new", &[], named("")), &[]),
        (delete("svc:unused"), &[]),
        (delete(WEB), &[one, two, user]),
        (put(WEB, &[], named("")), &[]),
        (Command::RebindName(quorumscale_state::policy_names::Rebind { name: WEB.into(), user: None }), &[user]),
    ] {
        assert_eq!(woken_by(command.clone()).await, expected.iter().copied().collect(), "{command:?}");
    }
}

#[tokio::test]
async fn long_lists_and_scattered_hosts_are_spliced_correctly() {
    let tailnet = Tailnet::new(LONG).await;
    let record =
        quorumscale_dns::ExtraRecord { name: "a.example.org".into(), kind: String::new(), value: "10.0.0.1".into() };
    let (extra_records, certificates) = (vec![record], Certificates::NameServer);
    tailnet.dns.send_replace(Arc::new(DnsSettings { extra_records, certificates, ..DnsSettings::default() }));
    let (mut hosts, mut nodes) = (Vec::new(), Vec::new());
    for n in 1..=130 {
        if [1, 2, 30, 63, 64, 130].contains(&n) {
            let id = tailnet.node_of(host_tag(), "host").await;
            hosts.push((id, tailnet.open(id).await));
        } else {
            nodes.push(tailnet.node("node").await);
        }
    }
    let names: Vec<String> = (0..60).map(|n| format!("svc:service-{n}")).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    for (host, _) in &hosts {
        tailnet.write(advertise(*host, &names, true)).await;
    }
    for (n, name) in names.iter().enumerate() {
        tailnet.write(put(name, &[], named(""))).await;
        for (host, _) in hosts.iter().cycle().skip(n % 6).take(2) {
            tailnet.write(decide(name, *host, HostDecision::Approve)).await;
        }
    }
    for (id, zstd, cap_ver) in
        [(nodes[0], true, CapVer(142)), (nodes[70], false, CapVer(142)), (nodes[71], true, CapVer::MIN)]
    {
        let client = tailnet.open_with(id, StreamOptions { zstd, ..StreamOptions::new(cap_ver) }).await;
        let mut viewer = Viewer { id, client, map: ClientView::default() };
        let first = viewer.next().await;
        let peers: Vec<u64> =
            first["Peers"].as_array().unwrap().iter().map(|peer| peer["ID"].as_u64().unwrap()).collect();
        assert_eq!(peers, (1..=130).filter(|peer| *peer != id.0).collect::<Vec<_>>());
        for name in &names {
            assert_eq!(viewer.host(&prefixes(&tailnet, name)), tailnet.cluster.view().service_host_for(name, id));
            assert_eq!(viewer.map.own["CapMap"][name.replace("svc:", "services/")][0]["Name"], *name);
        }
        assert_eq!(viewer.map.dns["ExtraRecords"].as_array().unwrap().len(), 1 + 2 * names.len());
        assert_eq!(viewer.map.dns["CertDomains"].as_array().unwrap().len(), 1);
        for command in [put("svc:new", &[], named("")), delete("svc:new")] {
            tailnet.write(command).await;
            assert_eq!(keys(&viewer.next().await), ["DNSConfig", "Node"]);
            assert_eq!(viewer.map, fresh_view(&tailnet, id));
        }
    }
}

const NAMES: [&str; 3] = ["svc:a", "svc:b", "svc:c"];
const GRANTS: [&str; 5] = [
    EVERYTHING,
    "",
    r#"{"src": ["alice@"], "dst": ["svc:a", "svc:c"], "ip": ["443"]}, {"src": ["bob@"], "dst": ["svc:b"], "ip": ["443"]}"#,
    r#"{"src": ["bob@", "tag:host"], "dst": ["tag:other"], "ip": ["443"]}"#,
    r#"{"src": ["alice@"], "dst": ["100.100.1.0/24", "tag:host"], "ip": ["443"]}"#,
];

/// Returns a command that may be invalid in the current state.
fn random_command(tailnet: &Tailnet, nodes: &[NodeId], (kind, a, b): (u8, usize, usize)) -> Command {
    let (name, host, node) = (NAMES[a % 3], nodes[b % 3], nodes[b % nodes.len()]);
    let other = || "tag:other".parse().unwrap();
    match kind {
        0 | 1 => grants(GRANTS[a % GRANTS.len()]),
        2 => put(name, &[&format!("100.100.{}.{}", b % 2, a + 1)], named("")),
        3 => put(name, &[], ServiceSpec { tags: vec![other()], ..named(&b.to_string()) }),
        4 => delete(name),
        5 => decide(name, host, HostDecision::Reject),
        6 => decide(name, host, HostDecision::Approve),
        7 | 8 => advertise(host, &NAMES[..=a % 3], a % 2 == 0),
        9 => edit(ServiceEdit::Rebalance { name: name.parse().unwrap() }),
        10 => Command::SetNodeApproval { id: node, approved: a % 2 == 0 },
        11 => Command::SetNodeExpiry { id: node, expiry: if a % 2 == 0 { Expiry::Never } else { Expiry::Now } },
        12 => Command::SetTags {
            id: node,
            tags: [other()].into(),
            policy_version: tailnet.cluster.view().policy_version(),
        },
        13 => Command::EditDns { edit: DnsEdit::SetDomain(format!("example-{a}.net").parse().unwrap()) },
        _ => Command::RenameNode { id: host, given_name: format!("host-{a}-{b}") },
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, ..ProptestConfig::default() })]

    /// Clients read after groups of up to three commands, so they also render states that are newer than their changes.
    #[test]
    fn deltas_add_up_to_full_map(
        groups in proptest::collection::vec(proptest::collection::vec((0u8..15, 0usize..30, 0usize..21), 1..4), 1..10),
        is_sparse in proptest::bool::ANY,
    ) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            let tailnet = Tailnet::new(LONG).await;
            let users = [UserId(1), tailnet.user("bob").await].map(Owner::User);
            tailnet.write(grants(EVERYTHING)).await;
            for name in NAMES {
                tailnet.write(put(name, &[], named(""))).await;
            }
            let (mut nodes, mut viewers) = (Vec::new(), Vec::new());
            for n in 0..7 {
                let id = tailnet.node_of(if n < 3 { host_tag() } else { users[n % 2].clone() }, "node").await;
                if n < 3 {
                    tailnet.write(advertise(id, &NAMES, true)).await;
                    for name in NAMES {
                        tailnet.write(decide(name, id, HostDecision::Approve)).await;
                    }
                }
                nodes.push(id);
                viewers.push(Viewer::join(&tailnet, id).await);
            }
            // These nodes are hidden from everyone, which makes full maps sparse.
            for _ in 0..if is_sparse { 24 } else { 0 } {
                let id = tailnet.node("bystander").await;
                tailnet.write(Command::SetNodeApproval { id, approved: false }).await;
            }
            for group in groups {
                for draw in group {
                    drop(tailnet.cluster.write(random_command(&tailnet, &nodes, draw)).await);
                }
                for viewer in &mut viewers {
                    viewer.catch_up(&tailnet).await;
                }
            }
        });
    }
}
