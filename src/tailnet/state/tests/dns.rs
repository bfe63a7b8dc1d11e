//! DNS records, and the node names that they reserve.

use super::*;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

const DOMAIN: &str = "tailnet.internal";

fn name(text: &str) -> DnsName {
    text.parse::<DnsName>().and_then(|name| name.qualified(DOMAIN)).unwrap()
}

fn edit(edit: DnsEdit) -> Command {
    Command::EditDns { edit }
}

fn add(label: &str) -> Command {
    edit(DnsEdit::AddRecord(DnsRecord { name: name(label), data: RecordData::A([192, 0, 2, 1].into()), public: false }))
}

fn alias(label: &str, target: &str) -> Command {
    edit(DnsEdit::AddRecord(DnsRecord { name: name(label), data: RecordData::Cname(name(target)), public: false }))
}

fn remove(label: &str) -> Command {
    edit(DnsEdit::RemoveRecords { name: name(label), kind: None, value: None })
}

fn set_domain(domain: &str) -> Command {
    edit(DnsEdit::SetDomain(name(domain)))
}

fn configure(replica: u64, added: &[&str], removed: &[&str]) -> Command {
    let [added, removed] = [added, removed].map(|names| names.iter().copied().map(name).collect());
    edit(DnsEdit::UpdateConfiguredNames { replica: ReplicaId(replica), added, removed })
}

fn rename(id: NodeId, name: &str) -> Command {
    Command::RenameNode { id, given_name: name.into() }
}

fn challenge(node: NodeId) -> Command {
    Command::PutAcmeChallenge { node, digest: "a".repeat(43).parse().unwrap(), lifetime: Duration::from_secs(60) }
}

fn with_replicas() -> World {
    let mut world = World::new();
    for id in [1, 2] {
        world.ok(Command::ReplicaUp(replica(id, 1)));
    }
    world
}

fn host(n: u8, hostname: &str) -> Registration {
    Registration { hostinfo: hostinfo(hostname), ..registration(n) }
}

/// Applies a command, and returns the tables of the DNS rows that it wrote or deleted.
fn written_rows(world: &mut World, command: Command) -> Vec<&'static str> {
    let proposal = world.proposal(command);
    let rows = world.state.clone().apply(world.state.index() + 1, &proposal).rows;
    world.apply(&proposal).unwrap();
    assert_eq!(State::load(world.rows.clone()).unwrap().dns(), world.state.dns());
    rows.iter().map(|row| Row::kind(&row.key)).filter(|kind| kind.starts_with("dns")).collect()
}

#[test]
fn records_migrate_to_one_row_each() {
    let server = Nameserver { domain: None, address: "192.0.2.53".into(), use_with_exit_node: false };
    let mut world = World::from_fixture("9-dns-records-in-one-row");
    assert!(world.rows.keys().all(|key| Row::kind(key) != "dns_records"));
    let before = world.state.dns().clone();
    let mut mixed = World { format: PREVIOUS_FORMAT, ..world.clone() };
    assert_eq!(written_rows(&mut mixed, create_user("zoe")), [""; 0]);
    assert_eq!(written_rows(&mut mixed, add("c")), ["dns", "dns_records", "dns_records", "dns_records"]);

    let mut audited = world.clone();
    let origin = Some(Origin::new("alice", "192.0.2.1"));
    let proposal = Proposal { origin, ..audited.proposal(create_user("zoe")) };
    audited.apply(&proposal).unwrap();
    let changes = audited.state.audit_changes(audited.state.index());
    assert!(!changes.is_empty() && changes.iter().all(|change| change.target != AuditTarget::Dns), "{changes:?}");

    assert_eq!(written_rows(&mut world, create_user("zoe")), ["dns", "dns_records", "dns_records"]);
    assert_eq!(**world.state.dns(), *before);
    assert_eq!(written_rows(&mut world, add("c")), ["dns_records"]);
    assert!(world.state.dns().records.is_superset(&before.records));
    assert_eq!(world.state.dns().nameservers, [server]);

    let public = DnsRecord { public: true, ..before.records.first().unwrap().clone() };
    for command in [add("d"), remove("b"), edit(DnsEdit::AddRecord(public))] {
        assert_eq!(written_rows(&mut world, command), ["dns_records"]);
        assert_eq!(world.changes, [Change::DnsChanged]);
    }
    written_rows(&mut world, set_domain("example.net"));
    let records: Vec<_> = world.state.dns().records.iter().map(|it| (it.name.as_str(), it.public)).collect();
    assert_eq!(records, [("a.example.net", true), ("c.example.net", false), ("d.example.net", false)]);
}

fn link(n: usize) -> Command {
    alias(&format!("n{n}"), &format!("n{}", n + 1))
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 32, rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..Default::default() })]

    #[test]
    fn chain_limit_holds_in_any_order(order in Just((0..=ManagedDns::MAX_CHAIN).collect::<Vec<_>>()).prop_shuffle()) {
        let mut world = World::new();
        let (last, rest) = order.split_last().unwrap();
        for n in rest {
            world.ok(link(*n));
        }
        prop_assert!(world.refused(link(*last)).to_string().contains("more than 8 CNAME records"));
    }
}

