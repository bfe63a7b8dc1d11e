//! Services: their records, names, addresses, hosts and certificates.

use super::*;
use std::net::IpAddr;

pub(super) const WEB: &str = "svc:web";

pub(super) fn name(text: &str) -> ServiceName {
    text.parse().expect("a service name")
}

pub(super) fn edit(edit: ServiceEdit) -> Command {
    Command::EditServices { edit }
}

fn ports(list: &[&str]) -> ServicePorts {
    list.iter().map(ToString::to_string).collect::<Vec<_>>().try_into().expect("valid ports")
}

fn put_with(service: &str, rename_to: Option<&str>, addresses: &[&str], spec: ServiceSpec) -> Command {
    let addresses = addresses.iter().map(|address| ip(address)).collect();
    let (spec, expect) = (Box::new(spec), ServicePrecondition::Any);
    edit(ServiceEdit::Put { name: name(service), rename_to: rename_to.map(name), addresses, spec, expect })
}

fn on_ports(list: &[&str]) -> ServiceSpec {
    ServiceSpec { ports: ports(list), ..ServiceSpec::default() }
}

/// Returns a command that defines a service on port 80.
pub(super) fn put(service: &str) -> Command {
    put_with(service, None, &[], on_ports(&["tcp:80"]))
}

fn rename(service: &str, to: &str) -> Command {
    put_with(service, Some(to), &[], on_ports(&["tcp:80"]))
}

fn delete(service: &str) -> Command {
    edit(ServiceEdit::Delete { name: name(service), expect: ServicePrecondition::Any })
}

pub(super) fn decide(node: NodeId, decision: HostDecision) -> Command {
    edit(ServiceEdit::DecideHost { name: name(WEB), node, decision })
}

/// Returns a command with which a node advertises `svc:web` on port 80.
pub(super) fn advertise(node: NodeId, active: bool) -> Command {
    let services = [(name(WEB), AdvertisedService { ports: ports(&["tcp:80"]).required().into(), active })].into();
    edit(ServiceEdit::Advertise { node, advertisement: Advertisement { hash: active.to_string(), services } })
}

fn withdraw(node: NodeId) -> Command {
    edit(ServiceEdit::Advertise { node, advertisement: Advertisement::default() })
}

fn challenge(node: NodeId, n: u64) -> Command {
    let (digest, lifetime) = (format!("{n:0>43}").parse().expect("a digest"), Duration::from_secs(60));
    edit(ServiceEdit::PutAcmeChallenge { name: name(WEB), node, digest, lifetime })
}

fn add_record(name: &str, data: RecordData) -> Command {
    let record = DnsRecord { name: name.parse().expect("a name"), data, public: false };
    Command::EditDns { edit: DnsEdit::AddRecord(record) }
}

fn ip(text: &str) -> IpAddr {
    text.parse().expect("an address")
}

fn changed(service: &str, what: ServiceChange) -> Change {
    Change::ServiceChanged { service: name(service), what }
}

fn record_changed(service: &str) -> Change {
    changed(service, ServiceChange { record: true, ..Default::default() })
}

impl World {
    /// Registers a node with `tag:host`.
    pub fn tagged_node(&mut self, n: u8) -> NodeId {
        if self.state.pre_auth_key_by_prefix("host").is_none() {
            self.key("host", Owner::Tags(tags(&["tag:host"])), true, false);
        }
        self.register("host", registration(n))
    }

    /// Registers a healthy host of `svc:web`.
    pub fn service_host(&mut self, n: u8) -> NodeId {
        let node = self.tagged_node(n);
        self.ok(decide(node, HostDecision::Approve));
        self.ok(advertise(node, true));
        self.open(node, 1);
        node
    }

    fn with_web() -> Self {
        let mut world = Self::new();
        world.ok(put(WEB));
        world
    }

    fn addresses_of(&self, service: &str) -> Vec<String> {
        self.state.service(service).expect("a service").addresses().map(|address| address.to_string()).collect()
    }

    fn health(&self, node: NodeId) -> HostHealth {
        self.state.host_health(self.state.service(WEB).expect("a service"), node)
    }

    fn hosts(&self) -> Vec<NodeId> {
        self.state.service_hosts(WEB).collect()
    }

