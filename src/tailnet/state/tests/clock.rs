use super::*;

const HOUR: u64 = 3600;
const DAY: u64 = 24 * HOUR;
const LIFETIME: Duration = Duration::from_secs(90 * DAY);

fn world() -> World {
    let mut world = World::with(Settings { node_expiry: LIFETIME, ..settings() });
    world.wait(1);
    world
}

fn set_back(world: &mut World, seconds: u64) {
    world.now = world.now - Duration::from_secs(seconds);
    world.feature(Command::CorrectClock { observer: ReplicaId(1) });
    assert_eq!(world.state.clock(), world.now);
}

fn api_key(world: &mut World, prefix: &str, seconds: u64) -> ApiKeyId {
    let expiration = Some(world.now + Duration::from_secs(seconds));
    let (prefix, hash, owner) = (prefix.into(), SecretHash::of(prefix), String::new());
    let command = Command::CreateApiKey { prefix, hash, expiration, role: Role::Admin, owner, user: None };
    let Done::ApiKey(key) = world.ok(command) else { panic!("no key") };
    key.id
}

fn remaining(world: &World, key: ApiKeyId) -> u64 {
    world.state.api_key(key).unwrap().expiration.unwrap().since(world.now).as_secs()
}

#[test]
fn correction_restores_only_nodes_that_the_jump_expired() {
    let mut world = world();
    let nodes @ [innocent, before, during, logged_out] = [1, 2, 3, 4].map(|n| world.node(n));
    let expiry = world.get(innocent).expiry;
    world.ok(Command::SetNodeExpiry { id: before, expiry: Expiry::Now });
    world.wait(365 * DAY);
    world.tick();
    assert!(world.get(innocent).expired);
    world.wait(5);
    world.ok(Command::SetNodeExpiry { id: during, expiry: Expiry::Now });
    let Node { node_key, machine_key, .. } = *world.get(logged_out);
    world.ok(Command::Logout { node_key, machine_key });

    set_back(&mut world, 365 * DAY);
    assert_eq!(nodes.map(|id| world.get(id).is_expired(world.now)), [false, true, true, true]);
    assert_eq!(world.get(innocent).expiry, expiry);
    assert_eq!(world.state.clock_corrections()[0].restored_nodes, 1);
}

#[test]
fn revocation_that_is_the_first_command_after_a_jump_is_kept() {
    let mut world = world();
    let keys @ [_, skipped, distant] =
        [("a", HOUR), ("b", HOUR), ("c", DAY)].map(|(name, life)| api_key(&mut world, name, life));
    world.wait(2 * HOUR);
    world.ok(Command::ExpireApiKey { id: skipped });
    world.ok(Command::ExpireApiKey { id: distant });
    set_back(&mut world, 2 * HOUR);
    assert_eq!(keys.map(|key| remaining(&world, key)), [HOUR, 0, 0]);
}

#[test]
fn credentials_issued_during_a_jump_keep_their_lifetime() {
    let mut world = world();
    world.wait(365 * DAY);
    let (node, key) = (world.node(1), api_key(&mut world, "a", HOUR));
    set_back(&mut world, 365 * DAY);
    assert_eq!((world.get(node).expiry, remaining(&world, key)), (Some(world.now + LIFETIME), HOUR));
}

#[test]
fn successive_jumps_are_undone_together() {
    let mut world = world();
    let keys = [("a", HOUR), ("b", DAY)].map(|(name, life)| api_key(&mut world, name, life));
    for jump in [2 * HOUR, 30 * DAY] {
        world.wait(jump);
        world.tick();
    }
    set_back(&mut world, 2 * HOUR + 30 * DAY);
    assert_eq!(keys.map(|key| remaining(&world, key)), [HOUR, DAY]);
}

#[test]
fn clock_that_falls_behind_revives_nothing() {
    let mut world = world();
    let (node, key) = (world.node(1), api_key(&mut world, "a", 60));
    let expiry = world.get(node).expiry;
    world.wait(120);
    world.tick();
    assert!(!world.state.explains_clock_lead(world.now - Duration::from_secs(DAY)));
    set_back(&mut world, DAY);
    assert_eq!((remaining(&world, key), world.get(node).expiry), (0, expiry));
}

#[test]
fn time_that_an_earlier_release_left_in_the_future_is_explained() {
    let (real, mut world) = (World::blank().now, World::from_fixture("10-clock-a-day-ahead"));
    world.tick();
    assert!(world.state.explains_clock_lead(real));
}

#[test]
fn audit_log_stays_searchable_by_time() {
    let mut world = world();
    world.wait(DAY);
    world.audited(create_user("during"));
    set_back(&mut world, DAY);
    world.wait(10);
    world.audited(create_user("after"));
    assert_eq!(std::sync::Arc::new(world.state.clone()).audit_since(world.now).count(), 1);
}