#[test]
fn old_long_chain_blocks_nothing_else() {
    let mut world = World::from_fixture("9-long-cname-chain");
    world.ok(alias("www", "web"));
}

#[test]
fn domain_change_cannot_join_long_chains() {
    let mut world = World::new();
    for n in 0..ManagedDns::MAX_CHAIN {
        world.ok(link(n));
    }
    world.ok(alias("a.example.org", "n0.example.net"));
    assert!(world.refused(set_domain("example.net")).to_string().contains("more than 8 CNAME records"));
    assert_eq!(world.state.base_domain(), DOMAIN);
}

#[test]
fn cname_cannot_share_a_configured_name() {
    let mut world = with_replicas();
    world.ok(configure(2, &["wiki", "www.example.net"], &[]));
    assert!(world.refused(alias("wiki", "web")).to_string().contains("dns.extra_records"));
    world.ok(alias("www", "web"));
    assert!(world.refused(set_domain("example.net")).to_string().contains("dns.extra_records"));
}

#[test]
fn nodes_cannot_take_names_in_use() {
    let mut world = with_replicas();
    let node = world.node(1);
    for command in [configure(2, &["grafana"], &[]), alias("www", "missing"), add("git.dev.tailnet.internal")] {
        world.ok(command);
    }
    let cases = [
        ("grafana", "dns.extra_records"),
        ("missing", "a CNAME record points to missing.tailnet.internal"),
        ("dev", "git.dev.tailnet.internal"),
        ("www", "a DNS record has the name"),
        ("wpad", "reserved"),
        ("isatap", "reserved"),
        ("localhost", "reserved"),
    ];
    for (n, (label, reason)) in (2..).zip(cases) {
        assert!(world.refused(rename(node, label)).to_string().contains(reason), "{label}");

        let peer = WireguardPeer {
            name: label.into(),
            public_key: NodeKey([200; 32]),
            owner: Owner::Tags(tags(&["tag:vpn"])),
            endpoints: Vec::new(),
            hostinfo: hostinfo(label),
            settings: Default::default(),
            v4_pools: Vec::new(),
        };
        let put = Command::PutWireguardPeers { peers: vec![peer], replace: false, seed: 0, policy_version: 0 };
        assert!(world.refused(put).to_string().contains(reason), "{label}");

        let joined = world.register("alice", host(n, label));
        assert_eq!(world.get(joined).given_name, format!("{label}-1"));
        let update = NodeUpdate { hostinfo: Some(hostinfo(label)), ..world.update(node) };
        world.report(vec![ClientReport::Update(update)]);
        assert_eq!(world.get(node).given_name, format!("{label}-2"));
    }
}

#[test]
fn name_is_free_after_its_last_use() {
    let mut world = with_replicas();
    let node = world.node(1);
    for command in [configure(1, &["web"], &[]), configure(2, &["web"], &[]), alias("a", "web"), alias("b", "web")] {
        world.ok(command);
    }
    for command in [remove("a"), configure(1, &[], &["web"]), remove("b"), configure(2, &[], &["web"])] {
        world.refused(rename(node, "web"));
        world.ok(command);
    }
    world.ok(rename(node, "web"));
    assert_eq!(world.refused(configure(3, &["web"], &[])), Refused::ReplicaGone);
}

#[test]
fn domain_change_gives_no_node_a_used_name() {
    let mut world = with_replicas();
    world.node(1);
    world.ok(configure(1, &["host-1.example.net"], &[]));
    world.ok(alias("www", "host-1.example.org"));
    for domain in ["example.net", "example.org"] {
        assert!(world.refused(set_domain(domain)).to_string().contains("node 1 would be named"), "{domain}");
    }
    world.ok(alias("own", "host-1"));
    world.ok(set_domain("example.com"));
}

#[test]
fn existing_names_stay_without_certificates() {
    let names = ["wpad", "grafana", "mail", "web"];
    // A CNAME record points to web, and there is a record for mail's ACME challenge.
    let mut world = World::from_fixture("9-reserved-node-names");
    world.ok(Command::ReplicaUp(replica(1, 1)));
    world.ok(configure(1, &["grafana"], &[]));
    for (id, name) in (1..).map(NodeId).zip(names) {
        assert_eq!(world.get(id).given_name, name);
        world.ok(rename(id, name));
        let denied = Err(CertificateDenied::Name(name.into()).into());
        assert_eq!(world.run(challenge(id)), if name == "web" { Ok(Done::Nothing) } else { denied });
    }
}

#[test]
fn cname_follows_the_access_of_its_target() {
    let mut world = World::new();
    let id = world.node(1);
    world.ok(alias("www", "host-1"));
    let has_access = |world: &World| world.state.applied_node_access(world.state.node(id).unwrap()).is_granted();
    for (command, expected) in [
        (Command::SetNodeExpiry { id, expiry: Expiry::Now }, false),
        (Command::SetNodeExpiry { id, expiry: Expiry::Never }, true),
        (Command::SetNodeApproval { id, approved: false }, false),
    ] {
        world.ok(command);
        assert!(world.changes.contains(&Change::DnsChanged));
        assert_eq!(has_access(&world), expected);
    }
    assert_eq!(world.refused(challenge(id)).to_string(), CertificateDenied::NoAccess.to_string());
}