    #[track_caller]
    fn conflict(&mut self, command: Command) -> ServiceConflict {
        match self.refused(command) {
            Refused::Service(conflict) => conflict,
            other => panic!("expected a service conflict, got {other:?}"),
        }
    }

    fn auto_approval(&self, node: NodeId) -> AutoApprovals {
        AutoApprovals {
            approve: [(name(WEB), node)].into(),
            revoke: BTreeSet::new(),
            policy_version: self.state.policy_version(),
            service_versions: [(name(WEB), self.state.service(WEB).expect("a service").version)].into(),
            owners: [(node, self.get(node).owner.clone())].into(),
        }
    }

    fn auto_approve(&mut self, node: NodeId) {
        self.ok(edit(ServiceEdit::AutoApprove(self.auto_approval(node))));
    }

    fn report_hostinfo(&mut self, node: NodeId, json: &str) {
        let hostinfo = Some(Hostinfo { json: json.into(), ..self.get(node).hostinfo.clone() });
        let update = NodeUpdate { hostinfo, ..self.update(node) };
        assert_eq!(self.report(vec![ClientReport::Update(update)]), [Ok(())]);
    }

    fn published(&self) -> Vec<u64> {
        let challenges = self.state.service_acme_challenges(WEB, self.now);
        challenges.iter().map(|challenge| challenge.digest.as_str().parse().expect("a number")).collect()
    }
}

#[test]
fn shares_the_allocator_with_nodes() {
    let mut world = World::new();
    world.node(1);
    world.ok(put(WEB));
    assert_eq!(world.changes, [record_changed(WEB)]);
    assert_eq!(world.addresses_of(WEB), ["100.64.0.2", "fd7a:115c:a1e0::2"]);
    world.ok(put_with("svc:db", None, &["100.64.0.3"], ServiceSpec::default()));
    let id = world.node(2);
    assert_eq!(world.get(id).addresses().collect::<Vec<_>>(), [ip("100.64.0.4"), ip("fd7a:115c:a1e0::4")]);

    let take = Command::SetNodeAddresses { id, addresses: vec![ip("100.64.0.2")] };
    assert!(world.refused(take.clone()).to_string().contains("belongs to the service svc:web"));
    world.ok(put_with(WEB, None, &["100.64.9.9"], ServiceSpec::default()));
    assert_eq!(world.addresses_of(WEB), ["100.64.9.9", "fd7a:115c:a1e0::2"]);
    world.ok(take);
    world.ok(delete(WEB));
    assert_eq!(world.state.service_by_ip(ip("100.64.9.9")), None);
}

