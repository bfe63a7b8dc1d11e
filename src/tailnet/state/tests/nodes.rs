//! Changes to existing nodes.

use super::*;

fn expire(id: NodeId, expiry: Expiry) -> Command {
    Command::SetNodeExpiry { id, expiry }
}

fn rename(id: NodeId, name: &str) -> Command {
    Command::RenameNode { id, given_name: name.into() }
}

fn logout(n: u8) -> Command {
    Command::Logout { node_key: NodeKey([n; 32]), machine_key: MachineKey([n; 32]) }
}

#[test]
fn key_expiry_notifies_once() {
    let mut world = World::new();
    let id = world.node(1);
    world.ok(expire(id, Expiry::At(world.now + Duration::from_secs(60))));
    assert_eq!(world.change_of(id), Some(key_change()));
    assert_eq!(world.state.next_due(), Some(world.now + Duration::from_secs(60)));
    world.wait(59);
    world.tick();
    assert_eq!(world.changes, []);
    world.wait(1);
    world.tick();
    assert_eq!(world.change_of(id), Some(key_change()));
    assert!(world.get(id).expired);
    world.wait(1);
    world.tick();
    assert_eq!(world.changes, []);
}

#[test]
fn admin_can_set_or_disable_expiry() {
    let mut world = World::new();
    let id = world.node(1);
    world.ok(expire(id, Expiry::Now));
    assert_eq!((world.get(id).expiry, world.get(id).expired), (Some(world.now), true));
    let later = world.now + Duration::from_secs(60);
    world.ok(expire(id, Expiry::At(later)));
    assert_eq!((world.get(id).expiry, world.get(id).expired), (Some(later), false));
    world.ok(expire(id, Expiry::Never));
    assert_eq!((world.get(id).expiry, world.get(id).expired), (None, false));
    world.ok(expire(id, Expiry::At(Time(5))));
    assert_eq!((world.get(id).expiry, world.get(id).expired), (Some(world.now), true));
    assert_eq!(world.refused(expire(NodeId(9), Expiry::Now)), Refused::NodeNotFound);
}

#[test]
fn client_cannot_extend_expiry() {
    let mut world = World::new();
    let id = world.node(1);
    let shorten = |now: Time, seconds| Command::ShortenExpiry {
        node_key: NodeKey([1; 32]),
        machine_key: MachineKey([1; 32]),
        expiry: now + Duration::from_secs(seconds),
    };
    let now = world.now;
    world.ok(shorten(now, 100));
    world.ok(shorten(now, 50));
    assert_eq!(world.refused(shorten(now, 51)), Refused::ExtendingKey);
    assert_eq!(world.get(id).expiry, Some(now + Duration::from_secs(50)));
    world.wait(50);
    world.tick();
    assert_eq!(world.refused(shorten(now, 50)), Refused::ExtendingKey);
}

#[test]
fn logout_expires_key_and_keeps_node() {
    let mut world = World::new();
    let id = world.node(1);
    let stolen = Command::Logout { node_key: NodeKey([1; 32]), machine_key: MachineKey([2; 32]) };
    assert_eq!(world.refused(stolen), Refused::MachineMismatch);
    assert_eq!(world.refused(logout(9)), Refused::NodeKeyUnknown);
    assert_eq!(world.ok(logout(1)), Done::Node(id));
    assert_eq!((world.get(id).expiry, world.get(id).expired), (Some(world.now), true));
    let expiry = world.get(id).expiry;
    world.wait(5);
    assert_eq!(world.ok(logout(1)), Done::Node(id));
    assert_eq!(world.get(id).expiry, expiry);
    assert_eq!(world.node(1), id, "the node should be able to log in again");
    assert!(!world.get(id).expired);
}

#[test]
fn logout_deletes_ephemeral_node() {
    let mut world = World::new();
    world.key("ci", Owner::User(UserId(1)), true, true);
    let id = world.register("ci", registration(1));
    world.open(id, 1);
    assert_eq!(world.ok(logout(1)), Done::NodeGone);
    assert_eq!(world.changes, [Change::NodeRemoved(id), Change::SessionClosed(session(id, 1))]);
    assert!(world.state.node(id).is_none());
}

/// Advances the time while applying the leader's periodic ticks.
fn wait_with_a_leader(world: &mut World, seconds: u64) {
    let interval = LEADER_TICK_INTERVAL.as_secs();
    for passed in (0..seconds).step_by(usize::try_from(interval).expect("seconds")) {
        world.wait(interval.min(seconds - passed));
        world.tick();
    }
}

