//! Map sessions and client updates.

use super::*;

fn endpoint(text: &str) -> Endpoint {
    Endpoint { addr: text.parse().expect("an address"), kind: 2 }
}

#[test]
fn node_is_online_with_any_session() {
    let mut world = World::new();
    let id = world.node(1);
    world.open(id, 1);
    assert_eq!(world.changes, [Change::NodeChanged { node: id, what: online() }]);
    let elsewhere = SessionId { replica: ReplicaId(2), ..session(id, 1) };
    let update = world.update(id);
    world.report(vec![ClientReport::Open { session: elsewhere, update }]);
    assert_eq!(world.changes, []);
    world.wait(10);
    world.close(id, 1);
    assert_eq!(world.changes, [Change::SessionClosed(session(id, 1))]);
    assert!(world.state.is_online(id));
    world.report(vec![ClientReport::Close { session: elsewhere }]);
    assert_eq!(world.change_of(id), Some(online()));
    assert!(!world.state.is_online(id));
    assert_eq!(world.get(id).last_seen, Some(world.now));
}

#[test]
fn late_close_keeps_newer_session() {
    let mut world = World::new();
    let id = world.node(1);
    world.open(id, 1);
    world.close(id, 1);
    world.open(id, 2);
    world.close(id, 1);
    assert!(world.state.is_online(id));
    assert_eq!(world.changes, []);
}

#[test]
fn reconnect_within_batch_stays_online() {
    let mut world = World::new();
    let id = world.node(1);
    world.open(id, 1);
    let update = world.update(id);
    world.report(vec![
        ClientReport::Close { session: session(id, 1) },
        ClientReport::Open { session: session(id, 2), update },
    ]);
    assert_eq!(world.changes, [Change::SessionClosed(session(id, 1))]);
}

#[test]
fn reports_succeed_or_fail_independently() {
    let mut world = World::new();
    let (a, b) = (world.node(1), world.node(2));
    let stale = NodeUpdate { node_key: NodeKey([9; 32]), ..world.update(a) };
    let unknown = NodeUpdate { node: NodeId(9), ..world.update(a) };
    let good = NodeUpdate { disco_key: disco(1), ..world.update(b) };
    let outcomes = world.report(vec![
        ClientReport::Open { session: session(a, 1), update: stale },
        ClientReport::Update(unknown),
        ClientReport::Update(good),
        ClientReport::Close { session: session(NodeId(77), 1) },
    ]);
    assert_eq!(outcomes, [Err(Refused::NodeKeyUnknown), Err(Refused::NodeNotFound), Ok(()), Ok(())]);
    assert!(!world.state.is_online(a));
    assert_eq!(
        world.changes,
        [Change::NodeChanged { node: b, what: NodeChange { disco_key: true, ..Default::default() } }]
    );
}

#[test]
fn updates_produce_minimal_changes() {
    let mut world = World::new();
    let id = world.node(1);
    let base = world.update(id);
    let report = |world: &mut World, update: NodeUpdate| {
        world.report(vec![ClientReport::Update(update)]);
        world.change_of(id)
    };
    let some = |what: NodeChange| Some(what);
    let endpoints = NodeUpdate { endpoints: Some(vec![endpoint("192.0.2.1:1")]), ..base.clone() };
    assert_eq!(report(&mut world, endpoints.clone()), some(NodeChange { endpoints: true, ..Default::default() }));
    let version = world.get(id).version;
    assert_eq!(report(&mut world, endpoints), None);
    assert_eq!(world.get(id).version, version);

    let with_net_info = |derp, latency: &str| NodeUpdate {
        hostinfo: Some(Hostinfo {
            net_info: Some(format!("{{\"DERPLatency\":{{\"1-v4\":{latency}}}}}")),
            preferred_derp: Some(derp),
            ..hostinfo("host-1")
        }),
        ..base.clone()
    };
    assert_eq!(report(&mut world, with_net_info(7, "0.1")), some(NodeChange { home_derp: true, ..Default::default() }));
    assert_eq!(report(&mut world, with_net_info(7, "0.2")), None);
    assert_eq!(report(&mut world, NodeUpdate { cap_ver: CapVer(200), ..base.clone() }), some(record()));
    let services = Hostinfo { json: "{\"Services\":[]}".into(), ..hostinfo("host-1") };
    assert_eq!(report(&mut world, NodeUpdate { hostinfo: Some(services), ..base.clone() }), some(record()));
    assert!(world.get(id).hostinfo.net_info.is_some(), "omitted network info should keep its stored value");
    assert_eq!(world.get(id).hostinfo.preferred_derp, Some(7));
    assert_eq!(world.get(id).version, world.state.index());
}

#[test]
fn empty_values_keep_stored_ones() {
    let mut world = World::new();
    let id = world.node(1);
    let full = NodeUpdate { disco_key: disco(1), endpoints: Some(vec![endpoint("192.0.2.1:1")]), ..world.update(id) };
    world.report(vec![ClientReport::Update(full)]);
    let empty = NodeUpdate { disco_key: disco(0), endpoints: Some(Vec::new()), ..world.update(id) };
    world.report(vec![ClientReport::Update(empty)]);
    assert_eq!(world.changes, []);
    assert_eq!((world.get(id).disco_key, world.get(id).endpoints.len()), (disco(1), 1));
}

#[test]
fn closing_run_closes_only_its_sessions() {
    let mut world = World::new();
    let (a, b) = (world.node(1), world.node(2));
    world.ok(Command::ReplicaUp(replica(1, 1)));
    assert_eq!(world.changes, [Change::ReplicasChanged(ReplicaId(1))]);
    assert_eq!(world.state.replica(ReplicaId(1)).expect("the replica").since, world.now);
    world.open(a, 1);
    world.ok(Command::ReplicaUp(replica(1, 2)));
    assert!(world.state.is_online(a), "the node should stay online during the grace period");
    let of_second_run = SessionId { incarnation: 2, ..session(b, 1) };
    let update = world.update(b);
    world.report(vec![ClientReport::Open { session: of_second_run, update }]);
    let update = world.update(a);
    let late = world.report(vec![ClientReport::Open { session: session(a, 9), update }]);
    assert_eq!(late, [Err(Refused::ReplicaGone)]);

    world.ok(Command::CloseSessionsOf { replica: ReplicaId(1), incarnation: 1 });
    assert_eq!((world.state.is_online(a), world.state.is_online(b)), (false, true));
    world.ok(Command::CloseSessionsOf { replica: ReplicaId(2), incarnation: 2 });
    assert!(world.state.is_online(b));
    world.ok(Command::CloseSessionsOf { replica: ReplicaId(1), incarnation: 2 });
    assert!(!world.state.is_online(b));
}

#[test]
fn replica_removal_closes_sessions() {
    let mut world = World::new();
    let id = world.node(1);
    world.ok(Command::ReplicaUp(replica(1, 1)));
    world.open(id, 1);
    world.ok(Command::ReplicaRemoved(ReplicaId(1)));
    assert!(!world.state.is_online(id));
    assert!(world.state.replica(ReplicaId(1)).is_none());
}
