//! Funnel's switch, and the lifecycle and health of ingress nodes.

use super::*;
use quorumscale_state::testing::{ingress_report, join_ingress};

const REPLICA: ReplicaId = ReplicaId(2);

fn edit(edit: FunnelEdit) -> Command {
    Command::EditFunnel { edit }
}

fn enable() -> Command {
    edit(FunnelEdit::Enable { by: "alice".into() })
}

fn report(report: IngressReport) -> Command {
    edit(FunnelEdit::Report { replica: REPLICA, report })
}

fn join(world: &mut World, key: u8) -> NodeId {
    let [login, join] = join_ingress(REPLICA.0, key);
    world.ok(login);
    assert_eq!(world.audited(join).unwrap(), "funnel.join: as the ingress of replica 2");
    world.state.ingress_node(REPLICA).unwrap().id
}

/// Returns a tailnet with key expiry and device approval, and its ingress node.
fn with_ingress() -> (World, NodeId) {
    let mut world = World::with(Settings { node_expiry: Duration::from_secs(60), ..settings() });
    world.ok(Command::ReplicaUp(Replica { device_approval: true, ..replica(2, 7) }));
    world.ok(enable());
    let id = join(&mut world, 100);
    (world, id)
}

#[test]
fn switch_is_idempotent_and_audited() {
    let mut world = World::new();
    assert_eq!(world.audited(edit(FunnelEdit::Disable)), None);
    assert_eq!(world.audited(enable()).unwrap(), "funnel.enable: ");
    assert_eq!(world.changes, [Change::FunnelChanged]);
    assert_eq!(world.audited(edit(FunnelEdit::Enable { by: "bob".into() })), None);
    assert_eq!(world.state.funnel().unwrap().by, "alice");
    assert_eq!(world.audited(edit(FunnelEdit::Disable)).unwrap(), "funnel.disable: ");

    let mut world = World::with(Settings { base_domain: String::new(), ..settings() });
    assert!(world.refused(enable()).to_string().contains("dns.base_domain"));
}

#[test]
fn ingress_needs_no_approval_and_survives_disable() {
    let (mut world, id) = with_ingress();
    let node = world.get(id).clone();
    assert!(node.ingress && !node.awaits_approval && node.expiry.is_none() && !node.can_host_services());
    world.ok(edit(FunnelEdit::Disable));
    let [login, join] = join_ingress(2, 101);
    world.ok(login);
    assert!(world.refused(join).to_string().contains("Funnel is disabled"));
    world.ok(enable());
    assert_eq!(**world.state.ingress_node(REPLICA).unwrap(), node);
}

#[test]
fn tag_and_name_do_not_make_an_ingress() {
    let (mut world, ingress) = with_ingress();
    world.key("same", world.get(ingress).owner.clone(), true, false);
    let id = world.register("same", Registration { hostinfo: world.get(ingress).hostinfo.clone(), ..registration(1) });
    assert!(!world.get(id).ingress && world.state.ingress_replica(id).is_none());
}

#[test]
fn ingress_cannot_be_repurposed() {
    let (mut world, id) = with_ingress();
    world.key("web", Owner::Tags(tags(&["tag:web"])), true, false);
    for command in [
        Command::SetTags { id, tags: tags(&["tag:web"]), policy_version: 0 },
        Command::SetNodeOwner { id, user: UserId(1) },
        Command::SetNodeExpiry { id, expiry: Expiry::Now },
        Command::EnableNodeExpiry { id },
        Command::SetNodeApproval { id, approved: false },
        Command::SetApprovedRoutes { id, routes: ["0.0.0.0/0".parse().unwrap()].into() },
        Command::Logout { node_key: NodeKey([100; 32]), machine_key: MachineKey([100; 32]) },
        with_key("web", Registration { node_key: NodeKey([9; 32]), ..registration(100) }),
    ] {
        let refused = world.refused(command).to_string();
        assert!(refused.starts_with("funnel-ingress-2 is the Funnel ingress of replica 2"), "{refused}");
    }
}

#[test]
fn ingress_is_replaced_and_removed_with_its_replica() {
    let (mut world, first) = with_ingress();
    let id = join(&mut world, 101);
    assert_eq!((world.state.node(first), &*world.get(id).given_name), (None, "funnel-ingress-2"));
    world.ok(Command::DeleteNode { id });
    assert_eq!(world.state.ingress_count(), 0);

    join(&mut world, 102);
    world.ok(report(ingress_report(2, 7)));
    world.ok(Command::ReplicaRemoved(REPLICA));
    world.ok(report(ingress_report(2, 7)));
    assert_eq!((world.state.node_count(), world.state.ingress_report(REPLICA)), (0, None));
    let [login, join] = join_ingress(2, 103);
    world.ok(login);
    assert_eq!(world.refused(join), Refused::ReplicaGone);
}

#[test]
fn only_healthy_ingresses_have_addresses() {
    use IngressHealth::*;
    let (mut world, id) = with_ingress();
    let ready = ingress_report(2, 7);
    let standing = |standing| Command::SetStanding { replica: REPLICA, incarnation: 7, standing };
    let session = SessionId { node: id, replica: REPLICA, incarnation: 7, number: 1 };
    for (command, expected) in [
        (report(ingress_report(2, 6)), Starting),
        (report(ready.clone()), Offline),
        (Command::Report(vec![ClientReport::Open { session, update: world.update(id) }]), Healthy),
        (standing(Standing::Away), ReplicaDown),
        (standing(Standing::Leaving), ReplicaDown),
        (standing(Standing::Serving), Healthy),
        (report(IngressReport { problem: Some("no port".into()), ..ready.clone() }), Problem("no port".into())),
        (report(IngressReport { addresses: Vec::new(), ..ready.clone() }), NoAddress),
        (edit(FunnelEdit::Disable), Disabled),
        (report(ready.clone()), Disabled),
        (enable(), Starting),
        (report(ready.clone()), Healthy),
        (Command::ReplicaUp(replica(2, 8)), Starting),
    ] {
        world.ok(command);
        assert_eq!(world.state.ingress_health(REPLICA), expected);
        assert_eq!(world.state.funnel_addresses(), if expected == Healthy { &ready.addresses[..] } else { &[] });
    }
}
