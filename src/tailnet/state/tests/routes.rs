//! Route approval and primary router election.

use super::*;
use ipnet::IpNet;

pub(super) fn nets(routes: &[&str]) -> Vec<IpNet> {
    routes.iter().map(|route| route.parse().expect("a route")).collect()
}

impl World {
    /// Registers node `n` with these routes advertised and approved.
    pub fn router(&mut self, n: u8, routes: &[&str]) -> NodeId {
        let id = self.node(n);
        self.announce(id, routes);
        self.approve(id, routes);
        id
    }

    pub fn announce(&mut self, id: NodeId, routes: &[&str]) {
        let hostinfo = Hostinfo { routable_ips: nets(routes), ..self.get(id).hostinfo.clone() };
        let update = NodeUpdate { hostinfo: Some(hostinfo), ..self.update(id) };
        self.report(vec![ClientReport::Update(update)]);
    }

    pub fn approve(&mut self, id: NodeId, routes: &[&str]) {
        self.ok(Command::SetApprovedRoutes { id, routes: nets(routes).into_iter().collect() });
    }

    fn primary(&self, id: NodeId) -> Vec<String> {
        self.state.primary_routes(id).iter().map(IpNet::to_string).collect()
    }
}

#[test]
fn route_must_be_advertised_and_approved() {
    let mut world = World::new();
    let id = world.node(1);
    world.open(id, 1);
    world.approve(id, &["10.1.0.0/16"]);
    assert_eq!(world.changes, [], "approving an unadvertised route should not notify peers");
    world.announce(id, &["10.1.0.0/16", "10.2.0.0/16"]);
    assert_eq!(world.change_of(id), Some(record()));
    assert_eq!(world.state.effective_routes(world.get(id)), nets(&["10.1.0.0/16"]));
    assert_eq!(world.primary(id), ["10.1.0.0/16"]);
    world.approve(id, &[]);
    assert_eq!(world.change_of(id), Some(record()));
    assert!(world.primary(id).is_empty());
}

#[test]
fn exit_routes_are_paired_and_unelected() {
    let mut world = World::new();
    let (a, b) = (world.router(1, &["0.0.0.0/0", "::/0"]), world.node(2));
    world.open(a, 1);
    world.announce(b, &["0.0.0.0/0", "::/0"]);
    world.approve(b, &["::/0"]);
    for id in [a, b] {
        assert_eq!(world.state.effective_routes(world.get(id)), nets(&["0.0.0.0/0", "::/0"]));
        assert!(world.primary(id).is_empty());
    }
}

#[test]
fn primary_fails_over_to_online_router() {
    let mut world = World::new();
    let lan = ["192.168.0.0/16"];
    let (a, b, c) = (world.router(1, &lan), world.router(2, &lan), world.router(3, &lan));
    assert!([a, b, c].iter().all(|id| world.primary(*id).is_empty()), "an offline router should not be elected");
    world.open(b, 1);
    assert_eq!(world.primary(b), lan);
    assert_eq!(world.change_of(b), Some(NodeChange { online: true, record: true, ..Default::default() }));
    world.open(a, 1);
    world.open(c, 1);
    assert_eq!(world.primary(b), lan, "the primary should keep the route");
    world.close(b, 1);
    assert_eq!((world.primary(a), world.primary(b)), (vec![lan[0].to_owned()], vec![]));
    for id in [a, b] {
        assert!(world.change_of(id).expect("both routers should be reported as changed").record);
    }
    assert_eq!(world.change_of(c), None);
    world.open(b, 2);
    assert_eq!(world.primary(a), lan, "a reconnected router should not reclaim the route");
    world.ok(Command::SetNodeExpiry { id: a, expiry: Expiry::Now });
    assert_eq!(world.primary(b), lan, "an expired router should lose the route");
}

#[test]
fn offline_primary_stays_without_standby() {
    let mut world = World::new();
    let lan = ["192.168.0.0/16"];
    let (a, b) = (world.router(1, &lan), world.router(2, &lan));
    world.open(b, 1);
    world.close(b, 1);
    assert_eq!(world.primary(b), lan);
    world.approve(b, &[]);
    assert!(world.primary(a).is_empty() && world.primary(b).is_empty());
    world.approve(b, &lan);
    world.open(b, 2);
    world.open(a, 1);
    world.ok(Command::DeleteNode { id: b });
    assert_eq!(world.primary(a), lan);
}

