//! Updating and disabling the lock.

use super::*;
use quorumscale_state::tka::testing::{SECRET, aum, checkpoint};
use quorumscale_state::tka::{Checkpoint, Disablement};

#[test]
fn append_is_atomic_and_idempotent() {
    let mut world = locked();
    let add = next_entry(&world, Action::AddKey(signer(2).trusted(1)));
    let untrusted = signer(3).update(add.hash(), Action::RemoveKey(signer(1).key()));
    let expected = LockRefusal::Log(LogError::UntrustedSigner(signer(3).key()));
    assert_eq!(world.refused(append(&[&add, &untrusted])), expected.into());
    let entry = world.audited(append(&[&add, &add]));
    assert_eq!(entry, Some(format!("lock.update: added {}, head {}", signer(2).key(), add.hash())));
    assert_eq!(world.changes, [Change::LockChanged]);
    assert_eq!(world.audited(append(&[&add])), None);
    assert_eq!((world.changes.len(), keys_in(&world.state, "lock_entries").len()), (0, 2));
}

#[test]
fn signatures_follow_the_head() {
    let mut world = locked();
    let add = next_entry(&world, Action::AddKey(signer(2).trusted(2)));
    world.ok(append(&[&add]));
    world.ok(sign(signature(2, 3)));
    assert!(locked_out(&world).is_empty());
    let remove = next_entry(&world, Action::RemoveKey(signer(2).key()));
    world.ok(append(&[&remove]));
    assert_eq!(locked_out(&world), [3]);
    assert_eq!(world.state.signature_to_rotate(NodeId(3), &signer(3).key()), None);

    let fork = signer(2).update(add.hash(), checkpoint(vec![signer(2).trusted(2)], 1));
    assert!(world.audited(append(&[&fork])).unwrap().contains("switched to another branch"));
    let losing = signer(1).update(remove.hash(), Action::AddKey(signer(3).trusted(1)));
    assert!(world.audited(append(&[&losing])).unwrap().contains("losing branch"));
    assert_eq!(locked_out(&world), [1, 2]);
    assert!(world.state.signatures_by(signer(1).key()).eq(&[signature(1, 1), signature(1, 2)]));
}

#[test]
fn disabled_lock_keeps_its_secret() {
    let mut world = locked();
    let add = next_entry(&world, Action::AddKey(signer(2).trusted(1)));
    world.ok(append(&[&add]));
    let wrong = LockEdit::Disable { node: CALLER, disablement: Disablement::derive(b"wrong").unwrap() };
    assert_eq!(world.refused(edit(wrong)), LockRefusal::WrongSecret.into());
    assert_eq!(world.audited(disable()).unwrap(), "lock.disable: ");
    assert_eq!(world.changes, [Change::LockChanged]);
    assert!(locked_out(&world).is_empty() && world.state.node_signature(CALLER).is_none());
    assert_eq!(world.refused(disable()), LockRefusal::NotEnabled.into());

    world.ok(allow(None));
    assert_eq!(world.refused(begin(CALLER, signer(2).genesis())), LockRefusal::FormerGenesis.into());
    let fresh = Checkpoint { disablement_values: vec![[7; 32]], keys: vec![signer(1).trusted(1)], id: [2, 2] };
    let genesis = aum(None, Action::Checkpoint(fresh), &[&signer(1)]);
    world.ok(begin(CALLER, genesis.clone()));
    world.ok(edit(LockEdit::FinishInit { node: CALLER, genesis: genesis.hash() }));
    assert_eq!(locked_out(&world), [1, 2, 3]);
    let loaded = State::load(world.rows.clone()).unwrap();
    for entry in [signer(1).genesis(), add] {
        assert_eq!(loaded.former_lock(&entry.hash()).unwrap().disablement.secret(), SECRET);
    }
    assert_eq!(loaded.former_lock(&genesis.hash()), None);
}
