use super::*;
use quorumscale_state::people::accounts::{AccountEdit, CHALLENGE_LIFETIME, Challenge, MethodChange, Passkey, Proof};

fn session(world: &World) -> ConsoleSession {
    ConsoleSession {
        id: world.state.index().to_string(),
        hash: SecretHash::of("secret"),
        kind: ConsoleSessionKind::Member(BOB),
        role: Role::Auditor,
        owner: "bob".into(),
        created: world.now,
        expires: world.now + Duration::from_secs(HOUR),
        issuer: None,
    }
}

fn challenge(world: &World) -> Challenge {
    Challenge { nonce: world.state.index(), expires: world.now + CHALLENGE_LIFETIME }
}

fn accept(world: &mut World) -> Outcome {
    let passkey =
        Passkey { id: "key".into(), name: "laptop".into(), public_key: String::new(), counter: 0, created: world.now };
    let methods = vec![MethodChange::AddPasskey(passkey, challenge(world))];
    let create = AccountEdit::Create { invite: "bob".into(), methods, session: session(world) };
    edit(world, PeopleEdit::Account(create.into()))
}

fn sign_in(world: &mut World, challenge: Challenge, counter: u32) -> Outcome {
    let proof = Proof::Passkey { id: "key".into(), counter, challenge };
    let sign_in = AccountEdit::SignIn { user: BOB, proof, session: session(world) };
    edit(world, PeopleEdit::Account(sign_in.into()))
}

fn with_account() -> World {
    let mut world = World::new();
    invite(&mut world, None, "bob").unwrap();
    accept(&mut world).unwrap();
    world
}

#[test]
fn invitation_stays_revoked_after_its_inviter_is_promoted_again() {
    let mut world = World::new();
    set_role(&mut world, ALICE, Role::Admin);
    invite(&mut world, Some(ALICE), "bob").unwrap();
    set_role(&mut world, ALICE, Role::Auditor);
    set_role(&mut world, ALICE, Role::Admin);
    assert_refused(accept(&mut world), "revoked");
}

#[test]
fn invitation_expires_after_a_week() {
    let mut world = World::new();
    invite(&mut world, None, "bob").unwrap();
    world.wait(7 * 24 * HOUR);
    assert_refused(accept(&mut world), "expired");
}

#[test]
fn name_alone_does_not_invite_a_user_from_a_provider() {
    let mut world = World::new();
    let other = log_in(&mut world, "1", "carol", "mallory@example.com");
    assert_refused(invite(&mut world, None, "carol"), "invite mallory@example.com if");
    invite(&mut world, None, "mallory@example.com").unwrap();
    assert_eq!(invites::valid(&world.state, world.now).map(|invite| invite.user).collect::<Vec<_>>(), [other.id]);
}

#[test]
fn challenge_works_once_and_the_counter_must_grow() {
    let mut world = with_account();
    let first = challenge(&world);
    sign_in(&mut world, first, 5).unwrap();
    assert_refused(sign_in(&mut world, first, 6), "already used");
    let second = challenge(&world);
    assert_refused(sign_in(&mut world, second, 5), "cloned");
    world.wait(CHALLENGE_LIFETIME.as_secs());
    assert_refused(sign_in(&mut world, second, 6), "expired");
}

#[test]
fn challenges_from_a_wrong_clock_neither_work_nor_block_sign_ins() {
    let mut world = with_account();
    advance(&mut world, YEAR);
    let unused = challenge(&world);
    world.tick();
    let sign_in_now = |world: &mut World| {
        let challenge = challenge(world);
        sign_in(world, challenge, 0)
    };
    assert_eq!((0..).take_while(|_| sign_in_now(&mut world).is_ok()).count(), 50);
    set_back(&mut world, YEAR);
    assert_refused(sign_in(&mut world, unused, 0), "expired");
    sign_in_now(&mut world).unwrap();
}

#[test]
fn emailed_invitation_ends_with_its_address() {
    let (mut world, address) = (World::new(), "ann@example.com");
    log_in(&mut world, "1", "ann", address);
    invite(&mut world, None, address).unwrap();
    edit(&mut world, PeopleEdit::Invite(InviteEdit::Email(address.into()))).unwrap();
    for (email, is_valid) in [(address, true), ("ann.lee@example.com", false)] {
        log_in(&mut world, "1", "annie", email);
        assert_eq!(invites::get(&world.state, address, world.now).is_ok(), is_valid);
    }
}

#[test]
fn requiring_a_second_factor_signs_out_users_with_only_a_password() {
    let mut world = with_account();
    invite(&mut world, None, "alice").unwrap();
    let (methods, session) = (vec![MethodChange::SetPassword("hash".into())], histories::session(&world, ALICE, "a"));
    edit(&mut world, PeopleEdit::Account(AccountEdit::Create { invite: "alice".into(), methods, session }.into()))
        .unwrap();
    let require = store_setting(&world, "users.require_second_factor", "true");
    world.ok(require);
    let left: Vec<_> = world.state.console_sessions().map(|session| session.kind).collect();
    assert_eq!(left, [ConsoleSessionKind::Member(BOB)]);
}
