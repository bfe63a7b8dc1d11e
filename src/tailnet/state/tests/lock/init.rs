//! Consent and initialization.

use super::*;

#[test]
fn consent_allows_one_init() {
    assert_eq!(unlocked().refused(begin(CALLER, signer(1).genesis())), LockRefusal::NoConsent.into());
    let mut world = staged();
    assert_eq!(world.change_of(NodeId(2)), Some(key_change()));
    assert!(world.state.lock_log().is_none() && locked_out(&world).is_empty());
    world.state = State::load(world.rows.clone()).unwrap();
    assert!(world.audited(finish()).unwrap().starts_with("lock.init: trusted keys: 1, signed nodes: 2 of 3"));
    assert_eq!(world.changes, [Change::LockChanged]);
    assert_eq!(world.state.lock_activation().unwrap().allowed_by, "root");
    world.wait(7200);
    world.tick();
    assert_eq!(locked_out(&world), [3]);

    let mut world = locked();
    for command in [allow(None), begin(CALLER, signer(2).genesis()), finish()] {
        assert_eq!(world.refused(command), LockRefusal::AlreadyEnabled.into());
    }
    assert_eq!(world.refused(edit(LockEdit::RevokeInit)), LockRefusal::NothingToRevoke.into());
    world.ok(disable());
    assert_eq!(world.refused(begin(CALLER, signer(2).genesis())), LockRefusal::NoConsent.into());
}

#[test]
fn consent_expires_after_an_hour() {
    let mut world = staged();
    world.wait(3599);
    world.ok(stage(vec![signature(1, 3)]));
    world.wait(1);
    assert_eq!(world.state.next_due(), Some(world.now));
    assert_eq!(world.refused(finish()), LockRefusal::NoConsent.into());
    world.tick();
    assert_eq!(world.changes, [Change::LockChanged]);
    assert_eq!(world.state.node_signature(CALLER), None);
}

#[test]
fn canceled_init_leaves_no_signatures() {
    for (cancel, expected) in [
        (edit(LockEdit::RevokeInit), LockRefusal::NoConsent),
        (allow(None), LockRefusal::NotBegun),
        (begin(CALLER, signer(2).genesis()), LockRefusal::NotBegun),
    ] {
        let mut world = staged();
        world.ok(cancel);
        assert_eq!(world.refused(finish()), expected.into());
        assert_eq!(world.state.signature_count(&signer(1).key()), 0);
    }
}

#[test]
fn consent_belongs_to_one_node() {
    let (mut world, other) = (staged(), NodeId(2));
    assert_eq!(world.refused(begin(other, signer(2).genesis())), LockRefusal::OtherNode("node 1".into()).into());
    assert_eq!(world.refused(allow(Some(NodeId(9)))), Refused::NodeNotFound);
    assert!(world.audited(allow(Some(other))).unwrap().starts_with("lock.allow: for node 2 (host-2), until "));
    assert_eq!(world.refused(begin(CALLER, signer(1).genesis())), LockRefusal::OtherNode("node 2".into()).into());
    world.ok(begin(other, signer(2).genesis()));
}

#[test]
fn caller_needs_access() {
    for (mut world, command) in [(staged(), finish()), (locked(), sign(signature(1, 3))), (locked(), disable())] {
        world.ok(Command::SetNodeApproval { id: CALLER, approved: false });
        assert_eq!(world.refused(command), LockRefusal::NoAccess.into());
    }
}

#[test]
fn staged_signatures_are_checked() {
    let mut world = staged();
    let untrusted = stage(vec![signature(1, 3), signature(2, 2)]);
    assert_eq!(world.refused(untrusted), LockRefusal::UntrustedSigner(signer(2).key()).into());
    let too_many = stage(vec![signature(1, 3); 1001]);
    assert_eq!(world.refused(too_many), LockRefusal::TooMany { count: 1001, limit: 1000 }.into());
    world.register("alice", Registration { node_key: NodeKey([9; 32]), ..registration(2) });
    world.ok(stage(vec![signature(1, 2)]));
    world.ok(finish());
    assert_eq!(locked_out(&world), [2, 3]);
}

#[test]
fn init_signs_10000_nodes_in_small_commands() {
    let (mut world, admin) = (staged(), signer(1));
    world.checks_rows = false;
    for n in 4..=10_000 {
        let (key, name) = (SecretHash::of(&n.to_string()).0, format!("host-{n}"));
        world.register("alice", Registration::new(MachineKey(key), NodeKey(key), hostinfo(&name), CapVer(142)));
    }
    let signatures: Vec<_> =
        world.state.nodes().map(|node| admin.sign_node(node.node_key, Some(admin.key()))).collect();
    for command in LockEdit::finish_init(CALLER, admin.genesis().hash(), &signatures).into_iter().map(edit) {
        assert!(world.state.lock_log().is_none(), "only the last command should enable the lock");
        assert!(serde_json::to_vec(&command).unwrap().len() < 256 << 10);
        world.ok(command);
    }
    assert!(world.state.is_signed(NodeId(10_000)) && locked_out(&world).is_empty());
}
