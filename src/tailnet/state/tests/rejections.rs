//! Rejecting nodes, routes and service hosts, and the index of unapproved requests.

use super::routes::nets;
use super::*;

const SUBNET: &str = "10.0.0.0/8";

fn decide(id: NodeId, routes: &[&str], approve: bool) -> Command {
    Command::DecideRoutes { id, routes: nets(routes).into_iter().collect(), approve }
}

/// Counts the pending and the rejected devices, subnets and exit nodes. A restarted replica must agree.
fn counts(world: &World) -> [[usize; 3]; 2] {
    let count = |state: &State| {
        [Unapproved::Pending, Unapproved::Rejected].map(|status| {
            let (devices, subnets) = (state.unapproved_devices(status), state.unapproved_subnets(status));
            [devices.len(), subnets.len(), state.unapproved_exit_nodes(status).len()]
        })
    };
    assert_eq!(count(&world.state), count(&State::load(world.rows.clone()).expect("the rows should load")));
    count(&world.state)
}

#[test]
fn only_an_admin_undoes_a_route_rejection() {
    let mut world = World::new();
    let (id, all) = (world.node(1), [SUBNET, "192.168.0.0/24", "0.0.0.0/0", "::/0"]);
    world.announce(id, &all);
    assert_eq!(counts(&world), [[0, 2, 1], [0, 0, 0]]);
    let reject = decide(id, &[SUBNET, "::/0"], false);
    assert_eq!(world.audited(reject.clone()).as_deref(), Some("node.routes.reject: 10.0.0.0/8, ::/0"));
    assert_eq!(world.change_of(id), Some(record()));
    assert_eq!(world.audited(reject), None);

    world.announce(id, &[]);
    assert_eq!(counts(&world), [[0; 3]; 2]);
    world.announce(id, &all);
    let routes = nets(&all).into_iter().collect();
    world.ok(Command::ApproveRoutes { id, owner: Owner::User(UserId(1)), routes, policy_version: 0 });
    assert_eq!(counts(&world), [[0, 0, 0], [0, 1, 1]]);

    world.ok(decide(id, &[SUBNET], true));
    assert_eq!(world.state.effective_routes(world.get(id)), nets(&all[..2]));
    world.approve(id, &["0.0.0.0/0"]);
    assert_eq!(counts(&world), [[0, 2, 0], [0, 0, 0]]);
    world.ok(Command::DeleteNode { id });
    assert_eq!(counts(&world), [[0; 3]; 2]);
}

#[test]
fn rejecting_an_approved_route_fails_over() {
    let mut world = World::new();
    let [first, second] = [1, 2].map(|n| world.router(n, &[SUBNET]));
    world.open(first, 1);
    world.open(second, 2);
    let refused = world.refused(decide(first, &[SUBNET, "10.1.0.0/16"], false));
    assert!(refused.to_string().contains("does not advertise 10.1.0.0/16"), "{refused}");
    world.ok(decide(first, &[SUBNET], false));
    assert_eq!(world.state.primary_routes(second), nets(&[SUBNET]));
}

#[test]
fn rejections_of_withdrawn_routes_are_bounded() {
    let mut world = World::new();
    let id = world.node(1);
    for (batch, expected) in [500, 1000, 500].into_iter().enumerate() {
        let routes: Vec<_> = (0..500).map(|n| format!("fd00:{batch}:{n}::/48")).collect();
        let routes: Vec<_> = routes.iter().map(String::as_str).collect();
        world.announce(id, &routes);
        world.ok(decide(id, &routes, false));
        assert_eq!((world.get(id).rejected_routes.len(), world.get(id).pending_routes().count()), (expected, 0));
    }
}