#[test]
fn idle_ephemeral_node_is_deleted() {
    let mut world = World::new();
    world.key("ci", Owner::User(UserId(1)), true, true);
    let id = world.register("ci", registration(1));
    world.open(id, 1);
    world.wait(9999);
    world.tick();
    assert!(world.state.node(id).is_some(), "an online node should not be deleted");
    world.close(id, 1);
    wait_with_a_leader(&mut world, 60);
    world.open(id, 2);
    wait_with_a_leader(&mut world, 60);
    assert!(world.state.node(id).is_some(), "a node that reconnected in time should not be deleted");
    world.close(id, 2);
    wait_with_a_leader(&mut world, 119);
    assert!(world.state.node(id).is_some());
    assert_eq!(world.state.next_due(), Some(world.now + Duration::from_secs(1)));
    wait_with_a_leader(&mut world, 1);
    assert!(world.state.node(id).is_none());
}

/// Regression test for Headscale issue 3423, in which ephemeral nodes are removed before their first poll.
#[test]
fn ephemeral_ttl_starts_after_first_poll() {
    let mut world = World::new();
    world.key("ci", Owner::User(UserId(1)), true, true);
    let id = world.register("ci", registration(1));
    wait_with_a_leader(&mut world, 1800);
    assert!(world.state.node(id).is_some(), "a node should not be deleted before its first poll");
    world.open(id, 1);
    world.close(id, 1);
    wait_with_a_leader(&mut world, 115);
    // A restarted container registers again before it polls.
    world.register("ci", registration(1));
    wait_with_a_leader(&mut world, 300);
    assert!(world.state.node(id).is_some(), "registering again should restart the wait for the first poll");
    world.open(id, 2);
    world.close(id, 2);
    wait_with_a_leader(&mut world, 120);
    assert!(world.state.node(id).is_none());
}

/// `tailscaled --state=mem:` is a new machine on every start, so its nodes must not accumulate.
#[test]
fn client_can_request_ephemeral_node() {
    let mut world = World::new();
    world.key("lasting", Owner::User(UserId(1)), true, false);
    let by_key = Registration { ephemeral: true, ..registration(1) };

    let by_login = PendingLogin { ephemeral: true, ..login(world.now, 2, "a") };
    let (auth_id, user) = (by_login.id.clone(), UserId(1));

    world.ok(Command::StartLogin(by_login));
    let approval = Command::ApproveLogin {
        auth_id,
        user,
        owner: Owner::User(user),
        method: RegisterMethod::Cli,
        policy_version: world.state.policy_version(),
        seed: 1,
        v4_pools: Vec::new(),
        provider_expiry: None,
    };
    let Done::Node(of_login) = world.ok(approval) else { panic!("expected a node") };
    for id in [world.register("lasting", by_key), of_login] {
        world.open(id, id.0);
        world.close(id, id.0);
    }
    let permanent = world.register("lasting", registration(3));
    world.open(permanent, 9);
    wait_with_a_leader(&mut world, 120);
    assert_eq!(world.state.nodes().map(|node| node.id).collect::<Vec<_>>(), [permanent]);
}

#[test]
fn ephemeral_node_expires_without_poll() {
    let mut world = World::new();
    world.key("ci", Owner::User(UserId(1)), true, true);
    let id = world.register("ci", registration(1));
    world.in_bulk(|world| wait_with_a_leader(world, 24 * 3600 + 119));
    assert!(world.state.node(id).is_some());
    wait_with_a_leader(&mut world, 1);
    assert!(world.state.node(id).is_none());
}

#[test]
fn ephemeral_ttl_pauses_without_leader() {
    let mut world = World::new();
    world.key("ci", Owner::User(UserId(1)), true, true);
    let id = world.register("ci", registration(1));
    world.open(id, 1);
    world.close(id, 1);
    wait_with_a_leader(&mut world, 60);
    world.wait(3600);
    world.tick();
    assert!(world.state.node(id).is_some(), "time without a leader should not count");
    wait_with_a_leader(&mut world, 54);
    assert!(world.state.node(id).is_some(), "at most 119 s with a leader have passed");
    wait_with_a_leader(&mut world, 6);
    assert!(world.state.node(id).is_none());
}

