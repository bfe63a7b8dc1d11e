//! Node ownership after a login, for each combination of previous owner, key and node state.

use super::*;

const ALICE: Owner = Owner::User(UserId(1));
const BOB: Owner = Owner::User(UserId(2));

/// The node's state before the login.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Before {
    /// The client is running, and `tailscale up` sends its current node key.
    Active,
    LoggedOut,
    /// The client generates a new node key automatically.
    Expired,
}
use Before::*;

/// The result of the login.
#[derive(Clone, Debug, PartialEq)]
enum After {
    /// The existing node is reused, with this owner.
    Same(Owner),
    /// A second node is created for this owner.
    Second(Owner),
    /// A second node is created, but only after the client generates a new node key.
    NewNodeKey,
}
use After::*;

fn web() -> Owner {
    Owner::Tags(tags(&["tag:web"]))
}

fn db() -> Owner {
    Owner::Tags(tags(&["tag:db"]))
}

/// Creates the single-use keys for the tests, each named after its owner and creator.
fn add_keys(world: &mut World) {
    let keys = [
        ("alices", ALICE, None),
        ("bobs", BOB, None),
        ("db by alice", db(), Some(UserId(1))),
        ("db by bob", db(), Some(UserId(2))),
        ("db by nobody", db(), None),
    ];
    for (prefix, owner, creator) in keys {
        world.ok(Command::CreatePreAuthKey {
            prefix: prefix.into(),
            hash: SecretHash::of(prefix),
            owner,
            reusable: false,
            ephemeral: false,
            expiration: None,
            note: KeyNote { creator, ..KeyNote::default() },
            preapproved: false,
        });
    }
}

/// Returns a world with one machine, whose node has this owner and state.
fn machine(owner: &Owner, before: Before) -> (World, NodeId) {
    let mut world = World::new();
    world.key("first", owner.clone(), true, false);
    let id = world.register("first", registration(1));
    let (node_key, machine_key) = (NodeKey([1; 32]), MachineKey([1; 32]));
    match before {
        Active => {}
        LoggedOut => drop(world.ok(Command::Logout { node_key, machine_key })),
        Expired => drop(world.ok(Command::SetNodeExpiry { id, expiry: Expiry::Now })),
    }
    add_keys(&mut world);
    (world, id)
}

fn after(world: &World, original: (NodeId, &Owner), outcome: Outcome) -> After {
    match outcome {
        Ok(Done::Node(id)) if id == original.0 => Same(world.get(id).owner.clone()),
        Ok(Done::Node(id)) => {
            assert_eq!(&world.get(original.0).owner, original.1, "the first node should keep its owner");
            Second(world.get(id).owner.clone())
        }
        Err(Refused::NodeKeyOfOtherOwner) => NewNodeKey,
        other => panic!("{other:?}"),
    }
}

/// As in Headscale, a machine can have one node per user, and a key never takes over another user's node.
/// That includes a tagged key that another user created.
#[test]
fn key_login_selects_node_by_owner() {
    let table = [
        // Columns: the node's owner, the key, the result for an active client, and the result without a valid node key.
        (ALICE, "alices", Same(ALICE), Same(ALICE)),
        (ALICE, "bobs", NewNodeKey, Second(BOB)),
        (ALICE, "db by alice", Same(db()), Same(db())),
        (ALICE, "db by bob", NewNodeKey, Second(db())),
        (ALICE, "db by nobody", Same(db()), Same(db())),
        (web(), "alices", Same(web()), Second(ALICE)),
        (web(), "bobs", Same(web()), Second(BOB)),
        (web(), "db by alice", Same(db()), Same(db())),
        (web(), "db by bob", Same(db()), Same(db())),
        (web(), "db by nobody", Same(db()), Same(db())),
    ];
    for (owner, key, active, inactive) in table {
        for before in [Active, LoggedOut, Expired] {
            let (mut world, id) = machine(&owner, before);
            let node_key = NodeKey([if before == Active { 1 } else { 2 }; 32]);
            let outcome = world.run(with_key(key, Registration { node_key, ..registration(1) }));
            let expected = if before == Active { &active } else { &inactive };
            let actual = after(&world, (id, &owner), outcome);
            assert_eq!(&actual, expected, "{owner:?}, {before:?}, with the key {key:?}");
            // A login that leaves an active node unchanged does not consume the key.
            let is_used = world.state.pre_auth_key_by_prefix(key).expect("the key").used;
            let is_changed = before != Active || !matches!(actual, NewNodeKey | Same(_)) || actual == Same(db());
            assert_eq!(is_used, is_changed, "{owner:?}, {before:?}, with the key {key:?}");
        }
    }
}

