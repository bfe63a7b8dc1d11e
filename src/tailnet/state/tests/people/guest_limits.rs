//! Tests that a guest stays limited to applications until an admin makes them a member.

use super::*;

const GAIL: &str = "gail@example.org";

fn invite_gail(world: &mut World, role: Option<Role>, is_guest: bool) -> Outcome {
    let (id, secret, name, email) = ("gail".into(), String::new(), "gail".into(), GAIL.into());
    let invites = vec![NewInvite { id, secret, name, email, role, resets: false, is_guest }];
    edit(world, PeopleEdit::Invite(InviteEdit::Create { inviter: None, invites }))
}

fn with_guest() -> (World, UserId) {
    let mut world = World::new();
    invite_gail(&mut world, None, true).unwrap();
    let gail = world.state.user_by_name("gail").unwrap().id;
    (world, gail)
}

fn arrive(world: &mut World, issuer: &str) -> UserId {
    log_in_as(world, with_providers(MAIN, ""), format!("{issuer}/42"), "g.smith", Some(GAIL)).id
}

#[test]
fn guest_gets_no_role_from_an_admin_or_a_provider() {
    let (mut world, user) = with_guest();
    let access = UserAccess { role: Role::Auditor, ..UserAccess::default() };
    let command = Command::SetUserAccess { user, access, token: None, used_token: None };
    assert_refused(world.edit(command), "gail is a guest");
    assert_refused(invite_gail(&mut world, Some(Role::Auditor), false), "gail is a guest");

    assert_eq!(arrive(&mut world, MAIN), user);
    assert_refused(edit(&mut world, PeopleEdit::AssignRole { user, role: Role::Auditor }), "gail is a guest");
    set_role(&mut world, user, Role::Auditor);
    assert_eq!(admission::of(&world.state, user), Ok(Role::Member));

    edit(&mut world, PeopleEdit::SetGuest { user, is_guest: false }).unwrap();
    set_role(&mut world, user, Role::Auditor);
    assert_eq!(admission::of(&world.state, user), Ok(Role::Auditor));
}

#[test]
fn new_user_of_a_guest_is_a_guest() {
    let (mut world, gail) = with_guest();
    let second = arrive(&mut world, PARTNER);
    assert!(second != gail && is_guest(&world.state, second));

    let (mut world, gail) = with_guest();
    world.edit(Command::DeleteUser { id: gail }).unwrap();
    let returned = arrive(&mut world, MAIN);
    assert!(returned != gail && is_guest(&world.state, returned));
    let other = log_in(&mut world, "7", "dave", "dave@example.org").id;
    assert!(!is_guest(&world.state, other));
}