#[test]
fn rejects_unavailable_addresses() {
    let mut world = World::with_web();
    world.node(1);
    for (addresses, expected) in [
        (&["100.64.0.1"][..], "belongs to the service svc:web"),
        (&["100.64.0.2"], "belongs to node 1"),
        (&["100.100.100.100"], "special meaning"),
        (&["10.0.0.1"], "outside of the tailnet"),
        (&["100.64.1.1", "100.64.1.2"], "same address family"),
    ] {
        let error = world.refused(put_with("svc:db", None, addresses, ServiceSpec::default())).to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn repeated_put_changes_nothing() {
    let mut world = World::new();
    let spec = ServiceSpec {
        ports: ports(&["tcp:443", "tcp:80"]),
        tags: tags(&["tag:a", "tag:b"]).into_iter().rev().collect(),
        annotations: [("tailscale.com/owner-references".into(), "{\"a\": [1]}\n".into())].into(),
        ..ServiceSpec::default()
    };
    let created = world.ok(put_with(WEB, None, &[], spec.clone()));
    assert_eq!(State::load(world.rows.clone()).unwrap().service(WEB).unwrap().spec, spec);
    assert_eq!(world.ok(put_with(WEB, Some(WEB), &["100.64.0.1", "fd7a:115c:a1e0::1"], spec)), created);
    assert_eq!(world.changes, []);
}

#[test]
fn checks_preconditions() {
    let mut world = World::with_web();
    let version = world.state.service(WEB).unwrap().version;
    let put_if = |expect| {
        edit(ServiceEdit::Put { name: name(WEB), rename_to: None, addresses: Vec::new(), spec: Box::default(), expect })
    };
    assert_eq!(world.conflict(put_if(ServicePrecondition::Absent)), ServiceConflict::Exists(name(WEB)));
    assert_eq!(world.refused(put_if(ServicePrecondition::Version(0))), Refused::Stale);
    world.ok(put_if(ServicePrecondition::Version(version)));
    let expect = ServicePrecondition::Version(version);
    assert_eq!(world.refused(edit(ServiceEdit::Delete { name: name(WEB), expect })), Refused::Stale);
    world.ok(delete(WEB));
    let rebalance = edit(ServiceEdit::Rebalance { name: name(WEB) });
    for command in [delete(WEB), rename(WEB, "svc:db"), decide(NodeId(1), HostDecision::Approve), rebalance] {
        assert_eq!(world.conflict(command), ServiceConflict::NotFound(name(WEB)));
    }
}

#[test]
fn validates_names() {
    assert_eq!("web".parse::<ServiceName>(), Err(ServiceError::Prefix("web".into())));
    for text in ["svc:", "svc:Web", "svc:a.b", "svc:-a", "svc:a_b", &format!("svc:{}", "a".repeat(64))] {
        assert_eq!(text.parse::<ServiceName>(), Err(ServiceError::Name(text.into())));
    }
}

#[test]
fn enforces_limits() {
    let mut world = World::with_web();
    let (spec, text) = (ServiceSpec::default, |length| "x".repeat(length));
    let annotations = |count: usize, length| (0..count).map(|n| (n.to_string(), text(length))).collect();
    for (spec, expected) in [
        (on_ports(&["tcp:1"; 65]), ServiceError::TooManyPorts(65)),
        (ServiceSpec { tags: vec!["tag:abcd".parse().unwrap(); 257], ..spec() }, ServiceError::TagsTooLarge(2056)),
        (ServiceSpec { comment: text(501), ..spec() }, ServiceError::CommentTooLong(501)),
        (ServiceSpec { display_name: text(65), ..spec() }, ServiceError::DisplayNameTooLong(65)),
        (ServiceSpec { display_name: "\u{1b}".into(), ..spec() }, ServiceError::ControlCharacters("\u{1b}".into())),
        (ServiceSpec { annotations: annotations(65, 0), ..spec() }, ServiceError::TooManyAnnotations(65)),
        (ServiceSpec { annotations: annotations(1, 16_384), ..spec() }, ServiceError::AnnotationsTooLarge(16_385)),
    ] {
        assert_eq!(world.conflict(put_with(WEB, None, &[], spec)), expected.into());
    }
    world.in_bulk(|world| {
        let nodes: Vec<_> = (0..=u8::try_from(MAX_SERVICE_HOSTS).unwrap()).map(|n| world.tagged_node(n)).collect();
        let (&node, approved) = nodes.split_last().unwrap();
        approved.iter().for_each(|node| _ = world.ok(decide(*node, HostDecision::Approve)));
        assert_eq!(world.conflict(decide(node, HostDecision::Approve)), ServiceConflict::TooManyHosts(name(WEB)));
        world.ok(advertise(node, true));
        world.auto_approve(node);
        assert_eq!(world.hosts(), approved);

        let services =
            (0..=MAX_ADVERTISED_SERVICES).map(|n| (name(&format!("svc:s{n}")), Default::default())).collect();
        let too_many = ServiceEdit::Advertise { node, advertisement: Advertisement { hash: "h".into(), services } };
        assert_eq!(world.conflict(edit(too_many)), ServiceConflict::AdvertisementTooLarge(node));

        (1..MAX_SERVICES).for_each(|n| _ = world.ok(put(&format!("svc:s{n}"))));
        assert_eq!(world.conflict(put("svc:db")), ServiceConflict::TooMany);
        world.ok(rename("svc:s1", "svc:db"));
    });
}

#[test]
fn nodes_and_services_never_share_a_name() {
    let mut world = World::with_web();
    let id = world.node(1);
    let taken = ServiceConflict::NameOfNode { name: name("svc:host-1"), node: id };
    assert_eq!(world.conflict(put("svc:host-1")), taken);
    assert_eq!(world.conflict(rename(WEB, "svc:host-1")), taken);
    assert_eq!(world.conflict(put("svc:wpad")), ServiceConflict::NameReserved(name("svc:wpad")));
    let error = world.refused(Command::RenameNode { id, given_name: "web".into() }).to_string();
    assert!(error.contains("the service svc:web has the name"), "{error}");

    world.ok(put("svc:web-1"));
    let join_as_web = |world: &mut World, n| {
        let id = world.register("alice", Registration { hostinfo: hostinfo("web"), ..registration(n) });
        world.get(id).given_name.clone()
    };
    assert_eq!(join_as_web(&mut world, 2), "web-2");
    world.ok(delete("svc:web-1"));
    assert_eq!(join_as_web(&mut world, 3), "web-3", "the service's clients still use its name");
    world.edit(Command::RenameNode { id, given_name: "web-1".into() }).unwrap();
}

#[test]
fn records_and_services_never_share_a_name() {
    let mut world = World::with_web();
    let address = || RecordData::A("192.0.2.1".parse().unwrap());
    for record in ["web.tailnet.internal", "_acme-challenge.web.tailnet.internal"] {
        assert!(world.refused(add_record(record, address())).to_string().contains("the service svc:web"));
    }
    world.ok(add_record("db.tailnet.internal", address()));
    assert!(matches!(world.conflict(put("svc:db")), ServiceConflict::NameOfRecord { .. }));
    world.ok(add_record("web.example.net", address()));
    let error = world.refused(Command::EditDns { edit: DnsEdit::SetDomain("example.net".parse().unwrap()) });
    assert!(error.to_string().contains("svc:web would be named web.example.net"), "{error}");

    world.ok(add_record("www.tailnet.internal", RecordData::Cname("web.tailnet.internal".parse().unwrap())));
    world.ok(delete(WEB));
    assert_eq!(world.changes, [record_changed(WEB), Change::DnsChanged]);
}

#[test]
fn rename_keeps_addresses_and_manual_decisions() {
    let mut world = World::with_web();
    let (manual, automatic) = (world.service_host(1), world.tagged_node(2));
    world.ok(advertise(automatic, true));
    world.auto_approve(automatic);
    world.ok(put("svc:db"));
    assert_eq!(world.conflict(rename(WEB, "svc:db")), ServiceConflict::Exists(name("svc:db")));

    let (addresses, before) = (world.addresses_of(WEB), world.state.clone());
    world.ok(rename(WEB, "svc:shop"));
    assert_eq!(world.addresses_of("svc:shop"), addresses);
    assert_eq!(world.state.service_by_ip(ip(&addresses[0])).unwrap().name, name("svc:shop"));
    assert_eq!(world.state.service_hosts("svc:shop").collect::<Vec<_>>(), [manual]);
    assert_eq!((world.hosts(), world.state.undefined_services().collect()), (vec![], vec![&name(WEB)]));
    assert_eq!(before.differing_services(&world.state), [name("svc:shop"), name(WEB)].into());
}

#[test]
fn host_needs_every_condition() {
    let mut world = World::new();
    let (node, personal) = (world.tagged_node(1), world.node(2));
    world.ok(advertise(node, true));
    world.ok(put(WEB));
    assert_eq!(world.conflict(advertise(personal, true)), ServiceConflict::HostNotTagged(personal));
    assert_eq!(world.conflict(decide(personal, HostDecision::Approve)), ServiceConflict::HostNotTagged(personal));
    let waiting = ServiceHost { node, approval: None, health: HostHealth::NotApproved };
    assert_eq!(world.state.service_host_statuses(world.state.service(WEB).unwrap()), [waiting]);
    world.ok(decide(node, HostDecision::Approve));
    assert_eq!((world.health(node), world.state.service_host_for(WEB, personal)), (HostHealth::Offline, None));
    world.open(node, 1);

    let expiry = |expiry| Command::SetNodeExpiry { id: node, expiry };
    let approval = |approved| Command::SetNodeApproval { id: node, approved };
    let require = |list| put_with(WEB, None, &[], on_ports(list));
    for (fail, health, recover) in [
        (decide(node, HostDecision::Reject), HostHealth::NotApproved, decide(node, HostDecision::Approve)),
        (expiry(Expiry::Now), HostHealth::NoAccess, expiry(Expiry::Never)),
        (approval(false), HostHealth::NoAccess, approval(true)),
        (withdraw(node), HostHealth::NotAdvertised, advertise(node, true)),
        (advertise(node, false), HostHealth::Draining, advertise(node, true)),
        (require(&["tcp:80", "tcp:443"]), HostHealth::MissingPorts, require(&["do-not-validate"])),
    ] {
        world.ok(fail);
        assert_eq!((world.health(node), world.state.service_host_for(WEB, personal)), (health, None));
        assert_eq!(world.state.services_hosted_by(node).count(), usize::from(health.is_authorized()), "{health:?}");
        world.ok(recover);
        assert_eq!(world.state.service_host_for(WEB, personal), Some(node), "after {health:?}");
    }
}

#[test]
fn automatic_approval_checks_its_inputs() {
    let mut world = World::with_web();
    let id = world.tagged_node(1);
    world.auto_approve(id);
    assert_eq!(world.hosts(), [], "a node that does not advertise the service should not be approved");
    world.ok(advertise(id, false));
    for change in [
        Command::SetTags { id, tags: tags(&["tag:other"]), policy_version: 0 },
        Command::PutPolicy { text: "{}".into(), author: String::new(), expected_version: None, restores: None },
        put_with(WEB, None, &[], ServiceSpec::default()),
    ] {
        let approval = world.auto_approval(id);
        world.ok(change);
        assert_eq!(world.refused(edit(ServiceEdit::AutoApprove(approval))), Refused::Stale);
    }
    world.auto_approve(id);
    assert_eq!(world.hosts(), [id]);
    world.ok(withdraw(id));
    assert_eq!(world.state.host_approval(WEB, id), None);

    world.ok(advertise(id, true));
    world.ok(decide(id, HostDecision::Reject));
    world.auto_approve(id);
    assert_eq!(world.state.host_approval(WEB, id), Some(HostApproval::Rejected));
}

#[test]
fn removes_the_records_of_former_hosts() {
    let mut world = World::with_web();
    let (deleted, retagged) = (world.service_host(1), world.service_host(2));
    world.ok(Command::DeleteNode { id: deleted });
    assert_eq!((world.hosts(), world.state.advertisement(deleted)), (vec![retagged], None));
    world.key("other", Owner::Tags(tags(&["tag:other"])), true, false);
    assert_eq!(world.register("other", registration(2)), retagged);
    assert_eq!(world.hosts(), [], "an approval should not pass to another owner");

    world.ok(decide(retagged, HostDecision::Approve));
    let login = login(world.now, 2, "1");
    world.permit(retagged, &login, 1);
    world.ok(Command::StartLogin(login.clone()));
    world.ok(Command::ApproveLogin {
        auth_id: login.id,
        user: UserId(1),
        owner: Owner::User(UserId(1)),
        method: RegisterMethod::Cli,
        policy_version: 0,
        seed: 0,
        v4_pools: Vec::new(),
        provider_expiry: None,
    });
    assert_eq!(world.get(retagged).owner, Owner::User(UserId(1)));
    world.close(retagged, 1);
    for table in ["advertisements", "service_approvals", "service_routings", "online_since"] {
        assert!(keys_in(&world.state, table).is_empty(), "{table}");
    }
}

#[test]
fn drain_notifies_only_about_the_service() {
    let mut world = World::with_web();
    let (node, _) = (world.service_host(1), world.service_host(2));
    let before = world.state.clone();
    world.report_hostinfo(node, r#"{"Hostname":"host-1","ServicesHash":"false"}"#);
    assert_eq!(world.changes, [Change::ServicesHashChanged(node)]);
    world.open(node, 2);
    assert_eq!(world.changes, [Change::ServicesHashChanged(node)], "a new stream should prompt a request");
    world.ok(advertise(node, false));
    assert_eq!(world.changes, [changed(WEB, ServiceChange { routing: true, status: true, ..Default::default() })]);
    assert_eq!(world.get(node).version, before.node(node).unwrap().version);
    assert_eq!(before.differing_services(&world.state), [].into());
    assert_eq!(before.rerouted_services(&world.state), [name(WEB)].into());

    world.report_hostinfo(node, r#"{"Hostname":"host-1","OS":"linux","ServicesHash":"other"}"#);
    assert_eq!(world.change_of(node), Some(record()));
}

#[test]
fn hosts_publish_challenges_together() {
    let mut world = World::with_web();
    let (first, second, unapproved) = (world.service_host(1), world.service_host(2), world.tagged_node(3));
    world.ok(advertise(second, false));
    world.ok(challenge(second, 1));
    world.ok(challenge(first, 1));
    assert_eq!(world.published(), [1]);
    (2..12).for_each(|n| _ = world.ok(challenge(first, n)));
    assert_eq!(world.published(), [1, 4, 5, 6, 7, 8, 9, 10, 11], "a host should evict only its own responses");
    assert_eq!(world.state.acme_challenges(first), []);

    world.ok(advertise(unapproved, true));
    assert!(world.refused(challenge(unapproved, 0)).to_string().contains("not an approved host of svc:web"));
    world.ok(decide(first, HostDecision::Reject));
    assert_eq!(world.published(), [1]);
    world.wait(60);
    world.tick();
    assert!(keys_in(&world.state, "acme_challenges").is_empty());
}

#[test]
fn audits_changes_by_admins() {
    let mut world = World::new();
    let (first, second) = (world.tagged_node(1), world.tagged_node(2));
    for node in [first, second] {
        world.open(node, 1);
    }
    let rebalance = edit(ServiceEdit::Rebalance { name: name(WEB) });
    let described =
        ServiceSpec { comment: "Shop".into(), tags: tags(&["tag:a"]).into_iter().collect(), ..on_ports(&[]) };
    for command in [
        put(WEB),
        put(WEB),
        advertise(first, true),
        advertise(second, true),
        decide(first, HostDecision::Approve),
        decide(first, HostDecision::Approve),
        decide(second, HostDecision::Approve),
        rebalance.clone(),
        rebalance,
        decide(first, HostDecision::Reject),
        decide(first, HostDecision::Reset),
        put_with(WEB, None, &[], described.clone()),
        put_with(WEB, Some("svc:shop"), &[], described),
        delete("svc:shop"),
    ] {
        let proposal = Proposal { origin: Some(Origin::new("alice", "192.0.2.1")), ..world.proposal(command) };
        world.apply(&proposal).unwrap();
    }
    let mut entries: Vec<_> =
        world.state.audit().map(|e| format!("{} | {} | {}", e.action, e.subject, e.detail)).collect();
    entries.reverse();
    let expected = [
        "service.create | service svc:web | addresses 100.64.0.3, fd7a:115c:a1e0::3; ports tcp:80",
        "service.approve | service svc:web | node 1 (host-1)",
        "service.approve | service svc:web | node 2 (host-2)",
        "service.rebalance | service svc:web | ",
        "service.reject | service svc:web | node 1 (host-1)",
        "service.reset | service svc:web | node 1 (host-1)",
        "service.update | service svc:web | ports none; tags tag:a; comment",
        "service.rename | service svc:web | now svc:shop",
        "service.delete | service svc:shop | ",
    ];
    assert_eq!(entries, expected);
}

/// Runs every sequence of four steps, and then restores the node and the service.
#[test]
fn decisions_follow_both_parties_through_the_trash() {
    let restore = |target: &str| Command::Trash(quorumscale_state::trash::TrashEdit::Restore(vec![target.into()]));
    for decision in [HostDecision::Approve, HostDecision::Reject] {
        for order in 0..6u32.pow(4) {
            let mut world = World::with_web();
            let (id, mut service) = (world.tagged_node(1), WEB);
            world.ok(decide(id, decision));
            let mut expected = world.state.host_approval(WEB, id);
            let steps = [1, 6, 36, 216].map(|place| order / place % 6);
            for step in steps.into_iter().chain([2, 3]) {
                let command = match step {
                    0 => Command::DeleteNode { id },
                    1 => delete(service),
                    2 => restore("node:1"),
                    3 => restore(service),
                    4 if service == WEB => rename(WEB, "svc:old"),
                    _ => Command::SetNodeOwner { id, user: UserId(1) },
                };
                if world.run_as(Caller::default(), command).is_err() || step < 4 {
                    continue;
                }
                if step == 4 && service == WEB {
                    service = "svc:old";
                    world.ok(put(WEB));
                } else {
                    world.ok(Command::SetTags {
                        id,
                        tags: tags(&["tag:host"]),
                        policy_version: world.state.policy_version(),
                    });
                    expected = expected.filter(|approval| !approval.is_approved());
                }
            }
            assert_eq!(world.state.host_approval(service, id), expected, "{steps:?}");
            assert!(service == WEB || world.state.host_approval(WEB, id).is_none(), "{steps:?}");
        }
    }
}

/// Returns a world in which the policy has approved the maximum number of hosts, and two other nodes are ready.
fn with_full_service(format: u32) -> (World, Vec<NodeId>, [NodeId; 2]) {
    let (mut world, mut hosts) = (World::with_format(super::settings(), format), Vec::new());
    world.ok(put(WEB));
    world.in_bulk(|world| {
        for n in 0..u8::try_from(MAX_SERVICE_HOSTS).unwrap() + 2 {
            let node = world.tagged_node(n);
            world.ok(advertise(node, true));
            world.open(node, 1);
            world.auto_approve(node);
            hosts.push(node);
        }
    });
    let waiting = hosts.split_off(MAX_SERVICE_HOSTS).try_into().unwrap();
    (world, hosts, waiting)
}

fn restore_node(node: NodeId) -> Command {
    Command::Trash(quorumscale_state::trash::TrashEdit::Restore(vec![format!("node:{node}")]))
}

#[test]
fn approval_by_an_admin_replaces_the_least_available_automatic_host() {
    let (mut world, _, [manual, _]) = with_full_service(PREVIOUS_FORMAT);
    assert_eq!(world.conflict(decide(manual, HostDecision::Approve)), ServiceConflict::TooManyHosts(name(WEB)));

    let (mut world, hosts, [manual, other]) = with_full_service(COMMAND_FORMAT);
    world.close(hosts[7], 1);
    let entry = world.audited(decide(manual, HostDecision::Approve)).unwrap();
    assert!(entry.contains(&format!("instead of node {} ", hosts[7])), "{entry}");
    assert!(world.hosts().contains(&manual) && !world.hosts().contains(&hosts[7]));

    world.ok(Command::DeleteNode { id: manual });
    world.auto_approve(other);
    world.close(hosts[9], 1);
    world.edit(restore_node(manual)).unwrap();
    assert_eq!(world.state.host_approval(WEB, manual), Some(HostApproval::Manual));
    assert_eq!((world.state.host_approval(WEB, hosts[9]), world.hosts().len()), (None, MAX_SERVICE_HOSTS));
}

#[test]
fn restore_is_refused_rather_than_dropping_an_approval() {
    let (mut world, hosts, [other, _]) = with_full_service(COMMAND_FORMAT);
    world.in_bulk(|world| hosts.iter().for_each(|node| _ = world.ok(decide(*node, HostDecision::Approve))));
    world.ok(Command::DeleteNode { id: hosts[0] });
    world.ok(decide(other, HostDecision::Approve));
    let refusal = world.edit(restore_node(hosts[0])).unwrap_err().to_string();
    assert!(refusal.contains("svc:web already has the maximum"), "{refusal}");
    assert!(world.state.node(hosts[0]).is_none());
}

#[test]
fn hung_host_gives_way_but_a_draining_one_only_if_no_host_is_serving() {
    let (mut world, hosts, waiting) = with_full_service(COMMAND_FORMAT);
    let replaced =
        |world: &World| world.state.hosts_replaced_by(world.state.service(WEB).unwrap(), &waiting, &|_| true);
    world.ok(advertise(hosts[3], false));
    assert!(replaced(&world).is_empty());
    world.ok(Command::Probed(vec![Probe { session: session(hosts[5], 1), answered: false }]));
    assert_eq!(replaced(&world), [hosts[5]]);
    world.in_bulk(|world| hosts.iter().for_each(|node| _ = world.ok(advertise(*node, false))));
    assert_eq!(replaced(&world), [hosts[5], hosts[0]]);
}