/// Returns a world with a connected ephemeral node and a connected permanent node.
fn job_and_server() -> (World, NodeId, NodeId) {
    let mut world = World::new();
    world.ok(Command::ReplicaUp(replica(1, 1)));
    world.key("ci", Owner::User(UserId(1)), true, true);
    let (job, server) = (world.register("ci", registration(1)), world.node(2));
    world.open(job, 1);
    world.open(server, 2);
    (world, job, server)
}

/// Checks that an offline node outlasts its timeout, and that the timeout applies again after it has returned.
#[track_caller]
fn assert_kept_until_it_returns(world: &mut World, job: NodeId, server: NodeId) {
    wait_with_a_leader(world, 200);
    world.open(server, 3);
    wait_with_a_leader(world, 900);
    assert!(world.state.node(job).is_some(), "a node that could not reach the cluster should not be deleted");
    world.open(job, 4);
    world.close(job, 4);
    wait_with_a_leader(world, 120);
    assert!(world.state.node(job).is_none());
}

#[test]
fn ephemeral_node_survives_a_restore_that_other_clients_find_first() {
    for was_online in [true, false] {
        let (mut world, job, server) = job_and_server();
        if !was_online {
            world.close(job, 1);
        }
        let saved = world.now;
        world.wait(3600);
        let begin =
            quorumscale_state::restoration::RestorationEdit::Begin { replica: ReplicaId(1), source: "a".into() };
        world.edit(Command::Restoration(begin)).unwrap();
        world.wait(15);
        world.ok(Command::CloseSessionsOf { replica: ReplicaId(1), incarnation: 1 });
        assert_eq!(world.get(job).last_seen, Some(saved));
        let is_awaited = |days: u64| {
            absence::is_awaited(&world.state, None, world.get(job), world.now + Duration::from_secs(days * 24 * 3600))
        };
        assert_eq!([is_awaited(0), is_awaited(1)], [true, false]);
        world.open(server, 3);
        assert_kept_until_it_returns(&mut world, job, server);
    }
}

#[test]
fn recovered_cluster_waits_for_clients_from_its_confirmation() {
    use quorumscale_state::restoration::{CopyStatus, RestorationEdit};
    let (mut world, job, server) = job_and_server();
    let (lost, source) = (world.now, world.state.clone());
    world.become_copy(&source, CopyStatus::Unconfirmed);
    world.wait(3 * 24 * 3600);
    world.edit(Command::Restoration(RestorationEdit::Confirm)).unwrap();
    world.wait(15);
    world.ok(Command::CloseSessionsOf { replica: ReplicaId(1), incarnation: 1 });
    assert_eq!(world.get(job).last_seen, Some(lost));
    let takeover = quorumscale_state::generation::takeover(&world.state);
    assert!(absence::is_awaited(&world.state, takeover, world.get(server), world.now));
    world.open(server, 3);
    assert_kept_until_it_returns(&mut world, job, server);
}

#[test]
fn ephemeral_node_survives_the_loss_of_its_replica() {
    let (mut world, job, server) = job_and_server();
    world.ok(Command::ReplicaRemoved(ReplicaId(1)));
    world.open(server, 3);
    assert_kept_until_it_returns(&mut world, job, server);
}

#[test]
fn ephemeral_node_survives_when_all_clients_disconnect() {
    let (mut world, job, server) = job_and_server();
    world.close(server, 2);
    wait_with_a_leader(&mut world, 50);
    world.close(job, 1);
    assert_kept_until_it_returns(&mut world, job, server);
}

#[test]
fn ephemeral_node_that_leaves_last_is_deleted_on_time() {
    let (mut world, job, server) = job_and_server();
    world.close(server, 2);
    world.wait(3600);
    world.close(job, 1);
    wait_with_a_leader(&mut world, 120);
    assert!(world.state.node(job).is_none());
}

#[test]
fn ephemeral_node_survives_while_joins_fail() {
    let (mut world, job, server) = job_and_server();
    assert!(!absence::has_ephemeral_at_risk(&world.state));
    world.close(job, 1);
    assert!(absence::has_ephemeral_at_risk(&world.state));
    let keep = Command::Absence(absence::AbsenceEdit::KeepEphemeral);
    assert!(!quorumscale_state::previous_release::understands(&keep));
    world.ok(keep);
    assert!(!absence::has_ephemeral_at_risk(&world.state), "the leader would repeat the command");
    assert_kept_until_it_returns(&mut world, job, server);
}

#[test]
fn key_expiry_counts_leaderless_time() {
    let mut world = World::new();
    let id = world.node(1);
    world.ok(Command::SetNodeExpiry { id, expiry: Expiry::At(world.now + Duration::from_secs(600)) });
    world.wait(3600);
    world.tick();
    assert!(world.get(id).expired);
}

