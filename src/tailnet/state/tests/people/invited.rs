//! Tests that someone whom an admin invited stays one user.

use super::*;

const CAROL: &str = "carol@example.com";

fn invite_as(world: &mut World, name: &str, email: &str, role: Option<Role>) -> UserId {
    let (id, secret) = (name.to_owned(), String::new());
    let invites =
        vec![NewInvite { id, secret, name: name.into(), email: email.into(), role, resets: false, is_guest: false }];
    edit(world, PeopleEdit::Invite(InviteEdit::Create { inviter: None, invites })).unwrap();
    invites::get(&world.state, name, world.now).unwrap().user
}

fn arrive(world: &mut World, caller: Caller, issuer: &str) -> UserId {
    let user = log_in_as(world, caller, format!("{issuer}/42"), "c.smith", Some(CAROL)).id;
    set_role(world, user, Role::Member);
    user
}

#[test]
fn login_and_invitation_share_a_user_in_either_order() {
    for is_invited_first in [true, false] {
        let mut world = World::new();
        let first = is_invited_first.then(|| invite_as(&mut world, "carol", CAROL, None));
        let user = arrive(&mut world, with_providers(MAIN, ""), MAIN);
        assert_eq!(first.unwrap_or_else(|| invite_as(&mut world, CAROL, CAROL, None)), user);
        assert_eq!(world.state.user(user).unwrap().name, if is_invited_first { "carol" } else { "c.smith" });
    }
}

#[test]
fn invited_admin_keeps_the_role_until_an_admin_changes_it() {
    let mut world = World::new();
    let user = invite_as(&mut world, CAROL, "", Some(Role::Admin));
    let key = api_key(&mut world, None, CAROL);
    arrive(&mut world, with_providers(MAIN, ""), MAIN);
    let role = |world: &World| world.state.user(user).unwrap().access.role;
    assert!(role(&world) == Role::Admin && works(&world, key));
    set_role(&mut world, user, Role::Auditor);
    assert_refused(edit(&mut world, PeopleEdit::AssignRole { user, role: Role::Member }), "change oidc.roles");
    edit(&mut world, PeopleEdit::AssignRole { user, role: Role::Auditor }).unwrap();
    assert!(role(&world) == Role::Auditor && !works(&world, key));
}

#[test]
fn doubtful_login_gets_its_own_user_and_shares_only_a_block() {
    let mut unverified = with_providers(MAIN, "");
    unverified.providers[0].is_email_unverified = true;
    for (caller, issuer) in [(with_providers(MAIN, ""), PARTNER), (unverified, MAIN)] {
        let mut world = World::new();
        let local = invite_as(&mut world, "carol", CAROL, Some(Role::Admin));
        let second = arrive(&mut world, caller, issuer);
        assert!(second != local && world.state.user(second).unwrap().access.role == Role::Member);
        set_end_date(&mut world, local, 1);
        advance(&mut world, 1);
        assert!(is_disabled(&world, second));
    }
}

#[test]
fn users_from_before_the_upgrade_are_blocked_together_and_merge_at_the_next_login() {
    let mut world = World::with_format(settings(), PREVIOUS_FORMAT);
    let local = invite_as(&mut world, "carol", CAROL, Some(Role::Admin));
    let second = arrive(&mut world, with_providers(MAIN, ""), MAIN);
    world.key("laptop", Owner::User(second), false, false);
    let laptop = world.register("laptop", registration(1));
    world.format = COMMAND_FORMAT;
    world.tick();
    for (leaver, other) in [(local, second), (second, local)] {
        let mut world = world.clone();
        let results = offboard(&mut world, leaver, &[]);
        assert!(is_disabled(&world, other) && format!("{results:?}").contains("who has the same address"));
    }
    assert_eq!(arrive(&mut world, with_providers(MAIN, ""), MAIN), local);
    assert_eq!(world.get(laptop).owner, Owner::User(local));
    assert_eq!(world.state.user(local).unwrap().access.role, Role::Admin);
}

#[test]
fn directory_deactivates_an_invited_user() {
    for (format, is_late) in [(COMMAND_FORMAT, false), (COMMAND_FORMAT, true), (PREVIOUS_FORMAT, false)] {
        let mut world = World::with_format(settings(), format);
        let local = invite_as(&mut world, "carol", CAROL, None);
        connect(&mut world, "example.com", MAIN);
        let put = |world: &mut World, record| put_record(world, with_providers(MAIN, ""), "example.com", record).ok();
        let record = Record { name: "c.smith", email: CAROL, ..Record::default() };
        let id = put(&mut world, if is_late { Record { email: "", ..record } } else { record });
        world.format = COMMAND_FORMAT;
        world.tick();
        for is_inactive in [true, false] {
            put(&mut world, Record { id, is_inactive, ..record });
            assert_eq!(is_disabled(&world, local), is_inactive, "format {format}, {is_late}");
        }
        assert_eq!(arrive(&mut world, with_providers(MAIN, ""), MAIN), local);
    }
}