#[test]
fn only_an_admin_undoes_a_node_rejection() {
    let mut world = World::new();
    world.ok(Command::ReplicaUp(Replica { device_approval: true, ..replica(1, 1) }));
    let id = world.node(1);
    assert_eq!(counts(&world), [[1, 0, 0], [0, 0, 0]]);
    assert_eq!(world.audited(Command::RejectNode { id }).as_deref(), Some("node.reject: "));
    world.ok(access::key("preapproved", Owner::User(UserId(1)), true, None));
    world.register("preapproved", Registration { node_key: NodeKey([9; 32]), ..registration(1) });
    assert_eq!(counts(&world), [[0, 0, 0], [1, 0, 0]]);
    assert_eq!(world.state.node_access(world.get(id), world.now), NodeAccess::AwaitingApproval);

    world.ok(Command::SetNodeApproval { id, approved: true });
    assert!(!world.get(id).rejected);
    assert!(world.refused(Command::RejectNode { id }).to_string().contains("already approved"));
}

#[test]
fn host_count_matches_the_list() {
    let mut world = World::new();
    world.ok(services::put(services::WEB));
    world.service_host(1);
    let [pending, rejected, silent] = [2, 3, 4].map(|n| world.tagged_node(n));
    for (advertiser, decided) in [(pending, silent), (rejected, rejected)] {
        world.ok(services::advertise(advertiser, true));
        world.ok(services::decide(decided, HostDecision::Reject));
    }
    for (status, expected) in [(Unapproved::Pending, pending), (Unapproved::Rejected, rejected)] {
        let hosts: Vec<_> = world.state.unapproved_hosts(status).map(|(_, node)| node).collect();
        assert_eq!((hosts, world.state.unapproved_host_count(status)), (vec![expected], 1));
    }
}

#[test]
fn routes_that_overlap_a_rejection_are_not_approved_automatically() {
    let nets = |text: &str| text.split(' ').map(|net| net.parse().unwrap()).collect::<BTreeSet<ipnet::IpNet>>();
    let mut world = World::new();
    let routes = nets("10.1.0.0/24 10.1.0.0/25 10.1.0.128/25 10.1.0.0/16 10.2.0.0/24 0.0.0.0/0 ::/0");
    let (owner, mut router) = (Owner::User(UserId(1)), registration(1));
    router.hostinfo.routable_ips = routes.iter().copied().collect();
    world.key("router", owner.clone(), false, false);
    let id = world.register("router", router);
    world.ok(Command::DecideRoutes { id, routes: nets("10.1.0.0/24 ::/0"), approve: false });
    world.ok(Command::ApproveRoutes { id, owner, routes, policy_version: 0 });
    assert_eq!(world.get(id).approved_routes, nets("10.2.0.0/24"));
}

#[test]
fn approvals_of_withdrawn_routes_are_bounded() {
    let mut world = World::new();
    let id = world.node(1);
    for (batch, expected) in [6000, 12_000, 6000].into_iter().enumerate() {
        let routes: Vec<_> = (0..6000).map(|n| format!("fd00:{batch}:{n}::/48")).collect();
        let routes: Vec<_> = routes.iter().map(String::as_str).collect();
        world.announce(id, &routes);
        let routes = nets(&routes).into_iter().collect();
        world.ok(Command::ApproveRoutes { id, owner: Owner::User(UserId(1)), routes, policy_version: 0 });
        assert_eq!((world.get(id).approved_routes.len(), world.get(id).pending_routes().count()), (expected, 0));
    }
}

#[test]
fn overlap_with_rejections_matches_a_scan() {
    let mut world = World::new();
    let id = world.node(1);
    let mut node = Node::clone(world.get(id));
    let all = nets(&["0.0.0.0/0", "10.0.0.0/8", "10.0.0.0/16", "10.1.0.0/16", "10.1.2.3/32", "11.0.0.0/8", "fd00::/8"]);
    for chosen in 0..1 << all.len() {
        node.rejected_routes = (0..all.len()).filter(|bit| chosen >> bit & 1 == 1).map(|bit| all[bit]).collect();
        for route in &all[1..] {
            let mut subnets = node.rejected_routes.iter().filter(|it| it.prefix_len() > 0);
            assert_eq!(node.overlaps_rejected_route(route), subnets.any(|it| it.contains(route) || route.contains(it)));
        }
    }
}