#[test]
fn rename_validates_and_pins_name() {
    let mut world = World::new();
    let (id, _other) = (world.node(1), world.node(2));
    assert_eq!(
        world.refused(rename(id, "Bad Name!")).to_string(),
        "given name is not a valid DNS label: \"Bad Name!\" must be lowercase"
    );
    assert_eq!(world.refused(rename(id, "host-2")).to_string(), "node name is not unique: host-2");
    assert_eq!(world.refused(rename(NodeId(9), "x")), Refused::NodeNotFound);
    world.ok(rename(id, "chosen"));
    assert_eq!(world.change_of(id), Some(record()));
    world.ok(rename(id, "chosen"));
    assert_eq!(world.changes, []);
    let update = NodeUpdate { hostinfo: Some(hostinfo("other")), ..world.update(id) };
    world.report(vec![ClientReport::Update(update)]);
    assert_eq!(world.get(id).given_name, "chosen");
    assert_eq!(world.get(id).hostinfo.hostname, "other");
}

#[test]
fn derived_name_follows_host_name() {
    let mut world = World::new();
    let (id, _) = (world.node(1), world.node(2));
    let mut named = |hostname: &str| {
        let update = NodeUpdate { hostinfo: Some(hostinfo(hostname)), ..world.update(id) };
        world.report(vec![ClientReport::Update(update)]);
        world.get(id).given_name.clone()
    };
    assert_eq!(named("laptop"), "laptop");
    assert_eq!(named("Host_2"), "host-2-1");
    assert_eq!(named("host 2"), "host-2-1", "an unchanged label should keep the name");
    assert_eq!(named("host-2-1"), "host-2-1", "a node should not conflict with its own name");
}

#[test]
fn tagging_replaces_owner_and_clears_expiry() {
    let mut world = World::new();
    let id = world.node(1);
    world.ok(expire(id, Expiry::At(world.now + Duration::from_secs(60))));
    let set = |id, names: &[&str], policy_version| Command::SetTags { id, tags: tags(names), policy_version };
    assert_eq!(world.refused(set(id, &[], 0)), Refused::NoTags);
    assert_eq!(world.refused(set(NodeId(9), &["tag:a"], 0)), Refused::NodeNotFound);
    assert_eq!(world.refused(set(id, &["tag:a"], 4)), Refused::Stale);
    world.ok(set(id, &["tag:a", "tag:b"], 0));
    let node = world.get(id);
    assert_eq!((&node.owner, node.expiry, node.expired), (&Owner::Tags(tags(&["tag:a", "tag:b"])), None, false));
    assert_eq!(world.change_of(id), Some(NodeChange { key: true, record: true, ..Default::default() }));
}

#[test]
fn delete_closes_sessions_and_retires_id() {
    let mut world = World::new();
    let id = world.node(1);
    world.open(id, 1);
    world.ok(Command::DeleteNode { id });
    assert_eq!(world.changes, [Change::NodeRemoved(id), Change::SessionClosed(session(id, 1))]);
    assert_eq!(world.state.sessions().count(), 0);
    assert_eq!(world.refused(Command::DeleteNode { id }), Refused::NodeNotFound);
    assert_eq!(world.node(1), NodeId(2));
}

#[test]
fn backfill_follows_configured_prefixes() {
    let mut world = World::with(Settings { prefix_v6: None, ..settings() });
    let id = world.node(1);
    assert_eq!(world.get(id).ipv6, None);
    assert_eq!(world.ok(Command::BackfillIps { seed: 1 }), Done::Changes(Vec::new()));

    // Change the prefixes by editing the stored settings row directly.
    let changed = Settings { prefix_v4: None, ..settings() };
    let mut rows = world.rows.clone();
    rows.insert(vec![3], serde_json::to_vec(&changed).expect("JSON"));
    world.state = State::load(rows.clone()).expect("rows");
    world.rows = rows;
    let changes = [
        "removing IPv4 \"100.64.0.1\" from Node(1) \"host-1\"",
        "assigned IPv6 \"fd7a:115c:a1e0::1\" to Node(1) \"host-1\"",
    ];
    assert_eq!(world.ok(Command::BackfillIps { seed: 1 }), Done::Changes(changes.map(String::from).into()));
    assert_eq!(world.change_of(id), Some(record()));
    assert!(world.state.node_by_ip("100.64.0.1".parse().expect("an address")).is_none());
}