#[test]
fn personal_key_cannot_renew_an_expired_tagged_node() {
    let (mut world, id) = machine(&web(), Expired);
    assert_eq!(world.refused(with_key("bobs", registration(1))), Refused::NodeKeyOfOtherOwner);
    assert!(world.get(id).expired);
}

#[test]
fn web_login_selects_node_by_user() {
    let table = [
        (ALICE, 1, ALICE, Same(ALICE)),
        (ALICE, 2, BOB, Second(BOB)),
        (ALICE, 1, db(), Same(db())),
        (ALICE, 2, db(), Second(db())),
        (web(), 1, ALICE, Same(ALICE)),
        (web(), 1, db(), Same(db())),
        (web(), 2, BOB, Second(BOB)),
        (web(), 2, db(), Second(db())),
        (web(), 2, web(), Same(web())),
    ];
    for (owner, user, wanted, expected) in table {
        for before in [Active, LoggedOut, Expired] {
            let (mut world, id) = machine(&owner, before);
            // Clients always generate a new node key for an interactive login.
            let login = PendingLogin { node_key: NodeKey([2; 32]), ..login(world.now, 1, "1") };
            world.ok(Command::StartLogin(login.clone()));
            world.permit(id, &login, 1);
            let outcome = world.run(Command::ApproveLogin {
                auth_id: login.id,
                user: UserId(user),
                owner: wanted.clone(),
                method: RegisterMethod::Cli,
                policy_version: 0,
                seed: 0,
                v4_pools: Vec::new(),
                provider_expiry: None,
            });
            let actual = after(&world, (id, &owner), outcome);
            assert_eq!(actual, expected, "{owner:?}, {before:?}, user {user} for {wanted:?}");
        }
    }
}

#[test]
fn creatorless_tagged_key_can_be_ambiguous() {
    let mut world = World::new();
    let alices = world.node(1);
    world.key("bob", BOB, true, false);
    let bobs = world.register("bob", Registration { node_key: NodeKey([2; 32]), ..registration(1) });
    add_keys(&mut world);
    let with_node_key =
        |n: u8| with_key("db by nobody", Registration { node_key: NodeKey([n; 32]), ..registration(1) });
    assert_eq!(world.refused(with_node_key(3)), Refused::AmbiguousOwnership);
    assert!(
        !world.state.pre_auth_key_by_prefix("db by nobody").expect("the key").used,
        "a rejected login should not consume the key"
    );
    assert_eq!(world.ok(with_node_key(2)), Done::Node(bobs));
    assert_eq!((&world.get(bobs).owner, &world.get(alices).owner), (&db(), &ALICE));
}

/// As in Headscale, tags that an admin set survive when a container restarts with its original key.
#[test]
fn admin_tags_survive_only_original_key() {
    let mut world = World::new();
    world.key("web", web(), true, false);
    let id = world.register("web", registration(1));
    let given = Owner::Tags(tags(&["tag:given"]));
    world.ok(Command::SetTags { id, tags: tags(&["tag:given"]), policy_version: 0 });
    for node_key in [1, 2] {
        assert_eq!(world.register("web", Registration { node_key: NodeKey([node_key; 32]), ..registration(1) }), id);
        assert_eq!(world.get(id).owner, given);
    }
    add_keys(&mut world);
    let again = Registration { node_key: NodeKey([2; 32]), ..registration(1) };
    assert_eq!(world.register("db by alice", again.clone()), id);
    assert_eq!(world.get(id).owner, db());
    assert_eq!(world.change_of(id), Some(record()));
    // The key has been consumed, so it cannot replace the tags again.
    world.ok(Command::SetTags { id, tags: tags(&["tag:given"]), policy_version: 0 });
    assert_eq!(world.register("db by alice", again), id);
    assert_eq!(world.get(id).owner, given);
}

#[test]
fn key_is_consumed_only_on_change() {
    let mut world = World::with(Settings { node_expiry: Duration::from_secs(600), ..settings() });
    let id = world.node(1);
    add_keys(&mut world);
    world.wait(60);
    let is_used = |world: &World, key: &str| world.state.pre_auth_key_by_prefix(key).expect("the key").used;
    world.register("alices", registration(1));
    assert!(is_used(&world, "alices"));
    assert_eq!(world.get(id).expiry, Some(world.now + Duration::from_secs(600)));
    // Without an expiry there is nothing to renew.
    let mut world = World::new();
    world.node(1);
    add_keys(&mut world);
    world.register("alices", registration(1));
    assert!(!is_used(&world, "alices"));
    assert_eq!(world.changes, []);
}