#[test]
fn directory_does_not_give_a_doubtful_login_the_invited_user() {
    let mut unverified = with_providers(MAIN, "");
    unverified.providers[0].is_email_unverified = true;
    for is_login_first in [true, false] {
        let mut world = World::new();
        let local = invite_as(&mut world, "carol", CAROL, Some(Role::Admin));
        connect(&mut world, "example.com", MAIN);
        is_login_first.then(|| arrive(&mut world, unverified.clone(), MAIN));
        let record = Record { name: "c.smith", email: CAROL, ..Record::default() };
        let id = put_record(&mut world, with_providers(MAIN, ""), "example.com", record).ok();
        assert_ne!(arrive(&mut world, unverified.clone(), MAIN), local);
        put_record(&mut world, with_providers(MAIN, ""), "example.com", Record { id, is_inactive: true, ..record })
            .unwrap();
        assert!(is_disabled(&world, local));
    }
}

#[test]
fn reset_removes_a_login_that_the_password_linked() {
    use quorumscale_state::people::accounts::{AccountEdit, MethodChange, Proof, SecondFactor};
    let mut world = World::new();
    let local = invite_as(&mut world, "carol", CAROL, None);
    let (methods, session) = (vec![MethodChange::SetPassword("stolen".into())], histories::session(&world, local, "s"));
    edit(&mut world, PeopleEdit::Account(AccountEdit::Create { invite: "carol".into(), methods, session }.into()))
        .unwrap();
    let from = log_in(&mut world, "7", "mallory", "mallory@example.com").id;
    let proof = Proof::Password { stored: SecretHash::of("stolen"), factor: SecondFactor::None, buckets: Vec::new() };
    edit(&mut world, PeopleEdit::Account(AccountEdit::Link { from, into: local, proof }.into())).unwrap();
    assert_eq!(log_in(&mut world, "7", "mallory", "mallory@example.com").id, local);
    secrets::reset(&mut world, "carol");
    assert_ne!(log_in(&mut world, "7", "mallory", "mallory@example.com").id, local);
    assert_eq!(world.state.user(local).unwrap().email, CAROL);
}

#[test]
fn record_with_a_corrected_address_does_not_hand_over_the_invited_user() {
    let mut world = World::new();
    let local = invite_as(&mut world, "carol", CAROL, Some(Role::Admin));
    connect(&mut world, "example.com", MAIN);
    let record = Record { name: "eve", email: CAROL, external_id: "eve", ..Record::default() };
    let id = put_record(&mut world, with_providers(MAIN, ""), "example.com", record).ok();
    let corrected = Record { id, email: "eve@example.com", ..record };
    put_record(&mut world, with_providers(MAIN, ""), "example.com", corrected).unwrap();
    let eve = log_in_as(&mut world, with_providers(MAIN, ""), format!("{MAIN}/eve"), "eve", Some(corrected.email));
    assert_ne!(eve.id, local);
}

#[test]
fn record_that_changes_to_an_invited_users_address_does_not_become_that_user() {
    let record = Record { name: "eve", email: "eve@example.com", external_id: "eve", ..Record::default() };
    let (readdressed, renamed) = (Record { email: CAROL, ..record }, Record { name: CAROL, ..record });
    for (between, edited) in [(record, readdressed), (record, renamed), (Record { email: "", ..record }, readdressed)] {
        let mut world = World::new();
        let local = invite_as(&mut world, "carol", CAROL, Some(Role::Admin));
        connect(&mut world, "example.com", MAIN);
        let id = put_record(&mut world, with_providers(MAIN, ""), "example.com", record).ok();
        // Directories resend their records.
        for sent in [between, between, edited, edited] {
            put_record(&mut world, with_providers(MAIN, ""), "example.com", Record { id, ..sent }).unwrap();
        }
        let eve = log_in_as(&mut world, with_providers(MAIN, ""), format!("{MAIN}/eve"), "eve", None);
        assert!(eve.id != local && eve.access.role == Role::Member);
        assert!(directory::user(&world.state, local).is_none());
    }
}