#[test]
fn route_host_bits_are_cleared() {
    let mut world = World::new();
    let id = world.node(1);
    world.announce(id, &["10.1.2.3/8"]);
    world.approve(id, &["10.9.9.9/8"]);
    assert_eq!(world.state.effective_routes(world.get(id)), nets(&["10.0.0.0/8"]));
    assert!(world.state.nodes().all(|node| node.approved_routes.iter().all(|route| *route == route.trunc())));
}

#[test]
fn unreachable_replica_triggers_failover() {
    let mut world = World::new();
    let route: IpNet = "10.1.0.0/16".parse().expect("a prefix");
    world.ok(Command::ReplicaUp(replica(1, 1)));
    world.ok(Command::ReplicaUp(replica(2, 2)));
    let nodes = [1, 2].map(|n| {
        let registration =
            Registration { hostinfo: Hostinfo { routable_ips: vec![route], ..hostinfo("r") }, ..registration(n) };
        world.node(9);
        let id = world.register("alice", registration);
        world.ok(Command::SetApprovedRoutes { id, routes: BTreeSet::from([route]) });
        id
    });
    let [first, second] = nodes;
    world.open(first, 1);
    let update = world.update(second);
    let session = SessionId { replica: ReplicaId(2), incarnation: 2, ..session(second, 1) };
    world.report(vec![ClientReport::Open { session, update }]);
    assert_eq!(world.state.primary_routes(first), [route]);
    let away = |replica, incarnation| Command::SetStanding {
        replica: ReplicaId(replica),
        incarnation,
        standing: Standing::Away,
    };
    world.ok(away(1, 77));
    assert_eq!(world.state.primary_routes(first), [route], "the standing of another run should be ignored");
    world.ok(away(1, 1));
    assert_eq!(world.state.primary_routes(second), [route]);
    assert!(world.changes.contains(&Change::ReplicasChanged(ReplicaId(1))));
    assert!(world.state.is_online(first));
    world.ok(away(2, 2));
    assert_eq!(world.state.primary_routes(second), [route], "the primary should not change without a healthier router");
    world.ok(Command::ReplicaUp(replica(1, 1)));
    assert_eq!(world.state.replica(ReplicaId(1)).expect("the replica").standing, Standing::Serving);
}

#[test]
fn failed_probe_fails_over_without_failback() {
    let mut world = World::new();
    let lan = ["192.168.0.0/16"];
    let (a, b) = (world.router(1, &lan), world.router(2, &lan));
    assert_eq!(world.state.redundant_routers(), BTreeSet::from([a, b]));
    let probed = |id, answered| Command::Probed(vec![Probe { session: session(id, 1), answered }]);
    world.open(a, 1);
    world.ok(probed(a, false));
    assert_eq!(world.primary(a), lan, "the only online router should keep the route");
    world.ok(probed(a, true));
    world.open(b, 1);
    world.ok(probed(a, false));
    assert_eq!((world.primary(a), world.primary(b)), (vec![], vec![lan[0].to_owned()]));
    assert!(world.state.is_online(a));
    world.ok(probed(b, false));
    assert_eq!(world.primary(b), lan, "the primary should not change without a healthier router");
    world.ok(probed(a, true));
    assert_eq!(world.primary(a), lan);
    world.ok(probed(b, true));
    assert_eq!(world.primary(a), lan, "a recovered router should not reclaim the route");
}

#[test]
fn failed_probe_applies_to_one_session() {
    let mut world = World::new();
    let lan = ["192.168.0.0/16"];
    let (a, b) = (world.router(1, &lan), world.router(2, &lan));
    world.open(a, 1);
    world.open(b, 1);
    let silent = |id, number| Command::Probed(vec![Probe { session: session(id, number), answered: false }]);
    world.ok(silent(a, 1));
    world.open(a, 2);
    world.close(a, 1);
    world.ok(silent(b, 1));
    assert_eq!(world.primary(a), lan, "a router with a new session should be eligible again");
    world.ok(silent(a, 1));
    assert_eq!(world.primary(a), lan, "a failed probe of a closed session should be ignored");
}

#[test]
fn redundancy_requires_shared_route() {
    let mut world = World::new();
    let a = world.router(1, &["10.1.0.0/16", "10.3.0.0/16"]);
    world.router(2, &["10.2.0.0/16"]);
    assert_eq!(world.state.redundant_routers(), BTreeSet::new());
    let others = [world.router(3, &["10.3.0.0/16"]), world.router(4, &["10.3.0.0/16"])];
    assert_eq!(world.state.redundant_routers(), BTreeSet::from([a, others[0], others[1]]));
}
